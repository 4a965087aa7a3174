// SPDX-License-Identifier: Apache-2.0
#include "fabric/ucx/ucx_reads.hh"

#include <algorithm>
#include <utility>

#include "base/clock.hh"
#include "base/log.hh"

namespace obj {

UcxReads::UcxReads(UcxFabric& fabric, ReadSource& source, ReadCompletions& completions,
                   TimerQueue& timers, const UcxReadsOptions& options)
    : fabric_(fabric),
      asker_(fabric, completions, options.asker, options.seed),
      source_(source),
      answerer_(fabric, source_, options.answerer),
      timer_(timers, [this](uint64_t now_ns) { on_due(now_ns); }),
      probe_timer_(timers, [this](uint64_t now_ns) { step_probes(now_ns); }) {
  fabric.attach(Service::kReads, *this);
  fabric.attach_bulk(*this);
}

void UcxReads::probe(const ucx::SocketAddress& address, ProbeDone done) {
  probes_.push_back({ucx::ReadProbe(fabric_, direct_.measure, address), std::move(done)});
  probe_timer_.wake();
}

void UcxReads::on_due(uint64_t now_ns) {
  asker_.step(now_ns);
  answerer_.step(now_ns);
  timer_.fire_by(std::min(asker_.next_step_ns(), answerer_.next_step_ns()));
}

ucx::ReadProbe* UcxReads::probe_of(PeerId peer) {
  for (RunningProbe& each : probes_) {
    if (each.probe.owns(peer)) return &each.probe;
  }
  return nullptr;
}

void UcxReads::step_probes(uint64_t now_ns) {
  for (auto& [probe, done] : probes_) {
    probe.step(now_ns);
    if (probe.is_done() && done) std::exchange(done, nullptr)(probe.result());
  }
  probes_.remove_if([](const RunningProbe& each) { return each.probe.is_released(); });
  if (!probes_.empty()) probe_timer_.fire_by(now_ns + ucx::ReadProbe::kStepNs);
}

uint32_t UcxReads::progress(uint32_t) {
  return asker_.is_idle() && answerer_.is_idle() ? 0 : work();
}

[[gnu::noinline]] uint32_t UcxReads::work() {
  const uint32_t answered = answerer_.work();  // first, so that it leaves in this turn
  const uint32_t asked = asker_.work();
  timer_.fire_by(std::min(asker_.next_step_ns(), answerer_.next_step_ns()));
  return answered + asked;
}

bool UcxReads::arm() { return !answerer_.has_work() && !asker_.has_work(); }

void UcxReads::on_peer_up(PeerId peer, bool is_ours) {
  if (ucx::ReadProbe* const probe = probe_of(peer)) return probe->on_peer_up();
  MessageTransport& messages = fabric_.transport(Service::kReads);
  if (is_ours) return asker_.on_peer_up(peer);
  answerer_.on_peer_up(peer);
  if (direct_.own == 0) return;
  // A reader that does not get it reads through UCX.
  static_cast<void>(messages.send(peer, ucx::encode_stream_offer({direct_.own})));
}

void UcxReads::on_offer(PeerId peer, const ucx::StreamOffer& offer) {
  const std::optional<SourceNode> holder = fabric_.identity(peer);
  if (!direct_.on_port || !holder) return;
  const bool is_for_reads = asker_.knows(peer);
  direct_.on_port(*holder, is_for_reads ? peer : 0,
                  fabric_.dialled_address(peer).with_port(offer.port));
  if (!is_for_reads) fabric_.transport(Service::kReads).hang_up(peer);
}

void UcxReads::on_message(PeerId peer, std::span<const std::byte> message) {
  if (ucx::ReadProbe* const probe = probe_of(peer)) return probe->on_message(message);
  if (answerer_.knows(peer)) return answerer_.on_orders(peer, message);
  const auto offer = ucx::decode_stream_offer(message);
  offer ? on_offer(peer, *offer) : asker_.on_answers(peer, message);
}

std::span<std::byte> UcxReads::on_bulk_offered(PeerId peer, uint32_t number, size_t size_bytes) {
  framed_bytes_ += size_bytes;
  ucx::ReadProbe* const probe = probe_of(peer);
  return probe != nullptr ? probe->on_bulk_offered(number, size_bytes)
                          : asker_.on_bulk_offered(peer, number, size_bytes);
}

void UcxReads::on_bulk_received(PeerId peer, uint32_t number, bool is_filled) {
  constexpr Error kHalfArrived{ErrorCode::kDisconnected, 0,
                               "reads: the connection broke while the data arrived"};
  if (ucx::ReadProbe* const probe = probe_of(peer))
    return probe->on_bulk_received(number, is_filled);
  asker_.on_bulk_received(peer, number, is_filled ? Result<void>{} : std::unexpected(kHalfArrived));
}

bool UcxReads::has_work(PeerId peer) {
  if (!asker_.knows(peer)) return probe_of(peer) != nullptr;
  const std::optional<SourceNode> holder = fabric_.identity(peer);
  return asker_.awaits(peer) || (holder && direct_.awaits && direct_.awaits(*holder));
}

void UcxReads::on_peer_down(PeerId peer, const Error& why) {
  if (ucx::ReadProbe* const probe = probe_of(peer)) {
    probe->on_peer_down(why);
  } else if (why.code == ErrorCode::kInvalid || why.code == ErrorCode::kLimit) {
    log::warn("reads_peer_down", {{"peer", peer}, {"error", why}});
  }
  answerer_.on_peer_down(peer);
  asker_.on_peer_down(peer, why);
  if (direct_.on_peer_down) direct_.on_peer_down(peer);
}

}  // namespace obj
