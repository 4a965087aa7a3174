// SPDX-License-Identifier: Apache-2.0
// node/restart/inheritance.hh -- the manifest and the descriptors that a daemon has from its
// predecessor, and the way back to that program. Descriptors that are not taken are closed with it.
#pragma once

#include <expected>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/os/mapping.hh"
#include "base/os/unique_fd.hh"
#include "node/base/config.hh"
#include "node/restart/manifest.hh"
#include "node/restart/successor.hh"
#include "node/session/socket_path.hh"
#include "store/file/fallback_file.hh"
#include "store/host/arena.hh"
#include "store/object_table.hh"

namespace obj {

// Lets a successor that cannot start return the handover to the old program with its old settings.
// It travels in the environment, because a successor may fail before it has read the manifest.
// See "The way back" in docs/internals/restart.md.
struct WayBack {
  manifest::File program{};
  manifest::File settings{};  // a configuration file
  std::string installed{};    // the path of the program for the next restart
  std::string failure{};      // why the successor has given up; empty: this is the successor
  std::vector<std::string> arguments{};  // a wrapper may have changed the successor's

  // Builds the way back to the running program. `out` keeps the descriptors.
  static WayBack leave(ManifestFile& out, const std::string& installed,
                       const std::vector<std::string>& arguments,
                       std::span<const ShownSetting> shown);
  // Removes it from the environment.
  static std::optional<WayBack> receive();

  // NAME=VALUE.
  [[nodiscard]] std::string variable() const;
  [[nodiscard]] std::string settings_path() const;
  // Replaces this process by the old program. `handover` is NAME=VALUE. It returns if that fails.
  void follow(const std::string& handover, const std::string& why) const;
};

// execve(2) with more variables. Returns its errno.
int exec_program(const std::string& path, std::vector<std::string> arguments,
                 std::vector<std::string> variables);
// For execve(2). It points into `words`.
std::vector<char*> c_array_of(std::vector<std::string>& words);

// Its value is the manifest's descriptor, and then those that the first daemon had from its parent.
inline constexpr const char* kHandoverVariable = "OBJD_HANDOVER";

// A manifest in a file.
struct MappedManifest {
  Mapping mapping;
  manifest::Reader reader;

  static std::expected<MappedManifest, std::string> read(int fd);
};

class Inheritance {
 public:
  // Returns null if this process has no predecessor. `inherited` are the descriptors that came
  // through the exec; it makes those of the predecessor close-on-exec.
  static std::unique_ptr<Inheritance> receive(std::span<const int> inherited);

  // Null, unless this is the old program, to which its successor has returned the handover.
  [[nodiscard]] const WayBack* returned() const {
    return way_back_ && !way_back_->failure.empty() ? &*way_back_ : nullptr;
  }
  // Replaces this process by the old program. It returns if there is no way back.
  // REQUIRES: no object has been changed, and what was taken is still open.
  void go_back(const std::string& why) const;

  // Reads the manifest. All that follows requires its success.
  std::expected<void, std::string> open();
  [[nodiscard]] const manifest::Reader& reader() const { return manifest_.reader; }
  [[nodiscard]] const manifest::Daemon& daemon() const { return daemon_; }

  // None if that descriptor is not open, or is another file.
  UniqueFd take(const manifest::File& file);
  // `config`, with the sizes, ports and identity that the predecessor has chosen.
  [[nodiscard]] NodeConfig fit(NodeConfig config) const;
  [[nodiscard]] ObjectTableOptions fit(ObjectTableOptions options) const;
  std::expected<ListeningSocket, std::string> take_socket(const NodeConfig& config);
  std::expected<Arena, std::string> take_arena();
  std::expected<FallbackFile, std::string> take_fallback();

 private:
  std::string handover_;  // the variable
  std::optional<WayBack> way_back_;
  std::vector<manifest::File> received_;
  int manifest_fd_ = -1;
  std::map<int, UniqueFd> files_;
  MappedManifest manifest_;
  manifest::Daemon daemon_;
};

}  // namespace obj
