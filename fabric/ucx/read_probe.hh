// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/read_probe.hh -- tests the TCP path to one node, on a connection of its own.
//
//   Tcp --> Quiet --> Handshake --> Messages --> Direct --> Read --> Done
//
// Each stage has a deadline. A failure leads to Done, except in Direct. Read measures UCX, and
// follows only if there is no direct connection.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/os/unique_fd.hh"
#include "base/result.hh"
#include "fabric/probe_object.hh"
#include "fabric/read_source.hh"
#include "fabric/source_node.hh"
#include "fabric/ucx/read_wire.hh"
#include "fabric/ucx/socket_address.hh"
#include "fabric/ucx/ucx_fabric.hh"

namespace obj::ucx {

// Adds the probe object to what other nodes can read from this one.
//
// Lifetime: `objects` outlives it.
class ProbeSource final : public ReadSource {
 public:
  explicit ProbeSource(ReadSource& objects) : objects_(objects) {}

  Result<Held> hold(const RemoteCopy& copy) override {
    if (!is_probe(copy.slot, copy.generation)) return objects_.hold(copy);
    return Held{probe_content(), {}};
  }
  void let_go(uint32_t slot, uint64_t generation) override {
    if (!is_probe(slot, generation)) objects_.let_go(slot, generation);
  }
  void lease(uint32_t slot, uint64_t generation) override { objects_.lease(slot, generation); }
  RecordSource* records() override { return objects_.records(); }
  void on_sent(uint64_t size_bytes) override { objects_.on_sent(size_bytes); }
  Result<SlotSighting> look(const RemoteCopy& copy) override {
    if (!is_probe(copy.slot, copy.generation)) return objects_.look(copy);
    return SlotSighting{};
  }

 private:
  ReadSource& objects_;
};

enum class ProbeFailure : uint8_t {
  kNone,
  kNoTcp,       // the address takes no TCP connection
  kNotObjd,     // the server speaks first, which objd never does
  kSilent,      // the kernel accepts the connection, but no process answers
  kNoDataPort,  // the process answers, but UCX's data connection does not come up
  kHandshake,   // one side refused the other
  kMessages,    // the connection came up, but round trips failed
  kRead,        // round trips work, but large reads failed
};

struct ProbeResult {
  ProbeFailure failure = ProbeFailure::kNone;
  std::optional<Error> error;      // set with every failure
  std::optional<SourceNode> peer;  // set once the handshake has passed
  uint64_t latency_ns = 0;         // median round trip; 0: not measured
  uint16_t stream_port = 0;        // 0: large reads are not meant to use a direct connection
  bool is_stream_up = false;
  uint64_t bytes_per_s = 0;  // 0: not measured
};

// Measures a direct connection to that node and port, and calls back with its bytes a second.
using MeasureDirect = std::function<void(SourceNode, const SocketAddress&,
                                         std::function<void(const Result<uint64_t>&)>)>;

// The probe speaks the protocol of real reads, over the same ports. It ends within 18 s.
//
// Threads:  the fabric's.
// Lifetime: `fabric` outlives it. Destroy it once is_released(), or after the fabric.
class ReadProbe {
 public:
  // `measure`: empty if this node reads over no direct connections.
  ReadProbe(UcxFabric& fabric, MeasureDirect measure, const SocketAddress& address);

  bool is_done() const { return stage_ == Stage::kDone; }
  const ProbeResult& result() const { return result_; }
  // It is done, its connection is closed, and no transport has one of its buffers.
  bool is_released() const;
  bool owns(PeerId peer) const { return peer_ == peer; }

  // Call it every kStepNs.
  static constexpr uint64_t kStepNs = 2'000'000;
  void step(uint64_t now_ns);

  // Events of the connection that it owns.
  void on_peer_up();
  void on_message(std::span<const std::byte> message);
  void on_peer_down(const Error& why);
  std::span<std::byte> on_bulk_offered(uint32_t number, size_t size_bytes);
  void on_bulk_received(uint32_t number, bool is_filled);

 private:
  enum class Stage : uint8_t { kTcp, kQuiet, kHandshake, kMessages, kDirect, kRead, kDone };
  // The number of a read is the index of its buffer.
  struct Buffer {
    enum class State : uint8_t { kFree, kRequested, kReceiving };

    std::vector<std::byte> bytes = std::vector<std::byte>(kProbeBytes);
    State state = State::kFree;
  };

  void enter(Stage stage, uint64_t timeout_ns);
  void finish();
  void fail(ProbeFailure failure, const Error& why);
  void fail_stage(const Error& why);

  void check_tcp(bool is_late);
  void check_quiet(bool is_late);
  void on_round_trip();
  void check_direct(bool is_late);
  void start_reads();
  void request_read(uint32_t number);
  void send_order(OrderKind kind, uint32_t number);

  UcxFabric& fabric_;
  MeasureDirect measure_;
  SocketAddress address_;

  Stage stage_ = Stage::kTcp;
  uint64_t entered_ns_ = 0;
  uint64_t deadline_ns_ = 0;
  ProbeResult result_;

  UniqueFd socket_;  // Tcp and Quiet
  PeerId peer_ = 0;
  bool is_connected_ = false;  // from the dial to on_peer_down()
  uint64_t sent_ns_ = 0;       // of the round trip that is under way
  std::vector<uint64_t> round_trips_ns_;
  // Shared with the measurement, which may end after the probe.
  std::shared_ptr<std::optional<Result<uint64_t>>> direct_rate_;
  std::vector<Buffer> buffers_;
  uint64_t reads_requested_ = 0;
  uint64_t reads_done_ = 0;
};

}  // namespace obj::ucx
