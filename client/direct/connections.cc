// SPDX-License-Identifier: Apache-2.0
#include "client/direct/connections.hh"

#include <dlfcn.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <string>

#include "base/clock.hh"
#include "base/os/packet.hh"
#include "client/direct/tcp_channel.hh"

namespace obj::client {
namespace {

// A grant or an answer of the holder that has not come by then never will.
constexpr uint64_t kSetUpNs = 10'000'000'000;
// A process without the plug-in, the device or locked memory seldom gains them.
constexpr uint64_t kWithoutCardsNs = 60'000'000'000;

constexpr uint64_t kSweepNs = 100'000'000;

// Where this thread's last search has ended. Threads thus keep to connections of their own.
[[gnu::tls_model("initial-exec")]] constinit thread_local uint32_t last_borrowed = 0;

// The process's fork epoch, and its connections in the low byte. A child thus starts from none.
constinit std::atomic<uint64_t> process_connections{0};

// The plug-in lies beside libobj, or else where the loader searches. It is never unloaded.
direct::Cards* load_cards() {
  constexpr const char* kPlugin = "libobj-verbs.so";
  Dl_info self{};
  if (::dladdr(&process_connections, &self) == 0 || self.dli_fname == nullptr) return nullptr;
  std::string folder = self.dli_fname;
  folder.resize(folder.rfind('/') + 1);
  void* plugin = ::dlopen((folder + kPlugin).c_str(), RTLD_NOW | RTLD_LOCAL);
  if (plugin == nullptr) plugin = ::dlopen(kPlugin, RTLD_NOW | RTLD_LOCAL);
  void* const symbol = plugin != nullptr ? ::dlsym(plugin, direct::kOpenCardsSymbol) : nullptr;
  return symbol != nullptr ? reinterpret_cast<direct::OpenCards*>(symbol)(OBJ_VERSION) : nullptr;
}

uint32_t numa_node_plus_1() {
  unsigned node = 0;
  return ::syscall(SYS_getcpu, nullptr, &node, nullptr) == 0 ? node + 1 : 0;
}

}  // namespace

// Acquire; pairs with DirectRules::revoke(), which precedes every delete that skips the holder.
inline bool DirectConnections::is_revoked(const Connection& connection, uint32_t node) const {
  const ControlHeader& header = table_.header();
  return header.holder_epochs[node % kHolderEpochs].load(std::memory_order_acquire) !=
             connection.grant.epoch ||
         header.incarnation != connection.grant.incarnation;
}

DirectConnections::Loan DirectConnections::borrow(uint32_t node, direct::CallClock& clock) {
  for (uint32_t i = 0; i < kCountMax; i++) {
    const uint32_t place = (last_borrowed + i) % kCountMax;
    Connection& connection = connections_[place];
    if (nodes_[place].load(std::memory_order_relaxed) != node || !take(connection)) continue;
    if (nodes_[place].load(std::memory_order_relaxed) != node) {
      Loan(*this, connection).keep();
      continue;
    }
    if (!connection.is_ready && !set_up(connection, clock)) continue;
    if (is_revoked(connection, node)) {
      close(connection, 0);
      continue;
    }
    connection.used_ns.store(clock.now_ns, std::memory_order_relaxed);
    last_borrowed = place;
    return {*this, connection};
  }
  return {};
}

[[gnu::noinline]] bool DirectConnections::set_up(Connection& connection, direct::CallClock& clock) {
  using enum direct::Channel::State;
  if (connection.request.get() >= 0 && !take_grant(connection)) return false;
  auto state = kBusy;
  if (connection.request.get() < 0) {
    state = connection.grant.is_for_verbs != 0 ? set_up_queue_pair(connection, clock)
                                               : connection.channel->connect();
  }
  connection.is_ready = state == kReady;
  if (connection.is_ready) {
    demand_of(node_of(connection)).failed_set_ups = 0;
  } else if (state == kFailed) {
    close(connection, pause_after_failure(connection));
  } else if (clock.now_ns > connection.used_ns.load(std::memory_order_relaxed) + kSetUpNs) {
    close(connection, 0);
  } else {
    Loan(*this, connection).keep();
    return false;
  }
  return state == kReady;
}

direct::Channel::State DirectConnections::set_up_queue_pair(Connection& connection,
                                                            direct::CallClock& clock) {
  using enum direct::Channel::State;
  if (!clock.may_prepare()) {
    if (clock.preparing_ns == 0) put_off_node_ = node_of(connection).load();
    return kBusy;
  }
  const uint64_t began_ns = monotonic_ns();
  const session::DirectGrant& grant = connection.grant;
  if (direct::Cards* const found = connection.channel == nullptr ? cards() : nullptr) {
    connection.channel = found->open(std::move(connection.socket), grant.path,
                                     (grant.is_for_verbs & session::kGrantsRelaxedOrdering) != 0);
    if (connection.channel != nullptr) sweep_ns_ = 0;
  }
  const auto state = connection.channel != nullptr ? connection.channel->connect() : kFailed;
  clock.preparing_ns += monotonic_ns() - began_ns;
  return state;
}

// Each attempt at a queue pair delays a read, so the pause doubles.
uint64_t DirectConnections::pause_after_failure(const Connection& connection) {
  constexpr uint32_t kDoublingsMax = 6;
  if (connection.grant.is_for_verbs == 0) return kPauseNs;
  if (sweep_ns_ == kForeverNs) return kWithoutCardsNs;
  return kPauseNs << std::min(demand_of(node_of(connection)).failed_set_ups++, kDoublingsMax);
}

// True also if the grant has not come yet.
bool DirectConnections::take_grant(Connection& connection) {
  auto packet =
      receive_packet(connection.request.get(), &connection.grant, sizeof connection.grant, 0);
  if (!packet && packet.error().code == ErrorCode::kTimeout) return true;
  connection.request = UniqueFd(-1);
  if (!packet || packet->size_bytes < sizeof connection.grant || packet->fds.size() != 1) {
    close(connection, kPauseNs);
    return false;
  }
  if (is_revoked(connection, node_of(connection))) {
    close(connection, 0);
    return false;
  }
  connection.socket = std::move(packet->fds.front());
  connection.spin = AdaptiveSpin(spin_ns_);
  const bool is_for_tcp = connection.grant.is_for_verbs == 0;
  was_granted_tcp_.store(is_for_tcp, std::memory_order_relaxed);
  if (is_for_tcp) connection.channel = std::make_unique<TcpChannel>(std::move(connection.socket));
  return true;
}

[[gnu::noinline]] void DirectConnections::sweep(uint64_t now_ns) {
  sweep_ns_ = now_ns + kSweepNs;
  for (Connection& connection : connections_) {
    if (node_of(connection) == 0 || !take(connection)) continue;
    const bool stays =
        connection.channel == nullptr ||
        (!is_revoked(connection, node_of(connection)) && connection.channel->keep_house(now_ns));
    stays ? Loan(*this, connection).keep() : close(connection, 0);
  }
}

direct::Cards* DirectConnections::cards() {
  const std::lock_guard lock(mutex_);
  if (!std::exchange(has_looked_for_cards_, true)) cards_.reset(load_cards());
  return cards_.get();
}

void DirectConnections::forget_buffer(const void* buffer) {
  const std::lock_guard lock(mutex_);
  if (cards_ != nullptr) cards_->forget(buffer);
}

void DirectConnections::on_read_by_daemon(uint32_t node, bool is_heavy, uint64_t now_ns) {
  // A client whose calls all have short timeouts would otherwise never get a queue pair.
  if (put_off_node_.load(std::memory_order_relaxed) == node && put_off_node_.exchange(0) == node) {
    direct::CallClock clock{now_ns, kForeverNs};
    if (Loan loan = borrow(node, clock)) loan.keep();
  }
  Demand& demand = demand_of(node);
  const uint64_t read_ns = demand.read_ns.exchange(now_ns, std::memory_order_relaxed);
  if (!is_heavy && (read_ns == 0 || now_ns > read_ns + kPauseNs)) return;
  if (now_ns < demand.paused_until_ns.load(std::memory_order_relaxed)) return;
  // A further connection serves only a thread that finds the others taken.
  const bool has_one = std::ranges::any_of(connections_, [&](const Connection& each) {
    return node_of(each).load(std::memory_order_relaxed) == node &&
           !each.is_taken.load(std::memory_order_relaxed);
  });
  Connection* const connection = has_one ? nullptr : find_place(now_ns);
  if (connection == nullptr) return;
  count_.fetch_add(1, std::memory_order_relaxed);
  node_of(*connection).store(node, std::memory_order_relaxed);
  connection->used_ns.store(now_ns, std::memory_order_relaxed);
  Loan loan(*this, *connection);
  auto request = daemon_.subscribe(
      session::query_with(session::StatusTopic::kDirectConnection,
                          std::array{node, numa_node_plus_1(), demand.failed_set_ups.load()}),
      kAskNs);
  if (!request) return;
  connection->request = std::move(*request);
  loan.keep();
}

// Returns a free place, taken and counted for the process.
DirectConnections::Connection* DirectConnections::find_place(uint64_t now_ns) {
  if (!change_process_count(1)) {
    Connection& oldest = *std::ranges::min_element(connections_, {}, [&](const Connection& each) {
      const bool is_free = node_of(each).load(std::memory_order_relaxed) == 0;
      return is_free ? kForeverNs : each.used_ns.load(std::memory_order_relaxed);
    });
    if (now_ns < oldest.used_ns.load(std::memory_order_relaxed) + kPauseNs || !take(oldest)) {
      return nullptr;
    }
    close(oldest, 0);
    if (!change_process_count(1)) return nullptr;
  }
  for (Connection& connection : connections_) {
    if (node_of(connection).load(std::memory_order_relaxed) != 0 || !take(connection)) continue;
    if (node_of(connection).load(std::memory_order_relaxed) == 0) return &connection;
    Loan(*this, connection).keep();
  }
  change_process_count(-1);
  return nullptr;
}

// False: the process has all that it may have.
bool DirectConnections::change_process_count(int change) const {
  uint64_t word = process_connections.load();
  uint64_t count = 0;
  do {
    count = (word >> 8 == epoch_ ? word & 0xff : 0) + static_cast<uint64_t>(change);
    if (count > kCountMax) return false;
  } while (!process_connections.compare_exchange_weak(word, epoch_ << 8 | count));
  return true;
}

// REQUIRES: the caller has taken it.
[[gnu::noinline]] void DirectConnections::close(Connection& connection, uint64_t pause_ns) {
  if (const uint32_t node = node_of(connection).exchange(0, std::memory_order_relaxed); node != 0) {
    connection.channel.reset();
    connection.request = UniqueFd(-1);
    connection.socket = UniqueFd(-1);
    connection.is_ready = false;
    if (pause_ns > 0) demand_of(node).paused_until_ns.store(monotonic_ns() + pause_ns);
    count_.fetch_sub(1, std::memory_order_relaxed);
    change_process_count(-1);
  }
  connection.is_taken.store(false, std::memory_order_release);
}

void DirectConnections::close_idle() {
  for (Connection& connection : connections_) {
    if (take(connection)) close(connection, 0);
  }
}

// A connection that a thread of the parent had at the fork may be half changed, so it stays open.
void DirectConnections::leave_in_child() {
  for (Connection& connection : connections_) {
    if (!take(connection)) continue;
    connection.request = UniqueFd(-1);
    connection.socket = UniqueFd(-1);
    if (connection.channel != nullptr) connection.channel->leave_in_child();
  }
}

}  // namespace obj::client
