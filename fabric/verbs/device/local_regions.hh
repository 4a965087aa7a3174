// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/device/local_regions.hh -- the registrations of one port that come and go while it
// is open.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <mutex>
#include <shared_mutex>
#include <span>

#include "base/result.hh"
#include "fabric/verbs/device/adapter.hh"
#include "fabric/verbs/device/registration.hh"

namespace obj::verbs {

// A protection domain can be freed only without registrations, so the port ends them when it
// closes. Regions and jobs may outlive that.
//
// Threads: any. All calls block.
class LocalRegions : public std::enable_shared_from_this<LocalRegions> {
 public:
  // `domain` must live until close(). The others are as for Registration::create().
  LocalRegions(ibv_pd& domain, int access, uint64_t piece_bytes_max)
      : domain_(&domain), access_(access), piece_bytes_max_(piece_bytes_max) {}

  // As Registration::create(); kDisconnected after close().
  Result<std::unique_ptr<LocalRegion>> add(std::span<std::byte> memory);
  // True: the device can reach none of the regions any more.
  bool close();

 private:
  class Region;
  using Place = std::list<Registration>::iterator;

  void remove(Place place);

  std::shared_mutex domain_mutex_;  // shared while the domain is in use; taken first
  ibv_pd* domain_;                  // null after close()
  const int access_;
  const uint64_t piece_bytes_max_;
  std::mutex list_mutex_;
  std::list<Registration> registrations_;  // guarded by list_mutex_, or by all of domain_mutex_
};

}  // namespace obj::verbs
