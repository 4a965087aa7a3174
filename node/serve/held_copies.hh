// SPDX-License-Identifier: Apache-2.0
// node/serve/held_copies.hh -- what other nodes may read of this one's memory, and holds
// meanwhile.
#pragma once

#include <cstddef>
#include <functional>
#include <span>

#include "directory/client/directory_client.hh"
#include "directory/topic.hh"
#include "fabric/read_source.hh"
#include "node/base/daemon_pins.hh"
#include "node/base/read_leases.hh"
#include "store/object_store.hh"
#include "store/shared/table_view.hh"

namespace obj {

// Lifetime: everything passed to the constructor must outlive it.
// Threads:  the reactor thread.
class HeldCopies : public ReadSource {
 public:
  // `on_unheld`: nobody holds this copy any more.
  HeldCopies(ObjectStore& store, DaemonPins& pins, ReadLeases& leases, RecordSource& records,
             std::span<const std::byte> arena, std::function<void(ObjectRef)> on_unheld)
      : store_(store),
        pins_(pins),
        leases_(leases),
        records_(records),
        arena_(arena),
        on_unheld_(std::move(on_unheld)) {}

  Result<Held> hold(const RemoteCopy& copy) override;
  void let_go(uint32_t slot, uint64_t generation) override;
  void lease(uint32_t slot, uint64_t generation) override { leases_.add({slot, generation}); }
  Result<SlotSighting> look(const RemoteCopy& copy) override;
  bool is_kept(uint32_t slot, uint64_t generation) override {
    return leases_.is_kept({slot, generation});
  }
  RecordSource* records() override { return &records_; }
  void on_used(uint32_t slot, uint64_t generation) override {
    store_.uses().refresh({slot, generation});
  }
  void on_sent(uint64_t size_bytes) override { sent_bytes_ += size_bytes; }

  // Over UCX. Reads through shared memory or verbs do not involve this process.
  uint64_t sent_bytes() const { return sent_bytes_; }

 private:
  // What is longer comes in several reads, with moments between them in which nobody holds it.
  static constexpr uint64_t kOneReadBytes = 1 << 20;

  ObjectStore& store_;
  const TableView table_ = TableView::over(store_.table().segment()).value();
  DaemonPins& pins_;
  ReadLeases& leases_;
  RecordSource& records_;
  std::span<const std::byte> arena_;
  std::function<void(ObjectRef)> on_unheld_;
  uint64_t sent_bytes_ = 0;
};

// Tells a directory that asks how much of an object is here.
// The directory uses that to repair a broadcast (docs/internals/reads.md).
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class ProgressResponder : private directory::TopicListener {
 public:
  ProgressResponder(const ObjectStore& store, directory::DirectoryClient& directory)
      : store_(store), directory_(directory) {
    directory_.listen(directory::Topic::kProgress, *this);
  }

 private:
  bool on_topic_message(size_t asker, std::span<const std::byte> message) override {
    auto polls = decode_batch<directory::wire::ProgressMessage>(message);
    if (!polls) return false;
    for (directory::wire::ProgressMessage& poll : *polls) {
      for (auto& [id, ready_bytes] : std::get<directory::wire::ProgressPoll>(poll).entries) {
        const auto local = store_.look_up(id);
        ready_bytes = local ? local->ready_bytes : 0;
      }
      directory_.send(asker, directory::Topic::kProgress, encode_message(poll).bytes());
    }
    return true;
  }

  const ObjectStore& store_;
  directory::DirectoryClient& directory_;
};

}  // namespace obj
