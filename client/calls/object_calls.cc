// SPDX-License-Identifier: Apache-2.0
#include "client/calls/object_calls.hh"

#include <bit>
#include <cstring>
#include <optional>

#include "base/check.hh"
#include "base/clock.hh"
#include "client/calls/blocking_run.hh"

namespace obj::client {
namespace {

// In which an object that is to be pinned may come back from storage.
constexpr int32_t kPinTimeoutMs = 10'000;

Order order_about(Order::Kind kind, const ObjectId& id) {
  Order order{kind};
  order.id = id;
  return order;
}

std::unexpected<Status> read_only() {
  return std::unexpected(
      fail(OBJ_EREADONLY, "this client is read-only: open one without OBJ_READ_ONLY"));
}

// A slot that changes faster than it can be read is left out, as one that comes or goes meanwhile.
constexpr int kReadsMax = 4;

// One consistent look at a slot, or nothing if it is free or its object was deleted. See
// "Generations" in docs/internals/pin_protocol.md.
std::optional<obj_info> look_at(const Slot& slot) {
  for (int read = 0; read < kReadsMax; read++) {
    const ControlWord control = slot.control.load(std::memory_order_acquire);
    const SlotState state = control_state(control);
    if (state == SlotState::kFree || state > SlotState::kMoving) return std::nullopt;
    // Deleted, and its memory still in use: the id may be another object's by now.
    if (slot.is_unlinked.load(std::memory_order_acquire) != 0) return std::nullopt;
    const IdWords id{slot.id_words[0].load(std::memory_order_acquire),
                     slot.id_words[1].load(std::memory_order_acquire)};
    obj_info info{};
    info.id = std::bit_cast<obj_id>(id);
    info.state = static_cast<uint32_t>(state == SlotState::kMoving ? SlotState::kSealed : state);
    info.data_bytes = slot.data_bytes.load(std::memory_order_acquire);
    info.metadata_bytes = slot.metadata_bytes.load(std::memory_order_acquire);
    info.generation = control_generation(control);
    if (slot.control.load(std::memory_order_acquire) == control) return info;
  }
  return std::nullopt;
}

}  // namespace

OrStatus<Order> remove_order(const Client& client, const ObjectId& id) {
  if (client.is_read_only()) return read_only();
  return order_about(Order::Kind::kDelete, id);
}

OrStatus<Order> spill_order(const Client& client, const ObjectId& id) {
  if (client.is_read_only()) return read_only();
  Order order = order_about(Order::Kind::kSpill, id);
  order.deadline_ns = kForeverNs;  // objd answers when the disk has it, which takes what it takes
  return order;
}

Order restore_order(const ObjectId& id, int32_t timeout_ms) {
  Order order = order_about(Order::Kind::kRestore, id);
  order.deadline_ns = deadline_of_call(timeout_ms);
  return order;
}

Status remove(Client& client, const ObjectId& id) {
  const auto order = remove_order(client, id);
  if (!order) return order.error();
  const auto finished = run(client, *order);
  return finished ? OBJ_OK : finished.error();
}

Status pin(Client& client, Order::Kind kind, const ObjectId& id, std::string_view owner) {
  if (client.is_read_only()) return read_only().error();
  Order order = order_about(kind, id);
  OBJ_CHECK(!owner.empty() && owner.size() < sizeof order.owner);
  std::memcpy(order.owner, owner.data(), owner.size());
  if (kind == Order::Kind::kPin) {
    order.deadline_ns = deadline_of_call(kPinTimeoutMs);
  }
  const auto finished = run(client, order);
  return finished ? OBJ_OK : finished.error();
}

Status spill(Client& client, const ObjectId& id) {
  const auto order = spill_order(client, id);
  if (!order) return order.error();
  const auto finished = run(client, *order);
  return finished ? OBJ_OK : finished.error();
}

Status restore(Client& client, const ObjectId& id, int32_t timeout_ms) {
  const auto finished = run(client, restore_order(id, timeout_ms));
  return finished ? OBJ_OK : finished.error();
}

Status stat(Client& client, const ObjectId& id, obj_info& info) {
  const auto finished = run(client, order_about(Order::Kind::kStat, id));
  if (!finished) return finished.error();
  const session::Completion& answer = (*finished)->answer();
  info = obj_info{};
  info.id = std::bit_cast<obj_id>(id);
  info.state = answer.state;  // enum obj_state has SlotState's numbers
  info.owner_pins = answer.owner_pins;
  info.data_bytes = answer.data_bytes;
  info.metadata_bytes = answer.metadata_bytes;
  info.generation = answer.generation;
  info.views = answer.views;
  info.creator_pid = answer.state == OBJ_STATE_CREATING ? answer.creator_pid : 0;
  return OBJ_OK;
}

static_assert(static_cast<int>(SlotState::kCreating) == OBJ_STATE_CREATING);
static_assert(static_cast<int>(SlotState::kSealed) == OBJ_STATE_SEALED);
static_assert(static_cast<int>(SlotState::kEvicting) == OBJ_STATE_EVICTING);

size_t list_objects(const TableView& table, uint64_t& cursor, std::span<obj_info> infos) {
  size_t count = 0;
  auto index = static_cast<uint32_t>(cursor);
  for (; index < table.slot_count() && count < infos.size(); index++) {
    if (const auto info = look_at(table.slot(index))) infos[count++] = *info;
  }
  cursor = index < table.slot_count() ? index : 0;
  return count;
}

}  // namespace obj::client
