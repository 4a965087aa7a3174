// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/load/load_run.hh"

#include <obj/obj.h>

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <thread>
#include <vector>

#include "base/check.hh"
#include "base/clock.hh"
#include "tools/child_process.hh"
#include "tools/objbench/harness/client.hh"
#include "tools/objbench/harness/shared_value.hh"

namespace objbench {
namespace {

// Works in sweeps over its order. What a sweep needs or leaves (objects to delete, objects that
// were put) is put and deleted between sweeps, untimed, so that memory stays bounded and only the
// operation that was asked for is measured.
//
// With one operation in flight the blocking calls are used, else the asynchronous ones; a latency
// then runs from the start of an operation until it is collected, oldest first.
//
// Lifetime: everything passed in must outlive it.
// Threads:  one.
class LoadWorker {
 public:
  struct Objects {
    std::span<const obj_id> stored;  // there already, shared with other workers: for gets
    std::span<const obj_id> own;     // this worker's alone: for puts and deletes
    std::span<const std::byte> data;
    std::span<const std::byte> metadata;
    std::span<const uint32_t> order;  // of gets: into `stored`
  };

  LoadWorker(const Client& client, const LoadSpec& spec, const Objects& objects);

  // Until meeting.stopped or the time of the spec is over. After a failure some of `own` may be
  // left.
  Outcome<void> run(const LoadMeeting& meeting);

  const LoadTally& tally() const { return tally_; }

 private:
  // An operation in flight. With the blocking calls it is over as soon as it has begun.
  struct Place {
    obj_request* request = nullptr;
    obj_view view{};
    uint64_t started_ns = 0;
    TimedOp op = kTimedGet;
    bool busy = false;
  };

  Outcome<void> sweep(const LoadMeeting& meeting);
  bool is_over(const LoadMeeting& meeting, uint64_t now_ns) const;
  TimedOp next_op();
  Outcome<void> begin(Place& place, TimedOp op);
  int begin_get(Place& place);
  int begin_put(Place& place);
  int begin_delete(Place& place);
  Outcome<void> collect(Place& place);
  Outcome<void> put_own();
  Outcome<void> delete_own();

  // Fixed after construction.
  const Client& client_;
  const LoadSpec& spec_;
  Objects objects_;
  bool is_blocking_;

