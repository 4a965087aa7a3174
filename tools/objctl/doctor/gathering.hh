// SPDX-License-Identifier: Apache-2.0
// tools/objctl/doctor/gathering.hh -- looks at the machine and at objd's report, for doctor.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/objctl/doctor/machine_facts.hh"
#include "tools/objctl/io/json_fields.hh"

namespace objctl {

// What doctor judges for, where no objd runs.
struct DoctorOptions {
  std::optional<uint64_t> memory_bytes;  // of the arena
  std::string listen;                    // HOST:PORT for other nodes
  std::vector<std::string> directories;  // HOST:PORT each
  std::string peer{};                    // not empty: test the path to this node instead
};

// What the kernel and the installed programs say. `daemon`: the process whose limits count;
// nothing: this one.
void gather_machine(std::optional<pid_t> daemon, MachineFacts& facts);

// What objd's status report says, and attempts on the addresses in it.
void gather_daemon(const Json& status, MachineFacts& facts);

// How the nodes in objd's report of the cluster are read.
void gather_ways(const Json& nodes, MachineFacts& facts);

// What the user plans, where no objd runs that says otherwise.
void gather_plan(const DoctorOptions& options, MachineFacts& facts);

// The transports that `ucx_info -d` lists, each once, in its order.
std::vector<std::string> transports_in(std::string_view ucx_info_text);

// The machine's RDMA ports, judged as objd would judge them.
std::vector<RdmaPort> rdma_ports();
// Whether the limit of locked memory does not apply to the process with this folder in /proc.
bool may_lock_all(const std::string& process);

// What keeps this user from objd's socket. `socket`: where objctl was told to look; empty: nowhere.
// Nothing if this user may connect, or something else than rights is in the way.
std::optional<SocketRefusal> socket_refusal(const std::string& socket);

// Connects and hangs up. kConnected, kFailed, kUnknownHost; kNotAsked if `address` is empty.
// Takes `timeout_ms` at most, and the time of looking up the host.
PortFact attempt_connect(const std::string& address, int timeout_ms);

// Binds and lets go. kFree, kFailed, kUnknownHost, kHiddenLoopback; kNotAsked if `address` is
// empty.
PortFact attempt_bind(const std::string& address);

// memory_bytes, available_bytes and memory_limit. `daemon`: the process whose cgroup limits it;
// nothing: this one. `system_root`: where tests have their /proc and /sys.
void gather_usable_memory(std::optional<pid_t> daemon, MachineFacts& facts,
                          const std::string& system_root = "");

// Whether the kernel gives an arena transparent huge pages, by a trial with one of them.
bool gets_transparent_pages();

}  // namespace objctl
