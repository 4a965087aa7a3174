// SPDX-License-Identifier: Apache-2.0
// node/replicas/pool_host.hh -- decides which objects of other nodes this node takes, and knows its
// guests. Pure. See docs/internals/replicas.md.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "directory/vacancy.hh"
#include "node/base/node_parts.hh"
#include "store/store_listener.hh"

namespace obj {

// A node that gives cache objects keeps this part of its arena and table free, so that puts need
// not wait for a move. Guests do not count it as free.
inline constexpr uint64_t kPoolHeadroomShare = 16;

// A guest is a primary copy that came by pooling, for as long as it is in memory or the
// fallback file.
//
// Lifetime: `parts` must outlive it.  Threads: the reactor thread.
class PoolHost : private ChangeListener {
 public:
  PoolHost(NodeParts& parts, bool takes_guests) : parts_(parts), takes_guests_(takes_guests) {
    parts_.store.listeners().add(*this);
  }
  PoolHost(const PoolHost&) = delete;
  PoolHost& operator=(const PoolHost&) = delete;
  ~PoolHost() override { parts_.store.listeners().remove(*this); }

  [[nodiscard]] bool takes_guests() const { return takes_guests_; }
  // The node stops, so it takes no guests and no other copies.
  void close() {
    takes_guests_ = false;
    is_closed_ = true;
  }
  [[nodiscard]] bool is_closed() const { return is_closed_; }

  [[nodiscard]] replication::Vacancy vacancy() const {
    return takes_guests_ ? spare_room() : replication::Vacancy{};
  }
  // Whether the guest fits beside so many further bytes and displaces nothing, in any pool mode.
  [[nodiscard]] bool has_free_memory(const replication::Guest& guest, uint64_t beside_bytes) const {
    return is_within_quota(guest, 1) && guest.bytes + beside_bytes <= spare_room().free_bytes;
  }
  // Whether the node should pull the guest.
  [[nodiscard]] replication::Fit fit(const replication::Guest& guest) const;
  // Makes the sealed copy a primary of the guest's age. It returns nothing if the node cannot take
  // the copy any more.
  [[nodiscard]] std::optional<Placement> take(const Placement& copy,
                                              const replication::Guest& guest);

  // Gives a new primary the guest's age, and counts it.
  void welcome(const Placement& copy, const replication::Guest& guest);
  // Counts a primary as a guest.
  void add_guest(const Placement& guest);
  [[nodiscard]] bool is_guest(uint32_t slot) const {
    return slot < is_guest_.size() && is_guest_[slot];
  }
  // A foreign primary has come from another node: as a guest or a replica, by a drain, or as a
  // reader's copy that was promoted.
  void add_foreign(uint32_t slot);
  [[nodiscard]] bool is_foreign(uint32_t slot) const {
    return slot < is_foreign_.size() && is_foreign_[slot];
  }
  [[nodiscard]] const Holding& guests() const { return guests_; }
  [[nodiscard]] uint64_t guest_bytes_in_file() const { return guest_bytes_in_file_; }
  // "node 2", "nodes 2, 5": those that have given guests since there last were none.
  [[nodiscard]] std::string givers_text() const;
  // Since the start.
  [[nodiscard]] const Holding& taken() const { return taken_; }

 private:
  void on_role_changed(const Placement& placement) override;
  void on_gone(const Placement& placement, Departure why) override;
  void on_withheld_removed(ObjectRef ref) override;
  void on_relocated(const Placement& from, const Placement& to) override;
  [[nodiscard]] replication::Vacancy spare_room() const;
  [[nodiscard]] uint64_t bytes_in_file(const Placement& guest) const;
  [[nodiscard]] bool is_within_quota(const replication::Guest& guest, uint64_t bytes) const;

  NodeParts& parts_;
  bool takes_guests_;
  bool is_closed_ = false;
  std::vector<bool> is_guest_;              // by slot
  std::vector<bool> is_foreign_;            // the same; it includes the guests
  std::map<uint32_t, Placement> withheld_;  // by slot: foreign primaries, when last withheld
  Holding guests_;
  std::set<uint32_t> givers_;
  uint64_t guest_bytes_in_file_ = 0;
  Holding taken_;
};

}  // namespace obj
