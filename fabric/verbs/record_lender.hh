// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/record_lender.hh -- the holder's side of reads of records: it puts their bytes where
// the reader's card can read them. See "Records" in docs/internals/verbs.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <span>

#include "base/loop/workers.hh"
#include "fabric/message_transport.hh"
#include "fabric/record_source.hh"
#include "fabric/verbs/exchange_wire.hh"

namespace obj::verbs {

// The window consists of units. It begins with a slot for each, which describes the loan that
// starts there.
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class RecordLender {
 public:
  // Far more than storage delivers in the round trip of a message.
  static constexpr uint64_t kWindowBytes = 8 << 20;
  static constexpr uint64_t kShareBytes = kWindowBytes / 4;  // of one reader
  // A reader that has loans and is silent for longer loses its connection.
  static constexpr uint64_t kLoanNs = 10'000'000'000;

  // REQUIRES: `window` has kWindowBytes of zeros.
  RecordLender(MessageTransport& messages, RecordSource& records, std::span<std::byte> window,
               Workers& workers)
      : messages_(messages),
        records_(records),
        window_(window),
        copies_(workers.count() > 0 ? workers.open(JobKind::kBytes, workers.count()) : nullptr) {}

  // False: the reader has broken the protocol.
  [[nodiscard]] bool on_borrow(PeerId peer, const Borrow& borrow, uint64_t now_ns);
  void on_peer_down(PeerId peer);
  [[nodiscard]] bool has_loans(PeerId peer) const {
    const auto borrower = borrowers_.find(peer);
    return borrower != borrowers_.end() && !borrower->second.loans.empty();
  }

  // Lends some of what storage has delivered. Returns how many readers it has answered.
  uint32_t work(uint64_t now_ns);
  [[nodiscard]] bool has_work() const { return has_work_; }
  // About once a second. Drops silent readers, and tells those that wait for room to go on waiting.
  void step(uint64_t now_ns);

 private:
  static constexpr uint64_t kUnitBytes = 16 << 10;
  // The core copies less than this in the time that it takes to hand a job over.
  static constexpr uint64_t kJobBytesMin = 64 << 10;
  static constexpr uint32_t kUnits = kWindowBytes / kUnitBytes;

  struct Loan {
    ObjectId id{};
    std::optional<RecordSource::Ticket> ticket{};  // until it is answered
    std::optional<Result<RecordReply>> reply{};    // likewise
    uint32_t unit = 0;                             // its first; 0: it has none
    bool is_copying = false;                       // a job has its ticket and its units
  };
  struct Borrower {
    std::map<uint64_t, Loan> loans;  // by the reader's number
    std::deque<uint64_t> replied;    // of those, in their order
    Lent answer{};                   // not sent yet
    uint32_t units = 0;
    uint64_t ends_ns = 0;  // of its loans, if it has units
  };

  bool serve(PeerId peer, Borrower& borrower, uint64_t now_ns);
  [[nodiscard]] std::optional<uint32_t> find_room(uint32_t units) const;
  void copy(PeerId peer, uint64_t number, Loan& loan, std::span<const std::byte> bytes);
  void on_copied(PeerId peer, uint64_t number, uint32_t unit, size_t size_bytes);
  void end(Borrower& borrower, uint64_t number);

  MessageTransport& messages_;
  RecordSource& records_;
  const std::span<std::byte> window_;
  std::map<PeerId, Borrower> borrowers_;
  // The number of units by the first one. The slots come first.
  std::map<uint32_t, uint32_t> taken_{{0, uint64_t{kUnits} * kSlotBytes / kUnitBytes}};
  uint64_t generation_ = 0;  // of the last loan
  PeerId turn_ = 0;          // the first borrower from this one on is served next
  bool has_work_ = false;
  const std::unique_ptr<JobQueue> copies_;  // null: there are no workers
};

}  // namespace obj::verbs
