// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/completion.cc -- `objctl completion`: the shell's completion script.
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/commands/completion_script.hh"
#include "tools/objctl/io/descriptor.hh"

namespace objctl {

Outcome<int> run(const CompletionOptions&, const GlobalOptions&) {
  // The command line admits only bash so far.
  OBJ_DO(print(kBashCompletion));
  return kExitOk;
}

}  // namespace objctl
