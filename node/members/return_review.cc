// SPDX-License-Identifier: Apache-2.0
#include "node/members/return_review.hh"

#include <algorithm>
#include <cstring>
#include <tuple>
#include <utility>

#include "base/fields.hh"
#include "base/log.hh"
#include "node/write/object_deleter.hh"
#include "node/get/get_service.hh"
#include "node/scope/lifetimes.hh"
#include "node/write/write_link.hh"

namespace obj {
namespace {

struct DoubtRecord {
  Version up_to = 0;

  static auto fields(auto& m) { return std::tie(m.up_to); }
};

ObjectId doubt_key() { return object_id_from_name("doubt"); }

// A node can withhold two puts of one id, one in memory and one in storage.
ObjectId unconfirmed_key(const directory::PutName& put) {
  ObjectId key = put.id;
  const uint64_t mixed = hash(put.id, put.version);
  std::memcpy(key.bytes.data(), &mixed, sizeof mixed);
  return key;
}

// Its scope has ended or its TTL has passed, so no doubt keeps it.
bool has_ended(NodeParts& parts, const LocalPut& put) {
  const uint64_t ttl_ms = put.attributes->ttl_ms;
  return parts.lifetimes->covers(put, CopyArrival::kInMemory) ||
         (ttl_ms != 0 &&
          parts.saved_clock.save(parts.store.clock()).age_ns(put.version) / 1'000'000 >= ttl_ms);
}

}  // namespace

ReturnReview::ReturnReview(NodeParts& parts, Timer& timer, Confirm confirm)
    : parts_(parts),
      timer_(timer),
      confirm_(std::move(confirm)),
      started_(parts.store.clock().now()) {
  load_doubts();
  if (parts_.storage == nullptr) return;
  parts_.storage->set_screen([this](const SpillCopy& copy) {
    if (parts_.tombstones->covers(copy)) return Screening::kRemove;
    if (may_release() && !is_doubted({copy.id, copy.version}) &&
        !hidden_.contains({copy.id, copy.version})) {
      return Screening::kServe;
    }
    want_pass();
    return Screening::kWithhold;
  });
  parts_.storage->withhold_all();
  is_starting_ = withheld() > 0;
}

void ReturnReview::set_policy(UnconfirmedPolicy policy) {
  if (std::exchange(policy_, policy) != policy) show_all();
}

void ReturnReview::on_heard(directory::Doubt doubt) {
  const bool is_first = !std::exchange(has_heard_, true);
  const bool doubts_all = doubt == directory::Doubt::kAll;
  if (doubts_all) doubt_up_to(is_first ? started_ : parts_.store.clock().stamp());
  if (doubt != directory::Doubt::kNone) list_served(doubts_all);
  is_joining_ = true;
  timer_.wake();
  begin_pass();
}

void ReturnReview::hide(const PutName& put) {
  hidden_.insert(put);
  withhold(put);
  want_pass();
}

void ReturnReview::show(const PutName& put) {
  if (hidden_.erase(put) > 0 && !is_doubted(put)) release(put);
  timer_.wake();
}

void ReturnReview::show_all() {
  std::erase_if(hidden_, [this](const PutName& put) {
    return !parts_.cluster->write_link.holdership().decided().contains(put);
  });
  want_pass();
}

void ReturnReview::give_way(const PutName& put) {
  const std::optional<LocalPut> held = parts_.puts.current(put.id);
  if (!held || held->version != put.version) return;
  if (!held->is_primary || held->attributes.is_cache())
    return parts_.deleter->delete_up_to(directory::Tombstone::of_put(put.id, put.version));
  log::remind(
      log::Level::kWarn, "name_taken",
      {{"id", to_hex(put.id)},
       {"name", held->attributes->name},
       {"note", "another node has another put of this name, so this node withholds its own"},
       {"mend", "see `objctl doctor`"}});
  note_unconfirmed(put);
  hide(put);
}

// ---- doubts -------------------------------------------------------------------------------------

void ReturnReview::load_doubts() {
  if (parts_.journal == nullptr) return;
  bool has_any = false;
  for (const JournalEntry& entry : parts_.journal->load(JournalTable::kNode)) {
    has_any = true;
    if (entry.key == doubt_key()) {
      if (const auto record = decode_record<DoubtRecord>(entry.value)) doubt_up_to(record->up_to);
    } else if (const auto put = decode_record<PutName>(entry.value)) {
      note_unconfirmed(*put);
    }
  }
  if (!has_any) return;
  if (has_heard_) list_served(true);
  want_pass();
}

bool ReturnReview::is_doubted(const PutName& put) const {
  if (policy_ == UnconfirmedPolicy::kServe) return false;
  return (doubted_up_to_ != 0 && put.version <= doubted_up_to_) || unconfirmed_.contains(put);
}

void ReturnReview::doubt_up_to(Version version) {
  parts_.store.clock().observe(version);
  doubted_up_to_ = std::max(doubted_up_to_, version);
  if (parts_.journal == nullptr) return;
  parts_.journal->put(JournalTable::kNode, doubt_key(),
                      encode_record(DoubtRecord{doubted_up_to_}).bytes());
  syncs_++;
  parts_.journal->sync([this](const Result<void>&, const std::string&) {
    syncs_--;
    timer_.wake();
  });
}

void ReturnReview::note_unconfirmed(const PutName& put) {
  if (!unconfirmed_.insert(put).second || parts_.journal == nullptr) return;
  parts_.journal->put(JournalTable::kNode, unconfirmed_key(put), encode_record(put).bytes());
}

// The bound would also cover the replicas that arrive later, so it gives way to the list of puts as
// soon as that is complete. A put stays in the list for as long as its record could return.
void ReturnReview::forget_doubts() {
  const bool serves_all = policy_ == UnconfirmedPolicy::kServe;
  const auto erase = [this](const ObjectId& key) {
    if (parts_.journal != nullptr) parts_.journal->erase(JournalTable::kNode, key);
  };
  const bool has_seen_all = parts_.storage == nullptr || parts_.storage->are_all_open();
  if (doubted_up_to_ != 0 && (serves_all || has_seen_all)) {
    doubted_up_to_ = 0;
    erase(doubt_key());
  }
  std::erase_if(hidden_, [this](const PutName& put) { return !is_withheld(put); });
  bool awaits_storage = false;
  std::erase_if(unconfirmed_, [&](const PutName& put) {
    if (!serves_all && is_withheld(put)) return false;
    const bool may_return = !serves_all && parts_.tombstones->may_return(put.id);
    if (!may_return) erase(unconfirmed_key(put));
    awaits_storage = awaits_storage || may_return;
    return !may_return;
  });
  if (awaits_storage && has_seen_all) parts_.tombstones->secure({}, [](bool) {});  // it syncs
}

// ---- a pass -------------------------------------------------------------------------------------

// They are served until the answer comes, one round trip later. Pulls under way count too.
void ReturnReview::list_served(bool with_doubted) {
  for (uint32_t slot = 0; slot < parts_.store.table().first_unused(); slot++) {
    const auto info = parts_.store.look_at_slot(slot);
    if (!info) continue;
    const PutName put{info->placement.id, info->placement.version};
    const bool is_pulled = info->placement.role == CopyRole::kSecondary;
    if (is_pulled || (with_doubted && info->sealed && is_doubted(put))) queue_.push_back(put);
  }
  if (!with_doubted || parts_.storage == nullptr) return;
  for (const ObjectId& id : parts_.storage->list_cold()) {
    const PutName put{id, parts_.storage->find(id)->copy.version};
    if (is_doubted(put)) queue_.push_back(put);
  }
}

void ReturnReview::want_pass() {
  pass_ns_ = 0;
  timer_.wake();
}

void ReturnReview::begin_pass() {
  is_in_pass_ = true;
  pass_ns_ = kForeverNs;
  if (policy_ == UnconfirmedPolicy::kServe && !unconfirmed_.empty()) {
    log::warn("unconfirmed_objects_served", {{"note", "deleted objects may be among them"}});
  }
  for (const PutName& put : parts_.puts.all_withheld()) queue_.push_back(put);
  // A pass may begin during another. A put that is listed twice would be released, and then be
  // taken for a served one that needs a confirmation.
  std::ranges::sort(queue_);
  queue_.erase(std::ranges::unique(queue_).begin(), queue_.end());
}

void ReturnReview::step(uint64_t now_ns) {
  if (withheld() == 0) is_starting_ = false;
  if (due_ns() <= now_ns) {
    if (!is_in_pass_) begin_pass();
    for (size_t turn = requests_; turn < kRequestsMax && !queue_.empty(); turn++) ask_for_some();
    if (queue_.empty() && requests_ == 0) end_pass();
  }
  timer_.fire_by(due_ns());
  if (is_starting_) timer_.watch();  // for the last withheld record to go
}

uint64_t ReturnReview::due_ns() const {
  if (!is_in_pass_) return may_release() ? pass_ns_ : kForeverNs;
  return requests_ < (queue_.empty() ? 1 : kRequestsMax) ? 0 : kForeverNs;
}

// The analyzer loses track of a std::function that is moved into another.
// NOLINTBEGIN(clang-analyzer-cplusplus.NewDeleteLeaks)
void ReturnReview::ask_for_some() {
  std::vector<PutName> puts;
  for (size_t count = 0; count < directory::membership::kListMax && !queue_.empty(); count++) {
    const PutName put = queue_.back();
    queue_.pop_back();
    const std::optional<LocalPut> held = parts_.puts.withheld(put.id, put.version);
    if (held && !is_doubted(put)) {
      release(put);
    } else if (held && has_ended(parts_, *held)) {
      parts_.deleter->delete_up_to(directory::Tombstone::of_put(put.id, put.version));
    } else {
      puts.push_back(put);
    }
  }
  if (puts.empty()) return;
  requests_++;
  confirm_(puts, [this, puts](const std::vector<uint8_t>* confirmed) {
    requests_--;
    timer_.wake();
    const bool is_answered = confirmed != nullptr && confirmed->size() == puts.size();
    for (size_t i = 0; i < puts.size(); i++) {
      judge(puts[i], is_answered, is_answered && (*confirmed)[i] != 0);
    }
  });
}
// NOLINTEND(clang-analyzer-cplusplus.NewDeleteLeaks)

void ReturnReview::end_pass() {
  constexpr const char* kWhy = "they may have been deleted while this node was away";
  is_in_pass_ = is_joining_ = is_starting_ = false;
  queue_.shrink_to_fit();
  if (pass_ns_ == 0) return;  // this pass has not seen all
  forget_doubts();
  if (std::exchange(logged_dropped_, dropped_) != dropped_) {
    log::error("unconfirmed_objects_dropped", {{"objects", dropped_}, {"why", kWhy}});
  }
  const uint64_t count = unconfirmed_.empty() ? 0 : withheld();
  if (std::exchange(logged_withheld_, count) != count && count > 0) {
    log::error("unconfirmed_objects_withheld",
               {{"objects", count},
                {"why", kWhy},
                {"mend", "set unconfirmed_objects to serve or drop, and reload objd"}});
  }
  const bool is_open = withheld() > 0 || doubted_up_to_ != 0 || !unconfirmed_.empty();
  if (is_open) pass_ns_ = std::min(pass_ns_, timer_.now_ns() + kRepeatAfterNs);
}

// ---- one put ------------------------------------------------------------------------------------

void ReturnReview::judge(const PutName& put, bool is_answered, bool is_confirmed) {
  if (is_confirmed) {
    if (unconfirmed_.contains(put)) hidden_.erase(put);
    if (unconfirmed_.erase(put) > 0 && parts_.journal != nullptr) {
      parts_.journal->erase(JournalTable::kNode, unconfirmed_key(put));
    }
    return release(put);
  }
  withhold(put);
  if (!is_withheld(put)) return;
  note_unconfirmed(put);
  if (!is_answered || policy_ != UnconfirmedPolicy::kDrop) return;
  parts_.deleter->delete_up_to(directory::Tombstone::of_put(put.id, put.version));
  dropped_++;
}

// A pulled copy of the id gives way. A later put on this node replaces the withheld one. An earlier
// put, or a create that may yet be aborted, leaves it withheld until the next pass.
void ReturnReview::release(const PutName& put) {
  if (!is_withheld(put) || hidden_.contains(put)) return;
  const auto info = parts_.store.look_up(put.id);
  const SpilledObject* const record =
      parts_.storage != nullptr ? parts_.storage->find(put.id) : nullptr;
  const bool is_pulled = info && info->placement.role == CopyRole::kSecondary;
  if (info && !is_pulled && (!info->sealed || info->placement.version < put.version)) return;
  if (record != nullptr && record->copy.version < put.version) return;
  if (is_pulled) parts_.deleter->delete_here(put.id, ObjectDeleter::Scope::kMemoryOnly);
  const auto held = parts_.store.withheld().find(put.id);
  if (!held || held->version != put.version) return parts_.storage->release_withheld(put.id);
  if (parts_.lifetimes->covers(*held, CopyArrival::kInMemory)) {
    parts_.lifetimes->free_ended(put.id, put.version, held->data_bytes + held->metadata_bytes);
  } else if (const auto released = parts_.store.withheld().release(put.id)) {
    parts_.gets->on_sealed(*released);
  } else if (record != nullptr || (info && !is_pulled)) {
    parts_.store.withheld().remove(put.id);
  }
  parts_.admission.wake();
}

// A pulled copy is dropped, and so is the copy in memory of a record.
void ReturnReview::withhold(const PutName& put) {
  const auto info = parts_.store.look_up(put.id);
  const bool is_in_memory = info && info->placement.version == put.version;
  const SpilledObject* const record =
      parts_.storage != nullptr ? parts_.storage->find(put.id) : nullptr;
  if (record != nullptr && record->copy.version == put.version) {
    parts_.storage->withhold(put.id);
  } else if (!is_in_memory) {
    return;
  } else if (info->sealed && info->placement.role == CopyRole::kPrimary) {
    parts_.store.withheld().add(put.id);
  }
  // It also makes the gets look again that wait for the record.
  if (is_in_memory || !info) {
    parts_.deleter->delete_here(put.id, ObjectDeleter::Scope::kMemoryOnly);
  }
}

}  // namespace obj
