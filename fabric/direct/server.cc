// SPDX-License-Identifier: Apache-2.0
#include "fabric/direct/server.hh"

#include <pthread.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <list>
#include <mutex>
#include <span>
#include <system_error>
#include <thread>
#include <utility>

#include "base/clock.hh"
#include "base/log.hh"
#include "base/loop/adaptive_spin.hh"
#include "fabric/direct/served_connection.hh"
#include "fabric/transport_trace.hh"

namespace obj::direct {

class Server::Thread {
 public:
  explicit Thread(Server& server) : server_(server), reader_(server.memory_) {}
  ~Thread() {
    if (!thread_.joinable()) return;
    is_stopped_.store(true);
    ::eventfd_write(bell_.get(), 1);
    thread_.join();
  }

  bool start() {
    if (!control(EPOLL_CTL_ADD, bell_.get(), EPOLLIN, nullptr)) return false;
    try {
      thread_ = std::thread([this] { run(); });
    } catch (const std::system_error&) {
      return false;
    }
    return true;
  }

  void add(UniqueFd socket, Role role) {
    count_++;
    const std::scoped_lock lock(mutex_);
    arrivals_.emplace_back(std::move(socket), role);
    ::eventfd_write(bell_.get(), 1);
  }

  ServingReader& reader() { return reader_; }
  [[nodiscard]] uint32_t count() const { return count_.load(); }
  [[nodiscard]] uint64_t sent_bytes() const { return sent_bytes_.load(std::memory_order_relaxed); }

 private:
  using Needs = ServedConnection::Needs;
  struct Entry {
    Entry(UniqueFd socket, Role role)
        : connection(std::move(socket), role), is_client(role == Role::kClient) {}

    ServedConnection connection;
    bool is_client;  // a daemon traces its reads itself, and its probes are no objects
    std::list<Entry>::iterator place{};
    Needs needs = Needs::kAsks;
    uint64_t served_ns = 0;
  };

  bool control(int operation, int fd, uint32_t events, Entry* entry) {
    epoll_event interest{.events = events, .data = {.ptr = entry}};
    return ::epoll_ctl(epoll_.get(), operation, fd, &interest) == 0;
  }

  void run() {
    ::pthread_setname_np(::pthread_self(), "objd-serving");
    AdaptiveSpin spin(server_.options_.poll_ns);
    std::array<epoll_event, 64> ready{};
    uint64_t now_ns = monotonic_ns();
    while (!is_stopped_.load()) {
      const bool polls = spin.should_spin(now_ns);
      const int count = ::epoll_wait(epoll_.get(), ready.data(), ready.size(), polls ? 0 : -1);
      now_ns = count > 0 ? monotonic_ns() : spin.pause(now_ns);
      if (count <= 0) continue;
      if (!polls) spin.on_wake(now_ns);
      const size_t bytes = serve(std::span(ready).first(static_cast<size_t>(count)), now_ns);
      spin.on_activity(now_ns);
      // The reader of a large answer is busy for a while, and may need this CPU.
      if (bytes >= kCheckedBytesMin) spin.skip();
    }
  }

  size_t serve(std::span<const epoll_event> events, uint64_t now_ns) {
    size_t bytes = 0;
    bool has_arrivals = false;
    for (const epoll_event& event : events) {
      auto* const entry = static_cast<Entry*>(event.data.ptr);
      has_arrivals = has_arrivals || entry == nullptr;
      if (entry != nullptr) bytes += serve(*entry, now_ns);
    }
    sent_bytes_.store(sent_bytes() + bytes, std::memory_order_relaxed);
    // Last, because an arrival may displace a connection that has an event.
    if (has_arrivals) take_arrivals(now_ns);
    return bytes;
  }

  size_t serve(Entry& entry, uint64_t now_ns) {
    const auto [needs, payload_bytes] = entry.connection.serve(reader_, now_ns);
    entry.served_ns = now_ns;
    if (entry.is_client && payload_bytes > 0) trace_transport(ReadVia::kUcx);
    const uint32_t events = needs == Needs::kRoom ? EPOLLOUT : EPOLLIN;
    if (needs == Needs::kEnd || (std::exchange(entry.needs, needs) != needs &&
                                 !control(EPOLL_CTL_MOD, entry.connection.fd(), events, &entry))) {
      close(entry);
    }
    return payload_bytes;
  }

  void take_arrivals(uint64_t now_ns) {
    eventfd_t rings = 0;
    ::eventfd_read(bell_.get(), &rings);
    const std::scoped_lock lock(mutex_);
    while (!arrivals_.empty()) {
      entries_.splice(entries_.begin(), arrivals_, arrivals_.begin());
      Entry& entry = entries_.front();
      entry.place = entries_.begin();
      entry.served_ns = now_ns;
      const bool has_room = ++server_.connections_ <= server_.options_.connections_max;
      if (!(has_room || displace_one(now_ns)) ||
          !control(EPOLL_CTL_ADD, entry.connection.fd(), EPOLLIN, &entry)) {
        close(entry);
      }
    }
  }

  bool displace_one(uint64_t now_ns) {
    Entry& oldest = *std::ranges::min_element(entries_, {}, &Entry::served_ns);
    if (now_ns - oldest.served_ns <= server_.options_.idle_ns) return false;
    close(oldest);
    return true;
  }

  // A child that the daemon is spawning may share the socket, which would keep it in the set.
  void close(Entry& entry) {
    control(EPOLL_CTL_DEL, entry.connection.fd(), 0, nullptr);
    entries_.erase(entry.place);
    count_--;
    server_.connections_--;
  }

  Server& server_;
  ServingReader reader_;
  const UniqueFd epoll_{::epoll_create1(EPOLL_CLOEXEC)};
  const UniqueFd bell_{::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
  std::list<Entry> entries_;
  std::atomic<uint32_t> count_ = 0;  // of those and the arrivals
  std::atomic<uint64_t> sent_bytes_ = 0;
  std::atomic<bool> is_stopped_ = false;
  std::mutex mutex_;
  std::list<Entry> arrivals_;  // guarded by mutex_
  std::thread thread_;
};

Server::Server(ServedMemory memory, const ServerOptions& options)
    : memory_(std::move(memory)), options_(options) {
  std::signal(SIGPIPE, SIG_IGN);
}

Server::~Server() = default;

void Server::add(UniqueFd socket, Role role) {
  const auto least_busy = [this] {
    return std::ranges::min_element(threads_, {}, &Thread::count)->get();
  };
  if (threads_.empty() || (least_busy()->count() > 0 && threads_.size() < options_.threads_max)) {
    auto thread = std::make_unique<Thread>(*this);
    if (thread->start()) threads_.push_back(std::move(thread));
  }
  if (!threads_.empty()) return least_busy()->add(std::move(socket), role);
  log::warn("serving_thread_failed", {{"note", "other nodes read this one through UCX"},
                                      {"mend", "raise the limits of open files and of tasks"}});
}

void Server::collect_pins(std::vector<uint64_t>& words) const {
  for (const auto& thread : threads_) thread->reader().collect_pins(words);
}

void Server::collect_touches(std::vector<uint32_t>& slots) {
  for (const auto& thread : threads_) thread->reader().collect_touches(slots);
}

uint64_t Server::sent_bytes() const {
  uint64_t bytes = 0;
  for (const auto& thread : threads_) bytes += thread->sent_bytes();
  return bytes;
}

}  // namespace obj::direct
