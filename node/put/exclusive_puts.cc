// SPDX-License-Identifier: Apache-2.0
#include "node/put/exclusive_puts.hh"

#include <algorithm>
#include <string>

#include "directory/client/directory_client.hh"

namespace obj {

using directory::wire::ClaimMessage;

namespace {

std::string why_undecided(const PutClaim& put, const ClaimMessage& answer,
                          const directory::DirectoryClient& directory) {
  const std::string what = std::string(put.is_replacing ? "the replace" : "the exclusive put") +
                           " could not be decided in time, and stored nothing: ";
  if (answer.kind != ClaimMessage::Kind::kRetry || !directory.has_leader()) {
    return what + directory.why_no_leader();
  }
  if (answer.node == directory::kNoNode) {
    return what + "the directory has not heard from all nodes yet; try again";
  }
  return what + "node " + std::to_string(answer.node) +
         (put.is_replacing ? " is replacing it, or" : "") +
         " may have the object and is silent; try again after node_loss_timeout_s";
}

}  // namespace

void ExclusivePuts::claim(const PutClaim& put, uint64_t deadline_ns, uint64_t now_ns,
                          ClaimCallback done) {
  pending_.add({.put = put, .done = std::move(done)},
               std::max(deadline_ns, now_ns + directory::kQueryTimeoutNs), 0);
}

// It has no deadline, since the put stands once its client has waited long enough.
void ExclusivePuts::supersede(const directory::PutName& put, directory::NodeId lost,
                              const std::function<void()>& done) {
  const auto tell = [done](const ClaimAnswer& /*answer*/) {
    done();
    return Version{0};
  };
  pending_.add({.put = {.id = put.id, .if_version = put.version}, .done = tell, .lost = lost},
               kForeverNs, 0);
}

// No put has this version, so the leader grants nothing. It answers with the version of the object,
// once no replace is open and no silent node may have a newer put.
void ExclusivePuts::check_floor(const ObjectId& id, Version floor) {
  constexpr Version kImpossible = VersionClock::kObservedMax * 2;
  if (pending_.any_of([&](const Pending& each) { return each.floor && each.put.id == id; })) {
    return;
  }
  pending_.add({.put = {.id = id, .is_replacing = true, .if_version = kImpossible},
                .done = nullptr,
                .floor = floor},
               pending_.now_ns() + directory::kQueryTimeoutNs, 0);
}

// decide() acts on the answer, because only it knows the time.
bool ExclusivePuts::on_topic_message(size_t /*directory*/, std::span<const std::byte> message) {
  const auto answer = decode_record<ClaimMessage>(message);
  if (!answer || answer->kind < ClaimMessage::Kind::kGranted) return false;
  if (pending_.find(answer->number) == nullptr) return true;
  Pending& pending = pending_.at(answer->number);
  pending.answer = *answer;
  const bool is_decided = answer->kind != ClaimMessage::Kind::kRetry;
  pending_.set_due(answer->number, is_decided ? 0 : pending.asked_ns + pending.pause_ns);
  pending.pause_ns = std::min(2 * pending.pause_ns, kRetryLastNs);
  return true;
}

void ExclusivePuts::decide(uint64_t cookie, bool is_late) {
  const Pending& pending = pending_.at(cookie);
  const ClaimMessage& answer = pending.answer;
  const bool is_granted = answer.kind == ClaimMessage::Kind::kGranted && answer.number == cookie;
  if (pending.is_second_step()) {
    return is_granted ? finish(cookie, {}, "") : ask(pending_.retag(cookie));
  }
  // The next leader does not know of the grant, and waits only for the reports of sealed objects.
  const bool is_current =
      pending_.now_ns() - pending.asked_ns < kGrantNs && pending.epoch == directory_.epoch();
  // A delete spares the later puts of its own node, so it comes first. The leader holds it up for
  // as long as a comparison has the claim.
  const bool compares = pending.put.if_version.value_or(0) != 0;
  const bool follows_delete =
      (compares || pending.put.is_staged) && directory_.is_deleting(pending.put.id);
  if (is_granted && compares && follows_delete) end_claim(pending.put.id, 0, false);
  if (is_granted && is_current && !follows_delete) return finish(cookie, {}, "");
  if (is_granted && follows_delete && !is_late) {
    pending_.at(cookie).answer = {};
    return pending_.set_due(cookie, pending_.now_ns() + kRetryLastNs);
  }
  if (answer.kind == ClaimMessage::Kind::kTaken) {
    return finish(cookie, std::unexpected(Error{ErrorCode::kExists, 0, "exclusive put"}),
                  answer.version
                      ? mismatch_text(*answer.version, pending.put.if_version.value_or(0))
                      : "node " + std::to_string(answer.node) + " has an object with this id");
  }
  if (answer.kind == ClaimMessage::Kind::kNotOwner) {
    return finish(cookie, std::unexpected(refusal_for(answer.owner)), "");
  }
  if (!is_late) return ask(pending_.retag(cookie));
  finish(cookie, std::unexpected(Error{ErrorCode::kTimeout, 0, "exclusive put"}),
         why_undecided(pending.put, answer, directory_));
}

// Each request has a cookie of its own, so that the age of a grant is known. One that gets no
// answer is repeated, which also covers a new connection or another directory.
void ExclusivePuts::ask(uint64_t cookie) {
  Pending& pending = pending_.at(cookie);
  pending.asked_ns = pending_.now_ns();
  pending.epoch = directory_.epoch();
  const ClaimMessage request{.id = pending.put.id,
                             .number = cookie,
                             .node = pending.lost,
                             .is_replacing = pending.put.is_replacing,
                             .version = pending.put.if_version,
                             .access = pending.put.access};
  const bool is_sent =
      directory_.send_to_leader(directory::Topic::kClaims, encode_record(request).bytes());
  pending_.set_due(cookie, pending_.now_ns() + (is_sent ? kGrantNs : kRetryLastNs));
}

void ExclusivePuts::finish(uint64_t cookie, const Result<void>& result, const std::string& why) {
  const Pending pending = pending_.take(cookie);
  if (pending.floor) {
    if (pending.answer.kind != ClaimMessage::Kind::kTaken) return;
    return floors_.on_shown(pending.put.id, *pending.floor, pending.answer.version.value_or(0));
  }
  const ClaimMessage& last = pending.answer;
  const bool is_taken = last.kind == ClaimMessage::Kind::kTaken;
  const ClaimAnswer answer{
      .grant = result,
      .why = why,
      .lost = result && !pending.put.is_replacing ? last.node : directory::kNoNode,
      .shown = is_taken ? last.version.value_or(0) : 0,
      .is_replaced = last.is_replaced,
      .shows_replace = last.shows_replace,
      .origins = last.origins};
  const Version taken = pending.done(answer);
  if (pending.is_second_step()) return;  // it has got no claim
  // A put that was deleted while it waited may have a successor, whose claim this must not end.
  const bool is_claimed_again = taken == 0 && pending_.any_of([&](const Pending& other) {
    return other.put.id == pending.put.id && !other.is_second_step() && !other.floor;
  });
  if (is_taken || is_claimed_again) return;
  // The report of the put and the request to remove the older ones follow in this turn.
  if (taken != 0 && pending.put.is_replacing && !pending.put.is_staged)
    directory_.bundle_until_flush();
  end_claim(pending.put.id, taken, taken != 0 && answer.lost != directory::kNoNode);
}

// `taken` is the version that the put has taken, or 0.
void ExclusivePuts::end_claim(const ObjectId& id, Version taken, bool has_second_step) {
  ClaimMessage done{.kind = ClaimMessage::Kind::kDone, .id = id, .number = taken};
  if (has_second_step) done.version = 0;
  directory_.send_to_leader(directory::Topic::kClaims, encode_record(done).bytes());
}

}  // namespace obj
