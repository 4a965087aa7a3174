// SPDX-License-Identifier: Apache-2.0
#include "node/session/buffer_service.hh"

#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <expected>
#include <span>

#include "base/os/packet.hh"
#include "base/parse.hh"

namespace obj {
namespace {

using session::BufferStatus;

// As many as the processes of a node with eight GPUs, which register their pools at the same time.
constexpr uint32_t kBufferJobsMax = 8;

struct RequestSockets {
  UniqueFd ours;
  UniqueFd clients;
};

Result<RequestSockets> open_request_sockets() {
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends.data()) != 0) {
    return std::unexpected(Error{ErrorCode::kSystem, errno, "socketpair"});
  }
  return RequestSockets{UniqueFd(ends[0]), UniqueFd(ends[1])};
}

// False: the client has given up.
bool send_buffer_reply(const UniqueFd& socket, BufferStatus status, uint32_t number,
                       const std::string& text = {}) {
  session::BufferReply reply{status, number, {}};
  text.copy(reply.text, sizeof reply.text - 1);
  return send_packet(socket.get(), std::as_bytes(std::span(&reply, 1)), {}).has_value();
}

std::span<std::byte> data_of(session::RangeLane& lane) { return lane.data; }

}  // namespace

// What a request shares with its job.
struct BufferService::Arrival {
  Arrival(UniqueFd end, const session::BufferExtent& wanted)
      : socket(std::move(end)), extent(wanted) {}

  void receive() {
    session::BufferFile file{};
    auto packet = receive_packet(socket.get(), &file, sizeof file, 0);
    if (!packet || packet->is_cut || packet->size_bytes != sizeof file || packet->fds.size() != 1) {
      memory = std::unexpected(
          BufferRefusal{BufferStatus::kInvalid, "the request came without exactly one descriptor"});
      return;
    }
    memory = ClientMemory::map(std::move(packet->fds.front()), extent,
                               (file.flags & session::kSealBuffer) != 0);
  }

  UniqueFd socket;
  const session::BufferExtent extent;
  std::expected<std::unique_ptr<ClientMemory>, BufferRefusal> memory;
};

BufferService::BufferService(BufferTable& table, Reactor& reactor, Workers& workers,
                             uint64_t bytes_max)
    : table_(table),
      reactor_(reactor),
      bytes_max_(bytes_max),
      arrivals_(workers.open(JobKind::kMayHang, kBufferJobsMax)),
      unmappings_(workers.open(JobKind::kBlocking, kBufferJobsMax)) {}

BufferService::~BufferService() {
  self_.reset();  // a job that is dropped with its queue may hold the last reference to a buffer
  for (Request& request : requests_) {
    if (request.is_watched) reactor_.unwatch(request.arrival->socket.get(), request);
  }
}

BufferTotals BufferService::totals() const {
  BufferTotals all = totals_;
  if (cards_ == nullptr) return all;
  all.direct_bytes = cards_->counters().direct_bytes;
  all.staged_bytes = cards_->counters().staged_bytes;
  all.bypassed_bytes = cards_->counters().bypassed_bytes;
  return all;
}

// Empty if no limit is in the way.
std::string BufferService::why_refused(const session::BufferExtent& extent) const {
  if (totals_.buffers >= ClientMemory::kCountMax) {
    return "this node has " + std::to_string(totals_.buffers) +
           " registered buffers, which is its limit: use fewer and larger ones";
  }
  if (totals_.bytes + extent.size_bytes <= bytes_max_) return {};
  return "a buffer of " + size_text(extent.size_bytes) + " exceeds this node's limit of " +
         size_text(bytes_max_) + ", of which " + size_text(totals_.bytes) +
         " is in use: free other buffers, or raise registered_memory_max";
}

Result<UniqueFd> BufferService::add(SessionId session, const session::BufferExtent& extent) {
  OBJ_TRY(RequestSockets ends, open_request_sockets());
  if (!extent.is_valid()) {
    send_buffer_reply(ends.ours, BufferStatus::kInvalid, 0, "no file has such an offset and size");
    return std::move(ends.clients);
  }
  if (const std::string why = why_refused(extent); !why.empty()) {
    totals_.refusals++;
    send_buffer_reply(ends.ours, BufferStatus::kLimit, 0, why);
    return std::move(ends.clients);
  }
  Request& request = requests_.emplace_back(
      *this, session, std::make_shared<Arrival>(std::move(ends.ours), extent));
  if (const auto watched = reactor_.watch(request.arrival->socket.get(), request); !watched) {
    requests_.pop_back();
    return std::unexpected(watched.error());
  }
  descriptors_++;
  totals_.buffers++;
  totals_.bytes += extent.size_bytes;
  return std::move(ends.clients);
}

void BufferService::receive(Request& request) {
  reactor_.unwatch(request.arrival->socket.get(), request);
  request.is_watched = false;
  arrivals_->post([arrival = request.arrival] { arrival->receive(); },
                  [this, &request] { on_received(request); });
}

