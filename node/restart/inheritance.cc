// SPDX-License-Identifier: Apache-2.0
#include "node/restart/inheritance.hh"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <iomanip>
#include <iterator>
#include <set>
#include <sstream>
#include <utility>

#include "base/host_port.hh"
#include "base/log.hh"
#include "base/os/unique_fd.hh"
#include "node/restart/successor.hh"

namespace obj {
namespace {

// Releases read each other's value, so it grows only at its end.
constexpr const char* kWayBackVariable = "OBJD_WAY_BACK";

std::string path_of_descriptor(int fd) { return "/proc/self/fd/" + std::to_string(fd); }

uint64_t inode_of(int fd) {
  struct stat status{};
  return ::fstat(fd, &status) == 0 ? status.st_ino : 0;
}

bool is_still_open(const manifest::File& file) {
  struct stat status{};
  return ::fstat(file.fd, &status) == 0 && status.st_ino == file.inode;
}

// Defaults are left out, so that they stay defaults.
UniqueFd file_of_settings(std::span<const ShownSetting> shown) {
  std::string text;
  for (const ShownSetting& each : shown) {
    if (each.origin == "default" || each.origin.starts_with("environment ")) continue;
    text += each.key + " = \"" + each.value + "\"\n";
  }
  UniqueFd file(::memfd_create("objd-settings", MFD_CLOEXEC));
  const bool is_whole = std::cmp_equal(::write(file.get(), text.data(), text.size()), text.size());
  return is_whole ? std::move(file) : UniqueFd(-1);
}

std::string lacks_descriptor(const char* what) {
  return std::string("the descriptor of ") + what + " did not arrive";
}

// Both are HOST:PORT.
std::string with_port_of(const std::string& address, const std::string& bound) {
  return host_part(address) + ':' + port_part(bound);
}

}  // namespace

WayBack WayBack::leave(ManifestFile& out, const std::string& installed,
                       const std::vector<std::string>& arguments,
                       std::span<const ShownSetting> shown) {
  return {.program = out.pass_on(UniqueFd(::open("/proc/self/exe", O_PATH | O_CLOEXEC))),
          .settings = out.pass_on(file_of_settings(shown)),
          .installed = installed,
          .arguments = arguments};
}

std::optional<WayBack> WayBack::receive() {
  const char* const value = std::getenv(kWayBackVariable);
  if (value == nullptr) return std::nullopt;
  std::istringstream words(value);
  ::unsetenv(kWayBackVariable);
  WayBack way;
  words >> way.program.fd >> way.program.inode >> way.settings.fd >> way.settings.inode >>
      std::quoted(way.installed) >> std::quoted(way.failure);
  size_t count = 0;
  words >> count;
  while (words && way.arguments.size() < count) words >> std::quoted(way.arguments.emplace_back());
  if (!words || !is_still_open(way.program) || !is_still_open(way.settings)) return std::nullopt;
  return way;
}

std::string WayBack::variable() const {
  std::ostringstream words;
  words << kWayBackVariable << '=' << program.fd << ' ' << program.inode << ' ' << settings.fd
        << ' ' << settings.inode << ' ' << std::quoted(installed) << ' ' << std::quoted(failure)
        << ' ' << arguments.size();
  for (const std::string& argument : arguments) words << ' ' << std::quoted(argument);
  return words.str();
}

std::string WayBack::settings_path() const { return path_of_descriptor(settings.fd); }

void WayBack::follow(const std::string& handover, const std::string& why) const {
  log::error("successor_failed",
             {{"reason", why}, {"note", "the old program goes on with its old settings"}});
  WayBack taken = *this;
  taken.failure = why.empty() ? "it did not say why" : why;
  const int error =
      exec_program(path_of_descriptor(program.fd), arguments, {handover, taken.variable()});
  log::error("exec_failed", {{"error", Error{ErrorCode::kSystem, error, "execve"}}});
}

// Other threads still run, so the environment is copied, not changed.
int exec_program(const std::string& path, std::vector<std::string> arguments,
                 std::vector<std::string> variables) {
  for (char* const* each = environ; *each != nullptr; each++) variables.emplace_back(*each);
  const std::vector<char*> argv = c_array_of(arguments);
  const std::vector<char*> envp = c_array_of(variables);
  log::flush();
  ::execve(path.c_str(), argv.data(), envp.data());
  return errno;
}

std::vector<char*> c_array_of(std::vector<std::string>& words) {
  std::vector<char*> array;
  array.reserve(words.size() + 1);
  for (std::string& word : words) array.push_back(word.data());
  array.push_back(nullptr);
  return array;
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
std::unique_ptr<Inheritance> Inheritance::receive(std::span<const int> inherited) {
  const char* const value = std::getenv(kHandoverVariable);
  if (value == nullptr) return nullptr;
  std::istringstream numbers(value);
  auto inheritance = std::make_unique<Inheritance>();
  inheritance->handover_ = std::string(kHandoverVariable) + '=' + value;
  ::unsetenv(kHandoverVariable);
  inheritance->way_back_ = WayBack::receive();
  numbers >> inheritance->manifest_fd_;
  const std::set<int> foreign(std::istream_iterator<int>(numbers), {});
  for (const int fd : inherited) {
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
    if (inode_of(file.fd) == file.inode) ManifestFile::pass_on(file.fd);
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
    if (directory.ends_with(":0") && cluster.directories.empty()) {
      // A new directory takes any port, since the one after the node's may be in use.
      cluster.directory_listen =
          bound.directory.empty() ? directory : with_port_of(directory, bound.directory);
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
  return ListeningSocket(config.socket_path, config.socket_mode, std::move(lock),
                         std::move(listener));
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
  const bool is_sparse = daemon_.guest_file.size_bytes > 0;
  const manifest::Memory& file = is_sparse ? daemon_.guest_file : daemon_.fallback;
  UniqueFd read_write = take(file.read_write);
  UniqueFd read_only = take(file.read_only);
  if (read_write.get() < 0 || read_only.get() < 0) {
    return std::unexpected(lacks_descriptor("the fallback file"));
  }
  return FallbackFile(std::move(read_write), std::move(read_only), file.size_bytes, is_sparse);
}

}  // namespace obj
