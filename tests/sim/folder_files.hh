// SPDX-License-Identifier: Apache-2.0
// tests/sim/folder_files.hh -- the workload's folder: files are added on all nodes and never
// change, and a listing that lacks one must say so.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "node/status/listing_report.hh"
#include "tests/sim/fault_plan.hh"
#include "tests/sim/recorded_cluster.hh"

namespace obj::sim::history {

// Lifetime: `site` must outlive it.
class FolderFiles {
 public:
  FolderFiles(uint64_t seed, RecordedCluster& site) : dice_(seed), site_(site) {}

  // Call it now and then.
  void act() {
    note_known();
    const uint32_t node = dice_.one_of(site_.living());
    if (!site_.takes_calls(node)) return;
    if (dice_.chance(6)) put(site_.cluster.node(node));
    if (dice_.chance(30)) list(node);
  }
  // An operator accepts the losses, so only later files count.
  void forget_gaps() {
    site_.cluster.node(dice_.one_of(site_.living())).ask(op::Forget{0});
    note_forget();
  }
  void note_forget() {
    for (File& file : files_) file.is_excused = true;
  }

  [[nodiscard]] std::vector<ObjectId> ids() const {
    std::vector<ObjectId> all;
    for (const File& file : files_) all.push_back(object_id_from_name(file.name));
    return all;
  }

  std::vector<Violation> violations;
  int whole_listings = 0;
  int listings_with_gaps = 0;

 private:
  static constexpr size_t kFilesMax = 12;

  struct File {
    std::string name;
    Time known_at = kNever;  // a leader has had it, and has stored all its decisions
    bool is_excused = false;
  };

  // It may fail, and then no leader ever knows the file.
  void put(WholeNode& node) {
    if (files_.size() == kFilesMax || node.parts().is_draining()) return;
    const std::string name = "folder/" + std::to_string(files_.size());
    node.begin_put(object_id_from_name(name), {}, {.name = name}, 0);
    files_.push_back({name});
  }

  void note_known() {
    if (!site_.leader()) return;
    directory::DirectoryState& state = site_.leader_state();
    if (!state.decisions().is_stored(state.decisions().last_change())) return;
    for (File& file : files_) {
      if (file.known_at != kNever) continue;
      const auto copies = state.describe(object_id_from_name(file.name)).copies;
      const auto is_present = [&](const auto& each) {
        return state.members().is_present(each.node.node);
      };
      if (std::ranges::any_of(copies, is_present)) file.known_at = site_.now();
    }
  }

  void list(uint32_t node) {
    const ListQuery query{
        .is_cluster = true, .prefix = "folder/", .count_max = kFilesMax, .with_missing = true};
    report_listing(site_.cluster.node(node).parts(), query, site_.cluster.now_ns(),
                   [this, began = site_.now()](const ListPage& page) { judge(page, began); });
  }

  // A gap shows only beside a file that is older than it. It ends with the directory's disk.
  void judge(const ListPage& page, Time began) {
    if (!page.error.empty()) return;
    if ((page.gaps & (kGapAway | kGapCrash)) != 0) listings_with_gaps++;
    if ((page.gaps & ~kGapUnflushed) != 0 || !site_.history.wipes.empty()) return;
    whole_listings++;
    Time oldest_found = kNever;
    std::vector<const File*> absent;
    for (const File& file : files_) {
      const auto found = std::ranges::find_if(
          page.objects, [&](const auto& each) { return each.attributes->name == file.name; });
      if (found == page.objects.end()) {
        absent.push_back(&file);
      } else if (found->state != ListedState::kLost && found->state != ListedState::kMissing) {
        oldest_found = std::min(oldest_found, file.known_at);
      }
    }
    for (const File* const file : absent) {
      if (file->is_excused || file->known_at >= began || file->known_at < oldest_found) continue;
      violations.push_back({"a listing tells its gaps", std::nullopt,
                            "it lacks " + file->name + ", known since " + time_text(file->known_at),
                            site_.now()});
    }
  }

  Dice dice_;
  RecordedCluster& site_;
  std::vector<File> files_;
};

}  // namespace obj::sim::history
