// SPDX-License-Identifier: Apache-2.0
// fabric/transport_trace.hh -- appends a line to the file $OBJD_TRANSPORT_TRACE when a transport
// first carries bytes of an object. Unlike the counters, that line outlasts a kill of the daemon.
#pragma once

#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <cstdio>
#include <cstdlib>

#include "fabric/read_transport.hh"

namespace obj {

[[gnu::cold, gnu::noinline]] inline void append_transport_trace(ReadVia via) {
  constexpr std::array kNames{"shm", "ucx", "verbs"};
  const char* const path = ::secure_getenv("OBJD_TRANSPORT_TRACE");
  std::FILE* const file = path != nullptr ? std::fopen(path, "ae") : nullptr;
  if (file == nullptr) return;
  std::fprintf(file, "%s[%d] moves objects over %s\n", program_invocation_short_name, ::getpid(),
               kNames[static_cast<size_t>(via)]);
  std::fclose(file);
}

// Threads: any. Relaxed, because a race only repeats a line.
inline void trace_transport(ReadVia via) {
  static constinit std::array<std::atomic<bool>, 3> is_traced{};
  if (is_traced[static_cast<size_t>(via)].load(std::memory_order_relaxed)) return;
  is_traced[static_cast<size_t>(via)].store(true, std::memory_order_relaxed);
  append_transport_trace(via);
}

}  // namespace obj
