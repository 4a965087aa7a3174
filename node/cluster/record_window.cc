// SPDX-License-Identifier: Apache-2.0
#include "node/cluster/record_window.hh"

#include <algorithm>
#include <cstring>
#include <utility>

namespace obj {
namespace {

constexpr Error kSilentStore{ErrorCode::kTimeout, 0, "storage does not answer"};

}  // namespace

Result<RecordWindow::BufferPtr> RecordWindow::acquire(const Range& range) {
  BufferPtr buffer;
  if (const auto found = buffers_.find(range); found != buffers_.end()) {
    buffer = found->second;
    clear_idle(*buffer);
  } else {
    const bool is_in_memory = range.from == Range::From::kMemory;
    const SpilledObject* const record = parts_.find_record(range.id);
    if (!is_in_memory && !can_read(*record)) return std::unexpected(kSilentStore);
    if (!make_room(weight_of(range))) return nullptr;
    buffer = std::make_shared<Buffer>(range);
    if (is_in_memory) {
      buffer->result = copy_from_memory(*buffer);
      if (!*buffer->result) return std::unexpected(buffer->result->error());
    } else {
      read(buffer, *record);
    }
    hold(buffer);
  }
  buffer->users++;
  buffer->was_used_ = true;
  return buffer;
}

void RecordWindow::release(Buffer& buffer) {
  if (--buffer.users == 0 && buffer.is_held_ && buffer.result) set_idle(buffer);
}

void RecordWindow::read_ahead(const Range& range) {
  const SpilledObject& record = *parts_.find_record(range.id);
  const bool has_room = used_bytes_ - spent_bytes_ + weight_of(range) <= kBytes / 2;
  if (!has_room || buffers_.contains(range) || !can_read(record)) return;
  make_room(weight_of(range));
  const auto buffer = std::make_shared<Buffer>(range);
  read(buffer, record);
  hold(buffer);
}

bool RecordWindow::can_read(const SpilledObject& record) const {
  const auto store = stores_.find(record.place.store);
  const bool is_late = store != stores_.end() && (now_ns_ < store->second.refuses_until_ns ||
                                                  store->second.late_bytes >= kBytes);
  return !is_late && parts_.storage->is_answering(record);
}

// ---- room ---------------------------------------------------------------------------------------

bool RecordWindow::make_room(uint64_t size_bytes) {
  while (used_bytes_ + size_bytes > kBytes) {
    if (spent_.empty() && fresh_.empty()) return false;
    drop(*(spent_.empty() ? fresh_ : spent_).front());
  }
  return true;
}

void RecordWindow::hold(const BufferPtr& buffer) {
  buffers_.emplace(buffer->range, buffer);
  used_bytes_ += buffer->weight_bytes();
  buffer->is_held_ = true;
}

// This frees the buffer, unless somebody else points to it.
void RecordWindow::drop(Buffer& buffer) {
  clear_idle(buffer);
  used_bytes_ -= buffer.weight_bytes();
  buffer.is_held_ = false;
  buffers_.erase(Range(buffer.range));
}

void RecordWindow::set_idle(Buffer& buffer) {
  std::list<Buffer*>& idle = buffer.was_used_ ? spent_ : fresh_;
  buffer.idle_ = idle.insert(idle.end(), &buffer);
  buffer.idle_since_ns_ = now_ns_;
  if (buffer.was_used_) spent_bytes_ += buffer.weight_bytes();
}

void RecordWindow::clear_idle(Buffer& buffer) {
  if (!buffer.idle_) return;
  (buffer.was_used_ ? spent_ : fresh_).erase(*buffer.idle_);
  buffer.idle_.reset();
  if (buffer.was_used_) spent_bytes_ -= buffer.weight_bytes();
}

// ---- reads --------------------------------------------------------------------------------------

Result<void> RecordWindow::copy_from_memory(const Buffer& buffer) const {
  const uint64_t at = parts_.store.look_up(buffer.range.id)->placement.offset + buffer.range.offset;
  const std::span<std::byte> target = buffer.memory.bytes();
  if (at >= parts_.arena.size()) return parts_.fallback->read(at - parts_.arena.size(), target);
  std::memcpy(target.data(), parts_.arena.data() + at, target.size());
  return {};
}

void RecordWindow::read(const BufferPtr& buffer, const SpilledObject& record) {
  buffer->store_ = record.place.store;
  Store& store = stores_[buffer->store_];
  if (store.reading.empty()) store.quiet_since_ns = now_ns_;
  store.reading.insert(buffer);
  parts_.storage->read_range(
      {.copy = record.copy,
       .offset = buffer->range.offset,
       .destination = buffer->memory.bytes(),
       .prefers_second = buffer->range.from == Range::From::kSecondCopy,
       .sums = &buffer->sums,
       .done = [finished = finished_,
                buffer](const Result<void>& result) { finished->push_back({buffer, result}); },
       .foreign_place =
           parts_.is_foreign(record.copy.id) ? std::optional(record.place) : std::nullopt});
}

std::vector<RecordWindow::BufferPtr> RecordWindow::step(uint64_t now_ns) {
  now_ns_ = now_ns;
  std::vector<BufferPtr> ended;
  for (const Finished& finished : std::exchange(*finished_, {})) finish(finished, ended);
  for (auto& [number, store] : stores_) {
    if (!store.reading.empty() && now_ns >= store.late_at_ns()) give_up(store, ended);
  }
  for (const std::list<Buffer*>* const idle : {&spent_, &fresh_}) {
    while (!idle->empty() && now_ns >= idle->front()->idle_since_ns_ + kIdleNs)
      drop(*idle->front());
  }
  return ended;
}

void RecordWindow::finish(const Finished& finished, std::vector<BufferPtr>& ended) {
  const BufferPtr& buffer = finished.buffer;
  Store& store = stores_.at(buffer->store_);
  store.quiet_since_ns = now_ns_;
  store.refuses_until_ns = 0;
  buffer->result = finished.result;
  if (store.reading.erase(buffer) > 0) {
    ended.push_back(buffer);
    if (!finished.result) return drop(*buffer);
  } else {
    // It was late. Its reader asks again, so slow storage still makes progress.
    store.slow_until_ns = now_ns_ + kSlowNs;
    store.late_bytes -= buffer->weight_bytes();
    const bool is_of_use = finished.result && !buffers_.contains(buffer->range);
    if (!is_of_use || !make_room(buffer->weight_bytes())) return;
    buffer->was_used_ = false;
    hold(buffer);
  }
  if (buffer->users == 0) set_idle(*buffer);
}

void RecordWindow::give_up(Store& store, std::vector<BufferPtr>& ended) {
  store.refuses_until_ns = now_ns_ + kJudgedNs;
  const size_t first = ended.size();
  for (const BufferPtr& buffer : std::exchange(store.reading, {})) {
    buffer->result = std::unexpected(kSilentStore);
    store.late_bytes += buffer->weight_bytes();
    drop(*buffer);
    ended.push_back(buffer);
  }
  // The set's order depends on addresses, and a simulated run must not.
  std::ranges::sort(std::span(ended).subspan(first), {},
                    [](const BufferPtr& buffer) { return buffer->range; });
}

uint64_t RecordWindow::next_deadline_ns() const {
  if (!finished_->empty()) return 0;
  uint64_t next_ns = kForeverNs;
  for (const auto& [number, store] : stores_) {
    if (!store.reading.empty()) next_ns = std::min(next_ns, store.late_at_ns());
  }
  for (const std::list<Buffer*>* const idle : {&spent_, &fresh_}) {
    if (!idle->empty()) next_ns = std::min(next_ns, idle->front()->idle_since_ns_ + kIdleNs);
  }
  return next_ns;
}

}  // namespace obj
