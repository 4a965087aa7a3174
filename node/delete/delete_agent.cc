// SPDX-License-Identifier: Apache-2.0
#include "node/delete/delete_agent.hh"

#include <algorithm>
#include <functional>
#include <string>
#include <variant>

#include "base/fields.hh"
#include "directory/wire/layout.hh"
#include "node/base/location_reporter.hh"
#include "node/delete/object_deleter.hh"
#include "node/get/pull_driver.hh"
#include "node/lookup/cluster_locator.hh"
#include "node/replicas/replication.hh"

namespace obj {

namespace deletes = directory::deletes;

DeleteAgent::DeleteAgent(NodeParts& parts, directory::DirectoryClient& directory,
                         Membership& membership)
    : parts_(parts),
      directory_(directory),
      membership_(membership),
      open_(parts.timers, std::bind_front(&DeleteAgent::on_due, this)) {
  directory_.listen(directory::Topic::kDeletes, *this);
  parts_.tombstones->on_dropped([this](const ObjectId& /*id*/) { membership_.want_flush(); });
}

// ---- requests -----------------------------------------------------------------------------------

Result<void> DeleteAgent::remove(const ObjectId& id, Version called, const deletes::OwnCopy& own,
                                 uint64_t now_ns, DoneCallback done) {
  if (open_.size() >= kOpenMax) return std::unexpected(Error{ErrorCode::kLimit, 0, "deletes"});
  const uint64_t cookie = open_.next_tag();
  open_.add({.request = {.cookie = cookie, .id = id, .called = called, .own = own},
             .done = std::move(done)},
            now_ns + kWriteTimeoutNs);
  has_mail_ = true;
  if (called != 0) directory_.begin_delete(id);
  return {};
}

Result<void> DeleteAgent::end_replace(const deletes::ReplaceEnded& ended, uint64_t now_ns,
                                      DoneCallback done) {
  if (open_.size() >= kOpenMax) return std::unexpected(Error{ErrorCode::kLimit, 0, "deletes"});
  Open open{.request = ended.request,
            .done = std::move(done),
            .replace = ended.replace,
            .has_replicas = ended.has_replicas};
  open.request.cookie = open_.next_tag();
  open_.add(std::move(open), now_ns + kWriteTimeoutNs);
  has_mail_ = true;
  return {};
}

void DeleteAgent::on_welcome() {
  connection_++;
  in_flight_ = 0;
  mail_.take();
  parts_.cluster->locator.holders().distrust_all();
  // The last leader may have carried out what it has not refused.
  for (uint64_t cookie = open_.first_from(0); cookie < unsent_from_;
       cookie = open_.first_from(cookie + 1)) {
    Open& open = open_.at(cookie);
    if (!open.is_replace() && !refused_.contains(cookie)) open.request.is_repeat = true;
  }
  unsent_from_ = 0;
  refused_.clear();
  has_mail_ = true;
}

void DeleteAgent::send() {
  has_mail_ = false;
  if (!membership_.is_welcome()) return;
  while (!refused_.empty() && in_flight_ < deletes::kRequestsMax) {
    send(refused_.extract(refused_.begin()).value());
  }
  while (in_flight_ < deletes::kRequestsMax) {
    unsent_from_ = open_.first_from(unsent_from_);
    if (unsent_from_ == open_.next_tag()) break;
    send(unsent_from_++);
  }
  for (const ByteWriter& part : mail_.take()) {
    directory_.send_to_leader(directory::Topic::kDeletes, part.bytes());
  }
  for (const ByteWriter& part : replaces_.take()) {
    directory_.send_after_reports(directory::Topic::kDeletes, part.bytes());
  }
}

void DeleteAgent::send(uint64_t cookie) {
  Open& open = open_.at(cookie);
  const deletes::OwnCopy& own = open.request.own;
  const uint64_t deadline_ns = open_.deadline_ns(cookie);
  open_.set_due(cookie, deadline_ns);  // the last leader may have refused it
  // A request that waits in a socket must not remove a put that follows its failure.
  const uint64_t now_ns = std::min(parts_.store.clock().now_ns(), deadline_ns);
  open.request.expires = membership_.leader_clock() + (deadline_ns - now_ns);
  Mail& mail = open.is_replace() ? replaces_ : mail_;
  if (!open.is_replace()) {
    mail.add(open.request);
    // Also if the leader refuses it, a put can build on the removal of this node's copy.
    if (own.put != 0) open.request.is_repeat = true;
  } else {
    mail.add(deletes::ReplaceEnded{open.request, open.replace, open.has_replicas});
  }
  in_flight_++;
}

void DeleteAgent::take(const deletes::Answer& answer) {
  membership_.observe_leader(answer.clock);
  if (in_flight_ > 0) in_flight_--;
  has_mail_ = has_mail_ || !refused_.empty() || unsent_from_ < open_.next_tag();
  Open* const open = open_.find(answer.cookie);
  if (open == nullptr) return;
  using enum deletes::Answer::Outcome;
  switch (answer.outcome) {
    case kDone: return finish(answer.cookie, {}, "");
    case kNotStored:
      return finish(answer.cookie, std::unexpected(Error{ErrorCode::kSystem, 0, "delete"}),
                    "deleted, but a node is absent and the directory cannot record the delete for "
                    "it: look for journal_failed in the directory's log, and check its "
                    "state_directory");
    case kNotOwner: return finish(answer.cookie, std::unexpected(refusal_for(answer.owner)), "");
    case kOvertaken:
      return finish(answer.cookie, std::unexpected(Error{ErrorCode::kTimeout, 0, "delete"}),
                    "this node lost the leader during the delete, and the id may have been put "
                    "again meanwhile; such a put stays, so delete again if it should go too");
    case kExpired:
    case kMinority: break;
  }
  open->is_minority = answer.outcome == kMinority;
  open_.set_due(answer.cookie, open_.now_ns() + (open->is_minority ? kRepeatAfterNs : 0));
}

void DeleteAgent::finish(uint64_t cookie, const Result<void>& result, const std::string& why) {
  const Open open = open_.take(cookie);
  refused_.erase(cookie);
  parts_.cluster->locator.holders().distrust(open.request.id);
  if (open.request.called != 0 && !open.is_replace()) directory_.end_delete(open.request.id);
  open.done(result, why);
}

void DeleteAgent::on_due(uint64_t cookie, bool is_late) {
  if (!is_late) {  // it was refused
    open_.set_due(cookie, kForeverNs);
    if (cookie < unsent_from_) refused_.insert(cookie);
    has_mail_ = true;
    return;
  }
  std::string why = directory_.why_no_leader();
  if (directory_.has_leader() && open_.at(cookie).is_minority) {
    why =
        "the leading directory hears fewer than half of the nodes; start them, or remove dead "
        "ones with `objctl forget`";
  } else if (membership_.is_admitted() && !directory_.absent().empty()) {
    why =
        "a node that may have the object is silent, and its lease has not ended; repeat the call "
        "after node_loss_timeout_s, and see `objctl nodes`";
  }
  finish(cookie, std::unexpected(Error{ErrorCode::kTimeout, 0, "delete"}),
         open_.at(cookie).is_replace() ? why
                                       : "deleted here, but other nodes may keep copies: " + why);
}

void DeleteAgent::give_up_all() {
  while (!open_.empty()) on_due(open_.first_from(0), true);
}

// ---- orders -------------------------------------------------------------------------------------

bool DeleteAgent::on_topic_message(size_t /*directory*/, std::span<const std::byte> message) {
  const auto batch = decode_batch<deletes::ToNode>(message);
  if (!batch) return false;
  const auto take_one = [this](const auto& one) {
    take(one);
    return true;
  };
  for (const deletes::ToNode& each : *batch) {
    std::visit([&](const auto& decoded) { deletes::unpack(decoded, take_one); }, each);
  }
  if (!applied_.empty()) acknowledge(std::exchange(applied_, {}));
  return true;
}

void DeleteAgent::take(const deletes::ReplaceResult& replace) {
  parts_.deleter->delete_older(replace.put);
}

void DeleteAgent::take(directory::FreeOrder order) {
  order.tombstone = membership_.narrow(order.tombstone);
  apply(order);
  applied_.push_back(order.tombstone);
}

// The order for a dead node's record goes to the node that asked for the delete.
void DeleteAgent::apply(const directory::FreeOrder& order) {
  const directory::Tombstone& tombstone = order.tombstone;
  parts_.cluster->locator.holders().distrust(tombstone.id);
  parts_.cluster->replication.commits().on_removal(tombstone);
  parts_.deleter->delete_up_to(tombstone);
  if (tombstone.is_staged) return;
  // This node may be about to read another node's record of the put.
  if (parts_.storage != nullptr && parts_.find_record(tombstone.id) == nullptr &&
      directory_.subscriptions().contains(tombstone.id)) {
    parts_.storage->remove(tombstone.id);
  }
  // A holder that a ticket has named may never hear of the delete, so it is asked again.
  if (directory_.subscriptions().contains(tombstone.id) &&
      directory_.known(tombstone.id) == nullptr)
    parts_.cluster->driver.on_locations(tombstone.id, {});
  if (order.writer == directory::kNoNode) return;
  // Standbys must not show the record either, also if this node cannot remove it.
  directory_.withdraw_stored(tombstone.id, order.writer);
  if (parts_.storage == nullptr) return;
  parts_.storage->tier().remove_left(
      {{.id = tombstone.id, .origin = order.origin}, place_of(order.record, order.writer)});
}

// Storage that cannot confirm the removals leaves them to the journal.
void DeleteAgent::acknowledge(std::vector<directory::Tombstone> applied) {
  directory_.hurry_reports();  // other directories show these copies until they hear of their end
  directory_.bundle_until_flush();
  const auto done = [this, connection = connection_,
                     count = static_cast<uint32_t>(applied.size())](bool is_durable) {
    if (connection != connection_) return;
    mail_.add(deletes::Applied{count, is_durable});
    has_mail_ = true;
  };
  std::erase_if(applied, [this](const directory::Tombstone& each) {
    return !parts_.tombstones->may_return(each.id);
  });
  if (applied.empty() && confirming_ == 0) return done(true);
  confirming_++;
  parts_.tombstones->secure(std::move(applied), [this, done](bool is_durable) {
    confirming_--;
    done(is_durable);
  });
}

}  // namespace obj
