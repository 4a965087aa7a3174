// SPDX-License-Identifier: Apache-2.0
// node/base/all_readers.hh -- everybody whose pins keep objects in memory, as the store asks for
// them.
#pragma once

#include <cstdint>
#include <vector>

#include "node/base/daemon_pins.hh"
#include "node/serve/read_leases.hh"
#include "store/readers.hh"

namespace obj {

// The clients, the daemon itself, and other nodes that read.
class AllReaders : public Readers {
 public:
  // All must outlive it.
  AllReaders(Readers& clients, const DaemonPins& daemon, const DaemonPins& spills,
             const ReadLeases& leases)
      : clients_(clients), daemon_(daemon), spills_(spills), leases_(leases) {}

  void collect_pins(std::vector<HeldPin>& pins) override {
    clients_.collect_pins(pins);
    daemon_.collect(pins);
    spills_.collect(pins);
  }
  void collect_touches(std::vector<uint32_t>& slots) override { clients_.collect_touches(slots); }
  void collect_leases(std::vector<uint64_t>& words) override { leases_.collect(words); }
  void want_releases(bool wanted) override { clients_.want_releases(wanted); }

 private:
  Readers& clients_;
  const DaemonPins& daemon_;
  const DaemonPins& spills_;
  const ReadLeases& leases_;
};

}  // namespace obj
