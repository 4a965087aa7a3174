// SPDX-License-Identifier: Apache-2.0
#include "node/put/replace_claims.hh"

#include <algorithm>
#include <string>

#include "directory/client/directory_client.hh"
#include "node/get/loss_watch.hh"

namespace obj {

using directory::wire::ClaimMessage;

namespace {

std::string why_undecided(const ClaimMessage& answer, const directory::DirectoryClient& directory) {
  const std::string what = "the replace could not be decided in time, and stored nothing: ";
  if (answer.kind != ClaimMessage::Kind::kRetry || !directory.has_leader()) {
    return what + directory.why_no_leader();
  }
  if (answer.node == directory::kNoNode) {
    return what + "the directory has not heard from all nodes yet; try again";
  }
  return what + "node " + std::to_string(answer.node) +
         " is writing it, or may have the object and is silent; try again after "
         "node_loss_timeout_s";
}

}  // namespace

void ReplaceClaims::claim(const PutClaim& put, uint64_t deadline_ns, uint64_t now_ns,
                          ClaimCallback done) {
  pending_.add({.put = put, .done = std::move(done)},
               std::max(deadline_ns, now_ns + directory::kQueryTimeoutNs), 0);
}

// No put has this version, so the leader grants nothing. It answers with the version of the object,
// once no replace is open and no silent node may have a newer put.
void ReplaceClaims::check_floor(const ObjectId& id, Version floor) {
  constexpr Version kImpossible = VersionClock::kObservedMax * 2;
  if (pending_.any_of([&](const Pending& each) { return each.floor && each.put.id == id; })) {
    return;
  }
  pending_.add({.put = {.id = id, .if_version = kImpossible}, .done = nullptr, .floor = floor},
               pending_.now_ns() + directory::kQueryTimeoutNs, 0);
}

// decide() acts on the answer, because only it knows the time.
bool ReplaceClaims::on_topic_message(size_t /*directory*/, std::span<const std::byte> message) {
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

void ReplaceClaims::decide(uint64_t cookie, bool is_late) {
  const Pending& pending = pending_.at(cookie);
  const ClaimMessage& answer = pending.answer;
  const bool is_granted = answer.kind == ClaimMessage::Kind::kGranted && answer.number == cookie;
  // The next leader does not know of the grant, and waits only for the reports of sealed objects.
  const bool is_current =
      pending_.now_ns() - pending.asked_ns < kGrantNs && pending.epoch == directory_.epoch();
  // A delete spares the later puts of its own node, so it comes first. The leader holds it up for
  // as long as a comparison has the claim.
  const bool compares = pending.put.if_version.value_or(0) != 0;
  const bool follows_delete =
      (compares || pending.put.is_staged) && directory_.is_deleting(pending.put.id);
  if (is_granted && compares && follows_delete) end_claim(pending.put.id, 0);
  if (is_granted && is_current && !follows_delete) return finish(cookie, {}, "");
  if (is_granted && follows_delete && !is_late) {
    pending_.at(cookie).answer = {};
    return pending_.set_due(cookie, pending_.now_ns() + kRetryLastNs);
  }
  if (answer.kind == ClaimMessage::Kind::kTaken) {
    return finish(cookie, std::unexpected(Error{ErrorCode::kExists, 0, "replace"}),
                  mismatch_text(answer.version.value_or(0), pending.put.if_version.value_or(0)));
  }
  if (answer.kind == ClaimMessage::Kind::kLost) {
    return finish(cookie, std::unexpected(Error{ErrorCode::kNotFound, 0, "replace"}),
                  explain_absence(directory::LookupStatus::kLost, answer.node));
  }
  if (answer.kind == ClaimMessage::Kind::kNotOwner) {
    return finish(cookie, std::unexpected(refusal_for(answer.owner)), "");
  }
  if (!is_late) return ask(pending_.retag(cookie));
  finish(cookie, std::unexpected(Error{ErrorCode::kTimeout, 0, "replace"}),
         why_undecided(answer, directory_));
}

// Each request has a cookie of its own, so that the age of a grant is known. One that gets no
// answer is repeated, which also covers a new connection or another directory.
void ReplaceClaims::ask(uint64_t cookie) {
  Pending& pending = pending_.at(cookie);
  pending.asked_ns = pending_.now_ns();
  pending.epoch = directory_.epoch();
  const ClaimMessage request{.id = pending.put.id,
                             .number = cookie,
                             .version = pending.put.if_version,
                             .access = pending.put.access};
  const bool is_sent =
      directory_.send_to_leader(directory::Topic::kClaims, encode_record(request).bytes());
  pending_.set_due(cookie, pending_.now_ns() + (is_sent ? kGrantNs : kRetryLastNs));
}

void ReplaceClaims::finish(uint64_t cookie, const Result<void>& result, const std::string& why) {
  const Pending pending = pending_.take(cookie);
  if (pending.floor) {
    const ClaimMessage::Kind kind = pending.answer.kind;
    if (kind != ClaimMessage::Kind::kTaken && kind != ClaimMessage::Kind::kLost) return;
    return floors_.on_shown(pending.put.id, *pending.floor, pending.answer.version.value_or(0));
  }
  const ClaimMessage& last = pending.answer;
  const bool is_taken = last.kind == ClaimMessage::Kind::kTaken;
  const ClaimAnswer answer{.grant = result,
                           .why = why,
                           .shown = is_taken ? last.version.value_or(0) : 0,
                           .is_replaced = last.is_replaced,
                           .origins = last.origins};
  const Version taken = pending.done(answer);
  // A put that was deleted while it waited may have a successor, whose claim this must not end.
  const bool is_claimed_again = taken == 0 && pending_.any_of([&](const Pending& other) {
    return other.put.id == pending.put.id && !other.floor;
  });
  if (is_taken || is_claimed_again) return;
  // The report of the put and the request to remove the older ones follow in this turn.
  if (taken != 0 && !pending.put.is_staged) directory_.bundle_until_flush();
  end_claim(pending.put.id, taken);
}

// `taken` is the version that the put has taken, or 0.
void ReplaceClaims::end_claim(const ObjectId& id, Version taken) {
  const ClaimMessage done{.kind = ClaimMessage::Kind::kDone, .id = id, .number = taken};
  directory_.send_to_leader(directory::Topic::kClaims, encode_record(done).bytes());
}

}  // namespace obj
