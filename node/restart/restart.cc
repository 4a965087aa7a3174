// SPDX-License-Identifier: Apache-2.0
#include "node/restart/restart.hh"

#include <sys/mman.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "base/log.hh"
#include "base/os/kernel.hh"
#include "base/os/packet.hh"
#include "node/restart/bequest.hh"
#include "node/restart/fixed_settings.hh"

namespace obj {
namespace {

// Returns the client's end.
Result<UniqueFd> open_reply_sockets(UniqueFd& ours) {
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends.data()) != 0) {
    return std::unexpected(Error{ErrorCode::kSystem, errno, "socketpair"});
  }
  ours = UniqueFd(ends[0]);
  ::shutdown(ends[0], SHUT_RD);  // so that no descriptor can be sent to it
  return UniqueFd(ends[1]);
}

std::string check_successor(const Successor& successor, const manifest::Settings& settings) {
  Bequest sample;
  sample.add(settings);
  sample.finish();
  if (sample.has_failed()) return "objd has no memory or no descriptor left for a manifest";
  return successor.check(sample.file().get());
}

}  // namespace

void send_restart_reply(const UniqueFd& socket, session::RestartStatus status,
                        const std::string& text) {
  session::RestartReply reply{status, {}};
  text.copy(reply.text, sizeof reply.text - 1);
  // The client may have gone.
  static_cast<void>(send_packet(socket.get(), std::as_bytes(std::span(&reply, 1)), {}).has_value());
}

Restart::Restart(Workers& workers, std::span<std::byte> arena)
    : arena_(arena),
      checks_(workers.open(JobKind::kMayHang, 1)),
      advice_(workers.open(JobKind::kBlocking, 1)) {}

void Restart::enable(std::shared_ptr<const Successor> successor, std::function<void()> on_leaving) {
  successor_ = std::move(successor);
  on_leaving_ = std::move(on_leaving);
}

Result<UniqueFd> Restart::refusal(session::RestartStatus status, const std::string& why) {
  UniqueFd ours(-1);
  OBJ_TRY(UniqueFd clients, open_reply_sockets(ours));
  send_restart_reply(ours, status, why);
  return clients;
}

Result<UniqueFd> Restart::begin(const NodeConfig& config, uint64_t manifest_bytes) {
  using enum session::RestartStatus;
  if (!successor_) return refusal(kRefused, "this node is part of another program");
  if (reply_.get() >= 0 || is_due_) return refusal(kRefused, "another restart is under way");
  OBJ_TRY(UniqueFd clients, open_reply_sockets(reply_));
  const auto why = std::make_shared<std::string>();
  bequest_ = std::make_shared<Bequest>();
  checks_->post(
      [why, successor = successor_, settings = fixed_settings_of(config), bequest = bequest_,
       manifest_bytes] {
        *why = check_successor(*successor, settings);
        if (why->empty()) bequest->reserve(manifest_bytes);
      },
      [this, why] {
        if (!why->empty()) return cancel(*why);
        advise_arena(MADV_DONTNEED, [this] { is_due_ = true; });
      });
  return clients;
}

void Restart::cancel(const std::string& why) {
  log::error("restart_refused", {{"reason", why}, {"note", "objd goes on as it was"}});
  send_restart_reply(std::exchange(reply_, UniqueFd(-1)), session::RestartStatus::kRefused, why);
  bequest_.reset();
  if (std::exchange(is_due_, false)) map_arena();
}

UniqueFd Restart::commit() {
  on_leaving_();
  return std::move(reply_);
}

// A read maps shared memory writable too, and many pages with each fault.
void Restart::map_arena() { advise_arena(MADV_POPULATE_READ, nullptr); }

// The mapping is shared, so no advice changes its bytes. Each call holds the process's address
// space, hence the slices.
void Restart::advise_arena(int advice, JobQueue::Call done) {
  constexpr size_t kSliceBytes = size_t{64} << 20;
  for (size_t start = 0; start < arena_.size(); start += kSliceBytes) {
    const auto slice = arena_.subspan(start, std::min(kSliceBytes, arena_.size() - start));
    advice_->post([slice, advice] { ::madvise(slice.data(), slice.size(), advice); }, nullptr);
  }
  advice_->post([] {}, std::move(done));
}

}  // namespace obj
