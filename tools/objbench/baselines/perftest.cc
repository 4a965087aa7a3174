// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/baselines/perftest.hh"

#include <fcntl.h>
#include <netinet/in.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>
#include <optional>

#include "base/clock.hh"
#include "base/os/unique_fd.hh"
#include "tools/objbench/baselines/loopback_tcp.hh"
#include "tools/objbench/harness/cpu_place.hh"

namespace objbench {
namespace {

constexpr int kTestMs = 60'000;
// The listener tells nobody when it is ready, so the other is started until it is let in.
constexpr int kServerReadyMs = 10'000;
constexpr uint32_t kServerPauseUs = 50'000;

std::string file_content(int fd) {
  std::string text(16 << 10, '\0');
  const ssize_t count = ::pread(fd, text.data(), text.size(), 0);
  text.resize(count > 0 ? static_cast<size_t>(count) : 0);
  return text;
}

Outcome<ChildProcess> start_side(const PairedProgram& program,
                                 const std::vector<std::string>& arguments, int output) {
  OBJ_TRY(const std::string path, find_program(program.name, program.package));
  return ChildProcess::execute({.path = path,
                                .arguments = arguments,
                                .environment = program.environment,
                                .output = output,
                                .error = output});
}

}  // namespace

Outcome<std::string> find_program(const std::string& name, const std::string& package) {
  const char* const path = std::getenv("PATH");
  std::string rest = path != nullptr ? path : "/usr/bin";
  while (!rest.empty()) {
    const size_t colon = std::min(rest.find(':'), rest.size());
    const std::string candidate = rest.substr(0, colon) + "/" + name;
    if (::access(candidate.c_str(), X_OK) == 0) return candidate;
    rest.erase(0, colon + 1);
  }
  return std::unexpected("the yardstick " + name + " is not there: apt-get install " + package);
}

Outcome<ChildProcess> start_listener(const PairedProgram& program) {
  const obj::UniqueFd nowhere(::open("/dev/null", O_WRONLY | O_CLOEXEC));
  return start_side(program, program.listener_arguments, nowhere.get());
}

Outcome<std::string> run_connector(const PairedProgram& program) {
  const uint64_t deadline_ns = obj::deadline_after_ms(obj::monotonic_ns(), kServerReadyMs);
  while (true) {
    const obj::UniqueFd output(::memfd_create(program.name.c_str(), MFD_CLOEXEC));
    if (output.get() < 0) return system_failure("memfd_create");
    OBJ_TRY(ChildProcess connector, start_side(program, program.connector_arguments, output.get()));
    const auto joined = connector.join(kTestMs);
    std::string text = file_content(output.get());
    if (joined) return text;
    if (obj::monotonic_ns() >= deadline_ns) {
      return std::unexpected(program.name + ": " + joined.error() + ": " + text);
    }
    ::usleep(kServerPauseUs);
  }
}

Outcome<std::string> run_pair(const PairedProgram& program) {
  std::optional<CpuPlace> place(std::in_place, 0);
  OBJ_TRY(const ChildProcess listener, start_listener(program));
  place.emplace(1);
  return run_connector(program);
}

Outcome<uint16_t> free_port() {
  const obj::UniqueFd socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  OBJ_TRY(const sockaddr_in address, bind_to_loopback(socket));
  return ntohs(address.sin_port);
}

std::string first_words_of(const std::string& command) {
  FILE* const pipe = ::popen((command + " 2>/dev/null").c_str(), "re");
  if (pipe == nullptr) return "";
  std::array<char, 256> line{};
  const size_t count = std::fread(line.data(), 1, line.size(), pipe);
  ::pclose(pipe);
  return std::string(line.data(), count);
}

}  // namespace objbench
