// SPDX-License-Identifier: Apache-2.0
// tools/objbench/figures/figures_command.cc -- `objbench figures`.
#include <fmt/format.h>

#include <cstdio>
#include <nlohmann/json.hpp>

#include "tools/objbench/commands.hh"
#include "tools/objbench/figures/figure_output.hh"
#include "tools/objbench/figures/figure_registry.hh"
#include "tools/objbench/harness/command_output.hh"
#include "tools/objbench/harness/machine.hh"
#include "tools/objbench/harness/private_daemon.hh"
#include "tools/objbench/harness/temporary_directory.hh"

namespace objbench {
namespace {

// For one run of one figure, the slowest of which takes some ten seconds on a quiet machine.
constexpr uint32_t kFigureDeadlineS = 300;

Outcome<std::vector<const Figure*>> choose(const std::vector<std::string>& names) {
  std::vector<const Figure*> chosen;
  for (const std::string& name : names) {
    const Figure* const figure = find_figure(name);
    if (figure == nullptr) {
      return std::unexpected("there is no figure '" + name +
                             "'; `objbench figures --list` has all");
    }
    chosen.push_back(figure);
  }
  if (names.empty()) {
    for (const Figure& figure : figures()) chosen.push_back(&figure);
  }
  return chosen;
}

std::string packed(const Measurement& run) {
  nlohmann::json json{{"value", run.value},
                      {"samples", run.samples},
                      {"note", run.note},
                      {"has_target", run.has_target}};
  if (run.yardstick) json["yardstick"] = *run.yardstick;
  return json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

Measurement unpacked(const std::string& text) {
  const auto json = nlohmann::json::parse(text);
  Measurement run{json["value"], {}, json["samples"], json["note"], json["has_target"]};
  if (json.contains("yardstick")) run.yardstick = json["yardstick"].get<double>();
  return run;
}

Outcome<Measurement> run_once(const Figure& figure, const Surroundings& surroundings,
                              Supervisor& supervisor) {
  const auto body = [&]() -> Outcome<std::string> {
    OBJ_TRY(const Measurement run, figure.measure(surroundings));
    return packed(run);
  };
  OBJ_TRY(const std::string text, supervisor.run(body, kFigureDeadlineS));
  return unpacked(text);
}

FigureResult measure_figure(const Figure& figure, uint32_t repeat, const Surroundings& surroundings,
                            Supervisor& supervisor) {
  std::vector<Measurement> runs;
  while (runs.size() < repeat) {
    const auto run = run_once(figure, surroundings, supervisor);
    if (!run) return not_measured(figure, run.error());
    runs.push_back(*run);
  }
  return judge(figure, runs);
}

void print_head(const FiguresOptions& options, const std::string& objd) {
  if (options.as_json) {
    fmt::print(stderr, "{}\n", machine_text(objd));  // standard output has only figures
  } else if (options.as_markdown) {
    print(machine_sentence() + "\n\n" + markdown_head());
  } else {
    print(machine_text(objd) + "\n" + table_head());
  }
}

void print_result(const FiguresOptions& options, const FigureResult& result) {
  if (!options.as_markdown) return print(options.as_json ? json_of(result) : text_of(result));
  print(markdown_of(result));
  fmt::print(stderr, "{}: {}\n", result.figure->name, result.note);
}

}  // namespace

int run_figures(const FiguresOptions& options, Supervisor& supervisor) {
  const auto chosen = choose(options.names);
  if (!chosen) return fail(kUsageError, chosen.error());
  if (options.list) {
    for (const Figure* figure : *chosen) print(list_of({figure, 1}));
    return 0;
  }
  if (const auto reason = build_refusal()) return fail(kUsageError, *reason);
  const auto objd = find_daemon_binary(options.objd);
  if (!objd) return fail(kUsageError, objd.error());
  const auto directory = TemporaryDirectory::create();
  if (!directory) return fail(kUsageError, directory.error());
  const Surroundings surroundings{directory->path(), *objd, options.rdma_device};

  print_head(options, *objd);
  for (const Figure* figure : *chosen) {
    const FigureResult result = measure_figure(*figure, options.repeat, surroundings, supervisor);
    if (supervisor.interrupted_by()) break;
    print_result(options, result);
  }
  return 0;
}

}  // namespace objbench
