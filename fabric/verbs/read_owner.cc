// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/read_owner.hh"

#include <algorithm>
#include <functional>
#include <tuple>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "base/log.hh"

namespace obj::verbs {
namespace {

constexpr Error kPortLost{ErrorCode::kDisconnected, 0, "verbs: the port was lost"};

LaneVerdict verdict_of(const Error& why) {
  log::warn("verbs_serving", {{"error", why}});
  return why.code == ErrorCode::kLimit ? LaneVerdict::kLimit : LaneVerdict::kFailed;
}

// How well a GID of the owner suits a lane; greater is better.
std::pair<bool, bool> affinity(const AdapterFacts& port, const GidEntry& gid,
                               const OfferedLane& lane) {
  const auto subnet = std::ranges::find(port.subnets, gid.gid, &GidPrefix::gid);
  return {subnet != port.subnets.end() && subnet->contains(lane.reader.gid),
          rail_id(port.name) == lane.rail_id};
}

std::vector<MatchedPort> gids_of_kind(std::span<const OwnerPort> ports, GidKind kind) {
  std::vector<MatchedPort> all;
  for (size_t i = 0; i < ports.size(); i++) {
    if (ports[i].facts == nullptr) continue;
    for (const GidEntry& gid : ports[i].facts->gids) {
      if (gid.kind == kind) all.push_back({static_cast<uint8_t>(i), gid});
    }
  }
  return all;
}

// The ports that suit the lane best, in ascending order.
std::vector<uint8_t> best_ports(std::span<const OwnerPort> ports, const OfferedLane& lane) {
  std::vector<uint8_t> best;
  std::pair<bool, bool> highest{};
  for (const auto& [port, gid] : gids_of_kind(ports, lane.reader.kind)) {
    const auto own = affinity(*ports[port].facts, gid, lane);
    if (own < highest) continue;
    if (std::exchange(highest, own) != own) best.clear();
    if (best.empty() || best.back() != port) best.push_back(port);
  }
  return best;
}

}  // namespace

bool ReadOwner::may_offer(Reader& reader, uint64_t now_ns) {
  const uint64_t elapsed_ns = now_ns - std::min(reader.refilled_ns, now_ns);
  const uint64_t earned =
      std::min<uint64_t>(elapsed_ns / (1'000'000'000 / limits_.offers_per_s), limits_.offers_burst);
  if (earned > 0) {
    reader.refilled_ns = now_ns;
    reader.tokens = std::min(reader.tokens + static_cast<uint32_t>(earned), limits_.offers_burst);
  }
  if (reader.tokens == 0) return false;
  reader.tokens--;
  return reader.offers.size() < limits_.offers_burst;
}

void ReadOwner::on_offer(PeerId peer, const Offer& offer, uint64_t now_ns) {
  const auto found = readers_.find(peer);
  if (found == readers_.end()) return;
  Reader& reader = found->second;
  reader.silent_until_ns = kForeverNs;
  if (!may_offer(reader, now_ns)) {
    log::warn("verbs_offers", {{"peer", peer}, {"why", "more offers than a reader needs"}});
    return messages_.hang_up(peer);
  }
  reader.offers.push_back(offer);
  if (reader.offers.size() == 1) due_.push_back(peer);
}

uint32_t ReadOwner::work() {
  uint32_t begun = 0;
  for (size_t lanes = 0; !due_.empty() && lanes < limits_.lanes_a_turn; begun++) {
    const PeerId peer = due_.front();
    due_.pop_front();
    lanes += begin_answer(peer);
  }
  const size_t ended =
      std::erase_if(answers_, [this](PeerAnswer& each) { return go_on(each.peer, each.answer); });
  return begun + static_cast<uint32_t>(ended);
}

size_t ReadOwner::begin_answer(PeerId peer) {
  Reader& reader = readers_.at(peer);
  const Offer& offer = reader.offers.front();
  Answer answer{.number = offer.number, .table = table_.shape(), .lanes = {}, .memories = {}};
  std::vector<std::optional<uint8_t>> memory_of_rail(rails_.size());
  for (size_t i = 0; i < rails_.size(); i++) {
    if (!rails_[i].is_usable()) continue;
    memory_of_rail[i] = static_cast<uint8_t>(answer.memories.size());
    answer.memories.push_back(rails_[i].adapter->memory());
  }
  if (answer.memories.empty()) {
    const Rail& rail = rails_.front();
    const std::string why = "its RDMA port " + rail.name + " is down or the device is gone: ";
    send(peer, encode(Refusal{offer.number, why + rail.obstacle()}));
    end_offer(peer);
    return 0;
  }
  for (const OfferedLane& lane : offer.lanes) {
    answer.lanes.push_back(connect(reader, lane, memory_of_rail));
  }
  answers_.push_back({peer, std::move(answer)});
  return offer.lanes.size();
}

bool ReadOwner::go_on(PeerId peer, Answer& answer) {
  std::vector<AnsweredLane> decided;
  std::erase_if(answer.lanes, [&](AnsweredLane& lane) {
    const bool is_decided = decide(readers_.at(peer), lane);
    if (is_decided) decided.push_back(lane);
    return is_decided;
  });
  const bool is_last = answer.lanes.empty();
  if (decided.empty() && !is_last) return false;
  std::swap(answer.lanes, decided);
  send(peer, encode(answer));
  std::swap(answer.lanes, decided);
  if (is_last) end_offer(peer);
  return is_last;
}

bool ReadOwner::decide(Reader& reader, AnsweredLane& lane) {
  if (lane.verdict != LaneVerdict::kConnected) return true;
  Serving& serving = reader.lanes[lane.index];
  // That of a port that was lost meanwhile is gone.
  const std::optional<Result<void>> connected =
      serving.queue == nullptr ? std::unexpected(kPortLost) : serving.queue->connected();
  if (connected && !*connected) {
    serving.queue.reset();
    lane.verdict = verdict_of(connected->error());
  } else if (connected) {
    lane.owner = serving.queue->address();
  }
  return connected.has_value();
}

void ReadOwner::end_offer(PeerId peer) {
  std::deque<Offer>& offers = readers_.at(peer).offers;
  offers.pop_front();
  if (!offers.empty()) due_.push_back(peer);
}

void ReadOwner::send(PeerId peer, const std::vector<std::byte>& message) {
  if (!messages_.send(peer, message)) messages_.hang_up(peer);
}

std::vector<OwnerPort> owner_ports(const Rails& rails) {
  std::vector<OwnerPort> all;
  for (const Rail& rail : rails) {
    all.push_back({rail.adapter == nullptr ? nullptr : &rail.adapter->facts(), rail.is_usable()});
  }
  return all;
}

AnsweredLane ReadOwner::connect(Reader& reader, const OfferedLane& lane,
                                std::span<const std::optional<uint8_t>> memory_of_rail) {
  Serving& serving = reader.lanes[lane.index];
  serving.queue.reset();  // of the reader's earlier queue pair, which is no more
  auto place = std::ranges::lower_bound(reader.offered, lane.index, {}, &OfferedLane::index);
  if (place != reader.offered.end() && place->index == lane.index) {
    *place = lane;
  } else {
    place = reader.offered.insert(place, lane);
  }
  const auto matched =
      match_port(owner_ports(rails_), lane, std::span(reader.offered.begin(), place));
  AnsweredLane answer{.index = lane.index, .verdict = LaneVerdict::kNoSuchKind, .owner = {}};
  if (!matched) return answer;
  auto queue = rails_[matched->port].adapter->make_serving(matched->gid, lane.reader);
  if (!queue) {
    answer.verdict = verdict_of(queue.error());
    return answer;
  }
  serving = {matched->port, std::move(*queue)};
  answer.verdict = LaneVerdict::kConnected;  // unless decide() finds that it is not
  answer.memory = *memory_of_rail[matched->port];
  return answer;
}

void ReadOwner::step(uint64_t now_ns) {
  for (auto& [peer, reader] : readers_) {
    if (now_ns < reader.silent_until_ns) continue;
    reader.silent_until_ns = kForeverNs;
    log::warn("verbs_silent", {{"peer", peer}, {"why", "it connected and offered nothing"}});
    messages_.hang_up(peer);
  }
}

void ReadOwner::on_rail_lost(uint8_t rail) {
  for (auto& [peer, reader] : readers_) {
    Recall recall{.is_lost = true};
    for (const OfferedLane& lane : reader.offered) {
      Serving& serving = reader.lanes[lane.index];
      if (serving.rail != rail || serving.queue == nullptr) continue;
      serving.queue.reset();
      recall.lanes |= 1U << lane.index;
    }
    // Otherwise the reader would find out by a read that waits for all its retries.
    if (recall.lanes != 0) send(peer, encode(recall));
  }
}

void ReadOwner::on_rail_back(uint8_t rail) {
  const std::vector<OwnerPort> all = owner_ports(rails_);
  for (const auto& [peer, reader] : readers_) {
    Recall recall;
    for (size_t i = 0; i < reader.offered.size(); i++) {
      OfferedLane lane = reader.offered[i];
      const Serving& serving = reader.lanes[lane.index];
      if (serving.rail == rail || serving.queue == nullptr) continue;
      lane.choice = 0;
      const auto best = match_port(all, lane, std::span(reader.offered).first(i));
      if (best && best->port == rail) recall.lanes |= 1U << lane.index;
    }
    if (recall.lanes != 0) send(peer, encode(recall));
  }
}

size_t ReadOwner::queues() const {
  size_t count = 0;
  for (const auto& [peer, reader] : readers_) {
    count += static_cast<size_t>(std::ranges::count_if(
        reader.lanes, [](const Serving& serving) { return serving.queue != nullptr; }));
  }
  return count;
}

std::optional<MatchedPort> match_port(std::span<const OwnerPort> ports, const OfferedLane& lane,
                                      std::span<const OfferedLane> earlier) {
  const std::vector<uint8_t> best = best_ports(ports, lane);
  if (best.empty()) return std::nullopt;
  // A lane that is not known keeps its turn, so that a reader's port that is down shifts no other.
  const auto elsewhere = static_cast<size_t>(std::ranges::count_if(
      earlier, [&](const OfferedLane& each) { return best_ports(ports, each) != best; }));
  const size_t first = best[(lane.index - elsewhere) % best.size()];
  std::vector<MatchedPort> all = gids_of_kind(ports, lane.reader.kind);
  // The nearest address decides only within a port. Between ports it would draw all lanes to one.
  std::ranges::stable_sort(all, std::greater(), [&](const MatchedPort& each) {
    const size_t turn = (each.port + ports.size() - first) % ports.size();
    return std::tuple(affinity(*ports[each.port].facts, each.gid, lane), ports.size() - turn,
                      common_bits(each.gid.gid, lane.reader.gid));
  });
  // Each port comes before the second address of any.
  std::vector<MatchedPort> turns;
  std::vector<MatchedPort> later;
  for (const MatchedPort& each : all) {
    if (!ports[each.port].is_usable) continue;
    (std::ranges::count(turns, each.port, &MatchedPort::port) == 0 ? turns : later).push_back(each);
  }
  turns.insert(turns.end(), later.begin(), later.end());
  if (turns.empty()) return std::nullopt;
  return turns[lane.choice % turns.size()];
}

}  // namespace obj::verbs
