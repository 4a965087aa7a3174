// SPDX-License-Identifier: Apache-2.0
#include "client/direct/transfers.hh"

#include <array>
#include <utility>

#include "base/clock.hh"

namespace obj::client {

using direct::Channel;

namespace {

// Over verbs the limit is for each object: objd's one core stripes a large object over all cards,
// but cannot drive them with the small objects of all its clients.
bool is_too_large(std::span<const direct::Read> reads, const session::DirectGrant& grant) {
  uint64_t left_bytes = grant.call_bytes_max;
  for (size_t i = 0; i < reads.size(); i++) {
    const bool is_next_object = i > 0 && reads[i].ask.id != reads[i - 1].ask.id;
    if (is_next_object && grant.is_for_verbs != 0) left_bytes = grant.call_bytes_max;
    if (reads[i].ask.size_bytes > left_bytes) return true;
    left_bytes -= reads[i].ask.size_bytes;
  }
  return false;
}

}  // namespace

void Transfers::start(Transfer& transfer) {
  if (!transfer.loan) return;
  const session::DirectGrant& grant = transfer.loan.grant();
  if (grant.call_bytes_max != UINT64_MAX && is_too_large(transfer.reads, grant)) {
    return transfer.loan.keep();
  }
  Channel& channel = transfer.loan.channel();
  transfer.holder_incarnation = grant.holder_incarnation;
  transfer.is_started = true;
  transfer.is_over_verbs = grant.is_for_verbs != 0;
  transfer.pace = Pace(clock_.now_ns, clock_.deadline_ns, channel.resend_ns());
  if (!channel.start(transfer.reads, clock_)) return transfer.loan.close();
  open_++;
}

void Transfers::run(std::span<Transfer> all, uint64_t until_ns) {
  if (open_ == 0) return;
  uint64_t& now_ns = clock_.now_ns = monotonic_ns();
  // The connections remember between calls whether polling pays.
  AdaptiveSpin spin =
      std::ranges::find_if(all, [](const Transfer& each) { return !!each.loan; })->loan.spin();
  spin.on_activity(now_ns);
  while (const uint64_t wait_ns = next_wait_ns(all, until_ns)) {
    const bool polls = spin.should_spin(now_ns);
    const bool blocks =
        !polls && all.size() == 1 && !all[0].is_over_verbs && wait_ns == Channel::kBlockNs;
    if (!polls && !blocks) {
      sleep(all, wait_ns);
      now_ns = monotonic_ns();
    }
    bool has_moved = false;
    for (Transfer& each : all) {
      if (!each.loan || std::exchange(each.is_quiet, false)) continue;
      const auto [state, bytes] = each.loan.channel().advance(clock_, blocks);
      if (blocks) now_ns = monotonic_ns();
      if (bytes > 0 && !std::exchange(has_moved, true) && !polls) spin.on_wake(now_ns);
      each.pace.on_received(bytes);
      if (state == Channel::State::kBusy) continue;
      each.loan.spin() = spin;
      state == Channel::State::kReady ? each.loan.keep() : each.loan.close();
      if (--open_ == 0) return;
    }
    if (!blocks) now_ns = polls && !has_moved ? spin.pause(now_ns) : monotonic_ns();
    if (has_moved) spin.on_activity(now_ns);
  }
}

// Gives up the holders that are too slow. 0: the run is over.
[[gnu::always_inline]] inline uint64_t Transfers::next_wait_ns(std::span<Transfer> all,
                                                               uint64_t until_ns) {
  const uint64_t now_ns = clock_.now_ns;
  if (now_ns >= look_ns_ && is_cancelled_ != nullptr && !was_cancelled_) {
    look_ns_ = now_ns + Channel::kBlockNs;
    was_cancelled_ = is_cancelled_(context_) != 0;
  }
  if (was_cancelled_ || now_ns >= until_ns) return 0;
  uint64_t wait_ns = std::min(until_ns - now_ns, Channel::kBlockNs);
  for (Transfer& each : all) {
    if (!each.loan) continue;
    if (const uint64_t its_ns = each.pace.wait_ns(now_ns - clock_.preparing_ns)) {
      wait_ns = std::min(wait_ns, its_ns);
    } else {
      each.loan.close();
      open_--;
    }
  }
  return open_ > 0 ? wait_ns : 0;
}

[[gnu::noinline]] void Transfers::sleep(std::span<Transfer> all, uint64_t wait_ns) {
  std::array<pollfd, size_t{2} * DirectConnections::kCountMax> waits;
  size_t count = 0;
  const auto next_pair = [&] {
    return std::span(waits).subspan(std::exchange(count, count + 2)).first<2>();
  };
  for (const Transfer& each : all) {
    if (each.loan && !each.loan.channel().arm(next_pair())) return;
  }
  const timespec wait{.tv_sec = 0, .tv_nsec = static_cast<long>(wait_ns)};
  ::ppoll(waits.data(), std::exchange(count, 0), &wait, nullptr);
  for (Transfer& each : all) each.is_quiet = each.loan && !each.loan.channel().wake(next_pair());
}

}  // namespace obj::client
