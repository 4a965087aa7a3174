// SPDX-License-Identifier: Apache-2.0
#include "fabric/lanes/channel.hh"

#include <algorithm>
#include <array>
#include <cstring>
#include <utility>

#include "base/fields.hh"
#include "base/log.hh"
#include "fabric/message_transport.hh"

namespace obj::lanes {

namespace {

constexpr std::array<std::byte, Channel::kProbeBytes> kProbe{};

Trouble trouble_of(const Error& error) {
  return {error.code == ErrorCode::kLimit ? Reason::kLimit : Reason::kError,
          log::Field("", error).value};
}

Trouble trouble_at_peer(Reason reason) {
  switch (reason) {
    case Reason::kProbe: return {reason, "the peer's probe did not return"};
    case Reason::kSetUp: return {reason, "the peer gave up the set-up"};
    case Reason::kNoPort: return {reason, "the peer has no usable RDMA port of that kind"};
    case Reason::kLimit: return {reason, "the peer has no room for a lane; see its status or log"};
    case Reason::kRestart: return {reason, "the peer stops or restarts"};
    case Reason::kIdle: return {reason, ""};
    case Reason::kError:
    case Reason::kStall: break;
  }
  return {Reason::kError, "the peer's queue pair failed"};
}

}  // namespace

// ---- our messages -------------------------------------------------------------------------------

void Channel::start() {
  is_started_ = true;
  if (busy_ns_) host_.wake_by(0);
}

Result<void> Channel::send(std::span<const std::byte> message) {
  count_message();
  if (way_ == Way::kTcp || way_ == Way::kProbing) {
    const Result<void> sent = host_.send_message(message);
    if (sent) next_sent_by_tcp_ = ++sent_;
    return sent;
  }
  if (message.size() > MessageTransport::kMessageBytesMax) {
    return std::unexpected(Error{ErrorCode::kTooLarge, 0, "send: more than kMessageBytesMax"});
  }
  if (message.size() > queue_bytes_max_ - held_bytes_) {
    return std::unexpected(Error{ErrorCode::kLimit, 0, "send: the peer does not keep up"});
  }
  held_.push_back({{message.begin(), message.end()}, host_.now_ns()});
  held_bytes_ += message.size();
  if (held_.size() == 1) host_.wake_by(held_.front().queued_ns + kStallNs);
  send_held();
  return {};
}

// It reads the clock only for the first and the last of each sixteen.
void Channel::count_message() {
  const uint32_t place = messages_++ % kBusyMessages;
  if (place == 0) first_counted_ns_ = host_.now_ns();
  if (place != kBusyMessages - 1) return;
  const uint64_t now_ns = host_.now_ns();
  if (now_ns - first_counted_ns_ <= kSecondNs) on_busy(now_ns);
}

void Channel::on_busy(uint64_t now_ns) {
  busy_ns_ = now_ns;
  if (wants_offer(now_ns)) host_.wake_by(retry_ns_);
}

void Channel::send_held() {
  while (is_on_lane() && unconfirmed_ < held_.size() && unconfirmed_bytes_ < kUnconfirmedBytesMax) {
    const std::vector<std::byte>& message = held_[unconfirmed_++].bytes;
    unconfirmed_bytes_ += sizeof(Header) + message.size();
    sent_on_lane_++;
    write(Kind::kMessage, sent_++, message);
  }
}

// False: the peer confirms what was never sent.
bool Channel::take_confirmation(uint64_t delivered) {
  if (delivered > sent_) return false;
  for (; unconfirmed_ > 0 && delivered > sent_ - unconfirmed_; unconfirmed_--) {
    const size_t size_bytes = held_.front().bytes.size();
    unconfirmed_bytes_ -= sizeof(Header) + size_bytes;
    held_bytes_ -= size_bytes;
    held_.pop_front();
  }
  // The lane can overtake no message now.
  if (way_ == Way::kSwitching && delivered == sent_) {
    way_ = Way::kLane;
    on_lane_since_ns_ = host_.now_ns();
  }
  return true;
}

void Channel::return_to_tcp() {
  way_ = Way::kTcp;
  sent_ -= std::exchange(unconfirmed_, 0);
  if (sent_ != next_sent_by_tcp_) tell(Kind::kResume, sent_);
  for (const Held& each : held_) host_.resend_message(each.bytes);
  next_sent_by_tcp_ = sent_ += held_.size();
  held_.clear();
  held_bytes_ = unconfirmed_bytes_ = 0;
}

void Channel::end() {
  if (!std::exchange(has_ended_, true)) return_to_tcp();
}

// ---- the peer's messages ------------------------------------------------------------------------

void Channel::on_message(std::span<const std::byte> message) {
  if (!has_ended_) take_message(next_by_tcp_++, message, false);
}

void Channel::take_message(uint64_t number, std::span<const std::byte> message, bool is_from_lane) {
  if (number < delivered_) return;  // it has come the other way
  if (number > delivered_) return refuse("lane: the peer has skipped a message");
  delivered_++;
  count_message();
  if (is_from_lane) {
    if (owed_bytes_ == 0) host_.wake_by(confirm_by_ns_ = host_.now_ns() + kConfirmNs);
    owed_bytes_ += sizeof(Header) + message.size();
  }
  host_.deliver(message);
  if (owed_bytes_ >= kConfirmBytes && !has_ended_) confirm();
}

void Channel::confirm() {
  is_on_lane() ? write(Kind::kConfirm, lane_number_) : tell(Kind::kConfirm, lane_number_);
}

// ---- frames -------------------------------------------------------------------------------------

Header Channel::header_of(Kind kind, uint64_t number, size_t size_bytes) {
  owed_bytes_ = 0;
  return {static_cast<uint32_t>(size_bytes), kind, {}, 0, number, delivered_};
}

void Channel::tell(Kind kind, uint64_t number, std::span<const std::byte> payload, Reason reason) {
  Header header = header_of(kind, number, payload.size());
  header.reason = reason;
  host_.send_control(ByteWriter().fixed(header).raw(payload).bytes());
}

void Channel::write(Kind kind, uint64_t number, std::span<const std::byte> payload) {
  stream_.value().write(header_of(kind, number, payload.size()), payload);
  if (stream_.value().is_broken()) host_.wake_by(0);
}

void Channel::refuse(const char* what) {
  end();
  host_.break_off({ErrorCode::kInvalid, 0, what});
}

void Channel::on_completion(bool is_receive, const Result<void>& result) {
  if (has_ended_) return;
  if (!result) return drop(trouble_of(result.error()));
  if (!stream_) return refuse("lane: the peer has sent before this end was ready");
  Stream& stream = *stream_;
  if (!is_receive) {
    stream.on_sent();
  } else if (!stream.on_received()) {
    return refuse("lane: a SEND has an impossible size or credit");
  }
  while (!has_ended_) {
    const auto frame = stream.read();
    if (!frame) return refuse(frame.error().where);
    const std::optional<Frame>& whole = *frame;
    if (!whole) break;
    on_lane_frame(*whole);
  }
  stream.flush();
  if (stream.is_broken()) host_.wake_by(0);
}

void Channel::on_lane_frame(const Frame& frame) {
  const Header& header = frame.header;
  if (!take_confirmation(header.delivered)) return refuse("lane: an impossible confirmation");
  send_held();
  if (header.kind == Kind::kMessage) return take_message(header.number, frame.payload, true);
  if (header.kind == Kind::kProbe) return write(Kind::kProbed, lane_number_, frame.payload);
  if (header.kind == Kind::kConfirm) return;
  if (header.kind != Kind::kProbed) return refuse("lane: a frame of an unknown kind");
  if (frame.payload.size() != kProbeBytes) return host_.on_echo();
  if (way_ != Way::kProbing) return;
  is_proven_ = true;
  way_ = Way::kSwitching;
  host_.wake_by(way_until_ns_ = host_.now_ns() + kStallNs);
  tell(Kind::kSwitch, lane_number_);
}

void Channel::on_control(std::span<const std::byte> bytes) {
  if (has_ended_) return;
  Header header{};
  if (bytes.size() >= sizeof header) std::memcpy(&header, bytes.data(), sizeof header);
  if (bytes.size() != sizeof header + header.size_bytes || header.kind < Kind::kConfirm ||
      header.kind > Kind::kDrop) {
    return refuse("lane: a malformed frame over TCP");
  }
  if (!take_confirmation(header.delivered)) return refuse("lane: an impossible confirmation");
  send_held();
  const Frame frame{header, bytes.subspan(sizeof header)};
  if (header.kind == Kind::kOffer) return on_offer(frame);
  if (header.kind != Kind::kResume) {
    // The frames of an older lane only confirm.
    if (has_lane() && header.number == lane_number_) on_set_up_frame(frame);
  } else if (header.number < next_by_tcp_ || header.number > delivered_) {
    refuse("lane: the peer resumes at an impossible message");
  } else {
    next_by_tcp_ = header.number;
  }
}

// ---- the set-up ---------------------------------------------------------------------------------

void Channel::on_set_up_frame(const Frame& frame) {
  const Kind kind = frame.header.kind;
  if (kind == Kind::kAnswer) {
    const auto partner = decode_record<verbs::QueueAddress>(frame.payload);
    if (lane_ != Lane::kOffered || !partner || !partner->is_possible() ||
        partner->kind != queue_.queue->address().kind) {
      return refuse("lane: an answer that fits no offer");
    }
    partner_ = *partner;
    connect();
  } else if (kind == Kind::kReady) {
    is_peer_ready_ = true;
    if (lane_ == Lane::kConnected) on_ready();
  } else if (kind == Kind::kSwitch) {
    tell(Kind::kConfirm, lane_number_);
  } else if (kind == Kind::kDrop) {
    forget_lane(trouble_at_peer(frame.header.reason));
  }
}

bool Channel::wants_offer(uint64_t now_ns) const {
  return has_dialled_ && is_started_ && !has_lane() && busy_ns_ && now_ns - *busy_ns_ <= kSecondNs;
}

void Channel::offer() {
  lane_number_++;
  begin(host_.make_queue(attempt_));
}

void Channel::on_offer(const Frame& frame) {
  const auto offered = decode_record<verbs::OfferedLane>(frame.payload);
  if (has_dialled_ || has_lane() || frame.header.number <= lane_number_ || !offered ||
      !offered->reader.is_possible()) {
    return refuse("lane: an offer that cannot be");
  }
  lane_number_ = frame.header.number;
  partner_ = offered->reader;
  const uint64_t now_ns = host_.now_ns();
  if (now_ns < next_offer_ns_) return tell(Kind::kDrop, lane_number_, {}, Reason::kLimit);
  next_offer_ns_ = now_ns + kBetweenOffersNs;
  begin(host_.make_queue_for(*offered));
}

void Channel::begin(std::expected<NewQueue, Trouble> made) {
  is_peer_ready_ = is_proven_ = false;
  if (!made) {
    if (!has_dialled_) tell(Kind::kDrop, lane_number_, {}, made.error().reason);
    return back_off(made.error());
  }
  queue_ = std::move(*made);
  lane_ = Lane::kMaking;
  host_.wake_by(set_up_until_ns_ = host_.now_ns() + kSetUpNs);
}

bool Channel::poll_set_up() {
  if (has_ended_ || (lane_ != Lane::kMaking && lane_ != Lane::kConnecting)) return false;
  const auto outcome = lane_ == Lane::kMaking ? queue_.queue->created() : queue_.queue->connected();
  if (!outcome) return false;
  if (!*outcome) {
    drop(trouble_of(outcome->error()));
  } else if (lane_ == Lane::kMaking) {
    on_made();
  } else {
    stream_.emplace(*queue_.queue);
    lane_ = Lane::kConnected;
    tell(Kind::kReady, lane_number_);
    if (is_peer_ready_) on_ready();
  }
  return true;
}

void Channel::on_made() {
  const verbs::QueueAddress address = queue_.queue->address();
  if (has_dialled_) {
    lane_ = Lane::kOffered;
    const verbs::OfferedLane offered{0, address, queue_.rail_id, queue_.choice};
    return tell(Kind::kOffer, lane_number_, encode_record(offered).bytes());
  }
  tell(Kind::kAnswer, lane_number_, encode_record(address).bytes());
  connect();
}

void Channel::connect() {
  lane_ = Lane::kConnecting;
  queue_.queue->connect(partner_);
}

void Channel::on_ready() {
  lane_ = Lane::kReady;
  host_.wake_by(retry_ns_ = 0);
}

// ---- faults and time ----------------------------------------------------------------------------

void Channel::drop(const Trouble& why) {
  if (!has_lane()) return;
  if (!has_ended_) tell(Kind::kDrop, lane_number_, {}, why.reason);
  forget_lane(why);
}

void Channel::forget_lane(const Trouble& why) {
  if (!has_ended_) return_to_tcp();
  lane_ = Lane::kNone;
  stream_.reset();
  queue_ = {};
  const bool is_fault_of_path = why.reason != Reason::kLimit && why.reason != Reason::kRestart;
  attempt_ = is_proven_ ? 0 : attempt_ + (is_fault_of_path ? 1 : 0);
  back_off(why);
}

void Channel::back_off(const Trouble& why) {
  const uint64_t now_ns = host_.now_ns();
  const uint64_t since_ns = std::exchange(on_lane_since_ns_, kForeverNs);
  if (since_ns <= now_ns && now_ns - since_ns >= kMinuteNs) backoff_.reset();
  host_.wake_by(retry_ns_ = now_ns + backoff_.next(jitter_));
  host_.on_trouble(why);
}

// The age of a message counts, and not the lane's progress, since a lane may trickle.
void Channel::give_up_late(uint64_t now_ns) {
  if (stream_ && stream_->is_broken()) {
    drop({Reason::kError, "the card refused a work request, or the peer takes no bytes"});
  } else if (is_setting_up() && now_ns >= set_up_until_ns_) {
    drop({Reason::kSetUp, "the lane was not connected within 10 s"});
  } else if (way_ == Way::kProbing && now_ns >= way_until_ns_) {
    drop({Reason::kProbe, "a probe did not return within 2 s; check with `objctl doctor --peer`"});
  } else if ((way_ == Way::kSwitching && now_ns >= way_until_ns_) ||
             (!held_.empty() && now_ns >= held_.front().queued_ns + kStallNs)) {
    return_to_tcp();  // the lane stays, because the peer may only be slow
    back_off({Reason::kStall, "the peer did not confirm a message within 100 ms"});
  } else if (has_dialled_ && has_lane() && now_ns >= busy_ns_.value_or(0) + kMinuteNs) {
    drop({Reason::kIdle, ""});
  }
}

void Channel::step() {
  if (has_ended_) return;
  const uint64_t now_ns = host_.now_ns();
  give_up_late(now_ns);
  if (owed_bytes_ > 0 && now_ns >= confirm_by_ns_) confirm();
  if (now_ns >= retry_ns_ && wants_offer(now_ns)) offer();
  if (now_ns >= retry_ns_ && lane_ == Lane::kReady && way_ == Way::kTcp) {
    way_ = Way::kProbing;
    way_until_ns_ = now_ns + kProbeNs;
    write(Kind::kProbe, lane_number_, kProbe);
  }
  host_.wake_by(next_step_ns(now_ns));
}

uint64_t Channel::next_step_ns(uint64_t now_ns) const {
  uint64_t next_ns = kForeverNs;
  const auto note = [&next_ns](bool applies, uint64_t due_ns) {
    if (applies) next_ns = std::min(next_ns, due_ns);
  };
  note(is_setting_up(), set_up_until_ns_);
  note(way_ == Way::kProbing || way_ == Way::kSwitching, way_until_ns_);
  if (!held_.empty()) note(true, held_.front().queued_ns + kStallNs);
  note(has_dialled_ && has_lane(), busy_ns_.value_or(0) + kMinuteNs);
  note(owed_bytes_ > 0, confirm_by_ns_);
  note(wants_offer(now_ns) || (lane_ == Lane::kReady && way_ == Way::kTcp), retry_ns_);
  return next_ns;
}

}  // namespace obj::lanes
