// SPDX-License-Identifier: Apache-2.0
// client/stream/c_api_streams.cc -- the functions of obj.h for streams.

#include <obj/obj.h>

#include <algorithm>
#include <chrono>
#include <cstring>
#include <memory>
#include <string>
#include <thread>
#include <type_traits>
#include <variant>

#include "client/api/c_boundary.hh"
#include "client/options_struct.hh"
#include "client/stream/reader.hh"
#include "client/stream/writer.hh"

struct obj_stream {
  obj_client* client = nullptr;
  std::string name;
  obj_stream_options options = OBJ_STREAM_OPTIONS_INIT;
  obj_buffer created{};  // the piece that obj_stream_seal() takes
  std::variant<std::monostate, obj::client::stream::Writer, obj::client::stream::Reader> side;
};

namespace obj::client::stream {
namespace {

// The size with which struct obj_stream_options was first published.
constexpr size_t kOptionsBytesFirst = 40;
// The node may be too small for the pieces that a reader needs at once.
constexpr int32_t kRoomMs = 10'000;

int fail_in(const obj_stream& stream, int status, const std::string& why) {
  const bool is_unknown = is_outcome_unknown();
  (void)fail(static_cast<Status>(status), "stream \"%s\": %s", stream.name.c_str(), why.c_str());
  set_outcome_unknown(is_unknown);
  return status;
}

template <class Side, class Call>
int as(obj_stream& stream, int32_t timeout_ms, Call call) try {
  if (!stream.client->liveness().is_own()) return stream.client->why_unusable();
  Side* const side = std::get_if<Side>(&stream.side);
  const int status = side != nullptr ? call(*side, Deadline(timeout_ms, stream.options))
                                     : fail(OBJ_EINVAL, "this call needs the handle of a %s",
                                            std::is_same_v<Side, Writer> ? "writer" : "reader");
  return status == OBJ_OK ? OBJ_OK : fail_in(stream, status, last_error());
} catch (const std::bad_alloc&) {
  return out_of_memory();
}

// The end of a run takes a moment to show, so a job that restarts at once is not refused at once.
template <class Side>
int join_run(obj_stream& stream, const Deadline& deadline) {
  constexpr int32_t kPatienceMs = 2000;
  const Deadline patience(std::min(deadline.left_ms() / 2, kPatienceMs), stream.options);
  while (true) {
    const bool is_last = patience.check() != OBJ_OK;
    Side& side = stream.side.emplace<Side>(stream.client, stream.name, stream.options);
    int status = side.open(deadline, is_last);
    if (status == OBJ_OK) return OBJ_OK;
    const bool is_refused = side.is_refused();
    std::string why = last_error();
    stream.side.emplace<std::monostate>();
    if (is_refused && !is_last) {
      std::this_thread::sleep_for(std::chrono::milliseconds(Deadline::kSliceMs / 2));
      status = patience.check() == OBJ_ECANCELLED ? OBJ_ECANCELLED : OBJ_OK;
      why = "the call was cancelled";
    }
    if (status == kOpenAgain) {
      status = deadline.check();
      why = "it was not open when the call ended: allow more time";
    }
    if (status != OBJ_OK) return fail_in(stream, status, why);
  }
}

// Calls `call` with the next piece, whose wait for room frees the pieces that the readers pass.
template <class Call>
int with_piece(obj_stream& stream, Writer& writer, const Deadline& deadline, NewObject piece,
               Call call) {
  obj_put_options options = OBJ_PUT_OPTIONS_INIT;
  if (const int status = writer.reserve(deadline, options)) return status;
  const Meanwhile make_room = [&writer] {
    try {
      writer.make_room();
    } catch (const std::bad_alloc&) {
      (void)out_of_memory();  // the put goes on waiting
    }
    return false;
  };
  piece.meanwhile = &make_room;
  // A put ends after kRoomMs, but the wait for a leader may take all of the call's time.
  while (true) {
    const uint64_t cut_ns = deadline_after_ms(monotonic_ns(), kRoomMs);
    const int status = with_options(stream.client, piece, nullptr, &options, call);
    if (status != OBJ_EUNAVAILABLE || monotonic_ns() < cut_ns) return status;
    if (const int ended = deadline.check()) return ended == OBJ_ECANCELLED ? ended : status;
  }
}

template <class Side>
int open_side(const char* call, obj_client* client, const char* name,
              const obj_stream_options* options, int32_t timeout_ms, obj_stream** opened) try {
  if (any_null(client, name, opened)) return null_argument(call);
  auto stream = std::make_unique<obj_stream>();
  stream->client = client;
  stream->name = name;
  if (stream->name.empty() || stream->name.size() > OBJ_STREAM_NAME_BYTES_MAX) {
    return fail(OBJ_EINVAL, "the name of a stream has 1 to %d bytes", OBJ_STREAM_NAME_BYTES_MAX);
  }
  if (options != nullptr) {
    const auto known =
        known_part(*options, stream->options, kOptionsBytesFirst, call, "OBJ_STREAM_OPTIONS_INIT");
    if (!known) return known.error();
    if (known->reserved != 0 || known->reserved_2 != 0)
      return fail(OBJ_EINVAL, "%s: `reserved` must be 0", call);
    stream->options = *known;
  }
  if (timeout_ms != OBJ_FOREVER) timeout_ms = std::max(timeout_ms, Deadline::kQueryMs);
  const Deadline deadline(timeout_ms, stream->options);
  if (const int status = join_run<Side>(*stream, deadline)) return status;
  *opened = stream.release();
  return OBJ_OK;
} catch (const std::bad_alloc&) {
  return out_of_memory();
}

void close_side(obj_stream* stream, bool has_failed) {
  const std::unique_ptr<obj_stream> owned(stream);
  if (stream == nullptr) return;
  const auto leave = [has_failed](auto& side, const Deadline&) -> int {
    side.leave(has_failed);
    return OBJ_OK;
  };
  std::holds_alternative<Writer>(stream->side) ? as<Writer>(*stream, 0, leave)
                                               : as<Reader>(*stream, 0, leave);
}

}  // namespace
}  // namespace obj::client::stream

