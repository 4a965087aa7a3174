// SPDX-License-Identifier: Apache-2.0
// client/last_error.hh -- the sentence and the outcome of this thread's last failure.
#pragma once

#include <cstddef>
#include <expected>
#include <memory>

#include <obj/obj.h>

namespace obj::client {

using Status = ::obj_error;

// Records the sentence for obj_last_error() and returns `status`, so that a failure is one line:
// `return fail(OBJ_EINVAL, "obj_put: ...")`. Cuts what is longer than kSentenceBytes.
[[nodiscard, gnu::format(printf, 2, 3)]] Status fail(Status status, const char* format, ...);

// OBJ_EDISCONNECTED.
[[nodiscard]] Status disconnected();

// Never null.
const char* last_error();

// Says whether the failure that was just recorded may have taken effect; fail() says that it has
// not. `entries`, unless null, says so for each of a batch's `count` entries.
void set_outcome_unknown(bool is_unknown, std::unique_ptr<bool[]> entries = {}, size_t count = 0);
bool is_outcome_unknown();
// That of the whole call, if the call has no such entry.
bool is_outcome_unknown(size_t entry);

// A value, or a status whose sentence is recorded already.
template <class T>
using OrStatus = std::expected<T, Status>;

inline constexpr int kSentenceBytes = 1536;  // room for a detail text of the daemon's and a preface

}  // namespace obj::client
