// SPDX-License-Identifier: Apache-2.0
// tools/objrun/rendezvous.hh -- the shared folder in which a job's hosts find its coordinator.
#pragma once

#include <optional>
#include <string>
#include <utility>

#include "tools/objrun/channel.hh"
#include "tools/outcome.hh"

namespace objrun {

struct Invitation {
  std::string host;
  Endpoint coordinator;
  std::string token;   // admits a supervisor; crosses the network
  std::string secret;  // the daemons'; never leaves the files
};

// Uses only what NFS does atomically, exclusive creation and rename, and no locks.
class Rendezvous {
 public:
  // Opens or creates BASE/objrun-UID, which must be closed to other users. An empty `base` means
  // $OBJRUN_RENDEZVOUS, or else ~/.cache.
  static Outcome<Rendezvous> open(const std::string& base);

  // False if the user has named no folder, and ~/.cache is not usable.
  static bool is_available(const std::string& base);

  // The entry that tells guests where the job `name` is.
  static std::string entry_for_guests(const std::string& name) { return "job-" + name; }

  // The entry that tells the new hosts of a restarted job where its store is.
  static std::string entry_for_restart(const std::string& launch) { return launch + ".store"; }

  // Creates the entry. False if it exists: exactly one of all callers gets true.
  Outcome<bool> claim(const std::string& entry, const Invitation& invitation) const;

  // Empty if the entry is missing, another user's, or not completely written yet.
  std::optional<Invitation> read(const std::string& entry) const;

  void rename(const std::string& entry, const std::string& new_name) const;
  void remove(const std::string& entry) const;

  // Entries that were not refreshed for a day are left from killed jobs.
  void refresh(const std::string& entry) const;
  void remove_expired() const;

  const std::string& path() const { return path_; }

 private:
  explicit Rendezvous(std::string path) : path_(std::move(path)) {}
  std::string path_of(const std::string& entry) const { return path_ + "/" + entry; }

  std::string path_;
};

}  // namespace objrun
