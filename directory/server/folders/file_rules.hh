// SPDX-License-Identifier: Apache-2.0
// directory/server/folders/file_rules.hh -- whether the write of a file may go ahead, and whether a
// reader may trust what it finds in a folder. Pure. See docs/internals/folders.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "base/listing.hh"
#include "directory/server/folders/folders.hh"
#include "directory/write_messages.hh"

namespace obj::directory {

// Lifetime: `folders` must outlive it.  Threads: the reactor thread.
class FileRules {
 public:
  explicit FileRules(Folders& folders) : folders_(folders), host_(folders.host()) {}

  // ---- writers ---------------------------------------------------------------------------------

  // A refusal or a reason to wait; nothing: these rules have none.
  // REQUIRES: no other write of the name is under way.
  std::optional<writes::Verdict> judge(const writes::Claim& claim);
  // Nothing can refuse the claim any more. `old` is the put that it removes.
  void on_passed(const writes::Claim& claim, const AttributesRef& old);

  // ---- readers ---------------------------------------------------------------------------------

  // As add_named(), with the lost entries of gaps and files. It judges a page of files.
  void list(std::span<const NameIndex* const> indexes, const ListQuery& query,
            const FindListed& find, PageBuilder& builder);
  // The answer to a query with `is_stat`.
  ListPage stat(const ListQuery& query);
  // A file or a mark is being put whose name begins with the prefix.
  bool is_filling(std::string_view prefix) {
    return has_open(files_, prefix, false) || has_open(mark_puts_, prefix, true);
  }

 private:
  using Claim = writes::Claim;
  using Verdict = writes::Verdict;
  // A write that the names do not show yet.
  struct Open {
    ObjectId id;
    bool is_binding;  // of a file: it depends on a mark. Of a mark: it has passed
  };
  using OpenWrites = std::map<std::string, Open, std::less<>>;
  using MarkTest = std::function<bool(const Folders::Marks::value_type&)>;

  std::optional<Verdict> judge_gap(const Claim& claim, const ListedObject& gap);
  std::optional<Verdict> judge_guard(const Claim& claim, std::string_view name);
  std::optional<Verdict> judge_mark(const Claim& claim, bool exists);
  std::optional<Verdict> judge_path(const std::string& name);
  bool has_open(const OpenWrites& writes, std::string_view prefix, bool only_binding);
  std::optional<ListedObject> find(const ObjectId& id);
  std::optional<ListedObject> find_mark(std::string_view prefix, bool and_below,
                                        const MarkTest& matches);
  void name_scope(ListedObject& object);
  void judge_read(std::string_view prefix, bool and_below, ListPage& page);

  Folders& folders_;
  FolderHost& host_;
  // Some of these have ended.
  OpenWrites files_;
  OpenWrites mark_puts_;
  size_t sweep_at_ = 0;  // a size of files_
};

}  // namespace obj::directory
