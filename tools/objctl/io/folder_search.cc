// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/io/folder_search.hh"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "tools/objctl/io/folder_marks.hh"

namespace objctl {
namespace {

constexpr int64_t kSilentNodeMs = 60'000;  // well above the default node_loss_timeout_s
constexpr const char* kPartialAdvice = "; --partial takes what is there";

class Searcher {
 public:
  Searcher(const Session& session, const FolderSearch& search, const GlobalOptions& global)
      : session_(session), search_(search), global_(global), files_(session, global) {}

  Outcome<std::optional<FoundFolder>> run() {
    if (prefix_ == "/" || prefix_.size() > OBJ_NAME_BYTES_MAX) return std::nullopt;
    for (;;) {
      const obj_presence found = files_.probe(search_.object);
      if (is_object(found)) break;
      OBJ_TRY(const std::optional<Failure> obstacle, look_if_possible(found));
      if (obstacle && search_.takes_part && !listing_.files.empty()) {
        warn(obstacle->what, "the folder may be incomplete: " + obstacle->cause, global_);
        std::erase_if(listing_.files, [](const auto& each) { return each.second.is_gone(); });
        return FoundFolder{prefix_, std::move(listing_.files)};
      }
      if (obstacle) {
        if (obstacle->status == OBJ_ELOST || ms_left(kSilentNodeMs) <= 0) {
          const char* const advice = listing_.files.empty() ? "" : kPartialAdvice;
          return std::unexpected(
              Failure{obstacle->status, obstacle->what, obstacle->cause + advice});
        }
        pause(ms_left(kSilentNodeMs));
        continue;
      }
      if (!listing_.files.empty()) return FoundFolder{prefix_, std::move(listing_.files)};
      // The get of an object needs the last second to tell that there is none.
      const int64_t left_ms = search_.awaits_absent ? ms_left(0) - 1000 : 0;
      if (left_ms <= 0 || pause(left_ms)) break;
    }
    return std::nullopt;
  }

 private:
  [[nodiscard]] bool is_spelled_as_folder() const { return name_in(search_.object).ends_with('/'); }
  [[nodiscard]] bool looks_like_folder() const {
    return !listing_.files.empty() || !listing_.marks.empty() || is_spelled_as_folder();
  }

  [[nodiscard]] bool is_object(const obj_presence& found) const {
    if (found.place == OBJ_PLACE_UNKNOWN) return false;
    const bool may_be_empty =
        found.status == OBJ_ELOST || (found.status == OBJ_OK && found.data_bytes == 0);
    const bool is_marker = is_spelled_as_folder() && may_be_empty;
    return found.place != OBJ_PLACE_NOWHERE && !is_marker;
  }

  [[nodiscard]] int64_t waited_ms() const {
    return std::chrono::floor<std::chrono::milliseconds>(std::chrono::steady_clock::now() - start_)
        .count();
  }
  [[nodiscard]] int64_t ms_left(int64_t default_ms) const {
    const int64_t limit_ms = global_.timeout_ms ? *global_.timeout_ms : default_ms;
    return limit_ms < 0 ? INT32_MAX : limit_ms - waited_ms();
  }

  // Many ranks may wait, so the pauses grow. The put of an object of that name ends one, and
  // makes it return true.
  bool pause(int64_t left_ms) {
    const int64_t pause_ms = std::min(left_ms, std::clamp<int64_t>(waited_ms() / 8, 100, 2000));
    const auto end = std::chrono::steady_clock::now() + std::chrono::milliseconds(pause_ms);
    uint64_t version = 0;
    if (looks_like_folder() ||
        obj_get_newer(session_.get(), &search_.object.id, 0, static_cast<int32_t>(pause_ms),
                      nullptr, &version) != OBJ_OK) {
      std::this_thread::sleep_until(end);
      return false;
    }
    return true;
  }

  // While the directory is away, a name that may be an object's counts as no folder yet.
  Outcome<std::optional<Failure>> look_if_possible(const obj_presence& found) {
    if (found.place == OBJ_PLACE_UNKNOWN && !looks_like_folder()) return std::nullopt;
    Outcome<std::optional<Failure>> looked = look();
    const bool is_cut_off = !looked && looked.error().status == OBJ_EUNAVAILABLE;
    if (is_cut_off && search_.awaits_absent && !looks_like_folder()) return std::nullopt;
    return looked;
  }

  Outcome<void> list() {
    OBJ_TRY(listing_, files_.list(prefix_));
    std::erase_if(listing_.files, [](const auto& each) { return !each.second.exists(); });
    return {};
  }

  // Returns why the folder is not whole. A put that ends during the first listing can hide from it,
  // and one above the folder from both. The last look finds a put that has begun meanwhile.
  Outcome<std::optional<Failure>> look() {
    const std::string collapsed = collapsed_prefix(prefix_);
    if (collapsed != prefix_ && !files_.has_any(prefix_)) prefix_ = collapsed;
    for (int round = 0; round < 2; round++) {
      OBJ_DO(list());
      if (!looks_like_folder()) return std::nullopt;
      if (!listing_.marks.empty()) return unfinished(listing_.marks.begin()->second);
      OBJ_TRY(const std::optional<StoredFile> mark, find_mark_over(files_, prefix_));
      if (mark) return unfinished(*mark);
      if (auto loss = find_loss()) return loss;
    }
    return std::nullopt;
  }

  [[nodiscard]] Failure unfinished(const StoredFile& mark) const {
    return {OBJ_EUNAVAILABLE, what_,
            "a put or removal of name:" + folder_of_mark(mark) +
                " has not finished: wait for it, or put that folder again with --delete"};
  }

  [[nodiscard]] std::optional<Failure> find_loss() const {
    uint32_t gaps = listing_.gaps;
    for (const auto& [name, file] : listing_.files) {
      if (file.state == OBJ_STATE_MISSING) gaps |= OBJ_GAP_MISSING;
      if (file.state != OBJ_STATE_LOST) continue;
      return Failure{OBJ_ELOST, "get name:" + name,
                     "it was lost with its node: put it again, or remove it"};
    }
    if (gaps == 0) return std::nullopt;
    return Failure{(gaps & OBJ_GAP_CRASH) != 0 ? OBJ_ELOST : OBJ_EUNAVAILABLE, what_,
                   obj_gap_text(gaps)};
  }

  const Session& session_;
  const FolderSearch& search_;
  const GlobalOptions& global_;
  const StoredFiles files_;
  const std::string what_ = "get " + search_.object.spelling;
  const std::chrono::steady_clock::time_point start_ = std::chrono::steady_clock::now();
  std::string prefix_ = folder_prefix(name_in(search_.object));
  FolderListing listing_;
};

}  // namespace

Outcome<std::optional<FoundFolder>> find_folder(const Session& session, const FolderSearch& search,
                                                const GlobalOptions& global) {
  return Searcher(session, search, global).run();
}

}  // namespace objctl
