// SPDX-License-Identifier: Apache-2.0
// node/base/done_callback.hh -- how an asynchronous operation reports its end.
#pragma once

#include <functional>
#include <string>

#include "base/result.hh"

namespace obj {

// Called once, and never from inside the call that started the operation. `why` is the message for
// an error.
using DoneCallback = std::function<void(const Result<void>& result, const std::string& why)>;

}  // namespace obj
