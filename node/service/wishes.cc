// SPDX-License-Identifier: Apache-2.0
#include "node/service/wishes.hh"

#include <algorithm>
#include <unordered_set>
#include <utility>

#include "base/seeded_id_hash.hh"

namespace obj {

std::optional<Wishes::Draft> Wishes::add(PullClass pull_class, const Wish& wish) {
  std::optional<Draft> other;
  if (draft_ &&
      (draft_->pull_class != pull_class || draft_->wishes.front().session != wish.session)) {
    other = take_draft();
  }
  if (!draft_) draft_ = Draft{pull_class, {}};
  draft_->wishes.push_back(wish);
  return other;
}

std::optional<Wishes::Draft> Wishes::take_draft() { return std::exchange(draft_, std::nullopt); }

void Wishes::requested(BundleId bundle, const Draft& draft) {
  enter(bundle, draft.pull_class, draft.wishes.size(), draft.wishes);
}

void Wishes::enter(BundleId bundle, PullClass pull_class, size_t ids, std::vector<Wish> wishes) {
  for (const Wish& wish : wishes) bundle_of_.add(wish.session, wish.tag, bundle);
  const size_t count = wishes.size();
  bundles_.emplace(bundle, Bundle{pull_class, ids, std::move(wishes), count});
}

std::optional<Wishes::Unwanted> Wishes::leave(SessionId session, uint32_t tag) {
  if (const BundleId* const found = bundle_of_.find(session, tag)) {
    const BundleId bundle = *found;
    bundle_of_.erase(session, tag);
    return count_out(bundle);
  }
  // Not requested yet.
  if (draft_) {
    std::erase_if(draft_->wishes,
                  [&](const Wish& wish) { return wish.session == session && wish.tag == tag; });
    if (draft_->wishes.empty()) draft_.reset();
  }
  return std::nullopt;
}

void Wishes::leave_session(SessionId session, std::vector<BundleId>& unwanted) {
  if (draft_ && draft_->wishes.front().session == session) draft_.reset();
  for (const BundleId bundle : bundle_of_.take_session(session)) {
    if (count_out(bundle)) unwanted.push_back(bundle);
  }
}

// One of its wishes has left. Returns the bundle if that was the last one.
std::optional<Wishes::Unwanted> Wishes::count_out(BundleId bundle) {
  if (--bundles_.at(bundle).waiting > 0) return std::nullopt;
  return Unwanted{bundle, extract(bundles_, bundle)->ids};
}

std::vector<BundleId> Wishes::part(BundleId bundle, BundleId part, std::span<const ObjectId> ids) {
  const auto found = bundles_.find(bundle);
  if (found == bundles_.end()) return {part};
  const size_t all_ids = found->second.ids;
  const size_t parted_ids = std::min(ids.size(), all_ids);
  const std::unordered_set<ObjectId, SeededIdHash> leaving(ids.begin(), ids.end(), ids.size(),
                                                           SeededIdHash::random());
  const Draft all = end(bundle);
  std::vector<Wish> left;
  std::vector<Wish> parted;
  for (const Wish& wish : all.wishes) (leaving.contains(wish.id) ? parted : left).push_back(wish);
  std::vector<BundleId> unwanted;
  const auto go_on = [&](BundleId as, size_t id_count, std::vector<Wish>& wishes) {
    if (wishes.empty()) return unwanted.push_back(as);
    enter(as, all.pull_class, id_count, std::move(wishes));
  };
  go_on(bundle, all_ids - parted_ids, left);
  go_on(part, parted_ids, parted);
  return unwanted;
}

Wishes::Draft Wishes::end(BundleId bundle) {
  const auto ended = extract(bundles_, bundle);
  if (!ended) return {};
  Draft left{ended->pull_class, {}};
  for (const Wish& wish : ended->wishes) {
    const BundleId* const found = bundle_of_.find(wish.session, wish.tag);
    if (found == nullptr || *found != bundle) continue;
    bundle_of_.erase(wish.session, wish.tag);
    left.wishes.push_back(wish);
  }
  return left;
}

}  // namespace obj
