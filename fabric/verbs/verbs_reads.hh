// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/verbs_reads.hh -- reads of other nodes' objects as one-sided RDMA, and queue pairs
// through which others read this node's.
//
// See docs/internals/verbs.md.
#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/loop/event_source.hh"
#include "base/loop/reactor.hh"
#include "fabric/message_transport.hh"
#include "fabric/read_source.hh"
#include "fabric/read_transport.hh"
#include "fabric/verbs/cells.hh"
#include "fabric/verbs/client_queues.hh"
#include "fabric/verbs/client_routes.hh"
#include "fabric/verbs/device/ibv_adapter.hh"
#include "fabric/verbs/ports.hh"
#include "fabric/verbs/rail_tester.hh"
#include "fabric/verbs/rails.hh"
#include "fabric/verbs/read_owner.hh"
#include "fabric/verbs/reader.hh"
#include "fabric/verbs/record_lender.hh"
#include "fabric/verbs/memory_layout.hh"

namespace obj {

struct VerbsReadsOptions {
  std::string devices;  // as PortWishes::devices
  std::string address;  // "HOST:PORT" that other nodes reach this one at: whose port is preferred
  std::optional<verbs::GidPrefix> within{};  // as PortWishes::within
  std::optional<uint16_t> pkey{};            // as PortWishes::pkey
  verbs::AdapterOptions adapter{};
  verbs::ReaderOptions reader{};
  verbs::OwnerLimits owner{};
  uint32_t checks_max = 16'384;  // posted at a time; more wait
  uint64_t seed = 1;             // of the redials' jitter
  // create() does not wait for the ports to open.
  bool opens_in_background = false;
};

// Nobody at the owner holds the copy while it is read, so each read needs a later look at the slot.
// A part completes without a proof of its generation, and its poster looks. Any other read includes
// the look.
//
// Threads:  the reactor thread.
// Lifetime: what is passed to create() outlives it. Destruction destroys all queue pairs, so the
//           memory of reads in flight is its poster's again; they are not completed.
class VerbsReads final : public EventSource, public MessageHandler {
 public:
  // Opens a port, in a blocking job. Where tests put their own adapters.
  using OpenRail = std::function<verbs::OpenedAdapter(uint8_t rail, std::span<std::byte> scratch,
                                                      verbs::AdapterEvents& events)>;

  // Looks for devices and registers the memory of `table`. `messages` calls this: the transport of
  // one service, kept for it alone. Ports that are not usable yet are opened when they are, so
  // has_port() may be false. On failure: a sentence with cause and mend.
  static std::expected<std::unique_ptr<VerbsReads>, std::string> create(
      const VerbsReadsOptions& options, MessageTransport& messages, verbs::IdentityOf identity,
      const verbs::SharedTable& table, ReadCompletions& completions, Workers& workers);
  // The devices of the ports that create() would choose now, without spares.
  static std::vector<std::string> chosen_devices(const VerbsReadsOptions& options);
  // With adapters of the caller's making. A rail whose `why_closed` is set is opened later.
  static std::expected<std::unique_ptr<VerbsReads>, std::string> create_over(
      const VerbsReadsOptions& options, verbs::Rails rails, OpenRail open,
      MessageTransport& messages, verbs::IdentityOf identity, const verbs::SharedTable& table,
      ReadCompletions& completions, Workers& workers);
  ~VerbsReads() override;

  // Is told what others say that they read here, and serves the records. Once.
  void attach(ReadSource& source);
  void set_failover(ReadFailover& failover) { reader_->set_failover(failover); }
  // Adds itself, and drives its adapters. Once; the reactor outlives it.
  Result<void> add_to(Reactor& reactor);

  // Lets the clients of other nodes read this one. Once; all three arguments outlive it.
  verbs::ClientQueues& open_client_queues(Reactor& reactor, const verbs::SharedTable& table,
                                          ReadSource& source) {
    return clients_.emplace(reactor, ports_.rails(), table, source);
  }
  // For a client of this node; see verbs::best_routes().
  std::vector<verbs::ClientRoute> client_routes(SourceNode holder, int numa_node) {
    return verbs::best_routes(reader_->links().find(holder), ports_.rails(), numa_node);
  }

