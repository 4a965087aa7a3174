// SPDX-License-Identifier: Apache-2.0
#include "fabric/tcp/bulk_streams.hh"

#include <netinet/in.h>
#include <linux/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <csignal>
#include <utility>

#include "base/check.hh"
#include "base/clock.hh"
#include "base/log.hh"
#include "fabric/listening_port.hh"
#include "fabric/ucx/workarounds/own_sockets.hh"
#include "fabric/ucx/handshake.hh"

namespace obj::ucx {
namespace {

// Up to so many bytes take the core no longer than a few hand-offs would.
constexpr uint64_t kCoreBytesMax = 1 << 20;
// Reads fill a stream to here before they take another, so that small ones share system calls.
constexpr uint64_t kSpreadBytes = 512 << 10;
// Beyond the first of each peer. With more peers at once, those keep the workers busy.
constexpr uint64_t kFurtherStreamsMax = 512;
constexpr size_t kLendersMax = 32;  // each has two more descriptors
constexpr size_t kNewcomersMax = 256;
constexpr uint64_t kGreetingNs = 3'000'000'000;
constexpr int kEventsMax = 32;
// The owner's first word: a header of no read.
constexpr StreamHeader kWelcome{0, 0};

std::unexpected<Error> failed(const char* call) {
  return std::unexpected(Error{ErrorCode::kSystem, errno, call});
}

UniqueFd make_socket(const SocketAddress& address) {
  return UniqueFd(
      ::socket(address.storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
}

// Sends at once, and does not let a firewall forget it while nobody reads.
void set_up(int fd) {
  constexpr int kOn = 1;
  constexpr int kQuietS = 30;
  // What waits in the kernel leaves the cache, and no small read passes it. Unlike a small send
  // buffer this does not bound what is on the wire.
  constexpr int kUnsentBytesMax = 128 << 10;
  static_cast<void>(
      ::setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &kUnsentBytesMax, sizeof(kUnsentBytesMax)));
  static_cast<void>(::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &kOn, sizeof(kOn)));
  static_cast<void>(::setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &kOn, sizeof(kOn)));
  static_cast<void>(::setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &kQuietS, sizeof(kQuietS)));
}

// The kernel sizes the window by the round trip, as if the reader had nothing to do: where that is
// short the two ends take turns. SO_RCVBUF would end its tuning, and is bounded by rmem_max, 208
// KiB by default. But it makes room for a low-water mark, up to half of tcp_rmem, and the room
// stays (tcp_set_rcvlowat(), Linux 4.18). Pulls of 64 MiB: 2.46 GB/s against 2.27 (Skylake server,
// 2026-12).
void widen_window(int fd) {
  for (const int bytes : {8 << 20, 1}) {
    static_cast<void>(::setsockopt(fd, SOL_SOCKET, SO_RCVLOWAT, &bytes, sizeof(bytes)));
  }
}

// At the same place for both families.
}  // namespace

Result<std::unique_ptr<BulkStreams>> BulkStreams::create(StreamEvents& events, TimerQueue& timers,
                                                         Workers* workers) {
  UniqueFd epoll(::epoll_create1(EPOLL_CLOEXEC));
  if (epoll.get() < 0) return failed("epoll_create1");
  std::signal(SIGPIPE, SIG_IGN);
  return std::unique_ptr<BulkStreams>(new BulkStreams(std::move(epoll), events, timers, workers));
}

BulkStreams::BulkStreams(UniqueFd epoll, StreamEvents& events, TimerQueue& timers, Workers* workers)
    : epoll_(std::move(epoll)),
      events_(events),
      workers_count_(workers != nullptr ? workers->count() : 0),
      newcomer_timer_(timers, [this](uint64_t now_ns) { expire_newcomers(now_ns); }),
      handover_timer_(timers,
                      [this](uint64_t) {
                        if (jobs_ > 0) events_.on_streams_handed_over();
                      }),
      queue_(workers_count_ > 0 ? workers->open(JobKind::kBytes, workers_count_) : nullptr) {}

BulkStreams::Tag BulkStreams::tag_of(Role role, const Link& link) {
  return {link.peer, static_cast<uint16_t>(link.index), role};
}

bool BulkStreams::control(int operation, int fd, Tag tag, uint32_t events) {
  epoll_event interest{};
  interest.events = events;
  interest.data.u64 = std::bit_cast<uint64_t>(tag);
  return ::epoll_ctl(epoll_.get(), operation, fd, &interest) == 0;
}

