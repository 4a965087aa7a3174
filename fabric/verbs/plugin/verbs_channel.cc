// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/plugin/verbs_channel.hh"

#include <algorithm>
#include <bit>
#include <cstring>

#include "base/clock.hh"
#include "store/shared/table_view.hh"

namespace obj::verbs {
namespace {

using direct::Read;
using direct::ReadLimits;

// A put that the directory hides is read for so long at most. A delete or a replace shows in the
// slot at once.
constexpr uint64_t kLocationNs = 1'000'000'000;
// Chains average one slot. A read in a longer one is left to objd.
constexpr int kChainStepsMax = 8;
constexpr size_t kScratchBytes = 8192;
// A run completes as a whole, so this is the step in which ReadLimits sees progress.
constexpr uint64_t kRunBytesMax = Bounce::kBytes - kScratchBytes;

constexpr size_t kUsesMax = 256;
constexpr uint64_t kTellEveryNs = 100'000'000;
constexpr uint64_t kTellPauseNs = 1'000'000;

template <class Word, class Line>
Word word_in(const Line& line, size_t offset) {
  Word word;
  std::memcpy(&word, line.data() + offset, sizeof word);
  return word;
}

template <class Word>
std::span<std::byte> place_of(Word& word) {
  return std::as_writable_bytes(std::span(&word, 1));
}

}  // namespace

VerbsChannel::State VerbsChannel::connect() {
  auto answer = receive_record<ClientAnswer>(socket_.get(), inbox_);
  if (!answer || !*answer) return answer ? State::kConnecting : State::kFailed;
  inbox_ = {};
  holder_ = std::move(**answer);
  const auto& header = holder_.header;
  slot_count_ = word_in<uint32_t>(header, offsetof(ControlHeader, slot_count));
  bucket_count_ = word_in<uint32_t>(header, offsetof(ControlHeader, bucket_count));
  heads_offset_ = word_in<uint64_t>(header, offsetof(ControlHeader, heads_offset));
  slots_offset_ = word_in<uint64_t>(header, offsetof(ControlHeader, slots_offset));
  hash_seed_ = word_in<uint64_t>(header, offsetof(ControlHeader, hash_seed));
  const MemoryLayout& table = holder_.memory.table;
  const bool is_sound =
      word_in<uint32_t>(header, offsetof(ControlHeader, version)) == kControlVersion &&
      std::has_single_bit(bucket_count_) &&
      table.holds(heads_offset_, uint64_t{bucket_count_} * sizeof(uint32_t)) &&
      table.holds(slots_offset_, uint64_t{slot_count_} * kSlotBytes) &&
      holder_.marks.holds(0, uint64_t{slot_count_} * sizeof(uint64_t));
  known_.resize(kLocations);
  return is_sound && queue_->connect(holder_.holder) ? State::kReady : State::kFailed;
}

bool VerbsChannel::finish(ReadLimits& limits) {
  static_assert(sizeof(Scratch) <= kScratchBytes);
  now_ns_ = monotonic_ns();
  last_buffer_ = nullptr;  // it may have been freed since the last call
  bounce_ = card_.take_bounce();
  bool is_done = bounce_ != nullptr;
  for (std::span rest = reads_; is_done && !rest.empty();) {
    const std::span group = rest.first(std::min(rest.size(), kGroupMax));
    rest = rest.subspan(group.size());
    is_done = read_group(group, limits);
  }
  if (bounce_ != nullptr) card_.give_back(std::move(bounce_));
  if (is_done) tell_uses();
  return is_done;
}

// All data goes first, and one fence holds all checks back until it has arrived.
bool VerbsChannel::read_group(std::span<Read> reads, ReadLimits& limits) {
  if (!locate(reads, limits)) return false;
  for (size_t i = 0; i < reads.size(); i++) {
    const Location& location = found_[i].location;
    if (location.control == 0) continue;
    if (!add_data(reads[i], location, limits)) return false;
    if (found_[i].version == 0 &&
        !queue_->add(holder_.marks, uint64_t{location.slot} * sizeof(uint64_t),
                     place_of(scratch().marks[i]), bounce_->key(), limits)) {
      return false;
    }
  }
  bool is_first = true;
  for (size_t i = 0; i < reads.size(); i++) {
    const Location& location = found_[i].location;
    if (location.control != 0 &&
        !add_slot(i, location.slot, limits, std::exchange(is_first, false))) {
      return false;
    }
  }
  if (!run(limits)) return false;

  for (size_t i = 0; i < reads.size(); i++) {
    Read& read = reads[i];
    KnownLocation& found = found_[i];
    const Location& location = found.location;
    if (found.version == 0) found.version = shown_version(scratch().marks[i]);
    const bool is_there = location.control != 0 && location_in(i, location.slot) == location;
    known(read.ask.id) = is_there && found.version != 0 ? found : KnownLocation{};
    read.head = {};
    if (!is_there || (found.version == 0 && (read.ask.flags & direct::kByTicket) == 0)) continue;
    read.head = {.size_bytes = direct::extent_of(read.ask, location.data_bytes).size_bytes,
                 .data_bytes = location.data_bytes,
                 .version = found.version,
                 .generation = control_generation(location.control),
                 .slot = location.slot};
    if (uses_.size() < kUsesMax) uses_.push_back({read.head.generation, location.slot});
  }
  return true;
}

// Fills found_. Each step along the chains is one doorbell for the whole group.
bool VerbsChannel::locate(std::span<const Read> reads, ReadLimits& limits) {
  auto& links = scratch().links;
  for (size_t i = 0; i < reads.size(); i++) {
    const ObjectId& id = reads[i].ask.id;
    links[i] = 0;
    found_[i] = known(id);
    if (found_[i].location.id == id && now_ns_ < found_[i].until_ns) continue;
    found_[i] = {.location = {}, .version = 0, .until_ns = now_ns_ + kLocationNs};
    const uint64_t bucket = inline_hash(id, hash_seed_) & (bucket_count_ - 1);
    if (!queue_->add(holder_.memory.table, heads_offset_ + bucket * sizeof(uint32_t),
                     place_of(links[i]), bounce_->key(), limits)) {
      return false;
    }
  }
  if (!run(limits)) return false;
  // The end of a chain, 0, wraps to no slot.
  const auto is_slot = [this](uint32_t link) { return link - 1 < slot_count_; };
  const std::span open = std::span(links).first(reads.size());
  for (int step = 0; step < kChainStepsMax && std::ranges::any_of(open, is_slot); step++) {
    for (size_t i = 0; i < reads.size(); i++) {
      if (is_slot(links[i]) && !add_slot(i, links[i] - 1, limits, false)) return false;
    }
    if (!run(limits)) return false;
    for (size_t i = 0; i < reads.size(); i++) {
      if (!is_slot(links[i])) continue;
      const Location location = location_in(i, links[i] - 1);
      const bool is_it = location.control != 0 && location.id == reads[i].ask.id;
      if (is_it) found_[i].location = location;
      links[i] = is_it ? 0 : word_in<uint32_t>(scratch().slots[i], offsetof(Slot, next));
    }
  }
  return true;
}

bool VerbsChannel::add_data(const Read& read, const Location& location, ReadLimits& limits) {
  const direct::Extent extent = direct::extent_of(read.ask, location.data_bytes);
  const std::optional<uint32_t> key = key_of(read.buffer);
  for (uint64_t done = 0; done < extent.size_bytes;) {
    if (bounced_bytes_ == kRunBytesMax && !run(limits)) return false;
    const size_t size_bytes = std::min(extent.size_bytes - done, kRunBytesMax - bounced_bytes_);
    const std::span<std::byte> local(
        key ? read.destination + done : bounce_->data() + kScratchBytes + bounced_bytes_,
        size_bytes);
    if (!key) copies_.push_back({read.destination + done, local});
    if (!queue_->add(holder_.memory.arena, location.offset + extent.offset + done, local,
                     key.value_or(bounce_->key()), limits)) {
      return false;
    }
    bounced_bytes_ += size_bytes;
    done += size_bytes;
  }
  return true;
}

// The card takes a lock that all threads share, and the reads of a call mostly have one buffer.
std::optional<uint32_t> VerbsChannel::key_of(std::span<std::byte> buffer) {
  if (buffer.empty()) return std::nullopt;
  if (std::exchange(last_buffer_, buffer.data()) != buffer.data()) last_key_ = card_.key_of(buffer);
  return last_key_;
}

bool VerbsChannel::add_slot(size_t index, uint32_t slot, ReadLimits& limits, bool is_fenced) {
  return queue_->add(holder_.memory.table, slots_offset_ + uint64_t{slot} * kSlotBytes,
                     scratch().slots[index], bounce_->key(), limits, is_fenced);
}

bool VerbsChannel::run(ReadLimits& limits) {
  if (!queue_->run(limits)) return false;
  for (const Copy& copy : copies_) std::memcpy(copy.to, copy.from.data(), copy.from.size());
  copies_.clear();
  bounced_bytes_ = 0;
  return true;
}

// An object in the fallback file has an offset beyond the arena.
VerbsChannel::Location VerbsChannel::location_in(size_t index, uint32_t slot) const {
  const auto& line = scratch().slots[index];
  const Location location{.id = word_in<ObjectId>(line, offsetof(Slot, id_words)),
                          .control = word_in<ControlWord>(line, offsetof(Slot, control)),
                          .offset = word_in<uint64_t>(line, offsetof(Slot, offset)),
                          .data_bytes = word_in<uint64_t>(line, offsetof(Slot, data_bytes)),
                          .slot = slot};
  const bool is_readable = control_state(location.control) == SlotState::kSealed &&
                           word_in<uint32_t>(line, offsetof(Slot, is_unlinked)) == 0 &&
                           holder_.memory.arena.holds(location.offset, location.data_bytes);
  return is_readable ? location : Location{};
}

VerbsChannel::KnownLocation& VerbsChannel::known(const ObjectId& id) {
  return known_[inline_hash(id, hash_seed_) % kLocations];
}

// A busy reader thus sends a sample. After a part of a record, a further one would be misread.
void VerbsChannel::tell_uses() {
  const uint64_t pause_ns = uses_.size() == kUsesMax ? kTellPauseNs : kTellEveryNs;
  if (uses_.empty() || now_ns_ < told_ns_ + pause_ns || !can_tell_) return;
  told_ns_ = now_ns_;
  const auto bytes = std::as_bytes(std::span(uses_));
  const ssize_t sent =
      ::send(socket_.get(), bytes.data(), bytes.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
  can_tell_ = sent < 0 || static_cast<size_t>(sent) % sizeof(UsedCopy) == 0;
  uses_.clear();
}

void VerbsChannel::leave_in_child() {
  socket_ = UniqueFd(-1);
  queue_->leave_in_child();
}

}  // namespace obj::verbs
