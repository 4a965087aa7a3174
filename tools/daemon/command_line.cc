// SPDX-License-Identifier: Apache-2.0
#include "tools/daemon/command_line.hh"

#include <CLI/CLI.hpp>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <iostream>
#include <map>

#include "base/parse.hh"
#include "base/utf8.hh"
#include "tools/daemon/config_file.hh"

namespace obj {
namespace {

// A message repeats at most so much of a key or a value, and is at most ten times as long.
constexpr size_t kEchoBytesMax = 200;

// Hides the user and password of a URL. A password may have any letter, so the last @ ends it.
std::string without_login(std::string text) {
  constexpr std::string_view kSchemeEnd = "://";
  const size_t scheme_end = text.find(kSchemeEnd);
  const size_t at = text.rfind('@');
  if (scheme_end == std::string::npos || at == std::string::npos || at < scheme_end) return text;
  const size_t begin = scheme_end + kSchemeEnd.size();
  return text.replace(begin, at - begin, "...");
}

std::string echoed(const std::string& text) {
  return escaped_text(without_login(text), kEchoBytesMax);
}

std::string flag_name(std::string key) {
  std::replace(key.begin(), key.end(), '_', '-');
  return "--" + key;
}

struct Value {
  std::string text;
  std::string origin;
  size_t line = 0;       // of the configuration file, if that has it
  bool is_given = true;  // else it is the default
};
using Values = std::map<std::string, Value>;

std::optional<std::string> nearest_key(const std::string& key, const Values& values) {
  std::vector<std::string> keys;
  for (const auto& [known, value] : values) keys.push_back(known);
  return nearest_word(key, keys);
}

std::string unknown_key(const std::string& key, const Values& values) {
  const auto nearest = nearest_key(key, values);
  return "unknown key '" + echoed(key) + "'; " +
         (nearest ? "did you mean " + *nearest + "?" : "--print-config lists the keys");
}

void suggest_flags(const std::vector<std::string>& unknown, const Values& values) {
  for (const std::string& word : unknown) {
    if (!word.starts_with("--")) continue;
    const auto nearest = nearest_key(canonical_key(word.substr(0, word.find('='))), values);
    if (nearest) std::cerr << "Did you mean " << flag_name(*nearest) << "?\n";
  }
}

// Reads key = value lines into `values`. A missing file is a problem only if it was asked for.
Problem read_file(const std::string& path, bool is_asked_for, Values& values) {
  std::ifstream file(path);
  if (!file) {
    const int cause = errno;
    // One that is there and not read would have the daemon run as if nothing were written in it.
    if (cause == ENOENT && !is_asked_for) return {};
    const std::string mend = cause == EACCES ? "; let this user read it and its folder" : "";
    return "cannot read '" + path + "': " + std::strerror(cause) + mend;
  }
  const auto lines = read_config_lines(file);
  if (!lines) return path + ": " + without_login(lines.error());
  for (const ConfigLine& line : *lines) {
    const std::string place = path + ": line " + std::to_string(line.number) + ": ";
    const auto found = values.find(line.key);
    if (found == values.end()) return place + unknown_key(line.key, values);
    // One of two values would be lost without a word, a folder of a list for example.
    if (const size_t before = found->second.line; before != 0) {
      return place + line.key + " has a value already, on line " + std::to_string(before);
    }
    if (line.may_hold_comment) {
      std::cerr << place << "warning: the path is '" << echoed(line.value)
                << "'; write # if a comment begins at the ;, or else put the path in quotes\n";
    }
    if (!line.cut_item.empty()) {
      std::cerr
          << place << "warning: " << line.key << " lacks '" << echoed(line.cut_item)
          << "', since ; begins a comment; put a comma between items, or write # for a comment\n";
    }
    found->second = {line.value, path, line.number};
  }
  return {};
}

CommandLine exit_with(const Program& program, const std::string& raw) {
  const std::string problem = escaped_text(raw, 10 * kEchoBytesMax);
  std::cerr << program.name << ": " << problem << "\n";
  return {.what = CommandLine::What::kExit, .exit_code = 2, .shown = {}, .problem = problem};
}

std::string place_of(const Value& value) {
  return value.origin + (value.line > 0 ? ": line " + std::to_string(value.line) : "");
}

CommandLine apply_all(const Program& program, std::span<const Setting> settings,
                      const Values& values) {
  CommandLine line;
  for (const Setting& setting : settings) {
    Value value = values.at(setting.key);
    if (value.text.empty() && setting.default_value.empty()) value.is_given = false;
    if (!value.is_given && setting.fitted_default) value.text = setting.fitted_default();
    if (const Problem problem = setting.apply(value.text)) {
      return exit_with(program, setting.key + " = '" + echoed(value.text) + "' (" +
                                    place_of(value) + ") " + *problem);
    }
    line.shown.push_back({setting.key, value.text, value.origin});
  }
  return line;
}

}  // namespace

CommandLine read_command_line(const Program& program, std::span<const Setting> settings, int argc,
                              char** argv) {
  CLI::App app(program.purpose);
  app.set_version_flag("--version", program.name + " " + program.version);
  app.failure_message([](const CLI::App* failed, const CLI::Error& error) {
    return without_login(CLI::FailureMessage::simple(failed, error));
  });
  std::string config_path;
  bool is_print_config = false;
  const auto* const config_option = app.add_option(
      "--config", config_path, "configuration file (default: " + program.default_config_file + ")");
  app.add_flag("--print-config", is_print_config,
               "print each value and where it came from, and exit");
  bool is_check_config = false;
  app.add_flag("--check-config", is_check_config,
               "say what is wrong with the configuration, if anything, and exit");
  std::map<std::string, std::string> flags;
  for (const Setting& setting : settings) {
    const std::string help = setting.help + " (default: " + setting.default_value + ")";
    std::string& value = flags[setting.key];
    if (setting.is_switch) {
      app.add_flag(flag_name(setting.key), value, help);
    } else {
      app.add_option(flag_name(setting.key), value, help);
    }
  }
  Values values;
  for (const Setting& setting : settings) {
    values[setting.key] = {
        .text = setting.default_value, .origin = setting.default_origin, .is_given = false};
  }
  try {  // CLI11 reports by throwing; that ends here
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    const int exit_code = app.exit(error) == 0 ? 0 : 2;
    if (exit_code != 0) suggest_flags(app.remaining(), values);
    return {.what = CommandLine::What::kExit, .exit_code = exit_code, .shown = {}};
  }

  const bool is_asked_for = config_option->count() > 0;
  if (const Problem problem = read_file(is_asked_for ? config_path : program.default_config_file,
                                        is_asked_for, values)) {
    return exit_with(program, *problem);
  }
  for (const Setting& setting : settings) {
    if (app.count(flag_name(setting.key)) > 0) values[setting.key] = {flags[setting.key], "flag"};
  }
  CommandLine line = apply_all(program, settings, values);
  if (line.what == CommandLine::What::kRun && is_print_config) {
    line.what = CommandLine::What::kPrintConfig;
  }
  if (is_check_config) line.what = CommandLine::What::kExit;
  return line;
}

std::string print_config(std::span<const ShownSetting> shown) {
  std::string text;
  for (const ShownSetting& setting : shown) {
    text += "# " + setting.origin + "\n" + setting.key + " = \"" + setting.value + "\"\n";
  }
  return text;
}

}  // namespace obj
