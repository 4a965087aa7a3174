// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/harness/temporary_directory.hh"

#include <fmt/format.h>

#include <cstdlib>
#include <filesystem>
#include <system_error>

namespace objbench {

Outcome<TemporaryDirectory> TemporaryDirectory::create(const std::string& parent) {
  const char* const chosen = std::getenv("TMPDIR");
  std::string path = chosen != nullptr && *chosen != '\0' ? chosen : "/tmp";
  if (!parent.empty()) path = parent;
  path += "/objbench-XXXXXX";
  if (::mkdtemp(path.data()) == nullptr) return system_failure("mkdtemp " + path);
  return TemporaryDirectory(std::move(path));
}

Outcome<TemporaryDirectory> TemporaryDirectory::create_storage(const std::string& parent,
                                                               uint64_t size_bytes,
                                                               const char* remedy) {
  std::error_code error;
  const auto space = std::filesystem::space(parent, error);
  if (error) return std::unexpected(parent + ": " + error.message());
  if (space.available < size_bytes) {
    return std::unexpected(fmt::format("needs {} MiB of disk in {}, {} MiB are free: {}",
                                       size_bytes >> 20, parent, space.available >> 20, remedy));
  }
  std::string path = parent + "/storage";
  std::filesystem::create_directory(path, error);
  if (error) return std::unexpected(path + ": " + error.message());
  return TemporaryDirectory(std::move(path));
}

TemporaryDirectory::~TemporaryDirectory() {
  std::error_code ignored;  // what cannot be removed stays, and nothing depends on it
  if (!path_.empty()) std::filesystem::remove_all(path_, ignored);
}

}  // namespace objbench
