// SPDX-License-Identifier: Apache-2.0
// node/delete/delete_agent.hh -- the node's side of Topic::kDeletes: it asks the leader for its
// clients' deletes, and carries out the leader's orders. See docs/internals/deletes.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "base/done_callback.hh"
#include "base/loop/open_requests.hh"
#include "base/object_id.hh"
#include "directory/client/directory_client.hh"
#include "directory/delete_runs.hh"
#include "directory/topic.hh"
#include "node/base/node_parts.hh"
#include "node/members/membership.hh"

namespace obj {

// Lifetime: the arguments must outlive it.  Threads: the reactor thread.
class DeleteAgent : private directory::TopicListener {
 public:
  DeleteAgent(NodeParts& parts, directory::DirectoryClient& directory, Membership& membership);
  ~DeleteAgent() override { parts_.tombstones->on_dropped(nullptr); }

  // Has every other holder delete the object, except this node's puts after `called`. `own` is what
  // this node has deleted. On kLimit, `done` is not called. `done` may get refusal_for().
  // `called` is 0 if only the put of `own` is to go.
  Result<void> remove(const ObjectId& id, Version called, const directory::deletes::OwnCopy& own,
                      uint64_t now_ns, DoneCallback done);
  // The same for one put of this node, which it has deleted here.
  Result<void> remove_put(const directory::Tombstone& put, uint64_t now_ns, DoneCallback done) {
    return remove(
        put.id, 0,
        {.put = put.version, .is_primary = true, .may_return = true, .origin = put.origin}, now_ns,
        std::move(done));
  }
  // Has all nodes remove the puts that a published one replaces. On kLimit, `done` is not called.
  Result<void> end_replace(const directory::deletes::ReplaceEnded& ended, uint64_t now_ns,
                           DoneCallback done);
  // Sends the open requests to the new leader.
  void on_welcome();

  bool has_open() const { return !open_.empty(); }
  // The open requests end with an unknown outcome.
  void give_up_all();
  // Sends the requests and acknowledgements that have gathered.
  void flush() {
    if (has_mail_) send();
  }

  // Counts the tombstones in this node's journal and in the leader's store.
  size_t tombstones() const { return parts_.tombstones->size() + membership_.owed_removals(); }

 private:
  using Mail = directory::deletes::RunBatch<directory::deletes::ToLeader>;

  static constexpr uint64_t kRepeatAfterNs = 100'000'000;
  static constexpr size_t kOpenMax = size_t{1} << 20;

  struct Open {
    directory::deletes::Request request;
    DoneCallback done;
    bool is_minority = false;                     // as the leader has last said
    directory::deletes::ReplaceResult replace{};  // these two: of a replace
    bool has_replicas = false;

    [[nodiscard]] bool is_replace() const { return replace.put.version != 0; }
  };

  // TopicListener.
  bool on_topic_message(size_t directory, std::span<const std::byte> message) override;

  void take(const directory::deletes::Answer& answer);
  void take(const directory::deletes::ReplaceResult& replace);
  void take(directory::FreeOrder order);
  void apply(const directory::FreeOrder& order);
  void acknowledge(std::vector<directory::Tombstone> applied);
  void on_due(uint64_t cookie, bool is_late);
  void send();
  void send(uint64_t cookie);
  void finish(uint64_t cookie, const Result<void>& result, const std::string& why);

  NodeParts& parts_;
  directory::DirectoryClient& directory_;
  Membership& membership_;

  OpenRequests<Open> open_;
  uint64_t unsent_from_ = 0;    // no cookie from this one on was sent to this leader
  std::set<uint64_t> refused_;  // lower ones, to be sent again
  size_t in_flight_ = 0;        // also those that have timed out

  uint64_t connection_ = 0;  // counts the welcomes
  size_t confirming_ = 0;    // batches of orders that wait for storage or the journal
  std::vector<directory::Tombstone> applied_;  // of the message that is being handled
  Mail mail_;
  Mail replaces_;  // they follow the reports of their puts
  bool has_mail_ = false;
};

}  // namespace obj