  std::vector<Place> places_;
  size_t next_stored_ = 0;  // into objects_.order
  size_t next_own_ = 0;
  uint64_t operation_ = 0;  // begun so far; of ten operations of a mixed load the last is a put
  uint64_t deadline_ns_ = 0;
  uint64_t timed_ns_ = 0;
  LoadTally tally_;
};

constexpr int32_t kWorkerTimeoutMs = 10'000;
constexpr uint64_t kMixedPutEvery = 10;

const char* call_of(TimedOp op) {
  switch (op) {
    case kTimedGet: return "get";
    case kTimedPut: return "put";
    case kTimedDelete: return "delete";
    case kTimedOps: break;
  }
  return "";
}

LoadWorker::LoadWorker(const Client& client, const LoadSpec& spec, const Objects& objects)
    : client_(client),
      spec_(spec),
      objects_(objects),
      is_blocking_(spec.in_flight == 1),
      places_(spec.in_flight) {}

Outcome<void> LoadWorker::run(const LoadMeeting& meeting) {
  deadline_ns_ = obj::monotonic_ns() + uint64_t{spec_.seconds} * 1'000'000'000;
  while (!is_over(meeting, obj::monotonic_ns())) {
    if (spec_.op == LoadOp::kDelete) OBJ_DO(put_own());
    next_own_ = 0;
    const uint64_t started_ns = obj::monotonic_ns();
    OBJ_DO(sweep(meeting));
    timed_ns_ += obj::monotonic_ns() - started_ns;
    if (spec_.op != LoadOp::kGet) OBJ_DO(delete_own());
  }
  uint64_t count = 0;
  for (const LatencyHistogram& latencies : tally_.latencies) count += latencies.count();
  if (timed_ns_ > 0) {
    tally_.operations_per_second =
        static_cast<double>(count) / (static_cast<double>(timed_ns_) / 1e9);
  }
  return {};
}

// Over the order once, or until the worker's own objects are used up.
Outcome<void> LoadWorker::sweep(const LoadMeeting& meeting) {
  const bool uses_own = spec_.op == LoadOp::kPut || spec_.op == LoadOp::kDelete;
  const size_t operations = uses_own ? objects_.own.size() : objects_.order.size();
  size_t turn = 0;
  for (size_t i = 0; i < operations; i++) {
    Place& place = places_[turn];
    turn = turn + 1 == places_.size() ? 0 : turn + 1;
    OBJ_DO(collect(place));
    const TimedOp op = next_op();
    if (op != kTimedGet && next_own_ == objects_.own.size()) break;
    OBJ_DO(begin(place, op));
    if (is_over(meeting, place.started_ns)) break;
  }
  for (Place& place : places_) OBJ_DO(collect(place));
  return {};
}

bool LoadWorker::is_over(const LoadMeeting& meeting, uint64_t now_ns) const {
  return now_ns >= deadline_ns_ || meeting.stopped.load(std::memory_order_relaxed) != 0;
}

TimedOp LoadWorker::next_op() {
  operation_++;
  switch (spec_.op) {
    case LoadOp::kGet: return kTimedGet;
    case LoadOp::kPut: return kTimedPut;
    case LoadOp::kDelete: return kTimedDelete;
    case LoadOp::kMixed: return operation_ % kMixedPutEvery == 0 ? kTimedPut : kTimedGet;
  }
  return kTimedGet;
}

Outcome<void> LoadWorker::begin(Place& place, TimedOp op) {
  place.op = op;
  place.busy = true;
  place.started_ns = obj::monotonic_ns();
  int status = OBJ_OK;
  switch (op) {
    case kTimedGet: status = begin_get(place); break;
    case kTimedPut: status = begin_put(place); break;
    case kTimedDelete: status = begin_delete(place); break;
    case kTimedOps: break;
  }
  OBJ_DO(succeeded(status, call_of(op)));
  return is_blocking_ ? collect(place) : Outcome<void>{};
}

int LoadWorker::begin_get(Place& place) {
  const obj_id& id = objects_.stored[objects_.order[next_stored_]];
  next_stored_ = next_stored_ + 1 == objects_.order.size() ? 0 : next_stored_ + 1;
  if (is_blocking_) return obj_get(client_.get(), &id, kWorkerTimeoutMs, &place.view);
  return obj_get_async(client_.get(), &id, kWorkerTimeoutMs, &place.view, &place.request);
}

int LoadWorker::begin_put(Place& place) {
  const obj_id& id = objects_.own[next_own_++];
  const std::span<const std::byte> data = objects_.data;
  const std::span<const std::byte> metadata = objects_.metadata;
  if (is_blocking_) {
    return obj_put(client_.get(), &id, data.data(), data.size(), metadata.data(), metadata.size(),
                   kWorkerTimeoutMs);
  }
  return obj_put_async(client_.get(), &id, data.data(), data.size(), metadata.data(),
                       metadata.size(), kWorkerTimeoutMs, &place.request);
}

int LoadWorker::begin_delete(Place& place) {
  const obj_id& id = objects_.own[next_own_++];
  if (is_blocking_) return obj_delete(client_.get(), &id);
  return obj_delete_async(client_.get(), &id, &place.request);
}

Outcome<void> LoadWorker::collect(Place& place) {
  if (!place.busy) return {};
  place.busy = false;
  if (place.request != nullptr) {
    OBJ_DO(succeeded(obj_wait_all(client_.get(), &place.request, 1, kWorkerTimeoutMs, nullptr),
                     call_of(place.op)));
  }
  if (place.op == kTimedGet) obj_release(client_.get(), &place.view);
  tally_.latencies[place.op].record(obj::monotonic_ns() - place.started_ns);
  return {};
}

Outcome<void> LoadWorker::put_own() {
  return fill(client_, objects_.own, objects_.data, objects_.metadata);
}

Outcome<void> LoadWorker::delete_own() {
  for (const obj_id& id : objects_.own) OBJ_DO(remove(client_, id));
  return {};
}

// As long as a worker may walk without seeing the same order again.
constexpr size_t kOrderLengthMin = 1 << 20;
constexpr uint32_t kRequestsDefault = 4096;
constexpr int kGraceMs = 120'000;  // for what is untimed

// What all processes know before they start.
struct LoadPlan {
  const std::string& socket;
  const LoadSpec& spec;
  LoadObjects objects;
  std::span<const obj_id> ids;
  std::vector<std::byte> data;
  std::vector<std::byte> metadata;