  ReadTransport& transport() { return *reader_; }
  verbs::Reader& reader() { return *reader_; }
  const verbs::Reader& reader() const { return *reader_; }
  const verbs::ReadOwner& owner() const { return *owner_; }
  // The ports, each with its address and settings, or with why it is not usable.
  std::string ports_text() const;
  bool has_port() const { return ports_.has_usable(); }
  // A port has failed, or has not opened after a restart, and no other is usable. Ports that are
  // only closed for a restart do not count.
  bool has_lost_ports() const { return ports_.has_failed() && !has_port(); }
  // Connects to the node if need be, and reads from it over each rail. Calls `done` once, from a
  // later step(), within 5 s plus 3 s for each rail.
  void test_rails(const SourceNode& node, const std::string& address, RailTestsDone done) {
    tester_->start(node, address, std::move(done));
  }

  // Blocks until the ports that are being opened are open, or have failed.
  void await_ports() { ports_.await(); }
  // Gives all ports back in blocking jobs, at once, and keeps them closed until reopen_ports().
  // Reads meanwhile fail as after the loss of a card. Call it until it returns true: all are
  // closed.
  [[nodiscard]] bool close_ports() { return ports_.close(); }
  void reopen_ports() {
    if (ports_.reopen()) look_at_ns_ = 0;
  }

  // Sends what was posted, as the next progress() would. Reads that cannot be sent complete.
  void flush() { reader_->work(); }
  void step(uint64_t now_ns);
  uint64_t next_step_ns() const;

  // EventSource. Its doorbells are the adapters'.
  int fd() const override { return -1; }
  uint32_t progress(uint32_t events_max) override;
  [[nodiscard]] bool arm() override;

  // MessageHandler.
  void on_peer_up(PeerId peer, bool is_ours) override;
  void on_message(PeerId peer, std::span<const std::byte> message) override;
  void on_peer_down(PeerId peer, const Error& why) override;
  bool has_work(PeerId peer) override {
    return reader_->links().has_work(peer) || (lender_ && lender_->has_loans(peer));
  }

 private:
  VerbsReads(MessageTransport& messages, verbs::Cells cells, verbs::Rails rails, OpenRail open,
             Workers& workers, uint64_t seed);

  void on_exchange(PeerId peer, const verbs::ExchangeMessage& message);
  void on_reading(const verbs::Reading& reading);
  void on_garbage(PeerId peer);
  void on_rail_down(uint8_t rail, const Error& why);
  void on_rail_up(uint8_t rail, bool is_new);

  // How often it is looked whether the devices are there still, or again.
  static constexpr uint64_t kLookNs = 1'000'000'000;

  MessageTransport& messages_;
  Workers& workers_;
  ReadSource* source_ = nullptr;
  std::span<std::byte> window_;
  std::optional<verbs::RecordLender> lender_;
  std::string why_ports_;  // these ports
  uint64_t now_ns_ = 0;
  uint64_t look_at_ns_ = 0;
  verbs::Cells cells_;
  verbs::Ports ports_;
  std::unique_ptr<verbs::ReadOwner> owner_;  // these two have queues of the rails' adapters
  std::unique_ptr<verbs::Reader> reader_;
  std::optional<verbs::ClientQueues> clients_;  // and so has this
  std::unique_ptr<verbs::RailTester> tester_;
};

// Tells other nodes why this one cannot be read over verbs.
// Threads: the reactor thread. Lifetime: `messages` outlives it.
class VerbsRefusal final : public MessageHandler {
 public:
  // `reason`: for people on the other node.
  VerbsRefusal(MessageTransport& messages, std::string reason)
      : messages_(messages), reason_(std::move(reason)) {}

  void on_peer_up(PeerId, bool) override {}
  void on_message(PeerId peer, std::span<const std::byte> message) override;
  void on_peer_down(PeerId, const Error&) override {}

 private:
  MessageTransport& messages_;
  std::string reason_;
};

}  // namespace obj
