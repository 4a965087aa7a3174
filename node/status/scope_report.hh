// SPDX-License-Identifier: Apache-2.0
// node/status/scope_report.hh -- the cluster's scopes as JSON text, for `objctl scopes`.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "node/scope/lifetimes.hh"

namespace obj {

// Calls `done` once, later. The fields are listed in docs/man/objctl.1.scd.
void report_scopes(Lifetimes& lifetimes, uint64_t now_ns,
                   const std::function<void(const std::string& text)>& done);

// Calls `done` once, with the answer to StatusTopic::kScopeLife.
void report_life(Lifetimes& lifetimes, const session::StatusQuery& query, uint64_t now_ns,
                 const std::function<void(const std::string& text)>& done);

// The part "scopes" of the status report.
std::string scope_summary(const Lifetimes& lifetimes);

}  // namespace obj
