// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/baselines/fio.hh"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <fstream>
#include <nlohmann/json.hpp>
#include <span>
#include <vector>

#include "base/clock.hh"
#include "base/os/unique_fd.hh"
#include "tools/objbench/baselines/perftest.hh"
#include "tools/child_process.hh"

namespace objbench {
namespace {

constexpr int kRunMs = 120'000;

struct Memory {
  std::vector<std::string> arguments;
  const char* text;
};

// Best first: there may be no huge pages, and a user may lock 8 MiB mostly.
std::vector<Memory> memories() {
  return {{{"--mem=mmaphuge", "--hugepage-size=2m", "--fixedbufs"}, "huge pages"},
          {{"--mem=malloc", "--fixedbufs"}, "its own pages"},
          {{"--mem=malloc"}, "its own pages, not registered"}};
}

// For fio's buffers. The supervisor puts the limit back. Without root, fio takes the next kind of
// memory.
void allow_huge_pages(uint64_t size_bytes) {
  constexpr const char* kFile = "/proc/sys/vm/nr_overcommit_hugepages";
  constexpr uint64_t kPageBytes = 2 << 20;
  uint64_t pages = 0;
  if (std::ifstream(kFile) >> pages) std::ofstream(kFile) << pages + size_bytes / kPageBytes + 2;
}

std::string fio_file_list(const std::vector<std::string>& files) {
  std::string list = files.front();
  for (const std::string& file : std::span(files).subspan(1)) list += ":" + file;
  return list;
}

std::vector<std::string> fio_arguments(const FioSpec& spec, const Memory& memory,
                                       const std::string& report) {
  std::vector<std::string> arguments = {
      "--name=yardstick",
      "--thread",  // one process, which ends with this one
      "--filename=" + fio_file_list(spec.files),
      "--ioengine=io_uring",
      "--direct=1",
      "--registerfiles",
      "--rw=" + spec.mode,
      fmt::format("--bs={}", spec.block_bytes),
      fmt::format("--iodepth={}", spec.depth),
      fmt::format("--io_size={}", spec.moved_bytes),
      "--output-format=json",
      "--output=" + report,
  };
  arguments.insert(arguments.end(), memory.arguments.begin(), memory.arguments.end());
  // One after the other, as objd fills its segments.
  if (spec.mode != "randread") arguments.push_back("--file_service_type=sequential");
  if (spec.mode == "write") arguments.push_back("--fsync_on_close=1");
  return arguments;
}

// fio writes its complaints, a line each, before the JSON.
Outcome<FioResult> fio_result(const std::string& report, const FioSpec& spec) {
  std::ifstream file(report);
  std::string text(std::istreambuf_iterator<char>(file), {});
  text.erase(0, std::min(text.find('{'), text.size()));
  const auto json = nlohmann::json::parse(text, nullptr, false);
  const nlohmann::json::json_pointer side(spec.mode == "write" ? "/jobs/0/write" : "/jobs/0/read");
  if (!json.is_object() || !json.contains(side)) return std::unexpected("fio: no report");
  const nlohmann::json& rates = json[side];
  FioResult result{rates.value("bw_bytes", 0.0), rates.value("iops", 0.0),
                   json.value("fio version", "fio"), ""};
  if (result.bytes_per_second <= 0) return std::unexpected("fio: moved nothing");
  return result;
}

// fio 3.33 leaves its last file in the disk's cache, with --end_fsync too: a trace of the device
// shows no flush. So that is done here, and the time counts.
Outcome<void> make_durable(const FioSpec& spec, FioResult& result) {
  const uint64_t started_ns = obj::monotonic_ns();
  for (const std::string& path : spec.files) {
    const obj::UniqueFd file(::open(path.c_str(), O_WRONLY | O_CLOEXEC));
    if (file.get() < 0 || ::fdatasync(file.get()) != 0) return system_failure("sync of " + path);
  }
  const double sync_seconds = static_cast<double>(obj::monotonic_ns() - started_ns) / 1e9;
  const double seconds = static_cast<double>(spec.moved_bytes) / result.bytes_per_second;
  const double share = seconds / (seconds + sync_seconds);
  result.bytes_per_second *= share;
  result.operations_per_second *= share;
  return {};
}

Outcome<FioResult> run_with(const Memory& memory, const std::string& path, const FioSpec& spec) {
  const std::string report = spec.files.front() + ".fio.json";
  const std::string words = spec.files.front() + ".fio.log";
  const obj::UniqueFd output(::open(words.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
  if (output.get() < 0) return system_failure("open " + words);
  OBJ_TRY(ChildProcess fio, ChildProcess::execute({.path = path,
                                                   .arguments = fio_arguments(spec, memory, report),
                                                   .environment = {},
                                                   .output = output.get(),
                                                   .error = output.get()}));
  if (const auto joined = fio.join(kRunMs); !joined) {
    std::string first;
    std::ifstream said(words);
    std::getline(said, first);
    return std::unexpected("fio: " + joined.error() + (first.empty() ? "" : ": " + first));
  }
  OBJ_TRY(FioResult result, fio_result(report, spec));
  if (spec.mode == "write") OBJ_DO(make_durable(spec, result));
  result.memory = memory.text;
  return result;
}

}  // namespace

Outcome<std::string> find_fio() { return find_program("fio", "fio"); }

Outcome<FioResult> run_fio(const FioSpec& spec) {
  OBJ_TRY(const std::string path, find_fio());
  allow_huge_pages(spec.block_bytes * spec.depth);
  Outcome<FioResult> result = std::unexpected(std::string("fio was not run"));
  for (const Memory& memory : memories()) {
    result = run_with(memory, path, spec);
    if (result) break;
  }
  return result;
}

}  // namespace objbench
