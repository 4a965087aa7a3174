// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/plugin/client_queue.hh -- a client's queue pair: collects READs, posts them with one
// doorbell, and counts those that have completed.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "fabric/verbs/client_wire.hh"
#include "fabric/verbs/device/handles.hh"
#include "fabric/verbs/plugin/card.hh"
#include "fabric/verbs/plugin/read_targets.hh"

namespace obj::verbs {

// READs are numbered from 1, and complete in that order. None writes after the destruction.
//
// Lifetime: the card must outlive it.  Threads: one at a time.
class ClientQueue {
 public:
  // It has failed if the device has no more queue pairs.
  ClientQueue(Card& card, const ClientPath& path);
  ~ClientQueue();
  ClientQueue(const ClientQueue&) = delete;
  ClientQueue& operator=(const ClientQueue&) = delete;

  [[nodiscard]] bool has_failed() const { return has_failed_; }
  void fail() { has_failed_ = true; }
  [[nodiscard]] const ClientPath& path() const { return path_; }
  bool connect(const QueueAddress& holder);

  [[nodiscard]] bool has_room() const { return added_ - completed_ < kWorksMax; }
  [[nodiscard]] uint64_t added() const { return added_; }
  [[nodiscard]] uint64_t completed() const { return completed_; }
  [[nodiscard]] uint64_t completed_bytes() const { return completed_bytes_; }
  [[nodiscard]] uint64_t open_bytes() const { return added_bytes_ - completed_bytes_; }

  // Returns the READ's number. With `is_fenced`, neither it nor a later one starts before all
  // earlier ones have completed. REQUIRES: has_room(), and remote.holds() the bytes.
  uint64_t add(const MemoryLayout& remote, uint64_t offset, ReadTarget target,
               bool is_fenced = false);
  void post();
  // Takes a few completions, so that the card has work while the caller copies their bytes.
  void poll();

  // Returns a descriptor that a later completion makes readable. Call take_event() then.
  int arm();
  void take_event();
  void leave_in_child() const;

 private:
  static constexpr size_t kWorksMax = 256;
  // A completion is signalled after so much, and after the last READ of a doorbell.
  static constexpr uint64_t kSignalBytes = 256 << 10;
  static constexpr size_t kSignalWorks = 64;

  Card& card_;
  ClientPath path_;  // with the numbers of this queue pair
  ChannelHandle events_;
  CompletionQueueHandle completions_;
  ibv_qp* pair_ = nullptr;
  bool has_failed_ = true;
  bool is_armed_ = false;
  std::vector<ibv_send_wr> works_;  // not posted yet
  std::vector<ibv_sge> pieces_;     // one for each
  uint64_t added_ = 0;
  uint64_t completed_ = 0;
  uint64_t added_bytes_ = 0;
  uint64_t completed_bytes_ = 0;
  std::array<uint64_t, kWorksMax> bytes_up_to_{};  // by the number of an open READ
};

}  // namespace obj::verbs
