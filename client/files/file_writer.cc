// SPDX-License-Identifier: Apache-2.0
#include "client/files/file_writer.hh"

#include <algorithm>
#include <array>
#include <bit>
#include <cinttypes>
#include <cstdlib>
#include <cstring>
#include <string_view>

#include "base/files.hh"
#include "client/api/c_boundary.hh"
#include "client/files/file_reads.hh"

namespace obj::client {
namespace {

constexpr uint64_t kPartBytes = uint64_t{8} << 20;
// A put of so few bytes needs one request, and a buffer two.
constexpr uint64_t kInlineBytes = session::kStagingBlockBytes;
constexpr uint32_t kReplaceFlags = OBJ_PUT_REPLACE | OBJ_PUT_IF_VERSION;
constexpr uint32_t kDurabilityFlags = OBJ_PUT_DURABLE | OBJ_PUT_NOT_DURABLE;

Status as_status(int status) { return static_cast<Status>(status); }

iovec piece_of(const void* data, uint64_t size_bytes) {
  return {const_cast<void*>(data), size_bytes};  // NOLINT(*-const-cast): iovec has no const form
}

// Gives the options the replicas and the durability of the file, unless they name their own.
void take_safety(obj_client* client, const obj_entry& file, obj_put_options& options) {
  if (options.replicas == 0) options.replicas = client->node() != 0 ? file.replicas : 1;
  if ((options.flags & kDurabilityFlags) == 0)
    options.flags |= (file.flags & OBJ_PUT_DURABLE) != 0 ? OBJ_PUT_DURABLE : OBJ_PUT_NOT_DURABLE;
}

}  // namespace

FileWriter::FileWriter(obj_client* client, const obj_put_options& put,
                       const obj_file_options& options)
    : client_(client),
      put_(put),
      options_(options),
      name_(put.name),
      user_scope_(put.scope != nullptr ? std::optional<std::string>(put.scope) : std::nullopt),
      metadata_(
          std::string_view(static_cast<const char*>(options.metadata), options.metadata_bytes)) {
  put_.flags |= OBJ_PUT_FILE;
  put_.name = name_.c_str();
  put_.scope = user_scope_ ? user_scope_->c_str() : nullptr;
  if (options.is_cancelled == nullptr) return;
  is_cancelled_ = [this, next_ns = uint64_t{0}]() mutable {
    constexpr uint64_t kEveryNs = 50'000'000;
    if (monotonic_ns() < next_ns) return false;
    next_ns = monotonic_ns() + kEveryNs;
    return options_.is_cancelled(options_.context) != 0;
  };
}

// Once a manifest may name the scope, the leader decides when that ends.
FileWriter::~FileWriter() {
  if (buffer_.data != nullptr) (void)obj_abort(client_, &buffer_);
  if (scope_.empty()) return;
  if (!may_be_named_) (void)obj_scope_end(client_, scope_.c_str());
  (void)obj_scope_close(client_, scope_.c_str());
}

// ---- one object or parts ------------------------------------------------------------------------

bool FileWriter::may_have_parts() const {
  const char* const scope = put_.scope != nullptr ? put_.scope : std::getenv("OBJD_SCOPE");
  return put_.ttl_ms == 0 && (put_.flags & OBJ_PUT_CACHE) == 0 &&
         (scope == nullptr || *scope == '\0');
}

// Half of the arena leaves room for a replace.
Status FileWriter::choose_layout() {
  if (is_spoiled_)
    return fail(OBJ_EINVAL, "an earlier call has lost bytes of this file: write it again");
  if (part_bytes_ != 0) return OBJ_OK;
  return as_status(with(client_, [&](Client& session) {
    const uint64_t arena_bytes = session.arena_bytes();
    const bool is_split = options_.part_bytes != 0 && options_.size_bytes > options_.part_bytes;
    const uint64_t whole_bytes = may_have_parts() ? arena_bytes / 2 : arena_bytes;
    if (options_.size_bytes <= whole_bytes && !is_split) {
      part_bytes_ = std::max<uint64_t>(options_.size_bytes, 1);
    } else {
      const uint64_t share_bytes = arena_bytes / (is_stream() ? 2 : 8);
      part_bytes_ =
          options_.part_bytes != 0 ? options_.part_bytes : std::min(kPartBytes, share_bytes);
    }
    return OBJ_OK;
  }));
}

Status FileWriter::begin_parts() {
  if (!scope_.empty()) return OBJ_OK;
  if (!may_have_parts()) {
    return fail(OBJ_ETOOLARGE,
                "a file of this size is stored in parts, which can have no TTL, no scope (also not "
                "$OBJD_SCOPE) and no cache flag: drop these, or give objd a larger arena");
  }
  const bool inherits = (put_.flags & kReplaceFlags) != 0 &&
                        (put_.replicas == 0 || (put_.flags & kDurabilityFlags) == 0);
  obj_item old{};
  if (inherits) {
    const int status = obj_file_stat(client_, name_.c_str(), OBJ_LIST_PARTIAL, &old);
    if (status != OBJ_OK && status != OBJ_ENOTFOUND) return as_status(status);
  }
  take_safety(client_, old.entry, put_);
  put_.replicas = std::max(put_.replicas, 1U);

  obj_id unique{};
  obj_id_random(&unique);
  const std::string scope = std::string(kFileScopePrefix) + to_hex(id_of(unique));
  obj_scope_options how = OBJ_SCOPE_OPTIONS_INIT;
  how.lasting = 0;
  how.grace_ms = options_.grace_ms;
  const int status = obj_scope_open(client_, scope.c_str(), &how);
  if (status == OBJ_OK) scope_ = scope;
  return as_status(status);
}

// A crash of a node during the write takes parts along.
Status FileWriter::check_parts(int32_t timeout_ms) const {
  std::vector<obj_id> ids;
  for (uint64_t index = 0; index < parts_; index++) ids.push_back(part_id(scope_, index));
  std::vector<obj_presence> found(ids.size());
  const int status =
      obj_lookup_with(client_, ids.data(), ids.size(), timeout_ms != 0 ? timeout_ms : 1,
                      OBJ_LOOKUP_NO_USE, found.data(), nullptr);
  const auto is_gone = [](const obj_presence& each) {
    return each.status == OBJ_ENOTFOUND || each.status == OBJ_ELOST;
  };
  if (std::ranges::none_of(found, is_gone)) return as_status(status);
  return fail(OBJ_ELOST, "a part is gone, so the file was not written: write it again");
}

// ---- objects ------------------------------------------------------------------------------------

template <class Call>
Status FileWriter::with_object(bool is_named, uint64_t data_bytes, Call call) {
  obj_put_options how = put_;
  if (!is_named) {
    how = OBJ_PUT_OPTIONS_INIT;
    how.flags = put_.flags & OBJ_PUT_DURABLE;
    how.replicas = put_.replicas;
  }
  if (!scope_.empty()) {
    how.scope = scope_.c_str();
    how.flags &= ~OBJ_PUT_KEEP_TTL;
  }
  const obj_id part = is_named ? obj_id{} : part_id(scope_, parts_);
  const NewObject object{.id = {},
                         .data_bytes = data_bytes,
                         .metadata_bytes = is_named ? metadata_.size() : 0,
                         .data = nullptr,
                         .metadata = metadata_.data(),
                         .meanwhile = is_cancelled_ ? &is_cancelled_ : nullptr};
  return as_status(with_options(client_, object, is_named ? nullptr : &part, &how, call));
}

Status FileWriter::put(bool is_named, std::span<const iovec> data, int32_t timeout_ms) {
  uint64_t data_bytes = 0;
  for (const iovec& piece : data) data_bytes += piece.iov_len;
  return with_object(is_named, data_bytes, [&](Client& session, const NewObject& object) {
    OrStatus<Order> order = put_order(session, object, timeout_ms);
    if (!order) return order.error();
    order->parts = data;
    const OrStatus<Finished> finished = run(session, *order, object.meanwhile);
    if (finished) version_ = (*finished)->answer().version();
    return finished ? OBJ_OK : finished.error();
  });
}

Status FileWriter::create(uint64_t data_bytes, int32_t timeout_ms) {
  const bool is_named = data_bytes == options_.size_bytes;
  if (const Status status = is_named ? OBJ_OK : begin_parts(); status != OBJ_OK) return status;
  return with_object(is_named, data_bytes, [&](Client& session, const NewObject& object) {
    const Status status = client::create(session, object, timeout_ms, buffer_);
    if (status == OBJ_OK)
      metadata_.copy(static_cast<char*>(buffer_.metadata), buffer_.metadata_bytes);
    return status;
  });
}

Status FileWriter::seal() {
  const int status = with_dead_or_alive(session_of(client_, buffer_), [&](Client& session) {
    return end_buffer(session, Order::Kind::kSeal, buffer_,
                      is_cancelled_ ? &is_cancelled_ : nullptr, &version_);
  });
  is_spoiled_ = status != OBJ_OK && buffer_.data == nullptr;
  return as_status(status);
}

// `rest` follows the bytes that this object holds.
Status FileWriter::store_part(std::span<const std::byte> rest, int32_t timeout_ms) {
  const std::array data{piece_of(gathered_.get(), held_bytes()),
                        piece_of(rest.data(), rest.size())};
  Status status = begin_parts();
  if (status == OBJ_OK) status = buffer_.data != nullptr ? seal() : put(false, data, timeout_ms);
  if (status != OBJ_OK) {
    is_spoiled_ = is_spoiled_ || is_outcome_unknown();
    set_outcome_unknown(false);  // the file has not appeared
    return status;
  }
  parts_++;
  size_bytes_ += rest.size();
  return OBJ_OK;
}

// ---- the calls ----------------------------------------------------------------------------------

// A full part is stored only when more bytes follow, since it may be the whole file.
OrStatus<std::span<std::byte>> FileWriter::extend(uint64_t wanted_bytes, int32_t timeout_ms) {
  Status status = choose_layout();
  if (status == OBJ_OK && wanted_bytes > options_.size_bytes - size_bytes_) {
    status = fail(OBJ_EINVAL, "the file was created with %" PRIu64 " bytes, and gets more",
                  options_.size_bytes);
  }
  if (status == OBJ_OK && wanted_bytes == 0) return {};
  if (status == OBJ_OK && held_bytes() == part_bytes_) status = store_part({}, timeout_ms);
  const bool is_in_place = !is_stream() && part_bytes_ > kInlineBytes;
  if (status == OBJ_OK && is_in_place && buffer_.data == nullptr)
    status = create(std::min(part_bytes_, options_.size_bytes - size_bytes_), timeout_ms);
  if (status != OBJ_OK) return std::unexpected(status);
  if (!is_in_place && !gathered_)
    gathered_ = std::make_unique_for_overwrite<std::byte[]>(part_bytes_);
  std::byte* const part = is_in_place ? static_cast<std::byte*>(buffer_.data) : gathered_.get();
  const std::span room(part + held_bytes(), std::min(wanted_bytes, part_bytes_ - held_bytes()));
  size_bytes_ += room.size();
  return room;
}

Status FileWriter::write(std::span<const std::byte> data, int32_t timeout_ms) {
  Status status = choose_layout();
  while (status == OBJ_OK && is_stream() && data.size() > part_bytes_ - held_bytes()) {
    const auto rest = data.first(part_bytes_ - held_bytes());
    status = store_part(rest, timeout_ms);
    data = data.subspan(rest.size());
  }
  while (status == OBJ_OK && !data.empty()) {
    const auto room = extend(data.size(), timeout_ms);
    if (!room) return room.error();
    const obj_copy_part copy{room->data(), data.data(), room->size()};
    status = as_status(
        obj_copy(&copy, 1, client_->progress().has_copy_threads() ? OBJ_COPY_THREADS : 0));
    data = data.subspan(room->size());
  }
  return status;
}

Status FileWriter::close(int32_t timeout_ms, uint64_t* version) {
  Status status = choose_layout();
  if (status != OBJ_OK) return status;
  if (!is_stream() && size_bytes_ != options_.size_bytes) {
    return fail(OBJ_EINVAL, "the file was created with %" PRIu64 " bytes, and has got %" PRIu64,
                options_.size_bytes, size_bytes_);
  }
  if (scope_.empty()) {
    const iovec whole = piece_of(gathered_.get(), size_bytes_);
    status = buffer_.data != nullptr ? seal() : put(true, {&whole, 1}, timeout_ms);
  } else {
    if (size_bytes_ > parts_ * part_bytes_) status = store_part({}, timeout_ms);
    if (status == OBJ_OK) status = check_parts(timeout_ms);
    if (status != OBJ_OK) return status;
    const FileManifest manifest{.size_bytes = size_bytes_, .part_bytes = part_bytes_};
    const iovec bytes = piece_of(&manifest, sizeof manifest);
    status = put(true, {&bytes, 1}, timeout_ms);
    may_be_named_ = may_be_named_ || status == OBJ_OK || is_outcome_unknown();
  }
  if (status == OBJ_OK && version != nullptr) *version = version_;
  return status;
}

Status FileWriter::link(const obj_item& file, int32_t timeout_ms) {
  may_be_named_ = true;
  scope_ = file.entry.scope;
  const FileManifest manifest{.size_bytes = file.entry.info.data_bytes,
                              .part_bytes = file.part_bytes};
  const iovec bytes = piece_of(&manifest, sizeof manifest);
  return put(true, {&bytes, 1}, timeout_ms);
}

// ---- rename -------------------------------------------------------------------------------------

namespace {

// Returns false if the source has changed, and the target has not.
OrStatus<bool> copy_for_rename(obj_client* client, const obj_item& source, int32_t timeout_ms,
                               obj_put_options put) {
  const obj_entry& entry = source.entry;
  take_safety(client, entry, put);
  put.flags |= entry.flags & OBJ_PUT_CACHE;
  put.flags |= (put.flags & (kReplaceFlags | OBJ_PUT_EXCLUSIVE)) == 0 ? OBJ_PUT_REPLACE : 0;
  if (put.scope == nullptr) put.scope = source.part_bytes != 0 ? "" : entry.scope;
  if (put.ttl_ms == 0) put.ttl_ms = entry.ttl_ms;
  if (put.mode == 0) put.mode = source.mode;

  std::string metadata(entry.info.metadata_bytes, '\0');
  obj_range range{entry.info.id, 0, metadata.size(), metadata.data(), 0, 0, 0};
  obj_range_options how = OBJ_RANGE_OPTIONS_INIT;
  how.flags = OBJ_RANGE_NO_WAIT | OBJ_RANGE_METADATA;
  how.if_versions = &source.version;
  int status = metadata.empty() ? OBJ_OK : obj_read_ranges(client, &range, 1, timeout_ms, &how);
  if (status == OBJ_EEXISTS || status == OBJ_ENOTFOUND) return false;
  if (status != OBJ_OK) return std::unexpected(as_status(status));

  obj_file_options options = OBJ_FILE_OPTIONS_INIT;
  options.size_bytes = entry.info.data_bytes;
  options.metadata = metadata.data();
  options.metadata_bytes = metadata.size();
  FileWriter target(client, put, options);
  // The parts must be as safe as their name says.
  const bool is_safer =
      put.replicas > entry.replicas || (put.flags & ~entry.flags & OBJ_PUT_DURABLE) != 0;
  if (source.part_bytes != 0 && !is_safer && *put.scope == '\0' && put.ttl_ms == 0) {
    status = target.link(source, timeout_ms);
    if (status == OBJ_ENOTFOUND || status == OBJ_ENOTOWNER) {
      obj_item now{};
      const std::string why = last_error();
      if (obj_file_stat(client, entry.name, OBJ_LIST_PARTIAL, &now) != OBJ_OK ||
          now.version != source.version)
        return false;
      status = fail(as_status(status), "%s", why.c_str());
    }
  } else {
    while (status == OBJ_OK && target.size_bytes() < options.size_bytes) {
      const uint64_t offset = target.size_bytes();
      const auto room = target.extend(options.size_bytes - offset, timeout_ms);
      if (!room) return std::unexpected(room.error());
      status =
          obj_file_read(client, &source, offset, room->data(), room->size(), timeout_ms, nullptr);
      if (status == OBJ_EEXISTS) return false;
    }
    if (status == OBJ_OK) status = target.close(timeout_ms, nullptr);
  }
  if (status == OBJ_OK) return true;
  return std::unexpected(as_status(status));
}

}  // namespace

Status rename_file(obj_client* client, const char* source, const char* target, int32_t timeout_ms,
                   obj_put_options options) {
  options.name = target;
  obj_item file{};
  for (bool is_copied = false; !is_copied;) {
    if (const int status = obj_file_stat(client, source, OBJ_LIST_PARTIAL, &file))
      return as_status(status);
    const uint32_t state = file.entry.info.state;
    if (state == OBJ_STATE_PREFIX)
      return fail(OBJ_EISFOLDER, "the source is a folder: rename each of its files");
    if (state == OBJ_STATE_LOST)
      return fail(OBJ_ELOST, "the source is lost: put it again, or remove it");
    if (state == OBJ_STATE_MISSING) return fail(OBJ_EBUSY, "%s", obj_gap_text(OBJ_GAP_MISSING));
    if (std::strcmp(source, target) == 0) return OBJ_OK;
    const OrStatus<bool> copied = copy_for_rename(client, file, timeout_ms, options);
    if (!copied) return copied.error();
    is_copied = *copied;
  }
  obj_delete_options how = OBJ_DELETE_OPTIONS_INIT;
  how.if_versions = &file.version;
  int status = OBJ_OK;
  (void)obj_delete_with(client, &file.entry.info.id, 1, &how, &status);
  if (status == OBJ_OK || status == OBJ_EEXISTS || status == OBJ_ENOTFOUND) return OBJ_OK;
  const std::string why = last_error();
  (void)fail(as_status(status), "the target is stored, and the source may stay: %s", why.c_str());
  set_outcome_unknown(true);
  return as_status(status);
}

}  // namespace obj::client
