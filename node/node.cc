// SPDX-License-Identifier: Apache-2.0
#include "node/node.hh"

#include <fcntl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/utsname.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <functional>
#include <optional>
#include <span>
#include <tuple>
#include <vector>

#include "base/clock.hh"
#include "base/log.hh"
#include "base/parse.hh"
#include "fabric/lanes/message_lanes.hh"
#include "fabric/listening_port.hh"
#include "node/journal/state_places.hh"
#include "node/members/node_id_files.hh"
#include "node/network/direct_grants.hh"
#include "node/network/numa_host.hh"
#include "node/network/own_addresses.hh"
#include "node/replicas/node_stop.hh"
#include "node/replicas/stop_losses.hh"
#include "node/restart/handover.hh"
#include "node/restart/handover_room.hh"
#include "node/status/cluster_report.hh"
#include "node/status/listing_report.hh"
#include "node/status/scope_report.hh"
#include "node/status/status_report.hh"
#include "node/wiring/late_parts.hh"
#include "spill/disk/local_spill.hh"
#include "store/host/shared_memory.hh"
#include "store/object_entry.hh"

namespace obj {
namespace {

using session::Hello;
using session::Welcome;
using session::WelcomeStatus;

// For each thing that a start or a stop waits for.
constexpr uint64_t kStopPatienceNs = 3'000'000'000;
// How often a restart looks at what it waits for.
constexpr uint64_t kRestartLookNs = 1'000'000;

std::string boot_id() {
  std::string id;
  std::ifstream("/proc/sys/kernel/random/boot_id") >> id;
  return id;
}

uint64_t wall_clock_ns() {
  const auto since_epoch = std::chrono::system_clock::now().time_since_epoch();
  return static_cast<uint64_t>(
      std::chrono::duration_cast<std::chrono::nanoseconds>(since_epoch).count());
}

std::string sentence(const char* what, const Error& error) {
  const log::Field field("", error);
  return std::string(what) + ": " + field.value;
}

// Who can write a memfd can add seals to it: a client could keep all later clients from mapping it.
Result<void> forbid_more_seals(const UniqueFd& file) {
  if (::fcntl(file.get(), F_ADD_SEALS, F_SEAL_SEAL) != 0) {
    return std::unexpected(Error{ErrorCode::kSystem, errno, "fcntl(F_SEAL_SEAL)"});
  }
  return {};
}

void refuse(Welcome& welcome, WelcomeStatus status, const std::string& text) {
  welcome.status = status;
  std::strncpy(welcome.text, text.c_str(), sizeof welcome.text - 1);
}

ObjectId object_of(const session::StatusQuery& query) {
  ObjectId id;
  std::memcpy(id.bytes.data(), query.id, sizeof query.id);
  return id;
}

std::string why_no_session(const Error& error) {
  if (error.system_errno != EMFILE) return sentence("session segment", error);
  return "objd has no file descriptors left for another session: raise its limit of open files "
         "(LimitNOFILE=)";
}

// How many sessions fit under the limit of open files. The daemon keeps the rest for peers, spill
// segments, and connections that have not said hello.
std::expected<uint64_t, std::string> sessions_that_fit(const NodeConfig& config) {
  constexpr rlim_t kReservedMin = 128;
  const std::string mend = "raise the limit of open files (LimitNOFILE=)";
  rlimit files{};
  if (::getrlimit(RLIMIT_NOFILE, &files) != 0) return UINT64_MAX;
  const bool opens_more = config.spill.is_wanted() || !config.cluster.is_alone();
  const rlim_t reserved = std::max(kReservedMin, opens_more ? files.rlim_cur / 4 : 0);
  const rlim_t fitting =
      (files.rlim_cur - std::min(files.rlim_cur, reserved)) / Session::kDescriptors;
  if (fitting == 0) {
    return std::unexpected(std::to_string(files.rlim_cur) +
                           " open files leave none for clients: " + mend);
  }
  if (fitting < config.sessions_max) {
    log::warn("open_files_limit_low", {{"limit", files.rlim_cur},
                                       {"sessions", fitting},
                                       {"sessions_max", config.sessions_max},
                                       {"mend", mend}});
  }
  return fitting;
}

// A socket has one daemon. Containers of one image may share their machine id.
uint64_t daemon_identity(const NodeConfig& config) {
  utsname host{};
  ::uname(&host);
  const std::string name = machine_id() + ' ' + host.nodename + ' ' + config.socket_path;
  return hash(object_id_from_name(name), 0) | 1;
}

WhyAway mounts_of(const NodeConfig& config) {
  return std::bind_front(check_mount, config, std::getenv("STATE_DIRECTORY"));
}

// Of the folders for storage one that can be used will do.
std::expected<void, std::string> check_folders(const NodeConfig& config) {
  std::expected<void, std::string> found;
  if (config.fallback.is_wanted()) found = FallbackFile::look_for(config.fallback.directory);
  if (!found) return found;
  for (const SpillPath& each : config.spill.directories) {
    if (each.is_bucket()) continue;
    found = LocalSpill::look_for(each.path, mounts_of(config));
    if (found) break;
  }
  return found;
}

// The check of a restart runs while the old daemon has its ports. It thus asks for free ones beside
// those, which the successor can have even if a dead peer's connection still holds an old one.
std::expected<NodeConfig, std::string> with_own_addresses(NodeConfig config) {
  OBJ_TRY(config.cluster, on_this_host(config.cluster));
  const ClusterConfig& cluster = config.cluster;
  if (cluster.is_alone()) return config;
  const std::string why = why_rules_fail(cluster.ports, cluster.listen, ports_needed(cluster));
  if (!why.empty()) return std::unexpected(why);
  return config;
}

std::expected<Arena, std::string> open_arena(const NodeConfig& config, const NumaPlan& numa,
                                             bool is_for_rdma, Inheritance* inheritance) {
  if (inheritance != nullptr) return inheritance->take_arena();
  auto arena = Arena::create({.size_bytes = config.object_store_memory_bytes,
                              .has_reserve = config.spill.is_wanted(),
                              .huge_pages = config.huge_pages,
                              .reserve_huge_pages = config.huge_pages_reserve,
                              .is_open_to_all = (config.socket_mode & S_IWOTH) != 0,
                              .is_for_rdma = is_for_rdma,
                              .numa_nodes = numa.memory_nodes});
  if (!arena) return std::unexpected(arena.error().sentence);
  for (const std::string& note : arena->notes()) log::warn("arena_note", {{"note", note}});
  log::info("arena_ready", {{"size", size_text(arena->bytes().size())},
                            {"pages", arena->pages_text()},
                            {"populate_s", arena->populate_seconds()}});
  if (const auto sealed = forbid_more_seals(arena->read_write_file()); !sealed) {
    return std::unexpected(sentence("arena", sealed.error()));
  }
  return std::move(*arena);
}

Result<ObjectTable> open_table(const NodeConfig& config, const Arena& arena,
                               const Inheritance* inheritance) {
  const ObjectTableOptions options{.slot_count = config.objects_max,
                                   .incarnation = wall_clock_ns(),
                                   .arena_bytes = arena.bytes().size(),
                                   .page_size = arena.page_size(),
                                   .reserve_huge_pages = config.huge_pages_reserve,
                                   .collapse = config.huge_pages != HugePages::kOff};
  return ObjectTable::create(inheritance != nullptr ? inheritance->fit(options) : options);
}

// What the client asked for, or the default; nothing if it is more than may be had.
std::optional<uint32_t> granted(uint32_t asked, uint32_t default_value, uint32_t most) {
  const uint32_t wanted = asked == 0 ? std::min(default_value, most) : asked;
  if (wanted > most) return std::nullopt;
  return wanted;
}

}  // namespace

std::expected<void, std::string> Node::check(const NodeConfig& written) {
  OBJ_TRY(const NodeConfig config, with_own_addresses(written));
  if (const auto id = node_id_for(config, machine_id()); !id) return std::unexpected(id.error());
  if (const auto fitting = sessions_that_fit(config); !fitting) {
    return std::unexpected(fitting.error());
  }
  const auto numa =
      plan_numa(config.numa_node, {}, read_numa_host(), config.object_store_memory_bytes);
  if (!numa) return std::unexpected(numa.error());
  if (auto checked = check_folders(config); !checked) return checked;
  return ProcessMemory::check(config);
}

std::expected<std::unique_ptr<Node>, std::string> Node::start(const NodeConfig& written,
                                                              Inheritance* inheritance) {
  std::unique_ptr<Node> node;
  // It runs before the destructors, which would close what the old program needs again.
  const auto fail = [&](const std::string& why) {
    if (inheritance != nullptr && node) node->storage_.reset();
    if (inheritance != nullptr) inheritance->go_back(why);
    return std::unexpected(why);
  };
  const auto placed = with_own_addresses(written);
  if (!placed) return fail(placed.error());
  const NodeConfig& config = *placed;
  const auto node_id = node_id_for(config, machine_id());
  if (!node_id) return fail(node_id.error());
  // What is cheap to find wrong, before minutes go into filling the memory.
  const auto fitting = sessions_that_fit(config);
  if (!fitting) return fail(fitting.error());
  if (auto checked = check_folders(config); !checked) return fail(checked.error());
  if (auto checked = ProcessMemory::check(config); !checked) return fail(checked.error());
  // The socket first: it is what tells that another daemon is here, before we take its memory.
  auto socket = inheritance != nullptr
                    ? inheritance->take_socket(config)
                    : ListeningSocket::listen(config.socket_path, config.socket_mode,
                                              ListeningSocket::folder_of(config.socket_path));
  if (!socket) return fail(socket.error());
  auto reactor = Reactor::create(uint64_t{config.poll_us} * 1000);
  if (!reactor) return fail(sentence("reactor", reactor.error()));

  const std::vector<std::string> rdma_devices = DataPlane::rdma_devices(config.cluster);
  auto numa = plan_numa(config.numa_node, numa_nodes_of(rdma_devices, SystemFiles()),
                        read_numa_host(), config.object_store_memory_bytes);
  if (!numa) return fail(numa.error());
  auto arena = open_arena(config, *numa, !rdma_devices.empty(), inheritance);
  if (!arena) return fail(arena.error());
  auto memory = ProcessMemory::open(config, *arena);
  if (!memory) return fail(memory.error());

  auto table = open_table(config, *arena, inheritance);
  if (!table) return fail(sentence("object table (objects_max)", table.error()));
  const uint64_t incarnation = table->header().incarnation;

  auto workers = WorkerPool::create(config.workers);
  if (!workers) return fail(sentence("workers", workers.error()));
  if (const auto added = reactor->add(**workers); !added) {
    return fail(sentence("reactor", added.error()));
  }

  NodeConfig with_id = config;
  std::optional<NodeIdFiles> id_files;
  if (config.cluster.node_id == 0 && !config.cluster.is_alone()) {
    id_files.emplace(config, machine_id(), mounts_of(config));
  }
  with_id.cluster.node_id = id_files ? id_files->choose(*node_id) : *node_id;
  node.reset(new Node(with_id, incarnation, std::move(*reactor), std::move(*socket),
                      std::move(*arena), std::move(*table), std::move(*workers)));
  node->sessions_that_fit_ = *fitting;
  node->memory_ = std::move(*memory);
  node->core_.service().governor().set_limit(node->memory_->limit());
  log::info("table_ready", {{"objects_max", config.objects_max}, {"pages", node->table_pages_}});
  const auto watching = node->stop_bell_.start();
  if (!watching) return fail(sentence("eventfd", watching.error()));
  if (config.fallback.is_wanted()) {
    if (auto started = node->start_fallback(inheritance); !started) return fail(started.error());
  } else if (auto opened = node->open_guest_file(inheritance); !opened) {
    return fail(opened.error());
  }
  if (config.spill.is_wanted()) {
    if (auto started = node->start_storage(); !started) return fail(started.error());
  }
  // After storage, whose lock is the better explanation if both are in use.
  if (!node->journal_.why_refused().empty()) return fail(node->journal_.why_refused());
  if (id_files) id_files->save(with_id.cluster.node_id);
  if (inheritance != nullptr) {
    if (auto adopted = node->adopt(*inheritance); !adopted) return fail(adopted.error());
  }
  node->scope_users_.load();
  if (!config.cluster.is_alone()) {
    if (auto started = node->start_cluster(inheritance); !started) return fail(started.error());
  } else {
    const bool lacks_storage = node->storage_ && node->spill_ids_.find_losses(node->journal_);
    node->core_.lifetimes().folders({inheritance != nullptr, lacks_storage});
    if (node->storage_) node->spill_ids_.save(node->journal_);
  }
  const auto added = node->reactor_.add(node->pump_);
  if (!added) return std::unexpected(sentence("reactor", added.error()));
  const auto listening = node->acceptor_.start();
  if (!listening) return std::unexpected(sentence("socket", listening.error()));
  // Last, so that filling and registering the memory could use all CPUs.
  node->numa_ = std::move(*numa);
  finish_numa_placement(node->numa_, node->arena_.mbind_errno());
  if (inheritance != nullptr) node->resume(*inheritance);
  return node;
}

std::expected<void, std::string> Node::start_fallback(Inheritance* inheritance) {
  constexpr uint64_t kNsPerSecond = 1'000'000'000;
  const uint64_t wanted_bytes = config_.fallback.capacity_bytes;
  auto file = inheritance != nullptr
                  ? inheritance->take_fallback()
                  : FallbackFile::create(config_.fallback.directory,
                                         wanted_bytes > 0 ? wanted_bytes : arena_.bytes().size());
  if (!file) return std::unexpected(file.error());
  fallback_ = std::move(*file);
  log::info("fallback_ready", {{"directory", config_.fallback.directory},
                               {"size", size_text(fallback_->size_bytes())}});
  core_.attach(*fallback_, config_.spill.oom_grace_period_s * kNsPerSecond);
  return {};
}

// Clients get its descriptor when they connect, so the file is there from the start, but empty.
std::expected<void, std::string> Node::open_guest_file(Inheritance* inheritance) {
  const ClusterConfig& cluster = config_.cluster;
  if (inheritance != nullptr && inheritance->daemon().guest_file.size_bytes > 0) {
    OBJ_TRY(fallback_, inheritance->take_fallback());
    last_without_guest_file_ = inheritance->daemon().last_without_guest_file;
  } else if (!cluster.is_alone() && cluster.pool == PoolMode::kOn && !config_.spill.is_wanted()) {
    const auto variable = [](const char* name) {
      const char* const value = std::getenv(name);
      return value != nullptr ? value : "";
    };
    const std::vector<std::string> directories{variable("TMPDIR"), "/var/tmp", "/tmp",
                                               config_.state_directory};
    fallback_ = FallbackFile::create_sparse(
        directories, arena_.bytes().size() + (table_.slot_count() * FileRoom::kGranuleBytes));
    if (inheritance != nullptr) last_without_guest_file_ = inheritance->daemon().last_session;
  }
  if (fallback_) core_.attach(*fallback_, kForeverNs);
  core_.parts().has_client_without_file = [this] {
    return std::ranges::any_of(sessions_.living(), [this](const Session* session) {
      return session->id() <= last_without_guest_file_;
    });
  };
  return {};
}

std::expected<void, std::string> Node::start_storage() {
  auto storage = StorageHost::start(config_.spill, config_.cluster.node_id, core_.parts(), reactor_,
                                    *workers_, mounts_of(config_), daemon_identity(config_));
  if (!storage) return std::unexpected(storage.error());
  storage_ = std::move(*storage);
  core_.attach(storage_->storage(), *storage_);
  storage_->storage().set_before_found([this] { journal_.look_for_returned(); });
  journal_.set_on_returned([this] { core_.load_returned_journal(); });
  return {};
}

Result<void> Node::create_hint_table() {
  const uint64_t size_bytes = HintTable::bytes_for(memory_->hints());
  OBJ_TRY(UniqueFd file, create_memory_file("objd-hints", size_bytes, PageSize::kSystem));
  OBJ_TRY(hint_memory_, Mapping::map(file.get(), size_bytes, Mapping::Access::kReadWrite, 1));
  OBJ_TRY(hint_file_, for_readers(std::move(file)));
  core_.parts().hints = HintTable::create(hint_memory_.bytes(), memory_->hints());
  core_.parts().hinted_direct_reads = [this] { return sessions_.direct_reads().hints_right; };
  return {};
}

std::expected<void, std::string> Node::start_cluster(const Inheritance* inheritance) {
  if (const auto made = create_hint_table(); !made) {
    return std::unexpected("the table of hints: " + log::Field("", made.error()).value +
                           "; lower hints_max");
  }
  const OwnMemory memory{table_.file().get(), arena_.read_only_file().get(), incarnation_};
  const NetworkParts network{table_,
                             memory,
                             config_.poll_us,
                             state_places(config_, spill_ids_.former_stems(), kDecisionsEnding),
                             mounts_of(config_),
                             &memory_->limit(),
                             inheritance != nullptr};
  auto cluster = Cluster::start(config_.cluster, incarnation_, core_.parts(), network, reactor_);
  if (!cluster) return std::unexpected(cluster.error());
  cluster_ = std::move(*cluster);
  core_.attach(cluster_->objects(), *cluster_);
  if (spill_ids_.find_losses(journal_)) cluster_->objects().membership.begin_new_life();
  spill_ids_.save(journal_);
  buffers_.set_cards(cluster_->data_plane().open_destinations(*workers_));
  if (inheritance != nullptr) {
    adopt_guests(cluster_->objects().replication.host(), core_.store(), *inheritance);
    adopt_membership(core_.parts(), *inheritance);
  }
  hear_of_deletes(inheritance);
  return {};
}

// Clients are spared the first moments, in which this node's clock may be behind the cluster's,
// it does not know who is absent, and its records are withheld.
void Node::hear_of_deletes(const Inheritance* inheritance) {
  constexpr uint64_t kGreetingNs = 1'000'000'000;
  constexpr uint64_t kShortInventoryMax = 20'000;  // objects; they take some milliseconds
  directory::DirectoryClient& directory = cluster_->objects().directory;
  Membership& membership = cluster_->objects().membership;
  const ReturnReview& review = membership.review();
  const uint64_t records = storage_ ? storage_->storage().spilled().totals().objects : 0;
  // An inventory also waits for the search of shared storage, which runs only after the start.
  const bool has_long_inventory =
      core_.store().ledger().sealed.objects + records > kShortInventoryMax ||
      (storage_ && storage_->storage().tier().is_looking_for_left());
  const bool has_records = review.is_starting() || records > 0;
  const uint64_t greeted_ns = monotonic_ns() + kGreetingNs;
  turn_cluster_until([&] {
    const bool is_away = !directory.connected() && directory.trouble();
    // Deletes wait for this node only once the leader has its inventory. The clients of a successor
    // are waiting, so a long inventory follows later.
    if (inheritance != nullptr) {
      const bool has_joined =
          has_long_inventory ? membership.is_up_to_date() : membership.is_admitted();
      // They may have waited long before the exec, which counts while no leader answers.
      const uint64_t until_ns =
          std::max(greeted_ns, inheritance->daemon().paused_ns + kStopPatienceNs);
      const bool is_late = !membership.is_welcome() && monotonic_ns() >= until_ns;
      return is_away || is_late || (has_joined && !review.is_starting());
    }
    const bool is_done =
        core_.parts().own_lease.has_begun() || is_away || monotonic_ns() >= greeted_ns;
    return is_done && (!has_records || (directory.caught_up() && !review.is_starting()));
  });
  if (!review.is_waiting()) return;
  log::warn(
      "directory_silent",
      {{"withheld_objects", review.withheld()},
       {"note", "this node serves its records when it has heard of the deletes that it missed"},
       {"mend", "start the directory and the other nodes, or set unconfirmed_objects = serve"}});
}

Node::Node(const NodeConfig& config, uint64_t incarnation, Reactor reactor, ListeningSocket socket,
           Arena arena, ObjectTable table, std::unique_ptr<WorkerPool> workers)
    : config_(config),
      incarnation_(incarnation),
      started_ns_(monotonic_ns()),
      reactor_(std::move(reactor)),
      arena_(std::move(arena)),
      table_(std::move(table)),
      table_pages_(pages_text(SystemFiles(), table_.file(), table_.segment())),
      workers_(std::move(workers)),
      sessions_(table_.header()),
      spill_ids_(config, mounts_of(config)),
      journal_(state_places(config, spill_ids_.former_stems(), kJournalEnding), timers_, *workers_,
               mounts_of(config)),
      core_({.self = {config.cluster.is_alone() ? 0 : config.cluster.node_id, incarnation},
             .table = table_,
             .arena = arena_.bytes(),
             .reserve_bytes = arena_.reserve_bytes(),
             .clients = sessions_,
             .answers = sessions_,
             .timers = timers_,
             .workers = *workers_,
             .clock = {wall_clock_ns(), monotonic_ns()},
             .machine = {wall_clock_ns, boot_id()},
             .journal = &journal_,
             .scope_grace_ms = uint64_t{config.scope_grace_period_s} * 1000}),
      buffers_(core_.buffers(), reactor_, *workers_, config.registered_bytes_max),
      pump_(table_.header(), sessions_, core_.service(),
            [this](SessionId session) {
              lines_.erase(session);
              buffers_.end_session(session);
              if (loss_sockets_) loss_sockets_->end_session(session);
            }),
      acceptor_(std::move(socket), reactor_, core_.timers(), *this, config.access),
      stop_bell_(reactor_) {}

Node::~Node() {
  // They know the objects, and would hear of each that goes.
  lines_.clear();
  loss_sockets_.reset();
  welcoming_.clear();
  buffers_.set_cards(nullptr);
  cluster_.reset();
  storage_.reset();
  give_back_memory();
}

// Clients have the arena mapped for as long as they like, and the next objd needs its memory. What
// they view stays.
void Node::give_back_memory() {
  if (sessions_.size() == 0 || !knows_all_views_) return;
  core_.store().remove_all();
  core_.store().room().visit_free(
      [this](uint64_t offset, uint64_t size_bytes) { arena_.give_back(offset, size_bytes); });
}

void Node::reconfigure(const NodeConfig& config) {
  config_.cluster.pull_bandwidth = config.cluster.pull_bandwidth;
  config_.cluster.stop_timeout_s = config.cluster.stop_timeout_s;
  config_.shown = config.shown;
  if (!cluster_) return;
  cluster_->set_pull_bandwidth(config.cluster.pull_bandwidth);
  cluster_->objects().membership.review().set_policy(config.cluster.unconfirmed);
  cluster_->objects().membership.allow_stale_reads(config.cluster.allows_stale_reads);
}

bool Node::run(const std::function<bool()>& may_drain) {
  while (!stop_bell_.is_stopped()) {
    const uint64_t now_ns = reactor_.run_before(core_.next_deadline_ns());
    core_.step(now_ns);
    if (core_.holds_reports() && !reactor_.polls_at(now_ns + directory::kPutDelay.quiet_ns)) {
      core_.send_held_reports();
    }
    if (loss_sockets_) loss_sockets_->reap();
    if (restart_.is_due()) [[unlikely]]
      hand_over();
  }
  return shut_down(may_drain);
}

std::string Node::trouble() const {
  if (!cluster_) return "";
  const directory::DirectoryClient& directory = cluster_->objects().directory;
  const std::optional<Error>& trouble = directory.trouble();
  if (directory.connected() || !trouble) return "";
  return sentence("not connected to the directory", *trouble);
}

// ---- a restart ----------------------------------------------------------------------------------

Handover Node::handover() { return {table_, core_, sessions_, lines_, buffers_, config_.access}; }

HandoverRoom Node::handover_room() {
  return {memory_->limit(), core_.service().governor(), core_.store(), table_.segment_bytes()};
}

void Node::begin_restart(SessionId session) {
  const Peer& peer = sessions_.peek(session)->peer();
  SessionLine& line = *lines_.at(session);
  if (peer.read_only || !core_.service().permits_restart(peer.access)) {
    return line.answer_with(
        Restart::refusal(session::RestartStatus::kNotAllowed,
                         "only an administrator may restart this node (access, admin_group)"));
  }
  const HandoverRoom room = handover_room();
  const std::string why = room.why_short();
  if (!why.empty() && !room.may_fit())
    return line.answer_with(Restart::refusal(session::RestartStatus::kRefused, why));
  line.answer_with(restart_.begin(config_, why.empty() ? room.manifest_bytes() : 0));
}

// Does what takes long while clients are still served. Why there can be no handover; empty: there
// can.
std::string Node::prepare_handover() {
  constexpr int kEvictionRoundsMax = 1024;     // clients may put objects as fast as they go
  if (core_.parts().is_draining()) return {};  // settle() refuses
  if (cluster_) cluster_->lanes().pause();
  // Cards take seconds to give up a large arena. Reads go over TCP meanwhile.
  if (cluster_ && config_.cluster.transport == Transport::kAuto) {
    while (!cluster_->data_plane().close_cards() && !stop_bell_.is_stopped()) {
      step_before(monotonic_ns() + kRestartLookNs);
    }
  }
  HandoverRoom room = handover_room();
  for (int round = 0; round < kEvictionRoundsMax && room.evict_some(); round++) step_before(0);
  return room.why_short();
}

void Node::hand_over() {
  std::string obstacle = prepare_handover();
  const uint64_t paused_ns = monotonic_ns();
  pump_.set_paused(true);
  if (obstacle.empty()) obstacle = settle();
  ManifestFile& out = restart_.manifest_file();
  if (out.has_failed()) obstacle = "objd has no memory or no descriptor left for a manifest";
  if (!obstacle.empty()) {
    pump_.set_paused(false);
    if (cluster_) {
      cluster_->data_plane().reopen_cards();
      cluster_->lanes().resume();
    }
    return restart_.cancel(obstacle);
  }
  const manifest::File reply = out.pass_on(restart_.commit());
  log::info("handing_over", {{"sessions", sessions_.size()}});
  close_for_handover(out);
  const SavedStore store = handover().save_node(out);
  manifest::Daemon daemon = saved_daemon();
  daemon.paused_ns = paused_ns;
  daemon.reply = reply;
  daemon.store = store;
  out.add(daemon);
  out.finish();
  restart_.successor().become(out, config_.shown);
}

// Waits for the requests that cannot be repeated. Why there can be no handover; empty: there can.
std::string Node::settle() {
  if (core_.parts().is_draining()) {
    return "this node is draining: stop it, or end the drain with `objctl drain --cancel`";
  }
  // All clients wait meanwhile, and without a leader those requests end only at their deadlines.
  constexpr uint64_t kLeaderlessNs = 1'000'000'000;
  const uint64_t began_ns = monotonic_ns();
  while (!stop_bell_.is_stopped()) {
    const bool is_leaderless = cluster_ && !cluster_->objects().directory.has_leader();
    const uint64_t until_ns = began_ns + (is_leaderless ? kLeaderlessNs : kStopPatienceNs);
    const bool is_late = monotonic_ns() >= until_ns;
    // objrun brings a new leader only by this restart.
    if (is_late && is_leaderless) core_.parts().writes->give_up_unrepeatable();
    const std::string why = handover().why_busy();
    if (why.empty()) return {};
    if (is_late) return why + ": try again when that has ended";
    step_before(monotonic_ns() + kRestartLookNs);
  }
  return "it is being stopped";
}

// The echo shows that the others have been told, also by a leader that ends with this program.
void Node::announce_restart() {
  constexpr uint64_t kEchoNsMax = 250'000'000;
  Membership& membership = cluster_->objects().membership;
  membership.announce_restart();
  const uint64_t until_ns = monotonic_ns() + kEchoNsMax;
  turn_cluster(0);
  turn_cluster_until([&] { return !membership.is_announcing() || monotonic_ns() >= until_ns; });
}

// The node says no goodbye, so the cluster waits for its objects as for those of a silent node.
void Node::close_for_handover(ManifestFile& out) {
  secret_check_.answer();
  table_.begin_handover();
  for (UniqueFd& socket : acceptor_.pause()) {
    out.add(manifest::Connection{out.pass_on(std::move(socket))});
  }
  loss_sockets().release([&](SessionId session, ScopeId scope, UniqueFd socket) {
    out.add(manifest::LossSocket{session, scope, out.pass_on(std::move(socket))});
  });
  loss_sockets_.reset();
  handover().freeze_sessions(out);
  manifest::Addresses bound;
  if (cluster_) {
    announce_restart();  // it turns the reactor, so no session may be served any more
    const bool has_only_directory = config_.cluster.directories.empty();
    bound = {cluster_->address(), has_only_directory ? cluster_->directory_address() : ""};
    out.add(bound);
    cluster_->objects().replication.stop();
    drain_cluster();
    while (!cluster_->data_plane().close_cards()) turn_cluster(1);
    cluster_->objects().membership.prepare_handover();
  }
  const auto is_synced = std::make_shared<bool>(false);
  journal_.sync([is_synced](const Result<void>&, const std::string&) { *is_synced = true; });
  turn_cluster(0);
  turn_cluster_until([&] { return *is_synced; });
  core_.store().mover().advance();  // while those who follow a move are there
  if (cluster_) save_guests(cluster_->objects().replication.host(), core_.store(), out);
  if (cluster_) save_membership(core_.parts(), out);
  buffers_.set_cards(nullptr);
  cluster_.reset();
  // Any connection of this host could otherwise get one of the ports during the pause.
  for (const std::string& address : {bound.node, bound.directory}) {
    if (UniqueFd held = hold_port(address); held.get() >= 0) out.pass_on(std::move(held));
  }
  storage_.reset();
}

manifest::Daemon Node::saved_daemon() {
  const auto memory_of = [](const auto& part, uint64_t size_bytes) {
    return manifest::Memory{ManifestFile::pass_on(part.read_write_file().get()),
                            ManifestFile::pass_on(part.read_only_file().get()), size_bytes};
  };
  const auto file = [&](bool is_sparse) {
    const bool is_it = fallback_ && fallback_->is_sparse() == is_sparse;
    return is_it ? memory_of(*fallback_, fallback_->size_bytes()) : manifest::Memory{};
  };
  return {.incarnation = incarnation_,
          .node_id = config_.cluster.node_id,
          .clock = core_.store().clock().now(),
          .saved_ns = monotonic_ns(),
          .last_session = sessions_.next_id(),
          .listener = ManifestFile::pass_on(acceptor_.socket().fd()),
          .lock = ManifestFile::pass_on(acceptor_.socket().lock_fd()),
          .arena = memory_of(arena_, arena_.bytes().size()),
          .reserve_bytes = arena_.reserve_bytes(),
          .page_bytes = page_bytes(arena_.page_size()),
          .pages_text = arena_.pages_text(),
          .small_page_bytes = arena_.small_page_bytes(),
          .fallback = file(false),
          .slot_count = table_.slot_count(),
          .hash_seed = table_.header().hash_seed,
          .is_table_in_pool = table_pages_.starts_with("hugetlb"),
          .guest_file = file(true),
          .last_without_guest_file = last_without_guest_file_};
}

std::expected<void, std::string> Node::adopt(Inheritance& inheritance) {
  knows_all_views_ = false;
  auto adopted = handover().adopt_node(inheritance, storage_ ? &storage_->storage() : nullptr,
                                       config_.cluster.is_alone());
  knows_all_views_ = adopted.has_value();
  return adopted;
}

void Node::resume(Inheritance& inheritance) {
  handover().adopt_buffers(inheritance);
  handover().thaw_sessions(inheritance, [this](Session& session, Arrival arrival) {
    connect(session, std::move(arrival));
  });
  for (const auto& saved : inheritance.reader().all<manifest::LossSocket>()) {
    if (sessions_.find(saved.session) == nullptr) continue;
    // If it fails, the client sees its subscription end.
    std::ignore = loss_sockets().add(saved.session, saved.scope, inheritance.take(saved.socket));
  }
  for (const auto& saved : inheritance.reader().all<manifest::Connection>()) {
    acceptor_.add(inheritance.take(saved.socket));
  }
  core_.step(monotonic_ns());
  restart_.map_arena();
  constexpr double kNsPerSecond = 1e9;
  const auto paused_ns = static_cast<double>(monotonic_ns() - inheritance.daemon().paused_ns);
  log::info("took_over", {{"objects", core_.store().ledger().sealed.objects},
                          {"sessions", sessions_.size()},
                          {"pause_s", paused_ns / kNsPerSecond}});
  const UniqueFd reply = inheritance.take(inheritance.daemon().reply);
  const WayBack* const returned = inheritance.returned();
  if (returned == nullptr) return send_restart_reply(reply, session::RestartStatus::kDone);
  send_restart_reply(reply, session::RestartStatus::kRefused,
                     "the new program has failed after its check: " + returned->failure);
}

// ---- a stop -------------------------------------------------------------------------------------

bool Node::shut_down(const std::function<bool()>& may_go_on) {
  // So many lines take about two seconds. A node that hands nothing on, such as a job's, names
  // fewer.
  constexpr size_t kLossesNamedMax = 100'000;
  constexpr size_t kExpectedLossesNamedMax = 1000;
  const StoredAtStop stored{.kept = config_.spill.drain_to_disk != SpillConfig::Drain::kNothing,
                            .others = config_.spill.drain_to_disk == SpillConfig::Drain::kAll,
                            .is_ephemeral = storage_ && config_.spill.is_ephemeral};
  const uint64_t began_ns = monotonic_ns();
  const uint64_t timeout_ms = cluster_ ? uint64_t{config_.cluster.stop_timeout_s} * 1000 : 0;
  std::optional<NodeStop> stop;
  if (cluster_) {
    stop.emplace(core_.parts(), cluster_->objects(), stored, timeout_ms, began_ns);
    // This step tells the leader, and answers the replaces that the stop has aborted.
    core_.step(monotonic_ns());
    // Other nodes must still be able to read the table, so clients are served meanwhile too.
    while (stop->is_handing_on(monotonic_ns()) && may_go_on()) step_before(stop->deadline_ns());
    stop->end_handing_on();
  }
  end_range_reads();
  end_connections();
  if (cluster_) drain_cluster();
  // After a drain the other nodes have all objects, and a record would keep this one a member.
  const bool is_after_drain = stop && stop->is_after_drain();
  const bool writes_all = storage_ && stored.others && !is_after_drain;
  const auto write = [&] {
    if (storage_ && stored.kept)
      drain_storage(may_go_on, writes_all ? Unsafe::kAll : Unsafe::kKept);
    if (!writes_all) tell_losses();
  };
  if (!stored.is_ephemeral) write();
  StopLosses losses(core_.parts(), stop ? &*stop : nullptr, stored);
  turn_cluster_until([&] { return !losses.is_asking(); });
  losses.log(timeout_ms > 0 ? kLossesNamedMax : kExpectedLossesNamedMax, [this] {
    if (cluster_) turn_cluster(0);
  });
  if (stored.is_ephemeral) write();  // in case the volume stays after all
  if (!stop) core_.lifetimes().folders().stop(!losses.lost().empty());
  if (stop) say_goodbye(*stop, !losses.lost().empty());
  while (stop && cluster_->is_directory_needed(began_ns, timeout_ms * 1'000'000) && may_go_on()) {
    turn_cluster(1);
  }
  return !losses.is_failure();
}

void Node::step_before(uint64_t deadline_ns) {
  core_.step(reactor_.run_before(std::min(core_.next_deadline_ns(), deadline_ns)));
}

void Node::say_goodbye(NodeStop& stop, bool has_lost) {
  RemoteObjects& objects = cluster_->objects();
  // What lies on storage that nodes share can be had without us, by those who know of it.
  if (storage_) {
    turn_cluster_until(
        [&] { return objects.directory.caught_up() || !objects.directory.connected(); });
  }
  const bool is_leaving = stop.say_goodbye(has_lost);
  turn_cluster(0);
  turn_cluster_until([&] { return !objects.membership.is_saying_goodbye(); });
  if (!is_leaving) return;
  if (objects.membership.has_left()) return log::info("left_cluster");
  log::info("leave_unconfirmed",
            {{"note", "no leader has confirmed that this node has left"},
             {"mend", "if it is gone for good, run `objctl forget " +
                          std::to_string(config_.cluster.node_id) + "` on another node"}});
}

// A client's call ends with its connection, and nothing may be written to its buffers afterwards.
void Node::end_range_reads() {
  core_.ranges().stop();
  const uint64_t until_ns = monotonic_ns() + kStopPatienceNs;
  while (core_.ranges().fills_buffers() && monotonic_ns() < until_ns) step_before(until_ns);
}

// What follows may take minutes, and clients must not wait for it. Their sessions stay, and with
// them their pins: they may read what they view for as long as they like, and get nothing more.
void Node::end_connections() {
  secret_check_.answer();
  table_.retire();
  acceptor_.close();
  lines_.clear();
  loss_sockets_.reset();
}

void Node::drain_storage(const std::function<bool()>& may_drain, Unsafe which) {
  if (which == Unsafe::kKept && storage_->storage().spiller().count_unsafe(which) == 0) return;
  constexpr uint64_t kPatienceNs = 600'000'000'000;
  bool is_cut_short = false;
  const uint64_t left = storage_->drain(
      kPatienceNs,
      [&] {
        is_cut_short = !may_drain();
        if (cluster_) turn_cluster(0);  // else the directory would take this node for dead
        return !is_cut_short;
      },
      which);
  if (left == 0) return log::info("drained");
  log::error(is_cut_short ? "drain_cut_short" : "drain_failed",
             {{"objects", left}, {"note", "not in storage: they end with this process"}});
}

// What is on its way to storage comes there: the tier ends its writes before it closes.
void Node::tell_losses() const {
  const ObjectStore& store = core_.store();
  uint64_t kept = 0;
  for (uint32_t slot = 0; slot < store.table().first_unused(); slot++) {
    const auto object = store.look_at_slot(slot);
    if (!object || !object->sealed || !object->is_kept || object->is_being_spilled) continue;
    if (!storage_ || storage_->storage().find(object->placement.id) == nullptr) kept++;
  }
  for (const Placement& each : store.withheld().list(SIZE_MAX)) {
    if (each.attributes.is_kept()) kept++;
  }
  if (kept == 0) return;
  log::error("kept_objects_lost",
             {{"objects", kept},
              {"note", "this node's copies of these kept objects end with this process"},
              {"mend",
               "give other nodes room, run `objctl drain` before a "
               "stop, or set a spill_directory and drain_to_disk = kept"}});
}

void Node::turn_cluster(int sleep_ms_max) {
  reactor_.run_once(sleep_ms_max);
  core_.step_cluster(monotonic_ns());
}

void Node::turn_cluster_until(const std::function<bool()>& is_done) {
  constexpr int kTurnMs = 10;
  const uint64_t until_ns = monotonic_ns() + kStopPatienceNs;
  while (!is_done() && monotonic_ns() < until_ns) turn_cluster(kTurnMs);
}

// The memory of posted reads is not ours to unmap before they completed.
void Node::drain_cluster() {
  cluster_->objects().stop(monotonic_ns());
  const auto in_flight = [this] {
    return cluster_->objects().reads_in_flight() + core_.ranges().remote_reads_in_flight();
  };
  turn_cluster_until([&] { return in_flight() == 0; });
  if (in_flight() > 0) log::warn("reads_left_behind", {{"reads", in_flight()}});
}

std::vector<int> Node::on_hello(const Hello& hello, const Peer& peer, Welcome& welcome) {
  const auto pins = granted(hello.pins_max, session::kPinsDefault, config_.client_pins_max);
  const auto requests =
      granted(hello.requests_max, session::kRequestsDefault, config_.client_requests_max);
  if (sessions_.size() >= config_.sessions_max) {
    refuse(welcome, WelcomeStatus::kLimit,
           "all " + std::to_string(config_.sessions_max) + " sessions are taken (sessions_max)");
    return {};
  }
  if (!has_descriptors_left()) {
    refuse(welcome, WelcomeStatus::kLimit,
           "objd's limit of open files allows " + std::to_string(sessions_that_fit_) +
               " sessions, and all are taken: raise it (LimitNOFILE=) and restart objd");
    return {};
  }
  if (!pins) {
    refuse(welcome, WelcomeStatus::kLimit,
           "pins_max may be at most " + std::to_string(config_.client_pins_max) +
               " (client_pins_max)");
    return {};
  }
  if (!requests || !std::has_single_bit(*requests) || *requests < session::kRequestsMin) {
    refuse(welcome, WelcomeStatus::kLimit,
           "requests_max must be a power of two from " + std::to_string(session::kRequestsMin) +
               " to " + std::to_string(config_.client_requests_max) + " (client_requests_max)");
    return {};
  }
  // Every scan of the pins reads them all, so what a few may have is bounded by what all would get.
  const uint64_t cells_max = std::max<uint64_t>(
      uint64_t{config_.sessions_max} * session::kPinsDefault, config_.client_pins_max);
  if (sessions_.pin_cells() + *pins > cells_max) {
    refuse(welcome, WelcomeStatus::kLimit,
           "all clients together may have " + std::to_string(cells_max) +
               " pins, and too few are left: ask for fewer in pins_max, or raise sessions_max");
    return {};
  }
  auto session = Session::create(sessions_.next_id(), peer, session::Layout::of(*requests, *pins));
  if (!session) {
    refuse(welcome, WelcomeStatus::kSystem, why_no_session(session.error()));
    return {};
  }
  session->set_client_name({incarnation_, session->id()});
  welcome.session_id = session->id();
  welcome.pins_max = *pins;
  welcome.requests_max = *requests;
  welcome.page_bytes = static_cast<uint32_t>(page_bytes(arena_.page_size()));
  welcome.control_bytes = table_.segment_bytes();
  welcome.arena_bytes = arena_.bytes().size();
  welcome.incarnation = incarnation_;
  welcome.node = config_.cluster.is_alone() ? 0 : config_.cluster.node_id;
  const UniqueFd& arena_file = peer.read_only ? arena_.read_only_file() : arena_.read_write_file();
  std::vector<int> fds{table_.file().get(), arena_file.get(), session->segment_file().get(),
                       session->bell_to_daemon().get(), session->bell_to_client().get()};
  if (fallback_) {
    welcome.fallback_bytes = fallback_->size_bytes();
    fds.push_back(peer.read_only || fallback_->is_sparse() ? fallback_->read_only_file().get()
                                                           : fallback_->read_write_file().get());
  }
  welcoming_.emplace(session->id(), std::make_unique<Session>(std::move(*session)));
  return fds;
}

void Node::on_welcomed(SessionId id, Arrival arrival) {
  auto node = welcoming_.extract(id);
  Session& session = sessions_.admit(std::move(node.mapped()));
  session.close_clients_end();
  connect(session, std::move(arrival));
}

void Node::connect(Session& session, Arrival arrival) {
  const SessionId id = session.id();
  buffers_.add_lanes(id, session.range_lanes(), session.layout().range_lanes);
  LineEvents& events = *this;
  auto line =
      std::make_unique<SessionLine>(id, std::move(arrival.socket), std::move(arrival.process),
                                    session.bell_to_daemon().get(), reactor_, events);
  const auto started = line->start();
  lines_.emplace(id, std::move(line));
  if (!started) sessions_.end(id, sentence("watch", started.error()), false);
}

void Node::on_not_welcomed(SessionId session) { welcoming_.erase(session); }

void Node::on_line_end(SessionId session, const std::string& reason, bool is_breach) {
  sessions_.end(session, reason, is_breach);  // the pump buries it, and its line
}

void Node::on_line_bell(SessionId) { core_.service().on_bell(); }

void Node::on_line_status(SessionId session, const session::StatusQuery& query) {
  using session::StatusTopic;
  const uint64_t now_ns = monotonic_ns();
  const auto answer = [this, session](const std::string& text) { answer_status(session, text); };
  switch (query.topic) {
    case StatusTopic::kStatus:
      return secret_check_.run([this, session] { report_status(session, nullptr); });
    case StatusTopic::kStatusAudit:
      return auditor_.audit(
          [this, session](const Auditor::Finding& finding) { report_status(session, &finding); });
    case StatusTopic::kTransfers: return answer(transfers_report(cluster_.get(), now_ns));
    case StatusTopic::kNodes: return report_nodes(cluster_.get(), now_ns, answer);
    case StatusTopic::kScopes: return report_scopes(core_.lifetimes(), now_ns, answer);
    case StatusTopic::kScopeLife: return report_life(core_.lifetimes(), query, now_ns, answer);
    case StatusTopic::kLosses: return subscribe_to_losses(session, query);
    case StatusTopic::kRegisterBuffer: return register_buffer(session, query);
    case StatusTopic::kUnregisterBuffer:
      return lines_.at(session)->answer_with(
          buffers_.remove(session, session::argument_of<uint32_t>(query)));
    case StatusTopic::kResume:
      scope_users_.resume(*sessions_.peek(session),
                          session::argument_of<session::ClientName>(query));
      return answer("");
    case StatusTopic::kRestart: return begin_restart(session);
    case StatusTopic::kControlSegment: return lines_.at(session)->answer_with(table_.file().get());
    case StatusTopic::kHintTable:
      if (cluster_) return lines_.at(session)->answer_with(hint_file_.get());
      [[fallthrough]];  // to its refusal
    case StatusTopic::kDirectConnection:
      return lines_.at(session)->answer_with(
          cluster_ ? cluster_->direct_grants().request(
                         session::argument_of<std::array<uint32_t, 3>>(query))
                   : std::unexpected(Error{ErrorCode::kNotFound, ENOTSUP, "cluster"}));
    case StatusTopic::kWhere:
      return report_locations(cluster_.get(), object_of(query), now_ns, answer);
    case StatusTopic::kRecordUrl:
      return answer(storage_ ? storage_->storage().url(object_of(query)) : "");
    case StatusTopic::kStored:
      return answer(stored_page(storage_ ? &storage_->storage().spilled() : nullptr, query));
  }
}

// A subscription to losses counts as a session.
bool Node::has_descriptors_left() const {
  const size_t others =
      (loss_sockets_ ? loss_sockets_->size() : 0) + buffers_.descriptors() / Session::kDescriptors;
  return sessions_.size() + others < sessions_that_fit_;
}

void Node::register_buffer(SessionId session, const session::StatusQuery& query) {
  SessionLine& line = *lines_.at(session);
  if (!has_descriptors_left()) {
    return line.answer_with(std::unexpected(Error{ErrorCode::kLimit, EMFILE, "buffer"}));
  }
  line.answer_with(buffers_.add(session, session::argument_of<session::BufferExtent>(query)));
}

LossSockets& Node::loss_sockets() {
  if (loss_sockets_) return *loss_sockets_;
  return loss_sockets_.emplace(reactor_, cluster_ ? &cluster_->objects().losses : nullptr);
}

void Node::subscribe_to_losses(SessionId session, const session::StatusQuery& query) {
  SessionLine& line = *lines_.at(session);
  if (!has_descriptors_left()) {
    return line.answer_with(std::unexpected(Error{ErrorCode::kLimit, EMFILE, "loss events"}));
  }
  ScopeId scope = kNoScope;
  std::memcpy(&scope, query.id, sizeof scope);
  line.answer_with(loss_sockets().open(session, scope));
}

void Node::on_line_peer_test(SessionId session, const std::string& address) {
  report_peer(cluster_.get(), address,
              [this, session](const std::string& text) { answer_status(session, text); });
}

void Node::on_line_list(SessionId session, const ListQuery& query) {
  NodeParts& parts = core_.parts();
  report_listing(parts, query, monotonic_ns(), [=, this](const ListPage& page) {
    ByteWriter out;
    write_page(page, out);
    answer_status(session, {reinterpret_cast<const char*>(out.bytes().data()), out.size()});
  });
}

void Node::report_status(SessionId session, const Auditor::Finding* audit) {
  BufferTotals buffers = buffers_.totals();
  buffers.disk_direct_bytes = core_.ranges().record_counters().direct_bytes;
  const StatusSources sources{config_,         arena_,
                              table_pages_,    core_.store(),
                              table_.header(), sessions_,
                              core_.service(), cluster_.get(),
                              storage_.get(),  started_ns_,
                              numa_,           core_.lifetimes(),
                              buffers,         secret_check_.outdated()};
  answer_status(session, status_report(sources, audit, monotonic_ns()));
}

// It may have gone while the directory was asked.
void Node::answer_status(SessionId session, const std::string& text) {
  const auto line = lines_.find(session);
  if (line != lines_.end()) line->second->answer_status(text);
}

}  // namespace obj
