// SPDX-License-Identifier: Apache-2.0
#include "tools/objrun/options.hh"

#include <algorithm>

#include "base/host_port.hh"
#include "base/parse.hh"

namespace objrun {
namespace {

constexpr uint64_t kTimeoutSecondsMax = 86'400;
constexpr size_t kNameBytesMax = 64;

Outcome<void> add_setting(const std::string& typed, const std::string& value, Options& options) {
  std::string key = obj::lower_case(obj::trimmed(typed));
  std::ranges::replace(key, '-', '_');
  key.erase(0, key.find_first_not_of('_'));
  if (key == "listen") return std::unexpected("objrun sets listen itself; use --interface");
  for (const char* own : {"socket", "directory", "directory_listen", "embedded_directory",
                          "secret_file", "node_id"}) {
    if (key == own) return std::unexpected("objrun sets " + key + " itself; leave it out");
  }
  for (const char* flag : {"", "config", "print_config", "help", "version"}) {
    if (key == flag) return std::unexpected("'" + typed + "' is not a key of objd.conf(5)");
  }
  if (!options.settings.emplace(key, value).second) {
    return std::unexpected(key + " is given twice");
  }
  return {};
}

bool is_job_name(const std::string& name) {
  return name.size() <= kNameBytesMax && std::ranges::all_of(name, [](unsigned char letter) {
           return std::isalnum(letter) != 0 || letter == '-' || letter == '_' || letter == '.';
         });
}

Outcome<void> set_coordinator(const std::string& value, JobOptions& job) {
  const std::string host = obj::without_brackets(obj::host_part(value));
  const bool lacks_brackets = host.contains(':') && host == obj::host_part(value);
  const uint64_t port = obj::parse_count(obj::port_part(value)).value_or(0);
  const bool is_wildcard = host == "0.0.0.0" || host == "::";
  if (host.empty() || lacks_brackets || is_wildcard || port == 0 || port > UINT16_MAX) {
    return std::unexpected(
        "--coordinator takes one of the job's hosts and a free port there, such as node1:7700 or "
        "[fd00::1]:7700, not '" +
        value + "'");
  }
  job.coordinator_host = host;
  job.coordinator_port = std::to_string(port);
  return {};
}

Outcome<void> apply_option(const std::string& flag, const std::string& value, Options& options) {
  if (flag == "--memory") return add_setting("object_store_memory", value, options);
  if (flag == "--coordinator") return set_coordinator(value, options.job);
  if (flag == "--set") {
    const size_t equals = value.find('=');
    if (equals == value.npos) return std::unexpected("--set needs KEY=VALUE, not '" + value + "'");
    return add_setting(value.substr(0, equals), value.substr(equals + 1), options);
  }
  if (flag == "--spill") {
    if (value.find_first_of(",?") != value.npos || value.contains("://")) {
      return std::unexpected(
          "--spill takes one plain folder; repeat it for several, or use --set spill_directory=");
    }
    options.spill_folders.push_back(value);
  } else if (flag == "--rendezvous") {
    options.rendezvous = value;
  } else if (flag == "--rank") {
    options.job.rank = value;
  } else if (flag == "--ranks") {
    options.job.ranks = value;
  } else if (flag == "--local-ranks") {
    options.job.local_ranks = value;
  } else if (flag == "--interface") {
    options.interface = value;
  } else if (flag == "--hosts") {
    OBJ_TRY(options.hosts, expand_host_list(value));
  } else if (flag == "--timeout") {
    const uint64_t seconds = obj::parse_count(value).value_or(0);
    if (seconds == 0 || seconds > kTimeoutSecondsMax) {
      return std::unexpected("--timeout must be 1 to 86400 seconds, not '" + value + "'");
    }
    options.timeout_s = static_cast<uint32_t>(seconds);
  } else {
    if (!options.name.empty()) return std::unexpected("give --job or --join, and only once");
    if (!is_job_name(value)) {
      return std::unexpected(flag + " takes up to 64 letters, digits, dots, dashes or underscores");
    }
    options.name = value;
    if (flag == "--join") options.mode = Options::Mode::kJoin;
  }
  return {};
}

std::unexpected<std::string> unknown_option(const std::string& flag,
                                            std::vector<std::string> known) {
  known.emplace_back("--attach");
  const auto nearest = obj::nearest_word(flag, known);
  return std::unexpected("unknown option " + flag + "; " +
                         (nearest ? "did you mean " + *nearest + "? " : "") +
                         "objd's settings are passed as --set KEY=VALUE");
}

}  // namespace

Outcome<Options> parse_options(const std::vector<std::string>& words) {
  const std::vector<std::string> flags{
      "--memory",    "--spill",   "--set",         "--job",  "--join",  "--rendezvous", "--hosts",
      "--interface", "--timeout", "--coordinator", "--rank", "--ranks", "--local-ranks"};
  Options options;
  bool attaches = false;
  std::string last_flag;
  auto word = words.begin();
  while (word != words.end() && word->starts_with('-')) {
    const std::string& text = *word++;
    if (text == "--") break;
    if (text == "--help" || text == "-h" || text == "--version") {
      options.mode = text == "--version" ? Options::Mode::kVersion : Options::Mode::kHelp;
      return options;
    }
    if (text == "--attach") {
      attaches = true;
      continue;
    }
    const size_t equals = text.find('=');
    last_flag = text.substr(0, equals);
    if (std::ranges::count(flags, last_flag) == 0) return unknown_option(last_flag, flags);
    std::string value;
    if (equals != text.npos) {
      value = text.substr(equals + 1);
    } else if (word != words.end()) {
      value = *word++;
    }
    if (value.empty()) return std::unexpected(last_flag + " needs a value");
    if (const auto applied = apply_option(last_flag, value, options); !applied) {
      return std::unexpected(applied.error());
    }
  }
  if (attaches && !last_flag.empty()) {
    return std::unexpected("--attach starts no daemon, so it cannot be used with " + last_flag);
  }
  if (!options.job.rank.empty() && options.job.ranks.empty()) {
    return std::unexpected("--rank needs --ranks, the number of the job's ranks");
  }
  if (options.has_coordinator() && !options.rendezvous.empty()) {
    return std::unexpected("give --coordinator or --rendezvous, not both");
  }
  if (attaches) options.mode = Options::Mode::kAttach;
  options.command.assign(word, words.end());
  if (options.command.empty()) return std::unexpected("name a program to run; see objrun --help");
  return options;
}

const char* help_text() {
  return R"(Runs a program with an object store that belongs to its job: one objd on each host.
Usage: [mpirun ... | srun ... | torchrun --no-python ...] objrun [OPTIONS] PROGRAM [ARGUMENTS...]

Options:
  --memory SIZE|N%     arena on each host (default: 30% of the job's memory limit;
                       without a limit, at most 1 GiB for each rank on the host)
  --spill FOLDER       spill below this folder when memory is full; may be repeated
  --set KEY=VALUE      any setting of objd.conf(5); may be repeated
  --job NAME           name the job, so that other programs can join it
  --join NAME          use the store of the running job NAME
  --attach             start nothing, and use the machine's own objd
  --rendezvous FOLDER  a folder that all hosts share (default: ~/.cache)
  --coordinator HOST:PORT
                       where the hosts meet if they share no folder. They need the same
                       OBJRUN_SECRET, or else the same ~/.config/objd/secret
  --rank N|VARIABLE    under an unknown launcher: this process's rank, from 0
  --ranks N|VARIABLE   the number of the job's ranks
  --local-ranks N|VARIABLE
                       how many of them are on this host (default: they are counted)
  --interface NAME     the network to use: an interface, or a subnet such as 10.1.0.0/16
  --hosts LIST         the job's hosts, to name a missing one if the launcher does not
  --timeout SECONDS    how long to wait for the other hosts (default: 60)
  --version            print the version and exit
  -h,--help            print this help and exit

Examples:
  objrun ./app
  mpirun -n 64 objrun --memory 16G ./app
  srun objrun --spill /local/scratch ./app
  torchrun --nproc-per-node 8 --no-python objrun python3 train.py
  objrun --rank JOB_COMPLETION_INDEX --ranks 4 --coordinator worker-0:7700 ./app
)";
}

}  // namespace objrun
