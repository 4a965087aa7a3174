// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/rail_tester.hh"

#include <algorithm>
#include <utility>

#include "base/clock.hh"

namespace obj::verbs {
namespace {

constexpr uint64_t kTestConnectNs = 5'000'000'000;
constexpr uint64_t kTestReadNs = 3'000'000'000;
constexpr uint32_t kLatencyBatches = 8;  // of one small read each; the fastest counts
constexpr uint32_t kBulkReads = 16;      // in a batch: 4 MiB, which take 80 us at 400 Gbit/s
constexpr uint64_t kBulkNs = 100'000'000;

Lane* lane_up_on(const Link* link, uint8_t rail) {
  if (link == nullptr) return nullptr;
  const auto found = std::ranges::find_if(
      link->lanes, [&](const auto& lane) { return lane->rail == rail && lane->state.is_up(); });
  return found == link->lanes.end() ? nullptr : found->get();
}

}  // namespace

void RailTester::start(SourceNode node, const std::string& address, RailTestsDone done) {
  Links& links = reader_.links();
  if (links.find(node) == nullptr) {
    links.connect(node, address);
    links.find(node)->is_for_test = true;
  }
  links.retry(*links.find(node));
  runs_.push_back({.node = node, .done = std::move(done)});
}

void RailTester::step(uint64_t now_ns) {
  for (auto it = runs_.begin(); it != runs_.end();) {
    if (!advance(*it, now_ns)) {
      ++it;
      continue;
    }
    Run run = std::move(*it);
    it = runs_.erase(it);
    const Link* const link = reader_.links().find(run.node);
    const bool is_last = std::ranges::count(runs_, run.node, &Run::node) == 0;
    if (link != nullptr && link->is_for_test && is_last) reader_.forget(run.node);
    run.done(std::move(run.results));
  }
}

uint64_t RailTester::next_step_ns() const {
  uint64_t next_ns = kForeverNs;
  for (const Run& run : runs_) next_ns = std::min(next_ns, run.deadline_ns);
  return next_ns;
}

bool RailTester::advance(Run& run, uint64_t now_ns) {
  Link* const link = reader_.links().find(run.node);
  if (run.deadline_ns == 0) run.deadline_ns = now_ns + kTestConnectNs;
  if (run.is_connecting && link != nullptr && link->is_undecided() && now_ns < run.deadline_ns) {
    return false;
  }
  run.is_connecting = false;
  while (run.results.size() < rails_.size()) {
    if (!advance_rail(run, link, now_ns)) return false;
    run.results.push_back(std::exchange(run.result, {}));
    run.batch.reset();
    run.batches = 0;
    run.bulk_bytes = run.bulk_ns = 0;
  }
  return true;
}

bool RailTester::advance_rail(Run& run, Link* link, uint64_t now_ns) {
  const auto rail = static_cast<uint8_t>(run.results.size());
  RailTest& result = run.result;
  Lane* const lane = lane_up_on(link, rail);
  const bool is_pending = run.batch != nullptr && run.batch->pending > 0;
  if (lane != nullptr && is_pending && now_ns < run.deadline_ns) return false;
  if (lane == nullptr || is_pending || (run.batch != nullptr && run.batch->has_failed)) {
    result = {.port = rails_[rail].name,
              .is_optional =
                  rails_[rail].is_spare || rails_[rail].is_further || !rails_[rail].is_usable(),
              .failure = why_down(link, rail)};
    return true;
  }
  if (run.batch != nullptr) {
    const uint64_t took_ns = std::max<uint64_t>(now_ns - run.batch->posted_ns, 1);
    if (run.batches > kLatencyBatches) {
      run.bulk_bytes += run.batch->bytes;
      run.bulk_ns += took_ns;
    } else if (result.latency_ns == 0 || took_ns < result.latency_ns) {
      result.latency_ns = took_ns;
    }
  }
  if (run.bulk_ns < kBulkNs) {
    post_batch(run, *lane, now_ns);
    return false;
  }
  result.port = lane->over;
  result.peer_port = to_text(lane->owner.gid);
  result.is_up = true;
  result.bytes_per_s = static_cast<uint64_t>(static_cast<double>(run.bulk_bytes) * 1e9 /
                                             static_cast<double>(run.bulk_ns));
  return true;
}

void RailTester::post_batch(Run& run, Lane& lane, uint64_t now_ns) {
  const bool is_bulk = ++run.batches > kLatencyBatches;
  const uint32_t reads = is_bulk ? kBulkReads : 1;
  run.batch = std::make_shared<Batch>(Batch{.posted_ns = now_ns, .pending = reads});
  run.deadline_ns = now_ns + kTestReadNs;
  for (uint32_t i = 0; i < reads; i++) {
    reader_.post_test(lane, is_bulk ? Cells::kSinkBytes : kSlotBytes,
                      [batch = run.batch](const Result<uint32_t>& bytes) {
                        batch->pending--;
                        batch->bytes += bytes.value_or(0);
                        batch->has_failed |= !bytes;
                      });
  }
}

std::string RailTester::why_down(const Link* link, uint8_t rail) const {
  if (!rails_[rail].is_usable()) {
    return rails_[rail].obstacle() + "; fix the port, or leave it out of rdma_device";
  }
  if (link == nullptr) return "the node has restarted or left; try again";
  if (link->state != Link::State::kUp) {
    return (link->trouble.empty() ? "the node does not answer" : link->trouble) +
           "; check transport and rdma_device on that node";
  }
  const auto lane = std::ranges::find(link->lanes, rail, [](auto& each) { return each->rail; });
  const std::string& tried = (*lane)->tried;
  const std::string cause = (*lane)->state.is_up() ? "small reads arrive and large ones do not "
                                                     "(does a switch have a smaller MTU?)"
                            : tried.empty()        ? "no answer in time"
                                                   : tried;
  const bool is_infiniband =
      rails_[rail].adapter->facts().gids.front().kind == GidKind::kInfiniband;
  return cause + "; check rdma_device, " +
         (is_infiniband ? "rdma_pkey" : "rdma_address, rdma_traffic_class") +
         " and rdma_service_level on both nodes";
}

}  // namespace obj::verbs
