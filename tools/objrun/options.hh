// SPDX-License-Identifier: Apache-2.0
// tools/objrun/options.hh -- objrun's command line.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "tools/objrun/job.hh"
#include "tools/outcome.hh"

namespace objrun {

struct Options {
  enum class Mode { kRun, kJoin, kAttach, kHelp, kVersion };

  Mode mode = Mode::kRun;
  std::string name;                             // of --job or --join
  std::map<std::string, std::string> settings;  // objd's keys, with underscores
  std::vector<std::string> spill_folders;
  JobOptions job;
  std::string rendezvous;
  std::string interface;
  std::vector<std::string> hosts;
  uint32_t timeout_s = 60;
  std::vector<std::string> command;

  bool has_coordinator() const { return !job.coordinator_host.empty(); }
  uint64_t timeout_ns() const { return uint64_t{timeout_s} * 1'000'000'000; }
};

// `words` are the arguments after the program's name. Options end at the first other word.
Outcome<Options> parse_options(const std::vector<std::string>& words);

const char* help_text();

}  // namespace objrun
