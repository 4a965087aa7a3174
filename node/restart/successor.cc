// SPDX-License-Identifier: Apache-2.0
#include "node/restart/successor.hh"

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <system_error>
#include <utility>

#include "base/clock.hh"
#include "base/log.hh"
#include "base/os/unique_fd.hh"
#include "node/restart/inheritance.hh"

namespace obj {
namespace {

constexpr uint64_t kCheckTimeoutNs = 30'000'000'000;
constexpr size_t kCheckOutputBytesMax = 4096;

// As it was named in the exec, so that a symbolic link may lead to another release by now.
std::string program_path() {
  std::error_code error;
  // NOLINTNEXTLINE(performance-no-int-to-ptr): the kernel passes the address as a number.
  const std::string named = reinterpret_cast<const char*>(::getauxval(AT_EXECFN));
  return std::filesystem::absolute(named, error);
}

std::string cannot_run(const std::string& program, int error) {
  return program + " cannot be run: " + std::generic_category().message(error);
}

// Until the end of the file. False: the deadline came first.
bool read_check_output(const UniqueFd& pipe, uint64_t deadline_ns, std::string& text) {
  for (uint64_t now_ns = monotonic_ns(); now_ns < deadline_ns; now_ns = monotonic_ns()) {
    pollfd readable{pipe.get(), POLLIN, 0};
    const timespec timeout = timespec_of(deadline_ns - now_ns);
    if (::ppoll(&readable, 1, &timeout, nullptr) <= 0) continue;
    std::array<char, kCheckOutputBytesMax> bytes{};
    const ssize_t size = ::read(pipe.get(), bytes.data(), bytes.size());
    if (size <= 0) return true;
    text.append(bytes.data(), static_cast<size_t>(size));
    if (text.size() > kCheckOutputBytesMax) text.erase(0, text.size() - kCheckOutputBytesMax);
  }
  return false;
}

std::string text_of_wait_status(int status) {
  if (WIFSIGNALED(status)) return "signal " + std::to_string(WTERMSIG(status));
  return "exit status " + std::to_string(WEXITSTATUS(status));
}

}  // namespace

ManifestFile::ManifestFile()
    : file_(::memfd_create("objd-manifest", MFD_CLOEXEC)),
      writer_([this](std::span<const std::byte> bytes) { write(bytes); }) {}

void ManifestFile::reserve(uint64_t size_bytes) const {
  ::fallocate(file_.get(), FALLOC_FL_KEEP_SIZE, 0, static_cast<off_t>(size_bytes));
}

void ManifestFile::write(std::span<const std::byte> bytes) {
  while (!bytes.empty() && !has_failed_) {
    const ssize_t written = ::write(file_.get(), bytes.data(), bytes.size());
    has_failed_ = written <= 0;
    if (!has_failed_) bytes = bytes.subspan(static_cast<size_t>(written));
  }
}

manifest::File ManifestFile::pass_on(int fd) {
  struct stat status{};
  if (fd < 0 || ::fstat(fd, &status) != 0) return {};
  ::fcntl(fd, F_SETFD, 0);
  return {fd, status.st_ino};
}

manifest::File ManifestFile::pass_on(UniqueFd fd) {
  return pass_on(held_.emplace_back(std::move(fd)).get());
}

Successor::Successor(std::span<char* const> arguments, const std::string& installed,
                     std::vector<int> foreign)
    : program_(installed.empty() ? program_path() : installed),
      arguments_(arguments.begin(), arguments.end()),
      foreign_(std::move(foreign)) {
  ::sched_getaffinity(0, sizeof cpus_, &cpus_);
}

std::string Successor::check(int manifest_fd) const {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return cannot_run(program_, errno);
  const UniqueFd output(ends[0]);
  std::vector<std::string> words = arguments_;
  words.emplace_back(kCheckRestartFlag);
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  ::posix_spawn_file_actions_adddup2(&actions, manifest_fd, STDIN_FILENO);
  ::posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
  ::posix_spawn_file_actions_adddup2(&actions, ends[1], STDERR_FILENO);
  pid_t child = 0;
  const int error =
      ::posix_spawn(&child, program_.c_str(), &actions, nullptr, c_array_of(words).data(), environ);
  ::posix_spawn_file_actions_destroy(&actions);
  ::close(ends[1]);
  if (error != 0) return cannot_run(program_, error);

  std::string text;
  const bool has_ended = read_check_output(output, monotonic_ns() + kCheckTimeoutNs, text);
  if (!has_ended) ::kill(child, SIGKILL);
  int status = 0;
  while (::waitpid(child, &status, 0) < 0 && errno == EINTR) {
  }
  if (!has_ended) return program_ + " did not finish its check within 30 s";
  if (status == 0 && text.contains(kCanTakeOver)) return {};
  text.erase(text.find_last_not_of('\n') + 1);
  return program_ + " cannot take over (" + text_of_wait_status(status) +
         "): " + (text.empty() ? "it did not say why; is it objd?" : text);
}

void Successor::become(ManifestFile& out, std::span<const ShownSetting> shown) const {
  std::string handover = std::string(kHandoverVariable) + '=';
  handover += std::to_string(ManifestFile::pass_on(out.file().get()).fd);
  for (const int fd : foreign_) handover += ' ' + std::to_string(fd);
  const WayBack way_back = WayBack::leave(out, program_, arguments_, shown);
  ::sched_setaffinity(0, sizeof cpus_, &cpus_);
  const int error = exec_program(program_, arguments_, {handover, way_back.variable()});
  way_back.follow(handover, cannot_run(program_, error));
  log::flush();
  std::_Exit(1);
}

}  // namespace obj
