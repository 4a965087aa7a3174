// SPDX-License-Identifier: Apache-2.0
// tools/objctl/io/request_window.hh -- one call for each of many objects, many of them in flight.
#pragma once

#include <obj/obj.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "tools/objctl/io/object_name.hh"
#include "tools/objctl/term/progress.hh"
#include "tools/objctl/io/session.hh"

namespace objctl {

struct SizedObject {
  ObjectName name;
  uint64_t bytes = 0;  // for the bar, and for how many are in flight; 0: nobody knows
};

// What is done with each object.
struct ManyCalls {
  std::string verb;                                        // begins the line of a failure
  std::function<int(const obj_id*, obj_request**)> start;  // as obj_..._async()
  // Of one call, beyond which objd must be stopped. Nothing: it may take any time.
  std::optional<std::chrono::milliseconds> patience;
  bool may_be_gone = false;  // nobody named them: one that went meanwhile is no failure
  Progress::Shown shown = Progress::Shown::kAuto;
};

// Objects are begun and told about in their order. What is being written cannot be evicted, so no
// more bytes are in flight than objd spills at once by itself; one object always is.
class RequestWindow {
 public:
  static constexpr size_t kRequestsMax = 1024;

  // All must outlive it, and `objects` also the session, which borrows their ids.
  // REQUIRES: the session was opened for kRequestsMax operations.
  RequestWindow(const Session& session, const std::vector<SizedObject>& objects,
                const ManyCalls& calls, const GlobalOptions& global);

  // Makes the call for each object. A failure is told as "VERB NAME: ..." and the rest is still
  // done, unless objd is gone. Returns the worst exit code; OBJ_ECANCELLED if a signal came.
  // Once.
  Outcome<int> run();

 private:
  using Clock = std::chrono::steady_clock;
  static constexpr uint64_t kBytesMax = uint64_t{256} << 20;

  struct Flight {
    const SizedObject* object;
    obj_request* request;
    Clock::time_point start;
  };

  bool has_room_for(const SizedObject& object) const;
  // Returns the status of a call that failed at once.
  int begin(const SizedObject& object);
  // Gives the oldest one a moment. Returns its status if it is complete, else OBJ_OK.
  Outcome<int> look_at_oldest();
  void tell(const SizedObject& object, int status);

  const Session& session_;
  const std::vector<SizedObject>& objects_;
  const ManyCalls& calls_;
  const GlobalOptions& global_;
  Progress progress_;
  std::deque<Flight> flights_;
  uint64_t bytes_in_flight_ = 0;
  int worst_ = kExitOk;
};

}  // namespace objctl
