// SPDX-License-Identifier: Apache-2.0
// tests/spill/fake_disk.hh -- DiskIo in memory, with the faults of disks.
//
// FakeStorage is the medium and outlives daemons; a FakeDisk is one daemon's view of it. Faults:
// - orders complete in any order, late, and short;
// - any order fails with an errno, as `fault` says;
// - power loss: of what no sync has covered, each 512-byte sector is there or not, by chance, also
//   of writes that had not completed; a file whose directory was not synced may be gone;
// - the disk is full; a file or directory is removed, or another one is at its path; bytes are
// flipped, files cut off;
// - a quota is reached, which room() does not show, on a file system that may lack preallocation or
//   holes, copy on write, or refuse a write only at the sync;
// - there are no descriptors left;
// - a directory's server does not answer, and nothing completes there.
// Memory is read and written at completion, as a device may: whoever reuses it before is found out.
#pragma once

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/check.hh"
#include "spill/io/disk_io.hh"

namespace obj {

class FakeStorage {
 public:
  static constexpr uint64_t kSector = 512;
  static constexpr uint64_t kBlock = 4096;

  struct Write {
    uint64_t offset = 0;
    std::vector<std::byte> bytes;
  };
  struct File {
    std::vector<std::byte> now;      // what reads see
    std::vector<std::byte> durable;  // what a power loss leaves for certain
    std::vector<Write> unsynced;     // since the last sync, in order
    std::set<uint64_t> holes;        // blocks that take no space
    bool has_refused_write = false;  // for the next sync to report
    bool is_name_durable = false;
    bool is_linked = true;
  };
  struct Directory {
    std::map<std::string, std::shared_ptr<File>> files;
    std::set<std::string> locks;
    std::map<std::string, std::string> texts;
    bool is_read_only = false;
    bool is_linked = true;
  };

  std::map<std::string, std::shared_ptr<Directory>> directories;
  uint64_t total_bytes = uint64_t{1} << 30;
  std::optional<uint64_t> quota_bytes;  // for writes
  struct Abilities {
    bool preallocates = true;
    bool punches = true;
    bool overwrites = true;       // false: each write needs a free block
    bool refuses_at_once = true;  // false: at the next sync, as through a page cache
  };
  Abilities abilities;

  uint64_t used_bytes() const {
    uint64_t sum = 0;
    for (const auto& [path, directory] : directories) sum += used_bytes(path);
    return sum;
  }
  uint64_t used_bytes(const std::string& path) const {
    uint64_t sum = 0;
    for (const auto& [name, file] : directories.at(path)->files) {
      sum += file->now.size() - std::min(file->now.size(), file->holes.size() * kBlock);
    }
    return sum;
  }

  // Locks go with their process.
  void daemon_died() {
    for (auto& [path, directory] : directories) directory->locks.clear();
  }

  void lose_power(std::mt19937_64& random) {
    daemon_died();
    for (auto& [path, directory] : directories) {
      std::erase_if(directory->files, [&](const auto& file) {
        return !file.second->is_name_durable && random() % 2 == 0;
      });
      for (auto& [name, file] : directory->files) lose_power(*file, random);
    }
  }

  void flip_bit(File& file, uint64_t offset, unsigned bit = 3) {
    file.now[offset] ^= static_cast<std::byte>(1U << bit);
    file.durable = file.now;
  }

 private:
  static void lose_power(File& file, std::mt19937_64& random) {
    std::vector<std::byte> left = file.durable;
    if (file.now.size() > left.size() && random() % 2 == 0) left.resize(file.now.size());
    for (const Write& write : file.unsynced) {
      for (uint64_t at = 0; at < write.bytes.size(); at += kSector) {
        const uint64_t bytes = std::min(kSector, write.bytes.size() - at);
        if (random() % 2 == 0 || write.offset + at + bytes > left.size()) continue;
        std::memcpy(left.data() + write.offset + at, write.bytes.data() + at, bytes);
      }
    }
    file.now = file.durable = std::move(left);
    file.unsynced.clear();
    file.is_name_durable = true;
  }
};

class FakeDisk : public DiskIo {
 public:
  // What is to become of an order: nothing special, an error, or fewer bytes.
  struct Fate {
    int system_errno = 0;
    std::optional<uint64_t> short_bytes;
  };

  FakeDisk(FakeStorage& storage, uint64_t seed) : storage_(storage), random_(seed) {}

