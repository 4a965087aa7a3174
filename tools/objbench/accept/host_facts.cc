// SPDX-License-Identifier: Apache-2.0
// tools/objbench/accept/host_facts.cc -- what the report says about a host.
#include <fmt/format.h>
#include <sys/mman.h>

#include <filesystem>
#include <fstream>
#include <set>
#include <system_error>

#include "base/os/unique_fd.hh"
#include "tools/child_process.hh"
#include "tools/objbench/accept/steps.hh"
#include "tools/objbench/harness/machine.hh"

namespace objbench {
namespace {

// The test of a broken path takes up to 21 s, and 3 s for each of 16 rails.
constexpr int kDoctorMs = 90'000;
constexpr size_t kLogLinesMax = 200;

std::vector<std::string> lines_of_file(const std::filesystem::path& path) {
  std::ifstream file(path);
  std::vector<std::string> lines;
  for (std::string line; std::getline(file, line);) lines.push_back(line);
  return lines;
}

std::vector<std::filesystem::path> entries_of(const std::filesystem::path& folder) {
  std::error_code ignored;
  return {std::filesystem::directory_iterator(folder, ignored), {}};
}

void add_first_line(const std::filesystem::path& file, nlohmann::json& facts) {
  const std::vector<std::string> lines = lines_of_file(file);
  if (!lines.empty()) facts[file.filename().string()] = lines.front();
}

// Models, firmware, links and the counters of errors and retransmissions.
nlohmann::json card_facts() {
  auto cards = nlohmann::json::object();
  for (const auto& folder : entries_of("/sys/class/infiniband")) {
    nlohmann::json& card = cards[folder.filename().string()];
    for (const char* name : {"fw_ver", "hca_type", "board_id", "device/vendor", "device/device",
                             "device/numa_node", "device/current_link_speed",
                             "device/current_link_width", "device/driver/module/version"}) {
      add_first_line(folder / name, card);
    }
    for (const auto& port_folder : entries_of(folder / "ports")) {
      nlohmann::json& port = card["ports"][port_folder.filename().string()];
      for (const char* name : {"state", "rate", "link_layer"}) {
        add_first_line(port_folder / name, port);
      }
      for (const char* name : {"counters", "hw_counters"}) {
        for (const auto& file : entries_of(port_folder / name)) add_first_line(file, port[name]);
      }
    }
  }
  return cards;
}

// Their file names have the versions of rdma-core and of the card's provider.
std::set<std::string> libraries_of(int64_t pid) {
  std::set<std::string> names;
  for (const std::string& line : lines_of_file(fmt::format("/proc/{}/maps", pid))) {
    if (line.contains(".so")) names.insert(line.substr(line.rfind('/') + 1));
  }
  return names;
}

}  // namespace

std::vector<std::string> log_beside(const std::filesystem::path& socket) {
  std::vector<std::string> lines = lines_of_file(socket.parent_path() / "objd.log");
  if (lines.size() > kLogLinesMax) {
    lines.erase(lines.begin() + kLogLinesMax / 2, lines.end() - kLogLinesMax / 2);
  }
  return lines;
}

Outcome<nlohmann::json> doctor_findings(const std::vector<std::string>& arguments) {
  const auto objctl = objtool::find_own_program("objctl");
  if (!objctl) return std::unexpected("there is no objctl beside this program nor in $PATH");
  const obj::UniqueFd output(::memfd_create("doctor", MFD_CLOEXEC));
  if (output.get() < 0) return system_failure("memfd_create");
  std::vector<std::string> words{"--json", "doctor"};
  words.insert(words.end(), arguments.begin(), arguments.end());
  OBJ_TRY(ChildProcess doctor,
          ChildProcess::execute({*objctl, words, {}, output.get(), output.get()}));
  if (!doctor.wait(kDoctorMs)) return std::unexpected("objctl doctor did not end in time");
  auto findings = nlohmann::json::array();
  std::string others;
  for (const std::string& line : lines_of_file(fmt::format("/proc/self/fd/{}", output.get()))) {
    const auto finding = nlohmann::json::parse(line, nullptr, false);
    if (finding.contains("verdict")) {
      findings.push_back(finding);
    } else {
      others += " " + line;
    }
  }
  if (findings.empty()) return std::unexpected("objctl doctor " + doctor.fate() + ":" + others);
  return findings;
}

nlohmann::json host_facts(const nlohmann::json& status) {
  const std::vector<std::string> release = lines_of_file("/etc/os-release");
  return {{"machine", machine_sentence()},
          {"os_release", release},
          {"cards", card_facts()},
          {"libraries", libraries_of(status.value("pid", int64_t{0}))},
          {"log", log_beside(status.value("socket", ""))}};
}

}  // namespace objbench
