// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/device/local_regions.hh"

#include <cerrno>
#include <utility>

namespace obj::verbs {

class LocalRegions::Region final : public LocalRegion {
 public:
  Region(std::shared_ptr<LocalRegions> owner, Place place)
      : LocalRegion(place->local_layout()), owner_(std::move(owner)), place_(place) {}
  Region(const Region&) = delete;
  Region& operator=(const Region&) = delete;
  ~Region() override { owner_->remove(place_); }

 private:
  const std::shared_ptr<LocalRegions> owner_;
  const Place place_;
};

Result<std::unique_ptr<LocalRegion>> LocalRegions::add(std::span<std::byte> memory) {
  const std::shared_lock is_open(domain_mutex_);
  if (domain_ == nullptr) {
    return std::unexpected(Error{ErrorCode::kDisconnected, ENODEV, "verbs: the port is closed"});
  }
  OBJ_TRY(Registration registration,
          Registration::create(*domain_, memory, access_, piece_bytes_max_));
  const std::lock_guard lock(list_mutex_);
  registrations_.push_front(std::move(registration));
  return std::unique_ptr<LocalRegion>(new Region(shared_from_this(), registrations_.begin()));
}

void LocalRegions::remove(Place place) {
  const std::shared_lock is_open(domain_mutex_);
  std::list<Registration> removed;  // destroyed without the list's lock
  const std::lock_guard lock(list_mutex_);
  removed.splice(removed.end(), registrations_, place);
}

bool LocalRegions::close() {
  const std::unique_lock lock(domain_mutex_);
  domain_ = nullptr;
  bool is_all = true;
  for (Registration& registration : registrations_) is_all &= registration.deregister();
  return is_all;
}

}  // namespace obj::verbs
