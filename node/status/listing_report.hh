// SPDX-License-Identifier: Apache-2.0
// node/status/listing_report.hh -- answers a client's ListQuery, from this node or the directory.
#pragma once

#include <cstdint>
#include <string>

#include "base/listing.hh"
#include "client/session/stored_page.hh"
#include "directory/client/directory_client.hh"
#include "node/base/node_parts.hh"
#include "node/lookup/cluster_listing.hh"
#include "node/storage/spilled_objects.hh"

namespace obj {

// `done` is called once, now or later. A node lists every object that it has all the while; an
// unnamed one that is spilled meanwhile may be listed twice. A node alone is the whole cluster.
void report_listing(NodeParts& parts, const ListQuery& query, uint64_t now_ns,
                    const ClusterListing::Done& done);

// The bytes of a document of StatusTopic::kStored. `objects`: null if the node has no storage.
// Whatever the query says, it takes a bounded time.
std::string stored_page(const SpilledObjects* objects, const session::StatusQuery& query);

}  // namespace obj
