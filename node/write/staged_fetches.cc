// SPDX-License-Identifier: Apache-2.0
#include "node/write/staged_fetches.hh"

#include <algorithm>
#include <utility>

#include "node/get/pull_driver.hh"

namespace obj {

using replication::Reply;

StagedFetches::StagedFetches(NodeParts& parts, PullDriver& driver, OnEnded on_ended)
    : parts_(parts), driver_(driver), on_ended_(std::move(on_ended)) {
  driver_.peers().attach_staged(*this);
}

void StagedFetches::start(const directory::writes::Stage& order) {
  const auto& [put, location] = order.source;
  const ObjectShape shape = shape_of(put);
  const CreateSpec spec{.id = order.id,
                        .data_bytes = put.data_bytes,
                        .metadata_bytes = put.metadata_bytes,
                        .creator = kStagedSession,
                        .role = CopyRole::kSecondary,
                        .origin = put.origin,
                        .version = put.version,
                        .attributes = put.attributes};
  const directory::Copy& copy = location.copy;
  const Source source{
      location.node,   copy.slot, copy.generation, copy.offset, shape.transfer_bytes,
      SourceUse::kAny, true};
  const uint64_t now_ns = parts_.store.clock().now_ns();
  fetches_.emplace(++last_fetch_,
                   Fetch{{order.id, put.version}, shape, source, PullClass::kWait, now_ns});
  const auto outcome = parts_.admission.submit(spec, {this, last_fetch_}, now_ns, kForeverNs);
  outcome ? on_admission(*outcome, now_ns) : parts_.admission.wake();
  timer_.wake();
}

void StagedFetches::cancel(const directory::PutName& put) {
  for (auto& [number, fetch] : fetches_) {
    if (fetch.put != put || std::exchange(fetch.is_cancelled, true)) continue;
    stop(number, fetch, Reply::kFailed);
  }
}

// ---- what happened ------------------------------------------------------------------------------

void StagedFetches::on_admission(const CreateOutcome& outcome, uint64_t now_ns) {
  Fetch& fetch = fetches_.at(outcome.ticket.tag);
  if (outcome.result) fetch.room = *outcome.result;
  if (!outcome.result) fetch.end = Reply::kNoRoom;
  fetch.progress_ns = now_ns;
  timer_.wake();
}

StagedFetches::Fetch& StagedFetches::take_post(ReadCookie cookie) {
  Fetch& fetch = fetches_.at(posts_.extract(cookie).mapped().fetch);
  fetch.posts--;
  fetch.progress_ns = timer_.now_ns();
  timer_.wake();
  return fetch;
}

void StagedFetches::on_read_ended(ReadCookie cookie, const Result<ReadProof>& result, ReadVia via) {
  const uint32_t size_bytes = posts_.at(cookie).size_bytes;
  Fetch& fetch = take_post(cookie);
  if (!result) return on_fault(fetch, result.error());
  driver_.peers().on_delivered(fetch.source.node, via, size_bytes);
  fetch.is_verified = fetch.is_verified && is_proven(result);
}

// No read was in flight when the check was posted.
void StagedFetches::on_check_done(ReadCookie cookie, const Result<SlotSighting>& result) {
  Fetch& fetch = take_post(cookie);
  if (!result) return on_fault(fetch, result.error());
  const auto check = check_copy(fetch.source, *result, fetch.put.id, fetch.shape);
  if (!check) return on_fault(fetch, check.error());
  fetch.is_verified = true;
}

void StagedFetches::on_fault(Fetch& fetch, const Error& error) {
  if (fetch.end || std::exchange(fetch.must_repeat, true)) return;
  const ReadFault fault = fault_of(error, fetch.source.is_record());
  if (fault == ReadFault::kVerifying) return;
  fetch.last_fault = error;
  driver_.peers().on_failed(fetch.source.node, error, timer_.now_ns());
  fetch.resume_ns = timer_.now_ns() + kCheckEveryNs;
  if (fault <= ReadFault::kMoved || ++fetch.faults == kFaultsMax) fetch.end = Reply::kFailed;
}

// ---- steps --------------------------------------------------------------------------------------

void StagedFetches::step(uint64_t now_ns) {
  for (auto next = fetches_.begin(); next != fetches_.end();) {
    auto& [number, fetch] = *next++;
    if (!fetch.end) advance(number, fetch, now_ns);
    if (fetch.end && fetch.posts == 0) finish(fetches_.extract(number).mapped());
  }
  if (!fetches_.empty()) timer_.fire_by(now_ns + kCheckEveryNs);
}

void StagedFetches::advance(uint64_t number, Fetch& fetch, uint64_t now_ns) {
  if (!fetch.room) {
    if (parts_.store.ledger().being_spilled.objects > 0) fetch.progress_ns = now_ns;
    if (now_ns >= fetch.progress_ns + kMemoryNs) stop(number, fetch, Reply::kNoRoom);
    return;
  }
  if (fetch.posts == 0) fetch.progress_ns = now_ns;
  fetch.progress_ns = driver_.peers().failed_paths().quiet_since_ns(
      fetch.source.node.node, fetch.source.is_record(), fetch.progress_ns);
  if (now_ns >= fetch.progress_ns + options_.pull_timeout_ns())
    return stop(number, fetch, Reply::kFailed);
  if (now_ns < fetch.resume_ns) return timer_.fire_by(fetch.resume_ns);
  if (fetch.must_repeat) {
    if (fetch.posts > 0) return;
    fetch.posted_bytes = 0;
    fetch.must_repeat = false;
    fetch.is_verified = true;
  }
  // Like a range, it does not wait for what pulls have taken since its last turn.
  ReadScheduler& scheduler = driver_.manager().scheduler();
  while (fetch.posts < kPostsMax && fetch.posted_bytes < fetch.shape.transfer_bytes) {
    const uint64_t turn_ns = std::min(paid_at_ns_, scheduler.ready_at_ns(fetch.pull_class));
    if (turn_ns > now_ns) return timer_.fire_by(turn_ns);
    const auto size_bytes = static_cast<uint32_t>(std::min<uint64_t>(
        options_.object_chunk_size, fetch.shape.transfer_bytes - fetch.posted_bytes));
    scheduler.charge(fetch.pull_class, size_bytes, now_ns);
    paid_at_ns_ = scheduler.ready_at_ns(fetch.pull_class);
    post(number, fetch, size_bytes);
  }
  if (fetch.posts > 0) return;
  if (!fetch.is_verified) return post(number, fetch, 0);
  fetch.end = Reply::kDone;
}

void StagedFetches::post(uint64_t number, Fetch& fetch, uint32_t size_bytes) {
  const ReadCookie cookie = PeerTable::cookie_for(PeerTable::Reader::kStaged, ++last_post_);
  const RemoteCopy copy = remote_copy(fetch.put.id, fetch.source);
  const uint64_t offset = std::exchange(fetch.posted_bytes, fetch.posted_bytes + size_bytes);
  posts_[cookie] = {number, size_bytes};
  fetch.posts++;
  if (size_bytes == 0) return driver_.peers().post(CheckOrder{cookie, copy});
  driver_.peers().post(ReadOrder{.cookie = cookie,
                                 .copy = copy,
                                 .object_offset = offset,
                                 .size_bytes = size_bytes,
                                 .destination = parts_.arena.data() + fetch.room->offset + offset,
                                 .is_part = size_bytes < fetch.shape.transfer_bytes,
                                 .data_bytes = fetch.shape.data_bytes,
                                 .metadata_bytes = fetch.shape.metadata_bytes});
}

// Its memory belongs to the transport until all its posts have completed.
void StagedFetches::stop(uint64_t number, Fetch& fetch, Reply reply) {
  fetch.end = reply;
  parts_.admission.cancel({this, number});
  for (const auto& [cookie, each] : std::map(posts_)) {
    if (each.fetch == number) driver_.peers().cancel(fetch.source.node, cookie);
  }
  timer_.wake();
}

void StagedFetches::finish(const Fetch& fetch) {
  if (fetch.end == Reply::kDone) {
    parts_.staged.add(fetch.room->ref, fetch.put.version, fetch.shape.origin);
  } else if (fetch.room) {
    (void)parts_.store.abort(fetch.room->ref, kStagedSession);
    parts_.admission.wake();
  }
  if (fetch.is_cancelled) return;
  const PullFailure failure{.error = fetch.last_fault, .node = fetch.source.node};
  on_ended_(fetch.put, *fetch.end, fetch.end == Reply::kFailed ? to_text(failure) : "");
}

}  // namespace obj
