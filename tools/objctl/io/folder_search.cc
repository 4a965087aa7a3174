// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/io/folder_search.hh"

#include <algorithm>
#include <utility>

namespace objctl {
namespace {

class Searcher {
 public:
  Searcher(const Session& session, const FolderSearch& search, const GlobalOptions& global)
      : search_(search), global_(global), files_(session, global), patience_(global) {}

  Outcome<std::optional<FoundFolder>> run() {
    if (prefix_ == "/" || prefix_.size() > OBJ_NAME_BYTES_MAX) return std::nullopt;
    while (true) {
      const obj_presence found = files_.probe(search_.object);
      if (is_object(found)) return std::nullopt;
      // While the directory is away, a name that may be an object's counts as no folder yet.
      const bool is_unknown = found.place == OBJ_PLACE_UNKNOWN && !is_folder_;
      Outcome<StoredFolder> listed = is_unknown ? StoredFolder() : list();
      if (listed && !listed->empty()) return FoundFolder{prefix_, std::move(*listed)};
      if (listed || (search_.awaits_absent && !is_folder_)) {
        if (!await_put()) return std::nullopt;
      } else if (listed.error().status != OBJ_EBUSY || !patience_.pause()) {
        const Failure& why = listed.error();
        return std::unexpected(
            Failure{why.status == OBJ_EBUSY ? OBJ_EUNAVAILABLE : why.status,
                    "get " + search_.object.spelling,
                    why.cause + (is_folder_ ? "; --partial takes what is there" : "")});
      }
    }
  }

 private:
  [[nodiscard]] bool is_object(const obj_presence& found) const {
    if (found.place == OBJ_PLACE_UNKNOWN) return false;
    const bool may_be_empty =
        found.status == OBJ_ELOST || (found.status == OBJ_OK && found.data_bytes == 0);
    const bool is_marker = name_.ends_with('/') && may_be_empty;
    return found.place != OBJ_PLACE_NOWHERE && !is_marker;
  }

  // False: an object of that name has been put, or its get needs the last second to tell that there
  // is none.
  [[nodiscard]] bool await_put() const {
    const auto pause_ms =
        static_cast<int32_t>(std::min(patience_.left_ms() - 1000, patience_.next_pause_ms()));
    if (!search_.awaits_absent || pause_ms <= 0) return false;
    uint64_t version = 0;
    const int status = is_folder_ ? OBJ_ENOTFOUND
                                  : obj_get_newer(files_.client(), &search_.object.id, 0, pause_ms,
                                                  nullptr, &version);
    return status != OBJ_OK && (status == OBJ_ETIMEOUT || patience_.pause());
  }

  // The whole folder, or with --partial what there is of it.
  Outcome<StoredFolder> list() {
    const std::string collapsed = collapsed_prefix(prefix_);
    if (collapsed != prefix_ && !files_.has_any(prefix_)) prefix_ = collapsed;
    Outcome<StoredFolder> whole = list_whole();
    if (whole) return whole;
    is_folder_ = is_folder_ || files_.has_any(prefix_);
    if (!search_.takes_part) return whole;
    OBJ_TRY(FolderListing part, files_.list(prefix_, OBJ_FILES | OBJ_LIST_PARTIAL));
    if (part.files.empty()) return whole;
    warn("get " + search_.object.spelling, "the folder may be incomplete: " + whole.error().cause,
         global_);
    std::erase_if(part.files, [](const auto& each) { return each.second.is_gone(); });
    part.files.try_emplace(prefix_, StoredFile{object_named(prefix_)});
    return std::move(part.files);
  }

  Outcome<StoredFolder> list_whole() const {
    OBJ_TRY(FolderListing listing, files_.list(prefix_, OBJ_FILES));
    for (const auto& [name, file] : listing.files) {
      if (!file.is_gone()) continue;
      return std::unexpected(Failure{
          OBJ_ELOST, "", "name:" + name + " was lost with its node: put it again, or remove it"});
    }
    // The folder above may have lost a file of this name.
    obj_item item = {};
    const bool may_be_file = listing.files.empty() && !is_folder_ && name_.contains('/');
    const int status =
        may_be_file ? obj_file_stat(files_.client(), name_.c_str(), 0, &item) : OBJ_OK;
    if (status == OBJ_ELOST || status == OBJ_EBUSY) return library_failure(status, "");
    return std::move(listing.files);
  }

  const FolderSearch& search_;
  const GlobalOptions& global_;
  const StoredFiles files_;
  const Patience patience_;
  const std::string name_{name_in(search_.object)};
  std::string prefix_ = folder_prefix(name_);
  bool is_folder_ = name_.ends_with('/');  // as far as is known
};

}  // namespace

Outcome<std::optional<FoundFolder>> find_folder(const Session& session, const FolderSearch& search,
                                                const GlobalOptions& global) {
  return Searcher(session, search, global).run();
}

}  // namespace objctl
