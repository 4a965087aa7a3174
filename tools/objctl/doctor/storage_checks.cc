// SPDX-License-Identifier: Apache-2.0
// tools/objctl/doctor/storage_checks.cc -- whether what leaves memory is safe, and comes back.
#include <fmt/format.h>

#include <cerrno>
#include <cstring>

#include "tools/objctl/doctor/examination.hh"
#include "tools/objctl/term/number_text.hh"

namespace objctl {
namespace {

bool is_bucket(const SpillDirectoryFact& directory) { return directory.path.starts_with("s3://"); }

Finding of_broken(const SpillDirectoryFact& directory) {
  return {"storage", Verdict::kProblem,
          fmt::format("{} does not work ({}): what is only there cannot be read", directory.path,
                      directory.failure),
          is_bucket(directory)
              ? "s3_credentials_file = FILE   # in objd.conf, or region= and endpoint= of "
                "the bucket; then restart objd"
              : "ls -ld " + directory.path +
                    "   # mount or make it, for objd's user: objd takes it up by itself"};
}

Finding of_damaged(const SpillDirectoryFact& directory) {
  return {"storage", Verdict::kWarning,
          fmt::format("{} had {} damaged records: those copies are lost", directory.path,
                      grouped(directory.damaged_records)),
          "journalctl -k -p warning   # is the disk failing? then take it out of spill_directory"};
}

std::string mend_of_trouble(const StorageFact& storage) {
  // So the kernel leaves a file system that it finds damaged.
  if (storage.trouble.contains(std::strerror(EROFS))) {
    return "journalctl -k -p warning   # is the disk failing? stop objd, repair the file system "
           "and mount it again";
  }
  std::string folders;
  for (const SpillDirectoryFact& each : storage.directories) {
    if (!is_bucket(each)) folders += " " + each.path;
  }
  return "df -h" + folders +
         "   # make room there, or add a folder to spill_directory and restart objd";
}

Finding of_trouble(const StorageFact& storage) {
  return {"storage", Verdict::kProblem,
          storage.trouble + ": objects stay in memory, and puts fail when that is full",
          mend_of_trouble(storage)};
}

}  // namespace

std::vector<Finding> check_storage(const MachineFacts& facts) {
  if (!facts.storage) return {};
  std::vector<Finding> findings;
  if (!facts.storage->trouble.empty()) findings.push_back(of_trouble(*facts.storage));
  for (const SpillDirectoryFact& each : facts.storage->directories) {
    if (!each.is_working) findings.push_back(of_broken(each));
    if (each.damaged_records > 0) findings.push_back(of_damaged(each));
  }
  if (findings.empty()) findings.push_back({"storage", Verdict::kOk, "storage works", ""});
  return findings;
}

}  // namespace objctl
