// SPDX-License-Identifier: Apache-2.0
#include "spill/journal/journal_file.hh"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <span>
#include <system_error>

#include "base/byte_codec.hh"
#include "base/log.hh"
#include "base/os/own_file.hh"
#include "spill/checksum.hh"
#include "spill/journal/journal.hh"

namespace obj {
namespace {

constexpr uint64_t kJournalMagic = 0x4e52554f4a4a424f;  // OBJJOURN
constexpr uint64_t kJournalVersion = 1;
constexpr size_t kJournalHeaderBytes = 16;
constexpr uint32_t kJournalFrameMagic = 0x4d52464f;  // OFRM
constexpr size_t kJournalFrameHeadBytes = 16;
// A rewrite makes frames of about this size, so that damage costs few entries.
constexpr size_t kJournalFrameBytes = 4096;

void write_change(const JournalKey& key, const std::vector<std::byte>* value, ByteWriter& out) {
  out.u8(key.first).id(key.second).flag(value != nullptr);
  if (value != nullptr) out.u16(static_cast<uint16_t>(value->size())).raw(*value);
}

void write_frame(std::span<const std::byte> body, uint64_t offset, ByteWriter& out) {
  out.u32(kJournalFrameMagic).u32(static_cast<uint32_t>(body.size()));
  out.u64(spill_checksum(body, offset)).raw(body);
}

std::optional<std::vector<JournalChange>> read_changes(std::span<const std::byte> body) {
  std::vector<JournalChange> changes;
  ByteReader in(body);
  while (in.left() > 0) {
    JournalChange& change = changes.emplace_back();
    change.key.first = in.u8();
    change.key.second = in.id();
    if (!in.flag()) continue;
    const auto value = in.raw(in.u16());
    if (value.size() > Journal::kValueBytesMax) in.fail();
    change.value.emplace(value.begin(), value.end());
  }
  if (in.has_failed()) return std::nullopt;
  return changes;
}

// Applies the frame at `offset`, and returns its size. 0: no intact frame begins there.
size_t apply_frame(std::span<const std::byte> file, size_t offset, JournalState& state) {
  ByteReader in(file.subspan(offset));
  if (in.u32() != kJournalFrameMagic) return 0;
  const uint32_t body_bytes = in.u32();
  const uint64_t checksum = in.u64();
  const auto body = in.raw(body_bytes);
  if (in.has_failed() || spill_checksum(body, offset) != checksum) return 0;
  auto changes = read_changes(body);
  if (!changes) return 0;
  for (JournalChange& change : *changes) apply_change(std::move(change), state);
  return kJournalFrameHeadBytes + body.size();
}

// The file is rewritten when it has grown by its size after the last rewrite, and by this much.
constexpr uint64_t kJournalSlackBytes = uint64_t{256} << 10;
constexpr off_t kJournalBytesMax = off_t{1} << 32;
constexpr Error kJournalInUse{ErrorCode::kExists, 0, "another objd uses it"};

std::unexpected<Error> journal_call_failed(const char* call) {
  return std::unexpected(Error{ErrorCode::kSystem, errno, call});
}

Result<void> write_and_sync(int file, std::span<const std::byte> bytes, uint64_t offset) {
  while (!bytes.empty()) {
    const ssize_t done = ::pwrite(file, bytes.data(), bytes.size(), static_cast<off_t>(offset));
    if (done < 0 && errno == EINTR) continue;
    if (done <= 0) return journal_call_failed("write");
    bytes = bytes.subspan(static_cast<size_t>(done));
    offset += static_cast<uint64_t>(done);
  }
  if (::fdatasync(file) != 0) return journal_call_failed("sync");
  return {};
}

Result<std::vector<std::byte>> read_journal_bytes(int file, size_t size_bytes) {
  std::vector<std::byte> bytes(size_bytes);
  for (size_t at = 0; at < bytes.size();) {
    const ssize_t done = ::read(file, bytes.data() + at, bytes.size() - at);
    if (done < 0 && errno != EINTR) return journal_call_failed("read");
    if (done == 0) bytes.resize(at);
    if (done > 0) at += static_cast<size_t>(done);
  }
  return bytes;
}

// A file system without locks is used without one.
bool is_locked_by_another(int file) {
  return ::flock(file, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
}

}  // namespace

void apply_change(JournalChange change, JournalState& state) {
  if (change.value) {
    state[change.key] = std::move(*change.value);
  } else {
    state.erase(change.key);
  }
}

std::vector<std::byte> encode_journal(const JournalState& state) {
  ByteWriter file;
  file.u64(kJournalMagic).u64(kJournalVersion);
  ByteWriter body;
  for (const auto& [key, value] : state) {
    write_change(key, &value, body);
    if (body.size() < kJournalFrameBytes) continue;
    write_frame(body.bytes(), file.size(), file);
    body.clear();
  }
  if (body.size() > 0) write_frame(body.bytes(), file.size(), file);
  return {file.bytes().begin(), file.bytes().end()};
}

std::vector<std::byte> encode_journal_frame(std::span<const JournalChange> changes,
                                            uint64_t offset) {
  ByteWriter body;
  for (const JournalChange& each : changes) {
    write_change(each.key, each.value ? &*each.value : nullptr, body);
  }
  ByteWriter frame;
  write_frame(body.bytes(), offset, frame);
  return {frame.bytes().begin(), frame.bytes().end()};
}

Result<JournalContents> decode_journal(std::span<const std::byte> file) {
  JournalContents contents;
  if (file.empty()) return contents;
  ByteReader header(file);
  if (header.u64() != kJournalMagic) {
    return std::unexpected(Error{ErrorCode::kInvalid, 0, "it is not a journal of objd"});
  }
  if (header.u64() != kJournalVersion) {
    return std::unexpected(Error{ErrorCode::kInvalid, 0, "it has the format of another objd"});
  }
  for (size_t offset = kJournalHeaderBytes; offset < file.size();) {
    const size_t frame_bytes = apply_frame(file, offset, contents.state);
    if (frame_bytes == 0) {
      contents.torn_bytes++;
      offset++;
    } else {
      contents.damaged_bytes += std::exchange(contents.torn_bytes, 0);
      offset += frame_bytes;
    }
  }
  return contents;
}

Result<void> JournalFile::load() {
  auto opened = open(0);
  if (!opened && opened.error().system_errno == ENOENT) return {};
  return opened;
}

Result<void> JournalFile::write(std::vector<JournalChange> changes) {
  // Somebody removed it, or mounted a disk over its folder.
  if (file_.get() >= 0 && !is_at_path(file_.get())) file_ = UniqueFd(-1);
  const size_t known = state_.size();
  Result<void> result = file_.get() >= 0 ? Result<void>{} : open(O_CREAT);
  has_found_entries_ |= state_.size() > known;
  const std::vector<std::byte> frame = encode_journal_frame(changes, file_bytes_);
  for (JournalChange& change : changes) apply_change(std::move(change), state_);
  if (result) result = file_bytes_ + frame.size() < rewrite_at_bytes_ ? append(frame) : rewrite();
  if (!result) rewrite_at_bytes_ = 0;
  return result;
}

Result<void> JournalFile::open(int create_flag) {
  constexpr int kFlags = O_RDWR | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC;
  away_ = why_away_(path_.substr(0, path_.rfind('/')));
  if (!away_.empty()) return std::unexpected(Error{ErrorCode::kSystem, ENODEV, "open"});
  UniqueFd file(::open(path_.c_str(), kFlags | create_flag, 0600));
  if (file.get() < 0) return journal_call_failed("open");
  if (is_locked_by_another(file.get()) || !is_at_path(file.get())) {
    return std::unexpected(kJournalInUse);
  }
  if (auto taken = take_contents(file.get()); !taken) return taken;
  file_ = std::move(file);
  rewrite_at_bytes_ = 0;
  return {};
}

// A file that turns up late adds its entries to those in memory.
Result<void> JournalFile::take_contents(int file) {
  struct stat about{};
  struct stat parent{};
  if (::fstat(file, &about) != 0 || ::stat(folder().c_str(), &parent) != 0) {
    return journal_call_failed("stat");
  }
  // In a folder such as /tmp, another user could plant tombstones.
  if (is_planted(about, parent)) {
    return std::unexpected(Error{ErrorCode::kInvalid, 0, "it belongs to another user"});
  }
  if (!S_ISREG(about.st_mode) || about.st_size > kJournalBytesMax) {
    return std::unexpected(Error{ErrorCode::kInvalid, 0, "it is not a journal of objd"});
  }
  OBJ_TRY(const auto bytes, read_journal_bytes(file, static_cast<size_t>(about.st_size)));
  OBJ_TRY(JournalContents contents, decode_journal(bytes));
  if (contents.damaged_bytes > 0) {
    log::error("journal_damaged", {{"file", path_},
                                   {"bytes", contents.damaged_bytes},
                                   {"then", "objd uses the rest; check the disk"}});
  }
  if (contents.torn_bytes > 0) {
    log::info("journal_tail_dropped", {{"file", path_}, {"bytes", contents.torn_bytes}});
  }
  state_.merge(contents.state);
  return {};
}

Result<void> JournalFile::append(const std::vector<std::byte>& frame) {
  return write_and_sync(file_.get(), frame, std::exchange(file_bytes_, file_bytes_ + frame.size()));
}

Result<void> JournalFile::rewrite() {
  const std::string draft = path_ + ".new";
  ::unlink(draft.c_str());
  UniqueFd file(::open(draft.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (file.get() < 0) return journal_call_failed("open");
  if (is_locked_by_another(file.get())) return std::unexpected(kJournalInUse);
  const std::vector<std::byte> bytes = encode_journal(state_);
  Result<void> result = write_and_sync(file.get(), bytes, 0);
  if (result && ::rename(draft.c_str(), path_.c_str()) != 0) result = journal_call_failed("rename");
  if (!result) {
    ::unlink(draft.c_str());
    return result;
  }
  file_ = std::move(file);
  file_bytes_ = bytes.size();
  rewrite_at_bytes_ = 2 * file_bytes_ + kJournalSlackBytes;
  const UniqueFd parent(::open(folder().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (parent.get() < 0 || (::fsync(parent.get()) != 0 && errno != EINVAL)) {
    return journal_call_failed("sync of its folder");
  }
  return {};
}

bool JournalFile::is_at_path(int file) const {
  struct stat opened{};
  struct stat named{};
  return ::fstat(file, &opened) == 0 && ::stat(path_.c_str(), &named) == 0 &&
         opened.st_dev == named.st_dev && opened.st_ino == named.st_ino;
}

std::string JournalFile::folder() const {
  const size_t slash = path_.rfind('/');
  return slash == std::string::npos ? "." : path_.substr(0, slash + 1);
}

std::string JournalFile::describe(const Error& error) const {
  if (!away_.empty()) return "the journal " + path_ + " cannot be used: " + away_;
  const std::string begin = "the journal " + path_ + " cannot be used: " + error.where;
  if (error.code == ErrorCode::kExists) return begin + "; give each objd its own state_directory";
  if (error.code == ErrorCode::kInvalid) return begin + "; move it away, or set state_directory";
  return begin + ": " + std::generic_category().message(error.system_errno) +
         "; set state_directory to a folder in which objd can write";
}

}  // namespace obj
