// SPDX-License-Identifier: Apache-2.0
// tests/sim/fake_reads.hh -- reads between the whole nodes of one simulated cluster.
//
// Fault model: a read takes any number of steps. With `proves`, the owner answers, as over UCX: it
// holds the copy and sends. Without, the bytes are taken from the owner's arena in pieces, at
// different steps, whatever is there, as by a network card; only a check tells what they were. A
// frozen owner of the first kind answers nothing; one that died breaks the connection.
// A read over a link that drops packets in either direction stalls until its timeout.
// A slow read has begun once its first bytes travel. The owner's ReadSource applies may_read().
// Leases arrive at once, or never. Records are always served by their owner's process.
#pragma once

#include <algorithm>
#include <cstring>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "fabric/read_source.hh"
#include "fabric/read_transport.hh"

namespace obj::sim {

class FakeReads;

class FakeFabric {
 public:
  explicit FakeFabric(uint64_t seed) : random(seed) {}

  std::mt19937_64 random;
  bool proves = true;
  uint64_t posted_reads = 0;
  ReadVia via = ReadVia::kVerbs;  // of the reads that it proves; kUcx lets answers carry objects
  bool tells_leases = true;       // where it proves nothing
  bool carries_claims = true;
  uint32_t steps_max = 4;                            // of one read
  uint32_t failures_per_1000 = 0;                    // reads that fail although the owner lives
  uint32_t refusals_per_1000 = 0;                    // reads that find no room for a connection
  std::set<std::pair<uint32_t, uint32_t>> dropping;  // links, from one node to another
  uint32_t silent_steps_max = 0;  // a read that such a link stalls for so long fails; 0: never
  // The reads from or by such a node take so many more steps, one after the other. Bytes arrive in
  // each.
  std::map<uint32_t, uint32_t> slow_steps;

  FakeReads* at(SourceNode node) const {
    const auto found = nodes_.find(node);
    return found == nodes_.end() ? nullptr : found->second;
  }

 private:
  friend class FakeReads;
  std::map<SourceNode, FakeReads*> nodes_;
};

// Lifetime: the fabric must outlive it.
class FakeReads : public ReadTransport {
 public:
  FakeReads(FakeFabric& fabric, SourceNode self) : fabric_(fabric), self_(self) {
    fabric_.nodes_[self_] = this;
  }
  ~FakeReads() override {
    fabric_.nodes_.erase(self_);
    for (const Flight& flight : in_flight_) release_record(flight);
  }

  void attach(ReadCompletions& completions, ReadSource& source, std::span<const std::byte> arena) {
    completions_ = &completions;
    source_ = &source;
    arena_ = arena;
  }
  void set_frozen(bool frozen) { frozen_ = frozen; }
  void set_cut_off(bool is_cut_off) { is_cut_off_ = is_cut_off; }

  void connect(SourceNode node, const std::string&) override { connected_[node] = true; }
  void forget(SourceNode node) override { connected_.erase(node); }
  void post_read(const ReadOrder& order) override {
    FakeReads* const owner = fabric_.at(order.copy.node);
    if (order.is_part && fabric_.tells_leases && !fabric_.proves && owner != nullptr) {
      owner->has_event = true;
      owner->source_->lease(order.copy.slot, order.copy.generation);
    }
    fabric_.posted_reads++;
    in_flight_.push_back({order, CheckOrder{}, false, steps(), 0, false});
  }
  void post_check(const CheckOrder& order) override {
    in_flight_.push_back({ReadOrder{}, order, true, steps(), 0, false});
  }
  void hurry(ReadCookie cookie) override {
    for (Flight& flight : in_flight_) {
      if (flight.cookie() == cookie) flight.hurried = true;
    }
  }

