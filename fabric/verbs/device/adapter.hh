// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/device/adapter.hh -- seam: one port of one RDMA device, as far as objd needs it.
//
// IbvAdapter is the real one. Tests have one that copies memory and fails when it is told to.
#pragma once

#include <algorithm>
#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "base/loop/reactor.hh"
#include "base/result.hh"
#include "fabric/verbs/device/gid.hh"
#include "fabric/verbs/device/sending_queue.hh"
#include "fabric/verbs/memory_layout.hh"

namespace obj::verbs {

// What one end of a queue pair must know of the other.
struct QueueAddress {
  Gid gid{};
  GidKind kind = GidKind::kInfiniband;
  uint16_t lid = 0;  // InfiniBand only
  uint32_t queue_number = 0;
  uint32_t packet_number = 0;  // of the first packet that it sends
  uint32_t mtu_bytes = 0;
  uint8_t reads_max = 0;  // that it can have under way (the reader) or serve (the owner) at once

  static auto fields(auto& m) {
    return std::tie(m.gid, m.kind, m.lid, m.queue_number, m.packet_number, m.mtu_bytes,
                    m.reads_max);
  }
  // Of one that a peer has sent. Queue and packet numbers have 24 bits.
  bool is_possible() const {
    return kind >= GidKind::kInfiniband && queue_number >> 24 == 0 && packet_number >> 24 == 0 &&
           std::has_single_bit(mtu_bytes) && mtu_bytes >= 256 && mtu_bytes <= 4096 && reads_max > 0;
  }
  friend bool operator==(const QueueAddress&, const QueueAddress&) = default;
};

// How one queue pair reaches its partner.
struct PathSettings {
  uint8_t port = 0;
  uint8_t gid_index = 0;
  uint16_t pkey_index = 0;
  uint8_t service_level = 0;
  uint8_t traffic_class = 0;
  uint8_t timeout_exponent = 0;
  uint8_t retries = 0;
};

// Further memory that READs of one adapter may write, until this is destroyed or the adapter
// closes. The destructor blocks, and may run on any thread.
class LocalRegion {
 public:
  explicit LocalRegion(MemoryLayout layout) : layout_(std::move(layout)) {}
  virtual ~LocalRegion() = default;
  // With the keys for local writes.
  const MemoryLayout& layout() const { return layout_; }

 private:
  const MemoryLayout layout_;
};

// Blocks, and may be called on any thread, also when its adapter is closed or destroyed.
using Registrar = std::function<Result<std::unique_ptr<LocalRegion>>(std::span<std::byte>)>;

// One READ. Completions come in the order of posting, and a signalled one stands for all before it.
struct ReadWork {
  uint64_t tag = 0;
  uint64_t remote_address = 0;
  uint32_t key = 0;
  uint32_t size_bytes = 0;
  std::byte* local = nullptr;
  const LocalRegion* region = nullptr;  // of `local`; null: the adapter's arena or scratch memory
  bool is_signalled = false;
  // Neither this nor a later work starts before all earlier ones have completed.
  // REQUIRES: AdapterFacts::has_fences.
  bool is_fenced = false;
};

// Becomes true when a destroyed queue writes no more. Set with release, on any thread.
using QueueReleased = std::shared_ptr<const std::atomic<bool>>;

// The end of a queue pair that reads. Grants its partner nothing. A card takes milliseconds to
// make, connect or destroy a queue pair, so all three happen in the background.
//
// Memory: the device may write the destination of a work until its completion was polled, or until
// released() is true, which is some time after this object was destroyed.
class ReadingQueue {
 public:
  virtual ~ReadingQueue() = default;

