// SPDX-License-Identifier: Apache-2.0
// fabric/tcp/bulk_stream.hh -- one TCP connection for large reads: the owner's end, and the
// reader's. Layout: "Reads" in docs/internals/ucx.md.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "base/os/unique_fd.hh"
#include "base/result.hh"
#include "fabric/tcp/destinations.hh"
#include "fabric/tcp/page_pipe.hh"

namespace obj::ucx {

enum class StreamKind : uint32_t {
  kCopied,  // data follows
  kLent,    // data follows, which counts once it is kKept; the reader answers it with a receipt
  kKept,    // the oldest lent one was unchanged until its receipt came
};

struct StreamHeader {
  uint32_t number;
  uint32_t size_bytes;  // of the data
  StreamKind kind = StreamKind::kCopied;

  friend bool operator==(const StreamHeader&, const StreamHeader&) = default;
};
static_assert(sizeof(StreamHeader) == 12);

// How long a stream may keep the thread that runs it.
enum class Pace : uint8_t {
  kCore,           // about a megabyte, 0.2 ms
  kWorker,         // 2 ms
  kPatientWorker,  // the same, and it waits 0.5 ms for a peer that is due to go on
};

struct StreamTurn {
  size_t bytes = 0;              // of headers and data
  size_t payload_bytes = 0;      // of data
  bool is_blocked = false;       // it has ended because nothing moved
  std::optional<Error> error{};  // kDisconnected. kInvalid: the peer sent what was not asked for
};

// Threads: one at a time, but push() and fd() also while another thread is in run().
class StreamSender {
 public:
  struct Sent {
    uint64_t token;
    uint32_t size_bytes;
  };

  explicit StreamSender(UniqueFd socket) : socket_(std::move(socket)) {}

  int fd() const { return socket_.get(); }
  bool has_unsent() const { return !items_.empty() || !pushed_.empty(); }
  bool awaits_receipts() const { return !lent_.empty(); }
  bool empty() const { return !has_unsent() && !awaits_receipts(); }

  // `data` stays as it is until `token` is given back. `lends`: it is not copied (PagePipe).
  void push(uint32_t number, std::span<const std::byte> data, uint64_t token, bool lends);
  // Takes receipts, and sends.
  StreamTurn run(Pace pace);
  // Resets the connection, so that the kernel sends no more, and gives back all tokens.
  void end();
  // What the kernel has copied, what the reader has, and what end() has given up. The caller
  // empties it.
  std::vector<Sent>& sent() { return sent_; }

 private:
  struct Item {
    StreamHeader header;
    std::span<const std::byte> data{};
    uint64_t token = 0;
  };

  Result<size_t> send(size_t bytes_max);
  void take_pushed();
  Result<void> take_receipts();
  ssize_t copy_some(size_t bytes_max);
  ssize_t lend_some();
  void advance(size_t bytes);
  void give_back(const Item& item) { sent_.push_back({item.token, item.header.size_bytes}); }

  UniqueFd socket_;
  std::mutex mutex_;
  std::vector<Item> pushed_;  // guarded by mutex_ while run() runs
  std::deque<Item> items_;
  size_t sent_bytes_ = 0;         // of the first one, header included
  size_t payload_bytes_ = 0;      // in this run()
  std::deque<Item> lent_;         // sent, and without a receipt
  std::optional<PagePipe> pipe_;  // from the first that is lent, until empty()
  std::vector<Sent> sent_;
};

// Threads: one at a time, but fd() also while another thread is in run().
class StreamReceiver {
 public:
  // The destination is free again. kSystem with EFAULT: it is not writable. kDisconnected.
  struct Arrival {
    uint32_t number;
    uint32_t size_bytes;
    Result<void> result;
  };

  StreamReceiver(UniqueFd socket, std::shared_ptr<Destinations> destinations)
      : socket_(std::move(socket)), destinations_(std::move(destinations)) {}

  int fd() const { return socket_.get(); }
  // Receives straight into the destinations.
  StreamTurn run(Pace pace);
  // No more will come: what was arriving, or is unproven, fails.
  void end();
  // One for each destination that it has taken and is done with. The caller empties it.
  std::vector<Arrival>& arrivals() { return arrivals_; }

 private:
  Result<size_t> receive(size_t bytes_max);
  ssize_t fill(size_t bytes_max);
  ssize_t discard();
  Result<void> advance(size_t bytes);
  Result<void> on_filled();
  bool on_header();

  UniqueFd socket_;
  std::shared_ptr<Destinations> destinations_;
  std::array<std::byte, sizeof(StreamHeader)> header_{};  // of the next read
  size_t header_bytes_ = 0;                               // of it, that are here
  StreamHeader arriving_{};
  std::span<std::byte> rest_{};   // where the rest of its data goes
  bool is_unwritable_ = false;    // so the rest is discarded
  size_t payload_bytes_ = 0;      // in this run()
  std::deque<Arrival> unproven_;  // lent reads that are here, and not known to be kept
  std::vector<Arrival> arrivals_;
};

}  // namespace obj::ucx
