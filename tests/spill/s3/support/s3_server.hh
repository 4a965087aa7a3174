// SPDX-License-Identifier: Apache-2.0
// tests/spill/s3/support/s3_server.hh -- a real S3 server (s3_server.py) for the time of a test.
#pragma once

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <string>
#include <vector>

#include "base/check.hh"
#include "base/os/unique_fd.hh"
#include "tests/temp_dir.hh"

namespace obj {

// Debian's, with its packages. By its whole name: Python looks for its modules beside the first
// program on PATH that is called like itself.
inline constexpr const char* kPython = "/usr/bin/python3";

class S3Server {
 public:
  static constexpr const char* kAccessKey = "test:tester";
  static constexpr const char* kSecretKey = "testing";

  // With an empty bucket named "bucket". Credentials are in this process's environment afterwards.
  S3Server() {
    ::setenv("AWS_ACCESS_KEY_ID", kAccessKey, 1);
    ::setenv("AWS_SECRET_ACCESS_KEY", kSecretKey, 1);
    ::unsetenv("AWS_SESSION_TOKEN");
    const char* const script = std::getenv("S3_SERVER");
    OBJ_CHECK(script != nullptr);
    int to[2];
    int from[2];
    OBJ_CHECK(::pipe2(to, O_CLOEXEC) == 0 && ::pipe2(from, O_CLOEXEC) == 0);
    pid_ = ::fork();
    OBJ_CHECK(pid_ >= 0);
    if (pid_ == 0) {
      ::dup2(to[0], 0);
      ::dup2(from[1], 1);
      ::execl(kPython, kPython, script, directory_.path().c_str(), "bucket", nullptr);
      ::_exit(77);
    }
    ::close(to[0]);
    ::close(from[1]);
    to_ = UniqueFd(to[1]);
    from_ = UniqueFd(from[0]);
    greeting_ = read_line();
    // Silence is no reason to skip.
    OBJ_CHECK(is_running() || greeting_.starts_with("skip "));
  }
  ~S3Server() {
    ::kill(pid_, SIGKILL);
    ::waitpid(pid_, nullptr, 0);
  }
  S3Server(const S3Server&) = delete;
  S3Server& operator=(const S3Server&) = delete;

  bool is_running() const { return greeting_.starts_with("port "); }
  const std::string& greeting() const { return greeting_; }

  // It takes connections and says nothing.
  void stop() const { ::kill(pid_, SIGSTOP); }
  void go_on() const { ::kill(pid_, SIGCONT); }

  std::string url(const std::string& prefix, const std::string& bucket = "bucket") const {
    return "s3://" + bucket + '/' + prefix + "?endpoint=http://127.0.0.1:" + greeting_.substr(5);
  }

  // All of the bucket's.
  std::vector<std::string> keys() {
    const std::string question = "bucket\n";
    OBJ_CHECK(::write(to_.get(), question.data(), question.size()) ==
              static_cast<ssize_t>(question.size()));
    std::vector<std::string> found;
    std::string line = read_line();
    while (!line.empty()) {
      const size_t end = std::min(line.find(' '), line.size());
      found.push_back(line.substr(0, end));
      line.erase(0, end + 1);
    }
    return found;
  }

 private:
  // Without its end; empty if none comes in 3 minutes.
  std::string read_line() const {
    std::string line;
    for (char letter = 0;;) {
      pollfd ready{from_.get(), POLLIN, 0};
      if (::poll(&ready, 1, 180'000) != 1 || ::read(from_.get(), &letter, 1) != 1) return line;
      if (letter == '\n') return line;
      line += letter;
    }
  }

  TempDir directory_;
  pid_t pid_ = -1;
  UniqueFd to_{-1};
  UniqueFd from_{-1};
  std::string greeting_;
};

}  // namespace obj