  // Whether the queue pair could be made, told once; empty while that is under way.
  // kLimit: the device has no more queue pairs.
  virtual std::optional<Result<void>> created() = 0;
  virtual QueueReleased released() const = 0;
  // REQUIRES, as does all below: created() has told success.
  virtual QueueAddress address() const = 0;
  virtual PathSettings path() const { return {}; }
  // Once. Begins it, and waits for nobody.
  virtual Result<void> connect(const QueueAddress& partner) = 0;
  // What came of connect(), told once; nothing while it is under way. Afterwards posts are carried
  // out. REQUIRES: connect() succeeded, and this has told nothing yet.
  virtual std::optional<Result<void>> connected() = 0;
  // All of them, with one doorbell. After an error nothing is known of any of them: destroy the
  // queue. REQUIRES: connected; no more than works_max without a polled completion.
  virtual Result<void> post(std::span<const ReadWork> works) = 0;
};

// The end that is read from: by this partner alone, and only what is registered. Needs no CPU.
class ServingQueue {
 public:
  virtual ~ServingQueue() = default;
  // REQUIRES: connected() has told success.
  virtual QueueAddress address() const = 0;
  // Whether the partner may read, told once; nothing while it is being connected.
  // REQUIRES: this has told nothing yet.
  virtual std::optional<Result<void>> connected() = 0;
};

struct AdapterFacts {
  std::string name;                   // "rxe0:1"
  std::vector<GidEntry> gids;         // best first; not empty
  uint32_t works_max = 0;             // of one queue
  uint32_t read_bytes_max = 0;        // of one work
  std::string obstacle{};             // why the port cannot be used now; empty: it can
  std::string settings{};             // partition, service level and traffic class, for people
  bool has_fences = false;            // the device is known to honour ReadWork::is_fenced
  std::vector<GidPrefix> subnets{};   // as in PortInfo
  bool has_relaxed_ordering = false;  // for the bytes of objects
  int numa_node = -1;                 // -1: unknown
};

class AdapterEvents {
 public:
  virtual ~AdapterEvents() = default;

  // From the adapter's progress(). An error ends the queue: nothing posted to it later is done.
  virtual void on_work_done(uint64_t tag, const Result<void>& result) = 0;
  // The port went down or came up, or its addresses changed: see facts().
  virtual void on_port_changed() = 0;
  // The device is gone, or broken for good. All its queues must be destroyed, now or soon; then
  // close().
  virtual void on_lost(const Error& why) = 0;
};

// Its completions are drained as those of an event source (base/loop/event_source.hh), but by its
// owner: a reactor's own sources cannot come and go.
//
// Threads:  the reactor thread.
// Lifetime: destroyed after its queues.
class Adapter {
 public:
  virtual ~Adapter() = default;

  // Valid until the adapter's next event: the port may be given other addresses.
  virtual const AdapterFacts& facts() const = 0;
  // Ours, as this adapter lets others read it.
  virtual const NodeMemory& memory() const = 0;
  // Of SharedTable::marks(), which only clients read. Empty if there are none.
  virtual MemoryLayout marks() const { return {}; }
  virtual Registrar registrar() const = 0;

  // `gid`: one of facts().gids. kLimit: the device has no more queues.
  virtual Result<std::unique_ptr<ReadingQueue>> make_reading(const GidEntry& gid) = 0;
  // Begins to connect it to `partner`.
  virtual Result<std::unique_ptr<ServingQueue>> make_serving(const GidEntry& gid,
                                                             const QueueAddress& partner) = 0;

  // `tag` is even. Adapters that only read keep this default.
  virtual Result<std::unique_ptr<SendingQueue>> make_sending(const GidEntry& /*gid*/,
                                                             uint64_t /*tag*/) {
    return std::unexpected(Error{ErrorCode::kLimit, 0, "verbs: this adapter cannot send"});
  }

  // The kernel has the device still. Drivers that can take a device from its users say so by
  // on_lost(); others (soft-RoCE) wait for the users to let go, and whoever removes it waits too.
  virtual bool is_present() const = 0;

  virtual uint32_t progress(uint32_t events_max) = 0;
  [[nodiscard]] virtual bool arm() = 0;
  // Once: from now on its events wake the reactor, which outlives it. So does a queue that was
  // made, connected or released.
  virtual Result<void> wake(Reactor& reactor) = 0;
  // After on_lost(): ignores the device's events, and makes no more queues. Only facts() may be
  // called then, and close().
  virtual void leave() = 0;
  // After leave(), when all queues are destroyed, from any thread: gives the device back, so that
  // it can be removed. That may take as long as registering the memory did.
  virtual void close() = 0;
};

// What the two ends of a queue pair have in common.
struct PairTerms {
  uint32_t mtu_bytes = 0;
  uint8_t reads_max = 0;  // on the wire at once
};

// Both ends come to the same. What is more than the weaker one can do would break the queue pair.
inline PairTerms agree(const QueueAddress& own, const QueueAddress& partner) {
  return {.mtu_bytes = std::min(own.mtu_bytes, partner.mtu_bytes),
          .reads_max = std::min(own.reads_max, partner.reads_max)};
}

}  // namespace obj::verbs
