// SPDX-License-Identifier: Apache-2.0
#include "directory/etcd/etcd_decision_store.hh"

#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <mutex>
#include <system_error>
#include <thread>

#include "base/clock.hh"
#include "base/log.hh"
#include "base/os/unique_fd.hh"
#include "base/parse.hh"
#include "directory/etcd/election.hh"
#include "directory/etcd/fenced_log.hh"
#include "directory/etcd/gateway.hh"
#include "directory/etcd/health_watch.hh"
#include "spill/s3/curl_transport.hh"

namespace obj {
namespace {

// A lease lasts 3 s, so it survives several renewals that fail, and two members that hang.
constexpr std::chrono::milliseconds kEtcdRenewalPause{250};
constexpr etcd::HttpGateway::Timeouts kEtcdLeaseTimeouts{200'000'000, 1'000'000'000};
constexpr etcd::HttpGateway::Timeouts kEtcdLogTimeouts{500'000'000, 5'000'000'000};
// Between a standby's looks at the leader's key, and after a failure.
constexpr std::chrono::milliseconds kEtcdPollPause{100};
// Between the updates of a standby's copy of the decisions.
constexpr std::chrono::seconds kEtcdCopyPause{1};
// Between the looks at the size and the alarms of all members.
constexpr std::chrono::seconds kEtcdHealthPause{2};
// A directory that cannot read the decisions leaves the lease to the others for this long.
constexpr std::chrono::seconds kEtcdAbstention{5};

std::expected<void, std::string> check_tls_files(const EtcdOptions& options) {
  for (const auto& [key, path] : {std::pair{"etcd_ca_file", options.ca_file},
                                  {"etcd_cert_file", options.cert_file},
                                  {"etcd_key_file", options.key_file}}) {
    if (path.empty() || ::access(path.c_str(), R_OK) == 0) continue;
    const std::string why = std::generic_category().message(errno);
    std::string text = key;
    text.append(" '").append(path).append("' cannot be read: ").append(why);
    return std::unexpected(text + "; name a PEM file that this user may read");
  }
  return {};
}

std::expected<std::unique_ptr<s3::HttpTransport>, std::string> open_etcd_transport(
    const EtcdOptions& options) {
  auto transport = s3::CurlTransport::create(
      options.ca_file,
      {.cert_file = options.cert_file, .key_file = options.key_file, .ignores_proxies = true});
  if (!transport) {
    return std::unexpected("etcd: no HTTP client: " + log::Field("", transport.error()).value);
  }
  return std::move(*transport);
}

}  // namespace

// The three threads, and the state that they share with the reactor thread.
class EtcdDecisionStore::Threads {
 public:
  struct Commit {
    uint64_t number = 0;
    std::vector<directory::Decision> changes{};
  };
  // What belongs to one term.
  struct LeaderState {
    etcd::Leadership leadership{};
    bool is_over = false;    // the directory does not lead, and never will in this term
    bool is_behind = false;  // so the store needs a new identity
    bool is_loaded = false;
    std::vector<directory::Decision> loaded{};
    std::vector<Commit> commits{};
    uint64_t committed = 0;
    std::string error{};
  };

  using Transport = std::unique_ptr<s3::HttpTransport>;

  Threads(const EtcdOptions& options, std::array<Transport, 3> transports, const Secrets& secrets,
          const std::string& name, uint64_t random)
      : lease_gateway_(options.urls, std::move(transports[0]), kEtcdLeaseTimeouts),
        log_gateway_(options.urls, std::move(transports[1]), kEtcdLogTimeouts),
        watch_(options.urls, std::move(transports[2])),
        prefix_(options.prefix),
        election_(lease_gateway_, prefix_, etcd::fingerprints_of(secrets), name, random),
        lease_thread_([this] { hold_lease(); }),
        log_thread_([this] { keep_logs(); }),
        health_thread_([this] { watch_health(); }) {}
  ~Threads();

  const UniqueFd bell{::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
  std::atomic<bool> has_news = false;  // spares the reactor thread the mutex

  // Under the mutex, which is never held during I/O.
  std::mutex mutex;
  std::condition_variable has_changed;
  std::shared_ptr<LeaderState> leading;  // null: a standby
  std::string lease_error;
  std::string format_error;  // of the last load
  std::optional<directory::EtcdHealth> health;

 private:
  using Lock = std::unique_lock<std::mutex>;
  using Progress = etcd::FencedLog::Progress;

  void hold_lease();
  void keep_logs();
  void watch_health();
  void serve(LeaderState& served, etcd::LogCopy& copy);
  void write_commits(LeaderState& served, etcd::FencedLog& log);
  void announce();

  bool is_stopping_ = false;  // under the mutex
  etcd::HttpGateway lease_gateway_;
  etcd::HttpGateway log_gateway_;
  etcd::HealthWatch watch_;
  const std::string prefix_;
  etcd::Election election_;  // the lease thread's
  std::thread lease_thread_;
  std::thread log_thread_;
  std::thread health_thread_;
};

EtcdDecisionStore::Threads::~Threads() {
  {
    const Lock lock(mutex);
    is_stopping_ = true;
  }
  has_changed.notify_all();
  lease_gateway_.set_interrupted(true);
  log_gateway_.set_interrupted(true);
  watch_.interrupt();
  lease_thread_.join();
  log_thread_.join();
  health_thread_.join();
  lease_gateway_.set_interrupted(false);
  election_.resign();
}

void EtcdDecisionStore::Threads::announce() {
  has_news = true;
  ::eventfd_write(bell.get(), 1);
  has_changed.notify_all();
}

void EtcdDecisionStore::Threads::hold_lease() {
  Lock lock(mutex);
  while (!is_stopping_) {
    if (leading && leading->is_over) {
      const bool is_behind = std::exchange(leading, nullptr)->is_behind;
      lock.unlock();
      if (is_behind) election_.drop_identity();
      election_.resign();
      lock.lock();
      if (!format_error.empty()) {
        has_changed.wait_for(lock, kEtcdAbstention, [this] { return is_stopping_; });
      }
      continue;
    }
    lock.unlock();
    const etcd::Answer<void> turned = election_.turn(monotonic_ns());
    lock.lock();
    const std::optional<etcd::Leadership>& leadership = election_.leadership();
    const bool has_won = leadership && !leading;
    if (has_won) leading = std::make_shared<LeaderState>();
    if (leadership) leading->leadership = *leadership;
    if (leading && !leadership) leading->is_over = true;
    const std::string cause = turned ? "" : turned.error();
    if (std::exchange(lease_error, cause) != cause || leading) announce();
    if (has_won) continue;
    has_changed.wait_for(lock, leadership && turned ? kEtcdRenewalPause : kEtcdPollPause,
                         [this] { return is_stopping_ || (leading && leading->is_over); });
  }
}

void EtcdDecisionStore::Threads::keep_logs() {
  etcd::LogCopy copy(log_gateway_, prefix_);
  const auto is_called = [this] { return is_stopping_ || (leading && !leading->is_over); };
  Lock lock(mutex);
  while (!is_stopping_) {
    // Only a copy that was brought up to date during the term is complete.
    const std::shared_ptr<LeaderState> served = is_called() ? leading : nullptr;
    lock.unlock();
    const etcd::Answer<void> copied = copy.catch_up();
    if (served && copied) serve(*served, copy);
    lock.lock();
    if (!served) {
      has_changed.wait_for(lock, kEtcdCopyPause, is_called);
    } else if (!copied) {
      served->error = copied.error();
      announce();
      has_changed.wait_for(lock, kEtcdPollPause, [this] { return is_stopping_; });
    }
  }
}

void EtcdDecisionStore::Threads::watch_health() {
  Lock lock(mutex);
  while (!is_stopping_) {
    lock.unlock();
    directory::EtcdHealth seen = watch_.look();
    lock.lock();
    health = std::move(seen);
    announce();
    has_changed.wait_for(lock, kEtcdHealthPause, [this] { return is_stopping_; });
  }
}

void EtcdDecisionStore::Threads::serve(LeaderState& served, etcd::LogCopy& copy) {
  std::optional<etcd::PackedLog> packed = copy.take();
  std::vector<directory::Decision> entries;
  if (packed) entries = packed->entries();
  Lock lock(mutex);
  served.error.clear();
  announce();
  if (!packed) {
    format_error = "etcd has a value under " + prefix_ +
                   " that this objd cannot read; upgrade objd, or choose another etcd_prefix";
    served.is_over = true;
    return;
  }
  format_error.clear();
  served.loaded = std::move(entries);
  served.is_loaded = true;
  etcd::FencedLog log(log_gateway_, prefix_, served.leadership, std::move(*packed));
  lock.unlock();
  write_commits(served, log);
}

void EtcdDecisionStore::Threads::write_commits(LeaderState& served, etcd::FencedLog& log) {
  const auto has_ended = [&] { return is_stopping_ || served.is_over; };
  Lock lock(mutex);
  while (!has_ended()) {
    const std::vector<Commit> commits = std::exchange(served.commits, {});
    lock.unlock();
    for (const Commit& each : commits) log.packed().add(each.number, each.changes);
    log.compact_if_due();
    const etcd::Answer<Progress> progress = log.write_some();
    lock.lock();
    if (progress == Progress::kDeposed) served.is_over = true;
    served.committed = log.packed().committed();
    served.error = progress ? "" : progress.error();
    announce();
    if (!progress) {
      has_changed.wait_for(lock, kEtcdPollPause, has_ended);
    } else if (progress == Progress::kDone) {
      has_changed.wait(lock, [&] { return has_ended() || !served.commits.empty(); });
    }
  }
}

// ---- on the reactor thread ----------------------------------------------------------------------

std::expected<std::unique_ptr<EtcdDecisionStore>, std::string> EtcdDecisionStore::start(
    const EtcdOptions& options, const Secrets& secrets, const std::string& name, uint64_t random,
    Reactor& reactor) {
  if (auto checked = check_tls_files(options); !checked) return std::unexpected(checked.error());
  std::array<Threads::Transport, 3> transports;
  for (Threads::Transport& each : transports) {
    OBJ_TRY(each, open_etcd_transport(options));
  }
  log::info("etcd_in_use", {{"etcd", join_list(options.urls)}, {"etcd_prefix", options.prefix}});
  std::unique_ptr<EtcdDecisionStore> store(new EtcdDecisionStore(
      std::make_unique<Threads>(options, std::move(transports), secrets, name, random), reactor));
  const auto watched = reactor.watch_edges(store->threads_->bell.get(), *store);
  if (!watched) return std::unexpected("etcd: eventfd: " + log::Field("", watched.error()).value);
  store->is_watched_ = true;
  return store;
}

EtcdDecisionStore::EtcdDecisionStore(std::unique_ptr<Threads> threads, Reactor& reactor)
    : threads_(std::move(threads)), reactor_(reactor) {}

EtcdDecisionStore::~EtcdDecisionStore() {
  if (is_watched_) reactor_.unwatch(threads_->bell.get(), *this);
}

void EtcdDecisionStore::step(uint64_t now_ns) {
  if (!threads_->has_news && now_ns < next_deadline_ns()) return;
  std::unique_lock lock(threads_->mutex);
  threads_->has_news = false;
  Threads::LeaderState* const leading = threads_->leading.get();
  const bool may_lead = leading != nullptr && leading->is_loaded && !leading->is_over;
  const bool has_led = may_lead && lease_ && lease_->epoch == leading->leadership.lease.epoch;
  lease_.reset();
  if (may_lead && now_ns < leading->leadership.lease.until_ns) {
    lease_ = leading->leadership.lease;
    if (!has_led) loaded_ = std::move(leading->loaded);
    committed_ = std::max(committed_, leading->committed);
  } else if (has_led) {
    // A late renewal must not revive the epoch.
    leading->is_over = true;
    threads_->has_changed.notify_all();
  }
  std::string cause = threads_->lease_error;
  if (cause.empty() && leading != nullptr) cause = leading->error;
  if (cause.empty()) cause = threads_->format_error;
  health_ = threads_->health;
  lock.unlock();
  set_error(cause);
}

void EtcdDecisionStore::commit(const directory::Epoch& epoch, uint64_t number,
                               std::vector<directory::Decision> changes) {
  const std::lock_guard lock(threads_->mutex);
  Threads::LeaderState* const leading = threads_->leading.get();
  if (leading == nullptr || leading->leadership.lease.epoch != epoch) return;
  leading->commits.push_back({number, std::move(changes)});
  threads_->has_changed.notify_all();
}

void EtcdDecisionStore::change_identity() {
  const std::optional<directory::Lease> ended = std::exchange(lease_, std::nullopt);
  const std::lock_guard lock(threads_->mutex);
  Threads::LeaderState* const leading = threads_->leading.get();
  if (!ended || leading == nullptr || leading->leadership.lease.epoch != ended->epoch) return;
  leading->is_over = leading->is_behind = true;
  threads_->has_changed.notify_all();
}

void EtcdDecisionStore::set_error(const std::string& cause) {
  if (std::exchange(error_, cause).empty() == cause.empty()) return;
  if (cause.empty()) {
    log::info("etcd_works_again");
  } else {
    log::error("etcd_failed", {{"cause", cause}, {"then", "the directory keeps trying"}});
  }
}

}  // namespace obj
