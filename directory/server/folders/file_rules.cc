// SPDX-License-Identifier: Apache-2.0
#include "directory/server/folders/file_rules.hh"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/files.hh"

namespace obj::directory {

using Refusal = writes::Verdict::Kind;

std::optional<ListedObject> FileRules::find(const ObjectId& id) {
  std::optional<ListedObject> put = host_.find(id);
  return put ? put : folders_.find_lost(id);
}

// Among the marks in and above the folder that `prefix` lies in, the nearest first. `and_below`
// adds those that begin with the prefix.
std::optional<ListedObject> FileRules::find_mark(std::string_view prefix, bool and_below,
                                                 const MarkTest& matches) {
  const Folders::Marks& marks = folders_.marks();
  std::optional<ListedObject> found;
  const auto search = [&](std::string_view start) {
    for (auto each = marks.lower_bound(start);
         !found && each != marks.end() && each->first.starts_with(start); ++each) {
      if (matches(*each)) found = host_.find(object_id_from_name(each->first));
    }
  };
  if (marks.empty()) return found;
  for (auto folder = folder_of(prefix); !folder.empty(); folder = parent_of(folder))
    search(std::string(folder).append(kMarkPrefix));
  if (and_below) search(prefix);
  return found;
}

bool FileRules::has_open(const OpenWrites& writes, std::string_view prefix, bool only_binding) {
  for (auto each = writes.lower_bound(prefix);
       each != writes.end() && each->first.starts_with(prefix); ++each) {
    const Open& open = each->second;
    if ((open.is_binding || !only_binding) && host_.is_writing(open.id, kNoScope)) return true;
  }
  return false;
}

// ---- writers ------------------------------------------------------------------------------------

// A write that ran before the counts are judged could pass for a loss, or hide one.
std::optional<writes::Verdict> FileRules::judge(const Claim& claim) {
  FolderCounts& counts = folders_.counts();
  if (!counts.is_judged() && (claim.is_file || counts.has_loaded()))
    return Verdict{.kind = Refusal::kAwaiting};
  if (const auto gap = claim.is_delete() ? counts.find_gap(claim.id) : std::nullopt)
    return judge_gap(claim, *gap);
  if (!claim.is_file) return std::nullopt;

  const std::optional<ListedObject> old = find(claim.id);
  if (claim.is_delete() && !old) return Verdict{.kind = Refusal::kAbsent};
  const std::string& name = (claim.is_delete() ? old->attributes : claim.attributes)->name;
  files_.erase(name);
  mark_puts_.erase(name);
  if (auto verdict = judge_guard(claim, name); verdict || claim.is_delete()) return verdict;
  const ScopeId scope = claim.attributes->scope;
  const bool inherits_scope = (claim.inherits & kInheritScope) != 0;
  if (scope != kNoScope && !inherits_scope && host_.scopes()->find(scope) == nullptr)
    return Verdict{.kind = Refusal::kScopeEnded};
  // A removal must also work where plain puts have given one name to a file and a folder.
  if (auto verdict = old || is_sole_mark(name) ? std::nullopt : judge_path(name)) return verdict;
  return is_mark(name) ? judge_mark(claim, old.has_value()) : std::nullopt;
}

// A gap has no owner, so that of the first file behind the folder's marks stands in.
std::optional<writes::Verdict> FileRules::judge_gap(const Claim& claim, const ListedObject& gap) {
  const std::string& name = gap.attributes->name;
  if (gap.last_node != kNoNode) return Verdict{.kind = Refusal::kHolderAway};
  if (claim.condition.value_or(gap.version) != gap.version)
    return Verdict{.kind = Refusal::kMismatch, .version = gap.version};
  const std::string folder(folder_of(name));
  const auto next = folders_.first_below(folder, folder + std::string(kMarkPrefix) + '\xff');
  if (next && !claim.access.may_change(next->attributes->owner))
    return Verdict{.kind = Refusal::kNotOwner, .owner = next->attributes->owner};
  return judge_guard(claim, name);
}

// A put of a mark may take the writer's over, so it goes first.
std::optional<writes::Verdict> FileRules::judge_guard(const Claim& claim, std::string_view name) {
  if (claim.guard == 0) return std::nullopt;
  for (const auto& [mark, open] : mark_puts_) {
    if (name.starts_with(parent_of(mark)) && host_.is_writing(open.id, kNoScope))
      return Verdict{.kind = Refusal::kBusy};
  }
  const auto own = find_mark(
      name, false, [&](const auto& mark) { return guard_of(mark.second) == claim.guard; });
  if (!own || own->is_gone() || guard_of(own->version) != claim.guard)
    return Verdict{.kind = Refusal::kUnmarked};
  const std::string& own_name = own->attributes->name;
  const auto is_rival = [&](const auto& mark) {
    return is_sole_mark(mark.first) && mark.first != own_name;
  };
  if (find_mark(parent_of(own_name), false, is_rival)) return Verdict{.kind = Refusal::kUnmarked};
  return std::nullopt;
}

// A sole mark takes over those in and below its folder, and waits for those above it. Any other
// mark waits for the sole ones.
std::optional<writes::Verdict> FileRules::judge_mark(const Claim& claim, bool exists) {
  const std::string& name = claim.attributes->name;
  const std::string_view folder = parent_of(name);
  const bool is_sole = is_sole_mark(name);
  const auto blocks = [&](const auto& mark) {
    return is_sole ? parent_of(mark.first).size() < folder.size() : is_sole_mark(mark.first);
  };
  if (const auto rival = find_mark(folder, !is_sole, blocks))
    return Verdict{.kind = Refusal::kMarked,
                   .data_bytes = parent_of(rival->attributes->name).size()};
  NodeId away = kNoNode;
  const uint32_t gaps = is_sole ? folders_.counts().gaps_of(folder, true, &away) : 0;
  if ((gaps & kGapMissing) != 0) return Verdict{.kind = Refusal::kAwaiting, .node = away};
  if ((gaps & kGapAway) != 0) return Verdict{.kind = Refusal::kHolderAway};
  const auto is_foreign = [&](const auto& mark) {
    const auto put = host_.find(object_id_from_name(mark.first));
    return put && !claim.access.may_change(put->attributes->owner);
  };
  if (const auto foreign = is_sole ? find_mark(folder, true, is_foreign) : std::nullopt)
    return Verdict{.kind = Refusal::kNotOwner, .owner = foreign->attributes->owner};

  // The listing that follows this put must show all that the writers of taken marks have done.
  bool must_wait = (is_sole || exists) && has_open(files_, folder, true);
  for (const auto& [mark, open] : mark_puts_) {
    const bool overlaps = mark.starts_with(folder) || folder.starts_with(parent_of(mark));
    must_wait = must_wait || (overlaps && open.is_binding && (is_sole || is_sole_mark(mark)) &&
                              host_.is_writing(open.id, kNoScope));
  }
  if (!must_wait) return std::nullopt;
  mark_puts_[name] = {claim.id, false};
  return Verdict{.kind = Refusal::kBusy};
}

// One name must not stand for a file and for a folder.
std::optional<writes::Verdict> FileRules::judge_path(const std::string& name) {
  if (!name.ends_with('/')) {
    const std::string below = name + '/';
    if (folders_.first_below(below)) return Verdict{.kind = Refusal::kIsFolder};
    if (is_filling(below)) return Verdict{.kind = Refusal::kBusy};
  }
  for (size_t end = name.find('/', 1); end != std::string::npos; end = name.find('/', end + 1)) {
    const std::string_view parent = std::string_view(name).substr(0, end);
    if (parent.ends_with('/')) continue;
    const ObjectId id = object_id_from_name(parent);
    if (host_.find(id)) return Verdict{.kind = Refusal::kBelowFile, .data_bytes = end};
    if (files_.contains(parent) && host_.is_writing(id, kNoScope))
      return Verdict{.kind = Refusal::kBusy};
  }
  return std::nullopt;
}

void FileRules::on_passed(const Claim& claim, const AttributesRef& old) {
  if (!claim.is_file) return;
  const auto has_ended = [&](const auto& each) {
    return !host_.is_writing(each.second.id, kNoScope);
  };
  std::erase_if(mark_puts_, has_ended);
  if (files_.size() >= sweep_at_) {
    std::erase_if(files_, has_ended);
    sweep_at_ = (2 * files_.size()) + 1;
  }
  const std::string& name = (claim.is_delete() ? old : claim.attributes)->name;
  if (claim.is_delete() || !is_mark(name)) {
    files_[name] = {claim.id, claim.guard != 0};
    return;
  }
  mark_puts_[name] = {claim.id, true};
  if (is_sole_mark(name)) folders_.counts().split_off(parent_of(name), folders_.names());
}

// ---- readers ------------------------------------------------------------------------------------

void FileRules::judge_read(std::string_view prefix, bool and_below, ListPage& page) {
  page.gaps |= folders_.counts().gaps_of(prefix, and_below);
  if (const auto mark = find_mark(prefix, and_below, [](const auto&) { return true; })) {
    page.gaps |= kGapUnfinished;
    page.unfinished = parent_of(mark->attributes->name);
  }
}

void FileRules::list(std::span<const NameIndex* const> indexes, const ListQuery& query,
                     const FindListed& find, PageBuilder& builder) {
  const std::string prefix = query.prefix.value_or("");
  // The gap of a wider folder has no name with this prefix, so the list makes one up.
  NameIndex made_up;
  const std::string own_gap = prefix + std::string(kGapName);
  NodeId away = kNoNode;
  if (own_gap.size() <= kNameBytesMax && folders_.counts().gaps_of(prefix, false, &away) != 0)
    made_up.insert(AttributesRef(Attributes{.name = own_gap}));
  std::vector<NameIndex::Walk> walks{NameIndex::Walk(folders_.lost_names()),
                                     NameIndex::Walk(made_up)};
  for (const NameIndex* const index : indexes) walks.emplace_back(*index);
  const auto find_any = [&](const std::string& name) {
    std::optional<ListedObject> object = find(name);
    if (!object && folders_.lost_names().size() > 0 && query.selection == ListSelection::kAll) {
      const ObjectId id = object_id_from_name(name);
      object = folders_.find_lost(id);
      if (!object && name == own_gap && made_up.size() > 0) {
        object = ListedObject{.id = id,
                              .state = ListedState::kLost,
                              .copies = 0,
                              .attributes = AttributesRef(Attributes{.name = name}),
                              .last_node = away};
      }
    }
    if (object) name_scope(*object);
    return object;
  };
  add_named(walks, query, find_any, builder);
  if (!query.is_of_files) return;

  ListPage& page = builder.page;
  const bool and_below = query.delimiter.empty();
  judge_read(prefix, and_below, page);
  const auto is_missing = [](const ListedObject& each) {
    return each.state == ListedState::kMissing;
  };
  if (std::ranges::any_of(page.objects, is_missing)) page.gaps |= kGapMissing;
  page.next.epoch = query.from.epoch != 0 ? query.from.epoch : folders_.stamp();
  if (query.from.epoch != 0 && folders_.has_mark_ended(prefix, and_below, query.from.epoch))
    page.gaps |= kGapChanged;
}

ListPage FileRules::stat(const ListQuery& query) {
  ListPage page{.next = {.part = ListPart::kEnd}};
  const std::string name = query.prefix.value_or("");
  const std::string below = name.ends_with('/') ? name : name + '/';
  if (std::optional<ListedObject> file = find(query.id.value_or(ObjectId()))) {
    if (file->state == ListedState::kMissing) page.gaps = kGapMissing;
    name_scope(*file);
    page.objects.push_back(std::move(*file));
  } else if (name.empty()) {
    return page;
  } else if (folders_.first_below(below) ||
             NameIndex::Walk(folders_.lost_names()).first_from(below).starts_with(below)) {
    page.objects.push_back(listed_prefix(below));
  } else {
    judge_read(name, false, page);
  }
  return page;
}

// A reader knows a manifest by the name of its scope.
void FileRules::name_scope(ListedObject& object) {
  const bool may_be_manifest = object.data_bytes == kManifestBytes || object.is_gone();
  if (may_be_manifest && folders_.files().is_manifest(*object.attributes))
    object.scope_name = host_.scopes()->find(object.attributes->scope)->name;
}

}  // namespace obj::directory
