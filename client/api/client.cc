// SPDX-License-Identifier: Apache-2.0
#include "client/api/client.hh"

#include <linux/membarrier.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstring>
#include <utility>

#include "base/os/kernel.hh"
#include "client/local/arena_writer.hh"
#include "client/session/layout.hh"

namespace obj::client {
namespace {

uint32_t next_serial() {
  static constinit std::atomic<uint32_t> serials_given{0};
  uint32_t serial;
  do {
    serial = serials_given.fetch_add(1, std::memory_order_relaxed) + 1;
  } while (serial == 0);
  return serial;
}

// So that the daemon's membarrier(2) reaches this process. Without it the daemon looks at pins by a
// timer, so a kernel that refuses costs others a little time, and nothing else.
void register_for_membarrier() {
  ::syscall(SYS_membarrier, MEMBARRIER_CMD_REGISTER_GLOBAL_EXPEDITED, 0, 0);
}

session::SegmentHeader& header_of(const SessionLink& link) {
  return *reinterpret_cast<session::SegmentHeader*>(link.segment.bytes().data());
}

template <class T>
std::span<T> part_of(const SessionLink& link, uint64_t offset, size_t count) {
  return {reinterpret_cast<T*>(link.segment.bytes().data() + offset), count};
}

TouchLog touch_log_of(const SessionLink& link) {
  return TouchLog(
      part_of<session::TouchLane>(link, link.layout.touches_offset, session::kTouchLanes),
      part_of<session::TouchRing>(link, link.layout.touch_rings_offset, session::kTouchLanes));
}

}  // namespace

OrStatus<std::unique_ptr<obj_client>> Client::open(const OpenRequest& request) {
  const auto epoch = process_epoch();
  if (!epoch) {
    return std::unexpected(fail(OBJ_ESYSTEM, "obj_open: %s: %s", epoch.error().where,
                                std::strerror(epoch.error().system_errno)));
  }
  auto link = connect(request);
  if (!link) return std::unexpected(link.error());
  register_for_membarrier();
  return std::make_unique<obj_client>(*epoch, std::move(*link), request);
}

OrStatus<SessionLink> Client::connect(const OpenRequest& request) {
  auto greeting = shake_hands(request);
  if (!greeting) return std::unexpected(greeting.error());
  return SessionLink::establish(std::move(*greeting), request.read_only);
}

Client::Client(ForkEpoch epoch, SessionLink link, const OpenRequest& request,
               std::shared_ptr<OpenScopes> open_scopes)
    : liveness_(epoch),
      link_(std::move(link)),
      is_read_only_(request.read_only),
      serial_(next_serial()),
      doorbell_(link_.table.header(), link_.bell_to_daemon.get()),
      pins_(link_.layout.pins_max, header_of(link_).pin_cells_used, epoch),
      reader_(link_.table, link_.arena.bytes(),
              part_of<PinCell>(link_, link_.layout.pins_offset, link_.layout.pins_max), pins_,
              touch_log_of(link_), doorbell_, serial_),
      fallback_(std::move(link_.fallback), link_.arena.bytes().size()),
      writer_(link_.writable_arena.bytes(), link_.page_bytes, &fallback_),
      range_lanes_(
          part_of<session::RangeLane>(link_, link_.layout.ranges_offset, link_.layout.range_lanes)),
      exchange_(
          link_.segment.bytes(), link_.layout,
          ExtentBounds{link_.arena.bytes().size(), link_.table.slot_count(), link_.fallback_bytes},
          reader_, doorbell_),
      progress_(exchange_, reader_, writer_, liveness_,
                DaemonLine(link_.socket.get(), link_.bell_to_client.get()),
                {request.spin_ns, request.grace_ns}, request.copy_threads),
      status_channel_(link_.socket.get(), request.grace_ns),
      direct_{{link_.table, status_channel_, epoch, request.spin_ns}, header_of(link_)},
      users_(open_scopes != nullptr),
      open_scopes_(open_scopes ? std::move(open_scopes)
                               : std::make_shared<OpenScopes>(link_.name, link_.socket_path)) {
  if (!request.prefault) return;
  // Views and puts have mappings of their own, and page tables with them.
  ::madvise(link_.arena.bytes().data(), arena_bytes(), MADV_POPULATE_READ);
  session::touch_first(link_.arena.bytes(), link_.page_bytes);
  writer_.prefault();
  // Rings and pin cells too; a kernel without this call has them fault one by one. The options
  // blocks are left out: they are large, and most clients use only the first few.
  ::madvise(link_.segment.bytes().data(), link_.layout.options_offset, MADV_POPULATE_WRITE);
}

Status Client::why_unusable() const {
  if (!liveness_.is_own()) {
    return fail(OBJ_EFORKED,
                "this client was opened by the parent process: open one in the child after fork()");
  }
  return disconnected();
}

bool Client::follow_handover() {
  if (!liveness_.usable() || !link_.table.has_daemon()) return false;
  const auto file =
      status_channel_.subscribe({session::kStatusMagic, session::StatusTopic::kControlSegment, {}});
  if (!file) return file.error() != OBJ_EDISCONNECTED;
  // The session may have ended meanwhile, and a table without its arena would give views of zeros.
  const std::lock_guard lock(let_go_mutex_);
  if (holds_ == Holds::kAll) link_.replace_table(*file);
  return true;
}

// Other threads may be amid a call, so the addresses stay valid. The table goes first: a thread
// that has pinned in it has stored its cell by then, and no later pin succeeds.
void Client::let_go() {
  using enum Mapping::Access;
  const std::lock_guard lock(let_go_mutex_);
  if (holds_ == Holds::kNothing || link_.table.is_served()) return;
  if (holds_ == Holds::kAll && !link_.control.replace_by_zeros(kReadOnly)) return;
  holds_ = Holds::kArena;
  direct_.connections.close_idle();
  direct_.hints.let_go();
  const uint32_t used = std::min(header_of(link_).pin_cells_used.load(), link_.layout.pins_max);
  while (clear_cells_ < used && reader_.pin_word(clear_cells_) == 0) clear_cells_++;
  if (clear_cells_ < used || open_buffers_.load(std::memory_order_relaxed) > 0) return;
  if (!link_.arena.replace_by_zeros(kReadOnly)) return;
  if (!link_.writable_arena.replace_by_zeros(kReadWrite)) return;
  link_.arena_file = UniqueFd(-1);
  fallback_.replace_file(link_.socket.get());
  holds_ = Holds::kNothing;
}

bool Client::is_unused() {
  const std::lock_guard lock(let_go_mutex_);
  return holds_ == Holds::kNothing && open_buffers_ == 0 && buffers_.all().empty() &&
         !progress_.has_requests();
}

bool Client::retire() {
  if (!users_.is_counted()) return false;
  if (link_.segment.bytes().empty()) return true;
  let_go();
  if (!is_unused()) return users_.is_closed();
  users_.close();
  // A call that has just left may have given the user something.
  if (!users_.is_empty() || !is_unused()) return true;
  progress_.close_queue();
  give_up_link();
  link_.segment = Mapping();
  return true;
}

void Client::give_up_link() {
  for (UniqueFd* fd :
       {&link_.socket, &link_.bell_to_daemon, &link_.bell_to_client, &link_.arena_file}) {
    UniqueFd(-1) = std::move(*fd);
  }
  link_.arena = Mapping();
  link_.writable_arena = Mapping();
  link_.control = Mapping();
  fallback_.leave_in_child();
}

void Client::leave_in_child() {
  give_up_link();
  progress_.leave_in_child();
  direct_.connections.leave_in_child();
  open_scopes_->leave_in_child();
  // The segment is not mapped here (MADV_DONTFORK), and its addresses may be another mapping's by
  // now.
}

}  // namespace obj::client
