// SPDX-License-Identifier: Apache-2.0
#include "node/storage/fallback_mover.hh"

#include <algorithm>
#include <array>
#include <utility>

#include "base/log.hh"
#include "node/storage/spiller.hh"
#include "store/shared/slot.hh"

namespace obj {

FallbackMover::FallbackMover(FallbackFile& file, ObjectStore& store, const Admission& admission,
                             DaemonPins& pins, std::span<std::byte> arena, TimerQueue& timers,
                             Workers& workers, IsStored is_stored)
    : file_(file),
      store_(store),
      admission_(admission),
      pins_(pins),
      arena_(arena),
      is_stored_(std::move(is_stored)),
      alarm_(timers),
      jobs_(workers.open(JobKind::kBlocking, 2)) {
  alarm_.wake();
}

void FallbackMover::step(uint64_t now_ns) {
  const uint64_t next_ns = now_ns < retry_at_ns_ ? now_ns : advance(now_ns);
  alarm_.fire_at(std::max(next_ns, retry_at_ns_));
}

// Returns when it has more to do, unless it has set retry_at_ns_.
uint64_t FallbackMover::advance(uint64_t now_ns) {
  const bool is_used = store_.ledger().fallback.objects > 0;
  is_used&& file_.whole_bytes() < file_.size_bytes() ? mend(now_ns) : clean(now_ns);
  if (now_ns < retry_at_ns_) return now_ns;
  // One move at a time, and the core may sleep while workers do that one.
  if (store_.table().moving()) return now_ns + kLookEveryNs;
  if (move_ && move_->is_read) {
    end_move(now_ns);
    return now_ns;
  }
  if (is_used && !move_ && now_ns >= look_at_ns_) begin_move(now_ns);
  return is_used && !move_ ? look_at_ns_ : kForeverNs;
}

// A client has cut the file short. What lay there is lost: were it still here when somebody writes
// behind it, it would be read as zeros.
void FallbackMover::mend(uint64_t now_ns) {
  const uint64_t end = arena_.size() + file_.whole_bytes();
  std::array<Placement, 256> chunk;
  uint32_t cursor = 0;
  while (const size_t found = store_.list_sealed(cursor, chunk)) {
    for (const Placement& each : std::span(chunk).first(found)) {
      if (each.offset + transfer_bytes(each.data_bytes, each.metadata_bytes) <= end) continue;
      if (is_stored_(each)) {
        store_.remove(each.id);
      } else {
        remove_lost(store_, each.ref);
      }
    }
  }
  if (const auto mended = file_.make_whole(); !mended) return note_error(mended.error(), now_ns);
  // The walk over all objects is not to be had more often.
  retry_at_ns_ = now_ns + kRetryNs;
}

void FallbackMover::clean(uint64_t now_ns) {
  if (cleaning_ && !cleaning_->is_done) return;
  if (const auto ended = std::exchange(cleaning_, std::nullopt)) {
    if (!ended->zeroed) return note_error(ended->zeroed.error(), now_ns);
    store_.file().cleaned(ended->range);
    is_failing_ = false;
  }
  const auto range = store_.file().next_dirty(kCleanedBytes);
  if (!range) return;
  Cleaning& cleaning = cleaning_.emplace(Cleaning{*range});
  jobs_->post([&file = file_, &cleaning] { cleaning.zeroed = file.zero(cleaning.range); },
              [this] {
                cleaning_->is_done = true;
                alarm_.wake();
              });
}

// Creates that wait are first in line for memory.
void FallbackMover::begin_move(uint64_t now_ns) {
  look_at_ns_ = now_ns + kLookEveryNs;
  if (admission_.waiting() > 0) return;
  if (now_ns >= unreadable_until_ns_) unreadable_.clear();
  for (const Placement& from : store_.file().list_movable(kTriedMax + unreadable_.size())) {
    if (is_unreadable(from.ref)) continue;
    const auto copy = store_.file().begin_move(from.ref);
    if (copy) {
      // Its room stays as it is until the copy is whole, whoever removes it.
      pins_.add(from.ref);
      const uint64_t size_bytes = transfer_bytes(from.data_bytes, from.metadata_bytes);
      Move& move = move_.emplace(Move{from, copy->ref, arena_.subspan(copy->offset, size_bytes)});
      const uint64_t offset = from.offset - arena_.size();
      return jobs_->post(
          [&file = file_, &move, offset] { move.read = file.read(offset, move.target); },
          [this] {
            move_->is_read = true;
            alarm_.wake();
          });
    }
    if (store_.room().is_clearing()) {
      look_at_ns_ = now_ns;  // the arena makes room for it, a part at a time
      return;
    }
  }
}

void FallbackMover::end_move(uint64_t now_ns) {
  if (const Result<void> read = move_->read; read) {
    is_failing_ = false;
  } else if (read.error().code == ErrorCode::kNotFound) {
    remove_lost(store_, move_->from.ref);
  } else {
    return give_up_move(read.error(), now_ns);
  }
  const Move move = *std::exchange(move_, std::nullopt);
  pins_.remove(move.from.ref);
  if (!store_.file().end_move(move.from.ref, move.copy)) {
    counters_.vain_moves++;
    return;
  }
  counters_.moved.objects++;
  counters_.moved.bytes += move.target.size();
  look_at_ns_ = 0;  // the next one may fit too
}

// One bad sector must not keep the others in the file, nor memory in the arena.
void FallbackMover::give_up_move(const Error& error, uint64_t now_ns) {
  const Move move = *std::exchange(move_, std::nullopt);
  pins_.remove(move.from.ref);
  (void)store_.abort(move.copy, kSpillSession);  // kStale: nobody could find the copy
  unreadable_[move.from.ref.slot] = move.from.ref.generation;
  unreadable_until_ns_ = now_ns + kUnreadableNs;
  note_error(error, now_ns);
}

bool FallbackMover::is_unreadable(ObjectRef ref) const {
  const auto found = unreadable_.find(ref.slot);
  return found != unreadable_.end() && found->second == ref.generation;
}

// It is tried again: the object is where it was, and clients read it there.
void FallbackMover::note_error(const Error& error, uint64_t now_ns) {
  if (!is_failing_) log::error("fallback_file_fails", {{"error", error}});
  is_failing_ = true;
  retry_at_ns_ = now_ns + kRetryNs;
}

}  // namespace obj
