// SPDX-License-Identifier: Apache-2.0
#include "node/members/membership.hh"

#include <algorithm>
#include <string>
#include <utility>
#include <variant>

#include "base/fields.hh"
#include "base/log.hh"
#include "node/write/object_deleter.hh"

namespace obj {

namespace membership = directory::membership;

Membership::Membership(NodeParts& parts, directory::DirectoryClient& directory,
                       UnconfirmedPolicy policy, Events events)
    : parts_(parts),
      directory_(directory),
      events_(std::move(events)),
      timer_(parts.timers, [this](uint64_t now_ns) { step(now_ns); }),
      inherited_(parts.journal, *parts.tombstones, parts.self.node),
      review_(parts, timer_, std::bind_front(&Membership::confirm, this, false)),
      had_records_(has_hidden_copies() || parts.store.table().first_unused() > 0),
      holds_inventory_(review_.is_starting()) {
  review_.set_policy(policy);
  directory_.listen(directory::Topic::kMembers, *this);
  directory_.hold_inventory(holds_inventory_);
  if (parts.journal == nullptr) return;
  for (const JournalEntry& entry : parts.journal->load(JournalTable::kMembership)) {
    record_ = decode_record<Record>(entry.value).value_or(Record());
  }
  directory_.set_mark(record_.mark);
  const bool goes_on = !record_.is_handover || parts.store.table().first_unused() > 0;
  if (record_.life != 0 && goes_on) life_ = record_.life;
  if (record_.storage_life == 0) record_.storage_life = parts.self.incarnation;
  save_life(0, false);
  parts.store.clock().observe(record_.unconfirmed_from);
}

void Membership::step(uint64_t now_ns) {
  parts_.saved_clock.save(parts_.store.clock());
  review_.step(now_ns);
  if (!directory_.has_leader()) stage_ = Stage::kAway;
  if (holds_inventory_ && directory_.connected()) {
    hold_until_ns_ = std::min(hold_until_ns_, now_ns + kHoldInventoryNs);
  }
  const bool is_reviewed = stage_ == Stage::kReviewing && review_.is_ready();
  if (holds_inventory_ && (!review_.is_starting() || now_ns >= hold_until_ns_ || is_reviewed)) {
    holds_inventory_ = false;
    directory_.hold_inventory(false);
  }
  if (is_reviewed) {
    stage_ = Stage::kListing;
    directory_.report_to_leader();
  }
  is_reviewed ? send_ready() : tell_hidden_copies();
  if (stage_ >= Stage::kListing) renew_if_due(now_ns);
  if (now_ns >= save_mark_ns()) save(record_.store, record_.unconfirmed_from);
  timer_.fire_by(std::min(holds_inventory_ ? hold_until_ns_ : kForeverNs, save_mark_ns()));
}

void Membership::send(const membership::ToLeader& message) {
  directory_.send_to_leader(directory::Topic::kMembers, encode_message(message).bytes());
}

bool Membership::on_topic_message(size_t /*directory*/, std::span<const std::byte> message) {
  const auto batch = decode_batch<membership::ToNode>(message);
  if (!batch) return false;
  for (const membership::ToNode& each : *batch) {
    std::visit([this](const auto& decoded) { this->take(decoded); }, each);
  }
  timer_.wake();
  return true;
}

// ---- joining ------------------------------------------------------------------------------------

void Membership::on_directory_queried(size_t /*directory*/) {
  stage_ = Stage::kAway;
  timer_.wake();
  if (!directory_.has_leader() || is_stopping_) return;
  stage_ = Stage::kGreeting;
  pages_sent_ = 0;
  greet();
}

void Membership::greet() {
  if (pages_sent_ < inherited_.pages()) return send(inherited_.page(pages_sent_++));
  send(membership::Hello{.store = record_.store,
                         .has_records = had_records_ && !was_admitted_,
                         .has_standby = directory_.replicas().size() > 1,
                         .mark = directory_.mark(),
                         .has_storage = parts_.storage != nullptr,
                         .was_admitted = was_admitted_,
                         .life = life_,
                         .storage_life = record_.storage_life});
}

void Membership::take(const membership::More& /*more*/) {
  if (stage_ == Stage::kGreeting) greet();
}

void Membership::take(const membership::Welcome& welcome) {
  if (stage_ != Stage::kGreeting) return;
  stage_ = Stage::kOwing;
  started_ = welcome.clock - std::min(welcome.clock, parts_.store.clock().now_ns() - started_ns_);
  directory_.forget_absences();
  asked_.for_each([this](uint64_t /*tag*/, const Question& question) { send(question.message); });
  events_.on_welcome();
}

void Membership::take(const membership::Absence& absence) {
  directory_.set_absent(absence.node, absence.is_absent);
  if (!absence.is_absent) events_.on_restarting(absence.node, false);
}

void Membership::take(const membership::Proceed& proceed) {
  const std::optional<directory::Epoch> epoch = directory_.epoch();
  if (stage_ != Stage::kOwing || !epoch) return;
  stage_ = Stage::kReviewing;
  if (record_.store != 0 && record_.store != epoch->store) {
    log::warn("decision_store_changed",
              {{"note", "the leader has forgotten which deletes absent nodes have missed"},
               {"mend", "give the directory a state_directory that lasts, or keep etcd's data"}});
  }
  save(epoch->store, record_.unconfirmed_from);
  directory::Doubt doubt = inherited_.is_doubted() ? directory::Doubt::kAll : proceed.doubt;
  // A new process has pulled without knowing who is absent. If it had no records, it holds nothing
  // else.
  if (!was_admitted_ && (!had_records_ || doubt == directory::Doubt::kNone)) {
    doubt = directory::Doubt::kPulledCopies;
  }
  review_.on_heard(doubt);
}

bool Membership::has_hidden_copies() const {
  return review_.withheld() > 0 || parts_.tombstones->is_storage_behind();
}

void Membership::send_ready() {
  told_hidden_ = has_hidden_copies();
  const bool has_dropped = std::exchange(told_dropped_, review_.dropped()) != review_.dropped();
  const ByteWriter ready =
      encode_message(membership::ToLeader(membership::Ready{told_hidden_, has_dropped}));
  // The leader must not wait for the reports to hear that it lacks some.
  if (told_hidden_ && stage_ == Stage::kAdmitted) {
    directory_.send_to_leader(directory::Topic::kMembers, ready.bytes());
  }
  events_.on_listed();
  directory_.send_after_reports(directory::Topic::kMembers, ready.bytes());
}

void Membership::take(const membership::Admitted& /*admitted*/) {
  if (stage_ != Stage::kListing) return;
  stage_ = Stage::kAdmitted;
  was_admitted_ = true;
  save(record_.store, 0);
  inherited_.erase();
  renew();
  events_.on_admitted();
}

void Membership::take(const membership::Owed& owed) { owed_removals_ = owed.removals; }

// ---- the lease ----------------------------------------------------------------------------------

void Membership::allow_stale_reads(bool is_allowed) {
  parts_.own_lease.set_required(!is_allowed);
  directory_.set_locates_by_standby(is_allowed);
}

// A heartbeat wakes the node shortly before or after that time. A step of the wall clock ends a
// lease early.
void Membership::renew_if_due(uint64_t now_ns) {
  constexpr uint64_t kWithoutLeaseNs = 100'000'000;
  const uint64_t every_ns = parts_.own_lease.runs(now_ns) ? renew_every_ns_ : kWithoutLeaseNs;
  if (now_ns >= renewed_ns_ + every_ns - (every_ns / 8)) renew();
  timer_.fire_by(renewed_ns_ + every_ns + (every_ns / 8));
}

void Membership::renew() {
  renewed_ns_ = parts_.store.clock().now_ns();
  send(membership::Renew{parts_.own_lease.now(renewed_ns_)});
}

void Membership::take(const membership::Renewed& renewed) {
  if (stage_ < Stage::kListing) return;
  parts_.own_lease.extend(renewed.sent, renewed.lease_ms);
  renew_every_ns_ = std::min(to_ns(renewed.lease_ms) / 10, kRenewEveryNsMax);
}

// ---- the journal --------------------------------------------------------------------------------

// A delete that was decided since this process started is newer than all those puts.
directory::Tombstone Membership::narrow(directory::Tombstone tombstone) const {
  if (record_.unconfirmed_from != 0 && !tombstone.names_put() && tombstone.version < started_)
    tombstone.version = std::min(tombstone.version, record_.unconfirmed_from - 1);
  return tombstone;
}

uint64_t Membership::save_mark_ns() const {
  return record_.mark == directory_.mark() ? kForeverNs : saved_ns_ + kMarkPauseNs;
}

void Membership::save(uint64_t store, Version unconfirmed_from) {
  const Record record{store,        unconfirmed_from,    directory_.mark(),   record_.drain,
                      record_.life, record_.is_handover, record_.storage_life};
  if (std::exchange(record_, record) == record || parts_.journal == nullptr) return;
  saved_ns_ = parts_.store.clock().now_ns();
  parts_.journal->put(JournalTable::kMembership, {}, encode_record(record).bytes());
}

void Membership::save_life(uint64_t life, bool is_handover) {
  record_.life = life;
  record_.is_handover = is_handover;
  if (parts_.journal == nullptr) return;
  parts_.journal->put(JournalTable::kMembership, {}, encode_record(record_).bytes());
}

// ---- going --------------------------------------------------------------------------------------

// A node is often drained because its disk fails, so a journal that hangs must not hold that up.
void Membership::save_drain(Drain drain) {
  constexpr uint64_t kSyncNsMax = 1'000'000'000;
  if (std::exchange(record_.drain, drain) == drain || parts_.journal == nullptr) return;
  parts_.journal->put(JournalTable::kMembership, {}, encode_record(record_).bytes());
  saving_drain_until_ns_ = timer_.now_ns() + kSyncNsMax;
  parts_.journal->sync(
      [this](const Result<void>&, const std::string&) { saving_drain_until_ns_ = 0; });
}

void Membership::say_goodbye(bool is_leaving, bool has_lost) {
  save_drain(Drain::kOff);
  is_stopping_ = true;
  parts_.own_lease.set_end({});
  parts_.store.close_to_readers();
  save(record_.store, record_.unconfirmed_from);  // with the last mark
  if (!has_lost) save_life(life_, false);
  is_leaving_ = is_leaving;
  awaits_left_ = is_leaving || is_welcome();
  send(membership::Goodbye{is_leaving});
  stage_ = Stage::kAway;
  timer_.wake();
}

void Membership::announce_restart() {
  is_announcing_ = is_welcome();
  if (!is_announcing_) return;
  // Behind the reports, since the leader answers for this node's objects during the restart.
  const membership::ToLeader restarting = membership::Restarting{parts_.self.node};
  directory_.send_after_reports(directory::Topic::kMembers, encode_message(restarting).bytes());
}

void Membership::take(const membership::Restarting& restarting) {
  if (restarting.node != parts_.self.node) return events_.on_restarting(restarting.node, true);
  is_announcing_ = false;
}

void Membership::prepare_handover() {
  save(record_.store, record_.unconfirmed_from);
  save_life(life_, parts_.store.table().first_unused() > 0);  // else a failed one loses nothing
}

void Membership::take(const membership::Left& /*left*/) { awaits_left_ = false; }

// ---- questions ----------------------------------------------------------------------------------

// REQUIRES: the message has the cookie asked_.next_tag().
void Membership::ask(const membership::ToLeader& message, uint64_t now_ns,
                     std::function<void(const membership::ToNode*)> done) {
  asked_.add({message, std::move(done)}, now_ns + kAnswerNs);
  if (is_welcome()) send(message);
}

template <class Answer>
void Membership::take(const Answer& answer) {
  const membership::ToNode message = answer;
  if (asked_.find(answer.cookie) != nullptr) asked_.take(answer.cookie).done(&message);
}

void Membership::confirm(bool is_stopping, std::vector<directory::PutName> puts,
                         ReturnReview::Confirmed done) {
  const size_t count = puts.size();
  ask(membership::Confirm{asked_.next_tag(), std::move(puts), is_stopping}, timer_.now_ns(),
      [count, done = std::move(done)](const membership::ToNode* message) {
        const auto* const answer = std::get_if<membership::Confirmed>(message);
        done(answer != nullptr && answer->answers.size() == count ? &answer->answers : nullptr);
      });
}

void Membership::forget(directory::NodeId node, uint64_t now_ns, DoneCallback done) {
  auto tell = [this, node, done = std::move(done)](const membership::ToNode* message) {
    const auto fail = [&](ErrorCode code, const std::string& why) {
      done(std::unexpected(Error{code, 0, "forget"}), why);
    };
    const std::string name = "node " + std::to_string(node);
    const auto* const answer = std::get_if<membership::Forgotten>(message);
    if (answer == nullptr) return fail(ErrorCode::kTimeout, directory_.why_no_leader());
    using enum membership::Forgotten::Outcome;
    switch (answer->outcome) {
      case kDone: return done({}, "");
      case kUnknown:
        return fail(ErrorCode::kNotFound, name + " is no member: `objctl nodes` lists them");
      case kAlive:
        return fail(ErrorCode::kExists, name + " is alive: drain it and stop it, and it leaves");
      case kNotStored:
        return fail(ErrorCode::kSystem,
                    "the directory cannot store that: check its state_directory and its log");
    }
  };
  ask(membership::Forget{asked_.next_tag(), node}, now_ns, std::move(tell));
}

}  // namespace obj
