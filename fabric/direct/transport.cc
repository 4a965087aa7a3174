// SPDX-License-Identifier: Apache-2.0
#include "fabric/direct/transport.hh"

#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <span>
#include <utility>

#include "base/check.hh"
#include "base/clock.hh"
#include "base/log.hh"
#include "base/os/descriptor_limit.hh"
#include "fabric/direct/batch.hh"

namespace obj::direct {
namespace {

// Up to so many bytes take the core no longer than a few hand-offs would.
constexpr uint64_t kCoreBytesMax = 1 << 20;
// The reads of a batch complete together, so a batch is no longer than a chunk of a pull.
constexpr uint64_t kFlightBytes = 1 << 20;
// In flight on one connection. Their asks fit into its socket.
constexpr size_t kAskedMax = 512;
// Nothing overtakes on a connection. So a read below kLargeBytes is passed on while more than
// kWaitingBytes are under way.
constexpr uint64_t kLargeBytes = 128 << 10;
constexpr uint64_t kWaitingBytes = 512 << 10;
// With more holders at once, their first connections keep the workers busy.
constexpr uint64_t kFurtherConnectionsMax = 512;
constexpr uint64_t kRedialNs = 1'000'000'000;
// A connection has stalled if it owes bytes and brings none during so many checks. They are counted
// instead of the time, so that a pause of this process does not look like a stall.
constexpr uint32_t kStallChecks = 5;
constexpr uint64_t kStallCheckNs = 500'000'000;

// A hand-off costs the core some tens of microseconds, and completions wait for its end.
constexpr uint64_t kWorkerTurnNs = 2'000'000;
// More than a round trip in a data centre.
constexpr timespec kWorkerWait{.tv_sec = 0, .tv_nsec = 500'000};

bool is_checked(const ReadOrder& order) {
  return order.is_part && order.size_bytes >= kCheckedBytesMin;
}

}  // namespace

struct Transport::Flight {
  std::vector<ReadOrder> orders;
  std::vector<Read> reads;  // one for each
  Batch batch;
  uint64_t bytes = 0;
};

// While `is_in_job`, the job owns `turn` and the flights that it was given. The job's `done` keeps
// a connection that was dropped, and so its descriptor.
struct Transport::Connection final : FdHandler, std::enable_shared_from_this<Connection> {
  struct Turn {
    uint64_t bytes = 0;
    bool is_blocked = false;
    bool has_failed = false;
  };

  Connection(Transport& of, SourceNode to, UniqueFd fd)
      : owner(of), node(to), socket(std::move(fd)) {}

  void on_ready() override { owner.on_readable(shared_from_this()); }
  bool set_watched(bool is_wanted) {
    if (is_wanted == is_watched) return true;
    if (!is_wanted) owner.parts_.reactor.unwatch(socket.get(), *this);
    is_watched = is_wanted && owner.parts_.reactor.watch(socket.get(), *this).has_value();
    return is_wanted == is_watched;
  }
  [[nodiscard]] std::vector<Batch*> batches() const {
    std::vector<Batch*> all;
    for (const auto& flight : flights) all.push_back(&flight->batch);
    return all;
  }

  // `until_ns` 0: it is the core's turn, which is about a megabyte. `may_wait`: once for each
  // pause.
  void receive(std::span<Batch* const> open, uint64_t until_ns, bool may_wait) {
    turn = {};
    bool has_waited = false;
    while (!open.empty() && !turn.is_blocked) {
      const Result<size_t> received = open.front()->receive(socket.get(), MSG_DONTWAIT);
      turn.has_failed = !received;
      if (!received) return;
      turn.bytes += *received;
      if (open.front()->is_complete()) open = open.subspan(1);
      pollfd readable{socket.get(), POLLIN, 0};
      turn.is_blocked = *received == 0 && (!may_wait || has_waited ||
                                           ::ppoll(&readable, 1, &kWorkerWait, nullptr) <= 0);
      has_waited = *received == 0;
      if (until_ns == 0 ? turn.bytes >= kCoreBytesMax : monotonic_ns() >= until_ns) return;
    }
  }

