// SPDX-License-Identifier: Apache-2.0
#include "node/restart/restart.hh"

#include <sys/mman.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <string_view>
#include <utility>

#include "base/log.hh"
#include "base/os/kernel.hh"
#include "base/os/packet.hh"
#include "node/restart/successor.hh"

namespace obj {
namespace {

// Those up to node_id shape what is handed over. A mistake in the others shows only when the old
// daemon has given up its ports and files, and cannot go on.
constexpr auto kFixedKeys = std::to_array<std::string_view>(
    {"socket", "object_store_memory", "huge_pages", "objects_max", "fallback_directory",
     "fallback_capacity", "node_id", "listen", "directory_listen", "embedded_directory",
     "transport", "rdma_device", "state_directory"});

constexpr const char* kFixedAdvice = ": undo that, or stop objd and start it";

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
  ManifestFile sample;
  sample.add(settings);
  sample.finish();
  if (sample.has_failed()) return "objd has no memory or no descriptor left for a manifest";
  return successor.check(sample.file().get());
}

}  // namespace

manifest::Settings fixed_settings_of(const NodeConfig& config) {
  manifest::Settings settings{.has_storage = config.spill.is_wanted()};
  for (const ShownSetting& each : config.shown) {
    if (std::ranges::find(kFixedKeys, each.key) == kFixedKeys.end()) continue;
    settings.fixed.push_back({each.key, each.value, each.origin == "default"});
  }
  return settings;
}

// A default may differ between releases. The successor then keeps what it is handed.
std::string why_no_takeover(const manifest::Settings& running, const NodeConfig& config) {
  const manifest::Settings wanted = fixed_settings_of(config);
  for (const manifest::Setting& next : wanted.fixed) {
    const auto known = std::ranges::find(running.fixed, next.key, &manifest::Setting::key);
    if (known == running.fixed.end() || known->value == next.value) continue;
    if (known->is_default && next.is_default) continue;
    return "a restart cannot change " + next.key + " from '" + known->value + "' to '" +
           next.value + "'" + kFixedAdvice;
  }
  if (wanted.has_storage == running.has_storage) return {};
  return std::string("a restart cannot add the first spill_directory or remove the last") +
         kFixedAdvice;
}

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
  file_ = std::make_shared<ManifestFile>();
  checks_->post(
      [why, successor = successor_, settings = fixed_settings_of(config), out = file_,
       manifest_bytes] {
        *why = check_successor(*successor, settings);
        if (why->empty()) out->reserve(manifest_bytes);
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
  file_.reset();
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
