// SPDX-License-Identifier: Apache-2.0
// node/journal/spill_ids.hh -- ties a node's spill directories to its journal, so that a start
// notices when one of them has come without the other. See "The place of the state" in
// docs/internals/decision_stores.md.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/object_id.hh"
#include "node/base/config.hh"
#include "spill/journal/journal.hh"
#include "spill/why_away.hh"

namespace obj {

// Each spill directory has a *label*: a small file with a random id and the stem of the journal.
// The journal records the ids. All calls block.
class SpillIds {
 public:
  // Reads the labels. REQUIRES: the node's id is set.
  SpillIds(const NodeConfig& config, const WhyAway& why_away);

  // The stems at which the labels' journals lie, if the state directory has changed since.
  const std::vector<std::string>& former_stems() const { return former_; }

  // Whether the node may lack objects that it had when it stopped, or cannot tell. It logs why.
  // `journal` has taken over the files at former_stems().
  bool find_losses(Journal& journal);
  // Labels and records the directories. Call it after find_losses(), and after the journal has been
  // given what follows from a loss. REQUIRES: no other objd uses the directories.
  void save(Journal& journal) const;

  struct Label {
    ObjectId id;
    std::string stem;
  };

 private:
  struct Folder {
    std::string path;
    std::string label_path;
    bool is_present = false;
    std::optional<Label> label{};
  };

  bool owns_journal(const Folder& folder) const;

  const std::string stem_;
  const bool is_alone_;
  std::vector<Folder> folders_;
  std::vector<std::string> former_;
  std::vector<JournalEntry> retired_;  // records of directories that have gone
};

}  // namespace obj
