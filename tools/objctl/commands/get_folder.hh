// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/get_folder.hh -- `objctl get` of the files below a name.
#pragma once

#include "tools/objctl/commands/get_ranges.hh"

namespace objctl {

// Whether the options name a target that a folder could be written to.
bool can_take_folder(const GetOptions& options);

// Returns false, and does nothing, if the name is that of an object or has no files below it.
// See FolderSearch for `awaits_absent`.
Outcome<bool> get_folder(const Session& session, const GetOptions& options,
                         const GlobalOptions& global, bool awaits_absent);

}  // namespace objctl
