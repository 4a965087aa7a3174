// SPDX-License-Identifier: Apache-2.0
#include "node/status/cluster_report.hh"

#include <algorithm>
#include <cstdio>
#include <cstring>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>
#include <vector>

#include "base/log.hh"
#include "fabric/ucx/gate/gate.hh"
#include "node/network/data_plane.hh"
#include "node/network/direct_grants.hh"
#include "node/network/direct_plane.hh"
#include "node/network/peer_tests.hh"
#include "node/replicas/replication.hh"

namespace obj {
namespace {

using Json = nlohmann::ordered_json;

std::string text_of(const Json& json) {
  // Addresses come from other nodes and may hold any bytes.
  return json.dump(-1, ' ', false, Json::error_handler_t::replace);
}

std::string failure(const std::string& why) { return text_of({{"error", why}}); }
std::string failure(const Error& error) {
  return failure("the directory did not answer: " + log::Field("", error).value);
}
std::string alone() { return failure("this objd is alone: it has no listen address"); }

const char* status_text(directory::NodeStatus status) {
  switch (status) {
    case directory::NodeStatus::kAlive: return "alive";
    case directory::NodeStatus::kDead: return "dead";
    case directory::NodeStatus::kUnknown: break;
  }
  return "unknown";
}

const char* state_text(directory::CopyState state) {
  switch (state) {
    case directory::CopyState::kSealed: return "sealed";
    case directory::CopyState::kSpilled: return "spilled";
    case directory::CopyState::kShared: return "shared";
    case directory::CopyState::kPartial: break;
  }
  return "partial";
}

Json text_or_null(const std::optional<Error>& error) {
  return error ? Json(log::Field("", *error).value) : Json();
}

Json text_or_null(const std::string& text) { return text.empty() ? Json() : Json(text); }

Json json_of(const std::vector<directory::ReplicaStatus>& directories) {
  Json list = Json::array();
  for (const directory::ReplicaStatus& each : directories) {
    list.push_back({{"address", each.address},
                    {"connected", each.is_connected},
                    {"asked", each.is_asked},
                    {"trouble", text_or_null(each.trouble)},
                    {"store_trouble", text_or_null(each.store_trouble)}});
  }
  return list;
}

Json json_of(const std::optional<directory::DirectoryFigures>& figures) {
  if (!figures) return {};
  const uint64_t limit_bytes = figures->memory_limit_bytes;
  return {{"nodes_alive", figures->nodes_alive},
          {"nodes_dead", figures->nodes_dead},
          {"objects", figures->objects},
          {"memory_bytes", figures->memory_bytes},
          {"memory_limit_bytes", limit_bytes != 0 ? Json(limit_bytes) : Json()},
          {"requests", figures->requests},
          {"busy_s", static_cast<double>(figures->busy_ns) / 1e9},
          {"last_store_error", text_or_null(figures->last_store_error)}};
}

Json json_of(const std::optional<directory::EtcdHealth>& etcd) {
  if (!etcd) return {};
  return {{"members", etcd->members},
          {"members_down", etcd->members_down},
          {"down_urls", text_or_null(etcd->down_urls)},
          {"size_bytes", etcd->size_bytes},
          {"quota_bytes", etcd->quota_bytes != 0 ? Json(etcd->quota_bytes) : Json()},
          {"alarms", etcd->alarms}};
}

Json json_of(const DrainStatus& drain) {
  using enum DrainStatus::Stage;
  if (drain.stage == kOff) return {};
  return {{"complete", drain.stage == kDrained},
          {"objects", drain.total.objects},
          {"bytes", drain.total.bytes},
          {"done_objects", drain.done.objects},
          {"done_bytes", drain.done.bytes},
          {"short_objects", drain.short_objects},
          {"skipped_objects", drain.skipped_objects},
          {"note", drain.why.empty() ? Json() : Json(drain.why)}};
}

Json replicas_json(const Replication& replication) {
  const ReplicaCounters& counters = replication.counters();
  const replication::Summary summary = replication.summary();
  const bool is_unknown = summary.is_partial && summary.under_replicated == 0;
  return {{"under_replicated_objects", is_unknown ? Json() : Json(summary.under_replicated)},
          {"repairs", summary.repairs},
          {"taken_for_puts", counters.for_puts},
          {"taken_for_repairs", counters.for_repairs},
          {"taken_for_drains", counters.for_drains},
          {"refused", counters.refused},
          {"released", counters.released}};
}

Json pool_json(const Replication& replication) {
  const GiverCounters& giver = replication.giver().counters();
  const PoolHost& host = replication.host();
  return {{"takes_guests", host.takes_guests()},   {"guest_objects", host.guests().objects},
          {"guest_bytes", host.guests().bytes},    {"guest_file_bytes", host.guest_bytes_in_file()},
          {"given_objects", giver.given.objects},  {"given_bytes", giver.given.bytes},
          {"taken_objects", host.taken().objects}, {"taken_bytes", host.taken().bytes},
          {"declined_objects", giver.declined},    {"stalls", giver.stalls}};
}

Json leader_json(const directory::DirectoryClient& directory) {
  const std::optional<directory::Epoch> epoch = directory.epoch();
  if (!epoch) return {};
  return {{"address", directory.replicas().at(*directory.queried()).address},
          {"epoch", epoch->term},
          {"store", incarnation_text(epoch->store)}};
}

Json leader_trouble_json(const directory::DirectoryClient& directory) {
  return directory.has_leader() ? Json() : Json(directory.why_no_leader());
}

// Of an object without copies.
Json absence_json(const ObjectId& id, const directory::Located& located) {
  Json json{{"id", to_hex(id)}, {"copies_known", 0}, {"copies", Json::array()}};
  if (located.last_holder == directory::kNoNode) return json;
  json["state"] = may_return(located.status) ? "missing" : "lost";
  json["last_node"] = located.last_holder;
  json["note"] = explain_absence(located.status, located.last_holder);
  return json;
}

// What reads of that node go over; nothing if there were none, or no choice.
Json json_of(const directory::NodeAnswer& node, const std::vector<ReadPath>& paths,
             const Replication::Members& members) {
  const auto member =
      std::ranges::find(members, node.info.node.node, &replication::MemberInfo::node);
  const bool is_member = member != members.end();
  const auto path = std::ranges::find(paths, node.info.node, &ReadPath::node);
  const bool is_known = path != paths.end();
  return {{"node", node.info.node.node},
          {"incarnation", incarnation_text(node.info.node.incarnation)},
          {"status", status_text(node.status)},
          {"address", node.info.address},
          {"version", text_or_null(node.release)},
          {"failure_domain", is_member ? text_or_null(member->domain) : Json()},
          {"draining", is_member && member->is_draining},
          {"arena_bytes", node.info.arena_bytes},
          {"used_bytes", node.load.used_bytes},
          {"load", node.load.load},
          {"transport", is_known ? Json(path->transport) : Json()},
          {"transport_text", is_known ? Json(path->text) : Json()}};
}

// `url`: of its record, if there is one that this node reaches.
Json json_of(const directory::Location& location, const std::string& url) {
  const directory::Copy& copy = location.copy;
  if (copy.state == directory::CopyState::kShared) {
    return {{"node", location.node.node},
            {"role", "record"},
            {"state", state_text(copy.state)},
            {"url", url.empty() ? Json() : Json(url)}};
  }
  Json json{{"node", location.node.node},
            {"incarnation", incarnation_text(location.node.incarnation)},
            {"role", copy.role == CopyRole::kPrimary ? "primary" : "secondary"},
            {"state", state_text(copy.state)},
            {"slot", copy.slot},
            {"generation", copy.generation},
            {"offset", copy.offset}};
  if (!url.empty()) json["url"] = url;
  return json;
}

Json json_of(const TransferDescription& transfer) {
  Json sources = Json::array();
  for (const auto& [node, bytes_per_s] : transfer.sources) {
    sources.push_back({{"node", node.node}, {"bytes_per_s", bytes_per_s}});
  }
  return {{"id", to_hex(transfer.id)},        {"class", to_string(transfer.pull_class)},
          {"bytes", transfer.transfer_bytes}, {"done_bytes", transfer.verified_bytes},
          {"waits_for", transfer.waits_for},  {"sources", sources}};
}

Json json_of(const verbs::Downgrades& downgrades, uint64_t now_ns) {
  Json last;
  if (const auto& one = downgrades.last) {
    last = {{"node", one->node != 0 ? Json(one->node) : Json()},
            {"why", one->why},
            {"age_s", static_cast<double>(now_ns - std::min(one->at_ns, now_ns)) / 1e9}};
  }
  return {{"everywhere", downgrades.is_everywhere},
          {"nodes", downgrades.nodes},
          {"count", downgrades.count},
          {"diverted", downgrades.diverted},
          {"asked_again", downgrades.asked_again},
          {"last", last}};
}

// `sent_bytes`: null where the holder does not see the reads.
Json traffic_json(const ReceivedBytes& received, ReadVia via, const Json& sent_bytes,
                  uint64_t direct_bytes) {
  ReceivedBytes::ByHolder by_holder = received.by_holder(via);
  if (direct_bytes > 0) by_holder[ReceivedBytes::kOtherHolders] += direct_bytes;
  uint64_t received_bytes = 0;
  Json holders = Json::object();
  for (const auto& [holder, bytes] : std::map(by_holder.begin(), by_holder.end())) {
    holders[holder == ReceivedBytes::kOtherHolders ? "other" : std::to_string(holder)] = bytes;
    received_bytes += bytes;
  }
  return {{"sent_bytes", sent_bytes},
          {"received_bytes", received_bytes},
          {"received_from_bytes", holders}};
}

Json traffic_json(Cluster& cluster, const DirectTotals& direct) {
  const ReceivedBytes& received = cluster.objects().received_bytes();
  const uint64_t sent_bytes = cluster.objects().sent_bytes() + cluster.direct_plane().sent_bytes();
  return {{"shm", traffic_json(received, ReadVia::kSharedMemory, Json(), 0)},
          {"ucx", traffic_json(received, ReadVia::kUcx, sent_bytes, direct.tcp_bytes)},
          {"verbs", traffic_json(received, ReadVia::kVerbs, Json(), direct.verbs_bytes)}};
}

Json json_of(const LaneReport& report) {
  Json fallbacks = Json::object();
  for (size_t i = 0; i < report.fallbacks.size(); i++)
    fallbacks[lanes::kReasonNames.at(i)] = report.fallbacks.at(i);
  return {{"sent", {{"verbs", report.sent_by_rdma}, {"ucx", report.sent_by_ucx}}},
          {"why_off", text_or_null(report.why_off)},
          {"lanes", report.lanes},
          {"directory_lanes", report.directory_lanes},
          {"in_use", report.in_use},
          {"fallen_back", report.fallen_back},
          {"fallbacks", fallbacks},
          {"trouble", text_or_null(report.trouble)}};
}

Json hints_json(const ClusterParts& cluster, const DirectTotals& direct) {
  return {{"capacity", cluster.hints.capacity()},
          {"right", cluster.hints.right() + direct.hints_right},
          {"wrong", cluster.hints.wrong() + direct.hints_wrong},
          {"read_ahead_blocks", cluster.hint_fetcher.blocks()},
          {"read_ahead_ids", cluster.hint_fetcher.ids()}};
}

Json direct_json(Cluster& cluster, const DirectTotals& direct, uint64_t now_ns) {
  const DirectGrants& grants = cluster.direct_grants();
  const char* const obstacle = cluster.objects().direct_rules.obstacle();
  return {{"reads", direct.reads},
          {"tcp_bytes", direct.tcp_bytes},
          {"verbs_bytes", direct.verbs_bytes},
          {"granted", grants.granted()},
          {"granted_verbs", grants.granted_verbs()},
          {"refused", grants.refused()},
          {"failed_set_ups", grants.failed_set_ups()},
          {"set_ups_failing", grants.are_set_ups_failing(now_ns)},
          {"served_connections", cluster.direct_plane().served_connections()},
          {"trouble", text_or_null(obstacle != nullptr ? obstacle : grants.last_refusal())}};
}

}  // namespace

std::string incarnation_text(uint64_t incarnation) {
  char text[17];
  std::snprintf(text, sizeof text, "%016llx", static_cast<unsigned long long>(incarnation));
  return text;
}

std::string transfers_report(Cluster* cluster, uint64_t now_ns) {
  if (cluster == nullptr) return alone();
  PullManager& pulls = cluster->objects().driver.manager();
  Json list = Json::array();
  for (const TransferDescription& transfer : pulls.transfers(now_ns)) {
    list.push_back(json_of(transfer));
  }
  return text_of({{"transfers", list},
                  {"wanted_objects", pulls.wanted_objects()},
                  {"in_flight_bytes", pulls.in_flight_bytes()}});
}

void report_nodes(Cluster* cluster, uint64_t now_ns, const ReportReader& done) {
  if (cluster == nullptr) return done(alone());
  const uint32_t self = cluster->self().node;
  const auto answer = [cluster, self,
                       done](const Result<std::vector<directory::NodeAnswer>>& nodes) {
    if (!nodes) return done(failure(nodes.error()));
    cluster->objects().replication.list_members(
        [cluster, self, done, all = *nodes](const Replication::Members& members) {
          const std::vector<ReadPath> paths = cluster->read_paths();
          Json list = Json::array();
          for (const auto& node : all) list.push_back(json_of(node, paths, members));
          done(text_of({{"self", self}, {"nodes", list}}));
        });
  };
  const auto asked =
      cluster->objects().directory.list_nodes(now_ns + directory::kQueryTimeoutNs, answer);
  if (!asked) done(failure(asked.error()));
}

void report_locations(Cluster* cluster, const ObjectId& id, uint64_t now_ns,
                      const ReportReader& done) {
  if (cluster == nullptr) return done(alone());
  const auto answer = [cluster, id, done](const Result<directory::Located>& located) {
    if (!located && located.error().code == ErrorCode::kNotFound) {
      return done(text_of(absence_json(id, {})));
    }
    if (!located) return done(failure(located.error()));
    if (located->copies.empty()) return done(text_of(absence_json(id, *located)));
    Json copies = Json::array();
    for (const directory::Location& location : located->copies) {
      copies.push_back(json_of(location, cluster->objects().url_of(id, location)));
    }
    done(text_of({{"id", to_hex(id)},
                  {"data_bytes", located->shape.data_bytes},
                  {"metadata_bytes", located->shape.metadata_bytes},
                  {"copies_known", located->copies_known},
                  {"copies", copies}}));
  };
  const auto asked =
      cluster->objects().directory.lookup(id, now_ns + directory::kQueryTimeoutNs, answer);
  if (!asked) done(failure(asked.error()));
}

std::string cluster_summary(Cluster& cluster, const DirectTotals& direct, uint64_t now_ns) {
  RemoteObjects& objects = cluster.objects();
  const SameHostCounts same_host = cluster.same_host();
  const PayloadCounts payload = cluster.payload();
  const Replication& replication = objects.replication;
  const directory::Health& health = objects.losses.health().last();
  Json summary = Json(
      {{"node", cluster.self().node},
       {"address", cluster.address()},
       {"bypassed_tunnel", text_or_null(cluster.data_plane().bypassed_tunnel())},
       {"refused_connections", ucx::Gate::refused_connections()},
       {"transport", cluster.transport_text()},
       {"downgrades", json_of(cluster.downgrades(), now_ns)},
       {"directory", cluster.directory_address()},
       {"directory_embedded", cluster.has_directory()},
       {"directory_connected", objects.directory.connected()},
       {"directory_trouble", text_or_null(objects.directory.trouble())},
       {"directories", json_of(objects.directory.replicas())},
       {"has_leader", objects.directory.has_leader()},
       {"admitted", objects.membership.is_admitted()},
       {"has_lease", objects.membership.has_lease()},
       {"stale_reads", objects.membership.allows_stale_reads()},
       {"leader", leader_json(objects.directory)},
       {"leader_trouble", leader_trouble_json(objects.directory)},
       {"leader_figures", json_of(health.figures)},
       {"etcd", json_of(health.etcd)},
       {"store_failing", !health.store_trouble.empty()},
       {"store_trouble", text_or_null(health.store_trouble)},
       {"nodes_absent", health.nodes_absent},
       {"absent_nodes", health.absent_nodes},
       {"missing_objects", health.missing_objects},
       {"lost_objects", health.lost_objects},
       {"losses", objects.losses.health().losses()},
       {"reports_refused", objects.directory.reports_refused()},
       {"failure_domain", text_or_null(replication.failure_domain())},
       {"draining", replication.drainer().status().stage != DrainStatus::Stage::kOff},
       {"drain", json_of(replication.drainer().status())},
       {"replicas", replicas_json(replication)},
       {"pool", pool_json(replication)},
       {"tombstones", objects.membership.tombstones()},
       {"withheld_objects", objects.membership.review().withheld()},
       {"unconfirmed_dropped", objects.membership.review().dropped()},
       {"pulls", objects.driver.pulls().running_pulls()},
       {"wanted_objects", objects.driver.pulls().wanted_objects()},
       {"in_flight_bytes", objects.driver.pulls().in_flight_bytes()},
       {"reads_in_flight", objects.reads_in_flight()},
       {"pulled_bytes", objects.pulled_bytes() + direct.tcp_bytes + direct.verbs_bytes},
       {"traffic", traffic_json(cluster, direct)},
       {"direct", direct_json(cluster, direct, now_ns)},
       {"messages", json_of(cluster.lanes().report())},
       {"hints", hints_json(objects, direct)},
       {"payload", {{"core_bytes", payload.core_bytes}, {"worker_bytes", payload.worker_bytes}}},
       {"same_host",
        {{"neighbours", same_host.neighbours},
         {"readers", same_host.readers},
         {"read_bytes", same_host.read_bytes}}}});
  summary.update(Json::parse(folders_summary(health)));
  return text_of(summary);
}

std::string folders_summary(const directory::Health& health) {
  Json gaps = Json::array();
  for (const directory::Gap& gap : health.gaps) {
    gaps.push_back({{"node", gap.away},
                    {"away", gap.away != directory::kNoNode},
                    {"since", gap.since},
                    {"folders", gap.folder.empty() ? Json() : Json::array({gap.folder})}});
  }
  return text_of({{"gap_count", health.gap_count},
                  {"gaps", gaps},
                  {"nameless_scopes", health.nameless_scopes},
                  {"has_intents", health.has_intents}});
}

namespace {

using PeerJson = nlohmann::ordered_json;

const char* name_of(ucx::ProbeFailure failure) {
  switch (failure) {
    case ucx::ProbeFailure::kNoTcp: return "no_tcp";
    case ucx::ProbeFailure::kNotObjd: return "not_objd";
    case ucx::ProbeFailure::kSilent: return "silent";
    case ucx::ProbeFailure::kNoDataPort: return "no_data_port";
    case ucx::ProbeFailure::kHandshake: return "handshake";
    case ucx::ProbeFailure::kMessages: return "messages";
    case ucx::ProbeFailure::kRead: return "read";
    case ucx::ProbeFailure::kNone: break;
  }
  return "";
}

PeerJson null_if_zero(uint64_t number) { return number == 0 ? PeerJson() : PeerJson(number); }

PeerJson failure_json(const ucx::ProbeResult& tcp) {
  if (!tcp.error) return {};
  const int system_errno = tcp.error->system_errno;
  std::string text = tcp.error->where;
  if (system_errno != 0) text += std::string(": ") + std::strerror(system_errno);
  return {{"kind", name_of(tcp.failure)}, {"errno", system_errno}, {"text", text}};
}

PeerJson rail_json(const RailTest& rail) {
  return {{"port", rail.port},
          {"peer_port", rail.peer_port},
          {"up", rail.is_up},
          {"optional", rail.is_optional},
          {"failure", rail.failure.empty() ? PeerJson() : PeerJson(rail.failure)},
          {"latency_ns", null_if_zero(rail.latency_ns)},
          {"bytes_per_s", null_if_zero(rail.bytes_per_s)}};
}

PeerJson lane_json(const std::optional<LaneTest>& lane) {
  if (!lane) return {};
  return {{"port", lane->port},
          {"latency_ns", null_if_zero(lane->latency_ns)},
          {"failure", text_or_null(lane->failure)}};
}

PeerJson result_json(const std::string& address, const PeerTestResult& result) {
  const ucx::ProbeResult& tcp = result.tcp;
  PeerJson rails = PeerJson::array();
  for (const RailTest& rail : result.rails) rails.push_back(rail_json(rail));
  return {
      {"address", address},
      {"node", tcp.peer ? PeerJson(tcp.peer->node) : PeerJson()},
      {"incarnation", tcp.peer ? PeerJson(incarnation_text(tcp.peer->incarnation)) : PeerJson()},
      {"failure", failure_json(tcp)},
      {"latency_ns", null_if_zero(tcp.latency_ns)},
      {"stream_port", null_if_zero(tcp.stream_port)},
      {"stream_up", tcp.is_stream_up},
      {"bytes_per_s", null_if_zero(tcp.bytes_per_s)},
      {"rails", rails},
      {"message_lane", lane_json(result.lane)},
      {"same_host", result.is_same_host}};
}

// Port names and failures come from the peer and may hold any bytes.
std::string peer_text(const PeerJson& json) {
  return json.dump(-1, ' ', false, PeerJson::error_handler_t::replace);
}

}  // namespace

void report_peer(Cluster* cluster, const std::string& address, const ReportReader& done) {
  if (cluster == nullptr) {
    return done(peer_text({{"error", "this objd is alone: it has no listen address"}}));
  }
  const auto started =
      cluster->peer_tests().start(address, [address, done](const PeerTestResult& result) {
        done(peer_text(result_json(address, result)));
      });
  if (!started) done(peer_text({{"error", started.error().where}}));
}

}  // namespace obj