using namespace obj::client;
using namespace obj::client::stream;

int obj_stream_open_writer(obj_client* client, const char* name, const obj_stream_options* options,
                           int32_t timeout_ms, obj_stream** stream) {
  return open_side<Writer>("obj_stream_open_writer", client, name, options, timeout_ms, stream);
}

int obj_stream_open_reader(obj_client* client, const char* name, const obj_stream_options* options,
                           int32_t timeout_ms, obj_stream** stream) {
  return open_side<Reader>("obj_stream_open_reader", client, name, options, timeout_ms, stream);
}

int obj_stream_put(obj_stream* stream, const void* data, uint64_t data_bytes, const void* metadata,
                   uint64_t metadata_bytes, int32_t timeout_ms) {
  if (any_null(stream) || lacks_bytes(data, data_bytes) || lacks_bytes(metadata, metadata_bytes))
    return null_argument("obj_stream_put");
  return as<Writer>(*stream, timeout_ms, [&](Writer& writer, const Deadline& deadline) {
    const NewObject piece{{}, data_bytes, metadata_bytes, data, metadata};
    return with_piece(*stream, writer, deadline, piece, [&](Client& session, const NewObject& it) {
      return writer.finish_put(put(session, it, deadline.left_ms(kRoomMs)), data_bytes);
    });
  });
}

int obj_stream_create(obj_stream* stream, uint64_t data_bytes, uint64_t metadata_bytes,
                      int32_t timeout_ms, obj_buffer* buffer) {
  if (any_null(stream, buffer)) return null_argument("obj_stream_create");
  return as<Writer>(*stream, timeout_ms, [&](Writer& writer, const Deadline& deadline) {
    const NewObject piece{{}, data_bytes, metadata_bytes, nullptr, nullptr};
    return with_piece(*stream, writer, deadline, piece, [&](Client& session, const NewObject& it) {
      const int status = create(session, it, deadline.left_ms(kRoomMs), *buffer);
      if (status == OBJ_OK) stream->created = *buffer;
      return status == OBJ_ENOMEM ? writer.finish_put(status, data_bytes) : status;
    });
  });
}

int obj_stream_seal(obj_stream* stream, obj_buffer* buffer) {
  if (any_null(stream, buffer)) return null_argument("obj_stream_seal");
  return as<Writer>(*stream, 0, [&](Writer& writer, const Deadline&) -> int {
    if (!std::ranges::equal(buffer->private_, stream->created.private_)) {
      return fail(OBJ_EINVAL, "the buffer is not that of its last obj_stream_create()");
    }
    const uint64_t data_bytes = buffer->data_bytes;
    return writer.finish_put(obj_seal(stream->client, buffer), data_bytes);
  });
}

int obj_stream_reserve(obj_stream* stream, int32_t timeout_ms, obj_put_options* options) {
  if (any_null(stream, options)) return null_argument("obj_stream_reserve");
  return as<Writer>(*stream, timeout_ms, [&](Writer& writer, const Deadline& deadline) {
    return writer.reserve(deadline, *options);
  });
}

int obj_stream_advance(obj_stream* stream) {
  if (any_null(stream)) return null_argument("obj_stream_advance");
  return as<Writer>(*stream, 0, [](Writer& writer, const Deadline&) { return writer.advance(); });
}

int obj_stream_end(obj_stream* stream, int32_t timeout_ms) {
  if (any_null(stream)) return null_argument("obj_stream_end");
  return as<Writer>(*stream, timeout_ms,
                    [](Writer& writer, const Deadline& deadline) { return writer.end(deadline); });
}

int obj_stream_next(obj_stream* stream, int32_t timeout_ms, obj_step* step) {
  if (any_null(stream, step)) return null_argument("obj_stream_next");
  return as<Reader>(*stream, timeout_ms, [&](Reader& reader, const Deadline& deadline) {
    return reader.next(deadline, *step);
  });
}

int obj_stream_get(obj_stream* stream, uint32_t rank, int32_t timeout_ms, obj_view* view) {
  if (any_null(stream, view)) return null_argument("obj_stream_get");
  return as<Reader>(*stream, 0, [&](Reader& reader, const Deadline&) {
    return reader.get(rank, timeout_ms, *view);
  });
}

int obj_stream_prefetch(obj_stream* stream, uint32_t rank) {
  if (any_null(stream)) return null_argument("obj_stream_prefetch");
  return as<Reader>(*stream, 0,
                    [&](Reader& reader, const Deadline&) { return reader.prefetch(rank); });
}

int obj_step_id(const obj_step* step, uint32_t rank, obj_id* id) try {
  if (any_null(step, id)) return null_argument("obj_step_id");
  if (rank >= step->ranks) {
    return fail(OBJ_EINVAL, "rank %u is outside the writer's ranks = %u", rank, step->ranks);
  }
  *id = id_named(std::string(step->prefix, ::strnlen(step->prefix, sizeof step->prefix)) +
                 std::to_string(rank));
  return OBJ_OK;
} catch (const std::bad_alloc&) {
  return out_of_memory();
}

void obj_stream_close(obj_stream* stream) { close_side(stream, false); }

void obj_stream_abort(obj_stream* stream) { close_side(stream, true); }
