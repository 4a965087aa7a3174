// SPDX-License-Identifier: Apache-2.0
#include "node/get/version_watch.hh"

#include <algorithm>
#include <iterator>

#include "node/get/awaited_puts.hh"
#include "node/get/get_service.hh"

namespace obj {
namespace {

constexpr uint64_t kConfirmEveryNs = 20'000'000;

}  // namespace

// A poll asks only this node.
void VersionWatch::add(RequestId request, const op::GetNewer& get) {
  const Get added{request, get.id, get.after, deadline_after_ms(parts_.now_ns, get.timeout_ms),
                  get.pin_cell};
  const auto own = parts_.held_put(get.id);
  if (own && own->version > get.after) return serve(added, *own);
  get.timeout_ms == 0 ? time_out(added) : park(added);
}

void VersionWatch::park(const Get& get) {
  if (get.deadline_ns <= parts_.now_ns) return time_out(get);
  if (parts_.cluster != nullptr && !parts_.cluster->awaited.watch(get.id, parts_.now_ns)) {
    return parts_.answer(get.request, session::Outcome::kLimit,
                         "this node waits for too many objects at once: follow fewer keys");
  }
  const Key key(get.request.session, get.request.tag);
  gets_.emplace(key, get);
  by_id_[get.id].insert(key);
  by_deadline_.emplace(get.deadline_ns, key);
  note_change(get.id);
}

VersionWatch::Get VersionWatch::take(Key key) {
  const Get get = gets_.extract(key).mapped();
  by_deadline_.erase({get.deadline_ns, key});
  const auto rivals = by_id_.find(get.id);
  rivals->second.erase(key);
  if (rivals->second.empty()) {
    by_id_.erase(rivals);
    if (parts_.cluster != nullptr) parts_.cluster->awaited.end_watch(get.id, parts_.now_ns);
  }
  if (gets_.empty()) timer_.wake();  // to stop listening
  return get;
}

bool VersionWatch::cancel(RequestId request) {
  const bool is_parked = gets_.contains({request.session, request.tag});
  if (is_parked) take({request.session, request.tag});
  return is_parked;
}

void VersionWatch::end_session(SessionId session) {
  auto next = gets_.lower_bound({session, 0});
  while (next != gets_.end() && next->first.first == session) take((next++)->first);
}

size_t VersionWatch::size(SessionId session) const {
  return static_cast<size_t>(
      std::distance(gets_.lower_bound({session, 0}), gets_.upper_bound({session, UINT32_MAX})));
}

std::vector<VersionWatch::Key> VersionWatch::parked_for(const ObjectId& id) const {
  const auto found = by_id_.find(id);
  if (found == by_id_.end()) return {};
  return {found->second.begin(), found->second.end()};
}

void VersionWatch::on_lost(const ObjectId& id, const std::string& why) {
  for (const Key& key : parked_for(id)) {
    parts_.answer(take(key).request, session::Outcome::kLost, why);
  }
}

// A listener costs every put of the node, so it is one only while a get is parked.
void VersionWatch::listen(bool is_wanted) {
  if (std::exchange(is_listening_, is_wanted) == is_wanted) return;
  is_wanted ? parts_.store.listeners().add(*this) : parts_.store.listeners().remove(*this);
}

void VersionWatch::note_change(const ObjectId& id) {
  if (!by_id_.contains(id)) return;
  changed_.insert(id);
  timer_.wake();
}

void VersionWatch::step(uint64_t now_ns) {
  listen(!gets_.empty());
  for (const ObjectId& id : std::exchange(changed_, {})) {
    const auto put = shown_put(id);
    for (const Key& key : parked_for(id)) {
      const Get& get = gets_.at(key);
      if (!put || put->version <= get.after) continue;
      if (get.pin_cell || !is_unconfirmed(id)) {
        serve(take(key), *put);
      } else {
        // A snapshot that confirms the put is no change, so nothing else would wake the get.
        changed_.insert(id);
        timer_.fire_by(now_ns + kConfirmEveryNs);
      }
    }
  }
  while (!by_deadline_.empty() && by_deadline_.begin()->first <= now_ns) {
    time_out(take(by_deadline_.begin()->second));
  }
  if (!by_deadline_.empty()) timer_.fire_by(by_deadline_.begin()->first);
}

// A fetch finds out that such a put is deleted, but a bare version would be believed.
bool VersionWatch::is_unconfirmed(const ObjectId& id) const {
  return !parts_.held_put(id) && parts_.cluster->directory.subscriptions().is_outdated(id);
}

// A get returns this node's copy for as long as there is one. A replace removes that copy.
std::optional<directory::ObjectShape> VersionWatch::shown_put(const ObjectId& id) const {
  if (auto own = parts_.held_put(id); own || parts_.cluster == nullptr) return own;
  const directory::Located* const known = parts_.cluster->directory.known(id);
  const auto is_elsewhere = [this](const directory::Location& each) {
    return each.node.node != parts_.self.node || each.copy.state == directory::CopyState::kShared;
  };
  if (known == nullptr || std::ranges::none_of(known->copies, is_elsewhere)) return std::nullopt;
  return known->shape;
}

void VersionWatch::serve(const Get& get, const directory::ObjectShape& put) {
  if (get.pin_cell) return parts_.gets->fetch_newer(get);
  session::Completion completion{};
  completion.tag = get.request.tag;
  completion.set_version(put.version);
  parts_.answers.complete(get.request.session, completion, {});
}

void VersionWatch::time_out(const Get& get) {
  std::string why =
      get.after == 0 ? "nobody has put it" : "it has no version above " + std::to_string(get.after);
  if (parts_.cluster != nullptr && !parts_.cluster->directory.can_locate()) {
    why = "the directory cannot be reached: see `objctl doctor`";
  } else if (parts_.cluster != nullptr) {
    if (std::string loss = parts_.cluster->losses.explain(get.id); !loss.empty()) why = loss;
  }
  parts_.answer(get.request, session::Outcome::kTimeout, why);
}

}  // namespace obj
