// SPDX-License-Identifier: Apache-2.0
// tools/objctl/pages/status_page.hh -- the JSON of obj_status() as a page for people. Pure.
//
// What the JSON lacks the page leaves out; see json_fields.hh. All text of it is made printable.
#pragma once

#include <cstddef>
#include <string>

#include "tools/objctl/io/json_fields.hh"

namespace objctl {

// The whole page: daemon, arena, ledger, table, cluster, blockers, counters, sessions, options,
// audit.
std::string status_page(const Json& status);

// The parts that `top` shows too; each is empty or ends in a newline.
std::string daemon_line(const Json& status);
std::string arena_lines(const Json& status, size_t bar_cells);
std::string table_line(const Json& status);

// What the recount of an audit found. Empty if none was made.
std::string audit_lines(const Json& status);
// True also if no audit was made.
bool audit_agrees(const Json& status);

// The tables of the page. Each is empty where the report has nothing for it, or ends in a newline.
std::string ledger_lines(const Json& status);
std::string blocker_lines(const Json& status);
std::string session_lines(const Json& status);
std::string counter_lines(const Json& status);
std::string option_lines(const Json& status);

// One cell: grouped digits or a size; "-" for what is no such number.
std::string count_cell(const Json& value);
std::string size_cell(const Json& value);

// One frame of `top`. Rates come from the counters of two reports `elapsed_s` apart. `before` null:
// no rates yet, and a restart of objd in between (another incarnation, or counters that fell) gives
// none either.
std::string top_page(const Json& now, const Json& before, double elapsed_s, size_t columns);

}  // namespace objctl
