// SPDX-License-Identifier: Apache-2.0
// tests/sim/hot_restart.hh -- `objctl restart` of a whole node.
//
// It takes the steps of node/node.cc in their order. The daemon waits between them, and here the
// simulator calls advance() after each of its own steps, so that other faults can meet them.
#pragma once

#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "node/restart/handover.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim {

// The manifest is written and read by the code of node/restart/. It has no sessions, because the
// simulator's clients have no segments. Their scopes are carried over here instead.
class HotRestart {
 public:
  enum class Event : uint8_t {
    kNone,
    kRefused,    // the node goes on as it was
    kSettled,    // cancel the open requests
    kClosed,     // call hand_over()
    kTakenOver,  // repeat the requests
  };

  // `is_busy`: a request is open that cannot be repeated.
  Event advance(WholeNode& node, bool is_busy, uint64_t now_ns) {
    constexpr uint64_t kEchoNsMax = 250'000'000;
    if (until_ns_ == 0) until_ns_ = now_ns + kPatienceNs;
    const bool is_late = now_ns >= until_ns_;
    const auto enter = [&](Stage stage, uint64_t patience_ns = kPatienceNs) {
      stage_ = stage;
      until_ns_ = now_ns + patience_ns;
    };
    Membership& membership = node.objects.membership;
    if (stage_ == Stage::kSettling) {
      if (node.service.parts().is_draining() || (is_busy && is_late)) return Event::kRefused;
      if (is_busy) return Event::kNone;
      node.serves_clients = false;
      membership.announce_restart();
      enter(Stage::kAnnouncing, kEchoNsMax);
      return Event::kSettled;
    }
    if (stage_ == Stage::kAnnouncing && (is_late || !membership.is_announcing())) {
      node.objects.replication.stop();
      node.objects.stop(now_ns);
      enter(Stage::kEndingTransfers);
    } else if (stage_ == Stage::kEndingTransfers && (is_late || !has_transfers(node))) {
      membership.prepare_handover();
      enter(Stage::kSyncing);  // the fake journal does so in the next step
    } else if (stage_ == Stage::kSyncing) {
      enter(Stage::kJoining);
      return Event::kClosed;
    } else if (stage_ == Stage::kJoining && (is_late || has_heard_of_deletes(node))) {
      node.serves_clients = true;
      return Event::kTakenOver;
    }
    return Event::kNone;
  }

  static void hand_over(WholeCluster& cluster, uint32_t number, WholeNodeOptions options) {
    WholeNode& old = cluster.node(number);
    const std::unique_ptr<Inheritance> inheritance = save(old, cluster.now_ns());
    const std::vector<std::byte> arena(old.arena().begin(), old.arena().end());
    const auto members = old.service.scope_members().members();
    const auto ended = old.service.scope_members().ended();
    options.adopt = [&](ObjectTable& table, NodeCore& core, std::span<std::byte> memory,
                        Storage* storage) {
      std::ranges::copy(arena, memory.begin());
      const auto adopted = Parts(table, core).handover.adopt_node(*inheritance, storage, false);
      EXPECT_TRUE(adopted) << adopted.error();
      for (const auto& [scope, sessions] : members) {
        for (const SessionId session : sessions) core.service().scope_members().add(session, scope);
      }
      for (const auto& [session, scope] : ended) {
        core.service().scope_members().add_ended(session, scope);
      }
    };
    WholeNode& successor = cluster.start_node(number, options);
    adopt_guests(successor.objects.replication.host(), successor.store, *inheritance);
    adopt_membership(successor.parts(), *inheritance);
    successor.serves_clients = false;
  }

 private:
  static constexpr uint64_t kPatienceNs = 3'000'000'000;

  enum class Stage : uint8_t { kSettling, kAnnouncing, kEndingTransfers, kSyncing, kJoining };

  struct Parts {
    Parts(ObjectTable& table, NodeCore& core)
        : sessions(table.header()),
          buffers(core.buffers(), reactor, workers, 0),
          handover{table, core, sessions, lines, buffers, access} {}

    Reactor reactor = Reactor::create(0).value();
    FakeWorkers workers{1};
    SessionSet sessions;
    Handover::Lines lines;
    BufferService buffers;
    AccessPolicy access;
    Handover handover;
  };

  static bool has_transfers(WholeNode& node) {
    return node.objects.reads_in_flight() + node.ranges.remote_reads_in_flight() > 0;
  }
  static bool has_heard_of_deletes(WholeNode& node) {
    directory::DirectoryClient& directory = node.objects.directory;
    Membership& membership = node.objects.membership;
    return (!directory.connected() && directory.trouble()) ||
           (membership.is_up_to_date() && !membership.review().is_starting());
  }

  static std::unique_ptr<Inheritance> save(WholeNode& node, uint64_t now_ns) {
    ManifestFile out;
    node.store.mover().advance();
    save_guests(node.objects.replication.host(), node.store, out);
    save_membership(node.parts(), out);
    while (node.tier && node.tier->complete(SIZE_MAX) > 0) {  // as a tier does before it closes
    }
    const SavedStore store = Parts(node.table(), node.core()).handover.save_node(out);
    out.add(manifest::Daemon{.clock = node.store.clock().now(),
                             .saved_ns = now_ns,
                             .arena = {.size_bytes = node.arena().size()},
                             .slot_count = node.table().slot_count(),
                             .store = store});
    out.finish();
    const int manifest_fd = ::dup(out.file().get());
    ::setenv(kHandoverVariable, std::to_string(manifest_fd).c_str(), 1);
    std::unique_ptr<Inheritance> inheritance = Inheritance::receive({&manifest_fd, 1});
    const auto opened = inheritance->open();
    EXPECT_TRUE(opened) << opened.error();
    return inheritance;
  }

  Stage stage_ = Stage::kSettling;
  uint64_t until_ns_ = 0;
};

}  // namespace obj::sim
