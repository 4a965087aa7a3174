// SPDX-License-Identifier: Apache-2.0
// tests/verbs/verbs_peer.hh -- a node with an arena that others read over a real device.
#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <initializer_list>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/clock.hh"
#include "base/loop/reactor.hh"
#include "fabric/ucx/ucx_fabric.hh"
#include "fabric/verbs/device/device_list.hh"
#include "fabric/verbs/device/port_choice.hh"
#include "fabric/verbs/verbs_reads.hh"
#include "tests/base/fake_workers.hh"
#include "tests/base/shared_workers.hh"
#include "tests/fabric/verbs/test_table.hh"

namespace obj {

class VerbsCompletions : public ReadCompletions {
 public:
  void on_read_done(ReadCookie cookie, const Result<ReadProof>& result) override {
    done++;
    EXPECT_TRUE(reads.emplace(cookie, result).second) << "completed twice";
    if (on_read) on_read(cookie, result.has_value());
  }
  void on_check_done(ReadCookie cookie, const Result<SlotSighting>& result) override {
    done++;
    EXPECT_TRUE(checks.emplace(cookie, result).second) << "completed twice";
  }
  void clear() {
    reads.clear();
    checks.clear();
    done = 0;
  }

  std::function<void(ReadCookie, bool is_good)> on_read{};  // if somebody wants to know at once
  uint64_t done = 0;
  std::map<ReadCookie, Result<ReadProof>> reads;
  std::map<ReadCookie, Result<SlotSighting>> checks;
};

// A real adapter that tells others wrong keys of its arena.
class LyingAdapter : public verbs::Adapter {
 public:
  explicit LyingAdapter(std::unique_ptr<verbs::Adapter> real)
      : real_(std::move(real)), memory_(real_->memory()) {
    for (uint32_t& key : memory_.arena.keys) key ^= 0x5500;
  }
  const verbs::AdapterFacts& facts() const override { return real_->facts(); }
  const verbs::NodeMemory& memory() const override { return memory_; }
  verbs::Registrar registrar() const override { return real_->registrar(); }
  Result<std::unique_ptr<verbs::ReadingQueue>> make_reading(const verbs::GidEntry& gid) override {
    return real_->make_reading(gid);
  }
  Result<std::unique_ptr<verbs::ServingQueue>> make_serving(
      const verbs::GidEntry& gid, const verbs::QueueAddress& partner) override {
    return real_->make_serving(gid, partner);
  }
  uint32_t progress(uint32_t events_max) override { return real_->progress(events_max); }
  bool arm() override { return real_->arm(); }
  Result<void> wake(Reactor& reactor) override { return real_->wake(reactor); }
  bool is_present() const override { return real_->is_present(); }
  void leave() override { real_->leave(); }
  void close() override { real_->close(); }

 private:
  std::unique_ptr<verbs::Adapter> real_;
  verbs::NodeMemory memory_;
};

struct VerbsPeer {
  struct Options {
    uint64_t arena_bytes = 1 << 20;
    std::string secret{};
    VerbsReadsOptions verbs{};
    std::string listen = "127.0.0.1:0";
    bool lies_about_keys = false;

    // For tests with so many peers in one thread that their handshakes take seconds. To connect 64
    // for messages alone took 10 s in the fast guest, and more than 30 s where compilers had most
    // of its processor (December 2026).
    static constexpr uint32_t kManyMs = 120'000;
    static Options of_many() {
      Options options;
      options.arena_bytes = 64 << 10;
      options.connect_timeout_ms = kManyMs;
      options.verbs.reader.dial_ns = kManyMs * uint64_t{1'000'000};
      options.verbs.reader.lane.connect_ns = kManyMs * uint64_t{1'000'000};
      return options;
    }
    uint32_t connect_timeout_ms = 3000;
  };

