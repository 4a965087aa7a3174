// SPDX-License-Identifier: Apache-2.0
#include "node/members/node_id_files.hh"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <filesystem>
#include <fstream>
#include <system_error>
#include <utility>

#include "base/log.hh"
#include "base/object_id.hh"
#include "base/os/small_file.hh"
#include "base/os/unique_fd.hh"
#include "node/journal/state_places.hh"

namespace obj {
namespace {

// Opening for writing makes an overlay file system copy a file of the image, which then differs.
constexpr int kIdFileFlags = O_RDWR | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC;

// The file names its machine and its own birth, so a copy of it does not count. Empty: it cannot be
// examined, or it is another user's.
std::string id_file_text(const UniqueFd& file, uint32_t id, const std::string& machine) {
  struct statx about{};
  if (::statx(file.get(), "", AT_EMPTY_PATH, STATX_BASIC_STATS | STATX_BTIME, &about) != 0 ||
      about.stx_uid != ::geteuid()) {
    return "";
  }
  const std::string birth =
      (about.stx_mask & STATX_BTIME) != 0
          ? std::to_string(about.stx_btime.tv_sec) + '.' + std::to_string(about.stx_btime.tv_nsec)
          : "";
  const std::string place = machine + ' ' + std::to_string(about.stx_ino) + ' ' + birth;
  return std::to_string(id) + ' ' + to_hex(object_id_from_name(place)) + '\n';
}

bool write_id_file(const std::string& path, uint32_t id, const std::string& machine) {
  ::unlink(path.c_str());
  const UniqueFd file(::open(path.c_str(), kIdFileFlags | O_CREAT | O_EXCL, 0600));
  if (file.get() < 0) return false;
  const std::string text = id_file_text(file, id, machine);
  return std::cmp_equal(::write(file.get(), text.data(), text.size()), text.size()) &&
         ::fsync(file.get()) == 0;
}

bool has_journal(const std::string& stem) {
  std::error_code ignored;
  return std::filesystem::exists(stem + kJournalEnding, ignored);
}

}  // namespace

NodeIdFiles::NodeIdFiles(const NodeConfig& config, std::string machine, const WhyAway& why_away)
    : machine_(std::move(machine)), socket_stem_(config.socket_path) {
  for (const SpillPath& each : config.spill.directories) {
    std::error_code ignored;
    const bool is_own = !each.is_shared && !each.is_bucket() &&
                        std::filesystem::is_directory(each.path, ignored) &&
                        why_away(each.path).empty();
    may_have_hidden_state_ = may_have_hidden_state_ || !is_own;
    if (is_own) stems_.push_back(stem_in(each, config));
  }
  // The default state directory follows the socket, and the id must follow the stored objects.
  stems_.insert(config.is_state_default ? stems_.end() : stems_.begin(), own_stem(config));
}

// 0: none.
uint32_t NodeIdFiles::read(const std::string& stem) const {
  const UniqueFd file(::open((stem + kNodeIdEnding).c_str(), kIdFileFlags));
  const std::string text = read_small_file(file.get()).value_or("");
  if (text.empty()) return 0;
  uint32_t id = 0;
  std::from_chars(text.data(), text.data() + text.size(), id);
  return text == id_file_text(file, id, machine_) ? id : 0;
}

// A new node must not take its id from the address alone: a node that has moved away from that
// address still has that id.
uint32_t NodeIdFiles::choose(uint32_t derived) const {
  for (const std::string& stem : stems_) {
    if (const uint32_t id = read(stem)) return id;
  }
  if (const uint32_t id = read(socket_stem_)) return id;
  if (std::ranges::any_of(stems_, has_journal) || has_journal(socket_stem_)) return derived;
  if (may_have_hidden_state_) return derived;
  return static_cast<uint32_t>(hash(random_object_id(), 0) >> 32) | 1;
}

void NodeIdFiles::save(uint32_t id) const {
  for (const std::string& stem : stems_) {
    if (read(stem) == id || write_id_file(stem + kNodeIdEnding, id, machine_)) continue;
    const Error error{ErrorCode::kSystem, errno, "write"};
    log::warn("node_id_not_saved", {{"file", stem + kNodeIdEnding},
                                    {"error", error},
                                    {"mend", "set node_id, or a state_directory that works"}});
  }
}

std::string machine_id() {
  std::string id;
  std::ifstream("/etc/machine-id") >> id;
  // What images have there until their first boot: machine-id(5).
  return id == "uninitialized" ? "" : id;
}

std::expected<uint32_t, std::string> node_id_for(const NodeConfig& config,
                                                 const std::string& machine) {
  const ClusterConfig& cluster = config.cluster;
  if (cluster.node_id != 0) return cluster.node_id;
  const auto shared = std::ranges::find(config.spill.directories, true, &SpillPath::is_shared);
  const bool has_namesakes = cluster.is_alone() && machine.empty();
  if (has_namesakes && shared != config.spill.directories.end()) {
    return std::unexpected("spill_directory: " + shared->path +
                           " is shared, and /etc/machine-id, which tells this node from others "
                           "there, is empty: set node_id to a number that no other node has");
  }
  const std::string name = cluster.is_alone() ? machine + ' ' + config.socket_path : cluster.listen;
  const bool is_fixed = cluster.is_alone() || !name.ends_with(":0");
  const ObjectId unique = is_fixed ? object_id_from_name(name) : random_object_id();
  return static_cast<uint32_t>(hash(unique, 0) >> 32) | 1;
}

}  // namespace obj
