// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/io/request_window.hh"

#include <algorithm>
#include <numeric>

#include "tools/objctl/io/interruption.hh"

namespace objctl {
namespace {

// How often the bar moves, and signals are looked for.
constexpr int32_t kPollTickMs = 100;

uint64_t sum_of_bytes(const std::vector<SizedObject>& objects) {
  return std::accumulate(
      objects.begin(), objects.end(), uint64_t{0},
      [](uint64_t sum, const SizedObject& object) { return sum + object.bytes; });
}

}  // namespace

RequestWindow::RequestWindow(const Session& session, const std::vector<SizedObject>& objects,
                             const ManyCalls& calls, const GlobalOptions& global)
    : session_(session),
      objects_(objects),
      calls_(calls),
      global_(global),
      progress_(calls.verb, sum_of_bytes(objects), calls.shown) {}

Outcome<int> RequestWindow::run() {
  const Interruption interruption;
  auto next = objects_.begin();
  while (next != objects_.end() || !flights_.empty()) {
    if (Interruption::noted()) return interrupted(calls_.verb);
    int status = OBJ_OK;
    if (next != objects_.end() && has_room_for(*next)) {
      status = begin(*next++);
    } else {
      OBJ_TRY(status, look_at_oldest());
    }
    if (status == OBJ_EDISCONNECTED) break;
  }
  return worst_;
}

bool RequestWindow::has_room_for(const SizedObject& object) const {
  if (flights_.empty()) return true;
  return flights_.size() < kRequestsMax && bytes_in_flight_ < kBytesMax &&
         object.bytes <= kBytesMax - bytes_in_flight_;
}

int RequestWindow::begin(const SizedObject& object) {
  obj_request* request = nullptr;
  const int status = calls_.start(&object.name.id, &request);
  if (status != OBJ_OK) {
    tell(object, status);
    return status;
  }
  flights_.push_back({&object, request, Clock::now()});
  bytes_in_flight_ += object.bytes;
  return OBJ_OK;
}

Outcome<int> RequestWindow::look_at_oldest() {
  Flight& oldest = flights_.front();
  const int status = obj_wait_all(session_.get(), &oldest.request, 1, kPollTickMs, nullptr);
  const SizedObject& object = *oldest.object;
  if (oldest.request != nullptr) {
    progress_.advance(0);
    if (!calls_.patience || Clock::now() - oldest.start <= *calls_.patience) return OBJ_OK;
    return unanswered(calls_.verb + " " + object.name.spelling);
  }
  bytes_in_flight_ -= object.bytes;
  flights_.pop_front();
  tell(object, status);
  return status;
}

// REQUIRES: no call into libobj since the one that failed.
void RequestWindow::tell(const SizedObject& object, int status) {
  const bool is_failure = status != OBJ_OK && !(calls_.may_be_gone && status == OBJ_ENOTFOUND);
  if (is_failure) {
    const Failure failure =
        library_failure(status, calls_.verb + " " + object.name.spelling).error();
    progress_.step_aside();
    worst_ = std::max(worst_, report(failure, global_));
  }
  progress_.advance(object.bytes);
}

}  // namespace objctl
