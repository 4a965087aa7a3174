// SPDX-License-Identifier: Apache-2.0
#include "fabric/lanes/message_lanes.hh"

#include <algorithm>
#include <utility>

#include "base/clock.hh"
#include "base/log.hh"
#include "fabric/lanes/channel.hh"
#include "fabric/lanes/lane_ports.hh"

namespace obj {

using lanes::Reason;
using lanes::Trouble;

namespace {

constexpr size_t kSetUpsMax = 16;
// Longer than the longest pause between two attempts.
constexpr uint64_t kTroubleShownNs = 120'000'000'000;
constexpr uint64_t kLaneTestNs = 5'000'000'000;
constexpr uint32_t kPings = 64;

std::string why_no_lanes(const UcxFabric& fabric, const LaneOptions& options) {
  if (!options.ports.sends_messages) return "rdma_messages = off";
  if (!options.why_off.empty()) return options.why_off;
  const auto address = ucx::parse_numeric_address(fabric.listen_address());
  if (address && ucx::is_tunnel(ucx::interface_of(*address))) {
    return "`listen` is on a tunnel, which RDMA would bypass";
  }
  return "";
}

}  // namespace

// One connection: joins its channel to the fabric, the ports and the clock.
class MessageLanes::Peer final : public lanes::ChannelHost {
 public:
  Peer(MessageLanes& owner, PeerId id, Service its, MessageHandler& handler, bool has_dialled)
      : service(its),
        channel(*this, has_dialled, owner.fabric_.queue_bytes_max(), owner.options_.seed + id),
        tag(uint64_t{id} << 32),
        lanes_(owner),
        id_(id),
        handler_(handler),
        timer_(owner.timers_, [this](uint64_t) { on_due(); }) {}

  // The service hears nothing of this connection.
  void begin_test(std::function<void(const LaneTest&)> done) {
    test_ = std::make_unique<Test>(Test{std::move(done), now_ns() + kLaneTestNs});
    timer_.fire_by(test_->until_ns);
  }
  [[nodiscard]] bool is_test() const { return test_ != nullptr; }
  void end_test(const std::string& failure) {
    if (!test_->done) return;
    std::exchange(test_->done, nullptr)({over_, failure.empty() ? test_->best_ns : 0, failure});
    channel.end();
    lanes_.fabric_.transport(service).hang_up(id_);
  }

  // ChannelHost.
  [[nodiscard]] uint64_t now_ns() const override { return monotonic_ns(); }
  void wake_by(uint64_t due_ns) override { timer_.fire_by(due_ns); }
  Result<void> send_message(std::span<const std::byte> message) override {
    return lanes_.fabric_.transport(service).send(id_, message);
  }
  void resend_message(std::span<const std::byte> message) override {
    lanes_.fabric_.send_for_lane(id_, ucx::FrameKind::kMessage, message);
  }
  void send_control(std::span<const std::byte> frame) override {
    lanes_.fabric_.send_for_lane(id_, ucx::FrameKind::kLane, frame);
  }
  void break_off(const Error& why) override { lanes_.fabric_.break_off(id_, why); }
  void deliver(std::span<const std::byte> message) override {
    if (!is_test()) handler_.on_message(id_, message);
  }
  void on_echo() override {
    if (!is_test() || test_->pings == 0) return;
    test_->best_ns = std::min(test_->best_ns, std::max<uint64_t>(now_ns() - test_->sent_ns, 1));
    if (test_->pings == kPings || !channel.is_on_lane()) return end_test("");
    ping();
  }
  std::expected<lanes::NewQueue, Trouble> make_queue(uint32_t attempt) override {
    if (auto why = lanes_.why_no_further_lane()) return std::unexpected(std::move(*why));
    return take(lanes_.ports_->make_queue(attempt, next_tag()));
  }
  std::expected<lanes::NewQueue, Trouble> make_queue_for(const verbs::OfferedLane& offer) override {
    if (auto why = lanes_.why_no_further_lane()) return std::unexpected(std::move(*why));
    return take(lanes_.ports_->make_queue_for(offer, next_tag()));
  }
  void on_trouble(const Trouble& trouble) override {
    if (!channel.has_lane()) lanes_.with_lane_.erase(id_);
    if (trouble.reason == Reason::kIdle) return;
    const std::string text = over_.empty() ? trouble.text : over_ + ": " + trouble.text;
    if (is_test()) return void(test_->trouble = trouble.text);
    const auto reason = static_cast<size_t>(trouble.reason);
    lanes_.past_.fallbacks.at(reason)++;
    if (trouble.reason == Reason::kRestart) return;
    lanes_.past_.trouble = text;
    shown_until_ns = now_ns() + kTroubleShownNs;
    // A busy peer causes stalls, and a large cluster reaches the limits.
    const bool is_usual = trouble.reason == Reason::kStall || trouble.reason == Reason::kLimit;
    log::remind(is_usual ? log::Level::kInfo : log::Level::kWarn, "messages_over_tcp",
                {{"peer", id_}, {"why", text}}, lanes::kReasonNames.at(reason));
  }