  std::function<Fate(const DiskOrder&, const std::string& name)> fault;
  // What is held back does not complete.
  std::function<bool(const DiskOrder&)> is_held;
  // Paths of directories whose server does not answer.
  std::set<std::string> hung;
  size_t open_files_max = SIZE_MAX;
  // False: from now on a call that could wait for a server is a mistake.
  bool may_block = true;
  // Calls of the seam so far that a power loss can fall between.
  uint64_t events() const { return events_; }
  size_t in_flight() const { return posted_.size(); }
  uint64_t read_bytes() const { return read_bytes_; }
  // The file, or directory, is in that directory.
  bool is_in(const std::string& path, DiskFile file) const {
    const auto there = storage_.directories.find(path);
    return there != storage_.directories.end() && open_[file].directory == there->second;
  }

  // The power fails now: what is in flight may have reached the medium in part.
  void lose_power() {
    for (const DiskOrder& order : posted_) {
      if (order.kind != DiskOrder::Kind::kWrite) continue;
      FakeStorage::File& file = *open_[order.file].file;
      file.unsynced.push_back({order.offset, {order.memory, order.memory + order.size_bytes}});
    }
    storage_.lose_power(random_);
    die();
  }
  // The process is killed: what was posted happens, in full, and nobody hears of it.
  void kill() {
    for (const DiskOrder& order : posted_) (void)apply(order);
    storage_.daemon_died();
    die();
  }

  // From now on nothing reaches the storage, and all fails: so that what is left of the daemon can
  // be taken apart in order.
  void die() {
    is_dead_ = true;
    submitted_ = posted_.size();
  }

  // EventSource. One completion a call: a test can stop after each.
  int fd() const override { return -1; }
  uint32_t progress(uint32_t) override {
    std::vector<size_t> ready;
    for (size_t i = 0; i < submitted_; i++) {
      const bool is_late = is_hung(posted_[i]) || (is_held && is_held(posted_[i]));
      if (!is_late) ready.push_back(i);
    }
    if (ready.empty()) return 0;
    events_++;
    const size_t chosen = ready[random_() % ready.size()];
    const DiskOrder order = posted_[chosen];
    posted_.erase(posted_.begin() + static_cast<ptrdiff_t>(chosen));
    submitted_--;
    const auto result = apply(order);
    order.poster->on_disk_done(order.cookie, result);
    return 1;
  }
  bool arm() override { return submitted_ == 0; }

  Result<DiskFile> open_directory(const std::string& path) override {
    auto& directory = storage_.directories[path];
    if (directory == nullptr) directory = std::make_shared<FakeStorage::Directory>();
    open_.push_back({directory, nullptr, ""});
    return static_cast<DiskFile>(open_.size() - 1);
  }
  Result<DiskFile> lock(DiskFile directory, const std::string& name) override {
    auto& locks = open_[directory].directory->locks;
    if (open_[directory].directory->is_read_only) return failed(EROFS);
    if (!locks.insert(name).second) return std::unexpected(Error{ErrorCode::kExists, EWOULDBLOCK});
    open_.push_back(open_[directory]);
    open_.back().lock = name;
    return static_cast<DiskFile>(open_.size() - 1);
  }
  Result<std::string> settle_text(DiskFile directory, const std::string& name,
                                  const std::string& text) override {
    if (open_[directory].directory->is_read_only) return failed(EROFS);
    return open_[directory].directory->texts.try_emplace(name, text).first->second;
  }
  Result<std::vector<std::string>> list(DiskFile directory) override {
    std::vector<std::string> names;
    for (const auto& [name, file] : open_[directory].directory->files) names.push_back(name);
    return names;
  }
  Result<DiskFile> open_file(DiskFile directory, const std::string& name, Open how) override {
    OBJ_CHECK(may_block);
    return open_named(directory, name, how);
  }
  Result<DiskFile> open_named(DiskFile directory, const std::string& name, Open how) {
    events_++;
    if (is_dead_) return failed(EIO);
    if (open_.size() >= open_files_max) return failed(EMFILE);
    auto& files = open_[directory].directory->files;
    const bool is_there = files.contains(name);
    if (how == Open::kCreate) {
      if (is_there) return failed(EEXIST);
      if (!open_[directory].directory->is_linked) return failed(ENOENT);
      if (open_[directory].directory->is_read_only) return failed(EROFS);
      files[name] = std::make_shared<FakeStorage::File>();
    } else if (!is_there) {
      return failed(ENOENT);
    }
    open_.push_back({open_[directory].directory, files[name], name});
    return static_cast<DiskFile>(open_.size() - 1);
  }
  Result<uint64_t> file_bytes(DiskFile file) override { return open_[file].file->now.size(); }
  Result<void> remove_file(DiskFile directory, const std::string& name) override {
    OBJ_CHECK(may_block);
    if (!is_dead_) open_[directory].directory->files.erase(name);
    return {};
  }
  Result<DiskRoom> room(DiskFile) override {
    const uint64_t used = std::min(storage_.used_bytes(), storage_.total_bytes);
    return DiskRoom{storage_.total_bytes, storage_.total_bytes - used};
  }
  void close_file(DiskFile file) override {
    if (!open_[file].lock.empty()) open_[file].directory->locks.erase(open_[file].lock);
    open_[file] = {};
  }
  void close_in_background(DiskFile file) override {
    OBJ_CHECK(std::ranges::count(posted_, file, &DiskOrder::file) == 0);
    close_file(file);
  }
  Result<uint64_t> run_now(const DiskOrder& order) override {
    OBJ_CHECK(may_block);
    events_++;
    return apply(order);
  }

