// SPDX-License-Identifier: Apache-2.0
// tools/job_store.hh -- how objrun tells its programs that their store ends with the job.
#pragma once

namespace objtool {

// The scope of a job that has its own store.
inline constexpr const char* kOwnStoreScope = "job";
// The variable that names the socket of that store.
inline constexpr const char* kOwnSocketVariable = "OBJRUN_SOCKET";

}  // namespace objtool
