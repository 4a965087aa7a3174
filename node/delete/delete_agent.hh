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

#include "base/loop/open_requests.hh"
#include "directory/client/directory_client.hh"
#include "directory/delete_messages.hh"
#include "directory/topic_batch.hh"
#include "node/base/cluster_parts.hh"
#include "node/base/done_callback.hh"
#include "node/members/membership.hh"
#include "node/serve/ticket_readers.hh"

namespace obj {

// Lifetime: the arguments must outlive it.  Threads: the reactor thread.
class DeleteAgent : private directory::TopicListener {
 public:
  DeleteAgent(const ClusterParts& parts, directory::DirectoryClient& directory,
              Membership& membership);

  // See ClusterClient::remove(). `called` is 0 if only the put of `own` is to go.
  Result<void> remove(const ObjectId& id, Version called, const directory::deletes::OwnCopy& own,
                      uint64_t now_ns, DoneCallback done);
  // See ClusterClient::end_replace().
  Result<void> end_replace(const directory::deletes::ReplaceEnded& ended, uint64_t now_ns,
                           DoneCallback done);
  // `listener` hears of each order before it is carried out.
  void set_on_order(std::function<void(const directory::Tombstone&)> listener) {
    on_order_ = std::move(listener);
  }
  // Open requests go to the new leader.
  void on_welcome();

  void on_ticket_read(directory::NodeId reader, const ObjectId& id) { readers_.add(reader, id); }
  void on_evicted(const ObjectId& id) {
    if (!readers_.empty()) readers_.for_each(id, [this](uint32_t) { membership_.want_flush(); });
  }

  bool has_open() const { return !open_.empty(); }
  void keep_house(uint64_t now_ns) { readers_.step(now_ns); }
  // Sends the requests and acknowledgements that have gathered.
  void flush() {
    if (has_mail_) send();
  }

  // In this node's journal, and in the leader's store.
  size_t tombstones() const { return parts_.tombstones.size() + membership_.owed_removals(); }

 private:
  using Mail = directory::TopicBatch<directory::deletes::ToLeader>;

  static constexpr uint64_t kTimeoutNs = 5'000'000'000;
  static constexpr uint64_t kRepeatAfterNs = 100'000'000;
  static constexpr size_t kOpenMax = size_t{1} << 20;

  struct Open {
    directory::deletes::Request request;
    DoneCallback done;
    bool is_minority = false;               // as the leader has last said
    bool needs_owners = false;              // the leader cannot say whose the object is
    directory::deletes::Verdict verdict{};  // these two: of a replace
    bool has_replicas = false;

    [[nodiscard]] bool is_replace() const { return verdict.put.version != 0; }
  };

  // TopicListener.
  bool on_topic_message(size_t directory, std::span<const std::byte> message) override;

  void take(const directory::deletes::Answer& answer);
  void apply(const directory::FreeOrder& order);
  void acknowledge(std::vector<directory::Tombstone> applied);
  void name_readers(const directory::Tombstone& put, Mail& mail);
  void on_due(uint64_t cookie, bool is_late);
  void send();
  void send(uint64_t cookie);
  void finish(uint64_t cookie, const Result<void>& result, const std::string& why);

  const ClusterParts parts_;
  directory::DirectoryClient& directory_;
  Membership& membership_;
  TicketReaders readers_;
  std::function<void(const directory::Tombstone&)> on_order_;

  OpenRequests<Open> open_;
  uint64_t unsent_from_ = 0;    // no cookie from this one on was sent to this leader
  std::set<uint64_t> refused_;  // lower ones, to be sent again
  size_t in_flight_ = 0;        // also those that have timed out

  uint64_t connection_ = 0;  // counts the welcomes
  size_t confirming_ = 0;    // batches of orders that wait for storage or the journal
  Mail mail_;
  Mail replaces_;  // they follow the reports of their puts
  bool has_mail_ = false;
};

}  // namespace obj
