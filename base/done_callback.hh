// SPDX-License-Identifier: Apache-2.0
// base/done_callback.hh -- how an asynchronous operation reports its end.
#pragma once

#include <functional>
#include <string>

#include "base/attributes.hh"
#include "base/result.hh"

namespace obj {

// Called once, and never from inside the call that started the operation. `why` is the message for
// an error.
using DoneCallback = std::function<void(const Result<void>& result, const std::string& why)>;

// The error with which the leader refuses to change an object of that owner.
inline Error refusal_for(UserId owner) {
  return {ErrorCode::kNotOwner, static_cast<int>(owner), "access"};
}
inline UserId owner_in_refusal(const Error& error) {
  return static_cast<UserId>(error.system_errno);
}

}  // namespace obj
