// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/put.hh -- what `objctl put` and `objctl put-many` share.
#pragma once

#include <cstdint>
#include <string>

#include "tools/objctl/cli/invocation.hh"
#include "tools/objctl/io/session.hh"

namespace objctl {

Outcome<std::string> metadata_of(const PutOptions& options);

// No object can be larger than the arena; if objd does not say how large that is, half of memory.
uint64_t size_bytes_max(const Session& session);

int32_t default_timeout_ms(const PutOptions& options, uint64_t size_bytes);

// It borrows the text of `options`.
obj_put_options library_options(const PutOptions& options);

}  // namespace objctl
