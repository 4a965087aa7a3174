// SPDX-License-Identifier: Apache-2.0
// node/status/listing_report.hh -- answers a client's ListQuery, from this node or the directory.
#pragma once

#include <cstdint>
#include <string>

#include "base/listing.hh"
#include "client/session/stored_page.hh"
#include "node/network/remote_objects.hh"
#include "node/session/dispatcher.hh"
#include "node/storage/spilled_objects.hh"
#include "store/object_store.hh"

namespace obj {

// All must live until the page is delivered, or `cluster` is destroyed.
struct ListingSources {
  ObjectStore& store;
  const Dispatcher& service;
  const SpilledObjects* spilled;  // null: the node has no storage
  RemoteObjects* cluster;         // null: the node is alone, and is the whole cluster
};

// `done` is called once, now or later. A node lists every object that it has all the while; an
// unnamed one that is spilled meanwhile may be listed twice.
void report_listing(const ListingSources& sources, const ListQuery& query, uint64_t now_ns,
                    const ClusterListing::Done& done);

// The bytes of a document of StatusTopic::kStored. `objects`: null if the node has no storage.
// Whatever the query says, it takes a bounded time.
std::string stored_page(const SpilledObjects* objects, const session::StatusQuery& query);

}  // namespace obj
