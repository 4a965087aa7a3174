// SPDX-License-Identifier: Apache-2.0
// fabric/direct/served_connection.hh -- the holder's end of one direct connection.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "base/os/unique_fd.hh"
#include "base/result.hh"
#include "fabric/direct/page_pipe.hh"
#include "fabric/direct/serving_reader.hh"
#include "fabric/direct/wire.hh"

namespace obj::direct {

// It answers one batch after the other. No pin outlasts a system call, so a reader that stops
// holds nothing. If a copy is gone before the rest of its bytes is sent, the connection ends.
//
// Threads: one.
class ServedConnection {
 public:
  // So much is sent before other connections get their turn.
  static constexpr size_t kTurnBytes = 1 << 20;

  enum class Needs : uint8_t { kAsks, kRoom, kEnd };
  struct Turn {
    Needs needs = Needs::kAsks;  // before its next turn
    size_t payload_bytes = 0;    // that it has sent
  };

  // `socket` must not block.
  ServedConnection(UniqueFd socket, Role role) : socket_(std::move(socket)), role_(role) {}

  [[nodiscard]] int fd() const { return socket_.get(); }
  // Receives and answers what it can without waiting.
  Turn serve(ServingReader& reader, uint64_t now_ns = 0);

 private:
  [[nodiscard]] bool is_answering() const {
    return unsent_head_bytes_ > 0 || next_ < items_.size();
  }
  // The next three return false, or 0, if they must wait.
  Result<bool> receive();
  Result<bool> begin_answer(ServingReader& reader);
  Result<size_t> send(ServingReader& reader);
  ssize_t copy_some(ServingReader& reader);
  void advance(size_t bytes);
  void keep_leases(const ServingReader& reader, uint64_t now_ns);

  UniqueFd socket_;
  const Role role_;
  std::vector<std::byte> inbox_ = std::vector<std::byte>(512);  // it grows to the longest batch
  size_t inbox_bytes_ = 0;

  // The answer that is being sent.
  std::vector<Ask> asks_;
  std::vector<Head> heads_;
  size_t unsent_head_bytes_ = 0;
  std::vector<Item> items_;
  size_t next_ = 0;               // in items_
  bool is_splicing_ = false;      // that item has begun to go through the pipe
  std::optional<PagePipe> pipe_;  // until the connection waits for asks
  size_t payload_bytes_ = 0;      // of this turn
  bool has_leases_ = false;       // for its unsent items

  // Of the last answers, the copies that the reader may name again: those that it checks, and the
  // last one, whose ranges may go on. Such asks can wait behind the present answer.
  std::array<std::vector<Head>, 4> awaited_;
  size_t answers_ = 0;
  uint64_t renew_ns_ = 0;
};

}  // namespace obj::direct
