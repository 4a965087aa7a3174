// SPDX-License-Identifier: Apache-2.0
// tests/fabric/verbs/fake_adapter.hh -- devices that copy memory, and messages between nodes, in
// one thread.
//
// Fault model: a work completes late, in order, and writes its bytes any time before that, also
// before earlier works unless a fence is between them; it fails, and everything after it with it; a
// queue cannot be made, connected or posted to, or is connected late; a destroyed one is released
// late, and writes until then; a device is lost, or refuses memory; a peer goes down at any moment,
// with what was sent to it.
#pragma once

#include <gtest/gtest.h>

#include <cstring>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <vector>

#include "fabric/message_transport.hh"
#include "fabric/verbs/device/adapter.hh"
#include "fabric/verbs/memory_layout.hh"

namespace obj::verbs {

// What all fakes of one test share.
struct FakeWire {
  std::mt19937_64 random{1};
  double fail_works = 0;  // probabilities
  double fail_calls = 0;
  double delay_connects = 0;  // to the next look at it
  double delay_releases = 0;  // to the next carry_out()
  std::set<Gid> silent{};     // nobody answers for these yet, so queues to them are not connected
  uint32_t works_max = 8;
  bool has_fences = true;                                   // as the devices say
  bool ignores_fences = false;                              // as they do
  std::function<void()> after_work{};                       // the owner's turn, between two READs
  std::vector<std::vector<ReadWork>>* doorbells = nullptr;  // notes what is posted
  bool refuses_memory = false;
  std::map<const LocalRegion*, const Adapter*> regions{};  // living ones
  uint32_t last_queue_number = 0;
  std::set<uint32_t> serving{};  // queue numbers of living ones

  bool happens(double probability) {
    return std::uniform_real_distribution<>(0, 1)(random) < probability;
  }
  std::optional<Result<void>> connected_to(const Gid& partner) {
    if (silent.contains(partner) || happens(delay_connects)) return std::nullopt;
    if (happens(fail_calls)) return std::unexpected(Error{ErrorCode::kTimeout, 0, "fake"});
    return Result<void>();
  }
};

class FakeAdapter final : public Adapter {
 public:
  FakeAdapter(FakeWire& wire, const SharedTable& table, AdapterEvents& events)
      : wire_(wire), events_(events) {
    facts_ = {.name = "fake0:1",
              .gids = {{*gid_of_address("10.0.0.1"), GidKind::kRoceV2Ipv4, 1},
                       {Gid{0xfe, 0x80, 1}, GidKind::kRoceV2LinkLocal, 0}},
              .works_max = wire.works_max,
              .read_bytes_max = 3000,
              .has_fences = wire.has_fences};
    memory_ = {layout_of(table.arena()), layout_of(table.table())};
    if (!table.window().empty()) memory_.window = layout_of(table.window());
  }

  const AdapterFacts& facts() const override { return facts_; }
  const NodeMemory& memory() const override { return memory_; }
  Registrar registrar() const override {
    return
        [&wire = wire_, this](std::span<std::byte> bytes) -> Result<std::unique_ptr<LocalRegion>> {
          if (wire.refuses_memory)
            return std::unexpected(Error{ErrorCode::kOutOfMemory, 0, "fake"});
          return std::unique_ptr<LocalRegion>(new Region(wire, this, bytes));
        };
  }
  Result<std::unique_ptr<ReadingQueue>> make_reading(const GidEntry& gid) override {
    if (is_lost || wire_.happens(wire_.fail_calls)) return std::unexpected(failure());
    return std::unique_ptr<ReadingQueue>(new Reading(*this, address(gid)));
  }
  Result<std::unique_ptr<ServingQueue>> make_serving(const GidEntry& gid,
                                                     const QueueAddress& partner) override {
    if (is_lost || wire_.happens(wire_.fail_calls)) return std::unexpected(failure());
    return std::unique_ptr<ServingQueue>(new Serving(wire_, address(gid), partner.gid));
  }
  bool is_present() const override { return is_there; }
  uint32_t progress(uint32_t) override { return 0; }  // when the test says so: see below
  bool arm() override { return true; }
  Result<void> wake(Reactor&) override { return {}; }
  void leave() override {}
  void close() override { EXPECT_TRUE(readings_.empty()) << "closed under its queues"; }

  void lose() {
    is_lost = true;
    events_.on_lost({ErrorCode::kDisconnected, 0, "test"});
  }
  // Some of what was posted is done.
  void carry_out() {
    std::erase_if(destroyed_, [this](const Destroyed& queue) {
      for (const ReadWork& work : queue.posted) std::memset(work.local, 0xdd, work.size_bytes);
      if (wire_.happens(wire_.delay_releases)) return false;
      queue.is_released->store(true);
      return true;
    });
    const std::vector<Reading*> all(readings_.begin(), readings_.end());
    for (Reading* reading : all) {
      if (readings_.contains(reading)) reading->progress();
    }
  }

