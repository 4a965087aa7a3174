// SPDX-License-Identifier: Apache-2.0
#include "base/containers/name_index.hh"

#include <algorithm>
#include <iterator>
#include <utility>

namespace obj {
namespace {

std::string_view indexed_name(const AttributesRef& attributes) { return attributes->name; }

}  // namespace

std::string_view NameIndex::Walk::first_from(std::string_view from) {
  if (std::exchange(changes_, index_->changes_) == index_->changes_) {
    const Leaf& names = leaf_->second;
    for (const size_t end = std::min(at_ + 2, names.size()); at_ < end; at_++) {
      if (indexed_name(names[at_]) >= from) return indexed_name(names[at_]);
    }
  }
  leaf_ = std::prev(index_->leaves_.upper_bound(from));
  const auto found = std::ranges::lower_bound(leaf_->second, from, {}, indexed_name);
  at_ = static_cast<size_t>(found - leaf_->second.begin());
  if (found != leaf_->second.end()) return indexed_name(*found);
  if (std::next(leaf_) == index_->leaves_.end()) return {};
  ++leaf_;  // only the first leaf can be empty
  at_ = 0;
  return indexed_name(leaf_->second.front());
}

NameIndex::Leaf::const_iterator NameIndex::lower_bound(const Leaf& names, std::string_view name) {
  return std::ranges::lower_bound(names, name, {}, indexed_name);
}

void NameIndex::insert(const AttributesRef& attributes) {
  const std::string_view name = indexed_name(attributes);
  if (name.empty()) return;
  const auto leaf = std::prev(leaves_.upper_bound(name));
  insert_at(leaf, std::ranges::upper_bound(leaf->second, name, {}, indexed_name), attributes);
}

AttributesRef NameIndex::insert_unless_known(const AttributesRef& attributes) {
  const std::string_view name = indexed_name(attributes);
  const auto leaf = std::prev(leaves_.upper_bound(name));
  const auto place = lower_bound(leaf->second, name);
  if (place != leaf->second.end() && indexed_name(*place) == name) return *place;
  if (!name.empty()) insert_at(leaf, place, attributes);
  return {};
}

void NameIndex::insert_at(Leaves::iterator leaf, Leaf::const_iterator place,
                          const AttributesRef& attributes) {
  leaf->second.insert(place, attributes);
  size_++;
  name_bytes_ += indexed_name(attributes).size();
  changes_++;
  if (leaf->second.size() >= kLeafNamesMax) split(leaf);
}

// Equal names stay in one leaf, however many they are.
void NameIndex::split(Leaves::iterator leaf) {
  Leaf& names = leaf->second;
  const auto equal =
      std::ranges::equal_range(names, indexed_name(names[names.size() / 2]), {}, indexed_name);
  const auto cut = equal.begin() != names.begin() ? equal.begin() : equal.end();
  if (cut == names.end()) return;
  const std::string_view first = indexed_name(*cut);
  const std::string_view before = indexed_name(*std::prev(cut));
  // The shortest key that tells the two apart.
  const std::string key(first.begin(), std::next(std::ranges::mismatch(first, before).in1));
  leaves_[key].assign(std::make_move_iterator(cut), std::make_move_iterator(names.end()));
  names.erase(cut, names.end());
  names.shrink_to_fit();  // where names ascend, this leaf gets no more
}

AttributesRef NameIndex::erase(const AttributesRef& attributes) {
  const std::string_view name = indexed_name(attributes);
  if (name.empty()) return {};
  const auto leaf = std::prev(leaves_.upper_bound(name));
  Leaf& names = leaf->second;
  // Comparing addresses reads no name, each of which costs two cache misses.
  auto found =
      std::ranges::find(names, &*attributes, [](const AttributesRef& each) { return &*each; });
  if (found == names.end()) found = std::ranges::lower_bound(names, name, {}, indexed_name);
  if (found == names.end() || indexed_name(*found) != name) return {};
  size_--;
  name_bytes_ -= name.size();
  changes_++;
  AttributesRef erased = std::move(*found);
  names.erase(found);
  merge_if_sparse(leaf);
  return erased;
}

void NameIndex::merge_if_sparse(Leaves::iterator leaf) {
  if (leaf == leaves_.begin()) return;
  Leaf& names = leaf->second;
  Leaf& before = std::prev(leaf)->second;
  if (!names.empty() && before.size() + names.size() > kLeafNamesMax / 2) return;
  before.insert(before.end(), std::make_move_iterator(names.begin()),
                std::make_move_iterator(names.end()));
  leaves_.erase(leaf);
}

}  // namespace obj
