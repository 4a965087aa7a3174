// SPDX-License-Identifier: Apache-2.0
#include "node/serve/record_window.hh"

#include <algorithm>
#include <cstring>
#include <utility>

namespace obj {
namespace {

constexpr Error kSilentStore{ErrorCode::kTimeout, 0, "storage does not answer"};
constexpr uint32_t kFileReadsAtOnce = 4;

}  // namespace

RecordWindow::RecordWindow(NodeParts& parts, const ForeignRecords* foreign, Timer& timer)
    : parts_(parts),
      foreign_(foreign),
      finished_(std::make_shared<FinishedReads>(FinishedReads{&timer})),
      file_reads_(parts.workers.open(JobKind::kBlocking, kFileReadsAtOnce)) {}

void RecordWindow::FinishedReads::add(const BufferPtr& buffer, const Result<void>& result) {
  reads.push_back({buffer, result});
  if (timer != nullptr) timer->wake();
}

Result<RecordWindow::BufferPtr> RecordWindow::acquire(const Range& range) {
  BufferPtr buffer;
  if (const auto found = buffers_.find(range); found != buffers_.end()) {
    buffer = found->second;
    clear_idle(*buffer);
  } else {
    const auto held = range.from == Range::From::kMemory
                          ? parts_.find_in_memory(range.id, range.origin)
                          : std::nullopt;
    const bool is_in_file = held && held->offset >= parts_.arena.size();
    const SpilledObject* const record = find_record(range.id);
    if (held ? is_in_file && is_late(kFileStore) : !can_read(*record)) {
      return std::unexpected(kSilentStore);
    }
    if (!make_room(weight_of(range))) return nullptr;
    buffer = std::make_shared<Buffer>(range);
    if (is_in_file) {
      read_file(buffer, *held);
    } else if (held) {
      std::memcpy(buffer->memory.bytes().data(), parts_.arena.data() + held->offset + range.offset,
                  range.size_bytes);
      buffer->result.emplace();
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
  const SpilledObject& record = *find_record(range.id);
  const bool has_room = used_bytes_ - spent_bytes_ + weight_of(range) <= kBytes / 2;
  if (!has_room || buffers_.contains(range) || !can_read(record)) return;
  make_room(weight_of(range));
  const auto buffer = std::make_shared<Buffer>(range);
  read(buffer, record);
  hold(buffer);
}

bool RecordWindow::can_read(const SpilledObject& record) const {
  return !is_late(record.place.store) && parts_.storage->is_answering(record);
}

bool RecordWindow::is_late(uint16_t store) const {
  const auto known = stores_.find(store);
  return known != stores_.end() &&
         (now_ns_ < known->second.refuses_until_ns || known->second.late_bytes >= kBytes);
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

void RecordWindow::begin_read(const BufferPtr& buffer, uint16_t number) {
  buffer->store_ = number;
  Store& store = stores_[number];
  if (store.reading.empty()) store.quiet_since_ns = now_ns_;
  store.reading.insert(buffer);
}

// An object's generation changes before its room in the file is reused, so the read needs no pin.
void RecordWindow::read_file(const BufferPtr& buffer, const Placement& object) {
  begin_read(buffer, kFileStore);
  const uint64_t offset = object.offset - parts_.arena.size() + buffer->range.offset;
  const auto result = std::make_shared<Result<void>>();
  file_reads_->post(
      [file = parts_.fallback, offset, buffer, result] {
        *result = file->read(offset, buffer->memory.bytes());
      },
      [this, buffer, result, ref = object.ref] {
        const auto held = parts_.find_in_memory(buffer->range.id, buffer->range.origin);
        if (!held || held->ref != ref) {
          *result = std::unexpected(Error{ErrorCode::kStale, 0, "it has left the fallback file"});
        }
        finished_->add(buffer, *result);
      });
}

void RecordWindow::read(const BufferPtr& buffer, const SpilledObject& record) {
  begin_read(buffer, record.place.store);
  parts_.storage->read_range(
      {.copy = record.copy,
       .offset = buffer->range.offset,
       .destination = buffer->memory.bytes(),
       .prefers_second = buffer->range.from == Range::From::kSecondCopy,
       .sums = &buffer->sums,
       .done = [finished = finished_,
                buffer](const Result<void>& result) { finished->add(buffer, result); },
       .foreign_place = is_foreign(record.copy.id) ? std::optional(record.place) : std::nullopt});
}

std::vector<RecordWindow::BufferPtr> RecordWindow::step(uint64_t now_ns) {
  now_ns_ = now_ns;
  std::vector<BufferPtr> ended;
  for (const Finished& finished : std::exchange(finished_->reads, {})) finish(finished, ended);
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
