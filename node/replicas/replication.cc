// SPDX-License-Identifier: Apache-2.0
#include "node/replicas/replication.hh"

#include <algorithm>
#include <string>
#include <variant>

#include "base/fields.hh"
#include "directory/replication_messages.hh"
#include "node/base/node_parts.hh"
#include "node/get/pull_driver.hh"
#include "node/write/write_link.hh"
#include "node/write/writes.hh"

namespace obj {
namespace {

// Null: the message is no order with this action.
const replication::Order* order_in(const replication::ToNode& message, replication::Action action) {
  const auto* const order = std::get_if<replication::Order>(&message);
  return order != nullptr && order->action == action ? order : nullptr;
}

}  // namespace

Replication::Replication(NodeParts& parts, ClusterParts& cluster, std::string failure_domain,
                         PoolMode pool, uint64_t seed)
    : parts_(parts),
      directory_(cluster.directory),
      membership_(cluster.membership),
      failure_domain_(std::move(failure_domain)),
      timer_(parts.timers, [this](uint64_t now_ns) { run(now_ns); }),
      digests_(parts),
      keeper_(parts, cluster.driver, *this, digests_),
      drainer_(parts, *this, digests_, timer_, seed),
      host_(parts, pool == PoolMode::kOn),
      giver_(parts, *this, host_, pool != PoolMode::kOff) {
  directory_.listen(directory::Topic::kReplicas, *this);
  if (membership_.drain() != Membership::Drain::kOff) drainer_.resume();
}

// A node that was paused may find a release together with its cancellation.
bool Replication::on_topic_message(size_t directory, std::span<const std::byte> message) {
  const auto batch = decode_batch<replication::ToNode>(message);
  if (batch && directory == directory_.queried()) {
    for (const replication::ToNode& each : *batch) {
      if (const auto* const cancel = order_in(each, replication::Action::kCancel)) {
        std::erase_if(inbox_, [&](const replication::ToNode& earlier) {
          const auto* const release = order_in(earlier, replication::Action::kRelease);
          return release != nullptr && release->id == cancel->id;
        });
      }
      inbox_.push_back(each);
    }
    timer_.wake();
  }
  return batch.has_value();
}

void Replication::on_directory_queried(size_t /*directory*/) {
  inbox_.clear();
  is_new_session_ = true;
  summary_.is_partial = true;
}

std::string Replication::why_no_leader() const {
  if (is_connected()) return "";
  if (!directory_.has_leader()) return directory_.why_no_leader();
  return "the leader has not admitted this node yet (see `objctl doctor`)";
}

replication::Summary Replication::summary() const {
  replication::Summary summary = summary_;
  summary.is_partial |= !is_connected();
  return summary;
}

void Replication::run(uint64_t now_ns) {
  if (is_connected() && std::exchange(is_new_session_, false)) start_session();
  if (!listings_.empty() && !is_connected()) end_listings();
  for (const replication::ToNode& message : std::exchange(inbox_, {})) {
    std::visit([this](const auto& each) { take(each); }, message);
  }
  drainer_.step(now_ns);
  follow_drain();
  if (!listings_.empty()) timer_.watch();  // for the connection to end
}

// The leader forgets a node's requests and orders with its connection.
void Replication::start_session() {
  keeper_.forget_orders();
  end_listings();
  outbox_.clear();
  must_tell_ = true;
  parts_.writes->on_admitted();
  drainer_.on_new_session();
  giver_.start_over();
}

void Replication::take(const replication::Answer& answer) {
  if (answer.purpose == replication::Purpose::kPut) {
    parts_.writes->on_replicas(answer);
  } else {
    drainer_.on_answer(answer);
  }
}

// ---- drain --------------------------------------------------------------------------------------

void Replication::start_drain(uint64_t now_ns) {
  membership_.review().show_all();  // or the drain would wait for them without end
  drainer_.start(now_ns);
  follow_drain();
}

void Replication::cancel_drain() {
  drainer_.cancel();
  follow_drain();
}

void Replication::close() {
  host_.close();
  must_tell_ = true;
  follow_drain();
  parts_.cluster->write_link.stager().refuse_fetches();
  parts_.writes->fail_undecided_puts();
}

void Replication::follow_drain() {
  using enum Membership::Drain;
  const bool has_drain = drainer_.status().stage != DrainStatus::Stage::kOff;
  if (!is_closed()) membership_.save_drain(has_drain ? kOn : kOff);
  const bool is_draining = is_stopping_ || is_closed() || has_drain;
  if (std::exchange(is_draining_, is_draining) == is_draining) return;
  keeper_.set_draining(is_draining);
  must_tell_ = true;
}

// ---- members ------------------------------------------------------------------------------------

void Replication::list_members(std::function<void(const Members&)> done) {
  listings_.push_back(std::move(done));
  outbox_.emplace_back(replication::ListMembers{});
  timer_.wake();
}

void Replication::take(const replication::MemberInfo& member) {
  if (listings_.empty()) return;
  if (member.node != directory::kNoNode) return members_.push_back(member);
  const auto done = std::move(listings_.front());
  listings_.pop_front();
  done(std::exchange(members_, {}));
}

void Replication::end_listings() {
  members_.clear();
  for (const auto& done : std::exchange(listings_, {})) done({});
}

// ---- what is sent -------------------------------------------------------------------------------

// The room is at least what a kept put on this node could get. It does not dip while the node
// evicts or spills, so an order comes at once and waits here for its memory.
replication::NodeState Replication::state() const {
  const Ledger& ledger = parts_.store.ledger();
  const bool has_storage = parts_.storage != nullptr;
  const Inventory& inventory = parts_.store.inventory();
  const uint64_t unstored_bytes =
      has_storage ? inventory.unspilled_cache_bytes() + parts_.storage->spiller().bytes_in_flight()
                  : 0;
  replication::NodeState state{.domain = failure_domain_,
                               .is_draining = is_draining_,
                               .capacity_bytes = ledger.capacity_bytes,
                               .free_bytes = parts_.store.room().room_for_copies(),
                               .storage_bytes = has_storage ? parts_.storage->room_bytes() : 0,
                               .stamp_ns = told_.stamp_ns,
                               .has_storage = has_storage,
                               .is_stopping = is_closed(),
                               .unstored_bytes = unstored_bytes};
  if (!parts_.admission.budget().takes_objects()) {
    state.free_bytes = state.storage_bytes = state.unstored_bytes = 0;
  }
  return state;
}

// A large change of free memory is news at once. Others wait, and need no timer, because heartbeats
// wake the node.
bool Replication::is_state_due() {
  constexpr uint64_t kCompareEveryNs = 200'000'000;
  constexpr uint64_t kLargeShare = 16;
  if (timer_.now_ns() >= compare_at_ns_) {
    compare_at_ns_ = timer_.now_ns() + kCompareEveryNs;
    return state() != told_ || has_vacancy() != told_vacancy_;
  }
  if (!parts_.admission.budget().takes_objects() || is_closed()) return false;
  const uint64_t free_bytes = parts_.store.room().room_for_copies();
  const auto [less, more] = std::minmax(free_bytes, told_.free_bytes);
  return more - less > told_.capacity_bytes / kLargeShare;
}

void Replication::flush() {
  giver_.step(keeper_.is_fetching());
  if (is_new_session_) {
    outbox_.clear();  // start_session() repeats what is open
    return;
  }
  const bool may_wait =
      directory_.has_riders() && timer_.now_ns() < told_.stamp_ns + directory::kRiderDelay.most_ns;
  if (std::exchange(must_tell_, false) || !outbox_.empty() || (!may_wait && is_state_due()))
    send_state();
}

void Replication::add_state_to_bundle() {
  if (is_new_session_ || !outbox_.empty() || !is_state_due()) return;
  directory_.bundle_until_flush();
  send_state();
}

[[gnu::noinline]] void Replication::send_state() {
  // The reconciler judges requests and replies by what this node has reported.
  if (!outbox_.empty()) {
    directory_.hurry_reports();
    directory_.flush();
  }
  told_ = state();
  told_.stamp_ns = timer_.now_ns();
  told_vacancy_ = has_vacancy();
  ByteWriter head;
  write_message(head, replication::ToDirectory(told_));
  if (told_vacancy_) write_message(head, replication::ToDirectory(host_.vacancy()));
  directory::TopicBatch<replication::ToDirectory> batch(std::move(head));
  for (const replication::ToDirectory& message : outbox_) batch.add(message);
  for (const ByteWriter& part : batch.take()) {
    directory_.send_to_leader(directory::Topic::kReplicas, part.bytes());
  }
  outbox_.clear();
}

}  // namespace obj