bool BulkStreams::watch(int fd, Tag tag, uint32_t events) {
  return control(EPOLL_CTL_ADD, fd, tag, events);
}

void BulkStreams::change(int fd, Tag tag, uint32_t events) {
  OBJ_CHECK(control(EPOLL_CTL_MOD, fd, tag, events));
}

void BulkStreams::Load::add(size_t size_bytes, bool is_part) {
  bytes += size_bytes;
  is_heavy = is_heavy || is_part || bytes > kCoreBytesMax;
}

void BulkStreams::Load::remove(size_t size_bytes) {
  bytes -= size_bytes;
  is_heavy = is_heavy && bytes > 0;
}

bool BulkStreams::may_add_stream() const {
  size_t further = 0;
  for (const auto& [peer, reader] : readers_) further += std::max(streams_to(peer), 1UL) - 1;
  for (const auto& [peer, owner] : owners_) further += std::max(streams_from(peer), 1UL) - 1;
  return further < std::min(kFurtherStreamsMax, descriptors_max() / 16);
}

// A job waits for its peer only if no other stream waits for a worker.
template <class Stream>
void BulkStreams::hand_over(const std::shared_ptr<Stream>& link) {
  const Pace pace = jobs_++ < workers_count_ ? Pace::kPatientWorker : Pace::kWorker;
  link->is_in_job = true;
  handover_timer_.wake();
  queue_->post([own = link.get(), pace] { own->turn = own->stream.run(pace); },
               [this, link] {
                 jobs_--;
                 link->is_in_job = false;
                 handover_timer_.wake();
                 payload_.worker_bytes += link->turn.payload_bytes;
                 link->is_dropped ? end(*link) : after_job(link);
               });
}

// shutdown(2) ends a job's wait and its transfer, and leaves it the descriptor.
template <class Stream>
void BulkStreams::end(Stream& link) {
  link.is_dropped = true;
  if (link.is_in_job) {
    ::shutdown(link.stream.fd(), SHUT_RDWR);
    return;
  }
  link.stream.end();
  link.turn = {};
  report(link);
}

// ---- the owner's side --------------------------------------------------------------------------

Result<void> BulkStreams::listen(const SocketAddress& where, const PortRules& rules) {
  OBJ_TRY(ListeningPort opened, listen_within(rules, where));
  if (!watch(opened.socket.get(), {0, 0, Role::kListener}, EPOLLIN)) return failed("epoll_ctl");
  port_ = opened.port;
  listener_ = std::move(opened.socket);
  return {};
}

std::vector<StreamOffer> BulkStreams::offer(PeerId reader) {
  std::vector<StreamOffer> offers;
  if (listener_.get() < 0) return offers;
  while (offers.size() < std::clamp(workers_count_, 1U, kStreamsMax)) {
    const Nonce token = random_nonce();
    readers_[reader].tokens.push_back(token);
    expected_.emplace(token, reader);
    offers.push_back({.port = port_, .reserved = {}, .token = token});
  }
  return offers;
}

