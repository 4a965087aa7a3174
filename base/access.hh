// SPDX-License-Identifier: Apache-2.0
// base/access.hh -- the rule for what a client may change. See docs/internals/writes.md.
#pragma once

#include <cstdint>
#include <optional>
#include <tuple>

namespace obj {

// A numeric Unix user id, which must mean the same person on all nodes.
using UserId = uint32_t;
inline constexpr UserId kNoUser = UINT32_MAX;

// The settings `access` and `admin_group`, and the user that the daemon runs as.
struct AccessPolicy {
  bool is_for_owners = false;
  UserId daemon_user = kNoUser;
  std::optional<uint32_t> admin_group{};
};

// What one client may do. The default is the daemon itself, which may do everything.
class Access {
 public:
  constexpr Access() = default;
  constexpr Access(const AccessPolicy& policy, UserId user, bool is_in_admin_group = false)
      : user_(user),
        is_checked_(policy.is_for_owners),
        is_limited_(is_checked_ && user != 0 && user != policy.daemon_user && !is_in_admin_group),
        owns_plain_puts_(is_checked_ || user != policy.daemon_user) {}

  // Whether the client may delete, replace or unpin this owner's objects, and change or end that
  // owner's scopes.
  [[nodiscard]] constexpr bool may_change(UserId owner) const {
    return !is_limited_ || owner == kNoUser || owner == user_;
  }
  // Whether the client may drain, forget or restart a node.
  [[nodiscard]] constexpr bool may_administer() const { return !is_limited_; }

  // The owner of what the client makes.
  [[nodiscard]] constexpr UserId user() const { return user_; }
  // False: a put without options records no owner, and so needs no attributes.
  [[nodiscard]] constexpr bool owns_plain_puts() const { return owns_plain_puts_; }
  // The node has access = owner.
  [[nodiscard]] constexpr bool is_checked() const { return is_checked_; }

  // What the leader needs for may_change().
  static auto fields(auto& m) { return std::tie(m.user_, m.is_limited_); }

 private:
  UserId user_ = kNoUser;
  bool is_checked_ = false;
  bool is_limited_ = false;
  bool owns_plain_puts_ = false;
};

}  // namespace obj
