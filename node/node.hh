// SPDX-License-Identifier: Apache-2.0
// node/node.hh -- the daemon without its main: starts and stops a NodeCore, and connects clients.
#pragma once

#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/loop/reactor.hh"
#include "base/loop/worker_pool.hh"
#include "base/os/mapping.hh"
#include "node/base/config.hh"
#include "node/journal/node_journal.hh"
#include "node/journal/spill_ids.hh"
#include "node/process_memory.hh"
#include "node/restart/restart.hh"
#include "node/restart/scope_users.hh"
#include "node/session/acceptor.hh"
#include "node/session/buffer_service.hh"
#include "node/session/loss_sockets.hh"
#include "node/session/session_line.hh"
#include "node/session/session_set.hh"
#include "node/status/auditor.hh"
#include "node/status/secret_check.hh"
#include "node/storage/storage_host.hh"
#include "node/wiring/cluster.hh"
#include "node/wiring/node_core.hh"
#include "node/wiring/request_pump.hh"
#include "store/file/fallback_file.hh"
#include "store/host/arena.hh"
#include "store/object_table.hh"

namespace obj {

class Handover;
class HandoverRoom;
class Inheritance;
class NodeStop;
namespace manifest {
struct Daemon;
}  // namespace manifest

// Threads: start(), run() and the destructor on one thread, which is the reactor thread. stop() on
//          it only; request_stop() from any thread or signal handler.
class Node : private HelloHandler, private LineEvents {
 public:
  // Takes the memory, listens. When it returns, clients can connect (and wait until run()).
  // On failure: a sentence with cause and mend.
  // With an inheritance it takes over the objects and clients of the daemon before it.
  static std::expected<std::unique_ptr<Node>, std::string> start(
      const NodeConfig& written, Inheritance* inheritance = nullptr);
  // What start() can find wrong without taking anything.
  static std::expected<void, std::string> check(const NodeConfig& written);
  ~Node() override;

  // Serves until stop() or request_stop(). It then hands objects on to other nodes, ends all
  // connections, and writes what drain_to_disk says. may_drain() is asked every now and then
  // meanwhile: false cuts that short. False: see StopLosses::is_failure().
  bool run(const std::function<bool()>& may_drain = [] { return true; });
  void stop() { stop_bell_.stop(); }
  void request_stop() { stop_bell_.ring(); }

  // Takes over what can be changed while it runs: the cluster's pull_bandwidth, stop_timeout_s
  // and what is shown. Everything else stays as it is.
  void reconfigure(const NodeConfig& config);

  Restart& restart() { return restart_; }
  Reactor& reactor() { return reactor_; }
  TimerQueue& timers() { return timers_; }
  // Why this node is cut off from its cluster, as a sentence. Empty: it is not.
  std::string trouble() const;
  const NodeConfig& config() const { return config_; }
  // Null: this node is alone.
  const Cluster* cluster() const { return cluster_.get(); }
  Cluster* cluster() { return cluster_.get(); }

 private:
  Node(const NodeConfig& config, uint64_t incarnation, Reactor reactor, ListeningSocket socket,
       Arena arena, ObjectTable table, std::unique_ptr<WorkerPool> workers);

  std::expected<void, std::string> start_fallback(Inheritance* inheritance);
  std::expected<void, std::string> open_guest_file(Inheritance* inheritance);
  std::expected<void, std::string> start_storage();
  std::expected<void, std::string> start_cluster(const Inheritance* inheritance);
  void step_before(uint64_t deadline_ns);

  // A restart: docs/internals/restart.md.
  Handover handover();
  HandoverRoom handover_room();
  void begin_restart(SessionId session);
  void hand_over();  // returns only if it is refused
  std::string prepare_handover();
  std::string settle();
  void announce_restart();
  void close_for_handover(ManifestFile& out);
  manifest::Daemon saved_daemon();
  std::expected<void, std::string> adopt(Inheritance& inheritance);
  void resume(Inheritance& inheritance);

  bool shut_down(const std::function<bool()>& may_go_on);
  void end_range_reads();
  void end_connections();
  void give_back_memory();
  void drain_storage(const std::function<bool()>& may_drain, Unsafe which);
  void tell_losses() const;
  void hear_of_deletes(const Inheritance* inheritance);
  void say_goodbye(NodeStop& stop, bool has_lost);
  void drain_cluster();
  void turn_cluster(int sleep_ms_max);
  Result<void> create_hint_table();
  void turn_cluster_until(const std::function<bool()>& is_done);  // for 3 s at most

  // HelloHandler.
  std::vector<int> on_hello(const session::Hello& hello, const Peer& peer,
                            session::Welcome& welcome) override;
  void on_welcomed(SessionId session, Arrival arrival) override;
  void on_not_welcomed(SessionId session) override;
  void connect(Session& session, Arrival arrival);

  // LineEvents.
  void on_line_end(SessionId session, const std::string& reason, bool is_breach) override;
  void on_line_bell(SessionId session) override;
  void on_line_status(SessionId session, const session::StatusQuery& query) override;
  void on_line_peer_test(SessionId session, const std::string& address) override;
  void on_line_list(SessionId session, const ListQuery& query) override;
  bool has_descriptors_left() const;
  LossSockets& loss_sockets();
  void subscribe_to_losses(SessionId session, const session::StatusQuery& query);
  void register_buffer(SessionId session, const session::StatusQuery& query);
  void report_status(SessionId session, const Auditor::Finding* audit);
  void answer_status(SessionId session, const std::string& text);

  // In the order of construction: what comes later uses what comes first.
  NodeConfig config_;
  uint64_t incarnation_;
  uint64_t started_ns_;
  uint64_t sessions_that_fit_ = 0;  // under the limit of open files
  Reactor reactor_;
  Arena arena_;
  std::unique_ptr<ProcessMemory> memory_;
  ObjectTable table_;
  UniqueFd hint_file_{-1};  // these two only in a cluster
  Mapping hint_memory_;
  std::string table_pages_;
  NumaPlan numa_;
  std::optional<FallbackFile> fallback_;  // nothing: there is none
  SessionId last_without_guest_file_ = 0;
  std::unique_ptr<WorkerPool> workers_;
  SessionSet sessions_;
  TimerQueue timers_;
  SpillIds spill_ids_;
  NodeJournal journal_;
  NodeCore core_;
  BufferService buffers_;
  ScopeUsers scope_users_{journal_,       core_.service().scope_members(),
                          sessions_,      reactor_,
                          core_.timers(), config_.socket_path};
  Auditor auditor_{core_.store(), core_.timers()};
  SecretCheck secret_check_{config_, *workers_, core_.timers()};
  RequestPump pump_;
  Acceptor acceptor_;
  StopBell stop_bell_;
  Restart restart_{*workers_, arena_.bytes()};
  bool knows_all_views_ = true;           // false: a takeover is under way, or has failed
  std::unique_ptr<StorageHost> storage_;  // null: there is none
  std::unique_ptr<Cluster> cluster_;
  std::optional<LossSockets> loss_sockets_;  // from the first subscription on

  std::unordered_map<SessionId, std::unique_ptr<Session>> welcoming_;
  std::unordered_map<SessionId, std::unique_ptr<SessionLine>> lines_;
};

}  // namespace obj
