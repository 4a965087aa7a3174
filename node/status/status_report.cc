// SPDX-License-Identifier: Apache-2.0
#include "node/status/status_report.hh"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>
#include <span>
#include <unordered_map>
#include <vector>

#include "node/status/cluster_report.hh"
#include "node/status/scope_report.hh"
#include "store/shared/slot.hh"

namespace obj {
namespace {

using Json = nlohmann::ordered_json;

// The names of a few withheld objects. The id stands for an object that has no name.
Json withheld_examples(const StatusSources& sources) {
  constexpr size_t kExamplesMax = 3;
  Json names = Json::array();
  const auto add = [&](const auto& put) {
    if (names.size() == kExamplesMax) return false;
    const std::string& name = put.attributes->name;
    names.push_back(name.empty() ? to_hex(put.id) : name);
    return true;
  };
  for (const Placement& each : sources.store.withheld().list(kExamplesMax)) add(each);
  if (sources.storage == nullptr) return names;
  const SpilledObjects& records = sources.storage->storage().withheld();
  if (records.totals().objects > 0)
    records.walk(0, [&](const SpilledObject& each) { return add(each.copy); });
  return names;
}

Json json_of(const Holding& holding) {
  return {{"objects", holding.objects}, {"bytes", holding.bytes}};
}

// `held`: what the daemon keeps for gets that wait. No owner has pinned that.
Json json_of(const Ledger& ledger, const Holding& held) {
  const Holding pinned{
      ledger.owner_pinned.objects - std::min(held.objects, ledger.owner_pinned.objects),
      ledger.owner_pinned.bytes - std::min(held.bytes, ledger.owner_pinned.bytes)};
  return {{"unsealed", json_of(ledger.unsealed)},
          {"sealed", json_of(ledger.sealed)},
          {"owner_pinned", json_of(pinned)},
          {"kept", json_of(ledger.kept)},
          {"secondary", json_of(ledger.secondary)},
          {"being_spilled", json_of(ledger.being_spilled)},
          {"spilled", json_of(ledger.spilled)},
          {"withdrawn", json_of(ledger.withdrawn)},
          {"withheld", json_of(ledger.withheld)},
          {"reserve", json_of(ledger.reserve)},
          {"reserve_capacity_bytes", ledger.reserve_capacity_bytes},
          {"fallback", json_of(ledger.fallback)},
          {"fallback_capacity_bytes", ledger.fallback_capacity_bytes}};
}

Json arena_json(const StatusSources& sources) {
  return {{"capacity_bytes", sources.store.ledger().capacity_bytes},
          {"free_bytes", sources.store.ledger().free_bytes},
          {"largest_free_bytes", sources.store.room().largest_free_bytes()},
          {"pages", sources.arena.pages_text()},
          {"small_page_bytes", sources.arena.small_page_bytes()},
          {"numa", sources.numa.text},
          {"numa_warning", sources.numa.warning.empty() ? Json() : Json(sources.numa.warning)},
          {"populate_s", sources.arena.populate_seconds()}};
}

Json memory_json(const MemoryGovernor& governor) {
  const MemoryLimit* const limit = governor.limit();
  return {{"limit_bytes", limit != nullptr ? limit->limit_bytes() : 0},
          {"used_bytes", limit != nullptr ? limit->used_bytes() : 0},
          {"evicted_objects", governor.counters().evicted_objects},
          {"refused_puts", governor.counters().refused_puts}};
}

Json table_json(const StatusSources& sources) {
  const Ledger& ledger = sources.store.ledger();
  const ControlHeader& control = sources.control;
  const double segment_bytes = static_cast<double>(control.slots_offset) +
                               static_cast<double>(control.slot_count) * sizeof(Slot);
  return {
      {"objects", ledger.unsealed.objects + ledger.sealed.objects + ledger.withdrawn.objects +
                      ledger.withheld.objects + ledger.reserve.objects + ledger.fallback.objects},
      {"objects_max", control.slot_count},
      {"bytes_per_object", segment_bytes / control.slot_count},
      {"pages", sources.table_pages}};
}

double seconds_between(uint64_t from_ns, uint64_t to_ns) {
  return static_cast<double>(to_ns - std::min(from_ns, to_ns)) / 1e9;
}

Json audit_json(const StatusSources& sources, const Auditor::Finding& finding, uint64_t now_ns) {
  Json counted = json_of(finding.recount, sources.store.held());
  counted["capacity_bytes"] = finding.recount.capacity_bytes;
  counted["free_bytes"] = finding.recount.free_bytes;
  return {{"agrees", finding.agrees},
          {"age_s", seconds_between(finding.at_ns, now_ns)},
          {"recount", counted}};
}

const char* why_text(Blocker::Why why) {
  switch (why) {
    case Blocker::Why::kUnsealed: return "unsealed";
    case Blocker::Why::kViewed: return "viewed";
    case Blocker::Why::kOwnerPinned: return "owner_pinned";
    case Blocker::Why::kWithdrawn: return "withdrawn";
    case Blocker::Why::kPulled: return "pulled";
    case Blocker::Why::kRemote: return "remote";
    case Blocker::Why::kSpilling: return "spilling";
    case Blocker::Why::kRestoring: return "restoring";
    case Blocker::Why::kUnspilled: return "unspilled";
    case Blocker::Why::kKept: return "kept";
    case Blocker::Why::kWithheld: return "withheld";
  }
  return "unknown";
}

Json blockers_json(const StatusSources& sources, std::span<const Blocker> blockers) {
  constexpr size_t kBlockersMax = 64;
  Json list = Json::array();
  for (const Blocker& blocker : blockers.first(std::min(blockers.size(), kBlockersMax))) {
    Json entry{{"why", why_text(blocker.why)}};
    if (blocker.why == Blocker::Why::kOwnerPinned) {
      entry["owner"] = blocker.owner;
    } else if (blocker.why == Blocker::Why::kKept) {
      if (blocker.scope != kNoScope)
        entry["scope"] = sources.service.parts().scope_text(blocker.scope);
    } else if (blocker.session <= kClientSessionMax) {
      entry["session"] = blocker.session;
      if (const Session* const session = sources.sessions.find(blocker.session)) {
        entry["pid"] = session->peer().pid;
        entry["name"] = session->peer().name;
      }
    }
    entry["objects"] = blocker.held.objects;
    entry["bytes"] = blocker.held.bytes;
    list.push_back(std::move(entry));
  }
  return list;
}

Json counters_json(const StatusSources& sources) {
  const ServiceCounters& service = sources.service.parts().counters;
  const StoreCounters& store = sources.store.counters();
  return {{"puts", service.puts},
          {"creates", service.creates},
          {"seals", service.seals},
          {"aborts", service.aborts},
          {"slow_gets", service.slow_gets},
          {"waits", service.waits},
          {"deletes", service.deletes},
          {"evicted_objects", store.evicted.objects},
          {"evicted_bytes", store.evicted.bytes},
          {"dropped_objects", sources.service.gets().evicted_primaries()},
          {"moved_objects", store.moved.objects},
          {"moved_bytes", store.moved.bytes},
          {"pin_scans", store.pin_scans},
          {"sessions_opened", sources.sessions.opened()},
          {"sessions_ended", sources.sessions.ended()},
          {"protocol_errors", sources.sessions.breaches()},
          {"out_of_memory", service.out_of_memory},
          {"prefetches", service.prefetches},
          {"pushes", service.pushes},
          {"remote_failures", service.remote_failures},
          {"spills", service.spills},
          {"restores", service.restores},
          {"restore_failures", service.restore_failures}};
}

Json reads_json(const StatusSources& sources) {
  const ClientReads& clients = sources.sessions.collect_reads();
  const GetCounts& gets = sources.service.gets().counts();
  // In the order of session::Place and session::RangePlace.
  constexpr std::array<const char*, session::kPlaces> kLookupPlaceNames{
      "unknown",       "nowhere",       "creating",       "local_memory",
      "local_storage", "remote_memory", "remote_storage", "shared_storage"};
  constexpr std::array<const char*, session::kRangePlaces> kRangePlaceNames{
      "local_memory", "elsewhere", "nowhere", "unknown"};
  const auto by_place = [](const auto& names, const auto& counts) {
    Json places;
    for (size_t i = 0; i < names.size(); i++) places[names[i]] = counts[i];
    return places;
  };
  return {{"gets",
           {{"local_memory", clients.local_gets + gets.local_memory},
            {"local_storage", gets.local_storage},
            {"elsewhere", gets.elsewhere},
            {"nowhere", gets.nowhere},
            {"unknown", gets.unknown}}},
          {"lookups", by_place(kLookupPlaceNames, clients.lookups)},
          {"ranges", by_place(kRangePlaceNames, clients.ranges)}};
}

Json json_of(const DurationHistogram& histogram) {
  return {{"count", histogram.count()},
          {"sum_s", histogram.sum_s()},
          {"buckets", histogram.cumulative()}};
}

Json get_latency_json(const StatusSources& sources) {
  PullLatency latency;
  if (sources.cluster != nullptr) latency = sources.cluster->objects().driver.latency();
  if (sources.storage != nullptr) {
    latency.restore.add(sources.storage->storage().restorer().counters().latency);
  }
  Json bounds = Json::array();
  for (const uint64_t bound_us : DurationHistogram::kBoundsUs) {
    bounds.push_back(static_cast<double>(bound_us) / 1e6);
  }
  return {{"bounds_s", bounds},
          {"lookup", json_of(latency.lookup)},
          {"queue", json_of(latency.queue)},
          {"transfer", json_of(latency.transfer)},
          {"restore", json_of(latency.restore)}};
}

Json sessions_json(const StatusSources& sources, std::span<const Blocker> blockers,
                   uint64_t now_ns) {
  std::vector<HeldPin> pins;
  sources.sessions.collect_pins(pins);
  std::unordered_map<SessionId, uint64_t> views;
  for (const HeldPin& pin : pins) views[pin.session]++;
  std::unordered_map<SessionId, Holding> unsealed;
  for (const Blocker& blocker : blockers) {
    if (blocker.why == Blocker::Why::kUnsealed) unsealed[blocker.session] = blocker.held;
  }
  Json list = Json::array();
  for (const Session* session : sources.sessions.all()) {
    const Peer& peer = session->peer();
    list.push_back({{"session", session->id()},
                    {"pid", peer.pid},
                    {"uid", peer.uid},
                    {"name", peer.name},
                    {"read_only", peer.read_only},
                    {"views", views[session->id()]},
                    {"in_flight", session->open_operations()},
                    {"waiting", sources.service.gets().calls().requests(session->id()) +
                                    sources.service.gets().watch().size(session->id())},
                    {"unsealed_objects", unsealed[session->id()].objects},
                    {"unsealed_bytes", unsealed[session->id()].bytes},
                    {"age_s", seconds_between(session->opened_ns(), now_ns)}});
  }
  return list;
}

Json config_json(const NodeConfig& config) {
  Json all = Json::object();
  for (const ShownSetting& setting : config.shown) {
    all[setting.key] = {{"value", setting.value}, {"origin", setting.origin}};
  }
  return all;
}

}  // namespace

std::string status_report(const StatusSources& sources, const Auditor::Finding* audit,
                          uint64_t now_ns) {
  const std::vector<Blocker> blockers = sources.store.room().blockers(UINT32_MAX);
  Json report{{"version", OBJD_VERSION},
              {"pid", ::getpid()},
              {"uptime_s", seconds_between(sources.started_ns, now_ns)},
              {"incarnation", incarnation_text(sources.control.incarnation)},
              {"socket", sources.config.socket_path},
              {"workers", sources.config.workers},
              {"arena", arena_json(sources)},
              {"table", table_json(sources)},
              {"memory", memory_json(sources.service.governor())},
              {"ledger", json_of(sources.store.ledger(), sources.store.held())},
              {"blockers", blockers_json(sources, blockers)},
              {"waiting",
               {{"creates", sources.service.parts().admission.waiting()},
                {"gets", sources.service.gets().calls().requests() +
                             sources.service.gets().watch().size()}}},
              {"counters", counters_json(sources)},
              {"reads", reads_json(sources)},
              {"buffers",
               {{"count", sources.buffers.buffers},
                {"bytes", sources.buffers.bytes},
                {"bytes_max", sources.config.registered_bytes_max},
                {"small_page_bytes", sources.buffers.small_page_bytes},
                {"refusals", sources.buffers.refusals},
                {"disk_direct_bytes", sources.buffers.disk_direct_bytes},
                {"rdma_direct_bytes", sources.buffers.direct_bytes},
                {"rdma_staged_bytes", sources.buffers.staged_bytes},
                {"rdma_bypassed_bytes", sources.buffers.bypassed_bytes}}},
              {"scopes", Json::parse(scope_summary(sources.lifetimes))},
              {"get_latency", get_latency_json(sources)},
              {"sessions", sessions_json(sources, blockers, now_ns)},
              {"config", config_json(sources.config)}};
  if (sources.cluster != nullptr) {
    report["cluster"] =
        Json::parse(cluster_summary(*sources.cluster, sources.sessions.direct_reads(), now_ns));
    report["cluster"]["outdated_secrets"] = sources.outdated_secrets;
    report["cluster"]["withheld_examples"] = withheld_examples(sources);
  } else {
    const directory::Health health = sources.service.parts().lifetimes->folders().health();
    report.update(Json::parse(folders_summary(health)));
    if (!health.gaps.empty()) report["gap_since"] = health.gaps.front().since;
  }
  if (sources.storage != nullptr) {
    report["storage"] = Json::parse(storage_report(*sources.storage));
  }
  if (audit != nullptr) report["audit"] = audit_json(sources, *audit, now_ns);
  // Names and paths may hold any bytes; a broken one must not cost the report.
  return report.dump(-1, ' ', false, Json::error_handler_t::replace);
}

namespace {

using Json = nlohmann::ordered_json;

Json json_of(const SpillDirectoryStatus& directory) {
  return {{"path", directory.path},
          {"shared", directory.is_shared},
          {"working", directory.is_working},
          {"failure", directory.failure},
          {"segments", directory.segments},
          {"live_records", directory.ledger.records},
          {"live_bytes", directory.ledger.live_bytes},
          {"dead_bytes", directory.ledger.dead_bytes},
          {"room_bytes", directory.room_bytes},
          {"queued_bytes", directory.queued_bytes},
          {"records_written", directory.counts.records_written},
          {"bytes_written", directory.counts.bytes_written},
          {"records_restored", directory.counts.records_restored},
          {"bytes_restored", directory.counts.bytes_restored},
          {"write_errors", directory.counts.write_errors},
          {"read_errors", directory.counts.read_errors},
          {"damaged_records", directory.counts.damaged_records}};
}

}  // namespace

std::string storage_report(StorageHost& host) {
  const Storage& storage = host.storage();
  const SpillStatus tier = host.tier_status();
  const SpilledTotals& totals = storage.spilled().totals();
  const SpillCounters& spills = storage.spiller().counters();
  const RestoreCounters& restores = storage.restorer().counters();
  Json directories = Json::array();
  for (const SpillDirectoryStatus& directory : tier.directories) {
    directories.push_back(json_of(directory));
  }
  const Json report{{"driver", tier.driver},
                    {"objects", totals.objects},
                    {"bytes", totals.bytes},
                    {"only_in_storage", totals.only_objects},
                    {"spilling", storage.spiller().writes_in_flight()},
                    {"spilling_bytes", storage.spiller().bytes_in_flight()},
                    {"restoring", storage.restorer().wanted()},
                    {"spilled_objects", spills.written.objects},
                    {"spilled_bytes", spills.written.bytes},
                    {"failed_spills", spills.failed_writes},
                    {"restored_objects", restores.read.objects},
                    {"restored_bytes", restores.read.bytes},
                    {"damaged_records", restores.damaged},
                    {"failed_restores", restores.failed_reads},
                    {"evicted_objects", storage.evicted().objects},
                    {"evicted_bytes", storage.evicted().bytes},
                    {"withheld_objects", storage.withheld().totals().objects},
                    {"trouble", storage.spiller().why_stuck()},
                    {"directories", directories}};
  // Paths may hold any bytes.
  return report.dump(-1, ' ', false, Json::error_handler_t::replace);
}

}  // namespace obj
