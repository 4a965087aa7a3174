// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/device/ibv_adapter.hh -- a port of a device through libibverbs: its memory
// registered, its completions in the reactor.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/loop/event_source.hh"
#include "base/loop/reactor.hh"
#include "fabric/verbs/device/adapter.hh"
#include "fabric/verbs/device/completion_queues.hh"
#include "fabric/verbs/device/handles.hh"
#include "fabric/verbs/device/local_regions.hh"
#include "fabric/verbs/device/port_choice.hh"
#include "fabric/verbs/device/queue_pairs.hh"
#include "fabric/verbs/device/registration.hh"
#include "fabric/verbs/port_settings.hh"

namespace obj::verbs {

struct AdapterOptions {
  uint32_t works_max = 128;  // of one queue; less if the device has less
  // READs that one queue pair has on the wire. 1 -> 16 took one read path of others from 2.4 to
  // 19.5 GB/s; more than 16 is not to be had of the common cards.
  uint8_t reads_max = 16;
  // 4.096 us << 16 = 0.27 s without an acknowledgement, six times, then the queue pair breaks off.
  // Seven would mean for ever on soft-RoCE. A dead peer is noticed sooner, by heartbeats.
  uint8_t timeout_exponent = 16;
  uint8_t retries = 6;
  uint32_t mtu_bytes_max = 4096;
  // Of RoCEv2: DSCP << 2 | ECN. Empty: the one that is set for the port, else the site's.
  std::optional<uint8_t> traffic_class{};
  uint8_t site_traffic_class = 0;
  uint8_t service_level = 0;              // on RoCE, the Ethernet priority
  bool has_relaxed_ordering = true;       // for the arena
  uint64_t piece_bytes_max = UINT64_MAX;  // smaller in tests; else max_mr_size decides
  uint32_t completions_max = CompletionQueues::kEntriesMax;  // of one completion queue
};

// With the SiteSettings for what `settings` leave open.
AdapterOptions adapter_options(const PortSettings& settings);

// Memory of this process that the device may reach. All start on a page and outlive the adapter.
// An adapter without any only sends.
struct AdapterMemory {
  std::span<std::byte> arena;        // others may read it, our reads write it
  std::span<const std::byte> table;  // others may read it
  std::span<std::byte> scratch;      // our reads write it
  std::string shortage{};            // the error to give if the kernel refuses to lock so much
  std::span<std::byte> marks{};      // others may read it; it may be empty, or start anywhere
  std::span<std::byte> window{};     // likewise
};

// Wakes the reactor by its completion channel, and hears of the device's own events.
class IbvAdapter final : public Adapter, FdHandler {
 public:
  // Registers the memory, which takes seconds for hundreds of gigabytes. On failure: a sentence
  // with cause and mend. `events` and `workers` outlive the adapter.
  static std::expected<std::unique_ptr<IbvAdapter>, std::string> open(const ChosenPort& chosen,
                                                                      const AdapterMemory& memory,
                                                                      const AdapterOptions& options,
                                                                      AdapterEvents& events,
                                                                      Workers& workers);
  ~IbvAdapter() override;

  // Adapter.
  const AdapterFacts& facts() const override { return facts_; }
  const NodeMemory& memory() const override { return memory_; }
  MemoryLayout marks() const override { return marks_ ? marks_->layout() : MemoryLayout{}; }
  Registrar registrar() const override;
  Result<std::unique_ptr<ReadingQueue>> make_reading(const GidEntry& gid) override;
  Result<std::unique_ptr<ServingQueue>> make_serving(const GidEntry& gid,
                                                     const QueueAddress& partner) override;
  Result<std::unique_ptr<SendingQueue>> make_sending(const GidEntry& gid, uint64_t tag) override;
  bool is_present() const override;
  uint32_t progress(uint32_t events_max) override;
  [[nodiscard]] bool arm() override;
  Result<void> wake(Reactor& reactor) override;
  void leave() override;
  void close() override;

 private:
  class Reading;
  class Serving;
  class Sending;

  IbvAdapter(ChosenPort chosen, const AdapterOptions& options, AdapterEvents& events)
      : chosen_(std::move(chosen)), options_(options), events_(events) {}
  Result<void> start(const AdapterMemory& memory, Workers& workers);
  Result<void> register_all(const AdapterMemory& memory, uint64_t piece_bytes_max);

  // The device has an event: of the port, of a queue, or its own end.
  void on_ready() override;
  void on_event(const ibv_async_event& event);
  void look_at_port();
  void lose(const Error& why);
  // The kernel has taken the device from this process, with all its queue pairs.
  bool is_removed() const;

  std::shared_ptr<QueuePairs::Pair> new_pair(const GidEntry& gid, uint8_t reads_max,
                                             CompletionQueues::Queue& completions,
                                             uint32_t works_max);
  // Nothing: the address is not in memory that is registered.
  std::optional<uint32_t> local_key(const ReadWork& work) const;

  // As the port was last seen.
  AdapterFacts facts_;
  uint16_t lid_ = 0;
  uint32_t mtu_bytes_ = 0;
  uint16_t pkey_index_ = 0;
  uint8_t traffic_class_ = 0;

  // Fixed after start().
  ChosenPort chosen_;
  AdapterOptions options_;
  AdapterEvents& events_;
  NodeMemory memory_;
  uint8_t reads_out_max_ = 1;
  uint8_t reads_in_max_ = 1;
  Reactor* reactor_ = nullptr;  // once it watches the descriptors

  ContextHandle context_;
  DomainHandle domain_;
  std::optional<Registration> arena_;
  std::optional<Registration> table_;
  std::optional<Registration> marks_;
  std::optional<Registration> window_;
  std::optional<Registration> scratch_;
  std::shared_ptr<LocalRegions> regions_;
  std::unique_ptr<CompletionQueues> completions_;
  std::optional<QueuePairs> pairs_;

  bool is_lost_ = false;
  bool has_left_ = false;
};

}  // namespace obj::verbs
