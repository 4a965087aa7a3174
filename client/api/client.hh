// SPDX-License-Identifier: Apache-2.0
// client/api/client.hh -- one open session: its parts, in the order in which they need each other.
#pragma once

#include <obj/obj.h>

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <new>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>

#include "base/object_id.hh"
#include "client/api/open_scopes.hh"
#include "client/api/session_chain.hh"
#include "client/api/session_users.hh"
#include "client/calls/range_lanes.hh"
#include "client/connect/open_request.hh"
#include "client/connect/session_link.hh"
#include "client/connect/status_channel.hh"
#include "client/direct/direct_reads.hh"
#include "client/fork_guard.hh"
#include "client/last_error.hh"
#include "client/local/arena_writer.hh"
#include "client/local/extent_bounds.hh"
#include "client/local/fallback_copies.hh"
#include "client/local/local_reader.hh"
#include "client/local/pin_pool.hh"
#include "client/local/registered_buffers.hh"
#include "client/rpc/exchange.hh"
#include "client/rpc/progress.hh"
#include "client/session/layout.hh"
#include "client/stream/shared_scopes.hh"

struct obj_client;

namespace obj::client {

// What the seal of a buffer needs to know of its obj_create_with().
// The seal of an object with options may wait for other nodes and fail, and struct obj_buffer has
// no room for a timeout and an id.
//
// Threads: any.
class SealTerms {
 public:
  struct Terms {
    ObjectId id;
    int32_t timeout_ms;
    session::PutTerms put{};
  };

  // False: this process has no memory left, and the seal gets a timeout of 0.
  bool add(uint32_t slot, const Terms& terms) noexcept {
    const std::lock_guard lock(mutex_);
    try {
      by_slot_.insert_or_assign(slot, terms);
      return true;
    } catch (const std::bad_alloc&) {
      return false;
    }
  }

  std::optional<Terms> find(uint32_t slot) const {
    const std::lock_guard lock(mutex_);
    const auto found = by_slot_.find(slot);
    return found == by_slot_.end() ? std::nullopt : std::optional(found->second);
  }

  void erase(uint32_t slot) {
    const std::lock_guard lock(mutex_);
    by_slot_.erase(slot);
  }

 private:
  mutable std::mutex mutex_;
  std::unordered_map<uint32_t, Terms> by_slot_;
};

// The calls of obj.h are free functions beside this class (get_calls.hh, put_calls.hh, ...): they
// take a client that is usable().
//
// Threads: any, but construction, destruction and leave_in_child().
class Client {
 public:
  // Connects to the daemon. Statuses as obj_open().
  static OrStatus<std::unique_ptr<obj_client>> open(const OpenRequest& request);
  // The same for a session alone.
  static OrStatus<SessionLink> connect(const OpenRequest& request);
  // `open_scopes` is null for a client's first session.
  Client(ForkEpoch epoch, SessionLink link, const OpenRequest& request,
         std::shared_ptr<OpenScopes> open_scopes = nullptr);
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  const Liveness& liveness() const { return liveness_; }
  // Why liveness().usable() is false, with its sentence.
  [[nodiscard]] Status why_unusable() const;
  // In a forked child: gives up the child's copies of what fork duplicated, takes no lock (its
  // holder may not exist here), and touches nothing of the parent's. The object is left as it is,
  // unusable.
  void leave_in_child();

  // Whether it is usable, and its table is that of a daemon that runs.
  bool is_current() const { return liveness_.usable() && link_.table.is_served(); }
  // Maps the table of the daemon's successor in the place of the old one. False: there is none. The
  // session also works if only the mapping fails, but then every get is a request.
  [[nodiscard]] bool follow_handover();
  // If its daemon is gone, it gives up that daemon's memory, once no view or buffer points into it.
  // REQUIRES: the session has ended, and this is no forked child.
  void let_go();
  // If the user holds nothing of the session any more, it returns true, and no call enters it from
  // now on. If no call is inside, it also gives up its descriptors and addresses.
  // REQUIRES: a later session has taken over, and this is no forked child.
  bool retire();
  SessionUsers& users() { return users_; }
  // Of the buffers of obj_create() that the user holds.
  void count_buffers(int64_t change) { open_buffers_.fetch_add(change, std::memory_order_relaxed); }
  const session::ClientName& name() const { return link_.name; }
  const std::shared_ptr<OpenScopes>& open_scopes() const { return open_scopes_; }

  LocalReader& reader() { return reader_; }
  const LocalReader& reader() const { return reader_; }
  PinPool& pins() { return pins_; }
  Progress& progress() { return progress_; }
  StatusChannel& status_channel() { return status_channel_; }
  DirectReads& direct() { return direct_; }
  RangeLanes& range_lanes() { return range_lanes_; }
  RegisteredBuffers& buffers() { return buffers_; }
  SealTerms& seal_terms() { return seal_terms_; }
  const TableView& table() const { return link_.table; }
  uint64_t arena_bytes() const { return link_.arena.bytes().size(); }
  const std::byte* arena_start() const { return link_.arena.bytes().data(); }
  bool is_arena_on_hugetlbfs() const { return link_.is_arena_on_hugetlbfs; }
  int arena_file() const { return link_.arena_file.get(); }
  // Where buffers lie; empty if the client is read-only.
  std::span<std::byte> writable_arena() const { return link_.writable_arena.bytes(); }
  FallbackCopies& fallback() { return fallback_; }
  const session::Layout& layout() const { return link_.layout; }
  bool is_read_only() const { return is_read_only_; }
  uint32_t node() const { return link_.node; }
  // Not 0, and no other client's of this process; in views and buffers.
  uint32_t serial() const { return serial_; }

 private:
  bool is_unused();
  void give_up_link();

  // Fixed after construction.
  Liveness liveness_;
  SessionLink link_;
  bool is_read_only_;
  uint32_t serial_;
  Doorbell doorbell_;

  RegisteredBuffers buffers_;
  PinPool pins_;
  LocalReader reader_;
  FallbackCopies fallback_;
  ArenaWriter writer_;
  RangeLanes range_lanes_;
  Exchange exchange_;
  Progress progress_;
  StatusChannel status_channel_;
  DirectReads direct_;
  SealTerms seal_terms_;
  SessionUsers users_;
  const std::shared_ptr<OpenScopes> open_scopes_;

  std::atomic<int64_t> open_buffers_ = 0;
  std::mutex let_go_mutex_;
  // Guarded by it.
  enum class Holds : uint8_t { kAll, kArena, kNothing };
  Holds holds_ = Holds::kAll;
  uint32_t clear_cells_ = 0;  // the pin cells below it are clear for good
};

}  // namespace obj::client

// The handle of obj.h is the client's first session, so that the hit path follows no pointer.
struct obj_client final : obj::client::Client {
  obj_client(obj::client::ForkEpoch epoch, obj::client::SessionLink link,
             const obj::client::OpenRequest& request)
      : Client(epoch, std::move(link), request), sessions(*this, request) {}

  obj::client::SessionChain sessions;
  obj::client::SharedScopes stream_scopes;
};
