// SPDX-License-Identifier: Apache-2.0
// node/restart/restart.hh -- a client's request for a restart, until the handover is due, and the
// settings that a restart cannot change.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>

#include "base/loop/workers.hh"
#include "base/os/unique_fd.hh"
#include "base/result.hh"
#include "client/session/hello.hh"
#include "node/base/config.hh"
#include "node/restart/manifest.hh"
#include "node/restart/successor.hh"

namespace obj {

[[nodiscard]] manifest::Settings fixed_settings_of(const NodeConfig& config);

// Why a daemon with `config` cannot take over from one with these settings. It is empty if it can.
[[nodiscard]] std::string why_no_takeover(const manifest::Settings& running,
                                          const NodeConfig& config);

void send_restart_reply(const UniqueFd& socket, session::RestartStatus status,
                        const std::string& text = {});

// The daemon goes on serving while jobs check the successor, allocate the manifest, and empty the
// arena's page tables. The last two would otherwise lengthen the pause.
//
// Lifetime: the workers and the arena must outlive it.  Threads: the reactor thread.
class Restart {
 public:
  Restart(Workers& workers, std::span<std::byte> arena);

  // Without this call, every request is refused. `on_leaving` is called when there is no way back.
  void enable(std::shared_ptr<const Successor> successor, std::function<void()> on_leaving);

  // Both return the client's end of the socket for the reply. kSystem.
  Result<UniqueFd> begin(const NodeConfig& config, uint64_t manifest_bytes);
  static Result<UniqueFd> refusal(session::RestartStatus status, const std::string& why);

  // The successor has passed its check. One of the next two must follow.
  [[nodiscard]] bool is_due() const { return is_due_; }
  void cancel(const std::string& why);
  // Returns the socket for the reply.
  UniqueFd commit();
  // REQUIRES: is_due().
  ManifestFile& manifest_file() { return *file_; }
  [[nodiscard]] const Successor& successor() const { return *successor_; }

  // Fills the arena's page tables in the background.
  void map_arena();

 private:
  void advise_arena(int advice, JobQueue::Call done);

  const std::span<std::byte> arena_;
  std::shared_ptr<const Successor> successor_;
  std::function<void()> on_leaving_;
  UniqueFd reply_{-1};  // none: no restart is under way
  std::shared_ptr<ManifestFile> file_;
  bool is_due_ = false;
  const std::unique_ptr<JobQueue> checks_;
  const std::unique_ptr<JobQueue> advice_;
};

}  // namespace obj
