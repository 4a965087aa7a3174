// SPDX-License-Identifier: Apache-2.0
// node/restart/successor.hh -- the installed program, which a restart checks and then becomes, and
// the manifest and descriptors that the daemon passes to it.
#pragma once

#include <sched.h>

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "base/os/unique_fd.hh"
#include "node/base/config.hh"
#include "node/restart/manifest.hh"

namespace obj {

// A write that fails leaves the manifest without its end, so the successor refuses it.
class ManifestFile {
 public:
  ManifestFile();
  ManifestFile(const ManifestFile&) = delete;
  ManifestFile& operator=(const ManifestFile&) = delete;
  ~ManifestFile() = default;

  // A memfd.
  [[nodiscard]] const UniqueFd& file() const { return file_; }
  [[nodiscard]] bool has_failed() const { return has_failed_; }

  // Allocates the file's memory ahead of the writes. Any thread may call it.
  void reserve(uint64_t size_bytes) const;

  template <class Part>
  void add(const Part& part) {
    writer_.add(part);
  }
  void finish() { writer_.finish(); }

  // The descriptor stays open in an exec. REQUIRES: its owner does not close it before.
  static manifest::File pass_on(int fd);
  manifest::File pass_on(UniqueFd fd);

 private:
  void write(std::span<const std::byte> bytes);

  UniqueFd file_;
  bool has_failed_ = false;
  std::vector<UniqueFd> held_;
  manifest::Writer writer_;
};

// Follows the daemon's own arguments. The program reads a manifest with Settings on its standard
// input, and prints kCanTakeOver, or why it cannot.
inline constexpr const char* kCheckRestartFlag = "--check-restart";
inline constexpr const char* kCanTakeOver = "objd can take over";

// Threads: any; immutable.
class Successor {
 public:
  // Call it at the start, after Inheritance::receive(): it notes how this process was started.
  // `installed` is the program's path; empty: the one by which this process was started.
  // `foreign` are the descriptors that the first daemon had from its parent.
  Successor(std::span<char* const> arguments, const std::string& installed,
            std::vector<int> foreign);

  // Runs the program's check, and blocks for up to a minute. It returns why the check failed, or ""
  // if it passed.
  [[nodiscard]] std::string check(int manifest_fd) const;
  // Replaces this process by the program. If that program is gone by now, it starts the running one
  // again, with the settings `shown`.
  [[noreturn]] void become(ManifestFile& out, std::span<const ShownSetting> shown) const;

 private:
  std::string program_;
  std::vector<std::string> arguments_;
  std::vector<int> foreign_;
  cpu_set_t cpus_{};  // before the NUMA placement
};

}  // namespace obj
