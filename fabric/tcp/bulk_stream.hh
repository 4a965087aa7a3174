// SPDX-License-Identifier: Apache-2.0
// fabric/tcp/bulk_stream.hh -- one TCP connection for large reads: the owner's end, and the
// reader's. Layout: "Reads" in docs/internals/ucx.md.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <vector>

#include "base/result.hh"
#include "base/unique_fd.hh"
#include "fabric/tcp/bulk.hh"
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

// Threads: the reactor thread.
class StreamSender {
 public:
  explicit StreamSender(UniqueFd socket) : socket_(std::move(socket)) {}

  int fd() const { return socket_.get(); }
  bool has_unsent() const { return !items_.empty(); }
  bool awaits_receipts() const { return !lent_.empty(); }
  bool empty() const { return !has_unsent() && !awaits_receipts(); }

  // `data` stays as it is until `token` is given back. `lends`: it is not copied (PagePipe).
  void push(uint32_t number, std::span<const std::byte> data, uint64_t token, bool lends);
  // Takes receipts, and sends up to about `bytes_max`. How many the kernel took; 0: it takes none
  // now. Appends the tokens of what it has copied, and of what the reader has; also if it fails.
  // kDisconnected.
  Result<size_t> send(size_t bytes_max, std::vector<uint64_t>& done);
  // Resets the connection, so that the kernel sends no more. The tokens that were not given back.
  std::vector<uint64_t> end();

 private:
  struct Item {
    StreamHeader header;
    std::span<const std::byte> data{};
    uint64_t token = 0;
  };

  Result<void> take_receipts(std::vector<uint64_t>& done);
  ssize_t copy_some(size_t bytes_max);
  ssize_t lend_some();
  void advance(size_t bytes, std::vector<uint64_t>& done);

  UniqueFd socket_;
  std::deque<Item> items_;
  size_t sent_bytes_ = 0;         // of the first one, header included
  std::deque<Item> lent_;         // sent, and without a receipt
  std::optional<PagePipe> pipe_;  // from the first that is lent, until empty()
};

// Threads:  the reactor thread.
// Lifetime: `handler` outlives it.
class StreamReceiver {
 public:
  StreamReceiver(UniqueFd socket, PeerId owner, BulkHandler& handler)
      : socket_(std::move(socket)), owner_(owner), handler_(handler) {}

  int fd() const { return socket_.get(); }
  // Receives up to about `bytes_max`, straight to where the handler wants them. 0: there are none
  // now. kDisconnected. kInvalid: the handler did not ask for that.
  Result<size_t> receive(size_t bytes_max);
  // No more will come: what was arriving, or is unproven, is told as not filled.
  void end();

 private:
  Result<void> advance(size_t bytes);
  Result<void> on_filled();
  bool on_header();

  UniqueFd socket_;
  PeerId owner_;
  BulkHandler& handler_;
  std::array<std::byte, sizeof(StreamHeader)> header_{};  // of the next read
  size_t header_bytes_ = 0;                               // of it, that are here
  StreamHeader arriving_{};
  std::span<std::byte> rest_{};    // where the rest of its data goes
  std::deque<uint32_t> unproven_;  // numbers of lent reads that are here, and not known to be kept
};

}  // namespace obj::ucx
