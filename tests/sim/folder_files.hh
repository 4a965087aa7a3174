// SPDX-License-Identifier: Apache-2.0
// tests/sim/folder_files.hh -- the workload's folder: all nodes write and remove files, files in
// parts and marks, and a listing that is not whole must say so.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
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
    if (dice_.chance(9)) put(node);
    if (dice_.chance(3) && !files_.empty()) remove(node, files_[dice_.below(files_.size())]);
    finish_parts();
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
  // The writers of parts end.
  void close_scopes() {
    writer_.reset();
    for (const File& file : files_) {
      for (const uint32_t node : nodes_in(file.scope != kNoScope ? site_.living() : 0))
        site_.cluster.node(node).ask(op::CloseScope{file.scope});
    }
  }

  std::vector<Violation> violations;
  int whole_listings = 0;
  int listings_with_gaps = 0;

 private:
  static constexpr size_t kFilesMax = 16;

  struct File {
    std::string name;
    Time known_at = kNever;    // a leader has had it, and has stored all its decisions
    bool is_excused = false;   // it may be absent
    bool must_fail = false;    // its writer had no such mark
    ScopeId scope = kNoScope;  // of its parts
    Version version = 0;
  };

  // It may fail, and then no leader ever knows the file. A second name of a file in parts stands
  // for a rename.
  void put(uint32_t number) {
    WholeNode& node = site_.cluster.node(number);
    if (files_.size() == kFilesMax || node.parts().is_draining() || writer_) return;
    const std::string own = std::to_string(files_.size());
    File file{"folder/" + std::string(dice_.chance(30) ? "sub/" : "") + own};
    const File other = files_.empty() ? File() : files_[dice_.below(files_.size())];
    Version mark =
        is_mark(other.name) && file.name.starts_with(parent_of(other.name)) ? other.version : 0;
    if (dice_.chance(12)) {
      file.name = "folder/sub/" + std::string(kMarkPrefix) + own + "/";
      mark = 0;
    } else if (dice_.chance(8)) {
      file.must_fail = true;
      mark = 1;
    } else if (other.scope != kNoScope) {
      file.scope = other.scope;
    } else if (dice_.chance(30)) {
      const std::string scope = std::string(kFileScopePrefix) + own;
      file.scope = scope_id_of(scope);
      node.ask(op::OpenScope{scope, 0, false});
      writer_ = number;
    }
    files_.push_back(file);
    if (!writer_) write(node, file, mark);
  }

  void finish_parts() {
    if (!writer_) return;
    const bool is_alive = (site_.living() & only(*writer_)) != 0 && site_.takes_calls(*writer_);
    if (is_alive && !site_.cluster.node(*writer_).parts().is_file_scope(files_.back().scope) &&
        dice_.chance(90))
      return;
    if (is_alive) write(site_.cluster.node(*writer_), files_.back(), 0);
    writer_.reset();
  }

  // As libobj does, it puts a manifest only while its node knows the scope.
  void write(WholeNode& node, const File& file, Version mark) {
    static constexpr FileManifest kManifest;
    const bool has_parts = file.scope != kNoScope;
    if (node.parts().is_draining() || (has_parts && !node.parts().is_file_scope(file.scope)))
      return;
    const bool is_plain = !has_parts && mark == 0 && !is_mark(file.name) && dice_.chance(25);
    node.begin_put(object_id_from_name(file.name),
                   std::as_bytes(std::span(&kManifest, has_parts ? 1 : 0)),
                   {.scope = file.scope, .name = file.name}, 0,
                   is_plain ? session::PutTerms() : file_terms(mark));
  }

  // A delete of another version must fail.
  void remove(uint32_t node, File& file) {
    const bool is_stale = dice_.chance(25);
    if (file.version == 0) return;
    file.is_excused = file.is_excused || !is_stale;
    site_.cluster.node(node).ask(op::Delete{object_id_from_name(file.name),
                                            file_terms(0, file.version + (is_stale ? 1 : 0))});
  }

  void note_known() {
    if (!site_.leader()) return;
    directory::DirectoryState& state = site_.leader_state();
    if (!state.decisions().is_stored(state.decisions().last_change())) return;
    for (File& file : files_) {
      if (file.known_at != kNever) continue;
      const directory::Located located = state.describe(object_id_from_name(file.name));
      const auto is_present = [&](const auto& each) {
        return state.members().is_present(each.node.node);
      };
      if (std::ranges::none_of(located.copies, is_present)) continue;
      file.known_at = site_.now();
      file.version = located.shape.version;
      if (file.must_fail) violate("a write needs its mark", file.name + " was put");
    }
  }

  void list(uint32_t node) {
    const ListQuery query{.is_cluster = true,
                          .prefix = "folder/",
                          .count_max = 2 * kFilesMax,
                          .with_missing = true,
                          .is_of_files = true};
    report_listing(site_.cluster.node(node).parts(), query, site_.cluster.now_ns(),
                   [this, began = site_.now()](const ListPage& page) { judge(page, began); });
  }

  // A gap ends with the directory's disk.
  void judge(const ListPage& page, Time began) {
    if (!page.error.empty()) return;
    if ((page.gaps & (kGapAway | kGapCrash)) != 0) listings_with_gaps++;
    if ((page.gaps & ~(kGapUnflushed | kGapUnfinished)) != 0 || !site_.history.wipes.empty())
      return;
    whole_listings++;
    for (const File& file : files_) {
      if (file.is_excused || file.known_at >= began) continue;
      const auto is_it = [&](const auto& each) { return each.attributes->name == file.name; };
      if (std::ranges::none_of(page.objects, is_it)) {
        violate("a listing tells its gaps",
                "it lacks " + file.name + ", known since " + time_text(file.known_at));
      } else if (is_mark(file.name) && (page.gaps & kGapUnfinished) == 0) {
        violate("a listing tells its marks", "it passes over " + file.name);
      }
    }
  }

  void violate(const char* promise, const std::string& how) {
    violations.push_back({promise, std::nullopt, how, site_.now()});
  }

  Dice dice_;
  RecordedCluster& site_;
  std::vector<File> files_;
  std::optional<uint32_t> writer_;  // its node opens the scope of the last file
};

}  // namespace obj::sim::history
