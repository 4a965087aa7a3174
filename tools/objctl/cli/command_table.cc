// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/cli/command_table.hh"

#include <algorithm>
#include <cctype>
#include <charconv>
#include <cstdint>
#include <optional>
#include <utility>

#include "base/host_port.hh"
#include "base/parse.hh"

namespace objctl {
namespace {

// A check whose complaint is "`TEXT` IS_NOT"; `accepts` decides. CLI11 takes an empty string for
// yes.
CLI::Validator check_that(bool (*accepts)(const std::string&), const char* complaint) {
  return CLI::Validator(
      [accepts, complaint](std::string& text) {
        return accepts(text) ? std::string() : "`" + text + "` " + complaint;
      },
      "");
}

// The number that `text` is, if it is digits and nothing else.
template <class Number>
std::optional<Number> whole_number(const std::string& text) {
  Number number = 0;
  const char* const end = text.data() + text.size();
  const auto [rest, error] = std::from_chars(text.data(), end, number);
  if (error != std::errc{} || rest != end) return std::nullopt;
  return number;
}

bool is_all_hex(const std::string& text) {
  return std::ranges::all_of(text, [](unsigned char byte) { return std::isxdigit(byte) != 0; });
}

}  // namespace

CommandTable::Command& CommandTable::add_command(const CommandHelp& help) {
  Command& command = commands_.emplace_back();
  command.app = root_.add_subcommand(help.name, help.summary);
  command.app->footer(
      std::string("Also --socket, --json and --timeout: see `objctl --help`.\n\nExamples:\n") +
      help.examples);
  return command;
}

void CommandTable::add_for_objects(const CommandHelp& help,
                                   Outcome<int> (*run)(const Objects&, const GlobalOptions&)) {
  const Entry<Objects> entry = add(help, run);
  add_objects(entry.app, entry.options);
}

Problem CommandTable::fill_in(Invocation& invocation) {
  for (Command& command : commands_) {
    if (!command.app->parsed()) continue;
    if (Problem problem = command.finish()) return problem;
    invocation.options = std::move(command.options);
    invocation.run = command.run;
  }
  return {};
}

CLI::Option* add_objects(CLI::App& app, Objects& objects) {
  return app.add_option("ID", objects, "Objects: 32 hex digits or name:NAME")
      ->required()
      ->check(is_object_name())
      ->type_name("");
}

void add_list(CLI::App& app, std::string& list, const std::string& line) {
  app.add_option("LIST", list, "A file with lines `" + line + "`; - is standard input")
      ->required()
      ->check(is_not_empty())
      ->type_name("");
}

void add_no_progress(CLI::App& app, bool& no_progress) {
  app.add_flag("--no-progress", no_progress, "Show no progress bar");
}

CLI::Option* add_text(CLI::App& app, const char* name, std::optional<std::string>& text,
                      const char* help) {
  return app.add_option_function<std::string>(
      name, [&text](const std::string& value) { text = value; }, help);
}

CLI::Validator is_object_name() {
  return check_that([](const std::string& text) { return object_name_from(text).has_value(); },
                    "is neither 32 hex digits nor name:NAME nor an intact ticket");
}

CLI::Validator is_hex() {
  return check_that(
      [](const std::string& text) {
        return !text.empty() && text.size() <= 2 * OBJ_ID_BYTES && is_all_hex(text);
      },
      "is not the beginning of an id: 1 to 32 hex digits (for names, use --prefix)");
}

CLI::Validator is_owner() {
  return check_that(
      [](const std::string& text) { return !text.empty() && text.size() <= OBJ_OWNER_BYTES_MAX; },
      "is no owner's name: 1 to 31 bytes");
}

CLI::Validator is_count() {
  return check_that(
      [](const std::string& text) { return whole_number<uint64_t>(text).has_value(); },
      "is no count");
}

CLI::Validator is_node() {
  return check_that(
      [](const std::string& text) { return whole_number<uint32_t>(text).value_or(0) != 0; },
      "is no number of a node, such as `objctl nodes` shows");
}

CLI::Validator fits_name() {
  return check_that([](const std::string& text) { return text.size() <= OBJ_NAME_BYTES_MAX; },
                    "is longer than a name can be: 1024 bytes");
}

CLI::Validator is_duration() {
  return check_that(
      [](const std::string& text) {
        constexpr double kSecondsMax = 100 * 365 * 86400.0;
        const double seconds = whole_number<double>(text).value_or(0);
        return seconds > 0 && seconds <= kSecondsMax;
      },
      "is no number of seconds above 0 and up to 100 years, such as 3600 or 0.5");
}

CLI::Validator is_replica_count() {
  return CLI::Validator(
      [](std::string& text) {
        const uint64_t count = obj::parse_count(text).value_or(0);
        if (count == 0 || count > OBJ_REPLICAS_MAX) {
          return "`" + text + "` is no count from 1 to " + std::to_string(OBJ_REPLICAS_MAX);
        }
        text = std::to_string(count);
        return std::string();
      },
      "");
}

CLI::Validator is_version() {
  return CLI::Validator(
      [](std::string& text) {
        const auto version = obj::parse_count(text);
        if (!version) return "`" + text + "` is no version: `objctl lookup --json` prints one";
        text = std::to_string(*version);
        return std::string();
      },
      "");
}

CLI::Validator is_address() {
  return CLI::Validator(
      [](std::string& text) {
        text = std::string(obj::trimmed(text));
        return obj::host_port_from(text) ? ""
                                         : "`" + text + "` is no HOST:PORT such as 10.0.0.7:7461";
      },
      "");
}

CLI::Validator is_not_empty() {
  return check_that([](const std::string& text) { return !text.empty(); }, "must not be empty");
}

}  // namespace objctl
