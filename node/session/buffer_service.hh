// SPDX-License-Identifier: Apache-2.0
// node/session/buffer_service.hh -- registers and unregisters the buffers of clients.
//
// See docs/internals/buffers.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "base/loop/event_source.hh"
#include "base/loop/reactor.hh"
#include "base/loop/workers.hh"
#include "base/os/unique_fd.hh"
#include "base/result.hh"
#include "client/session/hello.hh"
#include "client/session/range_lane.hh"
#include "fabric/destination_registry.hh"
#include "node/base/buffer_table.hh"
#include "node/session/client_memory.hh"

namespace obj {

// Each request has a socket of its own, on which the client gets one session::BufferReply.
//
// Lifetime: the constructor's arguments must outlive it. Buffers may outlive it.
// Threads:  the core's thread.
class BufferService {
 public:
  BufferService(BufferTable& table, Reactor& reactor, Workers& workers, uint64_t bytes_max);
  BufferService(const BufferService&) = delete;
  BufferService& operator=(const BufferService&) = delete;
  ~BufferService();

  // Call it before the first session, and with null before the network cards are closed.
  void set_cards(DestinationRegistry* cards) { cards_ = cards; }

  // Both return the client's end of the request's socket. kSystem.
  Result<UniqueFd> add(SessionId session, const session::BufferExtent& extent);
  Result<UniqueFd> remove(SessionId session, uint32_t number);

  // Registers a predecessor's buffer again.
  void adopt(SessionId session, uint32_t number, std::unique_ptr<ClientMemory> memory);
  // Whether a registration or an unregistration is under way.
  bool is_busy() const { return !requests_.empty() || !removals_.empty(); }

  // Lets the cards write to the session's range lanes, each from its first use on.
  void add_lanes(SessionId session, std::shared_ptr<session::RangeLane[]> lanes, uint32_t count);
  void end_session(SessionId session);

  BufferTotals totals() const;
  // The number of descriptors that requests and buffers hold.
  size_t descriptors() const { return descriptors_; }

 private:
  struct Arrival;
  struct Request final : FdHandler {
    Request(BufferService& service, SessionId from, std::shared_ptr<Arrival> expected)
        : owner(service), session(from), arrival(std::move(expected)) {}
    void on_ready() override { owner.receive(*this); }

    BufferService& owner;
    const SessionId session;
    const std::shared_ptr<Arrival> arrival;
    bool is_watched = true;
  };
  struct Lanes {
    std::shared_ptr<session::RangeLane[]> memory;
    uint32_t count;
  };

  std::string why_refused(const session::BufferExtent& extent) const;
  void receive(Request& request);
  void on_received(Request& request);
  void finish(Request& request);
  std::shared_ptr<RegisteredBuffer> share(std::unique_ptr<ClientMemory> memory);
  void release(std::unique_ptr<ClientMemory> memory);
  void unmap(std::unique_ptr<ClientMemory> memory);
  void discharge(uint64_t size_bytes);

  BufferTable& table_;
  Reactor& reactor_;
  const uint64_t bytes_max_;
  DestinationRegistry* cards_ = nullptr;
  std::shared_ptr<BufferService*> self_ = std::make_shared<BufferService*>(this);

  BufferTotals totals_;
  size_t descriptors_ = 0;
  std::list<Request> requests_;
  std::map<const RegisteredBuffer*, UniqueFd> removals_;  // clients that wait for the unmapping
  std::map<SessionId, Lanes> lanes_;

  // A client can send a descriptor whose close() hangs, so these jobs are apart from the others.
  const std::unique_ptr<JobQueue> arrivals_;
  const std::unique_ptr<JobQueue> unmappings_;
};

}  // namespace obj
