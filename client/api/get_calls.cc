// SPDX-License-Identifier: Apache-2.0
#include "client/api/get_calls.hh"

#include <algorithm>
#include <string>
#include <vector>

#include "base/clock.hh"
#include "client/api/answers.hh"
#include "client/api/blocking_run.hh"
#include "client/api/fallback_calls.hh"
#include "client/api/get_batch.hh"

namespace obj::client {
namespace {

// Releases all views. Which they were.
std::vector<size_t> let_go(Client& client, std::span<obj_view> views) {
  std::vector<size_t> indices;
  indices.reserve(views.size());
  for (size_t i = 0; i < views.size(); i++) {
    if (client.reader().release(views[i])) indices.push_back(i);
  }
  return indices;
}

// A local object needs no daemon, so one that is silent or has no free tag must not cost its view.
void view_again(Client& client, const obj_id& id, obj_view& view, int& status) {
  if (status != OBJ_ETIMEOUT && status != OBJ_ELIMIT) return;
  if (client.reader().try_view(id_of(id), view) == LocalReader::Attempt::kViewed) status = OBJ_OK;
}

std::string no_cell_text(const Client& client) {
  return std::to_string(client.layout().pins_max) +
         " views are held: release some, or raise pins_max in obj_open_options";
}

// `cause`: what more is known of one of them, or "".
Status report_first_failure(std::span<const obj_id> ids, std::span<const int> statuses,
                            const std::string& cause) {
  size_t failed = 0;
  size_t first = 0;
  for (size_t i = ids.size(); i-- > 0;) {
    if (statuses[i] == OBJ_OK) continue;
    first = i;
    failed++;
  }
  if (failed == 0) return OBJ_OK;
  const auto status = static_cast<Status>(statuses[first]);
  return fail(status, "obj_get_many: %zu of %zu objects could not be got; the first is %s: %s%s%s",
              failed, ids.size(), to_hex(id_of(ids[first])).c_str(), obj_status_name(status),
              cause.empty() ? "" : "; ", cause.c_str());
}

}  // namespace

Order get_order(const ObjectId& id, uint64_t deadline_ns, uint32_t cell, GetHints hints) {
  Order order{Order::Kind::kGet};
  order.id = id;
  order.deadline_ns = deadline_ns;
  order.pin_cell = cell;
  order.hints = hints;
  return order;
}

Status report_no_cell(const Client& client) {
  return fail(OBJ_ELIMIT, "%s", no_cell_text(client).c_str());
}

OrStatus<uint32_t> reserve_cell(Client& client) {
  if (const auto cell = client.pins().take()) return *cell;
  return std::unexpected(report_no_cell(client));
}

Status fill_view(Client& client, const Operation& operation, obj_view& view) {
  return fill_view(client, operation.order().pin_cell, operation.answer(), view);
}

Status fill_view(Client& client, uint32_t cell, const session::Completion& answer, obj_view& view) {
  if (client.fallback().is_beyond_arena(answer.offset)) {
    return fill_view_in_file(client, cell, answer, view);
  }
  client.reader().fill_pinned(view, cell, answer.slot, answer.generation, answer.offset,
                              answer.data_bytes, answer.metadata_bytes);
  return OBJ_OK;
}

Status get_slowly(Client& client, const ObjectId& id, int32_t timeout_ms,
                  LocalReader::Attempt attempt, obj_view& view, GetHints hints) {
  if (attempt == LocalReader::Attempt::kNoCell) return report_no_cell(client);
  const auto cell = reserve_cell(client);
  if (!cell) return cell.error();
  const uint64_t deadline_ns = deadline_after_ms(monotonic_ns(), timeout_ms);
  const auto finished = run(client, get_order(id, deadline_ns, *cell, hints));
  if (!finished) return finished.error();
  return fill_view(client, **finished, view);
}

Status get_many(Client& client, std::span<const obj_id> ids, int32_t timeout_ms,
                std::span<obj_view> views, std::span<int> statuses, ManyHints hints) {
  std::ranges::fill(views, obj_view{});     // what fails stays so, and is nothing to release
  std::ranges::fill(statuses, OBJ_ENOMEM);  // stays so where this process runs out of memory
  // Hits first: they need no message, and pins that are left over are for the rest.
  std::vector<size_t> misses;
  bool lacks_pins = false;
  for (size_t i = 0; i < ids.size(); i++) {
    switch (client.reader().try_view(id_of(ids[i]), views[i])) {
      case LocalReader::Attempt::kViewed: statuses[i] = OBJ_OK; break;
      case LocalReader::Attempt::kNoCell:
        statuses[i] = OBJ_ELIMIT;
        lacks_pins = true;
        break;
      case LocalReader::Attempt::kAskDaemon: misses.push_back(i); break;
    }
  }
  std::vector<size_t> hits;
  if (!misses.empty() && timeout_ms != 0) {
    // A call waits without views: see "Admission" in docs/internals/memory.md.
    hits = let_go(client, views);
    misses.insert(misses.begin(), hits.begin(), hits.end());
  }
  const auto text = [&](const char* cause) { return lacks_pins ? no_cell_text(client) : cause; };
  if (misses.empty()) return report_first_failure(ids, statuses, text(""));
  GetBatch batch(client, timeout_ms, misses.size());
  for (const size_t i : misses) {
    statuses[i] = batch.add(i, id_of(ids[i]), hints.of(i));
    lacks_pins |= statuses[i] != OBJ_OK;
  }
  batch.run(views, statuses);
  for (const size_t i : hits) view_again(client, ids[i], views[i], statuses[i]);
  return report_first_failure(ids, statuses, text(batch.cause()));
}

Status contains(Client& client, const ObjectId& id, int& present) {
  if (client.reader().sees(id)) {
    present = 1;
    return OBJ_OK;
  }
  // Not in the index may only mean that the chain moved while we looked.
  Order order{Order::Kind::kWait};
  order.id = id;
  const auto finished = run_to_end(client, order);
  if (!finished) return finished.error();
  const Status status = status_of(**finished);
  const bool is_absent = status == OBJ_ENOTFOUND || status == OBJ_ETIMEOUT;
  if (status != OBJ_OK && !is_absent) return report(**finished);
  present = is_absent ? 0 : 1;
  return OBJ_OK;
}

Status release_many(Client& client, std::span<obj_view> views) {
  size_t refused = 0;
  for (obj_view& view : views) {
    if (view.data == nullptr) continue;
    if (!client.reader().release(view) && !release_in_file(client, view)) refused++;
  }
  if (refused == 0) return OBJ_OK;
  return fail(OBJ_EINVAL,
              "obj_release_many: %zu views are not held by this client, or not any more", refused);
}

}  // namespace obj::client
