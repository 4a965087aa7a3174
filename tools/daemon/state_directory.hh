// SPDX-License-Identifier: Apache-2.0
// tools/daemon/state_directory.hh -- the folder of a daemon's state, where nobody has chosen one.
// See "The place of the state" in docs/internals/decision_stores.md.
#pragma once

#include <expected>
#include <functional>
#include <string>

#include "base/os/unique_fd.hh"
#include "tools/daemon/setting.hh"

namespace obj {

// A folder below $XDG_STATE_HOME/objd/HOST, or else ~/.local/state/objd/HOST. The hash of `whole`
// tells apart the daemons that have the same `name`.
std::string default_state_folder(const std::string& name, const std::string& whole);

// Its default is $STATE_DIRECTORY, or else what `own_folder` returns. `take` gets the value, and
// whether it is that folder.
Setting state_directory_setting(
    const std::string& help, const std::function<std::string()>& own_folder,
    const std::function<void(const std::string& folder, bool is_default)>& take);

// Makes a default folder, and removes the disposable ones beside it that no daemon has used for 30
// days. A folder is disposable while `must_last` has been false at each of its starts. The
// descriptor tells other daemons that this one runs. On failure: a sentence with cause and mend.
std::expected<UniqueFd, std::string> open_state_directory(const std::string& folder,
                                                          bool must_last);

}  // namespace obj
