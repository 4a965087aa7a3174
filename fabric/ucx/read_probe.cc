// SPDX-License-Identifier: Apache-2.0
#include "fabric/ucx/read_probe.hh"

#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "base/clock.hh"

namespace obj::ucx {
namespace {

// Long enough for one lost SYN, which Linux sends again after 1 s.
constexpr uint64_t kProbeConnectNs = 2'000'000'000;
// A server that speaks first has done so by then.
constexpr uint64_t kProbeQuietNs = 100'000'000;
// Below the fabric's own timeout, which closes the socket that tells the causes apart.
constexpr uint64_t kProbeHandshakeNs = 2'800'000'000;
constexpr uint64_t kProbeHandshakeNsMax = to_ns(kHandshakeMsMax - 200);
constexpr uint64_t kProbeTransferNs = 4'000'000'000;

constexpr size_t kProbeRoundTrips = 101;

constexpr Error kProbeLate{ErrorCode::kTimeout, 0, "probe: no answer in time"};
constexpr Error kProbeGreeted{ErrorCode::kInvalid, 0, "probe: the server spoke first or hung up"};
constexpr Error kProbeUnasked{ErrorCode::kInvalid, 0, "probe: the peer sent an unexpected answer"};
constexpr Error kProbeCut{ErrorCode::kDisconnected, 0, "probe: the connection broke during a read"};
constexpr Error kProbeDamaged{ErrorCode::kInvalid, 0, "probe: the data arrived damaged"};

Error connect_error(int system_errno) { return {ErrorCode::kSystem, system_errno, "connect"}; }

}  // namespace

// UCX reports every failure to connect alike, so a plain socket goes first.
ReadProbe::ReadProbe(UcxFabric& fabric, MeasureDirect measure, const SocketAddress& address)
    : fabric_(fabric),
      measure_(std::move(measure)),
      address_(address),
      socket_(::socket(address.storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)) {
  const bool is_begun =
      socket_.get() >= 0 &&
      (::connect(socket_.get(), address.get(), address.size_bytes) == 0 || errno == EINPROGRESS);
  if (is_begun) {
    enter(Stage::kTcp, kProbeConnectNs);
  } else {
    fail(ProbeFailure::kNoTcp, connect_error(errno));
  }
}

void ReadProbe::enter(Stage stage, uint64_t timeout_ns) {
  stage_ = stage;
  entered_ns_ = monotonic_ns();
  deadline_ns_ = entered_ns_ + timeout_ns;
}

void ReadProbe::finish() {
  stage_ = Stage::kDone;
  if (is_connected_) fabric_.transport(Service::kReads).hang_up(peer_);
}

void ReadProbe::fail(ProbeFailure failure, const Error& why) {
  if (is_done()) return;
  result_.failure = failure;
  result_.error = why;
  finish();
}

void ReadProbe::fail_stage(const Error& why) {
  if (stage_ == Stage::kMessages) return fail(ProbeFailure::kMessages, why);
  if (stage_ != Stage::kHandshake) return fail(ProbeFailure::kRead, why);
  if (why.code != ErrorCode::kTimeout) return fail(ProbeFailure::kHandshake, why);
  fail(fabric_.gate().has_heard_from(address_) ? ProbeFailure::kNoDataPort : ProbeFailure::kSilent,
       why);
}

void ReadProbe::step(uint64_t now_ns) {
  const bool is_late = now_ns >= deadline_ns_;
  switch (stage_) {
    case Stage::kTcp: return check_tcp(is_late);
    case Stage::kQuiet: return check_quiet(is_late);
    case Stage::kDirect: return check_direct(is_late);
    case Stage::kHandshake:
      // A far peer's handshake is slow, but not silent.
      if (is_late && now_ns - entered_ns_ < kProbeHandshakeNsMax &&
          fabric_.gate().has_heard_from(address_) &&
          fabric_.gate().ms_since_opening(address_.host()) < kProbeHandshakeNs / 1'000'000) {
        return;
      }
      [[fallthrough]];
    case Stage::kMessages:
    case Stage::kRead:
      if (is_late) fail_stage(kProbeLate);
      return;
    case Stage::kDone: return;
  }
}

void ReadProbe::check_tcp(bool is_late) {
  pollfd writable{socket_.get(), POLLOUT, 0};
  if (::poll(&writable, 1, 0) <= 0) {
    if (is_late) fail(ProbeFailure::kNoTcp, connect_error(ETIMEDOUT));
    return;
  }
  int outcome = 0;
  socklen_t size = sizeof outcome;
  ::getsockopt(socket_.get(), SOL_SOCKET, SO_ERROR, &outcome, &size);
  if (outcome != 0) return fail(ProbeFailure::kNoTcp, connect_error(outcome));
  enter(Stage::kQuiet, kProbeQuietNs);
}

void ReadProbe::check_quiet(bool is_late) {
  pollfd readable{socket_.get(), POLLIN, 0};
  if (::poll(&readable, 1, 0) > 0) return fail(ProbeFailure::kNotObjd, kProbeGreeted);
  if (!is_late) return;
  socket_ = UniqueFd(-1);
  const auto peer = fabric_.transport(Service::kReads).dial(to_string(address_.storage));
  if (!peer) return fail(ProbeFailure::kHandshake, peer.error());
  peer_ = *peer;
  is_connected_ = true;
  enter(Stage::kHandshake, kProbeHandshakeNs);
}

void ReadProbe::on_peer_up() {
  if (is_done()) return;
  result_.peer = fabric_.identity(peer_);
  enter(Stage::kMessages, kProbeTransferNs);
  send_order(OrderKind::kCheck, 0);
}

void ReadProbe::on_peer_down(const Error& why) {
  is_connected_ = false;
  for (Buffer& buffer : buffers_) {
    if (buffer.state == Buffer::State::kRequested) buffer.state = Buffer::State::kFree;
  }
  if (!is_done()) fail_stage(why);
}

void ReadProbe::send_order(OrderKind kind, uint32_t number) {
  OrderRecord order{};
  order.number = number;
  order.kind = kind;
  order.slot = kProbeSlot;
  order.size_bytes = kind == OrderKind::kRead ? kProbeBytes : 0;
  order.generation = kProbeGeneration;
  ReadMessageWriter writer(ReadMessageType::kOrders);
  writer.add(order);
  sent_ns_ = monotonic_ns();
  const auto sent = fabric_.transport(Service::kReads).send(peer_, writer.message());
  if (!sent) fail_stage(sent.error());
}

void ReadProbe::on_message(std::span<const std::byte> message) {
  if (is_done()) return;
  if (const auto offer = decode_stream_offer(message)) {
    if (measure_) result_.stream_port = offer->port;
    return;
  }
  const auto answers = decode_answers(message);
  if (answers && stage_ == Stage::kMessages) return on_round_trip();
  fail_stage(kProbeUnasked);
}

void ReadProbe::on_round_trip() {
  const uint64_t now_ns = monotonic_ns();
  round_trips_ns_.push_back(now_ns - sent_ns_);
  if (round_trips_ns_.size() < kProbeRoundTrips && now_ns - entered_ns_ < kProbeMeasureNs) {
    return send_order(OrderKind::kCheck, 0);
  }
  std::ranges::sort(round_trips_ns_);
  result_.latency_ns = round_trips_ns_[round_trips_ns_.size() / 2];
  if (result_.stream_port == 0) return start_reads();
  enter(Stage::kDirect, kProbeTransferNs);
  direct_rate_ = std::make_shared<std::optional<Result<uint64_t>>>();
  measure_(*result_.peer, address_.with_port(result_.stream_port),
           [rate = direct_rate_](const Result<uint64_t>& measured) { *rate = measured; });
}

void ReadProbe::check_direct(bool is_late) {
  const std::optional<Result<uint64_t>>& rate = *direct_rate_;
  if (!rate && !is_late) return;
  if (rate && !*rate && rate->error().code == ErrorCode::kInvalid) return fail_stage(rate->error());
  if (!rate || !*rate) return start_reads();
  result_.is_stream_up = true;
  result_.bytes_per_s = **rate;
  finish();
}

void ReadProbe::start_reads() {
  buffers_.resize(kProbeWindow);
  enter(Stage::kRead, kProbeTransferNs);
  for (uint32_t number = 0; number < kProbeWindow; number++) request_read(number);
}

void ReadProbe::request_read(uint32_t number) {
  buffers_[number].state = Buffer::State::kRequested;
  reads_requested_++;
  send_order(OrderKind::kRead, number);
}

bool ReadProbe::is_released() const {
  const auto is_free = [](const Buffer& buffer) { return buffer.state == Buffer::State::kFree; };
  return is_done() && !is_connected_ && std::ranges::all_of(buffers_, is_free);
}

std::span<std::byte> ReadProbe::on_bulk_offered(uint32_t number, size_t size_bytes) {
  if (number >= buffers_.size() || size_bytes != kProbeBytes) return {};
  Buffer& buffer = buffers_[number];
  if (buffer.state != Buffer::State::kRequested) return {};
  buffer.state = Buffer::State::kReceiving;
  return buffer.bytes;
}

void ReadProbe::on_bulk_received(uint32_t number, bool is_filled) {
  buffers_[number].state = Buffer::State::kFree;
  if (is_done()) return;
  if (!is_filled) return fail_stage(kProbeCut);
  reads_done_++;
  const uint64_t elapsed_ns = monotonic_ns() - entered_ns_;
  if (reads_requested_ < kProbeReads && elapsed_ns < kProbeMeasureNs) return request_read(number);
  if (reads_done_ < reads_requested_) return;
  // Only the last read of each buffer is compared, so that comparing does not lower the rate.
  for (const Buffer& buffer : buffers_) {
    if (std::memcmp(buffer.bytes.data(), probe_content().data(), kProbeBytes) != 0) {
      return fail_stage(kProbeDamaged);
    }
  }
  result_.bytes_per_s = reads_done_ * kProbeBytes * 1'000'000'000 / elapsed_ns;
  finish();
}

}  // namespace obj::ucx
