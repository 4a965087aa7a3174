// SPDX-License-Identifier: Apache-2.0
#include "tools/objrun/program.hh"

#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "tools/child_process.hh"
#include "tools/objrun/process.hh"
#include "tools/program_start.hh"

namespace objrun {
namespace {

// Slurm signals the processes of a step one after the other.
constexpr timespec kWitnessWait{0, 20'000'000};
constexpr int kWitnessAnswerMs = 2000;

sigset_t only_signal(int signal) {
  sigset_t set;
  ::sigemptyset(&set);
  ::sigaddset(&set, signal);
  return set;
}

// Lets the signal have its default effect on this process.
void suffer(int signal) {
  const sigset_t set = only_signal(signal);
  ::signal(signal, SIG_DFL);
  ::raise(signal);
  ::sigprocmask(SIG_UNBLOCK, &set, nullptr);
  ::sigprocmask(SIG_BLOCK, &set, nullptr);
}

[[noreturn]] void act_as_witness(int wrapper) {
  for (const int fd : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) redirect_to_null(fd);
  close_other_descriptors({wrapper});
  set_process_title("signal-witness");  // without "objrun", or pkill objrun would look like a group
  for (int signal = 0; ::read(wrapper, &signal, sizeof signal) == sizeof signal;) {
    const sigset_t set = only_signal(signal);
    const bool has_it = ::sigtimedwait(&set, nullptr, &kWitnessWait) == signal;
    if (::write(wrapper, &has_it, sizeof has_it) < 0) break;
  }
  ::_exit(0);
}

}  // namespace

Outcome<void> Program::start(const std::vector<std::string>& command) {
  sigset_t all;
  sigset_t inherited_mask;
  ::sigfillset(&all);
  ::sigprocmask(SIG_SETMASK, &all, &inherited_mask);
  const auto inherited_action = ::signal(SIGCHLD, SIG_DFL);
  signals_ = obj::UniqueFd(::signalfd(-1, &all, SFD_CLOEXEC | SFD_NONBLOCK));
  if (signals_.get() < 0) return system_failure("signalfd");
  pid_ = objtool::fork_tied();
  if (pid_ < 0) return system_failure("cannot start " + command.front());
  if (pid_ == 0) {
    ::signal(SIGCHLD, inherited_action);
    ::sigprocmask(SIG_SETMASK, &inherited_mask, nullptr);
    execute(command);
  }
  redirect_to_null(STDIN_FILENO);
  redirect_to_null(STDOUT_FILENO);
  for (const int fd : obj::inherited_descriptors()) ::close(fd);
  obj::route_to_main_thread(all);
  // After the program, so that the witness has no signal that the program has missed.
  return start_witness();
}

Outcome<void> Program::start_witness() {
  int pair[2];
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0) {
    return system_failure("socketpair");
  }
  witness_ = obj::UniqueFd(pair[0]);
  const obj::UniqueFd other_end(pair[1]);
  witness_pid_ = objtool::fork_tied();
  if (witness_pid_ < 0) return system_failure("fork");
  if (witness_pid_ > 0) return {};
  act_as_witness(other_end.get());
}

bool Program::take_signals() {
  bool is_asked_to_exit = false;
  signalfd_siginfo info{};
  while (::read(signals_.get(), &info, sizeof info) == sizeof info) {
    const int signal = static_cast<int>(info.ssi_signo);
    if (wait_status_) {
      is_asked_to_exit |= signal == SIGTERM || signal == SIGINT || signal == SIGHUP;
    } else if (signal == SIGCHLD) {
      check_child();
    } else if (static_cast<pid_t>(info.ssi_pid) != ::getpid() && !was_sent_to_group(signal)) {
      send(signal);  // but not the SIGPIPE of this process's own write
    }
  }
  return is_asked_to_exit;
}

void Program::send(int signal) const {
  if (!wait_status_) ::kill(pid_, signal);
}

bool Program::was_sent_to_group(int signal) {
  if (witness_.get() < 0) return false;
  bool has_it = false;
  pollfd answer{witness_.get(), POLLIN, 0};
  if (::send(answer.fd, &signal, sizeof signal, MSG_NOSIGNAL) < 0 ||
      ::poll(&answer, 1, kWitnessAnswerMs) != 1 || ::read(answer.fd, &has_it, sizeof has_it) < 1) {
    witness_ = obj::UniqueFd(-1);  // from now on a signal may come twice, but none is lost
  }
  return has_it && ::getpgid(pid_) == ::getpgrp();
}

void Program::check_child() {
  int status = 0;
  if (::waitpid(pid_, &status, WNOHANG | WUNTRACED) != pid_) return;
  if (WIFSTOPPED(status)) {
    // The shell must see its job stop. A sender of SIGSTOP will continue only the program.
    if (WSTOPSIG(status) != SIGSTOP) suffer(WSTOPSIG(status));
    return;
  }
  wait_status_ = status;
  ::kill(witness_pid_, SIGKILL);
  ::waitpid(witness_pid_, nullptr, 0);
}

void Program::exit_likewise() const {
  const int status = *wait_status_;
  if (WIFEXITED(status)) ::_exit(WEXITSTATUS(status));
  ::prctl(PR_SET_DUMPABLE, 0);  // the wrapper's core would replace the program's
  suffer(WTERMSIG(status));
  ::_exit(128 + WTERMSIG(status));
}

}  // namespace objrun
