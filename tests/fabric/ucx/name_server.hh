// SPDX-License-Identifier: Apache-2.0
// tests/fabric/ucx/name_server.hh -- getaddrinfo() of this program: names are answered when the
// test says so. The program needs name_server.cc among its sources.
//
// Fault model: no answer, for as long as the test likes.
#pragma once

#include <netdb.h>

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <string>

namespace obj {

class NameServer {
 public:
  // Every name has this address from now on. Empty: the server is silent; no address: no such name.
  void set_answer(const std::string& address) {
    const std::lock_guard lock(mutex_);
    answer_ = address;
    changed_.notify_all();
  }
  int asked() {
    const std::lock_guard lock(mutex_);
    return asked_;
  }

  // Empty: the resolver has given up.
  std::string ask() {
    std::unique_lock lock(mutex_);
    asked_++;
    changed_.wait_for(lock, std::chrono::seconds(20), [this] { return !answer_.empty(); });
    return answer_;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::string answer_;
  int asked_ = 0;
};

// Never destroyed: threads that wait for it may outlive main().
inline NameServer& name_server() {
  static NameServer& server = *new NameServer;
  return server;
}

}  // namespace obj