  void step(uint64_t) {
    std::vector<Flight> going = std::move(in_flight_);
    in_flight_.clear();
    std::set<uint32_t> busy_links;
    for (Flight& flight : going) {
      if (!is_on_slow_link(flight, busy_links) && advance(flight)) {
        release_record(flight);
      } else {
        in_flight_.push_back(flight);
      }
    }
  }
  size_t in_flight() const { return in_flight_.size(); }
  bool is_connected(SourceNode node) const { return connected_.contains(node); }

  bool has_event = false;  // another node has read from this one; the owner resets it

 private:
  struct Flight {
    ReadOrder read;
    CheckOrder check;
    bool is_check;
    uint32_t steps_left;
    uint32_t copied_bytes;
    bool hurried;
    RecordSource::Ticket ticket = 0;
    std::shared_ptr<std::optional<Result<RecordReply>>> reply{};  // null: no record was asked for
    uint32_t silent_steps = 0;
    bool has_dialled = false;
    uint32_t slow_steps = 0;

    ReadCookie cookie() const { return is_check ? check.cookie : read.cookie; }
    const RemoteCopy& copy() const { return is_check ? check.copy : read.copy; }
  };

  uint32_t steps() { return 1 + static_cast<uint32_t>(fabric_.random() % fabric_.steps_max); }

  bool is_on_slow_link(Flight& flight, std::set<uint32_t>& busy_links) {
    const SourceNode holder = flight.copy().node;
    FakeReads* const owner = fabric_.at(holder);
    auto link = fabric_.slow_steps.find(holder.node);
    if (link == fabric_.slow_steps.end()) link = fabric_.slow_steps.find(self_.node);
    if (link == fabric_.slow_steps.end() || flight.slow_steps >= link->second || flight.is_check ||
        flight.hurried || owner == nullptr || owner->frozen_) {
      return false;
    }
    if (busy_links.insert(link->first).second) {
      flight.slow_steps++;
      accept(flight.read.copy, *owner);
      completions_->on_bytes_arriving(holder, flight.copy().is_record());
    }
    return true;
  }

  void accept(RemoteCopy& copy, FakeReads& owner) const {
    if (copy.is_record() || is_cut_off_ || owner.is_cut_off_ || !owner.source_->look(copy)) return;
    copy.has_begun = owner.has_event = true;
    if (fabric_.tells_leases) owner.source_->lease(copy.slot, copy.generation);
  }

  // True: it completed.
  bool advance(Flight& flight) {
    FakeReads* const owner = fabric_.at(flight.copy().node);
    if (owner == nullptr || is_cut_off_ || owner->is_cut_off_ ||
        !connected_.contains(flight.copy().node)) {
      return complete(flight, ErrorCode::kDisconnected);
    }
    if (!std::exchange(flight.has_dialled, true) && fabric_.refusals_per_1000 > 0 &&
        fabric_.random() % 1000 < fabric_.refusals_per_1000) {
      return complete(flight, ErrorCode::kLimit);
    }
    owner->has_event = true;
    if (flight.hurried) return complete(flight, ErrorCode::kCancelled);
    if (fabric_.dropping.contains({self_.node, owner->self_.node}) ||
        fabric_.dropping.contains({owner->self_.node, self_.node})) {
      return ++flight.silent_steps == fabric_.silent_steps_max &&
             complete(flight, ErrorCode::kDisconnected);
    }
    if (flight.copy().is_record()) return !owner->frozen_ && advance_record(flight, *owner);
    if (owner->frozen_ && fabric_.proves) return false;
    if (!fabric_.proves && !flight.is_check) copy_some(flight, *owner);
    if (--flight.steps_left > 0) return false;
    if (fabric_.random() % 1000 < fabric_.failures_per_1000) {
      return complete(flight, ErrorCode::kDisconnected);
    }
    return flight.is_check ? finish_check(flight, *owner) : finish_read(flight, *owner);
  }

