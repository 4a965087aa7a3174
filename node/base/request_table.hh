// SPDX-License-Identifier: Apache-2.0
// node/base/request_table.hh -- a value for each request that is open, by its session and tag.
// Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "base/check.hh"
#include "base/containers/flat_map.hh"
#include "store/object_ref.hh"

namespace obj {

// Tags are below a session's requests_max, and those of a multi-get mostly follow one another: so
// they are places in an array, which stays in the cache where a hash table does not.
//
// Limits: a session keeps room up to its highest tag until take_session().
template <class Value>
class RequestTable {
 public:
  struct OfSession {
    // REQUIRES: the request has none, and its session checked the tag.
    Value& add(uint32_t tag, Value value) {
      if (tag >= by_tag.size()) by_tag.resize(size_t{tag} + 1);
      OBJ_CHECK(!by_tag[tag]);
      size++;
      return by_tag[tag].emplace(std::move(value));
    }
    void erase(uint32_t tag) {
      by_tag[tag].reset();
      size--;
    }

    std::vector<std::optional<Value>> by_tag;
    size_t size = 0;
  };

  // For many requests of one session. Good until the next call of another method.
  OfSession& of(SessionId session) {
    auto found = sessions_.find(session);
    return found != sessions_.end() ? found.value() : sessions_[session];
  }

  // Null: it has none. Any tag may be asked for. Good until the next add().
  Value* find(SessionId session, uint32_t tag) {
    const auto found = sessions_.find(session);
    if (found == sessions_.end() || tag >= found->second.by_tag.size()) return nullptr;
    std::optional<Value>& place = found.value().by_tag[tag];
    return place ? &*place : nullptr;
  }

  // REQUIRES: it has one.
  void erase(SessionId session, uint32_t tag) { sessions_.at(session).erase(tag); }

  // Removes all of a session, and returns them by ascending tags.
  std::vector<Value> take_session(SessionId session) {
    std::vector<Value> values;
    if (auto taken = extract(sessions_, session)) {
      for (std::optional<Value>& place : taken->by_tag) {
        if (place) values.push_back(std::move(*place));
      }
    }
    return values;
  }

  size_t size(SessionId session) const {
    const auto found = sessions_.find(session);
    return found == sessions_.end() ? 0 : found->second.size;
  }

 private:
  FlatMap<SessionId, OfSession> sessions_;
};

}  // namespace obj
