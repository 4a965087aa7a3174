// SPDX-License-Identifier: Apache-2.0
#include "tools/objd/takeover.hh"

#include <sys/prctl.h>
#include <unistd.h>

#include <filesystem>
#include <iostream>
#include <string>
#include <utility>
#include <vector>

#include "base/log.hh"
#include "node/restart/restart.hh"
#include "node/restart/successor.hh"
#include "node/wiring/late_parts.hh"
#include "tools/objd/own_files.hh"

namespace obj {
namespace {

std::string why_check_fails(const ObjdCommand& command) {
  const auto sample = MappedManifest::read(STDIN_FILENO);
  if (!sample) return sample.error();
  for (const manifest::Settings& running : sample->reader.all<manifest::Settings>()) {
    if (std::string why = why_no_takeover(running, command.node); !why.empty()) return why;
  }
  if (!log::open(log::Level::kError, command.log_file)) {
    return "cannot append to log_file '" + command.log_file + "'";
  }
  if (std::string why = why_too_early(command.node); !why.empty()) return why;
  // A new secret would cut the successor off from its cluster.
  const ClusterConfig& cluster = command.node.cluster;
  if (!cluster.is_alone() && cluster.secret.own.empty()) {
    return "the secret_file '" + cluster.secret.file +
           "' does not exist; copy it from another node";
  }
  NodeConfig node = command.node;
  if (const auto made = make_own_files(node); !made) return made.error();
  const auto checked = Node::check(node);
  return checked ? "" : checked.error();
}

}  // namespace

int check_restart(const ObjdCommand& command) {
  const std::string why = why_check_fails(command);
  std::cout << (why.empty() ? kCanTakeOver : why) << '\n';
  return why.empty() ? 0 : 1;
}

ObjdCommand command_in_force(int argc, char** argv, const Inheritance* inheritance) {
  const WayBack* const returned = inheritance != nullptr ? inheritance->returned() : nullptr;
  if (returned == nullptr) return read_command_line(argc, argv);
  // The exec has named the process after a descriptor's number.
  ::prctl(PR_SET_NAME, std::filesystem::path(returned->installed).filename().c_str());
  std::vector<std::string> words{argv[0], "--config", returned->settings_path()};
  return read_command_line(static_cast<int>(words.size()), c_array_of(words).data());
}

std::unique_ptr<Node> take_over(const NodeConfig& config,
                                std::unique_ptr<Inheritance> inheritance) {
  const auto opened = inheritance->open();
  if (!opened) inheritance->go_back(opened.error());
  auto node = opened ? Node::start(inheritance->fit(config), inheritance.get())
                     : std::unexpected(opened.error());
  if (node) return std::move(*node);
  log::error("takeover_failed",
             {{"reason", node.error()},
              {"note", "objd starts from its storage; what only memory held is lost"}});
  return nullptr;
}

}  // namespace obj
