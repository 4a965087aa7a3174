// SPDX-License-Identifier: Apache-2.0
#include "node/put/put_claims.hh"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/fields.hh"
#include "node/get/pull_driver.hh"
#include "node/lookup/cluster_locator.hh"
#include "node/members/membership.hh"
#include "node/put/put_service.hh"
#include "node/replicas/replication.hh"

namespace obj {

namespace turns = directory::turns;
using session::Outcome;

namespace {

// Waiters are looked at so often, which notices the loss of the leader.
constexpr uint64_t kReviewNs = 20'000'000;
// A put that misses fast waits so long for a write or a join that is under way.
constexpr uint64_t kBriefNs = 100'000'000;

}  // namespace

PutClaims::PutClaims(NodeParts& parts, directory::DirectoryClient& directory)
    : parts_(parts), directory_(directory) {
  directory_.listen(directory::Topic::kTurns, *this);
}

PutClaims::Entry* PutClaims::find(const ObjectId& id) {
  const auto found = entries_.find(id);
  return found == entries_.end() ? nullptr : &found.value();
}

void PutClaims::look_by(uint64_t due_ns) {
  review_ns_ = std::min(review_ns_, due_ns);
  timer_.fire_by(review_ns_);
}

// ---- requests -----------------------------------------------------------------------------------

void PutClaims::claim(turns::Claim claim, const Waiter& waiter) {
  const ObjectId id = claim.id;
  give_back(id);  // it is too old
  const auto [found, is_new] = entries_.try_emplace(id);
  Entry& entry = found.value();
  entry.claim = std::move(claim);
  entry.began_ns = parts_.now_ns;
  entry.is_newer = entry.stage == Stage::kSent;
  const Waiter earlier = std::exchange(entry.waiter, waiter);
  if (is_new) queue_.push_back(id);
  look_by(must_give_up(entry) ? 0 : parts_.now_ns + kReviewNs);
  if (earlier.claimant != nullptr) earlier.claimant->on_overtaken(earlier.request, id);
}

void PutClaims::expect(const ObjectId& id, ScopeId scope) {
  if (entries_.size() >= turns::kListMax || !parts_.cluster->membership.is_admitted() ||
      parts_.cluster->replication.is_closed()) {
    return;
  }
  const turns::Claim claim{
      .id = id, .attributes = AttributesRef(Attributes{.scope = scope}), .is_expected = true};
  if (entries_.try_emplace(id, Entry{.claim = claim}).second) queue_.push_back(id);
}

void PutClaims::cancel(const ObjectId& id) {
  Entry* const entry = find(id);
  if (entry == nullptr) return;
  entry->waiter = {};
  if (entry->stage == Stage::kQueued || entry->stage == Stage::kPaused) extract(entries_, id);
}

bool PutClaims::is_awaited(const ObjectId& id) const {
  const auto found = entries_.empty() ? entries_.end() : entries_.find(id);
  return found != entries_.end() && found->second.waiter.claimant != nullptr;
}

bool PutClaims::has_turn(const ObjectId& id, ScopeId scope) const {
  const auto found = entries_.empty() ? entries_.end() : entries_.find(id);
  return found != entries_.end() && found->second.stage == Stage::kGranted &&
         parts_.now_ns < found->second.due_ns && found->second.covers(scope) &&
         directory_.has_leader();
}

bool PutClaims::use_turn(const ObjectId& id) {
  ended_.ids.push_back(id);
  if (ended_.ids.size() == turns::kListMax) mail_.add(std::exchange(ended_, {}));
  has_mail_ = true;
  const std::optional<Entry> entry = extract(entries_, id);
  return entry && entry->last.kind == Verdict::Kind::kGrantedOverLoss;
}

void PutClaims::give_back(const ObjectId& id) {
  const Entry* const entry = entries_.empty() ? nullptr : find(id);
  if (entry == nullptr || entry->stage != Stage::kGranted) return;
  use_turn(id);
  is_mail_urgent_ = true;
}

void PutClaims::give_back_all() {
  std::vector<ObjectId> ids;
  for (const auto& [id, entry] : entries_) ids.push_back(id);
  for (const ObjectId& id : ids) {
    cancel(id);
    give_back(id);
  }
  flush();
}

// ---- to the leader ------------------------------------------------------------------------------

void PutClaims::send() {
  if (std::exchange(has_mail_, false)) {
    if (!ended_.ids.empty()) mail_.add(std::exchange(ended_, {}));
    for (const ByteWriter& part : mail_.take())
      directory_.send_with_reports(directory::Topic::kTurns, part.bytes());
    if (std::exchange(is_mail_urgent_, false)) directory_.hurry_reports();
  }
  if (!queue_.empty() && in_flight_.empty() && parts_.cluster->membership.is_admitted())
    send_claims();
}

// The reports of the last puts share the message.
void PutClaims::send_claims() {
  constexpr size_t kClaimBytesMax = 64;  // without its attributes
  turns::Claims batch;
  size_t bytes = 0;
  size_t taken = 0;
  for (; taken < queue_.size() && batch.claims.size() < turns::kListMax; taken++) {
    Entry* const entry = find(queue_[taken]);
    if (entry == nullptr || entry->stage != Stage::kQueued) continue;
    // This node's clients miss the object already, so the put comes after that delete.
    if (directory_.is_deleting(entry->claim.id)) {
      pause(*entry);
      continue;
    }
    bytes += kClaimBytesMax + encoded_bytes(entry->claim.attributes);
    if (bytes > directory::kTopicMessageBytesMax) break;
    entry->stage = Stage::kSent;
    entry->sent_scope = entry->claim.attributes->scope;
    batch.claims.push_back(entry->claim);
    in_flight_.push_back(entry->claim.id);
  }
  queue_.erase(queue_.begin(), queue_.begin() + static_cast<ptrdiff_t>(taken));
  if (in_flight_.empty()) return;
  sent_ns_ = parts_.now_ns;
  directory_.bundle_until_flush();
  directory_.hurry_reports();
  directory_.set_awaits_leader(true);
  directory_.send_to_leader(directory::Topic::kTurns,
                            encode_message(turns::ToLeader(std::move(batch))).bytes());
}

// ---- from the leader ----------------------------------------------------------------------------

bool PutClaims::on_topic_message(size_t /*directory*/, std::span<const std::byte> message) {
  auto batch = decode_batch<turns::ToNode>(message);
  return batch && std::ranges::all_of(*batch, [this](turns::ToNode& each) {
           return std::visit([this](auto& decoded) { return take(decoded); }, each);
         });
}

// The turns of the last connection are void, and its claims unanswered.
void PutClaims::on_directory_queried(size_t /*directory*/) {
  queue_.clear();
  in_flight_.clear();
  grants_.reset();
  ended_ = {};
  mail_.take();
  for (auto next = entries_.begin(); next != entries_.end();) {
    if (next->second.waiter.claimant == nullptr) {
      next = entries_.erase(next);
    } else {
      next.value().stage = Stage::kQueued;
      queue_.push_back(next++->first);
    }
  }
}

bool PutClaims::take(turns::Grants& grants) {
  if (in_flight_.empty() || grants_) return false;
  directory_.set_awaits_leader(false);
  grants_ = std::move(grants);
  timer_.wake();
  return true;
}

bool PutClaims::take(const turns::Coming& coming) {
  if (parts_.cluster->driver.pulls().find_wanted(coming.id) != nullptr)
    parts_.cluster->locator.holders().on_coming(coming.id, coming.writer);
  return true;
}

bool PutClaims::take(const turns::GiveWay& order) {
  if (!parts_.put_service->fail_hidden(order.put))
    parts_.cluster->membership.review().give_way(order.put);
  return true;
}

void PutClaims::step() {
  if (const std::optional<turns::Grants> grants = std::exchange(grants_, std::nullopt)) {
    auto other = grants->others.begin();
    for (size_t index = 0; index < in_flight_.size(); index++) {
      const bool is_other = other != grants->others.end() && other->index == index;
      decide(in_flight_[index], is_other ? *other++ : Verdict());
    }
    in_flight_.clear();
    parts_.cluster->uses.flush();
  }
  if (parts_.now_ns >= review_ns_) review();
  timer_.fire_by(review_ns_);
}

void PutClaims::decide(const ObjectId& id, const Verdict& verdict) {
  using enum Verdict::Kind;
  Entry& entry = entries_.at(id);
  entry.last = verdict;
  entry.stage = Stage::kPaused;
  if (verdict.is_granted()) return grant(entry);
  if (entry.waiter.claimant == nullptr) {
    extract(entries_, id);
  } else if (std::exchange(entry.is_newer, false)) {
    entry.last = {};  // the name may have been freed before this put began
    pause(entry);
  } else if ((verdict.kind == kBusy || verdict.kind == kAwaiting) && !must_give_up(entry)) {
    pause(entry);
  } else {
    if (verdict.kind == kExists) parts_.cluster->uses.note(verdict.node, id, 0);
    refuse(entry);
  }
}

// The leader may have given this node up, and the name to another, if the grant is late.
void PutClaims::grant(Entry& entry) {
  const ObjectId id = entry.claim.id;
  entry.is_newer = false;
  const bool is_late = parts_.now_ns - sent_ns_ >= turns::kGrantNs || !directory_.has_leader();
  if ((is_late || !entry.covers(entry.claim.attributes->scope)) &&
      entry.waiter.claimant != nullptr) {
    mail_.add(turns::Ended{{id}});
    has_mail_ = is_mail_urgent_ = true;
    return pause(entry);
  }
  entry.stage = Stage::kGranted;
  entry.due_ns = sent_ns_ + kEarlyNs;
  look_by(entry.due_ns);
  const Waiter waiter = std::exchange(entry.waiter, {});
  if (waiter.claimant != nullptr) waiter.claimant->on_granted(waiter.request, id);
}

// From 125 us, which outlasts most turns, to an eighth of a second.
void PutClaims::pause(Entry& entry) {
  constexpr uint64_t kFirstPauseNs = 125'000;
  constexpr uint8_t kDoublingsMax = 10;
  entry.stage = Stage::kPaused;
  entry.due_ns = parts_.now_ns + (kFirstPauseNs << entry.pauses);
  if (entry.pauses < kDoublingsMax) entry.pauses++;
  look_by(entry.due_ns);
}

// ---- time passes --------------------------------------------------------------------------------

void PutClaims::review() {
  review_ns_ = kForeverNs;
  if (entries_.empty()) return entries_.rehash(0);
  std::vector<ObjectId> ids;
  for (const auto& [id, entry] : entries_) ids.push_back(id);
  for (const ObjectId& id : ids) {
    Entry* const entry = find(id);
    if (entry == nullptr) continue;
    const bool is_awaited = entry->waiter.claimant != nullptr;
    if (is_awaited) look_by(parts_.now_ns + kReviewNs);
    if (is_awaited && must_give_up(*entry)) {
      refuse(*entry);
    } else if (entry->stage < Stage::kPaused) {
      continue;
    } else if (parts_.now_ns < entry->due_ns) {
      look_by(entry->due_ns);
    } else if (entry->stage == Stage::kGranted) {
      give_back(id);
    } else {
      entry->stage = Stage::kQueued;
      queue_.push_back(id);
    }
  }
}

bool PutClaims::must_give_up(const Entry& entry) const {
  const uint64_t waited_ns = parts_.now_ns - entry.began_ns;
  if (parts_.now_ns >= entry.waiter.deadline_ns && waited_ns >= kLeastNs) return true;
  if (!entry.waiter.misses_fast) return false;
  if (!directory_.has_leader())
    return directory_.connected() || directory_.trouble() || waited_ns >= kBriefNs;
  const Verdict& last = entry.last;
  if (last.kind == Verdict::Kind::kAwaiting && last.node != directory::kNoNode) return true;
  return waited_ns >= kBriefNs && (!last.is_granted() || entry.stage != Stage::kSent);
}

void PutClaims::refuse(Entry& entry) {
  using enum Verdict::Kind;
  const ObjectId id = entry.claim.id;
  const Waiter waiter = entry.waiter;
  const Verdict last = entry.last;
  const Access access = entry.claim.access;
  cancel(id);
  waiter.claimant->on_refused(waiter.request, id);
  if (last.kind == kExists) {
    parts_.answer(waiter.request, Outcome::kExists,
                  "it exists on node " + std::to_string(last.node) + ", with " +
                      std::to_string(last.data_bytes) +
                      " bytes: objects are written once; delete it first, replace it, or use "
                      "another id");
  } else if (last.kind == kNotOwner) {
    parts_.refuse(waiter.request, access, {"replace", "lost object " + to_hex(id), last.owner});
  } else if (last.kind == kNoRoom) {
    parts_.answer(waiter.request, Outcome::kOutOfMemory,
                  "the directory is at its memory_limit (that of objdir, or of the node that "
                  "runs it)",
                  session::kFullMemoryLimit);
  } else {
    parts_.answer(
        waiter.request, Outcome::kUnavailable,
        "the put could not be decided in time, and stored nothing: " + why_undecided(last));
  }
}

std::string PutClaims::why_undecided(const Verdict& last) const {
  if (last.is_granted() || !directory_.has_leader()) return directory_.why_no_leader();
  if (last.kind == Verdict::Kind::kBusy) return "another write of it has not ended; try again";
  if (last.node == directory::kNoNode)
    return "the directory has not heard from all nodes yet; try again";
  const std::string node = std::to_string(last.node);
  return "node " + node +
         " may have the object and is silent; try again after node_loss_timeout_s, start that "
         "node, or remove it with `objctl forget " +
         node + "`";
}

}  // namespace obj
