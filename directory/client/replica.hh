// SPDX-License-Identifier: Apache-2.0
// directory/client/replica.hh -- one of the cluster's directories, as a node tells it what it
// holds.
//
// Reports go in batches, one in flight. A directory that does not know us is told everything: an
// inventory.
//
//   Owed -> Begun -> Listing -> Ending -> None; Owed again when the connection is lost before that,
//   or another directory goes before this one.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "directory/client/directory_link.hh"
#include "directory/client/report_queue.hh"
#include "directory/wire/message_writer.hh"
#include "directory/wire/messages.hh"
#include "fabric/message_transport.hh"

namespace obj::directory {

// As next_of_inventory() of the owner.
using ListCopies = std::function<size_t(uint64_t& cursor, std::span<CopyReport> chunk)>;

struct ReplicaOptions {
  LinkOptions link;
  NodeInfo node;
  size_t pending_reports_max;  // beyond that, an inventory instead
};

// Lifetime: `transport` must outlive it.  Threads: the reactor thread.
class Replica {
 public:
  Replica(MessageTransport& transport, ListCopies list_copies, const std::string& address,
          const ReplicaOptions& options, uint64_t seed, uint64_t now_ns);

  DirectoryLink& link() { return link_; }
  const DirectoryLink& link() const { return link_; }
  // It is there, and had the time to hear from all nodes if it was started again.
  bool is_settled() const { return link_.ready() && now_ns_ >= settled_ns_; }
  // We have just met it, and it was started long after `other`, which therefore knows more.
  bool is_newcomer_beside(const Replica& other) const;
  // Both lead to one directory, which was started at `started`. It keeps one connection of a node,
  // the latest: by now it has ended ours for that of `other`, or will.
  bool is_ousted_by(const Replica& other, uint64_t started) const {
    return &other != this && started_ == started && link_.was_ready_beside(other.link_);
  }
  // In which it leads, as it said on this connection or the last. Store 0: it does not.
  const Epoch& epoch() const { return epoch_; }
  bool is_elected() const { return is_elected_; }
  // True once for each time that the connection was lost.
  bool take_lost();

  // `is_asked`: somebody waits for an answer of this one.
  void step(uint64_t now_ns, const NodeLoad& load, bool is_asked);
  // 0: there is something to send now.
  uint64_t next_step_ns(bool may_take_stock) const;

  // The report waits for hurry(), or until a message is full. True: one has just become full, or an
  // inventory has become due.
  [[nodiscard]] bool put(const CopyReport& report) {
    // An inventory that is owed will say it all.
    if (inventory_ == Inventory::kOwed || inventory_ == Inventory::kBegun) return false;
    reports_.put(report);
    if (reports_.waiting() <= pending_reports_max_) return reports_.waiting() == wire::kReportsMax;
    overflow();
    return true;
  }
  // Starts an inventory, unless one is about to.
  void list_again() {
    if (inventory_ != Inventory::kBegun) inventory_ = Inventory::kOwed;
  }
  // What waits for company goes now.
  void hurry() { is_hurried_ = reports_.waiting() > 0; }
  // It knows all that was reported (but for what it refused).
  bool is_up_to_date() const;
  // Whoever has very much to report should wait now.
  bool is_behind() const {
    return inventory_ != Inventory::kNone || reports_.waiting() >= wire::kReportsMax;
  }
  // The owner lists its copies to one directory at a time.
  bool is_taking_stock() const {
    return inventory_ == Inventory::kBegun || inventory_ == Inventory::kListing;
  }
  bool owes_stock() const { return link_.ready() && inventory_ == Inventory::kOwed; }
  // Sends what is due. REQUIRES: link().ready().
  void send_reports(bool may_take_stock);
  // An inventory is owed or under way.
  bool is_listing() const {
    return inventory_ != Inventory::kNone && inventory_ != Inventory::kEnding;
  }
  // Counts the reports so far, for has_sent().
  uint64_t reported() const { return reports_.put_so_far(); }
  bool has_sent(uint64_t reported) const { return reports_.taken() >= reported; }

  // The batch that this message acknowledges. Call it before take().
  std::span<const CopyReport> batch_of(const wire::Reported& message) const {
    const bool is_its = report_in_flight_ && message.sequence == sequence_;
    return is_its ? reports_.in_flight() : std::span<const CopyReport>();
  }

  // Each returns false if the message cannot be: a broken directory.
  bool take(const wire::Registered& message);
  bool take(const wire::Reported& message);

  // After a connection that is not the first one, until is_settled(); and up to a fifth more, so
  // that not all nodes come back at once.
  static constexpr uint64_t kSettlingNs = 10'000'000'000;

 private:
  enum class Inventory : uint8_t { kNone, kOwed, kBegun, kListing, kEnding };

  bool is_due(bool may_take_stock) const;
  void overflow();
  void send_inventory();
  void queue_overflow();
  void send_batch();
  void send_report(std::span<const std::byte> message);

  // Fixed after construction.
  const ListCopies list_copies_;
  const std::string address_;
  const size_t pending_reports_max_;
  const uint64_t settling_ns_;

  uint64_t now_ns_;
  DirectoryLink link_;
  wire::MessageWriter writer_;
  bool was_ready_ = false;
  uint64_t met_ns_ = 0;
  uint64_t settled_ns_ = 0;
  uint64_t started_ = 0;  // by its own clock
  Epoch epoch_;
  bool is_elected_ = false;

  ReportQueue reports_;
  Inventory inventory_ = Inventory::kOwed;
  uint64_t inventory_cursor_ = 0;
  uint64_t list_again_ns_ = 0;     // after kInventoryPending
  uint64_t listed_until_ = 0;      // see queue_overflow()
  uint64_t sequence_ = 0;          // of the last report
  bool report_in_flight_ = false;  // `sequence_` is not acknowledged yet
  bool is_hurried_ = false;        // those that wait must go
};

}  // namespace obj::directory
