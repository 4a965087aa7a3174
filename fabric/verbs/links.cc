// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/links.hh"

#include <algorithm>
#include <utility>

#include "base/check.hh"
#include "base/log.hh"
#include "fabric/verbs/reader.hh"

namespace obj::verbs {
namespace {

constexpr Error kOtherNode{ErrorCode::kStale, 0,
                           "verbs: another node, or a later start of it, answers at this address"};
constexpr Error kDialTimeout{ErrorCode::kTimeout, 0, "verbs: the node does not answer the dial"};
constexpr Error kLaneTimeout{ErrorCode::kTimeout, 0, "verbs: the probe read brought nothing"};
constexpr Error kLateAnswer{ErrorCode::kTimeout, 0, "verbs: no answer to the offer yet"};
constexpr Error kNoPath{ErrorCode::kDisconnected, 0,
                        "verbs: no path to the node; see its transport"};
constexpr Error kLateLanes{ErrorCode::kDisconnected, 0, "verbs: no lane has come up in time"};
constexpr Error kOwnerPortLost{ErrorCode::kDisconnected, 0, "verbs: the owner's port went down"};
constexpr Error kRecalled{ErrorCode::kCancelled, 0, "verbs: the owner has a better port"};
constexpr Error kWrongMemory{ErrorCode::kInvalid, 0,
                             "verbs: the probe read shows memory of another process"};
constexpr Error kForgotten{ErrorCode::kCancelled, 0, "verbs: nobody reads from the node any more"};
constexpr Error kGone{ErrorCode::kDisconnected, 0, "verbs: the node is gone"};
constexpr Error kOtherKind{ErrorCode::kInvalid, 0,
                           "verbs: the owner answered what was not offered"};
constexpr Error kNoPort{ErrorCode::kDisconnected, 0, "verbs: this node has no usable RDMA port"};
constexpr Error kIdle{ErrorCode::kCancelled, 0, "verbs: the link was idle"};
constexpr Error kSlowDevice{ErrorCode::kTimeout, 0, "verbs: the device made no queue pair in time"};
constexpr Error kRefused{ErrorCode::kDisconnected, 0, "verbs: the owner refuses"};

constexpr uint32_t kMtuBytesMin = 256;
// A recalled lane works, so it is replaced in a pause of its reads, unless none comes in this time.
constexpr uint64_t kRecallWaitNs = 30'000'000'000;

std::string text_of(const Error& error) { return log::Field("", error).value; }

// A lane that never comes up is tried for ever; each cause is told once.
void note_attempt(Lane& lane, const Error& why) {
  const std::string attempt = lane.over + ": " + text_of(why);
  if (!lane.tried.contains(attempt)) lane.tried += (lane.tried.empty() ? "" : "; ") + attempt;
}

PathReport report_of(const Link& link) {
  PathReport report{.node = link.node, .text = link.why_not_up()};
  report.lanes = static_cast<uint32_t>(link.lanes.size());
  std::vector<std::string> names;
  for (const auto& lane : link.lanes) {
    if (!lane->state.is_up()) continue;
    report.lanes_up++;
    if (std::ranges::count(names, lane->over) == 0) names.push_back(lane->over);
  }
  report.state = link.path_state();
  if (report.lanes_up == 0) return report;
  report.text =
      std::to_string(report.lanes_up) + " of " + std::to_string(report.lanes) + " lanes over ";
  for (size_t i = 0; i < names.size(); i++) report.text += (i > 0 ? ", " : "") + names[i];
  return report;
}

uint32_t gid_count(const Rail& rail) {
  return rail.adapter == nullptr ? 1 : static_cast<uint32_t>(rail.adapter->facts().gids.size());
}

}  // namespace

Links::Links(MessageTransport& messages, const Rails& rails, const SharedTable& table,
             IdentityOf identity, const ReaderOptions& options, uint64_t seed, Reader& reader)
    : messages_(messages),
      rails_(rails),
      table_(table),
      identity_(std::move(identity)),
      options_(options),
      reader_(reader),
      jitter_(seed) {
  std::vector<uint8_t> regular;
  std::vector<uint8_t> spare_lanes;
  for (size_t i = 0; i < rails.size(); i++) {
    (rails[i].is_spare ? spare_lanes : regular).push_back(static_cast<uint8_t>(i));
  }
  OBJ_CHECK(!regular.empty() && rails.size() <= kMemoriesMax && options.lanes > 0);
  const auto open =
      std::ranges::find_if(regular, [&](uint8_t rail) { return rails[rail].is_open(); });
  // A spare needs one lane, unless it carries all reads for now.
  if (open == regular.end() && !spare_lanes.empty()) {
    const size_t more = std::min<size_t>(options.lanes - 1, (kMemoriesMax - rails.size()) / 2);
    spare_lanes.insert(spare_lanes.end(), more, uint8_t{spare_lanes.front()});
  }
  small_lane_ =
      std::min<size_t>(options.lanes * regular.size(), kLanesMax - 1 - spare_lanes.size());
  for (size_t lane = 0; lane < small_lane_; lane++) {
    rail_of_lane_.push_back(regular[lane % regular.size()]);
  }
  rail_of_lane_.push_back(open != regular.end() ? *open : regular.front());
  rail_of_lane_.insert(rail_of_lane_.end(), spare_lanes.begin(), spare_lanes.end());
}

// ---- who is read from ---------------------------------------------------------------------------

void Links::connect(SourceNode node, const std::string& address) {
  const auto [found, is_new] =
      links_.try_emplace(node, node, Backoff(options_.redial_least_ns, options_.redial_most_ns));
  Link& link = found->second;
  link.is_forgotten = link.is_for_test = false;
  if (is_new) {
    for (const uint8_t rail : rail_of_lane_) {
      const auto index = static_cast<uint8_t>(link.lanes.size());
      link.lanes.push_back(
          std::make_unique<Lane>(link, index, rail, gid_count(rails_[rail]), options_.lane));
    }
    link.small_lane = link.lanes[small_lane_].get();
  }
  link.address = address;
  touch();
}

void Links::forget(SourceNode node) {
  const auto found = links_.find(node);
  if (found == links_.end()) return;
  Link& link = found->second;
  link.is_forgotten = true;
  // Nobody dials it any more, so these would wait for ever.
  if (link.state != Link::State::kUp) reader_.on_link_failed(link, kGone);
  touch();
}

Lane* Links::lane_of(uint32_t serial) {
  const auto found = lanes_by_serial_.find(serial);
  return found == lanes_by_serial_.end() ? nullptr : found->second;
}

Link* Links::link_of(PeerId peer) {
  const auto found = links_by_peer_.find(peer);
  return found == links_by_peer_.end() ? nullptr : found->second;
}

void Links::drop_forgotten() {
  for (auto it = links_.begin(); it != links_.end();) {
    Link& link = it->second;
    if (!link.is_forgotten || link.operations > 0) {
      ++it;
      continue;
    }
    if (link.state != Link::State::kDown) hang_up(link, kForgotten);
    for (const auto& lane : link.lanes) drop_queue(*lane, kForgotten);
    last_found_ = nullptr;
    it = links_.erase(it);
  }
}

void Links::close_idle() {
  idle_check_ns_ = now_ns_ + options_.idle_ns / 4;
  std::vector<Link*> open;
  for (auto& [node, link] : links_) {
    if (link.has_lane_up()) open.push_back(&link);
  }
  std::ranges::sort(open, std::greater(), &Link::used_ns);
  for (size_t i = options_.idle_links_max; i < open.size(); i++) {
    Link& link = *open[i];
    if (link.operations > 0 || now_ns_ - link.used_ns < options_.idle_ns) continue;
    links_by_peer_.erase(link.peer);
    messages_.hang_up(link.peer);
    go_idle(link);
  }
}

// A link that had no lane up keeps its trouble, so that reads still go another way.
void Links::go_idle(Link& link) {
  const bool has_worked = link.has_lane_up();
  go_down(link, kIdle, has_worked ? "" : link.trouble);
  if (!has_worked) return;
  link.is_idle = true;
  link.deadline_ns = kForeverNs;
}

bool Links::has_work(PeerId peer) {
  Link* const link = link_of(peer);
  if (link == nullptr) return false;
  return std::exchange(link->seen_used_ns, link->used_ns) != link->used_ns || link->operations > 0;
}

// ---- messages -----------------------------------------------------------------------------------

void Links::dial(Link& link) {
  if (std::ranges::none_of(rails_, &Rail::is_usable)) {
    const Rail& rail = rails_.front();
    return go_down(link, kNoPort, "this node's port " + rail.name + ": " + rail.obstacle());
  }
  const auto peer = messages_.dial(link.address);
  if (!peer) return go_down(link, peer.error());
  link.state = Link::State::kDialling;
  link.deadline_ns = now_ns_ + options_.dial_ns;
  link.peer = *peer;
  links_by_peer_[*peer] = &link;
}

void Links::on_peer_up(PeerId peer) {
  Link* const link = link_of(peer);
  if (link == nullptr) return;
  const std::optional<SourceNode> found = identity_(peer);
  if (found != link->node) {
    // Another life has taken its address, so nothing can be read from that one again.
    link->is_forgotten |= found && found->node == link->node.node;
    return hang_up(*link, kOtherNode);
  }
  link->state = Link::State::kUp;
  link->deadline_ns = kForeverNs;
  link->used_ns = now_ns_;
  for (const auto& lane : link->lanes) lane->state.start_over();
  settle(*link);
}

void Links::on_peer_down(PeerId peer, const Error& why) {
  Link* const link = link_of(peer);
  if (link == nullptr) return;
  links_by_peer_.erase(peer);
  has_given_way(why) ? go_idle(*link) : go_down(*link, why);
}

// on_peer_down() of it will not find the link any more: the cause is ours.
void Links::hang_up(Link& link, const Error& why) { hang_up(link, why, text_of(why)); }

void Links::hang_up(Link& link, const Error& why, const std::string& detail) {
  links_by_peer_.erase(link.peer);
  messages_.hang_up(link.peer);
  go_down(link, why, detail);
}

void Links::go_down(Link& link, const Error& why) { go_down(link, why, text_of(why)); }

// A peer that is dead or frozen is noticed here, by the heartbeats of its messages: a queue pair
// notices nothing while nothing is posted.
void Links::go_down(Link& link, const Error& why, const std::string& detail) {
  const bool lacks_room = why.code == ErrorCode::kLimit && link.state != Link::State::kUp;
  link.no_room = lacks_room ? std::optional(why) : std::nullopt;
  link.state = Link::State::kDown;
  link.deadline_ns = now_ns_ + link.backoff.next(jitter_);
  link.trouble = detail;
  for (const auto& lane : link.lanes) {
    drop_queue(*lane, why);
    lane->state.start_over();
    lane->tried.clear();
    lane->mtu_bytes_max = UINT32_MAX;
  }
  settle(link);
}

void Links::on_recall(PeerId peer, const Recall& recall) {
  Link* const link = link_of(peer);
  if (link == nullptr) return;
  for (const auto& lane : link->lanes) {
    if ((recall.lanes >> lane->index & 1) == 0 || lane->queue == nullptr) continue;
    if (!recall.is_lost) {
      lane->recalled_ns = now_ns_ + kRecallWaitNs;
    } else if (lane->memory != nullptr) {  // otherwise the recall is for its last queue pair
      lose_port(*lane, kOwnerPortLost);
    }
  }
  settle(*link);
}

void Links::on_garbage(PeerId peer, const Error& what) {
  if (Link* const link = link_of(peer)) hang_up(*link, what);
}

void Links::on_refusal(PeerId peer, const Refusal& refusal) {
  Link* const link = link_of(peer);
  if (link == nullptr) return;
  hang_up(*link, kRefused, "the owner refuses: " + refusal.reason);
}

// ---- lanes --------------------------------------------------------------------------------------

void Links::create_queue(Lane& lane) {
  const Rail& rail = rails_[lane.rail];
  const auto fail = [&](const std::string& why) {
    lane.tried = why;
    lane.state.on_failed(now_ns_, jitter_);
  };
  if (!rail.is_usable()) return fail(rail.name + ": " + rail.obstacle());
  const AdapterFacts& facts = rail.adapter->facts();
  const GidEntry& gid = facts.gids[lane.state.candidate()];
  lane.over = facts.name + " " + to_string(gid.kind) + " " + to_text(gid.gid);
  auto queue = rail.adapter->make_reading(gid);
  if (!queue) return fail(lane.over + ": " + text_of(queue.error()));
  lane.queue = std::move(*queue);
  lane.serial = ++last_serial_;
  WindowLimits limits = options_.window;
  limits.works_max = std::min(limits.works_max, facts.works_max);
  limits.has_fences = facts.has_fences;
  lane.window.emplace(limits, lane.serial);
  lanes_by_serial_[lane.serial] = &lane;
  pending_.push_back(lane.serial);
  lane.state.on_creating(now_ns_);
}

// In one message, once all are made: an owner takes a reader's offers one after the other.
void Links::offer_lanes(Link& link) {
  const auto is_creating = [](const auto& lane) {
    return lane->state.state() == LaneState::State::kCreating;
  };
  const auto is_late = [&](const auto& lane) { return is_creating(lane) && !lane->is_created; };
  if (std::ranges::any_of(link.lanes, is_late)) return;
  Offer offer{.number = link.offer_number + 1, .lanes = {}};
  for (const auto& lane : link.lanes) {
    if (!is_creating(lane)) continue;
    lane->state.on_offered(now_ns_);
    lane->offer_number = offer.number;
    QueueAddress address = lane->queue->address();
    address.mtu_bytes = std::min(address.mtu_bytes, lane->mtu_bytes_max);
    offer.lanes.push_back({.index = lane->index,
                           .reader = address,
                           .rail_id = rail_id(rails_[lane->rail].name),
                           .choice = lane->state.choice()});
  }
  if (offer.lanes.empty()) return;
  link.offer_number = offer.number;
  const auto sent = messages_.send(link.peer, encode(offer));
  if (!sent) hang_up(link, sent.error());
}

void Links::on_answer(PeerId peer, const Answer& answer) {
  Link* const link = link_of(peer);
  if (link == nullptr) return;
  for (const AnsweredLane& answered : answer.lanes) {
    if (answered.index >= link->lanes.size()) return hang_up(*link, kOtherKind);
  }
  for (const AnsweredLane& answered : answer.lanes) {
    Lane& lane = *link->lanes[answered.index];
    // An answer to an offer that was given up meanwhile.
    const bool is_awaited =
        lane.state.state() == LaneState::State::kOffered && lane.offer_number == answer.number;
    if (!is_awaited) continue;
    lane.state.set_owner_ports(static_cast<uint32_t>(answer.memories.size()));
    connect_lane(lane, answered, answer);
  }
  settle(*link);
}

void Links::connect_lane(Lane& lane, const AnsweredLane& answered, const Answer& answer) {
  switch (answered.verdict) {
    case LaneVerdict::kConnected: break;
    case LaneVerdict::kNoSuchKind:
      return break_lane(
          lane, {ErrorCode::kNotFound, 0, "verbs: the owner has no port with a GID of that kind"});
    case LaneVerdict::kLimit:
      return break_lane(
          lane, {ErrorCode::kLimit, 0, "verbs: the owner's device has no more queue pairs"});
    case LaneVerdict::kFailed:
      return break_lane(lane,
                        {ErrorCode::kSystem, 0, "verbs: the owner could not make a queue pair"});
  }
  if (answered.owner.kind != lane.queue->address().kind) return break_lane(lane, kOtherKind);
  lane.owner = answered.owner;
  lane.owner.mtu_bytes = std::min(lane.owner.mtu_bytes, lane.mtu_bytes_max);
  const auto connected = lane.queue->connect(lane.owner);
  if (!connected) return break_lane(lane, connected.error());
  pending_.push_back(lane.serial);
  lane.memory = std::make_shared<const NodeMemory>(answer.memories[answered.memory]);
  lane.table = answer.table;
  lane.state.on_connected(now_ns_);
}

uint32_t Links::take_outcomes() {
  uint32_t done = 0;
  for (const uint32_t serial : std::exchange(pending_, {})) {
    Lane* const lane = lane_of(serial);
    if (lane == nullptr) continue;
    if (take_outcome(*lane)) {
      done++;
    } else {
      pending_.push_back(serial);
    }
  }
  return done;
}

bool Links::take_outcome(Lane& lane) {
  const auto outcome = lane.is_created ? lane.queue->connected() : lane.queue->created();
  if (!outcome) return false;
  if (!*outcome) {
    break_lane(lane, outcome->error());
  } else if (std::exchange(lane.is_created, true)) {
    reader_.on_lane_connected(lane);
  } else {
    offer_lanes(lane.link);
  }
  return true;
}

// The start of the owner's table names the process that it belongs to.
bool Links::on_short_probe(Lane& lane, Line line) {
  lane.has_short_probe = table_.is_start_of(line, lane.link.node);
  if (!lane.has_short_probe) break_lane(lane, kWrongMemory);
  return lane.has_short_probe;
}

void Links::on_probed(Lane& lane) {
  Link& link = lane.link;
  lane.has_short_probe = false;
  lane.state.on_probed();
  lane.tried.clear();
  link.backoff.reset();
  settle(link);
}

void Links::drop_queue(Lane& lane, const Error& why) {
  if (lane.queue == nullptr) return;
  lanes_by_serial_.erase(lane.serial);
  QueueReleased released = lane.queue->released();
  lane.queue.reset();
  lane.is_created = lane.is_dirty = lane.has_short_probe = false;
  lane.recalled_ns = kForeverNs;
  lane.memory.reset();
  reader_.on_queue_dropped(lane, std::move(released), why);
  lane.window.reset();
}

void Links::break_lane(Lane& lane, const Error& why) {
  if (lane.state.is_up()) {
    log::warn(
        "verbs_lane_broken",
        {{"node", lane.link.node.node}, {"lane", lane.index}, {"over", lane.over}, {"error", why}});
  }
  note_attempt(lane, why);
  const bool keeps_address = lower_mtu(lane) || why.code == ErrorCode::kLimit;
  drop_queue(lane, why);
  if (keeps_address) {
    lane.state.back_off(now_ns_, jitter_);
  } else if (lane.state.state() != LaneState::State::kBroken) {
    lane.state.on_failed(now_ns_, jitter_);
  }
  touch();
}

bool Links::lower_mtu(Lane& lane) {
  if (!lane.has_short_probe) return false;
  const uint32_t lost_bytes = lane.mtu_bytes();
  lane.mtu_bytes_max = lost_bytes > kMtuBytesMin ? lost_bytes / 2 : UINT32_MAX;
  if (lost_bytes == kMtuBytesMin) return false;
  log::warn("verbs_mtu_lowered", {{"node", lane.link.node.node},
                                  {"over", lane.over},
                                  {"lost_bytes", lost_bytes},
                                  {"mend", "raise the MTU of the switches, or set rdma_mtu"}});
  return true;
}

void Links::lose_port(Lane& lane, const Error& why) {
  lane.has_short_probe = false;  // its packets were not too large
  break_lane(lane, why);
}

void Links::on_rail_lost(uint8_t rail, const Error& why) {
  for (auto& [node, link] : links_) {
    for (const auto& lane : link.lanes) {
      if (lane->rail == rail && lane->queue != nullptr) lose_port(*lane, why);
    }
    settle(link);
  }
}

void Links::on_rail_back(uint8_t rail) {
  for (auto& [node, link] : links_) {
    for (const auto& lane : link.lanes) {
      if (lane->rail != rail) continue;
      if (!lane->state.is_up()) drop_queue(*lane, kNoPort);
      lane->tried.clear();
      lane->state.on_port_changed(gid_count(rails_[rail]));
    }
    if (link.state == Link::State::kDown && !link.is_idle) link.deadline_ns = now_ns_;
    settle(link);
  }
}

// ---- what follows -------------------------------------------------------------------------------

void Links::settle(Link& link) {
  touch();
  if (link.state == Link::State::kUp) {
    for (const auto& lane : link.lanes) {
      if (lane->state.wants_offer()) create_queue(*lane);
    }
    offer_lanes(link);
  }
  if (link.has_lane_up()) {
    tell_up(link);
    reader_.on_link_up(link);
  } else if (!link.is_undecided()) {
    tell_failed(link);
  }
}

void Links::tell_up(Link& link) {
  link.trouble.clear();
  link.waited_ns = 0;
  link.waits_since_ns = kForeverNs;
  if (std::exchange(link.is_told_up, true)) return;
  link.is_told_down = false;
  log::info("verbs_path_up", {{"node", link.node.node}, {"over", report_of(link).text}});
}

void Links::tell_failed(Link& link) {
  if (link.state == Link::State::kUp) {
    link.trouble.clear();
    for (const auto& lane : link.lanes) {
      // The lanes of a rail mostly fail alike.
      if (link.trouble.contains(lane->tried)) continue;
      if (!link.trouble.empty()) link.trouble += " | ";
      link.trouble += lane->tried;
    }
  }
  if (!std::exchange(link.is_told_down, true)) {
    link.is_told_up = false;
    log::warn("verbs_path_down", {{"node", link.node.node}, {"why", link.trouble}});
  }
  const bool is_down = link.state == Link::State::kDown;
  reader_.on_link_failed(link, is_down ? link.no_room.value_or(kNoPath) : kNoPath);
}

void Links::hasten(Link& link) {
  const uint64_t at_ns = now_ns_ + options_.redial_wanted_ns;
  if (std::exchange(link.is_idle, false)) link.deadline_ns = now_ns_;
  if (link.state == Link::State::kDown && !link.trouble.empty()) {
    link.deadline_ns = std::min(link.deadline_ns, at_ns);
  }
  for (const auto& lane : link.lanes) lane->state.hasten(at_ns);
  touch();
}

void Links::retry(Link& link) {
  link.is_idle = false;
  for (const auto& lane : link.lanes) lane->state.retry();
  if (link.state == Link::State::kDown) dial(link);
  touch();
}

uint32_t Links::connecting() const {
  return static_cast<uint32_t>(std::ranges::count_if(links_, [](const auto& entry) {
    const Link& link = entry.second;
    return link.state != Link::State::kDown && !link.has_lane_up() && link.is_undecided();
  }));
}

// Nodes that are switched off are tried for ever. They get no more than half of the places, so that
// there is always one for a node that was not tried yet or that somebody waits for.
void Links::dial_due() {
  std::vector<Link*> due;
  for (auto& [node, link] : links_) {
    const bool is_due = link.state == Link::State::kDown && now_ns_ >= link.deadline_ns;
    if (is_due && !link.is_forgotten) due.push_back(&link);
  }
  const auto order = [](const Link* link) {
    return std::pair(!link->is_urgent(), link->deadline_ns);
  };
  std::ranges::sort(due, {}, order);
  const uint32_t at_once = connecting();
  for (uint32_t i = 0; i < due.size(); i++) {
    const uint32_t places =
        due[i]->is_urgent() ? options_.connecting_max : (options_.connecting_max + 1) / 2;
    if (at_once + i >= places) return;
    dial(*due[i]);
  }
}

void Links::step(Lane& lane) {
  if (lane.recalled_ns != kForeverNs && lane.state.is_up() &&
      (lane.window->empty() || now_ns_ >= lane.recalled_ns)) {
    drop_queue(lane, kRecalled);
    return lane.state.ask_for_best();
  }
  if (!lane.state.tick(now_ns_)) return;
  if (lane.state.state() != LaneState::State::kOffered) {
    return break_lane(lane, lane.is_created ? kLaneTimeout : kSlowDevice);
  }
  note_attempt(lane, kLateAnswer);
  lane.state.on_answer_late();
}

// The dial does not count, since any other transport would need one too. The lanes go on trying.
uint64_t Links::limit_wait(Link& link) {
  if (link.waits_since_ns != kForeverNs) link.waited_ns += now_ns_ - link.waits_since_ns;
  link.waits_since_ns = kForeverNs;
  if (options_.wait_ns == 0 || link.waiting.empty() || link.state == Link::State::kDialling)
    return kForeverNs;
  if (link.waited_ns < options_.wait_ns) {
    link.waits_since_ns = now_ns_;
    return now_ns_ + options_.wait_ns - link.waited_ns;
  }
  link.is_late = true;
  reader_.on_link_failed(link, kLateLanes);
  return kForeverNs;
}

void Links::step(uint64_t now_ns) {
  now_ns_ = now_ns;
  if (now_ns < next_pass_ns_) return;
  const bool has_many = links_.size() > options_.idle_links_max;
  if (has_many && now_ns >= idle_check_ns_) close_idle();
  for (auto& [node, link] : links_) {
    switch (link.state) {
      case Link::State::kUp:
        for (const auto& lane : link.lanes) step(*lane);
        settle(link);
        break;
      case Link::State::kDialling:
        if (now_ns >= link.deadline_ns) hang_up(link, kDialTimeout);
        break;
      case Link::State::kDown: break;
    }
  }
  dial_due();
  drop_forgotten();

  next_pass_ns_ = has_many ? idle_check_ns_ : kForeverNs;
  for (auto& [node, link] : links_) {
    // Those that found no room come when something else has come to an end, which touches.
    const bool waits_for_room = link.state == Link::State::kDown && link.deadline_ns <= now_ns;
    if (!waits_for_room) next_pass_ns_ = std::min(next_pass_ns_, link.deadline_ns);
    next_pass_ns_ = std::min(next_pass_ns_, limit_wait(link));
    if (link.state != Link::State::kUp) continue;
    for (const auto& lane : link.lanes) {
      next_pass_ns_ = std::min(next_pass_ns_, lane->state.next_ns());
      if (lane->state.is_up()) next_pass_ns_ = std::min(next_pass_ns_, lane->recalled_ns);
    }
  }
}

std::vector<PathReport> Links::paths() const {
  std::vector<PathReport> all;
  for (const auto& [node, link] : links_) {
    if (!link.is_forgotten && !link.is_idle) all.push_back(report_of(link));
  }
  return all;
}

}  // namespace obj::verbs
