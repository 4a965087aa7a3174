// SPDX-License-Identifier: Apache-2.0
#include "fabric/pull/pull_runner.hh"

#include <algorithm>
#include <memory>

#include "base/check.hh"
#include "base/containers/seeded_id_hash.hh"
#include "fabric/pull/source_order.hh"

namespace obj {

namespace {

const char* what_it_waits_for(const Pull& pull) {
  switch (pull.state()) {
    case Pull::State::kWaiting:
      return pull.has_live_source() && !pull.is_parked() ? "memory" : "source";
    case Pull::State::kReading: return pull.has_live_source() ? "bytes" : "source";
    case Pull::State::kDraining: return "drain";
    case Pull::State::kSealed:
    case Pull::State::kFailed:
    case Pull::State::kCancelled: break;
  }
  return "check";
}

PullOptions for_prefetches(PullOptions options) {
  options.object_chunk_size = ReadScheduler::prefetch_read_bytes(options);
  options.check_every_chunks *= ReadScheduler::kPrefetchReadsAChunk;  // after as many bytes
  return options;
}

}  // namespace

RunningPull& RunningPulls::add(WantedObject& object) {
  if (free_.empty()) {
    OBJ_CHECK(slots_.size() < kPullsMax);  // the last slots name reads without a pull
    free_.push_back(static_cast<uint32_t>(slots_.size()));
    slots_.push_back({0, std::make_unique<RunningPull>(timers_, on_due_)});
  }
  const uint32_t slot = free_.back();
  free_.pop_back();
  RunningPull& running = *slots_[slot].running;
  running.key = slots_[slot].generation << kPullSlotBits | slot;
  running.object = &object;
  running.shape = *object.record.shape;
  running.posted_ns = kForeverNs;
  return running;
}

void RunningPulls::remove(RunningPull& running) {
  const uint32_t slot = slot_of_pull(running.key);
  if (running.pull != nullptr) {
    running.pull.reset();
    running.flows.clear();
    running.timer.cancel();
  }
  running.key = kNoPull;
  slots_[slot].generation++;
  free_.push_back(slot);
}

PullRunner::PullRunner(const PullOptions& options, PullListener& listener,
                       std::vector<PullAction>& actions, uint64_t seed)
    : options_(options),
      prefetch_options_(for_prefetches(options)),
      jitter_(seed),
      choice_seed_(jitter_.next()),
      listener_(listener),
      actions_(actions),
      scheduler_(options),
      failed_paths_(choice_seed_),
      single_ns_(uint64_t{std::clamp(options.pull_timeout_ms, 1U, std::max(1U, options.stall_ms))} *
                 1'000'000 / 4) {}

PullRunner::~PullRunner() {
  running_.for_each([this](RunningPull& running) {
    for (auto& flow : running.flows) scheduler_.withdraw(*flow);
  });
}

// ---- answers ------------------------------------------------------------------------------------

// Null if the pull has ended meanwhile: its Release is on its way to the driver.
RunningPull* PullRunner::waiting(PullKey key) const {
  RunningPull* const found = running_.find(key);
  if (found == nullptr || found->pull == nullptr) return found;
  return found->pull->state() == Pull::State::kWaiting ? found : nullptr;
}

bool PullRunner::on_granted(PullKey key, uint64_t destination_offset, uint64_t now_ns) {
  RunningPull* const granted = waiting(key);
  if (granted == nullptr) return false;
  granted->destination_offset = destination_offset;
  granted->object->timeline.first_read_ns = kForeverNs;
  if (granted->pull == nullptr && post_single(*granted, now_ns)) return true;
  expand(*granted, now_ns).on_granted(now_ns, actions_);
  after_event(*granted, now_ns);
  return false;
}

void PullRunner::on_refused(PullKey key, const Error& error, uint64_t now_ns) {
  RunningPull* const refused = waiting(key);
  if (refused == nullptr) return;
  expand(*refused, now_ns).on_refused(error, now_ns, actions_);
  after_event(*refused, now_ns);
}

CompletedPart PullRunner::on_read_done(ReadTicket ticket, const Result<ReadProof>& result,
                                       uint64_t now_ns) {
  RunningPull& reader = running(ticket.pull);
  if (reader.pull == nullptr && is_proven(result)) {
    const CompletedPart part{reader.source.node, static_cast<uint32_t>(reader.shape.transfer_bytes),
                             true};
    scheduler_.on_completed(reader.read);
    end_single();
    seal(reader, false);
    reader.object->pull = kNoPull;
    running_.remove(reader);
    return part;
  }
  return on_chunk_done(reader, ticket, result, now_ns);
}

[[gnu::noinline]] CompletedPart PullRunner::on_chunk_done(RunningPull& reader, ReadTicket ticket,
                                                          const Result<ReadProof>& result,
                                                          uint64_t now_ns) {
  Pull& pull = expand(reader, now_ns);
  ReadScheduler::Flow& flow = *reader.flows[pull.source_of(ticket.part)];
  const CompletedPart part{scheduler_.node_of(flow), pull.size_bytes_of(ticket.part)};
  scheduler_.on_completed(flow, part.size_bytes, result.has_value(), now_ns);
  pull.on_read_done(ticket.part, result, now_ns, actions_);
  after_event(reader, now_ns);
  return part;
}

CompletedPart PullRunner::on_check_done(ReadTicket ticket, const Result<SlotSighting>& result,
                                        uint64_t now_ns) {
  RunningPull& reader = running(ticket.pull);
  const SourceNode node = reader.pull->sources()[ticket.part - Pull::kCheckPart].source.node;
  reader.pull->on_check_done(ticket.part, result, now_ns, actions_);
  after_event(reader, now_ns);
  return {node, 0};
}

// ---- single reads -------------------------------------------------------------------------------

// A whole copy in memory of a small object, or null. Each reader prefers another holder.
inline const Source* PullRunner::single_source(const WantedObject& object) const {
  const uint64_t size_bytes = object.record.shape->transfer_bytes;
  const std::vector<Source>& sources = object.record.sources;
  const uint32_t bytes_max = std::min(options_.small_bytes_max, options_.object_chunk_size);
  if (size_bytes == 0 || size_bytes > bytes_max) return nullptr;
  const uint64_t turn = sources.size() > 1 ? SeededIdHash{choice_seed_}(object.id) : 0;
  const Source* const best = best_source(sources, size_bytes, turn, failed_paths_);
  return best != nullptr && !best->is_record() && best->use == SourceUse::kAny ? best : nullptr;
}

inline bool PullRunner::post_single(RunningPull& single, uint64_t now_ns) {
  const std::optional<PullClass> pull_class = single.object->active_class();
  const auto size_bytes = static_cast<uint32_t>(single.shape.transfer_bytes);
  if (!pull_class || *pull_class == PullClass::kPrefetch ||
      !scheduler_.post_small(single.read, single.source.node, *pull_class, size_bytes, now_ns)) {
    return false;
  }
  single.posted_ns = single.object->timeline.first_read_ns = now_ns;
  if (posted_singles_++ == 0) expand_at_ns_ = now_ns + single_ns_;
  actions_.emplace_back(pull_action::PostRead{.ticket = {single.key, 0},
                                              .id = single.object->id,
                                              .source = single.source,
                                              .pull_class = *pull_class,
                                              .object_offset = 0,
                                              .destination_offset = single.destination_offset,
                                              .size_bytes = size_bytes});
  return true;
}

void PullRunner::end_single() {
  if (--posted_singles_ == 0) expand_at_ns_ = kForeverNs;
}

// Gives a single read the Pull that would have made the same steps, so that one state machine
// handles every failure. The caller must go on to after_event().
[[gnu::noinline]] Pull& PullRunner::expand(RunningPull& changed, uint64_t now_ns) {
  if (changed.pull != nullptr) return *changed.pull;
  const WantedObject& object = *changed.object;
  changed.pull = std::make_unique<Pull>(changed.key, object.id, changed.shape, options_,
                                        jitter_.next(), &failed_paths_);
  Pull& pull = *changed.pull;
  const uint64_t then_ns = std::min(changed.posted_ns, now_ns);
  Pull::Actions done;  // the single read has done these
  pull.on_sources({&changed.source, 1}, std::nullopt, then_ns, done);
  if (changed.posted_ns != kForeverNs) {
    pull.on_granted(then_ns, done);
    pull.take_read(0, then_ns);
    auto& flow = *changed.flows.emplace_back(std::make_unique<ReadScheduler::Flow>(changed.key, 0));
    scheduler_.attach(flow, changed.source.node);
    scheduler_.hand_over(changed.read, flow, then_ns);
    end_single();
  }
  if (object.record.shape == changed.shape) {
    pull.on_sources(object.record.sources, object.record.spilled_at, now_ns, actions_);
  }
  return pull;
}

// ---- pulls --------------------------------------------------------------------------------------

void PullRunner::start(WantedObject& object, PullClass pull_class, uint64_t now_ns) {
  RunningPull& started = running_.add(object);
  object.pull = started.key;
  const bool is_waited_for = pull_class != PullClass::kPrefetch;
  if (const Source* const source = is_waited_for ? single_source(object) : nullptr) {
    started.source = *source;
    actions_.emplace_back(pull_action::Reserve{started.key, object.id, started.shape});
    return;
  }
  started.pull = std::make_unique<Pull>(started.key, object.id, started.shape,
                                        is_waited_for ? options_ : prefetch_options_,
                                        jitter_.next(), &failed_paths_);
  on_record_changed(object.pull, now_ns);
}

bool PullRunner::wants_memory(PullKey key) const {
  const RunningPull& asked = running(key);
  return asked.pull == nullptr || asked.pull->wants_memory();
}

void PullRunner::refresh(PullKey key, uint64_t now_ns) {
  RunningPull& changed = running(key);
  if (changed.pull != nullptr) after_event(changed, now_ns);
}

void PullRunner::on_node_down(PullKey key, SourceNode node, uint64_t now_ns) {
  RunningPull& told = running(key);
  if (told.pull == nullptr && told.source.node != node) return;
  expand(told, now_ns).on_node_down(node, now_ns, actions_);
  after_event(told, now_ns);
}

void PullRunner::cancel(PullKey key, uint64_t now_ns) {
  RunningPull& cancelled = running(key);
  expand(cancelled, now_ns).cancel(actions_);
  after_event(cancelled, now_ns);
}

void PullRunner::outdate(PullKey key, uint64_t now_ns) {
  RunningPull& outdated = running(key);
  expand(outdated, now_ns).outdate(now_ns, actions_);
  after_event(outdated, now_ns);
}

uint64_t PullRunner::asked_bytes(PullKey key) const {
  const RunningPull& asked = running(key);
  if (asked.pull == nullptr) return asked.posted_ns == kForeverNs ? 0 : asked.shape.transfer_bytes;
  if (asked.is_outdated()) return Want::kTooLate;
  return std::max(asked.shape.transfer_bytes - asked.pull->missing_bytes(),
                  asked.pull->served_bytes());
}

// An outdated pull that cannot go on is cancelled, and the next one reads the new put.
void PullRunner::review_outdated(Pull& pull, const WantedObject& object, uint64_t now_ns) {
  const bool turns = pull.awaits_keepers();
  bool has_reader = false;
  for (Want* want = object.wants; want != nullptr; want = want->next_want) {
    if (turns && want->joined_at_bytes >= pull.served_bytes()) {
      want->joined_at_bytes = Want::kTooLate;
    }
    has_reader = has_reader || want->may_take_replaced();
  }
  if (turns && has_reader) pull.turn_to_keepers(now_ns, actions_);
  if (!has_reader || pull.is_parked() || pull.has_lost_keepers()) pull.cancel(actions_);
}

void PullRunner::cancel_all_parts(uint64_t now_ns) {
  running_.for_each([&](RunningPull& running) {
    expand(running, now_ns).cancel_all_parts(actions_);
    after_event(running, now_ns);
  });
}

[[gnu::noinline]] void PullRunner::expand_late(uint64_t now_ns) {
  expand_at_ns_ = now_ns + single_ns_;
  running_.for_each([&](RunningPull& running) {
    const bool is_late = running.posted_ns <= now_ns && now_ns - running.posted_ns >= single_ns_;
    if (running.pull != nullptr || !is_late) return;
    expand(running, now_ns);
    after_event(running, now_ns);
  });
}

void PullRunner::on_due(RunningPull& due, uint64_t now_ns) {
  const uint64_t deadline_ns = due.pull->next_deadline_ns();
  if (deadline_ns > now_ns) return due.timer.fire_by(deadline_ns);
  due.pull->tick(now_ns, actions_);
  after_event(due, now_ns);
}

// Parking loses chunks and reads, so a slow source gets twice the time after each loss.
bool PullRunner::is_stalled(const RunningPull& running, uint64_t now_ns) const {
  const uint32_t losses = running.object == nullptr ? 0 : running.object->slow_stalls;
  const uint64_t timeout_ns = uint64_t{options_.stall_ms} * 1'000'000 << std::min(losses, 16U);
  if (now_ns < timeout_ns) return false;
  const uint64_t since_ns = now_ns - timeout_ns;
  const auto is_silent = [&](const auto& flow) {
    return ReadScheduler::is_silent(*flow, since_ns) &&
           failed_paths_.quiet_since_ns(scheduler_.node_of(*flow).node, false, since_ns) ==
               since_ns;
  };
  if (running.pull->state() == Pull::State::kDraining) {
    return std::ranges::any_of(running.flows, is_silent);
  }
  return running.pull->is_stalled(since_ns, std::ranges::all_of(running.flows, is_silent));
}

std::vector<WantedObject*> PullRunner::park_stalled(bool is_memory_wanted, uint64_t now_ns) {
  std::vector<RunningPull*> stalled;
  running_.for_each([&](RunningPull& running) {
    if (running.pull == nullptr) return;
    const bool may_park =
        is_memory_wanted || running.pull->has_nothing_to_lose() || running.is_outdated();
    if (may_park && is_stalled(running, now_ns)) stalled.push_back(&running);
  });
  std::vector<WantedObject*> parked;
  for (RunningPull* const running : stalled) {
    if (running->pull->state() == Pull::State::kDraining) {
      running->pull->cancel_all_parts(actions_);
    } else {
      parked.push_back(running->object);
      park(*running->pull, *running->object, now_ns);
    }
    after_event(*running, now_ns);
  }
  return parked;
}

void PullRunner::park(Pull& pull, WantedObject& object, uint64_t now_ns) {
  const bool is_refused = pull.has_nothing_to_lose();
  object.is_stalled = true;
  object.slow_stalls += is_refused ? 0U : 1U;
  object.refused_since_ns = is_refused ? std::min(object.refused_since_ns, now_ns) : kForeverNs;
  pull.park(now_ns, actions_);
  // A source that answers checks and fails reads would otherwise be tried for ever.
  const bool gives_up =
      is_refused && now_ns - object.refused_since_ns >= uint64_t{options_.give_up_ms} * 1'000'000;
  if (gives_up && pull.state() == Pull::State::kWaiting) pull.give_up(actions_);
}

void PullRunner::on_record_changed(PullKey key, uint64_t now_ns) {
  RunningPull& told = running(key);
  const ObjectRecord& record = told.object->record;
  if (told.is_outdated()) return;
  if (record.shape != told.shape) {
    // Deleted, or put again with other bytes. At once: its last read may be over, and what is
    // sealed after the delete was answered would be served.
    return cancel(key, now_ns);
  }
  if (told.pull != nullptr) {
    told.pull->on_sources(record.sources, record.spilled_at, now_ns, actions_);
  } else if (std::ranges::find(record.sources, told.source) != record.sources.end()) {
    return;
  }
  expand(told, now_ns);
  after_event(told, now_ns);
}

inline void PullRunner::seal(RunningPull& sealed, bool is_outdated) {
  WantedObject& object = *sealed.object;
  object.sealing = true;
  using enum Want::Purpose;
  const bool is_awaited = object.is_wanted_for(kClient) && !object.is_wanted_for(kReplica);
  actions_.emplace_back(
      pull_action::Seal{sealed.key, object.id, is_awaited, object.timeline, is_outdated});
}

// Brings the object, the flows, the timer and the table in step with the pull's state.
// `changed` may be gone afterwards.
[[gnu::noinline]] void PullRunner::after_event(RunningPull& changed, uint64_t now_ns) {
  if (changed.is_outdated() && changed.object != nullptr) {
    review_outdated(*changed.pull, *changed.object, now_ns);
  }
  if (const auto failure = changed.pull->take_failure(); failure && !changed.is_outdated()) {
    listener_.on_pull_failed(*changed.object, *failure);
  }
  if (changed.pull->ended() && changed.object != nullptr) {
    if (changed.pull->state() == Pull::State::kSealed) seal(changed, changed.is_outdated());
    changed.object->pull = kNoPull;
    listener_.on_pull_ended(*changed.object);
    changed.object = nullptr;
  }
  if (changed.pull->idle()) {
    for (auto& flow : changed.flows) scheduler_.detach(*flow);
    running_.remove(changed);
    return;
  }
  fit_flows(changed, now_ns);
  changed.timer.fire_by(changed.pull->next_deadline_ns());
}

// One flow for each source; in line if there is something to read from it.
void PullRunner::fit_flows(RunningPull& fitted, uint64_t now_ns) {
  const auto sources = fitted.pull->sources();
  const std::optional<PullClass> pull_class =
      fitted.object == nullptr ? std::nullopt : fitted.object->active_class();
  for (uint32_t index = 0; index < sources.size(); index++) {
    const SourceNode node = sources[index].source.node;
    if (index == fitted.flows.size()) {
      fitted.flows.push_back(std::make_unique<ReadScheduler::Flow>(fitted.key, index));
    }
    ReadScheduler::Flow& flow = *fitted.flows[index];
    // An entry of the pull that became free can be another node's now.
    if (flow.attached() && scheduler_.node_of(flow) != node) scheduler_.detach(flow);
    if (!flow.attached()) scheduler_.attach(flow, node);
    if (pull_class && fitted.pull->next_read_bytes(index, now_ns) > 0) {
      scheduler_.offer(flow, *pull_class);
    }
  }
}

// ---- reads --------------------------------------------------------------------------------------

void PullRunner::post_reads(uint64_t now_ns) {
  if (!scheduler_.has_offers()) return;
  while (ReadScheduler::Flow* flow = scheduler_.next(now_ns)) {
    RunningPull& reader = running(flow->pull);
    const uint32_t size_bytes = reader.pull->next_read_bytes(flow->source, now_ns);
    if (size_bytes == 0 || !is_worth_it(reader, flow->source, size_bytes, now_ns)) {
      scheduler_.withdraw(*flow);
    } else if (scheduler_.fits(size_bytes)) {
      post_read(reader, *flow, now_ns);
    } else {
      return;
    }
  }
}

// Not if another source would have delivered everything that is missing before this one delivers
// one chunk: the pull would end up waiting for it. A source of unknown speed is given a try. The
// other one must be in line itself: else each could leave the reads to one that had left them to
// it.
bool PullRunner::is_worth_it(RunningPull& reader, uint32_t source, uint32_t size_bytes,
                             uint64_t now_ns) {
  const auto sources = reader.pull->sources();
  if (sources.size() == 1) return true;
  const uint64_t finish_ns = scheduler_.finish_ns(*reader.flows[source], size_bytes, now_ns);
  if (finish_ns == kForeverNs) return true;
  for (uint32_t other = 0; other < sources.size(); other++) {
    const bool can_do_all =
        other != source && reader.flows[other]->in_ring() &&
        reader.pull->next_read_bytes(other, now_ns) > 0 &&
        sources[other].source.ready_bytes == reader.pull->shape().transfer_bytes;
    if (!can_do_all) continue;
    const uint64_t all_ns =
        scheduler_.finish_ns(*reader.flows[other], reader.pull->missing_bytes(), now_ns);
    if (all_ns < finish_ns) return false;
  }
  return true;
}

void PullRunner::post_read(RunningPull& reader, ReadScheduler::Flow& flow, uint64_t now_ns) {
  const Pull::Read read = reader.pull->take_read(flow.source, now_ns);
  scheduler_.on_posted(flow, read.size_bytes, now_ns);
  reader.timer.fire_by(reader.pull->next_deadline_ns());
  uint64_t& first_read_ns = reader.object->timeline.first_read_ns;
  first_read_ns = std::min(first_read_ns, now_ns);
  actions_.emplace_back(
      pull_action::PostRead{.ticket = {reader.key, read.part},
                            .id = reader.pull->id(),
                            .source = reader.pull->sources()[flow.source].source,
                            .pull_class = flow.pull_class(),
                            .object_offset = read.offset,
                            .destination_offset = reader.destination_offset + read.offset,
                            .size_bytes = read.size_bytes});
}

// ---- status -------------------------------------------------------------------------------------

TransferDescription PullRunner::describe(const RunningPull& shown, uint64_t now_ns) const {
  const std::optional<PullClass> pull_class =
      shown.object == nullptr ? std::nullopt : shown.object->active_class();
  if (shown.pull == nullptr) {
    return {.id = shown.object->id,
            .pull_class = pull_class.value_or(PullClass::kPrefetch),
            .transfer_bytes = shown.shape.transfer_bytes,
            .verified_bytes = 0,
            .sources = {{shown.source.node, 0}},
            .waits_for = shown.posted_ns == kForeverNs ? "memory" : "bytes"};
  }
  const Pull& pull = *shown.pull;
  TransferDescription description{.id = pull.id(),
                                  .pull_class = pull_class.value_or(PullClass::kPrefetch),
                                  .transfer_bytes = pull.shape().transfer_bytes,
                                  .verified_bytes = pull.verified_bytes(),
                                  .sources = {},
                                  .waits_for = what_it_waits_for(pull)};
  for (size_t index = 0; index < shown.flows.size(); index++) {
    const PullSource& source = pull.sources()[index];
    if (source.state != PullSource::State::kLive) continue;
    description.sources.emplace_back(source.source.node,
                                     scheduler_.rate(*shown.flows[index], now_ns));
  }
  return description;
}

std::vector<TransferDescription> PullRunner::transfers(uint64_t now_ns) {
  std::vector<TransferDescription> descriptions;
  running_.for_each(
      [&](const RunningPull& shown) { descriptions.push_back(describe(shown, now_ns)); });
  return descriptions;
}

void PullRunner::check_invariants() {
  uint64_t in_flight_bytes = 0;
  size_t posted_singles = 0;
  running_.for_each([&](const RunningPull& running) {
    if (running.pull != nullptr) {
      in_flight_bytes += running.pull->in_flight_bytes();
    } else if (running.posted_ns != kForeverNs) {
      in_flight_bytes += running.shape.transfer_bytes;
      posted_singles++;
    }
  });
  OBJ_CHECK(posted_singles == posted_singles_);
  OBJ_CHECK(in_flight_bytes == scheduler_.in_flight_bytes());
}

}  // namespace obj
