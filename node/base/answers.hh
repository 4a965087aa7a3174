// SPDX-License-Identifier: Apache-2.0
// node/base/answers.hh -- seam: how an answer reaches a client.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>

#include "client/session/layout.hh"
#include "store/object_ref.hh"

namespace obj {

// A successful completion that tells where the object is.
inline session::Completion completion_of(uint32_t tag, const Placement& placement) {
  session::Completion completion{};
  completion.tag = tag;
  completion.outcome = session::Outcome::kOk;
  completion.generation = placement.ref.generation;
  completion.slot = placement.ref.slot;
  completion.offset = placement.offset;
  completion.data_bytes = placement.data_bytes;
  completion.metadata_bytes = placement.metadata_bytes;
  return completion;
}

// Implemented by SessionSet and by test fakes.
class Answers {
 public:
  virtual ~Answers() = default;

  // Sends one completion; `detail` is a message for people, or empty. The completion is dropped if
  // the session has ended or is ending.
  virtual void complete(SessionId session, const session::Completion& completion,
                        const std::string& detail) = 0;
  // Makes the completions sent so far visible to clients.
  virtual void flush() {}
  // Pins `ref` in a cell of the session's segment. Call it before the completion that names `ref`.
  virtual void set_pin(SessionId session, uint32_t pin_cell, ObjectRef ref) = 0;
  // Writes into the options block of a request that has not been completed yet.
  virtual void set_results(SessionId /*session*/, uint32_t /*tag*/,
                           std::span<const std::byte> /*results*/) {}

  // "pid 4711 (train.py)", for messages about who holds memory.
  virtual std::string describe(SessionId session) const = 0;
  // 0 if the session is gone.
  virtual int32_t pid(SessionId session) const = 0;
};

}  // namespace obj
