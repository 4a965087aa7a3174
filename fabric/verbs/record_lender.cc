// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/record_lender.hh"

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/cpu/memory_barrier.hh"
#include "base/log.hh"
#include "store/shared/read_rule.hh"

namespace obj::verbs {

static_assert(kLoanBytesMax <= kRecordReadBytesMax && kLoanBytesMax <= RecordLender::kShareBytes);

bool RecordLender::on_borrow(PeerId peer, const Borrow& borrow, uint64_t now_ns) {
  Borrower& borrower = borrowers_[peer];
  borrower.ends_ns = now_ns + kLoanNs;
  for (const uint64_t number : borrow.ended) end(borrower, number);
  for (const Borrow::Ask& ask : borrow.asks) {
    if (borrower.loans.size() == kLoansMax || borrower.loans.contains(ask.number)) return false;
    Loan& loan = borrower.loans[ask.number];
    loan.id = ask.id;
    loan.ticket = records_.request(
        {peer, ask.id, ask.origin, ask.offset, ask.size_bytes, ask.data_bytes, ask.metadata_bytes},
        [this, &borrower, &loan, number = ask.number](const Result<RecordReply>& reply) {
          loan.reply = reply;
          borrower.replied.push_back(number);
          has_work_ = true;
        });
  }
  if (borrower.loans.empty()) borrowers_.erase(peer);
  return true;
}

void RecordLender::on_peer_down(PeerId peer) {
  Borrower& borrower = borrowers_[peer];
  while (!borrower.loans.empty()) end(borrower, borrower.loans.begin()->first);
  borrowers_.erase(peer);
}

// A reader's card may still read the bytes, so the slot changes before they do.
void RecordLender::end(Borrower& borrower, uint64_t number) {
  const auto ended = borrower.loans.extract(number);
  if (ended.empty()) return;
  const Loan& loan = ended.mapped();
  has_work_ = true;
  if (loan.reply) std::erase(borrower.replied, number);
  if (loan.ticket) records_.release(*loan.ticket);
  std::erase_if(borrower.answer.loans,
                [number](const auto& each) { return each.number == number; });
  if (loan.unit == 0) return;
  borrower.units -= taken_.at(loan.unit);
  if (loan.is_copying) return;
  std::memset(&window_[uint64_t{loan.unit} * kSlotBytes], 0, kSlotBytes);
  store_barrier();
  taken_.erase(loan.unit);
}

// A turn copies at most one reader's share. Nobody passes a reader that waits for room, or small
// loans could starve a large one.
uint32_t RecordLender::work(uint64_t now_ns) {
  if (!std::exchange(has_work_, false)) return 0;
  bool may_lend = true;  // the copies that have ended are answered in any case
  PeerId place = turn_;
  for (size_t left = borrowers_.size(); left > 0; left--) {
    const auto next = borrowers_.lower_bound(place);
    auto& [peer, borrower] = next != borrowers_.end() ? *next : *borrowers_.begin();
    const size_t waiting = borrower.replied.size();
    may_lend = may_lend && serve(peer, borrower, now_ns);
    const bool has_begun = borrower.replied.size() < waiting;
    Lent answer = std::exchange(borrower.answer, {});
    place = peer + 1;
    if (may_lend || has_begun) turn_ = place;
    has_work_ |= has_begun;
    if (answer.loans.empty()) continue;
    if (!messages_.send(peer, encode(std::move(answer)))) messages_.hang_up(peer);
    has_work_ = true;
    return 1;
  }
  return 0;
}

// False: the window has no room for its next loan.
bool RecordLender::serve(PeerId peer, Borrower& borrower, uint64_t now_ns) {
  for (; !borrower.replied.empty(); borrower.replied.pop_front()) {
    const uint64_t number = borrower.replied.front();
    Loan& loan = borrower.loans.at(number);
    if (const Result<RecordReply>& reply = loan.reply.value()) {
      const auto units = static_cast<uint32_t>((reply->bytes.size() + kUnitBytes - 1) / kUnitBytes);
      if (borrower.units + units > kShareBytes / kUnitBytes) break;
      const std::optional<uint32_t> unit = find_room(units);
      if (!unit) return false;
      taken_[*unit] = units;
      if (borrower.units == 0) borrower.ends_ns = now_ns + kLoanNs;
      borrower.units += units;
      loan.unit = *unit;
      copy(peer, number, loan, reply->bytes);
    } else {
      borrower.answer.loans.push_back({.number = number, .fault = record_fault_of(reply.error())});
      records_.release(std::exchange(loan.ticket, std::nullopt).value());
    }
    loan.reply.reset();
  }
  return true;
}

std::optional<uint32_t> RecordLender::find_room(uint32_t units) const {
  uint32_t free = 0;
  for (const auto& [first, count] : taken_) {
    if (first - free >= units) break;
    free = first + count;
  }
  return kUnits - free >= units ? std::optional(free) : std::nullopt;
}

void RecordLender::copy(PeerId peer, uint64_t number, Loan& loan,
                        std::span<const std::byte> bytes) {
  loan.is_copying = true;
  const auto work = [bytes, to = &window_[loan.unit * kUnitBytes]] {
    std::memcpy(to, bytes.data(), bytes.size());
    store_barrier();
  };
  const auto done = [this, peer, number, unit = loan.unit, size_bytes = bytes.size(),
                     ticket = std::exchange(loan.ticket, std::nullopt).value()] {
    records_.release(ticket);
    on_copied(peer, number, unit, size_bytes);
  };
  if (copies_ != nullptr && bytes.size() >= kJobBytesMin) return copies_->post(work, done);
  work();
  done();
}

// Nobody knows the generation before the answer, so the order of these stores does not matter.
void RecordLender::on_copied(PeerId peer, uint64_t number, uint32_t unit, size_t size_bytes) {
  has_work_ = true;
  const auto borrower = borrowers_.find(peer);
  // The loan may have ended meanwhile, and another have taken its number.
  if (borrower == borrowers_.end() || !borrower->second.loans.contains(number) ||
      borrower->second.loans.at(number).unit != unit) {
    taken_.erase(unit);
    return;
  }
  Loan& loan = borrower->second.loans.at(number);
  loan.is_copying = false;
  SlotLine line{};
  line.control = make_control(SlotState::kSealed, ++generation_);
  line.id = loan.id;
  line.offset = unit * kUnitBytes;
  line.data_bytes = line.ready_bytes = size_bytes;
  std::memcpy(&window_[uint64_t{unit} * kSlotBytes], &line, sizeof line);
  store_barrier();
  borrower->second.answer.loans.push_back(
      {.number = number, .place = Lent::Place{unit, generation_, line.offset}});
}

void RecordLender::step(uint64_t now_ns) {
  for (const auto& [peer, borrower] : borrowers_) {
    if (borrower.units > 0 && now_ns >= borrower.ends_ns) {
      log::warn("verbs_loan_late",
                {{"peer", peer}, {"why", "it does not read the record it asked for"}});
      messages_.hang_up(peer);
    } else if (borrower.units == 0 && !borrower.replied.empty()) {
      if (!messages_.send(peer, encode(Lent{}))) messages_.hang_up(peer);
    }
  }
}

}  // namespace obj::verbs
