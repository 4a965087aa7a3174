// SPDX-License-Identifier: Apache-2.0
// tools/objctl/cli/command_table.hh -- the table of commands, and the arguments that they share.
//
// A command is one entry of the table: its help, its arguments, and the function that runs it. The
// entry stands in the file of that function.
#pragma once

#include <CLI/CLI.hpp>
#include <any>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "tools/objctl/cli/command_line.hh"
#include "tools/objctl/io/object_name.hh"

namespace objctl {

// What is wrong with a command's arguments. It is empty if they are right.
using Problem = std::optional<std::string>;
using Objects = std::vector<ObjectName>;
struct NoOptions {};

struct CommandHelp {
  const char* name;
  const char* summary;
  const char* examples;  // lines that begin with two spaces
};

class CommandTable {
 public:
  // The caller declares the arguments to `app`, which stores them into `options` while it parses.
  template <class Options>
  struct Entry {
    CLI::App& app;
    Options& options;
  };

  explicit CommandTable(CLI::App& root) : root_(root) {}

  // `run` carries the command out and prints its result. Before that, `finish` checks the arguments
  // together, and converts those that CLI11 cannot.
  template <class Options>
  Entry<Options> add(const CommandHelp& help,
                     Outcome<int> (*run)(const Options&, const GlobalOptions&),
                     Problem (*finish)(Options&) = nullptr) {
    Command& command = add_command(help);
    Options& options = command.options.emplace<Options>();
    command.finish = [finish, &options] { return finish != nullptr ? finish(options) : Problem(); };
    command.run = [run](const Invocation& given) {
      return run(std::any_cast<const Options&>(given.options), given.global);
    };
    return {*command.app, options};
  }

  // Adds a command whose only arguments are one or more objects.
  void add_for_objects(const CommandHelp& help,
                       Outcome<int> (*run)(const Objects&, const GlobalOptions&));

  // After parsing: puts the command that was given into `invocation`.
  Problem fill_in(Invocation& invocation);

 private:
  struct Command {
    CLI::App* app = nullptr;
    std::any options;
    std::function<Problem()> finish;
    std::function<Outcome<int>(const Invocation&)> run;
  };

  Command& add_command(const CommandHelp& help);

  CLI::App& root_;
  std::deque<Command> commands_;  // CLI11 keeps pointers into them
};

// The argument that names one or more objects. It is required, unless the caller says otherwise.
CLI::Option* add_objects(CLI::App& app, Objects& objects);
// The argument LIST of a batch. `line` describes its lines.
void add_list(CLI::App& app, std::string& list, const std::string& line);
void add_no_progress(CLI::App& app, bool& no_progress);
// An argument whose value may be empty. CLI11's own std::optional takes that for no value.
CLI::Option* add_text(CLI::App& app, const char* name, std::optional<std::string>& text,
                      const char* help);

// CLI11 finds this by argument-dependent lookup. The checks below run first, for their messages: a
// conversion that fails has none.
inline bool lexical_cast(const std::string& text, ObjectName& object) {
  const auto named = object_name_from(text);
  if (named) object = *named;
  return named.has_value();
}

// 32 hex digits or name:NAME.
CLI::Validator is_object_name();
// 1..32 hex digits.
CLI::Validator is_hex();
// 1..OBJ_OWNER_BYTES_MAX bytes.
CLI::Validator is_owner();
// A whole number that is not negative and fits in 64 bits; CLI11 alone lets "-1" wrap around.
CLI::Validator is_count();
// The number of a node, which is not 0 and fits in 32 bits.
CLI::Validator is_node();
// At most OBJ_NAME_BYTES_MAX bytes.
CLI::Validator fits_name();
// Seconds above 0, with or without a fraction, up to 100 years.
CLI::Validator is_duration();
// 1..OBJ_REPLICAS_MAX. For transform(): it removes leading zeros, which CLI11 takes for octal.
CLI::Validator is_replica_count();
CLI::Validator is_version();
// HOST:PORT or [V6]:PORT. With transform() it also removes the blanks around an item of a list.
CLI::Validator is_address();
// Text that is not empty.
CLI::Validator is_not_empty();

}  // namespace objctl
