// SPDX-License-Identifier: Apache-2.0
// tests/node/storage_parts.hh -- the parts of a node that has storage and no clients.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <utility>

#include "node/base/node_parts.hh"

namespace obj {

struct StorageParts : NodeParts {
  StorageParts(ObjectStore& objects, Admission& room, std::span<std::byte> memory,
               TimerQueue& queue, Workers& threads, RestoreListener& listener,
               std::function<uint32_t(const Placement&)> origin_of,
               const FallbackFile* file = nullptr)
      : NodeParts(objects, room, no_clients(), memory, queue, threads) {
    restore_listener = &listener;
    fallback = file;
    puts.set_origin_of(std::move(origin_of));
  }

 private:
  static Answers& no_clients() {
    static struct : Answers {
      void complete(SessionId, const session::Completion&, const std::string&) override {}
      void set_pin(SessionId, uint32_t, ObjectRef) override {}
      std::string describe(SessionId) const override { return {}; }
      int32_t pid(SessionId) const override { return 0; }
    } nobody;
    return nobody;
  }
};

}  // namespace obj
