// SPDX-License-Identifier: Apache-2.0
#include "node/ranges/range_locator.hh"

#include <algorithm>
#include <array>

#include "base/check.hh"
#include "base/containers/take_front.hh"
#include "node/get/awaited_puts.hh"
#include "node/get/pull_driver.hh"
#include "node/lookup/cluster_locator.hh"
#include "node/lookup/hint_fetcher.hh"
#include "node/lookup/hints.hh"

namespace obj {

using directory::LookupStatus;

namespace {

directory::Answer answer_with(const directory::ObjectShape& shape,
                              const directory::Location& copy) {
  return {.status = LookupStatus::kFound,
          .shape = shape,
          .copies_known = 1,
          .copies_shown = 1,
          .copies = {copy}};
}

}  // namespace

void RangeLocator::begin(uint32_t count, const Terms& terms) {
  terms_ = terms;
  searches_.assign(count, {});
}

void RangeLocator::find(uint32_t index, const ObjectId& id, const session::RangeAdvice& advice,
                        directory::Answer& answer) {
  const uint32_t ticket = advice.ticket.node != parts_.self.node ? advice.ticket.node : 0;
  searches_[index] = {id, &answer, ticket, ticket != 0};
  if (ticket != 0) return for_holders_.push_back(index);
  advice.follows_hint != 0 ? for_hints_.push_back(index) : ask_directory(index);
}

void RangeLocator::advance(uint64_t now_ns) {
  if (!waiting_.empty()) end_waits(now_ns);
  if (!for_hints_.empty()) follow_hints();
  if (!for_holders_.empty()) ask_holders(now_ns);
  if (now_ns >= holders_due_ns_) on_holders_slow();
  if (!for_directory_.empty()) send_lookups();
  timer_.fire_by(holders_due_ns_);
}

void RangeLocator::cancel() {
  for (const auto ticket : lookups_) parts_.cluster->directory.cancel_batch(ticket);
  for (const uint64_t number : questions_)
    parts_.cluster->locator.holders().cancel_question(number);
  lookups_.clear();
  questions_.clear();
  for_directory_.clear();
  waiting_.clear();
  holders_due_ns_ = kForeverNs;
  for (Search& search : searches_) search.holder = 0;
}

void RangeLocator::end(uint32_t index, bool is_partial) {
  searches_[index] = {};
  on_found_(index, is_partial);
}

// ---- holders ------------------------------------------------------------------------------------

// If one id needs the directory, all share that message.
void RangeLocator::follow_hints() {
  const auto has_hint = [this](uint32_t index) {
    Search& search = searches_[index];
    search.holder = parts_.cluster->hints.holder_of(search.id);
    return search.holder != 0;
  };
  if (for_directory_.empty() && for_hints_.size() <= kHintedMax &&
      std::ranges::all_of(for_hints_, has_hint)) {
    for_holders_.insert(for_holders_.end(), for_hints_.begin(), for_hints_.end());
  } else {
    for (const uint32_t index : for_hints_) {
      searches_[index].holder = 0;
      ask_directory(index);
    }
  }
  for_hints_.clear();
}

void RangeLocator::ask_holders(uint64_t now_ns) {
  const auto holder_of = [this](uint32_t index) { return searches_[index].holder; };
  std::ranges::stable_sort(for_holders_, {}, holder_of);
  for (auto next = for_holders_.begin(); next != for_holders_.end();) {
    const auto first = next;
    std::vector<ObjectId> ids;
    while (next != for_holders_.end() && holder_of(*next) == holder_of(*first) &&
           ids.size() < peer_wire::kQueryIdsMax) {
      ids.push_back(searches_[*next++].id);
    }
    questions_.push_back(parts_.cluster->locator.holders().question(
        holder_of(*first), std::move(ids),
        std::bind_front(&RangeLocator::on_holder_answer, this, Indices(first, next))));
  }
  for_holders_.clear();
  holders_due_ns_ = now_ns + HolderQueries::kWithoutDirectoryNs;
}

void RangeLocator::on_holder_answer(const Indices& indices, const peer_wire::HolderAnswer* answer) {
  timer_.wake();
  const bool is_whole = answer != nullptr && answer->entries.size() == indices.size();
  for (size_t i = 0; i < indices.size(); i++) {
    Search& search = searches_[indices[i]];
    if (std::exchange(search.holder, 0) == 0) continue;
    const bool is_held = is_whole && is_usable(search, answer->holder, answer->entries[i]);
    if (!search.is_by_ticket) parts_.cluster->hints.count(is_held);
    if (is_held) {
      const auto& [shape, copy] = answer->entries[i].held.value();
      *search.answer = answer_with(shape, {answer->holder, copy});
    }
    is_held || search.is_denied ? end(indices[i], is_held) : ask_directory(indices[i]);
  }
}

// The rules are those of a direct read. A holder that reads avoid may have a better twin.
bool RangeLocator::is_usable(const Search& search, SourceNode holder,
                             const peer_wire::HolderAnswer::Entry& entry) const {
  if (!entry.held || entry.id != search.id || !(entry.is_shown || search.is_by_ticket))
    return false;
  const ClusterParts& cluster = *parts_.cluster;
  return !cluster.directory.is_absent(holder.node) &&
         !cluster.driver.peers().failed_paths().is_avoided(holder);
}

// A ticket's holder may still answer first. It may have a put that the directory does not know.
void RangeLocator::on_holders_slow() {
  holders_due_ns_ = kForeverNs;
  for (uint32_t index = 0; index < searches_.size(); index++) {
    Search& search = searches_[index];
    if (search.holder == 0) continue;
    if (!search.is_by_ticket) {
      parts_.cluster->hints.on_slow(std::exchange(search.holder, 0));
      parts_.cluster->hints.count(false);
    }
    ask_directory(index);
  }
}

// ---- the directory ------------------------------------------------------------------------------

void RangeLocator::ask_directory(uint32_t index) {
  if (!std::exchange(searches_[index].asks_directory, true)) for_directory_.push_back(index);
}

void RangeLocator::send_lookups() {
  std::array<ObjectId, directory::wire::kLookupIdsMax> ids;
  // A holder may have answered since.
  std::erase_if(for_directory_,
                [this](uint32_t index) { return !searches_[index].asks_directory; });
  for (std::span<const uint32_t> rest = for_directory_; !rest.empty();) {
    const auto some = take_front(rest, ids.size());
    for (size_t i = 0; i < some.size(); i++) ids[i] = searches_[some[i]].id;
    lookups_.push_back(parts_.cluster->directory.lookup_batch(
        std::span(ids).first(some.size()),
        std::bind_front(&RangeLocator::on_looked_up, this, Indices(some.begin(), some.end()))));
  }
  for_directory_.clear();
}

void RangeLocator::on_looked_up(const Indices& indices, directory::wire::Answers answers) {
  timer_.wake();
  parts_.cluster->hint_fetcher.on_lookup(terms_.call);
  for (const uint32_t index : indices) {
    const Search& search = searches_[index];
    OBJ_CHECK(answers.next(search.asks_directory ? *search.answer : unwanted_));
    if (search.asks_directory) on_directory_answer(index);
  }
}

void RangeLocator::on_directory_answer(uint32_t index) {
  const ClusterParts& cluster = *parts_.cluster;
  Search& search = searches_[index];
  directory::Answer& answer = *search.answer;
  cluster.hint_fetcher.on_new_hint(search.id, cluster.hints.learn(search.id, answer.shown()));
  search.is_denied = answer.status != LookupStatus::kFound;
  if (!search.is_denied || search.holder == 0 || terms_.misses_fast) end(index, false);
}

// ---- puts that are awaited ----------------------------------------------------------------------

void RangeLocator::await(uint32_t index, const ObjectId& id, directory::Answer& answer,
                         uint64_t now_ns) {
  parts_.cluster->awaited.await(id, now_ns);
  searches_[index] = {id, &answer};
  waiting_.push_back(index);
  wait_ends_ns_ = terms_.may_wait ? now_ns + kWaitNs : 0;
}

// The news is younger than the call, whose first round has found no copy.
void RangeLocator::on_put(const ObjectId& id, const directory::Located& located) {
  const directory::Location& first = located.copies.front();
  if (first.copy.state != directory::CopyState::kSealed || first.node.node == parts_.self.node)
    return;
  std::erase_if(waiting_, [&](uint32_t index) {
    if (searches_[index].id != id) return false;
    *searches_[index].answer = answer_with(located.shape, first);
    end(index, true);
    return true;
  });
}

bool RangeLocator::is_waiting(uint32_t index) const {
  const Search& search = searches_[index];
  return search.answer != nullptr && parts_.cluster->awaited.is_absent(search.id) &&
         std::ranges::count(waiting_, index) > 0;
}

void RangeLocator::end_waits(uint64_t now_ns) {
  const AwaitedPuts& awaited = parts_.cluster->awaited;
  std::erase_if(waiting_, [&](uint32_t index) {
    const Search& search = searches_[index];
    if (now_ns < wait_ends_ns_ && awaited.is_awaited(search.id)) return false;
    *search.answer = {};
    awaited.is_absent(search.id) ? end(index, false) : ask_directory(index);
    return true;
  });
  if (!waiting_.empty()) timer_.fire_by(wait_ends_ns_);
}

}  // namespace obj
