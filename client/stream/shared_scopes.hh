// SPDX-License-Identifier: Apache-2.0
// client/stream/shared_scopes.hh -- counts the streams of a client that are members of each scope.
#pragma once

#include <mutex>
#include <set>
#include <string>

namespace obj::client {

// A client has one membership in a scope, so only its last stream may close that.
struct SharedScopes {
  std::mutex mutex;  // also held while a scope is closed, so that no open overtakes the close
  std::multiset<std::string> names;
};

}  // namespace obj::client
