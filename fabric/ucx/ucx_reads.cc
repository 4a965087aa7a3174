// SPDX-License-Identifier: Apache-2.0
#include "fabric/ucx/ucx_reads.hh"

#include <algorithm>
#include <utility>

#include "base/clock.hh"
#include "base/log.hh"

namespace obj {

UcxReads::UcxReads(UcxFabric& fabric, ReadSource& source, ReadCompletions& completions,
                   const UcxReadsOptions& options)
    : fabric_(fabric),
      streams_(make_streams(options.has_streams && fabric.is_tcp_alone())),
      asker_(fabric, completions, options.asker, options.seed),
      source_(source),
      answerer_(fabric, source_, streams_.get(), options.answerer) {
  fabric.attach(Service::kReads, *this);
  fabric.attach_bulk(*this);
}

// Without them all goes on, slower.
std::unique_ptr<ucx::BulkStreams> UcxReads::make_streams(bool is_wanted) {
  if (!is_wanted) return nullptr;
  auto streams = ucx::BulkStreams::create(*this, *this);
  Result<void> listens{};
  if (streams && !fabric_.listen_address().empty()) {
    const auto where = ucx::parse_socket_address(fabric_.listen_address());
    listens = where ? (*streams)->listen(*where) : std::unexpected(where.error());
  }
  if (streams && listens) return std::move(*streams);
  log::warn("streams_off", {{"why", streams ? listens.error() : streams.error()}});
  return nullptr;
}

Result<void> UcxReads::add_to(Reactor& reactor) {
  if (const auto added = reactor.add(*this); !added || streams_ == nullptr) return added;
  return reactor.watch(streams_->fd(), *streams_);
}

void UcxReads::probe(const ucx::SocketAddress& address, ProbeDone done) {
  probes_.push_back({ucx::ReadProbe(fabric_, streams_.get(), address), std::move(done)});
}

ucx::ReadProbe* UcxReads::probe_of(PeerId peer) {
  for (RunningProbe& each : probes_) {
    if (each.probe.owns(peer)) return &each.probe;
  }
  return nullptr;
}

[[gnu::noinline]] void UcxReads::step_probes(uint64_t now_ns) {
  if (now_ns < next_probe_step_ns_) return;
  next_probe_step_ns_ = now_ns + ucx::ReadProbe::kStepNs;
  for (auto& [probe, done] : probes_) {
    probe.step(now_ns);
    if (probe.is_done() && done) std::exchange(done, nullptr)(probe.result());
  }
  probes_.remove_if([](const RunningProbe& each) { return each.probe.is_released(); });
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
  return answered + moved + asker_.work();
}

bool UcxReads::arm() {
  const bool may_sleep = are_streams_idle() || streams_->arm();
  return may_sleep && !answerer_.has_work() && !asker_.has_work();
}

void UcxReads::on_peer_up(PeerId peer, bool is_ours) {
  if (ucx::ReadProbe* const probe = probe_of(peer)) return probe->on_peer_up();
  if (is_ours) return asker_.on_peer_up(peer);
  answerer_.on_peer_up(peer);
  const auto offer = streams_ != nullptr ? streams_->offer(peer) : std::nullopt;
  // One that is not sent is not taken up.
  if (offer) {
    static_cast<void>(
        fabric_.transport(Service::kReads).send(peer, ucx::encode_stream_offer(*offer)));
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
  ucx::ReadProbe* const probe = probe_of(peer);
  return probe != nullptr ? probe->on_bulk_offered(number, size_bytes)
                          : asker_.on_bulk_offered(peer, number, size_bytes);
}

void UcxReads::on_bulk_received(PeerId peer, uint32_t number, bool is_filled) {
  ucx::ReadProbe* const probe = probe_of(peer);
  if (probe != nullptr) return probe->on_bulk_received(number, is_filled);
  asker_.on_bulk_received(peer, number, is_filled);
}

void UcxReads::on_peer_down(PeerId peer, const Error& why) {
  if (ucx::ReadProbe* const probe = probe_of(peer)) {
    probe->on_peer_down(why);
  } else if (why.code == ErrorCode::kInvalid || why.code == ErrorCode::kLimit) {
    log::warn("reads_peer_down", {{"peer", peer}, {"error", why}});
  }
  answerer_.on_peer_down(peer);
  asker_.on_peer_down(peer, why);
  if (streams_ != nullptr) streams_->drop(peer);  // last: what was arriving completes now
}

}  // namespace obj