void BulkStreams::accept_some() {
  for (;;) {
    UniqueFd socket(::accept4(listener_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (socket.get() >= 0) {
      admit(std::move(socket));
    } else if (errno == EMFILE || errno == ENFILE) {
      return spare_.lend([&] { UniqueFd(::accept4(listener_.get(), nullptr, nullptr, 0)); });
    } else if (errno != ECONNABORTED && errno != EINTR) {
      return;
    }
  }
}

void BulkStreams::admit(UniqueFd socket) {
  if (newcomers_.size() >= kNewcomersMax) {
    const auto by_time = [](const auto& entry) { return entry.second.until_ns; };
    newcomers_.erase(std::ranges::min_element(newcomers_, {}, by_time));
  }
  const int fd = socket.get();
  if (!watch(fd, {static_cast<uint32_t>(fd), 0, Role::kNewcomer}, EPOLLIN)) return;
  const uint64_t until_ns = monotonic_ns() + kGreetingNs;
  newcomers_.emplace(fd, Newcomer{std::move(socket), until_ns});
  newcomer_timer_.fire_by(until_ns);
}

void BulkStreams::expire_newcomers(uint64_t now_ns) {
  std::erase_if(newcomers_,
                [now_ns](const auto& entry) { return entry.second.until_ns <= now_ns; });
  for (const auto& [fd, newcomer] : newcomers_) newcomer_timer_.fire_by(newcomer.until_ns);
}

void BulkStreams::greet(int fd) {
  const auto found = newcomers_.find(fd);
  if (found == newcomers_.end()) return;
  Newcomer& newcomer = found->second;
  const auto rest = std::span(newcomer.token).subspan(newcomer.token_bytes);
  const ssize_t received = ::recv(fd, rest.data(), rest.size(), MSG_DONTWAIT);
  if (received < 0 && (errno == EAGAIN || errno == EINTR)) return;
  if (received > 0) newcomer.token_bytes += static_cast<size_t>(received);
  if (received > 0 && newcomer.token_bytes < newcomer.token.size()) return;
  Newcomer known = std::move(newcomer);
  newcomers_.erase(found);
  if (received > 0) attach(std::move(known));
}

// A token is good once.
void BulkStreams::attach(Newcomer newcomer) {
  const auto expected = expected_.extract(newcomer.token);
  if (expected.empty()) {
    log::debug("stream_of_stranger", {});
    return;
  }
  std::vector<std::shared_ptr<Outlet>>& outlets = readers_.at(expected.mapped()).outlets;
  if (!outlets.empty() && !may_add_stream()) return;
  set_up(newcomer.socket.get());
  const ssize_t sent =
      ::send(newcomer.socket.get(), &kWelcome, sizeof(kWelcome), MSG_DONTWAIT | MSG_NOSIGNAL);
  if (sent != sizeof(kWelcome)) return;
  // Looked at when the kernel takes no more, and once when the reader hangs up.
  const Link link{expected.mapped(), static_cast<uint32_t>(outlets.size())};
  change(newcomer.socket.get(), tag_of(Role::kReader, link), EPOLLONESHOT);
  outlets.push_back(std::make_shared<Outlet>(link, std::move(newcomer.socket)));
}

size_t BulkStreams::streams_to(PeerId reader) const {
  const auto found = readers_.find(reader);
  return found != readers_.end() ? found->second.outlets.size() : 0;
}

void BulkStreams::send(PeerId peer, uint32_t number, std::span<const std::byte> data,
                       uint64_t token, bool is_part) {
  Reader& reader = readers_.at(peer);
  const std::shared_ptr<Outlet>& outlet = *std::ranges::min_element(
      reader.outlets, {}, [](const auto& each) { return each->queued_bytes / kSpreadBytes; });
  reader.load.add(data.size(), is_part);
  outlet->queued_bytes += data.size();
  list(outlet);
  outlet->stream.push(number, data, token, is_part && sending_.size() + jobs_ <= kLendersMax);
}

// A job that runs finds what is pushed by itself, or else after_job() does.
void BulkStreams::list(const std::shared_ptr<Outlet>& outlet) {
  if (outlet->is_in_job) return handover_timer_.wake();
  outlet->is_blocked = false;
  if (!std::exchange(outlet->is_listed, true)) sending_.push_back(outlet);
}

void BulkStreams::on_reader_ready(Tag tag) {
  const auto found = readers_.find(tag.number);
  if (found == readers_.end() || tag.index >= found->second.outlets.size()) return;
  const std::shared_ptr<Outlet>& outlet = found->second.outlets[tag.index];
  if (!outlet->is_in_job && !outlet->stream.empty()) list(outlet);
}

void BulkStreams::await_reader(const Outlet& outlet) {
  uint32_t events = EPOLLONESHOT;
  if (outlet.stream.has_unsent()) events |= EPOLLOUT;
  if (outlet.stream.awaits_receipts()) events |= EPOLLIN;
  change(outlet.stream.fd(), tag_of(Role::kReader, outlet), events);
}

uint32_t BulkStreams::send_some() {
  uint32_t moved = 0;
  std::erase_if(sending_, [&](const std::shared_ptr<Outlet>& outlet) {
    if (is_for_workers(readers_.at(outlet->peer).load)) {
      outlet->is_listed = false;
      hand_over(outlet);
      moved++;
      return true;
    }
    outlet->turn = outlet->stream.run(Pace::kCore);
    payload_.core_bytes += outlet->turn.payload_bytes;
    outlet->is_blocked = outlet->turn.is_blocked;
    if (report(*outlet)) moved++;
    outlet->is_listed = !outlet->turn.error && !outlet->stream.empty();
    return !outlet->is_listed;
  });
  return moved;
}

// Tells `events_` of the last turn. True: something has moved.
bool BulkStreams::report(Outlet& outlet) {
  std::vector<StreamSender::Sent>& sent = outlet.stream.sent();
  const bool has_moved = outlet.turn.bytes > 0 || !sent.empty();
  for (const auto& [token, size_bytes] : sent) {
    outlet.queued_bytes -= size_bytes;
    if (!outlet.is_dropped) {
      readers_.at(outlet.peer).load.remove(size_bytes);
      reads_sent_++;
    }
    events_.on_stream_sent(outlet.peer, token);
  }
  sent.clear();
  if (outlet.turn.error) events_.on_stream_lost(outlet.peer, *outlet.turn.error);
  if (has_moved && !outlet.is_dropped) events_.on_stream_moved(outlet.peer, false);
  return has_moved;
}

// A reader that takes nothing gets no further job until epoll says that it does.
void BulkStreams::after_job(const std::shared_ptr<Outlet>& outlet) {
  report(*outlet);
  if (outlet->turn.error || outlet->stream.empty()) return;
  outlet->turn.is_blocked ? await_reader(*outlet) : list(outlet);
}

// ---- the reader's side -------------------------------------------------------------------------

void BulkStreams::dial(PeerId peer, const SocketAddress& host, const StreamOffer& offer) {
  Owner& owner = owners_[peer];
  owner.host = host;
  if (owner.inlets[0] == nullptr) return connect(peer, owner, 0, offer);
  if (owner.spare_offers.size() + 1 < std::min(workers_count_, kStreamsMax)) {
    owner.spare_offers.push_back(offer);
  }
}

void BulkStreams::connect(PeerId peer, Owner& owner, uint32_t index, const StreamOffer& offer) {
  const SocketAddress address = owner.host.with_port(offer.port);
  UniqueFd socket = make_socket(address);
  const bool is_begun =
      socket.get() >= 0 &&
      (::connect(socket.get(), address.get(), address.size_bytes) == 0 || errno == EINPROGRESS);
  const Link link{peer, index};
  if (!is_begun || !watch(socket.get(), tag_of(Role::kOwner, link), EPOLLOUT)) {
    log::debug("stream_dial", {{"peer", peer}, {"errno", errno}});
    return;
  }
  owner.inlets[index] = std::make_shared<Inlet>(
      Inlet{link, StreamReceiver(std::move(socket), owner.destinations), offer.token});
}

void BulkStreams::widen(PeerId peer, Owner& owner) {
  uint32_t index = 0;
  for (const StreamOffer& offer : std::exchange(owner.spare_offers, {})) {
    if (owner.inlets[++index] == nullptr && may_add_stream()) connect(peer, owner, index, offer);
  }
}

void BulkStreams::expect(PeerId peer, uint32_t number, std::span<std::byte> destination,
                         bool is_part) {
  Owner& owner = owners_[peer];
  owner.destinations->add(number, destination);
  owner.load.add(destination.size(), is_part);
}

bool BulkStreams::withdraw(PeerId peer, uint32_t number, size_t size_bytes) {
  Owner& owner = owners_.at(peer);
  if (owner.destinations->take(number, size_bytes).empty()) return false;
  owner.load.remove(size_bytes);
  return true;
}

bool BulkStreams::is_welcomed(PeerId owner) const {
  const auto found = owners_.find(owner);
  const Inlet* const first = found != owners_.end() ? found->second.inlets[0].get() : nullptr;
  return first != nullptr && first->state == Inlet::State::kAttached;
}

size_t BulkStreams::streams_from(PeerId owner) const {
  const auto found = owners_.find(owner);
  if (found == owners_.end()) return 0;
  return kStreamsMax - static_cast<size_t>(std::ranges::count(found->second.inlets, nullptr));
}

// Until it is welcomed nothing of it is lost if it fails, and all goes on without it.
void BulkStreams::on_owner_ready(Tag tag) {
  const auto found = owners_.find(tag.number);
  if (found == owners_.end()) return;
  std::shared_ptr<Inlet>& inlet = found->second.inlets[tag.index];
  if (inlet == nullptr || inlet->is_in_job) return;
  const int fd = inlet->stream.fd();
  switch (inlet->state) {
    case Inlet::State::kConnecting:
      if (!say_token(*inlet)) break;
      inlet->state = Inlet::State::kGreeting;
      return change(fd, tag, EPOLLIN);
    case Inlet::State::kGreeting: {
      StreamHeader word{1, 1};
      const ssize_t received = ::recv(fd, &word, sizeof(word), MSG_DONTWAIT);
      if (received < 0 && (errno == EAGAIN || errno == EINTR)) return;
      if (received != sizeof(word) || word != kWelcome) break;
      inlet->state = Inlet::State::kAttached;
      return;
    }
    case Inlet::State::kAttached: return readable_.push_back(inlet);
  }
  if (tag.index == 0) {
    log::info("stream_refused",
              {{"peer", tag.number}, {"note", "large reads of it go through UCX"}});
  }
  inlet.reset();
}

bool BulkStreams::say_token(const Inlet& inlet) {
  set_up(inlet.stream.fd());
  widen_window(inlet.stream.fd());
  const ssize_t sent = ::send(inlet.stream.fd(), inlet.token.data(), inlet.token.size(),
                              MSG_DONTWAIT | MSG_NOSIGNAL);
  return sent == static_cast<ssize_t>(inlet.token.size());
}

uint32_t BulkStreams::receive_some() {
  uint32_t moved = 0;
  for (const std::shared_ptr<Inlet>& inlet : readable_) {
    Owner& owner = owners_.at(inlet->peer);
    if (is_for_workers(owner.load)) {
      change(inlet->stream.fd(), tag_of(Role::kOwner, *inlet), EPOLLONESHOT);
      hand_over(inlet);
      widen(inlet->peer, owner);
      moved++;
      continue;
    }
    inlet->turn = inlet->stream.run(Pace::kCore);
    payload_.core_bytes += inlet->turn.payload_bytes;
    if (report(*inlet)) moved++;
  }
  readable_.clear();
  return moved;
}

bool BulkStreams::report(Inlet& inlet) {
  std::vector<StreamReceiver::Arrival>& arrivals = inlet.stream.arrivals();
  for (const auto& [number, size_bytes, result] : arrivals) {
    if (!inlet.is_dropped) owners_.at(inlet.peer).load.remove(size_bytes);
    events_.on_stream_received(inlet.peer, number, result);
  }
  arrivals.clear();
  if (inlet.turn.error) events_.on_stream_lost(inlet.peer, *inlet.turn.error);
  if (inlet.turn.bytes > 0) events_.on_stream_moved(inlet.peer, true);
  return inlet.turn.bytes > 0;
}

// An owner that sends nothing gets no further job until epoll says that it does.
void BulkStreams::after_job(const std::shared_ptr<Inlet>& inlet) {
  report(*inlet);
  if (inlet->turn.error) return;
  if (!inlet->turn.is_blocked && is_for_workers(owners_.at(inlet->peer).load)) {
    return hand_over(inlet);
  }
  change(inlet->stream.fd(), tag_of(Role::kOwner, *inlet), EPOLLIN);
}

// ---- both --------------------------------------------------------------------------------------

void BulkStreams::drop(PeerId peer) {
  const auto is_its = [peer](const auto& link) { return link->peer == peer; };
  std::erase_if(sending_, is_its);
  std::erase_if(readable_, is_its);
  if (const auto reader = readers_.extract(peer); !reader.empty()) {
    for (const Nonce& token : reader.mapped().tokens) expected_.erase(token);
    for (const auto& outlet : reader.mapped().outlets) end(*outlet);
  }
  if (const auto owner = owners_.extract(peer); !owner.empty()) {
    for (const auto& inlet : owner.mapped().inlets) {
      if (inlet != nullptr) end(*inlet);
    }
  }
}

uint32_t BulkStreams::progress(bool awaits_data) {
  const uint32_t moved = sending_.empty() ? 0 : send_some();
  // One system call however many streams there are; a busy reactor makes it too seldom.
  if (awaits_data && readable_.empty()) on_ready();
  return moved + receive_some();
}

[[gnu::noinline]] bool BulkStreams::arm() {
  bool may_sleep = readable_.empty();
  for (const std::shared_ptr<Outlet>& outlet : sending_) {
    may_sleep = may_sleep && outlet->is_blocked;
    if (outlet->is_blocked) await_reader(*outlet);
  }
  return may_sleep;
}

void BulkStreams::on_ready() {
  readable_.clear();
  std::array<epoll_event, kEventsMax> ready;
  const int count = ::epoll_wait(epoll_.get(), ready.data(), kEventsMax, 0);
  for (int i = 0; i < count; i++) {
    const uint64_t word = ready[static_cast<size_t>(i)].data.u64;
    const auto tag = std::bit_cast<Tag>(word);
    switch (tag.role) {
      case Role::kListener: accept_some(); break;
      case Role::kNewcomer: greet(static_cast<int>(tag.number)); break;
      case Role::kOwner: on_owner_ready(tag); break;
      case Role::kReader: on_reader_ready(tag); break;
    }
  }
}

}  // namespace obj::ucx
