// SPDX-License-Identifier: Apache-2.0
// fabric/pull/pull_failure.hh -- why an object could not be pulled.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/object_id.hh"
#include "base/result.hh"
#include "fabric/pull/source.hh"

namespace obj {

struct PullFailure {
  Error error{ErrorCode::kNotFound};
  ObjectId object{};                 // the one that was the reason
  std::optional<SourceNode> node{};  // the source it failed at, if it was one
  bool is_damaged = false;           // `node` has a record of it, which is damaged
};

// "stale, at read from node 4 (incarnation 7)". For people, who know the object.
std::string to_text(const PullFailure& failure);

}  // namespace obj