  Transport& owner;
  const SourceNode node;
  const UniqueFd socket;
  std::deque<std::unique_ptr<Flight>> flights;
  size_t asked = 0;    // in those
  uint64_t bytes = 0;  // likewise
  Turn turn;
  uint32_t silent_checks = 0;
  bool is_watched = false;
  bool is_in_job = false;
  bool is_dropped = false;
};

Transport::Transport(TransportParts parts)
    : parts_(std::move(parts)),
      timer_(parts_.timers, [this](uint64_t now_ns) { run_timer(now_ns); }),
      stall_timer_(parts_.timers, [this](uint64_t now_ns) { drop_stalled(now_ns); }),
      queue_(parts_.workers.count() > 0
                 ? parts_.workers.open(JobKind::kBytes, parts_.workers.count())
                 : nullptr) {}

Transport::~Transport() {
  for (const auto& [node, holder] : holders_) {
    for (const auto& connection : holder.connections) connection->set_watched(false);
  }
}

// ---- connections --------------------------------------------------------------------------------

void Transport::add_holder(SourceNode node, const ucx::SocketAddress& address) {
  const auto [holder, is_new] = holders_.try_emplace(node, Holder{address});
  if (is_new) dial(node, holder->second);
}

void Transport::remove_holder(SourceNode node) {
  const auto holder = holders_.extract(node);
  if (holder.empty()) return;
  const auto& connections = holder.mapped().connections;
  if (!connections.empty()) further_connections_ -= static_cast<uint32_t>(connections.size() - 1);
  for (const auto& connection : connections) drop(connection);
  for (const ReadOrder& order : holder.mapped().unsent) end(order, std::nullopt);
}

bool Transport::reaches(SourceNode node) {
  const auto holder = holders_.find(node);
  if (holder == holders_.end()) return false;
  if (holder->second.connections.empty()) dial(node, holder->second);
  return !holder->second.connections.empty();
}

void Transport::dial(SourceNode node, Holder& holder) {
  if (timer_.now_ns() < holder.dial_at_ns || std::exchange(holder.is_dialling, true)) return;
  parts_.connector.dial(node, holder.address, Role::kDaemon, [this, node](Result<UniqueFd> socket) {
    on_dialled(node, std::move(socket));
  });
}

void Transport::on_dialled(SourceNode node, Result<UniqueFd> socket) {
  const auto found = holders_.find(node);
  if (found == holders_.end()) return;
  Holder& holder = found->second;
  holder.is_dialling = false;
  if (!socket) {
    if (std::exchange(holder.dial_at_ns, timer_.now_ns() + kRedialNs) != 0) return;
    return log::info("stream_refused", {{"node", node.node},
                                        {"why", socket.error()},
                                        {"note", "large reads of it go through UCX"}});
  }
  auto connection = std::make_shared<Connection>(*this, node, std::move(*socket));
  if (!connection->set_watched(true)) return;
  if (!holder.connections.empty()) further_connections_++;
  holder.connections.push_back(std::move(connection));
}

// shutdown(2) ends a job's wait and its transfer, and leaves it the descriptor.
void Transport::drop(const std::shared_ptr<Connection>& connection) {
  connection->is_dropped = true;
  connection->set_watched(false);
  if (const auto holder = holders_.find(connection->node); holder != holders_.end()) {
    auto& others = holder->second.connections;
    if (std::erase(others, connection) > 0 && !others.empty()) further_connections_--;
    holder->second.dial_at_ns = timer_.now_ns() + kRedialNs;
    sendable_.push_back(connection->node);
    timer_.wake();
  }
  ::shutdown(connection->socket.get(), SHUT_RDWR);
  if (connection->is_in_job) return;
  for (const auto& flight : std::exchange(connection->flights, {})) {
    for (const ReadOrder& order : flight->orders) end(order, std::nullopt);
  }
}

void Transport::drop_all(SourceNode node) {
  const auto holder = holders_.find(node);
  if (holder == holders_.end()) return;
  for (const auto& connection : std::vector(holder->second.connections)) drop(connection);
}

// A firewall that has forgotten one connection has probably forgotten the holder's idle ones too,
// and each would stall another read. A connection in a job has bytes, but may wait for a worker.
void Transport::drop_stalled(uint64_t now_ns) {
  std::vector<std::shared_ptr<Connection>> lost;
  for (const auto& [node, holder] : holders_) {
    const size_t earlier = lost.size();
    for (const auto& each : holder.connections) {
      if (each->flights.empty()) continue;
      stall_timer_.fire_by(now_ns + kStallCheckNs);
      if (!each->is_in_job && ++each->silent_checks >= kStallChecks) lost.push_back(each);
    }
    if (lost.size() == earlier) continue;
    for (const auto& each : holder.connections) {
      if (each->flights.empty()) lost.push_back(each);
    }
  }
  for (const auto& connection : lost) drop(connection);
}

// ---- sending ------------------------------------------------------------------------------------

void Transport::post_read(const ReadOrder& order) {
  Holder& holder = holders_.at(order.copy.node);
  if (order.size_bytes < kLargeBytes && holder.is_heavy && holder.bytes > kWaitingBytes) {
    return parts_.pass_on(order);
  }
  open_.emplace(order.cookie, Open{order.copy.node});
  if (holder.unsent.empty()) sendable_.push_back(order.copy.node);
  holder.unsent.push_back(order);
  holder.bytes += order.size_bytes;
  holder.is_heavy = holder.is_heavy || is_checked(order) ||
                    (order.size_bytes >= kLargeBytes && holder.bytes > kCoreBytesMax);
  timer_.wake();
}

void Transport::post_check(const CheckOrder& /*order*/) {
  OBJ_CHECK(false);  // its route takes only reads
}

void Transport::hurry(ReadCookie cookie) {
  const auto open = open_.find(cookie);
  if (open == open_.end() || std::exchange(open->second.is_cancelled, true)) return;
  cancels_.push_back({cookie, monotonic_ns() + kCancelNs});
  sendable_.push_back(open->second.node);
  timer_.wake();
}

void Transport::run_timer(uint64_t now_ns) {
  while (!cancels_.empty() && cancels_.front().until_ns <= now_ns) {
    const auto open = open_.find(cancels_.front().cookie);
    cancels_.pop_front();
    if (open != open_.end() && open->second.is_cancelled) drop_all(open->second.node);
  }
  send_all();
  if (!cancels_.empty()) timer_.fire_by(cancels_.front().until_ns);
}

void Transport::send_all() {
  for (const SourceNode node : std::exchange(sendable_, {})) {
    const auto holder = holders_.find(node);
    if (holder != holders_.end()) send(node, holder->second);
  }
}

void Transport::send(SourceNode node, Holder& holder) {
  while (!holder.unsent.empty()) {
    if (holder.connections.empty() || open_.at(holder.unsent.front().cookie).is_cancelled) {
      const ReadOrder order = holder.unsent.front();
      holder.unsent.pop_front();
      end(order, std::nullopt);
      continue;
    }
    const auto connection = *std::ranges::min_element(holder.connections, {}, &Connection::bytes);
    if (connection->asked >= kAskedMax) break;
    if (!send_flight(holder, *connection)) drop(connection);
  }
  const bool may_widen =
      holder.is_heavy &&
      holder.connections.size() < std::min(parts_.workers.count(), kConnectionsMax) &&
      further_connections_ < std::min(kFurtherConnectionsMax, descriptors_max() / 16);
  if (may_widen) dial(node, holder);
}

bool Transport::send_flight(Holder& holder, Connection& connection) {
  Flight& flight = *connection.flights.emplace_back(std::make_unique<Flight>());
  while (!holder.unsent.empty() && flight.bytes < kFlightBytes && flight.reads.size() < kAsksMax) {
    const ReadOrder& order = flight.orders.emplace_back(holder.unsent.front());
    holder.unsent.pop_front();
    flight.bytes += order.size_bytes;
    flight.reads.push_back({.ask = {.id = order.copy.id,
                                    .offset = order.object_offset,
                                    .size_bytes = order.size_bytes,
                                    .generation = order.copy.generation,
                                    .slot = order.copy.slot,
                                    .flags = (is_checked(order) ? kIsChecked : 0) |
                                             (order.copy.has_begun ? kHasBegun : 0)},
                            .destination = order.destination});
  }
  connection.asked += flight.reads.size();
  connection.bytes += flight.bytes;
  stall_timer_.fire_by(stall_timer_.now_ns() + kStallCheckNs);
  return flight.batch.send(connection.socket.get(), flight.reads, false).has_value();
}

// ---- receiving ----------------------------------------------------------------------------------

void Transport::on_readable(const std::shared_ptr<Connection>& connection) {
  if (connection->flights.empty()) return drop(connection);  // the holder has closed it
  const Holder& holder = holders_.at(connection->node);
  if (queue_ != nullptr && (holder.is_heavy || holder.bytes > kCoreBytesMax)) {
    return hand_over(connection);
  }
  connection->receive(connection->batches(), 0, false);
  after_turn(connection);
}

// A job waits for its holder only if no other connection waits for a worker.
void Transport::hand_over(const std::shared_ptr<Connection>& connection) {
  const bool may_wait = jobs_++ < parts_.workers.count();
  connection->is_in_job = true;
  connection->set_watched(false);
  // A core that polled meanwhile would take a CPU from the workers.
  parts_.reactor.skip_polling();
  queue_->post([own = connection.get(), batches = connection->batches(),
                may_wait] { own->receive(batches, monotonic_ns() + kWorkerTurnNs, may_wait); },
               [this, connection] {
                 jobs_--;
                 after_turn(connection);
               });
}

// A holder that sends nothing gets no further job until its socket is readable.
void Transport::after_turn(const std::shared_ptr<Connection>& connection) {
  const bool was_in_job = std::exchange(connection->is_in_job, false);
  const Connection::Turn turn = connection->turn;
  if (turn.bytes > 0) {
    connection->silent_checks = 0;
    parts_.on_traffic(connection->node);
    parts_.completions.on_bytes_arriving(connection->node, false);
  }
  while (!connection->flights.empty() && connection->flights.front()->batch.is_complete()) {
    const std::unique_ptr<Flight> flight = std::move(connection->flights.front());
    connection->flights.pop_front();
    connection->asked -= flight->reads.size();
    connection->bytes -= flight->bytes;
    for (size_t i = 0; i < flight->reads.size(); i++) {
      const ReadOrder& order = flight->orders[i];
      const Head& head = flight->reads[i].head;
      (was_in_job ? payload_.worker_bytes : payload_.core_bytes) += head.size_bytes;
      const bool is_read = head.size_bytes == order.size_bytes && has_stated_sizes(order, head);
      const ReadProof proof = is_checked(order) ? ReadProof::kAccepted : ReadProof::kSameGeneration;
      end(order, is_read ? std::optional(proof) : std::nullopt);
    }
  }
  if (connection->is_dropped || turn.has_failed) return drop(connection);
  if (!holders_.at(connection->node).unsent.empty()) {
    sendable_.push_back(connection->node);
    timer_.wake();
  }
  if (was_in_job && !turn.is_blocked && !connection->flights.empty()) return hand_over(connection);
  if (!connection->set_watched(true)) drop(connection);
}

// Without a proof the read has not succeeded here.
void Transport::end(const ReadOrder& order, std::optional<ReadProof> proof) {
  const bool is_cancelled = open_.extract(order.cookie).mapped().is_cancelled;
  const auto holder = holders_.find(order.copy.node);
  if (holder != holders_.end()) {
    holder->second.bytes -= std::min<uint64_t>(holder->second.bytes, order.size_bytes);
    holder->second.is_heavy = holder->second.is_heavy && holder->second.bytes > 0;
  }
  if (proof) return parts_.completions.on_read_arrived(order.cookie, *proof, ReadVia::kUcx);
  if (!is_cancelled && holder != holders_.end()) return parts_.pass_on(order);
  const Error why = is_cancelled
                        ? Error{ErrorCode::kCancelled, 0, "reads: cancelled"}
                        : Error{ErrorCode::kDisconnected, 0, "reads: the connection broke"};
  parts_.completions.on_read_done(order.cookie, std::unexpected(why));
}

}  // namespace obj::direct
