// SPDX-License-Identifier: Apache-2.0
#include "tools/objrun/job_scope.hh"

#include <fcntl.h>
#include <obj/obj.h>
#include <poll.h>
#include <signal.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdlib>
#include <memory>

#include "base/os/kernel.hh"
#include "base/os/unique_fd.hh"
#include "tools/objrun/process.hh"

namespace objrun {
namespace {

constexpr int kScopeCheckMs = 1000;
constexpr const char* kScopeIsHeld = "held";

using ScopeMember =
    std::unique_ptr<obj_client, decltype([](obj_client* client) { obj_close(client); })>;

Outcome<ScopeMember> join_scope(const char* socket, const std::string& name,
                                const obj_scope_options* settings) {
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
[[noreturn]] void hold_scope(const char* socket, const std::string& name, pid_t pid, int process,
                             int answer) {
  for (const int fd : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) redirect_to_null(fd);
  close_other_descriptors({process, answer});
  set_process_title("objrun-scope");
  Outcome<ScopeMember> member = join_scope(socket, name, nullptr);
  const std::string text = member ? kScopeIsHeld : member.error();
  if (::write(answer, text.data(), text.size()) < 0 || !member) ::_exit(0);
  ::close(answer);
  pollfd ended{process, POLLIN, 0};
  while (::poll(&ended, 1, kScopeCheckMs) <= 0) {
    if (process < 0 && ::kill(pid, 0) != 0 && errno == ESRCH) break;
    if (has_lost_daemon(member)) member = join_scope(socket, name, nullptr);
  }
  ::_exit(0);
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

Outcome<void> hold_scope_until_exit(const char* socket, const std::string& name) {
  const pid_t pid = ::getpid();
  const obj::UniqueFd process = obj::open_process(pid);
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) return system_failure("pipe");
  const obj::UniqueFd reader(ends[0]);
  obj::UniqueFd writer(ends[1]);
  const pid_t child = ::fork();
  if (child < 0) return system_failure("fork");
  if (child == 0) {
    ::setsid();
    // Slurm sends the signals that are meant for the program to every process of the step.
    sigset_t all;
    ::sigfillset(&all);
    ::sigprocmask(SIG_SETMASK, &all, nullptr);
    if (::fork() == 0) hold_scope(socket, name, pid, process.get(), writer.get());
    ::_exit(0);
  }
  writer = obj::UniqueFd(-1);
  ::waitpid(child, nullptr, 0);
  char answer[1024] = "";
  if (::read(reader.get(), answer, sizeof answer - 1) <= 0) {
    return std::unexpected("the process that should hold it has ended");
  }
  if (std::string(answer) != kScopeIsHeld) return std::unexpected(answer);
  return {};
}

}  // namespace objrun
