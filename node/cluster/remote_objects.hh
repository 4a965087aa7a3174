// SPDX-License-Identifier: Apache-2.0
// node/cluster/remote_objects.hh -- this node as one of many: what it wants of the others, what it
// tells the directory, and what others may read here.
//
// No I/O of its own and no clock: it works on the seams MessageTransport and ReadTransport.
// See docs/internals/several_nodes.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "base/seeded_id_hash.hh"
#include "directory/client/directory_client.hh"
#include "fabric/message_transport.hh"
#include "fabric/pull/pull_options.hh"
#include "fabric/read_source.hh"
#include "fabric/read_transport.hh"
#include "node/base/cold_storage.hh"
#include "node/base/daemon_pins.hh"
#include "node/base/cluster_client.hh"
#include "node/cluster/held_copies.hh"
#include "node/cluster/left_records.hh"
#include "node/cluster/pull_driver.hh"
#include "node/cluster/pushes.hh"
#include "node/base/read_leases.hh"
#include "node/cluster/warm_up.hh"
#include "store/admission.hh"
#include "store/object_store.hh"
#include "store/store_listener.hh"

namespace obj {

struct RemoteOptions {
  PullOptions pull;
  directory::DirectoryClientOptions directory;
  uint32_t warm_connections = 0;  // see WarmUp
  uint64_t seed = 0;              // random and secret
};

// The parts of the node that the cluster works on. All must outlive it.
struct ClusterParts {
  ObjectStore& store;
  Admission& admission;
  DaemonPins& pins;
  ReadLeases& leases;  // that other nodes are given
  std::span<std::byte> arena;
  ClusterListeners listeners;
  ColdStorage* storage;  // null: there is none
};

// Threads: the reactor thread.
class RemoteObjects : public ClusterClient,
                      private directory::DirectoryClientOwner,
                      private StoreListener,
                      private ColdStorageWatcher {
 public:
  // `to_directory` must call directory_handler(), and `to_nodes` node_handler().
  RemoteObjects(const ClusterParts& parts, MessageTransport& to_directory,
                MessageTransport& to_nodes, const RemoteOptions& options, uint64_t now_ns);
  ~RemoteObjects() override;

  // Who the transports talk to.
  MessageHandler& directory_handler() { return directory_; }
  MessageHandler& node_handler() { return pushes_; }
  ReadCompletions& read_completions() { return driver_; }
  ReadSource& read_source() { return held_; }
  // The transport that calls read_completions(). Before the first step().
  void attach(ReadTransport& reads) { driver_.attach(reads); }

  // Time passes: sends, decides, acts. Call it after each progress() of the transports and each
  // batch of local requests, and at next_step_ns() at the latest.
  void step(uint64_t now_ns);
  // 0: there is something to do now.
  uint64_t next_step_ns();

  // ClusterClient.
  Result<BundleId> request(PullClass pull_class, std::span<const ObjectId> ids,
                           uint64_t now_ns) override;
  void cancel(BundleId bundle) override;
  Availability availability(const ObjectId& id) override;
  Result<void> remove(const ObjectId& id, uint64_t now_ns, DoneCallback done) override;
  Result<void> push(const ObjectId& id, uint32_t node, uint64_t now_ns, DoneCallback done) override;

  // ---- for operators ---------------------------------------------------------------------------
  PullManager& pulls() { return driver_.manager(); }
  directory::DirectoryClient& directory() { return directory_; }
  size_t reads_in_flight() const { return driver_.reads_in_flight(); }
  uint64_t pulled_bytes() const { return driver_.pulled_bytes(); }
  const ReceivedBytes& received_bytes() const { return driver_.received_bytes(); }
  uint64_t sent_bytes() const { return held_.sent_bytes(); }
  const PullLatency& pull_latency() const { return driver_.latency(); }
  // Where the record lies that this copy of `id` is or has, as a URL here; empty: this node does
  // not reach it, or there is none.
  std::string url_of(const ObjectId& id, const directory::Location& location) const;
  // What the directory says of an object, or of all nodes; told later, never from inside.
  using Whereabout = std::function<void(const Result<directory::Located>&)>;
  using AllNodes = std::function<void(const Result<std::vector<directory::NodeAnswer>>&)>;
  Result<void> locate(const ObjectId& id, uint64_t now_ns, Whereabout done);
  Result<void> list_nodes(uint64_t now_ns, AllNodes done);

  // Wants nothing any more and has posted reads complete: the memory is ours again once
  // reads_in_flight() is 0.
  void stop(uint64_t now_ns);

 private:
  // How long an object that another node asks for is worth waiting for memory.
  static constexpr uint64_t kRestoredNs = 30'000'000'000;
  // Such objects that are kept in mind until they are here.
  static constexpr size_t kRestoredMax = 4096;
  // How long the directory, or another node, may take to answer a delete or a push.
  static constexpr uint64_t kAnswerNs = 5'000'000'000;
  // Tags of questions to the directory: whose they are is in the upper bits.
  enum class Asker : uint64_t { kPull = 0, kPush = 1, kOperator = 2, kRestore = 3 };
  static constexpr directory::RequestTag tag_of(Asker asker, uint64_t number) {
    return static_cast<uint64_t>(asker) << 56 | number;
  }

  struct PushWish {
    ObjectId id;
    DoneCallback done;
  };

  // DirectoryClientOwner.
  size_t next_of_inventory(uint64_t& cursor, std::span<directory::CopyReport> chunk) override;
  void on_located(directory::RequestTag tag, const Result<directory::Located>& located) override;
  void on_locations(const ObjectId& id, const directory::Located& located) override;
  void on_freed(directory::RequestTag tag, const Result<uint32_t>& holders) override;
  void on_node(directory::RequestTag tag, const Result<directory::NodeAnswer>& node) override;
  void on_nodes(directory::RequestTag tag,
                const Result<std::vector<directory::NodeAnswer>>& nodes) override;
  void on_free_order(const directory::FreeOrder& order) override;
  void on_promote_order(const directory::PromoteOrder& order) override;
  void on_conflict(const ObjectId& id) override;

  // StoreListener.
  void on_sealed(const Placement& placement) override;
  void on_gone(const Placement& placement, Departure why) override;

  // ColdStorageWatcher.
  void on_recorded(const SpilledObject& object) override;
  void on_forgotten(const SpilledObject& object) override;
  void on_left_removed(const LeftRecord& record) override;
  void on_left_found(const std::vector<LeftRecord>& records) override;
  void on_damaged(const ObjectId& id) override { damaged_.insert(id); }
  bool find_elsewhere(const ObjectId& id, bool only_in_memory,
                      std::function<void(bool)> done) override;
  bool on_unreadable(const ObjectId& id) override;

  // Connects to nodes before anything is read from them.
  void warm_up();
  void ask_who_is_alive();

  bool restore(const ObjectId& id);
  // False: its record is damaged.
  bool on_restore_asked(const ObjectId& id);
  void ask_restore(const ObjectId& id, SourceNode node);
  void on_restore_refused(const ObjectId& id, SourceNode node);
  void restore_shared(const ObjectId& id);
  void report_spilled(const SpilledObject& object);
  std::optional<directory::CopyReport> stored_report(const SpilledObject& object) const;
  void list_storage();
  size_t next_of_storage_inventory(size_t& next, std::span<directory::CopyReport> chunk);
  void on_free_order_in_storage(const directory::FreeOrder& order);
  // Takes all of it from this node. `is_in_memory`: also from there.
  void delete_here(const ObjectId& id, bool is_in_memory);
  directory::Copy sealed_copy(const Placement& placement) const;

  ObjectStore& store_;
  ColdStorage* const storage_;  // null: there is none
  const ClusterListeners listeners_;
  const SourceNode self_;
  const uint64_t arena_bytes_;
  ReadLeases& leases_;
  uint64_t now_ns_;
  directory::DirectoryClient directory_;
  LeftRecords left_;
  PullDriver driver_;
  HeldCopies held_;
  Pushes pushes_;
  WarmUp warm_up_;

  uint64_t last_question_ = 0;
  // Whose node's address is being asked.
  std::unordered_map<directory::RequestTag, PushWish> push_wishes_;
  std::unordered_map<directory::RequestTag, ObjectId> restore_wishes_;
  std::unordered_map<directory::RequestTag, Whereabout> locating_;
  std::unordered_map<directory::RequestTag, DoneCallback> deleting_;
  struct Listing {
    std::vector<directory::NodeAnswer> nodes;  // so far
    AllNodes done;
  };
  std::unordered_map<directory::RequestTag, Listing> listing_;
  std::vector<Placement> inventory_;  // scratch
  // What is listed after all slots: copies that are in storage only, and records that others reach.
  struct InStorage {
    ObjectId id;
    bool is_record = false;
  };
  std::vector<InStorage> storage_inventory_;
  // That other nodes asked for and that come back from storage; some may have failed to.
  std::unordered_set<ObjectId, SeededIdHash> restored_{16, SeededIdHash::random()};
  std::set<ObjectId> damaged_;  // whose records here could not be read when they were last
};

}  // namespace obj