  bool is_lost = false;
  bool is_there = true;

 private:
  static constexpr uint64_t kPiece = 50'000;  // not aligned to anything

  class Region final : public LocalRegion {
   public:
    Region(FakeWire& wire, const Adapter* adapter, std::span<std::byte> bytes)
        : LocalRegion(layout_of(bytes)), wire_(wire) {
      wire_.regions[this] = adapter;
    }
    ~Region() override { wire_.regions.erase(this); }

   private:
    FakeWire& wire_;
  };

  class Serving final : public ServingQueue {
   public:
    Serving(FakeWire& wire, const QueueAddress& address, const Gid& partner)
        : wire_(wire), address_(address), partner_(partner) {
      wire_.serving.insert(address_.queue_number);
    }
    ~Serving() override { wire_.serving.erase(address_.queue_number); }
    QueueAddress address() const override { return address_; }
    std::optional<Result<void>> connected() override { return wire_.connected_to(partner_); }

   private:
    FakeWire& wire_;
    QueueAddress address_;
    Gid partner_;
  };

  class Reading final : public ReadingQueue {
   public:
    Reading(FakeAdapter& adapter, const QueueAddress& address)
        : adapter_(adapter), address_(address) {
      adapter_.readings_.insert(this);
    }
    ~Reading() override {
      adapter_.readings_.erase(this);
      if (adapter_.wire_.happens(adapter_.wire_.delay_releases)) {
        adapter_.destroyed_.push_back({posted_, is_released_});
      } else {
        is_released_->store(true);
      }
    }
    std::optional<Result<void>> created() override { return adapter_.wire_.connected_to({}); }
    QueueReleased released() const override { return is_released_; }
    QueueAddress address() const override { return address_; }
    Result<void> connect(const QueueAddress& partner) override {
      if (adapter_.wire_.happens(adapter_.wire_.fail_calls)) return std::unexpected(failure());
      partner_ = partner;
      return {};
    }
    std::optional<Result<void>> connected() override {
      const auto told = adapter_.wire_.connected_to(partner_.gid);
      is_connected_ = told && *told;
      return told;
    }
    Result<void> post(std::span<const ReadWork> works) override {
      EXPECT_TRUE(is_connected_);
      if (adapter_.wire_.happens(adapter_.wire_.fail_calls)) return std::unexpected(failure());
      posted_.insert(posted_.end(), works.begin(), works.end());
      EXPECT_LE(posted_.size(), adapter_.facts_.works_max);
      EXPECT_TRUE(works.back().is_signalled);
      for (const ReadWork& work : works) EXPECT_TRUE(adapter_.facts_.has_fences || !work.is_fenced);
      if (adapter_.wire_.doorbells != nullptr) {
        adapter_.wire_.doorbells->emplace_back(works.begin(), works.end());
      }
      return {};
    }

    void progress() {
      // Unsignalled ones are silent, so all that is polled here ends with a signalled one.
      while (!posted_.empty() && !is_broken_ && adapter_.wire_.happens(0.7)) {
        const ReadWork work = posted_.front();
        const bool reaches = adapter_.wire_.serving.contains(partner_.queue_number);
        if (!reaches || adapter_.wire_.happens(adapter_.wire_.fail_works)) {
          is_broken_ = true;
          return adapter_.events_.on_work_done(work.tag, std::unexpected(failure()));
        }
        copy(posted_[adapter_.wire_.random() % startable()]);
        copy(work);
        copied_.erase(work.tag);
        posted_.pop_front();
        if (!work.is_signalled) continue;
        return adapter_.events_.on_work_done(work.tag, {});  // which may destroy this
      }
    }

   private:
    // How many works, from the oldest on, no fence holds back.
    size_t startable() const {
      size_t count = 1;
      while (count < posted_.size() &&
             (adapter_.wire_.ignores_fences || !posted_[count].is_fenced)) {
        count++;
      }
      return count;
    }
    void expect_registered(const ReadWork& work) const {
      ASSERT_TRUE(adapter_.wire_.regions.contains(work.region));
      EXPECT_EQ(adapter_.wire_.regions.at(work.region), &adapter_);
      const MemoryLayout& own = work.region->layout();
      const uint64_t offset = reinterpret_cast<uintptr_t>(work.local) - own.address;
      EXPECT_TRUE(own.holds(offset, work.size_bytes));
      EXPECT_EQ(offset / own.piece_bytes, (offset + work.size_bytes - 1) / own.piece_bytes);
    }
    void copy(const ReadWork& work) {
      if (!copied_.insert(work.tag).second) return;
      if (work.region != nullptr) expect_registered(work);
      std::memcpy(work.local, reinterpret_cast<const void*>(work.remote_address), work.size_bytes);
      if (adapter_.wire_.after_work) adapter_.wire_.after_work();
    }

