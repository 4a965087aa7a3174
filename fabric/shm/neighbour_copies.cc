// SPDX-License-Identifier: Apache-2.0
#include "fabric/shm/neighbour_copies.hh"

#include <algorithm>
#include <iterator>
#include <utility>
#include <variant>

namespace obj {
namespace {

// The core copies this much, 0.2 ms at 10 GB/s, before it does other work with cold caches.
constexpr uint64_t kCoreTurnBytes = 2 << 20;
// Smaller reads never wait for a worker.
constexpr uint64_t kLargeReadBytes = 64 << 10;
// Up to so many bytes take the core no longer than a few hand-offs would.
constexpr uint64_t kHandOverBytes = 1 << 20;
// About a millisecond.
constexpr uint64_t kBatchBytesMax = 8 << 20;

constexpr Error kNoMemory{ErrorCode::kDisconnected, 0,
                          "same host: the memory of this node is not mapped (any more)"};
constexpr Error kCopyCancelled{ErrorCode::kCancelled, 0, "same host: cancelled"};
constexpr Error kMovedOn{ErrorCode::kStale, 0,
                         "same host: the owner gave the memory to another object meanwhile"};

}  // namespace

// Each worker has a second batch waiting, so that it does not wait for the core.
NeighbourCopies::NeighbourCopies(Parts parts)
    : parts_(std::move(parts)),
      workers_count_(parts_.workers.count()),
      batches_max_(size_t{2} * workers_count_),
      handover_timer_(parts_.timers,
                      [this](uint64_t) {
                        // A core that polled meanwhile would take a CPU from the workers.
                        if (!batches_.empty()) parts_.reactor.skip_polling();
                      }),
      unmapping_(parts_.workers.open(JobKind::kBlocking, 1)),
      copying_(parts_.workers.open(JobKind::kBytes, workers_count_)) {}

void NeighbourCopies::post(const ReadOrder& order) {
  if (workers_count_ == 0 || order.size_bytes < kLargeReadBytes) {
    return small_.push_back({.post = order});
  }
  large_.push_back({.post = order});
  large_bytes_ += order.size_bytes;
}

void NeighbourCopies::cancel(ReadCookie cookie) {
  const auto is_it = [cookie](const Copy& copy) { return cookie_of(copy.post) == cookie; };
  if (const auto found = std::ranges::find_if(large_, is_it); found != large_.end()) {
    large_bytes_ -= left_bytes(*found);
    found->is_cancelled = true;
    small_.push_back(std::move(*found));
    large_.erase(found);
    return;
  }
  const auto mark = [&is_it](auto& copies) {
    const auto found = std::ranges::find_if(copies, is_it);
    if (found != copies.end()) found->is_cancelled = true;
  };
  mark(small_);
  for (Batch& batch : batches_) mark(batch.copies);
}

// The last process that unmaps a dead daemon's arena frees its pages, which can take seconds.
void NeighbourCopies::unmap(Memory memory) {
  if (memory.use_count() != 1) return;
  unmapping_->post([last = std::move(memory)]() mutable { last.reset(); }, nullptr);
}

uint64_t NeighbourCopies::left_bytes(const Copy& copy) {
  return std::get<ReadOrder>(copy.post).size_bytes - copy.done_bytes;
}

// On any thread. Returns how many bytes it has copied.
uint64_t NeighbourCopies::advance(Copy& copy, uint64_t bytes_max) {
  const ReadOrder& order = std::get<ReadOrder>(copy.post);
  if (copy.done_bytes == 0) {
    if (const auto allowed = copy.memory->may_read(order); !allowed) {
      copy.outcome = allowed;
      return 0;
    }
  }
  const uint64_t size_bytes = std::min(left_bytes(copy), bytes_max);
  copy.memory->copy(order, copy.done_bytes, size_bytes);
  copy.done_bytes += size_bytes;
  if (left_bytes(copy) > 0) return size_bytes;
  copy.outcome = copy.memory->still(order.copy) ? Result<void>{} : std::unexpected(kMovedOn);
  return size_bytes;
}

// Returns false if the copy has failed.
bool NeighbourCopies::begin(Copy& copy) const {
  copy.memory = parts_.memory_of(std::visit([](auto& post) { return post.copy.node; }, copy.post));
  if (copy.is_cancelled || copy.memory == nullptr) {
    copy.outcome = std::unexpected(copy.is_cancelled ? kCopyCancelled : kNoMemory);
  }
  return !copy.outcome;
}

// Returns true if the copy has completed.
bool NeighbourCopies::finish(Copy& copy) {
  const ReadCookie cookie = cookie_of(copy.post);
  if (const auto* const check = std::get_if<CheckOrder>(&copy.post)) {
    const Result<SlotSighting> seen =
        copy.outcome ? std::unexpected(copy.outcome->error()) : copy.memory->look(check->copy);
    copy.memory.reset();
    parts_.completions.on_check_done(cookie, seen);
    return true;
  }
  unmap(std::move(copy.memory));
  if (!copy.outcome) return false;
  if (copy.outcome->has_value()) {
    read_bytes_ += copy.done_bytes;
    parts_.completions.on_read_arrived(cookie, ReadProof::kSameGeneration, ReadVia::kSharedMemory);
  } else {
    parts_.completions.on_read_done(cookie, std::unexpected(copy.outcome->error()));
  }
  return true;
}

uint32_t NeighbourCopies::run(uint32_t events_max) {
  if (!large_.empty() && batches_.empty() && large_bytes_ <= kHandOverBytes) {
    std::ranges::move(large_, std::back_inserter(small_));
    large_.clear();
    large_bytes_ = 0;
  }
  const uint32_t handed_over = may_hand_over() ? hand_over() : 0;
  return handed_over + run_small(events_max);
}

uint32_t NeighbourCopies::run_small(uint32_t events_max) {
  uint64_t copied_bytes = 0;
  uint32_t done = 0;
  for (size_t left = small_.size(); left > 0 && done < events_max && copied_bytes < kCoreTurnBytes;
       left--) {
    Copy copy = std::move(small_.front());
    small_.pop_front();
    if (begin(copy) && std::holds_alternative<ReadOrder>(copy.post)) {
      copied_bytes += advance(copy, kCoreTurnBytes - copied_bytes);
    }
    if (finish(copy)) {
      done++;
    } else {
      small_.push_front(std::move(copy));
    }
  }
  payload_.core_bytes += copied_bytes;
  return copied_bytes > 0 ? std::max(done, 1U) : done;
}

// What waits is shared out evenly.
uint32_t NeighbourCopies::hand_over() {
  const uint64_t share_bytes =
      std::clamp(large_bytes_ / workers_count_, kHandOverBytes, kBatchBytesMax);
  uint32_t posted = 0;
  for (; may_hand_over(); posted++) {
    Batch batch;
    for (uint64_t bytes = 0; bytes < share_bytes && !large_.empty(); large_.pop_front()) {
      Copy& copy = large_.front();
      bytes += left_bytes(copy);
      large_bytes_ -= left_bytes(copy);
      begin(copy);
      batch.copies.push_back(std::move(copy));
    }
    post_batch(std::move(batch));
  }
  return posted;
}

void NeighbourCopies::post_batch(Batch batch) {
  const auto job = batches_.insert(batches_.end(), std::move(batch));
  handover_timer_.wake();
  copying_->post(
      [&own = *job] {
        for (Copy& copy : own.copies) {
          if (!copy.outcome) own.copied_bytes += advance(copy, kBatchBytesMax);
        }
      },
      [this, job] { after_job(job); });
}

// The batch stays listed meanwhile, because a completion may cancel another of its reads.
void NeighbourCopies::after_job(Batches::iterator job) {
  payload_.worker_bytes += job->copied_bytes;
  for (Copy& copy : job->copies) {
    if (finish(copy)) continue;
    if (copy.is_cancelled) {
      small_.push_back(copy);
    } else {
      large_bytes_ += left_bytes(copy);
      large_.push_front(copy);
    }
  }
  batches_.erase(job);
  handover_timer_.wake();
}

}  // namespace obj
