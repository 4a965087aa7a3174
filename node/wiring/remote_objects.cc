// SPDX-License-Identifier: Apache-2.0
#include "node/wiring/remote_objects.hh"

#include <algorithm>
#include <utility>

#include "node/get/get_service.hh"
#include "node/get/prefetcher.hh"

namespace obj {

using directory::CopyState;

namespace {

directory::DirectoryClientOptions with_clock(directory::DirectoryClientOptions options,
                                             VersionClock& clock) {
  options.link.clock = &clock;
  return options;
}

}  // namespace

RemoteObjects::RemoteObjects(NodeParts& parts, MessageTransport& to_directory,
                             MessageTransport& to_nodes, const RemoteOptions& options,
                             uint64_t now_ns)
    : ClusterParts{directory_, listing_, membership_, direct_rules_, links_,     pushes_, uses_,
                   reporter_,  losses_,  hints_,      hint_fetcher_, awaited_,   driver_, locator_,
                   replaced_,  held_,    answers_,    replication_,  write_link_},
      parts_(parts),
      now_ns_(now_ns),
      directory_(to_directory, *this, with_clock(options.directory, parts.store.clock()),
                 options.seed, now_ns),
      membership_(parts, directory_, options.unconfirmed,
                  {.on_welcome =
                       [this] {
                         direct_rules_.on_welcome();
                         locator_.holders().distrust_all();
                         driver_.unconfirmed().drop_all();
                       },
                   .on_admitted = [this] { replication_.on_admitted(); },
                   .on_listed =
                       [this] {
                         locator_.holders().subscribe_all();
                         write_link_.holdership().on_listed();
                         write_link_.flush();
                       },
                   .on_restarting =
                       [this](directory::NodeId node, bool is_restarting) {
                         FailedPaths& paths = driver_.peers().failed_paths();
                         is_restarting ? paths.expect_return(node, now_ns_)
                                       : paths.end_expecting(node);
                       }}),
      links_(to_nodes, directory_, parts.timers,
             [this](const HolderLinks::Nodes& nodes) {
               locator_.holders().on_lost(nodes);
               hint_fetcher_.on_lost(nodes);
               pushes_.on_lost(nodes);
             }),
      pushes_(links_, directory_, parts.timers, now_ns_,
              [this](const ObjectId& id) { return parts_.prefetcher->on_push(id, now_ns_); }),
      uses_(parts, links_),
      restores_(parts, directory_, now_ns_,
                [this](const ObjectId& id, const directory::Located& located) {
                  driver_.locate(id, located, now_ns_);
                }),
      reporter_(parts, directory_,
                [this](const Placement& placement, uint32_t origin) {
                  direct_rules_.on_outside(placement, origin);
                }),
      driver_(parts, directory_, restores_, losses_, uses_,
              WarmUp(options.warm_connections, parts.self, options.seed, now_ns), options.pull,
              options.seed),
      locator_(parts, *this,
               [this](const ObjectId& id, const directory::Located& located) {
                 driver_.locate(id, located, now_ns_);
               }),
      peers_(to_nodes, *this),
      claims_(parts, replaced_),
      records_(parts, &claims_, &replaced_),
      held_(parts.store, parts.pins, parts.leases, records_, parts.arena,
            [this](ObjectRef ref) { driver_.on_unheld(ref); }),
      replication_(parts, *this, options.failure_domain, options.pool, options.seed) {
  membership_.allow_stale_reads(options.allows_stale_reads);
}

LossWatch::Events RemoteObjects::loss_events() {
  return {.on_changed =
              [this](const ObjectId& id) {
                const auto* const located = directory_.known(id);
                driver_.locate(id, located != nullptr ? *located : directory::Located{}, now_ns_);
                // A get that waits for no put has waited for the silent holder.
                if (directory_.subscriptions().is_nowhere(id)) locator_.on_no_copies(id);
              },
          .on_lost = [this](const ObjectId& id,
                            const std::string& why) { return parts_.gets->on_lost(id, why); }};
}

void RemoteObjects::step(uint64_t now_ns) {
  now_ns_ = now_ns;
  directory_.advance(now_ns);
}

void RemoteObjects::keep_house(uint64_t now_ns) {
  membership_.keep_house();
  direct_rules_.keep_house();
  losses_.health().check(replication_.summary().under_replicated, now_ns);
  const Ledger& ledger = parts_.store.ledger();
  directory_.set_load({.used_bytes = ledger.capacity_bytes - ledger.free_bytes,
                       .load = static_cast<uint32_t>(driver_.reads_in_flight())});
}

std::string RemoteObjects::url_of(const ObjectId& id, const directory::Location& location) const {
  const Storage* const storage = parts_.storage;
  if (storage == nullptr) return "";
  if (location.copy.state == CopyState::kShared) {
    return storage->url(place_of(location.copy, location.node.node));
  }
  if (location.node.node != parts_.self.node) return "";
  // One that others reach too is a copy of its own in the directory.
  const SpilledObject* const record = storage->find(id);
  return record != nullptr && !storage->shared_place(*record) ? storage->url(id) : "";
}

}  // namespace obj
