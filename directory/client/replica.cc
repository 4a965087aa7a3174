// SPDX-License-Identifier: Apache-2.0
#include "directory/client/replica.hh"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.hh"
#include "base/log.hh"
#include "directory/client/directory_client_owner.hh"

namespace obj::directory {
namespace {

// How much of a batch is inventory while one runs: the rest is for fresh reports.
constexpr size_t kInventoryChunk = wire::kReportsMax / 2;
constexpr uint64_t kPendingPauseNs = 10'000'000;
// The cursor of an inventory that has listed all copies.
constexpr uint64_t kAllListed = UINT64_MAX;

}  // namespace

Replica::Replica(MessageTransport& transport, ListCopies list_copies, const std::string& address,
                 const ReplicaOptions& options, uint64_t seed, uint64_t now_ns)
    : list_copies_(std::move(list_copies)),
      address_(address),
      pending_reports_max_(options.pending_reports_max),
      settling_ns_(kSettlingNs + seed % (kSettlingNs / 5)),
      now_ns_(now_ns),
      link_(transport, address, options.link, options.node, seed, now_ns),
      writer_(options.link.clock),
      reports_(seed) {}

bool Replica::is_newcomer_beside(const Replica& other) const {
  return now_ns_ < met_ns_ + settling_ns_ && other.link_.ready() &&
         other.started_ + settling_ns_ < started_;
}

bool Replica::take_lost() {
  if (!link_.take_lost()) return false;
  // The batch of reports stays until the directory has said how far it came. An inventory that was
  // under way starts anew.
  if (inventory_ != Inventory::kNone) inventory_ = Inventory::kOwed;
  return true;
}

void Replica::step(uint64_t now_ns, const NodeLoad& load, bool is_asked) {
  now_ns_ = now_ns;
  link_.step(now_ns, load, is_asked || report_in_flight_);
}

uint64_t Replica::next_step_ns(bool may_take_stock) const {
  uint64_t next_ns = link_.next_step_ns();
  if (!link_.ready()) return next_ns;
  if (now_ns_ < settled_ns_) next_ns = std::min(next_ns, settled_ns_);
  if (now_ns_ < list_again_ns_) next_ns = std::min(next_ns, list_again_ns_);
  if (report_in_flight_ || (inventory_ == Inventory::kOwed && !may_take_stock)) return next_ns;
  return is_due(may_take_stock) ? 0 : next_ns;
}

void Replica::overflow() {
  log::warn("directory_reports_overflow", {{"address", address_}, {"waiting", reports_.waiting()}});
  inventory_ = Inventory::kOwed;
  reports_.forget_waiting();
}

bool Replica::is_up_to_date() const {
  return link_.ready() && inventory_ == Inventory::kNone && !report_in_flight_ &&
         reports_.waiting() == 0;
}

bool Replica::is_due(bool may_take_stock) const {
  if (inventory_ == Inventory::kOwed) return may_take_stock;
  if (inventory_ == Inventory::kListing) return now_ns_ >= list_again_ns_;
  return inventory_ != Inventory::kNone || reports_.waiting() >= wire::kReportsMax ||
         (reports_.waiting() > 0 && is_hurried_);
}

void Replica::send_reports(bool may_take_stock) {
  if (!report_in_flight_ && is_due(may_take_stock)) {
    switch (inventory_) {
      case Inventory::kOwed:
        reports_.forget_all();
        inventory_cursor_ = 0;
        inventory_ = Inventory::kBegun;
        send_report(wire::encode_bare(writer_, wire::Type::kInventoryBegin, sequence_ + 1));
        break;
      case Inventory::kListing:
        if (!may_take_stock) {
          inventory_ = Inventory::kOwed;
          return;
        }
        send_inventory();
        break;
      case Inventory::kNone:
        reports_.take(wire::kReportsMax);
        send_batch();
        break;
      case Inventory::kBegun:
      case Inventory::kEnding: OBJ_CHECK(false);  // in flight
    }
    if (reports_.waiting() == 0) is_hurried_ = false;
  }
}

// Copies that we hold now, and what changed since we listed the others.
void Replica::send_inventory() {
  if (reports_.taken() < listed_until_) {
    reports_.take(wire::kReportsMax);
    return send_batch();
  }
  if (inventory_cursor_ == kAllListed) {
    inventory_ = Inventory::kEnding;
    return send_report(wire::encode_bare(writer_, wire::Type::kInventoryEnd, sequence_ + 1));
  }
  std::vector<CopyReport>& batch = reports_.batch();
  batch.resize(kInventoryChunk);
  const size_t listed = list_copies_(inventory_cursor_, batch);
  if (listed == kInventoryPending) {
    batch.clear();
    list_again_ns_ = now_ns_ + kPendingPauseNs;
    if (reports_.waiting() == 0) return;
    reports_.take(wire::kReportsMax);
    return send_batch();
  }
  OBJ_CHECK(listed <= kInventoryChunk);
  batch.resize(listed);
  if (listed > 0) {
    queue_overflow();
    reports_.take(wire::kReportsMax - batch.size());
    return send_batch();
  }
  // The list lacks a copy that has moved behind its cursor, as a restored one does.
  inventory_cursor_ = kAllListed;
  listed_until_ = reports_.put_so_far();
  send_inventory();
}

// Long names can make a chunk larger than a message. The rest joins the queue, and the inventory
// goes on when the queue has sent it.
void Replica::queue_overflow() {
  std::vector<CopyReport>& batch = reports_.batch();
  size_t bytes = sizeof(wire::Header);
  const auto overflow = std::ranges::find_if(batch, [&](const CopyReport& report) {
    bytes += wire::wire_bytes(report);
    return bytes > wire::kMessageBytesMax;
  });
  if (overflow == batch.end()) return;
  for (const CopyReport& report : std::span(overflow, batch.end())) reports_.put(report);
  batch.erase(overflow, batch.end());
  listed_until_ = reports_.put_so_far();
}

void Replica::send_batch() {
  send_report(wire::encode_records<CopyReport>(writer_, wire::Type::kReport, sequence_ + 1,
                                               reports_.in_flight()));
}

// All that is numbered `sequence_ + 1`.
void Replica::send_report(std::span<const std::byte> message) {
  sequence_++;
  report_in_flight_ = true;
  link_.send(message);
}

bool Replica::take(const wire::Registered& message) {
  if (!link_.on_registered(message, now_ns_)) return false;
  if (!was_ready_) met_ns_ = now_ns_;
  settled_ns_ = std::exchange(was_ready_, true) ? now_ns_ + settling_ns_ : now_ns_;
  started_ = message.started;
  epoch_ = message.epoch;
  is_elected_ = message.is_elected;
  // The batch that was in flight when the last connection ended: did it arrive?
  const uint64_t unsure = report_in_flight_ ? 1 : 0;
  const bool resumes = inventory_ == Inventory::kNone && !message.inventory_needed &&
                       message.applied_sequence <= sequence_ &&
                       sequence_ - message.applied_sequence <= unsure;
  const bool arrived = message.applied_sequence == sequence_;
  sequence_ = message.applied_sequence;
  report_in_flight_ = false;
  if (!resumes)
    inventory_ = Inventory::kOwed;
  else if (arrived)
    reports_.acknowledge();
  else
    send_batch();
  return true;
}

bool Replica::take(const wire::Reported& message) {
  if (!report_in_flight_ || message.sequence != sequence_) return false;
  report_in_flight_ = false;
  reports_.acknowledge();
  if (inventory_ == Inventory::kBegun)
    inventory_ = Inventory::kListing;
  else if (inventory_ == Inventory::kEnding)
    inventory_ = Inventory::kNone;
  return true;
}

}  // namespace obj::directory