  bool advance_record(Flight& flight, FakeReads& owner) {
    const ReadOrder& read = flight.read;
    if (flight.reply == nullptr) {
      const RemoteCopy& copy = flight.copy();
      if (copy.claim != ClaimKind::kNone && !fabric_.carries_claims)
        return complete(flight, ErrorCode::kTimeout);
      flight.reply = std::make_shared<std::optional<Result<RecordReply>>>();
      flight.ticket = owner.source_->records()->request(
          {self_.node, copy.id, copy.generation, read.object_offset, read.size_bytes,
           read.data_bytes, read.metadata_bytes, copy.claim},
          [reply = flight.reply](const Result<RecordReply>& given) { *reply = given; });
    }
    if (!*flight.reply || --flight.steps_left > 0) return false;
    if (fabric_.random() % 1000 < fabric_.failures_per_1000) {
      return complete(flight, ErrorCode::kDisconnected);
    }
    const Result<RecordReply>& reply = **flight.reply;
    if (!reply) return complete(flight, reply.error().code, reply.error().system_errno);
    if (flight.is_check) {
      completions_->on_check_done(flight.cookie(), reply->sighting);
    } else {
      std::memcpy(read.destination, reply->bytes.data(), read.size_bytes);
      completions_->on_read_arrived(read.cookie, ReadProof::kSameGeneration, fabric_.via);
    }
    return true;
  }

  void release_record(const Flight& flight) const {
    FakeReads* const owner = fabric_.at(flight.copy().node);
    if (flight.reply != nullptr && owner != nullptr) {
      owner->has_event = true;
      owner->source_->records()->release(flight.ticket);
    }
  }

  // A piece of what is in the owner's arena at this moment.
  void copy_some(Flight& flight, const FakeReads& owner) {
    const ReadOrder& read = flight.read;
    const uint32_t left = read.size_bytes - flight.copied_bytes;
    const uint32_t piece = flight.steps_left <= 1 ? left : std::min(left, left / 2);
    const uint64_t from = read.copy.offset + read.object_offset + flight.copied_bytes;
    if (from + piece > owner.arena_.size()) return;
    std::memcpy(read.destination + flight.copied_bytes, owner.arena_.data() + from, piece);
    flight.copied_bytes += piece;
  }

  bool finish_read(const Flight& flight, FakeReads& owner) {
    const ReadOrder& read = flight.read;
    if (!fabric_.proves) {
      completions_->on_read_done(read.cookie,
                                 read.copy.has_begun ? ReadProof::kAccepted : ReadProof::kNone);
      return true;
    }
    const auto held = owner.source_->hold(read.copy);
    if (!held) return complete(flight, held.error().code);
    const bool is_there = read.is_covered_by(held->sighting);
    if (is_there) {
      std::memcpy(read.destination, held->ready.data() + read.object_offset, read.size_bytes);
    }
    owner.source_->let_go(read.copy.slot, read.copy.generation);
    if (!is_there) return complete(flight, ErrorCode::kStale);
    completions_->on_read_arrived(read.cookie, ReadProof::kSameGeneration, fabric_.via);
    return true;
  }

  bool finish_check(const Flight& flight, FakeReads& owner) {
    const CheckOrder& check = flight.check;
    completions_->on_check_done(check.cookie, owner.source_->look(check.copy));
    return true;
  }

  bool complete(const Flight& flight, ErrorCode code, int system_errno = 0) {
    const Error why{code, system_errno, "fake read"};
    if (flight.is_check) {
      completions_->on_check_done(flight.cookie(), std::unexpected(why));
    } else {
      completions_->on_read_done(flight.cookie(), std::unexpected(why));
    }
    return true;
  }

  FakeFabric& fabric_;
  const SourceNode self_;
  ReadCompletions* completions_ = nullptr;
  ReadSource* source_ = nullptr;
  std::span<const std::byte> arena_;
  std::map<SourceNode, bool> connected_;
  std::vector<Flight> in_flight_;
  bool frozen_ = false;
  bool is_cut_off_ = false;
};

}  // namespace obj::sim
