// SPDX-License-Identifier: Apache-2.0
#include "tools/program_start.hh"

#include <dirent.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <span>

#include "base/check.hh"
#include "base/os/unique_fd.hh"
#include "tools/standard_descriptors.hh"

namespace obj {
namespace {

constexpr std::array kControlSignals{SIGHUP,  SIGINT,  SIGQUIT, SIGTERM,
                                     SIGCHLD, SIGCONT, SIGTSTP, SIGWINCH};

struct StartState {
  sigset_t mask{};
  std::array<sighandler_t, kControlSignals.size()> actions{};  // SIG_DFL or SIG_IGN
  std::span<int> descriptors;
};

// A constructor would run after save_start_state(), and erase its work.
constinit StartState start_state;

sighandler_t action_of(int signal) {
  struct sigaction action{};
  ::sigaction(signal, nullptr, &action);
  return action.sa_handler;
}

// Returns the number of descriptors above the standard three, and stores those that fit into `out`.
// opendir() would start the allocator before that can read its settings.
size_t list_descriptors(std::span<int> out) {
  const UniqueFd folder(::open("/proc/self/fd", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  alignas(dirent64) std::array<char, 4096> entries{};
  size_t count = 0;
  while (true) {
    const long size = ::syscall(SYS_getdents64, folder.get(), entries.data(), entries.size());
    if (size <= 0) return count;
    for (const char* next = entries.data(); next < entries.data() + size;) {
      const char* const name = next + offsetof(dirent64, d_name);
      next += reinterpret_cast<const dirent64*>(next)->d_reclen;
      int fd = -1;
      std::from_chars(name, name + std::strlen(name), fd);
      if (fd <= STDERR_FILENO || fd == folder.get()) continue;
      if (count < out.size()) out[count] = fd;
      count++;
    }
  }
}

void resend_to_main_thread(int signal, siginfo_t* info, void* /*context*/) {
  const int error = errno;
  info->si_code = SI_QUEUE;  // only with this code does the kernel keep the sender's pid
  ::syscall(SYS_rt_tgsigqueueinfo, ::getpid(), ::getpid(), signal, info);
  errno = error;
}

}  // namespace

sigset_t control_signals() {
  sigset_t signals;
  ::sigemptyset(&signals);
  for (const int signal : kControlSignals) ::sigaddset(&signals, signal);
  return signals;
}

void save_start_state(const sigset_t& own_signals) {
  ::pthread_sigmask(SIG_BLOCK, &own_signals, &start_state.mask);
  for (size_t i = 0; i < kControlSignals.size(); i++) {
    start_state.actions[i] = action_of(kControlSignals[i]);
  }
  const size_t count = list_descriptors({});
  if (count == 0) return;
  void* const memory = ::mmap(nullptr, count * sizeof(int), PROT_READ | PROT_WRITE,
                              MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  OBJ_CHECK(memory != MAP_FAILED);
  start_state.descriptors = {static_cast<int*>(memory), count};
  list_descriptors(start_state.descriptors);
}

void prepare_start() {
  occupy_standard_descriptors();
  save_start_state(control_signals());
}

void restore_start_signals() {
  for (size_t i = 0; i < kControlSignals.size(); i++) {
    // Setting SIG_IGN once more would discard a signal that has waited through a restart.
    if (action_of(kControlSignals[i]) == start_state.actions[i]) continue;
    std::signal(kControlSignals[i], start_state.actions[i]);
  }
  ::pthread_sigmask(SIG_SETMASK, &start_state.mask, nullptr);
}

void route_to_main_thread(const sigset_t& signals) {
  struct sigaction action{};
  action.sa_sigaction = resend_to_main_thread;
  action.sa_flags = SA_SIGINFO | SA_RESTART;
  for (const int signal : kControlSignals) {
    if (::sigismember(&signals, signal) != 1 || action_of(signal) == SIG_IGN) continue;
    ::sigaction(signal, &action, nullptr);
  }
}

std::vector<int> inherited_descriptors() {
  std::vector<int> found(start_state.descriptors.begin(), start_state.descriptors.end());
  std::erase_if(found, [](int fd) { return ::fcntl(fd, F_GETFD) != 0; });
  return found;
}

}  // namespace obj
