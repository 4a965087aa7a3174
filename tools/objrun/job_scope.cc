// SPDX-License-Identifier: Apache-2.0
#include "tools/objrun/job_scope.hh"

#include <obj/obj.h>
#include <poll.h>
#include <signal.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdlib>
#include <map>
#include <memory>

#include "base/clock.hh"
#include "base/os/kernel.hh"
#include "base/os/unique_fd.hh"
#include "tools/objrun/channel.hh"
#include "tools/objrun/process.hh"

namespace objrun {
namespace {

constexpr int kScopeCheckMs = 1000;
constexpr int32_t kHoldRequestMs = 10'000;

using ScopeMember =
    std::unique_ptr<obj_client, decltype([](obj_client* client) { obj_close(client); })>;

Outcome<ScopeMember> join_scope(const char* socket, const std::string& name,
                                const obj_scope_options* settings = nullptr) {
  obj_open_options options = OBJ_OPEN_OPTIONS_INIT;
  options.pins_max = 16;  // within any limit that the user may have set
  options.requests_max = 16;
  options.name = "objrun";
  obj_client* client = nullptr;
  if (obj_open(socket, &options, &client) != OBJ_OK) return std::unexpected(obj_last_error());
  ScopeMember member(client);
  if (obj_scope_open(client, name.c_str(), settings) != OBJ_OK) {
    return std::unexpected(obj_last_error());
  }
  return member;
}

bool has_lost_daemon(const Outcome<ScopeMember>& member) {
  const obj_id any{};
  obj_info info;
  return !member || obj_stat(member->get(), &any, &info) == OBJ_EDISCONNECTED;
}

// `process` is negative before Linux 5.3; then it asks for `pid` once a second.
[[noreturn]] void hold_scopes(const char* socket, pid_t pid, int process, int listener) {
  for (const int fd : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) redirect_to_null(fd);
  close_other_descriptors({process, listener});
  set_process_title("objrun-scope");
  std::map<std::string, Outcome<ScopeMember>> members;
  std::string first;
  pollfd watched[]{{process, POLLIN, 0}, {listener, POLLIN, 0}};
  while (::poll(watched, 2, kScopeCheckMs) <= 0 || watched[0].revents == 0) {
    if (process < 0 && ::kill(pid, 0) != 0 && errno == ESRCH) break;
    for (auto& [name, member] : members) {
      if (has_lost_daemon(member)) member = join_scope(socket, name);
    }
    auto rank = accept_channel(listener);
    if (!rank) continue;
    const auto request = rank->receive(obj::deadline_after_ms(obj::monotonic_ns(), kHoldRequestMs));
    if (!request) continue;
    const std::string name = request->field(0);
    if (first.empty()) first = name;
    if (!members.contains(name)) members.emplace(name, join_scope(socket, name));
    const auto& member = members.at(first);
    rank->send(member ? Message{"held", {first}} : Message{"fail", {member.error()}});
  }
  ::_exit(0);
}

// Starts the holder that `key` names, unless it runs. It ends with the process `pid`.
Outcome<std::string> ask_holder(const char* socket, const std::string& name, const std::string& key,
                                pid_t pid) {
  const std::string address = "objrun-scope-" + digest(key);
  std::optional<Channel> holder;
  while (!holder) {
    OBJ_TRY(const auto listener, listen_on_name(address));
    OBJ_TRY(holder, connect_to_name(address));
    if (!listener) continue;
    const obj::UniqueFd process = obj::open_process(pid);
    const pid_t child = ::fork();
    if (child < 0) return system_failure("fork");
    if (child == 0) {
      ::setsid();
      // Slurm sends the signals that are meant for the program to every process of the step.
      sigset_t all;
      ::sigfillset(&all);
      ::sigprocmask(SIG_SETMASK, &all, nullptr);
      if (::fork() == 0) hold_scopes(socket, pid, process.get(), listener->get());
      ::_exit(0);
    }
    ::waitpid(child, nullptr, 0);
  }
  holder->send({"hold", {name}});
  const auto answer = holder->receive(obj::kForeverNs);
  if (!answer) return std::unexpected("the process that should hold it has ended");
  if (answer->verb != "held") return std::unexpected(answer->field(0));
  return answer->field(0);
}

}  // namespace

bool is_scope_declined() {
  const char* const given = std::getenv("OBJD_SCOPE");
  return given != nullptr && *given == '\0';
}

Outcome<void> create_own_store_scope(const std::string& socket) {
  obj_scope_options settings = OBJ_SCOPE_OPTIONS_INIT;
  settings.lasting = 1;
  const auto member = join_scope(socket.c_str(), kOwnStoreScope, &settings);
  if (!member) return std::unexpected(member.error());
  return {};
}

Outcome<std::string> hold_scope_until_exit(const char* socket, const std::string& name) {
  return ask_holder(socket, name, obj::to_hex(obj::random_object_id()), ::getpid());
}

Outcome<std::string> hold_scope_for_agent(const char* socket, const std::string& name,
                                          const Launch& launch) {
  Environment environment = current_environment();
  return ask_holder(socket, name,
                    launch.agent + environment["OBJD_SOCKET"] + "\n" + environment["OBJD_SCOPE"],
                    launch.launcher.pid());
}

void export_chosen_scope(const std::string& name) {
  for (const char* variable : {"OBJD_SCOPE", "OBJRUN_SCOPE"}) ::setenv(variable, name.c_str(), 1);
}

}  // namespace objrun
