// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/pages/metrics_page.hh"

#include <map>
#include <span>

#include "tools/objctl/pages/exposition.hh"
#include "tools/objctl/pages/metric_catalogue.hh"

namespace objctl {
namespace {

// As it is, not made printable: what differs must stay different.
std::string label_of(const Json& value) {
  if (value.is_string()) return value.get<std::string>();
  return value.is_null() ? "" : value.dump();
}

uint64_t sum_of(const Json& list, const char* key) {
  uint64_t sum = 0;
  for (const Json& element : list) sum += as_count(field(element, key)).value_or(0);
  return sum;
}

void add_one(Exposition& page, const char* name, const char* help, const Json& value,
             const Exposition::Labels& labels = {}) {
  page.begin(name, help);
  page.sample(labels, value);
}

void add_up(Exposition& page, bool is_up) {
  add_one(page, "objd_up", "1 if objd answered, else 0.", is_up);
}

void add_fields(Exposition& page, const Json& part, std::span<const FieldMetric> metrics) {
  for (const auto& [key, name, help] : metrics) add_one(page, name, help, field(part, key));
}

// Of the cluster's directories, or those for storage; `name_key`: what tells them apart.
void add_directories(Exposition& page, const Json& directories, const char* name_key,
                     std::span<const FieldMetric> metrics) {
  if (!directories.is_array()) return;
  for (const auto& [key, name, help] : metrics) {
    page.begin(name, help);
    // Paths that differ only in bytes that are not UTF-8 are equal in JSON, and Prometheus takes no
    // two series with equal labels.
    std::map<std::string, unsigned> uses;
    for (const Json& directory : directories) {
      std::string label = label_of(field(directory, name_key));
      if (const unsigned use = ++uses[label]; use > 1) label += " #" + std::to_string(use);
      page.sample({{"directory", label}}, field(directory, key));
    }
  }
}

void add_ledger(Exposition& page, const Json& ledger) {
  static constexpr std::array<FieldMetric, 2> kHeld = {{
      {"bytes", "objd_ledger_bytes", "What objects use, by account; each object is in one."},
      {"objects", "objd_ledger_objects", "Objects, by account."},
  }};
  for (const auto& [key, name, help] : kHeld) {
    page.begin(name, help);
    for (const char* const account : kLedgerAccounts) {
      page.sample({{"account", account}}, field(ledger, account, key));
    }
  }
  for (const auto& [part, metrics] : kSealedPartMetrics) {
    add_fields(page, field(ledger, part), metrics);
  }
  add_fields(page, ledger, kLedgerMetrics);
}

// By reason only: processes come and go, and each would leave a series behind.
void add_blockers(Exposition& page, const Json& blockers) {
  static constexpr std::array<FieldMetric, 2> kHeld = {{
      {"bytes", "objd_blockers_bytes",
       "Memory that cannot be evicted, by reason; what several hold counts for each."},
      {"objects", "objd_blockers_objects", "Objects that cannot be evicted, likewise."},
  }};
  if (!blockers.is_array()) return;
  for (const auto& [key, name, help] : kHeld) {
    std::map<std::string, uint64_t> held;
    for (const Json& blocker : blockers) {
      held[label_of(field(blocker, "why"))] += as_count(field(blocker, key)).value_or(0);
    }
    page.begin(name, help);
    for (const auto& [why, sum] : held) page.sample({{"why", why}}, sum);
  }
}

void add_sessions(Exposition& page, const Json& sessions) {
  if (!sessions.is_array()) return;
  add_one(page, "objd_sessions", "Clients that are connected.", sessions.size());
  add_one(page, "objd_sessions_views", "Views that they hold.", sum_of(sessions, "views"));
  add_one(page, "objd_sessions_in_flight", "Their operations that are under way.",
          sum_of(sessions, "in_flight"));
}

void add_reads(Exposition& page, const Json& reads) {
  for (const auto& [key, name, help] : kReadMetrics) {
    page.begin(name, help);
    for (const auto& place : field(reads, key).items()) {
      page.sample({{"place", place.key()}}, place.value());
    }
  }
}

void add_get_latency(Exposition& page, const Json& status) {
  const Json& latency = field(status, kGetLatencyMetric.key);
  page.begin_histogram(kGetLatencyMetric.name, kGetLatencyMetric.help);
  for (const char* const phase : kGetPhases) {
    page.histogram({{"phase", phase}}, field(latency, "bounds_s"), field(latency, phase, "buckets"),
                   field(latency, phase, "count"), field(latency, phase, "sum_s"));
  }
}

void add_traffic(Exposition& page, const Json& traffic, bool omits_holders) {
  if (!traffic.is_object()) return;
  for (const auto& [key, name, help] : kTrafficMetrics) {
    page.begin(name, help);
    for (const auto& transport : traffic.items()) {
      page.sample({{"transport", transport.key()}}, field(transport.value(), key));
    }
  }
  if (omits_holders) return;
  page.begin(kReceivedFromMetric.name, kReceivedFromMetric.help);
  for (const auto& transport : traffic.items()) {
    for (const auto& holder : field(transport.value(), kReceivedFromMetric.key).items()) {
      page.sample({{"transport", transport.key()}, {"holder", holder.key()}}, holder.value());
    }
  }
}

void add_messages(Exposition& page, const Json& messages) {
  if (!messages.is_object()) return;
  add_fields(page, messages, kMessageMetrics);
  for (const auto& [metric, label] : {std::pair(kSentMessagesMetric, "transport"),
                                      std::pair(kMessageFallbacksMetric, "reason")}) {
    page.begin(metric.name, metric.help);
    for (const auto& each : field(messages, metric.key).items())
      page.sample({{label, each.key()}}, each.value());
  }
}

void add_cluster(Exposition& page, const Json& cluster, bool omits_holders) {
  if (!cluster.is_object()) return;
  add_one(page, "objd_cluster_info", "This node's number, and where others reach it.", 1,
          {{"node", label_of(field(cluster, "node"))},
           {"address", label_of(field(cluster, "address"))}});
  add_fields(page, cluster, kClusterMetrics);
  add_fields(page, cluster, kHealthMetrics);
  add_fields(page, field(cluster, "leader_figures"), kLeaderMetrics);
  add_fields(page, field(cluster, "etcd"), kEtcdMetrics);
  add_one(page, "objd_cluster_leader_epoch", "Grows with each change of leader.",
          field(cluster, "leader", "epoch"));
  static constexpr std::array<FieldMetric, 2> kStates = {{
      {"connected", "objd_cluster_directories_connected", "1 if that directory is connected."},
      {"asked", "objd_cluster_directories_asked", "1 if it is the one that this node asks."},
  }};
  add_directories(page, field(cluster, "directories"), "address", kStates);
  add_fields(page, field(cluster, "replicas"), kReplicaMetrics);
  add_fields(page, field(cluster, "pool"), kPoolMetrics);
  add_fields(page, field(cluster, "downgrades"), kDowngradeMetrics);
  add_fields(page, field(cluster, "payload"), kPayloadMetrics);
  add_fields(page, field(cluster, "direct"), kDirectMetrics);
  add_messages(page, field(cluster, "messages"));
  add_fields(page, field(cluster, "hints"), kHintMetrics);
  add_fields(page, field(cluster, "same_host"), kSameHostMetrics);
  add_traffic(page, field(cluster, "traffic"), omits_holders);
}

// `figures` has the leader's counts.
void add_nodes(Exposition& page, const Json& figures) {
  if (!figures.is_object()) return;
  const std::map<std::string, uint64_t> counts = {
      {"alive", as_count(field(figures, "nodes_alive")).value_or(0)},
      {"dead", as_count(field(figures, "nodes_dead")).value_or(0)},
      {"unknown", 0}};
  page.begin("objd_cluster_nodes", "Nodes that the directory knows, by status.");
  for (const auto& [status, count] : counts) page.sample({{"status", status}}, count);
}

void add_storage(Exposition& page, const Json& storage) {
  if (!storage.is_object()) return;
  const Json& trouble = field(storage, "trouble");
  if (trouble.is_string()) {
    add_one(page, "objd_storage_trouble", "1 if nothing can be written now, else 0.",
            trouble != "");
  }
  add_fields(page, storage, kStorageMetrics);
  add_directories(page, field(storage, "directories"), "path", kDirectoryMetrics);
}

}  // namespace

std::string metrics_page(const Json& status, bool omits_holders) {
  Exposition page;
  add_up(page, true);
  add_one(page, "objd_build_info", "The version of objd.", 1,
          {{"version", label_of(field(status, "version"))}});
  add_fields(page, status, kDaemonMetrics);
  add_fields(page, field(status, "arena"), kArenaMetrics);
  add_fields(page, field(status, "table"), kTableMetrics);
  add_fields(page, field(status, "memory"), kMemoryMetrics);
  add_ledger(page, field(status, "ledger"));
  add_blockers(page, field(status, "blockers"));
  add_fields(page, field(status, "waiting"), kWaitingMetrics);
  add_fields(page, field(status, "counters"), kCounterMetrics);
  add_reads(page, field(status, "reads"));
  add_fields(page, field(status, "buffers"), kBufferMetrics);
  add_fields(page, field(status, "scopes"), kScopeMetrics);
  add_get_latency(page, status);
  add_sessions(page, field(status, "sessions"));
  add_cluster(page, field(status, "cluster"), omits_holders);
  add_nodes(page, field(status, "cluster", "leader_figures"));
  add_storage(page, field(status, "storage"));
  return page.text();
}

std::string metrics_page_of_silence() {
  Exposition page;
  add_up(page, false);
  return page.text();
}

}  // namespace objctl
