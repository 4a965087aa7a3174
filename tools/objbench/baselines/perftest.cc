// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/baselines/perftest.hh"

#include <fcntl.h>
#include <fmt/format.h>
#include <netinet/in.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <optional>
#include <vector>

#include "base/clock.hh"
#include "base/os/unique_fd.hh"
#include "tools/objbench/baselines/loopback_tcp.hh"
#include "tools/objbench/baselines/perftest_output.hh"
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
  // A ucx_perftest that was built with MPI expects mpirun, unless its input is a terminal.
  const obj::UniqueFd terminal(::open("/dev/ptmx", O_RDWR | O_NOCTTY | O_CLOEXEC));
  return ChildProcess::execute({.path = path,
                                .arguments = arguments,
                                .environment = program.environment,
                                .output = output,
                                .error = output,
                                .input = terminal.get()});
}

constexpr uint32_t kRoundTrips = 20'000;
constexpr size_t kMessageBytes = 64;
constexpr uint64_t kWarmUpMax = 1000;

std::vector<std::string> client_arguments(const PerftestSpec& spec, uint16_t port) {
  return {"127.0.0.1",
          "-p",
          std::to_string(port),
          "-t",
          spec.test,
          "-s",
          std::to_string(spec.size_bytes),
          "-O",
          std::to_string(spec.outstanding),
          "-n",
          std::to_string(spec.iterations),
          "-w",
          std::to_string(std::clamp<uint64_t>(spec.iterations / 10, 1, kWarmUpMax)),
          "-f",
          "-v"};
}

// 4 us x 2^18, 1 s: at its default, 14, slow guests break off reads of 1 MiB at depth.
constexpr const char* kTimeout = "18";

std::vector<std::string> arguments_of(const IbReadSpec& spec, uint16_t port) {
  std::vector<std::string> arguments{"-d", spec.device.name,
                                     "-i", std::to_string(spec.device.port),
                                     "-p", std::to_string(port),
                                     "-s", std::to_string(spec.size_bytes),
                                     "-n", std::to_string(spec.iterations),
                                     "-u", kTimeout,
                                     "-F"};  // says nothing of CPU frequencies
  if (spec.device.gid_index) {
    arguments.emplace_back("-x");
    arguments.push_back(std::to_string(*spec.device.gid_index));
  }
  return arguments;
}

// Returns what the connector has printed. A listener ends with its first connector, or at once if
// its port has been taken, so a pair that fails starts once more.
Outcome<std::string> run_pair(const std::function<PairedProgram(uint16_t)>& program_on_port) {
  const auto run_once = [&]() -> Outcome<std::string> {
    OBJ_TRY(const uint16_t port, free_port());
    const PairedProgram program = program_on_port(port);
    std::optional<CpuPlace> place(std::in_place, 0);
    OBJ_TRY(const ChildProcess listener, start_listener(program));
    place.emplace(1);
    return run_connector(program);
  };
  const Outcome<std::string> text = run_once();
  return text ? text : run_once();
}

Outcome<std::string> run_ib_program(IbTest test, const IbReadSpec& spec) {
  return run_pair([&](uint16_t port) { return ib_program(test, spec, "127.0.0.1", port); });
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

Outcome<PerftestResult> run_perftest(const PerftestSpec& spec) {
  const auto program_on_port = [&](uint16_t port) {
    return PairedProgram{.name = "ucx_perftest",
                         .package = "ucx-utils",
                         .listener_arguments = {"-p", std::to_string(port)},
                         .connector_arguments = client_arguments(spec, port),
                         .environment = {"UCX_TLS=" + spec.transports}};
  };
  OBJ_TRY(const std::string text, run_pair(program_on_port));
  return perftest_result(text);
}

Outcome<double> message_round_trip_us(const std::string& transports) {
  OBJ_TRY(const PerftestResult result, run_perftest({.test = "ucp_am_lat",
                                                     .size_bytes = kMessageBytes,
                                                     .iterations = kRoundTrips,
                                                     .transports = transports}));
  return 2 * result.latency_us;  // it prints one way, half of what it timed
}

std::string perftest_version() {
  unsigned major = 0;
  unsigned minor = 0;
  unsigned patch = 0;
  const std::string said = first_words_of("ucx_info -v");
  const int count = std::sscanf(said.c_str(), "#%*[^0-9]%u.%u.%u", &major, &minor, &patch);
  return count == 3 ? fmt::format("ucx_perftest of UCX {}.{}.{}", major, minor, patch)
                    : "ucx_perftest";
}

PairedProgram ib_program(IbTest test, const IbReadSpec& spec, const std::string& host,
                         uint16_t port) {
  std::vector<std::string> listener = arguments_of(spec, port);
  if (test == IbTest::kBandwidth) {
    listener.insert(listener.end(), {"--report_gbits", "-t", std::to_string(spec.depth)});
  }
  std::vector<std::string> connector = listener;
  connector.push_back(host);
  return {.name = test == IbTest::kBandwidth ? "ib_read_bw" : "ib_read_lat",
          .package = "perftest",
          .listener_arguments = std::move(listener),
          .connector_arguments = std::move(connector)};
}

Outcome<std::optional<IbBandwidth>> run_ib_read_bw(const IbReadSpec& spec) {
  return retried([&]() -> Outcome<std::optional<IbBandwidth>> {
    OBJ_TRY(const std::string text, run_ib_program(IbTest::kBandwidth, spec));
    return ib_bandwidth(text);
  });
}

Outcome<std::optional<double>> run_ib_read_lat(const IbReadSpec& spec) {
  return retried([&]() -> Outcome<std::optional<double>> {
    OBJ_TRY(const std::string text, run_ib_program(IbTest::kLatency, spec));
    return ib_latency_us(text);
  });
}

std::string ib_perftest_version(const std::string& program) {
  const std::string said = first_words_of(program + " --version");  // "Version: 6.06"
  const size_t start = said.find_first_of("0123456789");
  if (start == std::string::npos) return program + " of perftest";
  return program + " of perftest " +
         said.substr(start, said.find_first_not_of("0123456789.", start) - start);
}

}  // namespace objbench