  void post(const DiskOrder& order) override {
    if (order.kind == DiskOrder::Kind::kRead || order.kind == DiskOrder::Kind::kWrite) {
      OBJ_CHECK(order.offset % 4096 == 0 && order.size_bytes % 4096 == 0 && order.size_bytes > 0);
      OBJ_CHECK(reinterpret_cast<uintptr_t>(order.memory) % 4096 == 0);
    }
    posted_.push_back(order);
  }
  void submit() override { submitted_ = posted_.size(); }
  void register_memory(std::span<const std::span<std::byte>>) override {}
  const char* name() const override { return "fake"; }

 private:
  struct Open_ {
    std::shared_ptr<FakeStorage::Directory> directory;
    std::shared_ptr<FakeStorage::File> file;
    std::string name;
    std::string lock{};
  };

  bool is_hung(const DiskOrder& order) const {
    return std::ranges::any_of(hung, [&](const std::string& path) {
      return open_[order.file].directory == storage_.directories.at(path);
    });
  }

  static std::unexpected<Error> failed(int system_errno) {
    const bool is_full = system_errno == ENOSPC || system_errno == EDQUOT;
    return std::unexpected(
        Error{is_full ? ErrorCode::kLimit : ErrorCode::kSystem, system_errno, "fake disk"});
  }

