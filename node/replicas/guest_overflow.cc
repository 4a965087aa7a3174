// SPDX-License-Identifier: Apache-2.0
#include "node/replicas/guest_overflow.hh"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/log.hh"
#include "base/parse.hh"
#include "store/object_entry.hh"

namespace obj {

uint64_t GuestOverflow::bytes_in_memory() const {
  return host_.guests().bytes - host_.guest_bytes_in_file();
}

void GuestOverflow::make_room(uint64_t missing_bytes, uint64_t ahead_bytes) {
  // The next step of a program will need the same memory.
  constexpr uint64_t kStayNs = 10'000'000'000;
  const uint64_t now_ns = parts_.timers.now_ns();
  if (!leaving_.empty() || now_ns < retry_ns_ || parts_.store.table().moving()) return;
  if (missing_bytes == 0 || missing_bytes > bytes_in_memory()) return;
  if (parts_.fallback == nullptr)
    return fail("objd has found no disk for them ($TMPDIR, /var/tmp)");
  if (parts_.has_client_without_file && parts_.has_client_without_file()) {
    return fail("a client that connected before the last restart could not read them from a file");
  }
  parts_.store.file().hold_back(true);
  return_timer_.fire_at(now_ns + kStayNs);
  choose(missing_bytes, ahead_bytes);
  if (leaving_.empty()) return;
  for (const auto& each : leaving_) parts_.spill_pins.add(each.from.ref);
  if (!jobs_) jobs_ = parts_.workers.open(JobKind::kBlocking, 1);
  jobs_->post([this] { written_ = write(); }, [this] { finish_timer_.wake(); });
}

// A long walk past this node's own objects takes a whole job's guests, or is not repeated soon.
void GuestOverflow::choose(uint64_t missing_bytes, uint64_t ahead_bytes) {
  constexpr size_t kJobObjectsMax = 1024;
  constexpr uint64_t kJobBytes = uint64_t{256} << 20;
  constexpr uint64_t kLongWalk = 16'384;
  constexpr uint64_t kLookAgainNs = 100'000'000;
  uint64_t looks = 0;
  uint64_t chosen_bytes = 0;
  bool is_full = false;
  parts_.store.room().visit_coldest(Shelf::kKept, UINT64_MAX, [&](const ColdObject& cold) {
    if (++looks == kLongWalk) ahead_bytes = kJobBytes;
    if (cold.is_pinned || !host_.is_guest(cold.placement.ref.slot)) return true;
    const uint64_t after = chosen_bytes + extent_bytes(cold.placement);
    if (chosen_bytes >= missing_bytes && after > missing_bytes + ahead_bytes) return false;
    const auto arrival = parts_.store.file().begin_arrival(cold.placement);
    is_full = !arrival;
    if (!arrival) return false;
    leaving_.push_back(*arrival);
    chosen_bytes = after;
    return leaving_.size() < kJobObjectsMax && chosen_bytes < kJobBytes;
  });
  if (!leaving_.empty()) return;
  retry_ns_ = parts_.timers.now_ns() + kLookAgainNs + (looks * 200);
  if (is_full) fail("the fallback file is full (fallback_capacity)");
}

// On a worker.
Result<void> GuestOverflow::write() const {
  for (const auto& [from, range] : leaving_) {
    if (!parts_.fallback->can_grow(range.size_bytes)) {
      return std::unexpected(Error{ErrorCode::kSystem, ENOSPC, "pwrite"});
    }
    const uint64_t bytes = transfer_bytes(from.data_bytes, from.metadata_bytes);
    const auto written =
        parts_.fallback->write(range.offset, parts_.arena.subspan(from.offset, bytes));
    if (!written) return written;
  }
  return {};
}

void GuestOverflow::finish() {
  constexpr uint64_t kMoveNs = 1'000'000;
  if (parts_.store.table().moving()) return finish_timer_.fire_at(parts_.timers.now_ns() + kMoveNs);
  for (const auto& each : leaving_) parts_.spill_pins.remove(each.from.ref);
  parts_.store.file().end_arrivals(std::exchange(leaving_, {}), written_.has_value());
  parts_.admission.wake();
  if (!written_)
    return fail("their file cannot be written: " + log::Field("", written_.error()).value);
  trouble_.clear();
  log::remind(log::Level::kWarn, "guests_moved_to_file",
              {{"bytes", host_.guest_bytes_in_file()},
               {"of", host_.givers_text()},
               {"directory", parts_.fallback->directory()},
               {"note", "this node's clients need the memory, and no other node has room"},
               {"mend", "add memory or a spill_directory, or set pool = give on this node"}});
}

void GuestOverflow::fail(std::string why) {
  constexpr uint64_t kTryAgainNs = 1'000'000'000;
  retry_ns_ = parts_.timers.now_ns() + kTryAgainNs;
  trouble_ = std::move(why);
  log::remind(log::Level::kWarn, "guests_stay_in_memory", {{"why", describe()}}, trouble_);
}

std::string GuestOverflow::describe() const {
  if (bytes_in_memory() == 0) return "";
  return size_text(bytes_in_memory()) + " hold guests from " + host_.givers_text() +
         " (a node with pool = give takes none)" + (trouble_.empty() ? "" : ", and " + trouble_);
}

}  // namespace obj