    FakeAdapter& adapter_;
    QueueAddress address_;
    QueueAddress partner_{};
    bool is_connected_ = false;
    std::deque<ReadWork> posted_;
    std::set<uint64_t> copied_;  // tags of those that are done out of order
    bool is_broken_ = false;
    std::shared_ptr<std::atomic<bool>> is_released_ = std::make_shared<std::atomic<bool>>(false);
  };
  struct Destroyed {
    std::deque<ReadWork> posted;
    std::shared_ptr<std::atomic<bool>> is_released;
  };

  static Error failure() { return {ErrorCode::kDisconnected, 0, "fake"}; }
  static MemoryLayout layout_of(std::span<const std::byte> memory) {
    MemoryLayout layout{.address = reinterpret_cast<uintptr_t>(memory.data()),
                        .size_bytes = memory.size(),
                        .piece_bytes = kPiece - kPiece % kSlotBytes,
                        .keys = {}};
    layout.keys.resize((memory.size() - 1) / layout.piece_bytes + 1);
    return layout;
  }
  QueueAddress address(const GidEntry& gid) {
    return {.gid = gid.gid,
            .kind = gid.kind,
            .lid = 0,
            .queue_number = ++wire_.last_queue_number,
            .packet_number = 1,
            .mtu_bytes = 1024,
            .reads_max = 4};
  }

  FakeWire& wire_;
  AdapterEvents& events_;
  AdapterFacts facts_;
  NodeMemory memory_;
  std::set<Reading*> readings_;
  std::vector<Destroyed> destroyed_;
};

// Messages between the nodes of one test, delivered when the test says so.
class FakeMessages final : public MessageTransport {
 public:
  // `self`: who it is to others.
  explicit FakeMessages(SourceNode self) : self_(self) {}

  void attach(MessageHandler& handler) { handler_ = &handler; }
  void know(const std::string& address, FakeMessages& other) { others_[address] = &other; }
  // The machine there is switched off: nobody refuses a dial either.
  void switch_off(const std::string& address) { others_[address] = nullptr; }
  std::optional<SourceNode> identity(PeerId peer) const {
    const auto found = peers_.find(peer);
    if (found == peers_.end()) return std::nullopt;
    return found->second.other->self_;
  }

  Result<PeerId> dial(const std::string& address) override {
    const PeerId peer = ++last_;
    const auto other = others_.find(address);
    if (other != others_.end() && other->second == nullptr) return peer;
    if (other == others_.end()) {
      later_.push_back([this, peer] { tell_down(peer, ErrorCode::kDisconnected); });
      return peer;
    }
    FakeMessages& far = *other->second;
    const PeerId there = ++far.last_;
    peers_[peer] = {&far, there};
    far.peers_[there] = {this, peer};
    later_.push_back([this, peer] {
      if (peers_.contains(peer)) handler_->on_peer_up(peer, true);
    });
    far.later_.push_back([&far, there] {
      if (far.peers_.contains(there)) far.handler_->on_peer_up(there, false);
    });
    return peer;
  }
  Result<void> send(PeerId peer, std::span<const std::byte> message) override {
    const auto found = peers_.find(peer);
    if (found == peers_.end()) return std::unexpected(Error{ErrorCode::kDisconnected});
    FakeMessages& far = *found->second.other;
    const PeerId there = found->second.peer;
    far.later_.push_back([&far, there, copy = std::vector(message.begin(), message.end())] {
      if (far.peers_.contains(there)) far.handler_->on_message(there, copy);
    });
    return {};
  }
  void hang_up(PeerId peer) override { cut(peer, ErrorCode::kCancelled); }

  void give_way(PeerId peer) {
    cut(peer);
    later_.back() = [this, peer] { handler_->on_peer_down(peer, kGaveWay); };
  }

  // The connection breaks, for both.
  void cut(PeerId peer, ErrorCode code = ErrorCode::kDisconnected) {
    const auto found = peers_.extract(peer);
    if (found.empty()) return;
    FakeMessages& far = *found.mapped().other;
    const PeerId there = found.mapped().peer;
    later_.push_back([this, peer, code] { tell_down(peer, code); });
    far.peers_.erase(there);
    far.later_.push_back([&far, there] { far.tell_down(there, ErrorCode::kDisconnected); });
  }
  std::vector<PeerId> peers() const {
    std::vector<PeerId> all;
    for (const auto& [peer, entry] : peers_) all.push_back(peer);
    return all;
  }
  void deliver() {
    const auto now = std::exchange(later_, {});
    for (const auto& each : now) each();
  }

 private:
  struct Peer {
    FakeMessages* other;
    PeerId peer;
  };
  void tell_down(PeerId peer, ErrorCode code) { handler_->on_peer_down(peer, {code, 0, "fake"}); }

  SourceNode self_;
  MessageHandler* handler_ = nullptr;
  std::map<std::string, FakeMessages*> others_;
  std::map<PeerId, Peer> peers_;
  std::vector<std::function<void()>> later_;
  PeerId last_ = 0;
};

}  // namespace obj::verbs