  const Service service;
  lanes::Channel channel;
  uint64_t tag;  // of its latest queue: the peer's id, and an even number
  uint8_t rail = 0;
  uint64_t shown_until_ns = 0;  // its last trouble

 private:
  struct Test {
    std::function<void(const LaneTest&)> done;  // null once it was called
    uint64_t until_ns;
    uint32_t pings = 0;
    uint64_t sent_ns = 0;
    uint64_t best_ns = kForeverNs;
    std::string trouble = "no answer within 5 s";
  };

  uint64_t next_tag() {
    over_.clear();
    return tag = uint64_t{id_} << 32 | static_cast<uint32_t>(tag + 2);
  }
  std::expected<lanes::NewQueue, Trouble> take(
      std::expected<lanes::LanePorts::Made, Trouble> made) {
    if (!made) return std::unexpected(std::move(made.error()));
    rail = made->rail;
    over_ = std::move(made->over);
    lanes_.with_lane_.insert(id_);
    if (std::ranges::count(lanes_.setting_up_, id_) == 0) lanes_.setting_up_.push_back(id_);
    return std::move(made->queue);
  }
  void on_due() {
    constexpr uint64_t kTestStepNs = 2'000'000;
    channel.step();
    if (!is_test() || !test_->done) return;
    if (now_ns() >= test_->until_ns) return end_test(test_->trouble);
    channel.want_lane();
    if (test_->pings == 0 && channel.is_on_lane()) ping();
    timer_.fire_by(now_ns() + kTestStepNs);
  }
  void ping() {
    test_->pings++;
    test_->sent_ns = now_ns();
    channel.ping();
  }

  MessageLanes& lanes_;
  const PeerId id_;
  MessageHandler& handler_;
  std::string over_;  // the port of its latest queue
  std::unique_ptr<Test> test_;
  Timer timer_;
};

// To the service it is the transport, and to the fabric the handler. A connection whose other end
// knows no lanes has no Peer, and passes through.
class MessageLanes::ServiceLanes final : public MessageTransport, public MessageHandler {
 public:
  ServiceLanes(MessageLanes& owner, Service service)
      : lanes_(owner), service_(service), tcp_(owner.fabric_.transport(service)) {}

  Result<PeerId> dial(const std::string& address) override {
    OBJ_TRY(const PeerId id, tcp_.dial(address));
    lanes_.add_peer(id, service_, true);
    return id;
  }
  Result<void> send(PeerId id, std::span<const std::byte> message) override {
    Peer* const peer = lanes_.find(id);
    return peer != nullptr ? peer->channel.send(message) : tcp_.send(id, message);
  }
  void hang_up(PeerId id) override {
    if (Peer* const peer = lanes_.find(id)) peer->channel.end();
    tcp_.hang_up(id);
  }
  [[nodiscard]] bool sends_by_rdma(PeerId id) const override {
    const Peer* const peer = lanes_.find(id);
    return peer != nullptr && peer->channel.is_on_lane();
  }

  void on_peer_up(PeerId id, bool is_ours) override {
    Peer& peer = is_ours ? *lanes_.peers_.at(id) : lanes_.add_peer(id, service_, false);
    const bool knows_lanes = lanes_.fabric_.has_lanes(id);
    if (knows_lanes) peer.channel.start();
    if (peer.is_test()) {
      return knows_lanes ? peer.wake_by(0)
                         : peer.end_test("the peer has no message lanes; see its `objctl doctor`");
    }
    if (!knows_lanes) lanes_.peers_.erase(id);
    handler->on_peer_up(id, is_ours);
  }
  void on_message(PeerId id, std::span<const std::byte> message) override {
    Peer* const peer = lanes_.find(id);
    peer != nullptr ? peer->channel.on_message(message) : handler->on_message(id, message);
  }
  void on_peer_down(PeerId id, const Error& why) override {
    lanes_.with_lane_.erase(id);
    if (const auto gone = lanes_.peers_.extract(id)) {
      Peer& peer = *gone.mapped();
      lanes_.past_.sent_by_rdma += peer.channel.sent_on_lane();
      if (peer.is_test()) return peer.end_test(log::Field("", why).value);
    }
    handler->on_peer_down(id, why);
  }
  bool has_work(PeerId id) override {
    Peer* const peer = lanes_.find(id);
    return (peer != nullptr && peer->channel.has_work()) || handler->has_work(id);
  }

  MessageHandler* handler = nullptr;

