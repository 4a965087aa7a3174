// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/cli/command_line.hh"

#include <algorithm>
#include <array>
#include <sstream>
#include <string_view>

#include "tools/argument_values.hh"
#include "tools/objctl/cli/command_table.hh"
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/failure.hh"

namespace objctl {
namespace {

constexpr const char* kFooter =
    "Objects are written as 32 hex digits or as name:NAME.\n"
    "Exit codes: 0 done, 1 failed or \"no\", 2 wrong arguments, 3 no objd.\n"
    "\n"
    "Examples:\n"
    "  objctl put model.bin --name model-7\n"
    "  objctl get name:model-7 copy.bin\n"
    "  objctl ls --long --sort size\n"
    "  objctl status\n"
    "\n"
    "`objctl COMMAND --help` tells more, and so does the manual page objctl(1).\n";

std::string version_text() {
  return std::string("objctl " OBJCTL_VERSION ", libobj ") + obj_version() + "\n";
}

void declare_global(CLI::App& app, GlobalOptions& global) {
  app.add_option("--socket", global.socket, "Where objd listens, if not at the usual place")
      ->check(is_not_empty())
      ->type_name("PATH");
  app.add_flag("--json", global.json, "Results and errors as JSON, one object a line");
  app.add_option("--timeout", global.timeout_ms,
                 "How long to wait for room or for objects; -1: for ever")
      ->check(CLI::Range(-1, INT32_MAX).description(""))
      ->type_name("MS");
  app.set_version_flag("--version", version_text(), "Print the version and exit");
  app.require_subcommand(1);
  app.fallthrough();  // the options above may also follow the command
}

std::string given_command(const CLI::App& app) {
  const auto given = app.get_subcommands();
  return given.empty() ? "" : given.front()->get_name();
}

Reply usage_error(const std::string& complaint, const std::string& command, bool as_json) {
  const std::string help = command.empty() ? "objctl --help" : "objctl " + command + " --help";
  const Failure failure{OBJ_EINVAL, "usage", complaint + " (see `" + help + "`)"};
  return {kExitUsage, "", failure_line(failure, as_json)};
}

// What CLI11 says of an unknown command is that a command is missing.
std::string complaint_of(const CLI::ParseError& stop, const CLI::App& app) {
  const std::vector<std::string> unknown = app.remaining();
  if (given_command(app).empty() && !unknown.empty()) {
    return "there is no `" + unknown.front() + "`";
  }
  return stop.what();
}

// What CLI11 ended parsing with: help and version come as exceptions too.
Reply reply_to(const CLI::ParseError& stop, const CLI::App& app, bool as_json) {
  if (stop.get_exit_code() != static_cast<int>(CLI::ExitCodes::Success)) {
    return usage_error(complaint_of(stop, app), given_command(app), as_json);
  }
  std::ostringstream out;
  app.exit(stop, out, out);
  return {kExitOk, out.str(), ""};
}

// CLI11 takes the next argument for the value of `--scope=`. With an unset variable,
// `--scope=$JOB --cache` would then lose its --cache.
std::vector<std::string> with_empty_values(const std::vector<std::string>& arguments) {
  constexpr std::array<std::string_view, 6> kTextOptions = {
      "--after=", "--metadata=", "--name=", "--owner=", "--prefix=", "--scope="};
  std::vector<std::string> split;
  for (const std::string& argument : arguments) {
    split.push_back(argument);
    if (std::ranges::find(kTextOptions, argument) == kTextOptions.end()) continue;
    split.back().pop_back();
    split.emplace_back();
  }
  return split;
}

// The command line admits only bash so far.
Outcome<int> run_completion(const std::string& /*shell*/, const GlobalOptions&) {
  OBJ_DO(print(kBashCompletion));
  return kExitOk;
}

// In the order of the help text.
void add_commands(CommandTable& table) {
  add_put_command(table);
  add_get_command(table);
  add_follow_command(table);
  add_put_many_command(table);
  add_read_ranges_command(table);
  add_ls_command(table);
  add_object_commands(table);
  add_status_commands(table);
  add_cluster_commands(table);
  add_lookup_commands(table);
  add_transfer_commands(table);
  add_drain_commands(table);
  add_storage_commands(table);
  add_scope_commands(table);
  add_doctor_command(table);
  const auto completion = table.add({"completion", "Print the shell's completion script",
                                     "  eval \"$(objctl completion bash)\"\n"},
                                    run_completion);
  completion.app.add_option("SHELL", completion.options, "bash")
      ->required()
      ->transform(obj::choice_argument({"bash"}))
      ->type_name("");
}

}  // namespace

std::expected<Invocation, Reply> parse_command_line(const std::vector<std::string>& arguments) {
  // Known even if the rest cannot be parsed, so that a program's mistake is told to it as JSON.
  const bool as_json = std::ranges::find(arguments, "--json") != arguments.end();
  CLI::App app("Operate the object store of this node", "objctl");
  Invocation invocation;
  declare_global(app, invocation.global);
  CommandTable table(app);
  add_commands(table);
  app.footer(kFooter);  // after the commands, which would inherit it

  std::vector<std::string> reversed = with_empty_values(arguments);
  std::ranges::reverse(reversed);  // as CLI11 wants them
  try {
    app.parse(std::move(reversed));
  } catch (const CLI::ParseError& stop) {
    return std::unexpected(reply_to(stop, app, as_json));
  }
  if (const Problem problem = table.fill_in(invocation)) {
    return std::unexpected(usage_error(*problem, given_command(app), as_json));
  }
  return invocation;
}

int carry_out(const Invocation& invocation) {
  const Outcome<int> outcome = invocation.run(invocation);
  if (!outcome.has_value()) return report(outcome.error(), invocation.global);
  const Outcome<void> printed = finish_printing();
  return printed.has_value() ? outcome.value() : report(printed.error(), invocation.global);
}

int report(const Failure& failure, const GlobalOptions& global) {
  complain(failure_line(failure, global.json));
  return exit_code(failure);
}

}  // namespace objctl