  explicit VerbsPeer(SourceNode self, const Options& options)
      : node(self), table(self, options.arena_bytes) {
    UcxFabricOptions fabric_options;
    fabric_options.self = self;
    fabric_options.listen = options.listen;
    fabric_options.secret = options.secret;
    fabric_options.connect_timeout_ms = options.connect_timeout_ms;
    auto created = UcxFabric::create(fabric_options);
    if (!created) ADD_FAILURE() << created.error().where;
    fabric = std::move(*created);
    const auto open = [this, options](uint8_t, std::span<std::byte> scratch,
                                      verbs::AdapterEvents& events) {
      return open_port({table.arena(), table.table(), scratch}, options, events);
    };
    auto made = VerbsReads::create_over(
        options.verbs, verbs::Rails(1), open, fabric->transport(Service::kVerbs),
        [this](PeerId peer) { return fabric->identity(peer); }, table, completions,
        shared_workers());
    if (!made) ADD_FAILURE() << made.error();
    reads = std::move(*made);
    reads->reader().destinations().start(workers);
    fabric->attach(Service::kVerbs, *reads);
    auto loop = Reactor::create();
    EXPECT_TRUE(loop.has_value());
    reactor.emplace(std::move(*loop));
    EXPECT_TRUE(reactor->add(*fabric).has_value());
    EXPECT_TRUE(reads->add_to(*reactor).has_value());
  }
  explicit VerbsPeer(SourceNode self) : VerbsPeer(self, Options{}) {}
  ~VerbsPeer() { fabric.reset(); }  // calls nobody any more

  static verbs::OpenedAdapter open_port(const verbs::AdapterMemory& memory, const Options& options,
                                        verbs::AdapterEvents& events) {
    const auto ports = verbs::choose_ports(verbs::list_devices(),
                                           {.devices = options.verbs.devices, .address = {}});
    if (!ports) return std::unexpected(ports.error());
    auto opened = verbs::IbvAdapter::open(ports->front(), memory, options.verbs.adapter, events,
                                          shared_workers());
    if (!opened || !options.lies_about_keys) return opened;
    return std::make_unique<LyingAdapter>(std::move(*opened));
  }

  ReadTransport& transport() { return reads->transport(); }
  std::string address() const { return fabric->listen_address(); }
  void connect(const VerbsPeer& other) { transport().connect(other.node, other.address()); }

  // Where reads go: the upper half of the arena.
  std::span<std::byte> landing() { return table.arena().subspan(table.arena().size() / 2); }

  // Bytes of the arena, with no check.
  ReadOrder order(SourceNode owner, ReadCookie cookie, uint64_t offset,
                  std::span<std::byte> destination) const {
    return {.cookie = cookie,
            .copy = {.node = owner, .id = {}, .slot = 0, .generation = 1, .offset = 0},
            .object_offset = offset,
            .size_bytes = static_cast<uint32_t>(destination.size()),
            .destination = destination.data(),
            .is_part = true};
  }
  void read(SourceNode owner, ReadCookie cookie, uint64_t offset,
            std::span<std::byte> destination) {
    transport().post_read(order(owner, cookie, offset, destination));
  }
  void turn(int sleep_ms = 0) {
    workers.step();
    reactor->run_once(sleep_ms);
    const uint64_t now_ns = monotonic_ns();
    fabric->step(now_ns);
    reads->step(now_ns);
  }
  verbs::PathReport path() const {
    const auto paths = reads->reader().paths();
    return paths.empty() ? verbs::PathReport{} : paths.front();
  }

  SourceNode node;
  FakeWorkers workers;
  TestTable table;
  VerbsCompletions completions;
  std::optional<Reactor> reactor;
  std::unique_ptr<UcxFabric> fabric;
  std::unique_ptr<VerbsReads> reads;
};

// Runs the peers until `done`, or for `ms_max`: false.
inline bool run_until(std::initializer_list<VerbsPeer*> peers, const std::function<bool()>& done,
                      uint64_t ms_max = 20'000) {
  const uint64_t until_ns = monotonic_ns() + ms_max * 1'000'000;
  while (!done()) {
    if (monotonic_ns() >= until_ns) return false;
    for (VerbsPeer* peer : peers) peer->turn();
  }
  return true;
}

}  // namespace obj
