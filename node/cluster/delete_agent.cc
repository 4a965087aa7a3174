// SPDX-License-Identifier: Apache-2.0
#include "node/cluster/delete_agent.hh"

#include <algorithm>
#include <cstring>
#include <utility>

namespace obj {

using directory::Presence;

DeleteAgent::DeleteAgent(const ClusterParts& parts, directory::DirectoryClient& directory,
                         DirectoryQueries& queries, const DeleteOptions& options,
                         std::function<bool()> subscribe_pulls)
    : parts_(parts),
      directory_(directory),
      subscribe_pulls_(std::move(subscribe_pulls)),
      saved_clock_(parts.store.clock(), parts.machine_clock, parts.journal),
      review_(parts, queries, options.runs_only_directory,
              [this](Version version) { clear_suspects(version); }),
      exchanges_(directory.directory_count()),
      holds_inventory_(review_.is_starting()) {
  review_.set_policy(options.unconfirmed);
  load_members();
  set_presence(Presence::kPresent);
  directory_.listen(directory::Topic::kDeletes, *this);
  directory_.hold_inventory(holds_inventory_);
}

void DeleteAgent::step(uint64_t now_ns) {
  saved_clock_.step(now_ns);
  review_.step(now_ns);
  // A node that returns gets the orders for its copies only as it reports them.
  if (round_applied_ != round_heard_ && directory_.may_report_much()) round_applied_ = round_heard_;
  if (holds_inventory_ && directory_.connected()) {
    hold_until_ns_ = std::min(hold_until_ns_, now_ns + kHoldInventoryNs);
  }
  if (holds_inventory_ && (!review_.is_starting() || now_ns >= hold_until_ns_)) {
    holds_inventory_ = false;
    directory_.hold_inventory(false);
    for (Exchange& exchange : exchanges_) exchange.has_news = true;
  }
  for (size_t directory = 0; directory < exchanges_.size(); directory++) {
    if (std::exchange(exchanges_[directory].is_new, false)) answer(directory);
    if (exchanges_[directory].has_news) send(directory, {});
  }
}

uint64_t DeleteAgent::next_deadline_ns() const {
  const auto is_due = [](const Exchange& each) { return each.is_new || each.has_news; };
  if (std::ranges::any_of(exchanges_, is_due)) return 0;
  return std::min(review_.next_deadline_ns(), holds_inventory_ ? hold_until_ns_ : kForeverNs);
}

void DeleteAgent::say_goodbye() {
  is_stopping_ = true;
  set_presence(parts_.storage == nullptr ? Presence::kLeft : Presence::kAbsent);
  for (size_t directory = 0; directory < exchanges_.size(); directory++) send(directory, {});
}

// ---- members and tombstones ---------------------------------------------------------------------

void DeleteAgent::load_members() {
  if (parts_.journal == nullptr) return;
  for (const JournalEntry& entry : parts_.journal->load(JournalTable::kMembers)) {
    ByteReader in(entry.value);
    const directory::Member member = directory::decode_member(in);
    if (!in.is_complete()) continue;
    members_[member.node] = member;
    parts_.store.clock().observe(member.changed);
    has_history_ = true;
  }
}

// `source`: the directory that knows it already; null: none does.
void DeleteAgent::merge(const directory::Member& member, const Exchange* source) {
  if (!members_.contains(member.node) && members_.size() >= directory::kMembersMax) return;
  const auto [place, is_new] = members_.try_emplace(member.node, member);
  directory::Member& known = place->second;
  if (!is_new && !known.merge(member)) return;
  if (parts_.journal != nullptr) {
    ObjectId key;
    std::memcpy(key.bytes.data(), &known.node, sizeof known.node);
    ByteWriter value;
    directory::encode(known, value);
    parts_.journal->put(JournalTable::kMembers, key, value.bytes());
  }
  for (Exchange& exchange : exchanges_) {
    if (&exchange == source) continue;
    exchange.members.insert(known.node);
    exchange.has_news = true;
  }
  if (known.node == parts_.self.node) review_.on_member(known);
}

void DeleteAgent::set_presence(Presence presence) {
  VersionClock& clock = parts_.store.clock();
  if (members_.contains(parts_.self.node)) clock.observe(members_[parts_.self.node].changed);
  merge({.node = parts_.self.node,
         .presence = presence,
         .has_journal = parts_.journal != nullptr,
         .changed = clock.stamp()},
        nullptr);
}

void DeleteAgent::keep(const directory::Tombstone& tombstone, const Exchange& source) {
  parts_.listeners.deletes.delete_up_to(tombstone);
  if (!parts_.tombstones.keep(tombstone)) return;
  for (size_t directory = 0; directory < exchanges_.size(); directory++) {
    Exchange& exchange = exchanges_[directory];
    if (&exchange == &source || !directory_.is_connected(directory)) continue;
    exchange.tombstones.push_back(tombstone.id);
    exchange.has_news = true;
  }
}

// The directories have ignored the reports of suspect copies.
void DeleteAgent::clear_suspects(Version version) {
  merge({.node = parts_.self.node, .cleared = version}, nullptr);
  for (size_t directory = 0; directory < exchanges_.size(); directory++) send(directory, {});
  directory_.report_all_again();
}

// ---- barriers -----------------------------------------------------------------------------------

void DeleteAgent::on_directory_connected(size_t directory) {
  Exchange& exchange = exchanges_[directory] = {};
  for (const auto& [node, member] : members_) exchange.members.insert(node);
  exchange.tombstones = parts_.tombstones.ids();
  send(directory, {});
}

bool DeleteAgent::on_topic_message(size_t directory, std::span<const std::byte> message) {
  const auto barrier = directory::decode_barrier(message);
  if (!barrier || barrier->number == 0) return barrier.has_value();
  Exchange& exchange = exchanges_[directory];
  for (const directory::Member& member : barrier->members) merge(member, &exchange);
  if (!is_stopping_ && members_[parts_.self.node].presence != Presence::kPresent) {
    set_presence(Presence::kPresent);
  }
  // A tombstone may have been released and come again, and `release` is the older news.
  for (const directory::Tombstone& each : barrier->release) parts_.tombstones.release(each);
  for (const directory::Tombstone& each : barrier->keep) keep(each, exchange);
  if (barrier->is_complete) {
    review_.on_heard();
    has_history_ = true;
  }
  directory_.forget_cached_locations();
  exchange.number = barrier->number;
  round_heard_ = std::max(round_heard_, barrier->round);
  exchange.is_new = true;
  exchange.has_more = barrier->has_more;
  exchange.has_all = barrier->has_all;
  // The directory answers a subscription with an order if the object is being deleted.
  exchange.has_subscribed = subscribe_pulls_() && !exchange.has_subscribed;
  return true;
}

void DeleteAgent::answer(size_t directory) {
  const Exchange& exchange = exchanges_[directory];
  directory::BarrierAck ack{.number = exchange.number, .clock = parts_.store.clock().now()};
  ack.has_more = exchange.has_more || exchange.has_subscribed || !exchange.members.empty() ||
                 !exchange.tombstones.empty();
  if (ack.has_more) return send(directory, ack);
  parts_.tombstones.confirm([this, directory, ack, has_all = exchange.has_all](
                                LocalTombstones::Confirmation confirmed) mutable {
    if (exchanges_[directory].number != ack.number) return;
    // The directory's orders cannot reach a record that it does not know.
    const bool is_removed = confirmed.are_removed && (has_all || review_.withheld() == 0);
    const bool is_screened = has_all && confirmed.are_stored && !parts_.tombstones.is_full();
    ack.is_applied = !holds_inventory_ && (is_removed || is_screened);
    ack.is_stored = confirmed.are_stored;
    send(directory, ack);
  });
}

void DeleteAgent::send(size_t directory, directory::BarrierAck ack) {
  // A final ack waits behind reports, and may be replaced there.
  if (ack.number == 0 || ack.has_more) take_backlog(exchanges_[directory], ack);
  ack.wants_all = review_.withheld() > 0 || parts_.tombstones.is_storage_behind();
  ack.is_waiting = !review_.has_heard();
  ack.has_history = has_history_;
  ack.is_witness = review_.has_heard();
  ack.is_stopping = is_stopping_;
  directory_.acknowledge(directory, ack);
}

void DeleteAgent::take_backlog(Exchange& exchange, directory::BarrierAck& ack) {
  // This node's own record first: it says whether its reports count.
  if (exchange.members.erase(parts_.self.node) > 0) ack.members = {members_[parts_.self.node]};
  while (!exchange.members.empty() && ack.members.size() < directory::kBarrierMembersMax) {
    ack.members.push_back(members_[exchange.members.extract(exchange.members.begin()).value()]);
  }
  for (; !exchange.tombstones.empty() && ack.tombstones.size() < directory::kBarrierTombstonesMax;
       exchange.tombstones.pop_front()) {
    const auto* const tombstone = parts_.tombstones.find(exchange.tombstones.front());
    if (tombstone != nullptr) ack.tombstones.push_back(*tombstone);
  }
  ack.has_more = ack.has_more || !exchange.members.empty() || !exchange.tombstones.empty();
  exchange.has_news = false;
}

}  // namespace obj
