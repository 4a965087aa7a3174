// SPDX-License-Identifier: Apache-2.0
// node/status/status_report.hh -- the node's state as JSON, for `objctl status` and obj_status().
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "node/base/buffer_table.hh"
#include "node/base/config.hh"
#include "node/session/session_set.hh"
#include "node/status/auditor.hh"
#include "node/storage/storage_host.hh"
#include "node/wiring/cluster.hh"
#include "node/wiring/dispatcher.hh"
#include "store/host/arena.hh"
#include "store/object_store.hh"

namespace obj {

// Everything the report tells about. All references must outlive the call.
struct StatusSources {
  const NodeConfig& config;
  const Arena& arena;
  const std::string& table_pages;  // as pages_text()
  ObjectStore& store;
  const ControlHeader& control;
  SessionSet& sessions;
  const Dispatcher& service;
  Cluster* cluster;      // null: the node is alone
  StorageHost* storage;  // null: there is none
  uint64_t started_ns;
  const NumaPlan& numa;
  const Lifetimes& lifetimes;
  BufferTotals buffers;
  const std::vector<std::string>& outdated_secrets;  // see SecretCheck
};

// `audit`: null if none was asked for.
// The fields are listed in docs/man/objctl.1.scd.
std::string status_report(const StatusSources& sources, const Auditor::Finding* audit,
                          uint64_t now_ns);

// {"driver": "io_uring", "objects": 7, ..., "directories": [...]}
std::string storage_report(StorageHost& host);

}  // namespace obj
