// SPDX-License-Identifier: Apache-2.0
// tools/objrun/program.hh -- the user's program as a child that gets this process's signals.
#pragma once

#include <signal.h>
#include <sys/types.h>

#include <optional>
#include <string>
#include <vector>

#include "base/os/unique_fd.hh"
#include "tools/outcome.hh"

namespace objrun {

// The program stays in the wrapper's process group, so it keeps the terminal, and a signal to the
// group reaches it directly. Forwarding that signal would deliver it twice, and nothing in a signal
// says whether it was sent to a group. So a third process of the group, the witness, does nothing
// but receive signals: what it has received too is not forwarded.
//
// The kernel kills the program and the witness when the wrapper ends.
class Program {
 public:
  // Blocks all signals in this process. Afterwards only the program holds standard input, standard
  // output and inherited descriptors, so their peers notice when it closes them.
  Outcome<void> start(const std::vector<std::string>& command);

  // Readable when take_signals() has work.
  int signal_fd() const { return signals_.get(); }

  // Forwards the pending signals. After the program's end it returns true if one asks the wrapper
  // to exit.
  bool take_signals();

  void send(int signal) const;

  // As waitpid() reports it; empty while the program runs.
  std::optional<int> wait_status() const { return wait_status_; }

  // Ends this process as the program ended. REQUIRES: wait_status().
  [[noreturn]] void exit_likewise() const;

 private:
  Outcome<void> start_witness();
  bool was_sent_to_group(int signal);
  void check_child();

  pid_t pid_ = 0;
  pid_t witness_pid_ = 0;
  obj::UniqueFd signals_{-1};
  obj::UniqueFd witness_{-1};
  std::optional<int> wait_status_;
};

}  // namespace objrun
