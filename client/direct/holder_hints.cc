// SPDX-License-Identifier: Apache-2.0
#include "client/direct/holder_hints.hh"

#include <sys/stat.h>

#include <new>
#include <utility>

#include "client/direct/connections.hh"

namespace obj::client {

void HolderHints::map_table(uint64_t incarnation, StatusChannel& daemon) try {
  const std::unique_lock lock(mutex_, std::try_to_lock);
  if (!lock || table_of(incarnation) != nullptr) return;
  const auto file = daemon.subscribe({session::kStatusMagic, session::StatusTopic::kHintTable, {}},
                                     DirectConnections::kAskNs);
  struct stat about{};
  if (!file || ::fstat(file->get(), &about) != 0 || about.st_size <= 0) return;
  auto memory = Mapping::map(file->get(), static_cast<uint64_t>(about.st_size),
                             Mapping::Access::kReadOnly, 1);
  if (!memory) return;
  const HintTable table(memory->bytes());
  let_go();
  current_ = &all_.emplace_front(Mapped{incarnation, std::move(*memory), table});
} catch (const std::bad_alloc&) {
  return;  // the call that it follows has ended already
}

void HolderHints::let_go() const {
  if (const Mapped* const mapped = current_)
    mapped->memory.replace_by_zeros(Mapping::Access::kReadOnly);
}

}  // namespace obj::client
