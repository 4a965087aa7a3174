// SPDX-License-Identifier: Apache-2.0
#include "node/restart/inheritance.hh"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <iterator>
#include <set>
#include <sstream>
#include <system_error>
#include <utility>

#include "base/host_port.hh"
#include "base/log.hh"
#include "node/restart/bequest.hh"

namespace obj {
namespace {

std::string lacks_descriptor(const char* what) {
  return std::string("the descriptor of ") + what + " did not arrive";
}

uint64_t inode_of(int fd) {
  struct stat status{};
  return ::fstat(fd, &status) == 0 ? status.st_ino : 0;
}

// Both are HOST:PORT.
std::string with_port_of(const std::string& address, const std::string& bound) {
  return host_part(address) + ':' + port_part(bound);
}

}  // namespace

std::vector<int> inheritable_descriptors() {
  constexpr int kDecimal = 10;
  std::vector<int> found;
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd", error)) {
    const auto fd =
        static_cast<int>(std::strtol(entry.path().filename().c_str(), nullptr, kDecimal));
    if (fd > STDERR_FILENO) found.push_back(fd);
  }
  // After the listing has closed its own.
  std::erase_if(found, [](int fd) { return ::fcntl(fd, F_GETFD) != 0; });
  return found;
}

std::expected<MappedManifest, std::string> MappedManifest::read(int fd) {
  const std::string lead = "the manifest of the old objd cannot be used: ";
  struct stat status{};
  if (fd < 0 || ::fstat(fd, &status) != 0 || status.st_size <= 0) {
    return std::unexpected(lead + "it is missing or empty");
  }
  auto mapping =
      Mapping::map(fd, static_cast<uint64_t>(status.st_size), Mapping::Access::kReadOnly, 1);
  if (!mapping) return std::unexpected(lead + log::Field("", mapping.error()).value);
  auto reader = manifest::Reader::open(mapping->bytes());
  if (!reader) return std::unexpected(lead + reader.error());
  return MappedManifest{std::move(*mapping), std::move(*reader)};
}

// It owns the descriptors without asking the manifest, which may be damaged.
std::unique_ptr<Inheritance> Inheritance::receive() {
  const char* const value = std::getenv(kHandoverVariable);
  if (value == nullptr) return nullptr;
  std::istringstream numbers(value);
  auto inheritance = std::make_unique<Inheritance>();
  inheritance->handover_ = std::string(kHandoverVariable) + '=' + value;
  ::unsetenv(kHandoverVariable);
  inheritance->way_back_ = WayBack::receive();
  numbers >> inheritance->manifest_fd_;
  const std::set<int> foreign(std::istream_iterator<int>(numbers), {});
  for (const int fd : inheritable_descriptors()) {
    if (foreign.contains(fd)) continue;
    inheritance->received_.push_back({fd, inode_of(fd)});
    ::fcntl(fd, F_SETFD, FD_CLOEXEC);
    inheritance->files_.emplace(fd, fd);
  }
  return inheritance;
}

void Inheritance::go_back(const std::string& why) const {
  if (!way_back_ || returned() != nullptr) return;
  for (const manifest::File& file : received_) {
    if (inode_of(file.fd) == file.inode) Bequest::leave(file.fd);
  }
  way_back_->follow(handover_, why);
}

std::expected<void, std::string> Inheritance::open() {
  auto read = MappedManifest::read(files_.contains(manifest_fd_) ? manifest_fd_ : -1);
  if (!read) return std::unexpected(read.error());
  const auto daemons = read->reader.all<manifest::Daemon>();
  if (daemons.size() != 1 || daemons.front().arena.size_bytes == 0 ||
      daemons.front().store.slots_used > daemons.front().slot_count) {
    return std::unexpected("the manifest of the old objd does not describe a daemon");
  }
  daemon_ = daemons.front();
  manifest_ = std::move(*read);
  return {};
}

UniqueFd Inheritance::take(const manifest::File& file) {
  auto found = files_.extract(file.fd);
  if (found.empty() || inode_of(file.fd) != file.inode) return UniqueFd(-1);
  return std::move(found.mapped());
}

NodeConfig Inheritance::fit(NodeConfig config) const {
  config.objects_max = daemon_.slot_count;
  ClusterConfig& cluster = config.cluster;
  cluster.node_id = daemon_.node_id;
  for (const manifest::Addresses& bound : reader().all<manifest::Addresses>()) {
    const std::string directory =
        cluster.directory_listen.empty() ? cluster.listen : cluster.directory_listen;
    if (directory.ends_with(":0") && cluster.directories.empty() && !bound.directory.empty()) {
      cluster.directory_listen = with_port_of(directory, bound.directory);
    }
    if (cluster.listen.ends_with(":0")) cluster.listen = with_port_of(cluster.listen, bound.node);
  }
  return config;
}

// Clients map the new table over the old one, so it must have that shape and no larger pages.
ObjectTableOptions Inheritance::fit(ObjectTableOptions options) const {
  options.hash_seed = daemon_.hash_seed;
  options.incarnation = std::max(options.incarnation, daemon_.incarnation + 1);
  if (!daemon_.is_table_in_pool) options.page_size = PageSize::kSystem;
  return options;
}

std::expected<ListeningSocket, std::string> Inheritance::take_socket(const NodeConfig& config) {
  UniqueFd lock = take(daemon_.lock);
  UniqueFd listener = take(daemon_.listener);
  if (lock.get() < 0 || listener.get() < 0) return std::unexpected(lacks_descriptor("the socket"));
  ::chmod(config.socket_path.c_str(), config.socket_mode);
  return ListeningSocket(config.socket_path, std::move(lock), std::move(listener));
}

std::expected<Arena, std::string> Inheritance::take_arena() {
  UniqueFd read_write = take(daemon_.arena.read_write);
  UniqueFd read_only = take(daemon_.arena.read_only);
  if (read_write.get() < 0 || read_only.get() < 0) {
    return std::unexpected(lacks_descriptor("the arena"));
  }
  Arena::Shape shape{daemon_.arena.size_bytes, daemon_.reserve_bytes, PageSize::kSystem,
                     daemon_.pages_text, daemon_.small_page_bytes};
  for (const PageSize size : {PageSize::kHuge2M, PageSize::kHuge1G}) {
    if (page_bytes(size) == daemon_.page_bytes) shape.page_size = size;
  }
  auto arena = Arena::adopt(std::move(read_write), std::move(read_only), shape);
  if (arena) return std::move(*arena);
  return std::unexpected("the arena cannot be mapped: " + log::Field("", arena.error()).value);
}

std::expected<FallbackFile, std::string> Inheritance::take_fallback() {
  UniqueFd read_write = take(daemon_.fallback.read_write);
  UniqueFd read_only = take(daemon_.fallback.read_only);
  if (read_write.get() < 0 || read_only.get() < 0) {
    return std::unexpected(lacks_descriptor("the fallback file"));
  }
  return FallbackFile(std::move(read_write), std::move(read_only), daemon_.fallback.size_bytes);
}

}  // namespace obj