void BufferService::on_received(Request& request) {
  const auto& memory = request.arrival->memory;
  if (!memory || cards_ == nullptr) return finish(request);
  cards_->add((*memory)->bytes(), [this, &request] { finish(request); });
}

void BufferService::finish(Request& request) {
  Arrival& arrival = *request.arrival;
  if (arrival.memory) {
    const uint32_t number = table_.add(request.session, share(std::move(*arrival.memory)));
    if (!send_buffer_reply(arrival.socket, BufferStatus::kOk, number)) {
      table_.remove(request.session, number);
    }
  } else {
    discharge(arrival.extent.size_bytes);
    const BufferRefusal& refusal = arrival.memory.error();
    send_buffer_reply(arrival.socket, refusal.status, 0, refusal.text);
  }
  // Further descriptors may wait in the socket, and close with it.
  arrivals_->post([socket = std::move(arrival.socket)] {}, [this] { descriptors_--; });
  requests_.remove_if([&request](const Request& each) { return &each == &request; });
}

void BufferService::adopt(SessionId session, uint32_t number,
                          std::unique_ptr<ClientMemory> memory) {
  const std::span<std::byte> bytes = memory->bytes();
  totals_.buffers++;
  totals_.bytes += bytes.size();
  std::shared_ptr<RegisteredBuffer> buffer = share(std::move(memory));
  // The registration holds the buffer, which may be removed only afterwards.
  if (cards_ != nullptr) cards_->add(bytes, [buffer] {});
  table_.add(session, number, std::move(buffer));
}

std::shared_ptr<RegisteredBuffer> BufferService::share(std::unique_ptr<ClientMemory> memory) {
  descriptors_++;
  const auto on_unused = [self = std::weak_ptr(self_)](ClientMemory* unused) {
    std::unique_ptr<ClientMemory> owned(unused);
    if (const auto service = self.lock()) (*service)->release(std::move(owned));
  };
  std::shared_ptr<ClientMemory> buffer(memory.release(), on_unused);
  auto count = [this, buffer] {
    totals_.small_page_bytes += buffer->small_page_bytes().value_or(0);
  };
  if (buffer->small_page_bytes()) {
    count();
  } else {
    // It is a predecessor's, and the pause of the restart does not wait for its pages.
    unmappings_->post([adopted = buffer.get()] { adopted->populate(); }, std::move(count));
  }
  return buffer;
}

Result<UniqueFd> BufferService::remove(SessionId session, uint32_t number) {
  OBJ_TRY(RequestSockets ends, open_request_sockets());
  // Nothing can be sent to it then, so the core may close it.
  ::shutdown(ends.ours.get(), SHUT_RD);
  if (const auto buffer = table_.find(session, number)) {
    removals_.emplace(buffer.get(), std::move(ends.ours));
    descriptors_++;
    table_.remove(session, number);
  } else {
    send_buffer_reply(ends.ours, BufferStatus::kInvalid, 0, "the session has no such buffer");
  }
  return std::move(ends.clients);
}

void BufferService::release(std::unique_ptr<ClientMemory> memory) {
  if (cards_ == nullptr) return unmap(std::move(memory));
  const std::span<std::byte> bytes = memory->bytes();
  cards_->remove(bytes, [this, held = std::move(memory)]() mutable { unmap(std::move(held)); });
}

void BufferService::unmap(std::unique_ptr<ClientMemory> memory) {
  totals_.small_page_bytes -= memory->small_page_bytes().value_or(0);
  auto removal = removals_.extract(memory.get());
  UniqueFd waiter = removal.empty() ? UniqueFd(-1) : std::move(removal.mapped());
  const size_t closed = removal.empty() ? 1 : 2;
  auto done = [this, closed, size_bytes = memory->bytes().size(), socket = std::move(waiter)] {
    descriptors_ -= closed;
    discharge(size_bytes);
    if (socket.get() >= 0) send_buffer_reply(socket, BufferStatus::kOk, 0);
  };
  unmappings_->post([held = std::move(memory)]() mutable { held.reset(); }, std::move(done));
}

void BufferService::discharge(uint64_t size_bytes) {
  totals_.buffers--;
  totals_.bytes -= size_bytes;
}

void BufferService::add_lanes(SessionId session, std::shared_ptr<session::RangeLane[]> lanes,
                              uint32_t count) {
  if (cards_ == nullptr) return;
  for (session::RangeLane& lane : std::span(lanes.get(), count)) cards_->add(data_of(lane), {});
  lanes_.emplace(session, Lanes{std::move(lanes), count});
}

void BufferService::end_session(SessionId session) {
  table_.end_session(session);
  // That wakes a request that waits for its file, and makes the reply to any other fail.
  for (const Request& request : requests_) {
    if (request.session == session) ::shutdown(request.arrival->socket.get(), SHUT_RDWR);
  }
  const auto found = lanes_.extract(session);
  if (found.empty() || cards_ == nullptr) return;
  const Lanes& lanes = found.mapped();
  for (session::RangeLane& lane : std::span(lanes.memory.get(), lanes.count)) {
    cards_->remove(data_of(lane), [mapped = lanes.memory] {});
  }
}

}  // namespace obj
