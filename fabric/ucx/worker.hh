// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/worker.hh -- one UCP context with its one worker, and the frames that arrive at it.
#pragma once

#include <ucp/api/ucp.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <utility>

#include "base/result.hh"
#include "fabric/port_rules.hh"
#include "fabric/ucx/settings.hh"

namespace obj::ucx {

inline constexpr unsigned kFrameMessageId = 7;  // of UCX's active messages

// A listener of release 0.5 rejects a dial without this UCX client id before it names its release.
inline constexpr uint64_t kClientId = 0x6f626a64'00000001;

struct ArrivedFrame {
  ucp_ep_h from;                       // null: the sender did not say, or is gone
  std::span<const std::byte> header;   // the sender's, to be checked
  std::span<const std::byte> payload;  // empty if it is yet to be fetched
  void* rendezvous = nullptr;          // the descriptor to fetch the payload with
  size_t payload_bytes = 0;
};

// Is called from inside ucp_worker_progress(): it may send and receive, but must not close.
// Everything in the frame is valid only during the call.
using FrameSink = std::function<void(const ArrivedFrame&)>;

// Threads: one.  Lifetime: outlives its endpoints and listeners.
class Worker {
 public:
  // Its data ports lie in the range of the rules.
  static Result<std::unique_ptr<Worker>> create(const SettingsPlan& plan, const FrameSink& sink,
                                                const PortRules& rules = {});

  ucp_worker_h get() const { return worker_.get(); }
  // Readable when an armed worker has an event.
  int fd() const { return fd_; }
  // False: nothing happened.
  bool progress() {
    polls_++;
    state_ = State::kDrained;
    const unsigned events = ::ucp_worker_progress(worker_.get());
    if (events > 0)
      state_ = events == 1 && state_ == State::kDrained ? State::kMoved : State::kBusy;
    return events > 0;
  }
  // False: an event waits already.
  bool arm() {
    if (state_ == State::kArmed) return true;
    const bool is_armed = ::ucp_worker_arm(worker_.get()) == UCS_OK;
    state_ = is_armed && state_ == State::kDrained ? State::kArmed : State::kBusy;
    return is_armed;
  }
  // progress() would find nothing until fd() is readable.
  bool is_idle() const { return state_ == State::kArmed; }
  bool is_drained() const { return state_ == State::kDrained || state_ == State::kArmed; }
  // The last progress() had one event, and the caller knows that it left nothing to do.
  void assume_drained() {
    if (state_ == State::kMoved) state_ = State::kDrained;
  }
  // Call it when fd() was readable, and when a call into UCX leaves an operation pending.
  void wake() { state_ = State::kBusy; }
  // Calls of progress(), each of which is a system call for every TCP interface.
  uint64_t polls() const { return polls_; }

 private:
  enum class State : uint8_t { kBusy, kMoved, kDrained, kArmed };

  using ContextHandle = std::unique_ptr<ucp_context, decltype(&::ucp_cleanup)>;
  using WorkerHandle = std::unique_ptr<ucp_worker, decltype(&::ucp_worker_destroy)>;

  Worker(ContextHandle context, WorkerHandle worker, FrameSink sink)
      : context_(std::move(context)), worker_(std::move(worker)), sink_(std::move(sink)) {}
  static Result<std::unique_ptr<Worker>> try_create(const SettingsPlan& plan,
                                                    const FrameSink& sink);
  Result<void> attach();
  static ucs_status_t on_active_message(void* self, const void* header, size_t header_bytes,
                                        void* data, size_t data_bytes,
                                        const ucp_am_recv_param_t* param);

  ContextHandle context_;
  WorkerHandle worker_;
  const FrameSink sink_;
  State state_ = State::kBusy;
  uint64_t polls_ = 0;
  int fd_ = -1;  // the worker's
};

}  // namespace obj::ucx
