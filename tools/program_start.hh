// SPDX-License-Identifier: Apache-2.0
// tools/program_start.hh -- the signals and descriptors that a program has from its parent, kept
// apart from what libraries do before main(). UCX's FUSE module, for one, starts a thread there,
// which opens a socket.
#pragma once

#include <csignal>
#include <vector>

// The loader calls `function` before the constructor of any library. Only an executable can have
// this. The function must not allocate, or read the environment.
#define OBJ_BEFORE_LIBRARIES(function) \
  [[gnu::used, gnu::section(".preinit_array")]] static void (*before_libraries_entry)() = function

namespace obj {

// Those of a stop, a reload, a child and a terminal. The others stay with the libraries: UCX ends
// its thread with SIGUSR1.
sigset_t control_signals();

// For OBJ_BEFORE_LIBRARIES. It lists the open descriptors, and blocks `own_signals`, so that the
// libraries' threads have them blocked for good.
void save_start_state(const sigset_t& own_signals);
// The same for control_signals(). It also keeps libraries off closed standard descriptors.
void prepare_start();

// For the start of main(). It gives this thread the parent's signal mask, and takes the libraries'
// handlers off control_signals().
void restore_start_signals();

// Passes these signals on to the main thread when they reach a thread that has unblocked them.
// Ignored signals stay ignored. REQUIRES: the main thread blocks them from now on, and reads them.
void route_to_main_thread(const sigset_t& signals);

// The parent's descriptors above the standard three, without those that have been closed or made
// close-on-exec since.
std::vector<int> inherited_descriptors();

}  // namespace obj