  Result<uint64_t> apply(const DiskOrder& order) {
    if (is_dead_) return failed(EIO);
    const Fate fate = fault ? fault(order, open_[order.file].name) : Fate{};
    if (fate.system_errno != 0) return failed(fate.system_errno);
    const uint64_t bytes = std::min(order.size_bytes, fate.short_bytes.value_or(UINT64_MAX));
    switch (order.kind) {
      case DiskOrder::Kind::kRead: return read(order, bytes);
      case DiskOrder::Kind::kWrite: return write(order, bytes);
      case DiskOrder::Kind::kSync: return sync(order);
      case DiskOrder::Kind::kAllocate: return allocate(order);
      case DiskOrder::Kind::kPunch: return punch(order);
      case DiskOrder::Kind::kCreate: return open(order, Open::kCreate);
      case DiskOrder::Kind::kOpen: return open(order, Open::kReadOnly);
      case DiskOrder::Kind::kRemove:
        open_[order.file].directory->files.erase(order.name);
        return uint64_t{0};
      case DiskOrder::Kind::kCheckName: return check_name(order);
    }
    return uint64_t{0};
  }
  Result<uint64_t> open(const DiskOrder& order, Open how) {
    const auto file = open_named(order.file, order.name, how);
    if (!file) return std::unexpected(file.error());
    *order.opened = *file;
    return uint64_t{0};
  }
  Result<uint64_t> check_name(const DiskOrder& order) const {
    const Open_& open = open_[order.file];
    const bool is_linked = open.file == nullptr ? open.directory->is_linked : open.file->is_linked;
    const bool is_there = order.name == nullptr || is_in(order.name, order.file);
    return is_linked && is_there ? Result<uint64_t>(uint64_t{0}) : failed(ENOENT);
  }
  Result<uint64_t> read(const DiskOrder& order, uint64_t bytes) {
    const auto& now = open_[order.file].file->now;
    if (order.offset >= now.size()) return uint64_t{0};
    const uint64_t there = std::min<uint64_t>(bytes, now.size() - order.offset);
    std::memcpy(order.memory, now.data() + order.offset, there);
    read_bytes_ += there;
    return there;
  }
  Result<uint64_t> write(const DiskOrder& order, uint64_t bytes) {
    FakeStorage::File& file = *open_[order.file].file;
    if (const uint64_t granted = within_quota(file, order.offset, bytes); granted < bytes) {
      if (granted == 0 && storage_.abilities.refuses_at_once) return failed(EDQUOT);
      if (granted == 0) {
        file.has_refused_write = true;
        return bytes;
      }
      bytes = granted;
    }
    if (!storage_.abilities.preallocates) add_holes(file, file.now.size(), order.offset);
    if (order.offset + bytes > file.now.size()) file.now.resize(order.offset + bytes);
    fill_holes(file, order.offset, order.offset + bytes);
    std::memcpy(file.now.data() + order.offset, order.memory, bytes);
    file.unsynced.push_back({order.offset, {order.memory, order.memory + bytes}});
    return bytes;
  }
  // How many of the bytes, from the first on, find space.
  uint64_t within_quota(const FakeStorage::File& file, uint64_t offset, uint64_t bytes) const {
    if (!storage_.quota_bytes) return bytes;
    uint64_t used = storage_.used_bytes();
    for (uint64_t at = offset; at < offset + bytes; at += FakeStorage::kBlock) {
      const bool is_new = at >= file.now.size() || file.holes.contains(at / FakeStorage::kBlock);
      const bool needs_block = is_new || !storage_.abilities.overwrites;
      if (needs_block && used + FakeStorage::kBlock > *storage_.quota_bytes) return at - offset;
      if (is_new) used += FakeStorage::kBlock;
    }
    return bytes;
  }
  Result<uint64_t> sync(const DiskOrder& order) {
    if (open_[order.file].file == nullptr) {
      for (auto& [name, file] : open_[order.file].directory->files) file->is_name_durable = true;
      return uint64_t{0};
    }
    FakeStorage::File& file = *open_[order.file].file;
    // Not the whole file, which may be large.
    file.durable.resize(file.now.size());
    for (const FakeStorage::Write& each : file.unsynced) {
      std::ranges::copy(each.bytes, file.durable.begin() + static_cast<ptrdiff_t>(each.offset));
    }
    file.unsynced.clear();
    if (std::exchange(file.has_refused_write, false)) return failed(EDQUOT);
    return uint64_t{0};
  }
  Result<uint64_t> allocate(const DiskOrder& order) {
    if (!storage_.abilities.preallocates) return failed(EOPNOTSUPP);
    FakeStorage::File& file = *open_[order.file].file;
    const uint64_t end = order.offset + order.size_bytes;
    const uint64_t size = file.now.size();
    const auto holes = std::distance(file.holes.lower_bound(order.offset / FakeStorage::kBlock),
                                     file.holes.lower_bound(end / FakeStorage::kBlock));
    const uint64_t more = end - std::clamp(size, order.offset, end) +
                          static_cast<uint64_t>(holes) * FakeStorage::kBlock;
    if (storage_.used_bytes() + more > storage_.total_bytes) return failed(ENOSPC);
    add_holes(file, size, order.offset);
    fill_holes(file, order.offset, end);
    if (end > size) file.now.resize(end);
    return uint64_t{0};
  }
  static void add_holes(FakeStorage::File& file, uint64_t begin, uint64_t end) {
    for (uint64_t at = begin; at < end; at += FakeStorage::kBlock) {
      file.holes.insert(at / FakeStorage::kBlock);
    }
  }
  static void fill_holes(FakeStorage::File& file, uint64_t begin, uint64_t end) {
    file.holes.erase(file.holes.lower_bound(begin / FakeStorage::kBlock),
                     file.holes.lower_bound(end / FakeStorage::kBlock));
  }
  Result<uint64_t> punch(const DiskOrder& order) {
    if (!storage_.abilities.punches) return failed(EOPNOTSUPP);
    add_holes(*open_[order.file].file, order.offset, order.offset + order.size_bytes);
    auto& now = open_[order.file].file->now;
    std::memset(now.data() + order.offset, 0, order.size_bytes);
    const auto at = now.begin() + static_cast<ptrdiff_t>(order.offset);
    open_[order.file].file->unsynced.push_back(
        {order.offset, {at, at + static_cast<ptrdiff_t>(order.size_bytes)}});
    return uint64_t{0};
  }

  FakeStorage& storage_;
  std::mt19937_64 random_;
  std::vector<Open_> open_;
  std::vector<DiskOrder> posted_;
  size_t submitted_ = 0;
  uint64_t events_ = 0;
  uint64_t read_bytes_ = 0;
  bool is_dead_ = false;
};

}  // namespace obj
