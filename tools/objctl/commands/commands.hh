// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/commands.hh -- the commands, by the file that has them.
#pragma once

#include <string>

#include "tools/objctl/cli/command_line.hh"
#include "tools/objctl/io/json_fields.hh"

namespace objctl {

class CommandTable;

// Each adds commands of one file to the table.
void add_put_command(CommandTable& table);
void add_get_command(CommandTable& table);
void add_follow_command(CommandTable& table);
void add_put_many_command(CommandTable& table);
void add_read_ranges_command(CommandTable& table);
void add_ls_command(CommandTable& table);
void add_object_commands(CommandTable& table);
void add_rm_command(CommandTable& table);
void add_status_commands(CommandTable& table);
void add_cluster_commands(CommandTable& table);
void add_lookup_commands(CommandTable& table);
void add_transfer_commands(CommandTable& table);
void add_drain_commands(CommandTable& table);
void add_storage_commands(CommandTable& table);
void add_scope_commands(CommandTable& table);
void add_doctor_command(CommandTable& table);

struct MetricsOptions {
  std::string output;    // empty: standard output
  std::string listen{};  // HOST:PORT; empty: print once
  bool omits_holders = false;
};

struct Scrape {
  Json status;       // the daemon's report
  std::string page;  // its metrics, in Prometheus's text format
};

// Reads them over a new session.
Outcome<Scrape> read_metrics(const MetricsOptions& options, const GlobalOptions& global);

// The text of tools/completion/objctl, put in by the build.
extern const char* const kBashCompletion;

}  // namespace objctl