  std::span<const obj_id> stored() const { return ids.first(objects.stored); }
  std::span<const obj_id> own(uint64_t worker) const {
    return ids.subspan(objects.stored + worker * objects.own_of_each, objects.own_of_each);
  }
};

void record_failure(LoadMeeting& meeting, const std::string& sentence) {
  if (meeting.failures++ == 0) {  // only the first one may write
    std::strncpy(meeting.failure.data(), sentence.c_str(), meeting.failure.size() - 1);
  }
  meeting.stopped = 1;
}

// Until all workers of all processes are here, so that all of them are timed under the full load.
void meet(LoadMeeting& meeting, uint64_t workers) {
  meeting.ready++;
  while (meeting.ready < workers && meeting.stopped == 0) std::this_thread::yield();
}

Outcome<LoadTally> run_worker(const LoadPlan& plan, const Client& client, uint64_t worker,
                              LoadMeeting& meeting) {
  std::vector<uint32_t> order;
  if (plan.objects.stored > 0) {
    order = access_order(plan.spec.pattern, plan.objects.stored,
                         std::max<size_t>(kOrderLengthMin, plan.objects.stored),
                         plan.spec.zipf_exponent, worker);
  }
  LoadWorker load(client, plan.spec,
                  {plan.stored(), plan.own(worker), plan.data, plan.metadata, order});
  meet(meeting, plan.spec.workers());
  OBJ_DO(load.run(meeting));
  return load.tally();
}

Outcome<Client> open_client(const LoadPlan& plan) {
  const uint64_t in_flight = uint64_t{plan.spec.threads} * plan.spec.in_flight;
  const auto requests = static_cast<uint32_t>(std::bit_ceil(in_flight));
  return Client::open(plan.socket, std::max(requests, kRequestsDefault));
}

Outcome<void> run_process(const LoadPlan& plan, uint32_t process, LoadMeeting& meeting) {
  OBJ_TRY(const Client client, open_client(plan));
  std::vector<LoadTally> tallies(plan.spec.threads);
  std::vector<std::jthread> threads;
  for (uint32_t thread = 0; thread < plan.spec.threads; thread++) {
    threads.emplace_back([&, thread] {
      const uint64_t worker = uint64_t{process} * plan.spec.threads + thread;
      const auto tally = run_worker(plan, client, worker, meeting);
      if (tally) {
        tallies[thread] = *tally;
      } else {
        record_failure(meeting, tally.error());
      }
    });
  }
  threads.clear();  // joins
  for (const LoadTally& tally : tallies) meeting.tallies[process].merge(tally);
  return {};
}

Outcome<void> store(const LoadPlan& plan) {
  if (plan.objects.stored == 0) return {};
  OBJ_TRY(const Client client, Client::open(plan.socket));
  return fill(client, plan.stored(), plan.data, plan.metadata);
}

Outcome<void> run_processes(const LoadPlan& plan, LoadMeeting& meeting) {
  std::vector<ChildProcess> processes;
  for (uint32_t process = 0; process < plan.spec.processes; process++) {
    OBJ_TRY(ChildProcess child, ChildProcess::fork([&, process] {
              const auto done = run_process(plan, process, meeting);
              if (!done) record_failure(meeting, done.error());
              return 0;
            }));
    processes.push_back(std::move(child));
  }
  const int limit_ms = static_cast<int>(plan.spec.seconds) * 1000 + kGraceMs;
  for (ChildProcess& process : processes) {
    const auto joined = process.join(limit_ms);
    if (!joined) record_failure(meeting, joined.error());  // before the others, which then stop
  }
  return {};
}

}  // namespace

LoadObjects LoadObjects::of(const LoadSpec& spec) {
  const uint64_t share = std::max<uint64_t>(spec.objects / spec.workers(), 1);
  switch (spec.op) {
    case LoadOp::kGet: return {spec.objects, 0};
    case LoadOp::kPut:
    case LoadOp::kDelete: return {0, share};
    case LoadOp::kMixed: return {spec.objects, share};
  }
  return {0, 0};
}

uint64_t arena_bytes_for(const LoadSpec& spec) {
  const uint64_t object_bytes = spec.size_bytes + spec.metadata_bytes + 8;
  const uint64_t align_bytes = object_bytes >= 4096 ? 4096 : 64;
  const uint64_t extent_bytes = (object_bytes + align_bytes - 1) / align_bytes * align_bytes;
  const uint64_t all_bytes = LoadObjects::of(spec).count(spec) * extent_bytes;
  return all_bytes + all_bytes / 4 + (uint64_t{64} << 20);
}

Outcome<LoadTally> run_load(const std::string& socket, const LoadSpec& spec,
                            std::span<const obj_id> ids) {
  const LoadObjects objects = LoadObjects::of(spec);
  OBJ_CHECK(ids.size() == objects.count(spec));
  OBJ_CHECK(spec.processes <= LoadMeeting::kProcessesMax);
  const LoadPlan plan{socket,
                      spec,
                      objects,
                      ids,
                      std::vector<std::byte>(spec.size_bytes, std::byte{0x5a}),
                      std::vector<std::byte>(spec.metadata_bytes, std::byte{0xa5})};
  OBJ_DO(store(plan));
  OBJ_TRY(const auto meeting, SharedValue<LoadMeeting>::create());
  OBJ_DO(run_processes(plan, *meeting));
  if (meeting->failures > 0) return std::unexpected(std::string(meeting->failure.data()));
  LoadTally all;
  for (uint32_t process = 0; process < spec.processes; process++) {
    all.merge(meeting->tallies[process]);
  }
  return all;
}

}  // namespace objbench
