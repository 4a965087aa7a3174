// SPDX-License-Identifier: Apache-2.0
#include "client/calls/fallback_calls.hh"

#include <cstring>
#include <optional>

#include "client/calls/blocking_run.hh"

namespace obj::client {
namespace {

// Beside the cell in a view's private words, where no cell can be: LocalReader::release() refuses
// such a view, so that the hit path need not ask where its object lies.
constexpr uint64_t kInFile = uint64_t{1} << 31;
static_assert(session::kPinsMax < kInFile);

Status report(const char* what, const Error& error) {
  if (error.code == ErrorCode::kInvalid) {
    return fail(OBJ_ESYSTEM, "%s objd's fallback file: a client has cut it short", what);
  }
  const Status status = error.code == ErrorCode::kOutOfMemory ? OBJ_ENOMEM : OBJ_ESYSTEM;
  return fail(status, "%s objd's fallback file: %s: %s", what, error.where,
              std::strerror(error.system_errno));
}

// Nothing for one in the arena.
std::optional<FallbackCopies::Key> key_of(const Client& client, const obj_buffer& buffer) {
  const std::span<const std::byte> arena = client.writable_arena();
  const auto* const start = static_cast<const std::byte*>(buffer.data);
  if (start >= arena.data() && start < arena.data() + arena.size()) return std::nullopt;
  return FallbackCopies::of_buffer(static_cast<uint32_t>(buffer.private_[1]) - 1);
}

}  // namespace

Status fill_view_in_file(Client& client, uint32_t cell, const session::Completion& answer,
                         obj_view& view) {
  const auto start =
      client.fallback().load(FallbackCopies::of_view(cell), answer.offset,
                             transfer_bytes(answer.data_bytes, answer.metadata_bytes));
  if (!start) {
    client.reader().put_back(cell);
    return report("cannot read an object in", start.error());
  }
  client.reader().fill_pinned(view, cell, answer.slot, answer.generation, 0, answer.data_bytes,
                              answer.metadata_bytes);
  view.data = *start;
  view.metadata = *start + metadata_offset(answer.data_bytes);
  view.private_[1] |= kInFile;
  return OBJ_OK;
}

bool release_in_file(Client& client, obj_view& view) {
  if ((view.private_[1] & kInFile) == 0 || view.private_[1] >> 32 != client.serial()) return false;
  const uint64_t private_word = view.private_[1] & ~kInFile;
  const uint32_t cell = static_cast<uint32_t>(private_word) - 1;
  // Before the pin goes: afterwards the cell may be another view's.
  if (!client.fallback().drop(FallbackCopies::of_view(cell), view.data)) return false;
  view.private_[1] = private_word;
  return client.reader().release(view);
}

OrStatus<std::byte*> open_buffer_in_file(Client& client, const Operation& operation) {
  const Order& order = operation.order();
  const session::Completion& answer = operation.answer();
  const auto start =
      client.fallback().create(FallbackCopies::of_buffer(answer.slot), answer.offset,
                               transfer_bytes(order.data_bytes, order.metadata_bytes));
  if (start) return *start;
  Order abort{Order::Kind::kAbort};
  abort.id = order.id;
  abort.slot = answer.slot;
  abort.generation = answer.generation;
  (void)run_to_end(client, abort);
  return std::unexpected(report("no memory for an object that is to lie in", start.error()));
}

Status save_buffer(Client& client, const obj_buffer& buffer) {
  const auto key = key_of(client, buffer);
  if (!key) return OBJ_OK;
  const auto saved = client.fallback().save(*key, buffer.data);
  return saved ? OBJ_OK : report("cannot write an object to", saved.error());
}

void close_buffer(Client& client, obj_buffer& buffer) {
  if (buffer.private_[1] >> 32 == client.serial()) {
    if (const auto key = key_of(client, buffer)) client.fallback().drop(*key, buffer.data);
    client.count_buffers(-1);
  }
  buffer = obj_buffer{};
}

}  // namespace obj::client
