// SPDX-License-Identifier: Apache-2.0
// spill/disk/directory_recovery.hh -- opens a spill directory and recovers its segments.
#pragma once

#include <cstdint>
#include <unordered_set>
#include <vector>

#include "spill/disk/committer.hh"
#include "spill/disk/record_twins.hh"
#include "spill/disk/segment_files.hh"
#include "spill/spill_tier.hh"

namespace obj {

// What recovery found, summed over all directories.
struct SpillFindings {
  std::vector<FoundRecord> records;
  std::vector<FoundRecord> second_copies;  // possibly of records in other directories
  // Records of both lists that may never have been acknowledged and could not be read to check.
  std::unordered_set<SpillPlace, SpillPlaceHash> unread;
  uint64_t damaged_entries = 0;
  uint64_t lost_records = 0;
  uint64_t damaged_segments = 0;
  uint64_t unread_pages = 0;        // index pages; their records are not found
  uint64_t unfinished_records = 0;  // never acknowledged; their space is free
};

struct RecoveredDirectory {
  uint32_t mark = 0;             // see SpillDirectory::mark()
  uint32_t next_number = 1;      // of the next segment
  uint64_t unread_segments = 0;  // skipped, or with an unreadable index page
  CommitBacklog backlog;
};

// Locks the directory, reads its indexes into `files`, and verifies the records whose commit may
// not have completed. Blocks. After an error no file is open.
// kExists: another daemon holds the lock. is_out_of_files(): there are too many segments to open.
Result<RecoveredDirectory> recover_directory(SegmentFiles& files, SpillFindings& findings);

}  // namespace obj