 private:
  MessageLanes& lanes_;
  const Service service_;
  MessageTransport& tcp_;
};

MessageLanes::MessageLanes(UcxFabric& fabric, const LaneOptions& options, TimerQueue& timers,
                           Workers& workers)
    : fabric_(fabric), options_(options), timers_(timers) {
  past_.why_off = why_no_lanes(fabric, options);
  if (!past_.why_off.empty()) return;
  auto ports =
      lanes::LanePorts::open(options.ports, fabric.listen_address(),
                             {.on_work_done = std::bind_front(&MessageLanes::on_work_done, this),
                              .on_down = std::bind_front(&MessageLanes::on_rail_down, this),
                              .on_up = [](uint8_t, bool) {}},
                             timers, workers, options.seed);
  if (!ports) {
    past_.why_off = ports.error();
    return;
  }
  ports_ = std::move(*ports);
  for (const Service service : {Service::kDirectory, Service::kNode}) {
    services_.at(static_cast<size_t>(service)) = std::make_unique<ServiceLanes>(*this, service);
  }
  fabric.offer_lanes([this](PeerId id, std::span<const std::byte> frame) {
    if (Peer* const peer = find(id)) return peer->channel.on_control(frame);
    fabric_.break_off(id, {ErrorCode::kInvalid, 0, "lane: this service has none"});
  });
}

MessageLanes::~MessageLanes() = default;

MessageTransport& MessageLanes::transport(Service service) {
  return is_on() ? *services_.at(static_cast<size_t>(service)) : fabric_.transport(service);
}

void MessageLanes::attach(Service service, MessageHandler& handler) {
  if (!is_on()) return fabric_.attach(service, handler);
  ServiceLanes& own = *services_.at(static_cast<size_t>(service));
  own.handler = &handler;
  fabric_.attach(service, own);
}

Result<void> MessageLanes::add_to(Reactor& reactor) {
  if (!is_on()) return {};
  const auto woken = ports_->wake(reactor);
  return woken ? reactor.add(*this) : woken;
}

MessageLanes::Peer& MessageLanes::add_peer(PeerId id, Service service, bool has_dialled) {
  MessageHandler& handler = *services_.at(static_cast<size_t>(service))->handler;
  return *(peers_[id] = std::make_unique<Peer>(*this, id, service, handler, has_dialled));
}

MessageLanes::Peer* MessageLanes::find(PeerId id) const {
  const auto found = peers_.find(id);
  return found != peers_.end() ? found->second.get() : nullptr;
}

// Lanes take at most an eighth of the memory that is left.
std::optional<Trouble> MessageLanes::why_no_further_lane() const {
  if (is_paused_) return Trouble{Reason::kRestart, ""};
  if (with_lane_.size() >= options_.lanes_max) {
    return Trouble{Reason::kLimit, std::to_string(with_lane_.size()) + " lanes are the most"};
  }
  if (setting_up_.size() >= kSetUpsMax) return Trouble{Reason::kLimit, "many lanes are being made"};
  const MemoryLimit* const limit = options_.memory_limit;
  const uint64_t wanted_bytes = 8 * (with_lane_.size() + 1) * verbs::SendingQueue::kBytes;
  if (limit == nullptr || limit->used_bytes() + wanted_bytes <= limit->mark_bytes()) return {};
  return Trouble{Reason::kLimit, "memory_limit leaves no room for a lane"};
}

// A destroyed queue pair may leave completions behind.
void MessageLanes::on_work_done(uint64_t tag, const Result<void>& result) const {
  Peer* const peer = find(static_cast<PeerId>(tag >> 32));
  if (peer == nullptr || !peer->channel.has_lane() || peer->tag / 2 != tag / 2) return;
  peer->channel.on_completion(tag % 2 == 1, result);
}

void MessageLanes::on_rail_down(uint8_t rail, const Error& why) {
  for (const PeerId id : std::set(with_lane_)) {
    Peer& peer = *peers_.at(id);
    if (peer.rail == rail) peer.channel.drop({Reason::kNoPort, log::Field("", why).value});
  }
}

void MessageLanes::pause() {
  is_paused_ = true;
  for (const PeerId id : std::set(with_lane_)) peers_.at(id)->channel.drop({Reason::kRestart, ""});
}

// Finished jobs of set-ups come before completions, so that a connected lane takes the peer's first
// SEND.
uint32_t MessageLanes::progress(uint32_t events_max) {
  uint32_t handled = 0;
  std::erase_if(setting_up_, [&](PeerId id) {
    Peer* const peer = find(id);
    if (peer != nullptr && peer->channel.poll_set_up()) handled++;
    return peer == nullptr || !peer->channel.is_setting_up();
  });
  return handled + ports_->progress(events_max);
}

bool MessageLanes::arm() { return ports_->arm(); }

LaneReport MessageLanes::report() const {
  LaneReport report = past_;
  report.sent_by_ucx =
      fabric_.sent_messages(Service::kDirectory) + fabric_.sent_messages(Service::kNode);
  const uint64_t now_ns = monotonic_ns();
  for (const auto& [id, peer] : peers_) {
    const lanes::Channel& channel = peer->channel;
    report.sent_by_rdma += channel.sent_on_lane();
    report.lanes += channel.has_lane() ? 1U : 0U;
    report.directory_lanes += channel.has_lane() && peer->service == Service::kDirectory ? 1U : 0U;
    report.in_use += channel.is_on_lane() ? 1U : 0U;
    report.fallen_back += !channel.is_on_lane() && now_ns < peer->shown_until_ns ? 1U : 0U;
  }
  return report;
}

void MessageLanes::test(const std::string& address, std::function<void(const LaneTest&)> done) {
  const auto id = transport(Service::kNode).dial(address);
  if (!id) return done({.failure = log::Field("", id.error()).value});
  peers_.at(*id)->begin_test(std::move(done));
}

}  // namespace obj
