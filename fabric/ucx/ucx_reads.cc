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
      streams_(make_streams(timers, options)),
      asker_(fabric, streams_.get(), completions, options.asker, options.seed),
      source_(source),
      answerer_(fabric, source_, streams_.get(), options.answerer),
      timer_(timers, [this](uint64_t now_ns) { on_due(now_ns); }),
      probe_timer_(timers, [this](uint64_t now_ns) { step_probes(now_ns); }) {
  fabric.attach(Service::kReads, *this);
  fabric.attach_bulk(*this);
}

// Their jobs may use the buffers of probes.
UcxReads::~UcxReads() { streams_.reset(); }

// Without them all goes on, slower.
std::unique_ptr<ucx::BulkStreams> UcxReads::make_streams(TimerQueue& timers,
                                                         const UcxReadsOptions& options) {
  if (!options.has_streams || !fabric_.is_tcp_alone()) return nullptr;
  auto streams = ucx::BulkStreams::create(*this, timers, options.workers);
  Result<void> listens{};
  if (streams && !fabric_.listen_address().empty()) {
    const auto where = ucx::parse_socket_address(fabric_.listen_address());
    listens =
        where ? (*streams)->listen(*where, fabric_.port_rules()) : std::unexpected(where.error());
  }
  if (streams && listens) return std::move(*streams);
  log::warn("streams_off", {{"why", streams ? listens.error() : streams.error()}});
  return nullptr;
}

Result<void> UcxReads::add_to(Reactor& reactor) {
  reactor_ = &reactor;
  if (const auto added = reactor.add(*this); !added || streams_ == nullptr) return added;
  return reactor.watch(streams_->fd(), *streams_);
}

void UcxReads::probe(const ucx::SocketAddress& address, ProbeDone done) {
  probes_.push_back({ucx::ReadProbe(fabric_, streams_.get(), address), std::move(done)});
  probe_timer_.wake();
}

PayloadCounts UcxReads::payload() const {
  const PayloadCounts framed{.core_bytes = framed_bytes_ + answerer_.framed_bytes()};
  return streams_ != nullptr ? framed + streams_->payload() : framed;
}

void UcxReads::on_due(uint64_t now_ns) {
  asker_.step(now_ns);
  answerer_.step(now_ns);
  timer_.fire_by(std::min(asker_.next_step_ns(), answerer_.next_step_ns()));
}

// A core that polled meanwhile would take a CPU from the workers.
void UcxReads::on_streams_handed_over() {
  if (reactor_ != nullptr) reactor_->skip_polling();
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
  const bool is_idle =
      asker_.is_idle() && answerer_.is_idle() && probes_.empty() && are_streams_idle();
  return is_idle ? 0 : work();
}

[[gnu::noinline]] uint32_t UcxReads::work() {
  const uint32_t answered = answerer_.work();  // first, so that it leaves in this turn
  const bool awaits_bulk = asker_.awaits_bulk() || !probes_.empty();
  const uint32_t moved = streams_ != nullptr ? streams_->progress(awaits_bulk) : uint32_t{0};
  const uint32_t asked = asker_.work();
  timer_.fire_by(std::min(asker_.next_step_ns(), answerer_.next_step_ns()));
  return answered + moved + asked;
}

bool UcxReads::arm() {
  const bool may_sleep = are_streams_idle() || streams_->arm();
  return may_sleep && !answerer_.has_work() && !asker_.has_work();
}

void UcxReads::on_peer_up(PeerId peer, bool is_ours) {
  if (ucx::ReadProbe* const probe = probe_of(peer)) return probe->on_peer_up();
  if (is_ours) return asker_.on_peer_up(peer);
  answerer_.on_peer_up(peer);
  if (streams_ == nullptr) return;
  // One that is not sent is not taken up.
  for (const ucx::StreamOffer& offer : streams_->offer(peer)) {
    static_cast<void>(
        fabric_.transport(Service::kReads).send(peer, ucx::encode_stream_offer(offer)));
  }
}

// Each side ignores peers that are the other's.
void UcxReads::on_message(PeerId peer, std::span<const std::byte> message) {
  if (ucx::ReadProbe* const probe = probe_of(peer)) return probe->on_message(message);
  answerer_.on_orders(peer, message);
  const auto offer = ucx::decode_stream_offer(message);
  if (!offer) return asker_.on_answers(peer, message);
  if (streams_ != nullptr && asker_.knows(peer)) {
    streams_->dial(peer, fabric_.dialled_address(peer), *offer);
  }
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
  on_stream_received(peer, number, is_filled ? Result<void>{} : std::unexpected(kHalfArrived));
}

void UcxReads::on_stream_received(PeerId peer, uint32_t number, const Result<void>& result) {
  ucx::ReadProbe* const probe = probe_of(peer);
  if (probe != nullptr) return probe->on_bulk_received(number, result.has_value());
  asker_.on_bulk_received(peer, number, result);
}

void UcxReads::on_peer_down(PeerId peer, const Error& why) {
  if (ucx::ReadProbe* const probe = probe_of(peer)) {
    probe->on_peer_down(why);
  } else if (why.code == ErrorCode::kInvalid || why.code == ErrorCode::kLimit) {
    log::warn("reads_peer_down", {{"peer", peer}, {"error", why}});
  }
  answerer_.on_peer_down(peer);
  asker_.on_peer_down(peer, why);
  // Last, since the others take back the destinations that no stream has.
  if (streams_ != nullptr) streams_->drop(peer);
}

}  // namespace obj
