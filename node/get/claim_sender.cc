// SPDX-License-Identifier: Apache-2.0
#include "node/get/claim_sender.hh"

namespace obj {
namespace {

// Null unless exactly one node has all of the object, and has it in memory.
const Source* only_copy_of(const ObjectRecord& record) {
  if (record.spilled_at) return nullptr;
  const Source* only = nullptr;
  for (const Source& source : record.sources) {
    if (source.ready_bytes < record.shape->transfer_bytes) continue;
    if (only != nullptr || source.is_record()) return nullptr;
    only = &source;
  }
  return only;
}

}  // namespace

void ClaimSender::claim(const ObjectId& id, const ObjectRecord& record, uint64_t now_ns) {
  if (entries_.size() >= kClaimsMax) return;
  const Source* const only = only_copy_of(record);
  if (only == nullptr || with_storage_.contains(only->node)) return;
  auto [entry, is_new] = entries_.emplace(id, Entry{only->node, record.shape->origin});
  if (is_new) renew(id, entry.value(), now_ns);
}

bool ClaimSender::claim_first(const ObjectId& id, const ObjectRecord& record,
                              std::function<void()> then, uint64_t now_ns) {
  claim(id, record, now_ns);
  const auto found = entries_.find(id);
  if (found == entries_.end() || found->second.is_confirmed) return false;
  waiters_.push_back({{now_ns + kReplyNs, id}, std::move(then)});
  timer_.fire_by(now_ns + kReplyNs);
  return true;
}

void ClaimSender::on_located(const ObjectId& id, const ObjectRecord& record) {
  const auto known = entries_.find(id);
  if (known == entries_.end()) return;
  const Source* const only = only_copy_of(record);
  const Entry& entry = known->second;
  if (only == nullptr || entry.holder != only->node || entry.origin != record.shape->origin) {
    end(id);
  }
}

void ClaimSender::end(const ObjectId& id) {
  const auto ended = extract(entries_, id);
  if (!ended) return;
  if (!with_storage_.contains(ended->holder)) send(id, *ended, ClaimKind::kEnd);
  if (entries_.empty()) renewals_.clear();
  if (!waiters_.empty()) timer_.wake();
}

void ClaimSender::on_reply(ReadCookie cookie, const Result<SlotSighting>& reply) {
  const Posted posted = posted_.extract(cookie).mapped();
  if (reply && reply->ready_bytes == 0) {
    if (with_storage_.size() >= kClaimsMax * 16) with_storage_.clear();
    with_storage_.insert(posted.holder);
  }
  const auto found = entries_.find(posted.id);
  if (found == entries_.end() || found->second.holder != posted.holder) return;
  found.value().is_in_flight = false;
  found.value().is_confirmed = true;  // after an error too: there is nothing more to wait for
  if (!waiters_.empty()) timer_.wake();
}

void ClaimSender::step(uint64_t now_ns) {
  while (!renewals_.empty() && renewals_.front().at_ns <= now_ns) {
    const Due due = renewals_.front();
    renewals_.pop_front();
    const auto found = entries_.find(due.id);
    if (found == entries_.end() || found->second.due_ns != due.at_ns) continue;
    if (is_awaited_(due.id) && !with_storage_.contains(found->second.holder)) {
      renew(due.id, found.value(), now_ns);
    } else {
      end(due.id);
    }
  }
  if (!renewals_.empty()) timer_.fire_by(renewals_.front().at_ns);
  for (Waiter& waiter : std::exchange(waiters_, {})) {
    const auto found = entries_.find(waiter.until.id);
    if (found == entries_.end() || found->second.is_confirmed || now_ns >= waiter.until.at_ns) {
      waiter.then();
    } else {
      timer_.fire_by(waiter.until.at_ns);
      waiters_.push_back(std::move(waiter));
    }
  }
}

void ClaimSender::renew(const ObjectId& id, Entry& entry, uint64_t now_ns) {
  entry.due_ns = now_ns + kRenewNs;
  renewals_.push_back({entry.due_ns, id});
  timer_.fire_by(entry.due_ns);
  if (std::exchange(entry.is_in_flight, true)) return;
  send(id, entry,
       self_.node < entry.holder.node ? ClaimKind::kByLowerNode : ClaimKind::kByHigherNode);
}

void ClaimSender::send(const ObjectId& id, const Entry& entry, ClaimKind claim) {
  const ReadCookie cookie = PeerTable::cookie_for(PeerTable::Reader::kClaims, ++last_number_);
  posted_.emplace(cookie, Posted{id, entry.holder});
  const RemoteCopy copy{entry.holder, id, kRecordSlot, entry.origin, 0, false, claim};
  peers_.post(CheckOrder{cookie, copy});
}

}  // namespace obj
