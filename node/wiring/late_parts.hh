// SPDX-License-Identifier: Apache-2.0
// node/wiring/late_parts.hh -- what a daemon needs for its start, and a machine that boots may get
// late: addresses and mounts. It tells a folder whose file system is not mounted from a new, empty
// one.
#pragma once

#include <string>

#include "directory/host/directory_host.hh"
#include "node/base/config.hh"

namespace obj {

// A sentence with cause and fix if /etc/fstab has a file system for `folder` that is not mounted.
// Otherwise empty. Blocks.
std::string check_fstab(const std::string& folder);

// Begins with check_fstab(). Notes where the file system of `folder` is mounted, in a file on
// another file system: in state_directory, in `service_folder` (systemd's $STATE_DIRECTORY, or
// null), or beside the socket. If an earlier note names a mount point that is bare now, it returns
// a sentence with cause and fix, and keeps that note. Otherwise it returns nothing. Blocks.
std::string check_mount(const NodeConfig& config, const char* service_folder,
                        const std::string& folder);

// A sentence with cause and fix about the first host name, address or mount that is missing. Empty:
// the daemon can start, or would fail for a reason that does not pass. Both block.
[[nodiscard]] std::string why_too_early(const NodeConfig& config);
[[nodiscard]] std::string why_too_early(const DirectoryHostOptions& options);

}  // namespace obj
