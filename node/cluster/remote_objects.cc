// SPDX-License-Identifier: Apache-2.0
#include "node/cluster/remote_objects.hh"

#include <algorithm>
#include <array>
#include <initializer_list>
#include <iterator>
#include <utility>

#include "base/log.hh"
#include "node/cluster/locations.hh"

namespace obj {
namespace {

using directory::CopyState;

SourceNode self_of(const directory::DirectoryClientOptions& options) { return options.node.node; }

std::string sentence(const Error& error) { return log::Field("", error).value; }

// Cursors of the inventory beyond this are those of what is in storage.
constexpr uint64_t kSlotsListed = uint64_t{1} << 32;

// As they are listed.
std::vector<SourceNode> other_holders(const directory::Located& located, SourceNode self,
                                      std::initializer_list<CopyState> states) {
  std::vector<SourceNode> nodes;
  for (const directory::Location& location : located.copies) {
    const bool is_meant = std::ranges::find(states, location.copy.state) != states.end();
    if (is_meant && location.node.node != self.node) nodes.push_back(location.node);
  }
  return nodes;
}

}  // namespace

RemoteObjects::RemoteObjects(const ClusterParts& parts, MessageTransport& to_directory,
                             MessageTransport& to_nodes, const RemoteOptions& options,
                             uint64_t now_ns)
    : store_(parts.store),
      storage_(parts.storage),
      listeners_(parts.listeners),
      self_(self_of(options.directory)),
      arena_bytes_(parts.arena.size()),
      leases_(parts.leases),
      now_ns_(now_ns),
      directory_(to_directory, *this, options.directory, options.seed, now_ns),
      left_(directory_),
      driver_(
          {.store = parts.store,
           .admission = parts.admission,
           .pins = parts.pins,
           .arena = parts.arena,
           .directory = directory_,
           .restore = [this](const ObjectId& id) { return restore(id); },
           .reaches =
               [this](const SharedPlace& place) {
                 return storage_ != nullptr && storage_->reaches(place);
               },
           .ask_restore = [this](const ObjectId& id, SourceNode node) { ask_restore(id, node); }},
          options.pull, self_, options.seed, parts.listeners),
      held_(parts.store, parts.pins, parts.leases, parts.arena,
            [this](ObjectRef ref) { driver_.on_unheld(ref); }),
      pushes_(
          to_nodes,
          {.on_asked =
               [this](const ObjectId& id) { return listeners_.prefetches.on_push(id, now_ns_); },
           .on_restore_asked = [this](const ObjectId& id) { return on_restore_asked(id); },
           .on_restore_refused = [this](const ObjectId& id,
                                        SourceNode node) { on_restore_refused(id, node); }}),
      warm_up_(options.warm_connections, self_, options.seed, now_ns) {
  store_.add_listener(*this);
  if (storage_ != nullptr) storage_->set_watcher(this);
}

RemoteObjects::~RemoteObjects() {
  store_.remove_listener(*this);
  if (storage_ != nullptr) storage_->set_watcher(nullptr);
}

void RemoteObjects::step(uint64_t now_ns) {
  now_ns_ = now_ns;
  leases_.step(now_ns);
  const Ledger& ledger = store_.ledger();
  directory_.set_load({.used_bytes = ledger.capacity_bytes - ledger.free_bytes,
                       .load = static_cast<uint32_t>(driver_.reads_in_flight())});
  left_.step(now_ns);
  warm_up();
  directory_.step(now_ns);
  pushes_.step(now_ns);
  driver_.settle(now_ns);
  // What was decided may be news for the directory: it goes now.
  if (directory_.next_step_ns() == 0) directory_.step(now_ns);
}

uint64_t RemoteObjects::next_step_ns() {
  return std::min({directory_.next_step_ns(), left_.next_step_ns(), pushes_.next_step_ns(),
                   driver_.next_step_ns(), warm_up_.next_ns()});
}

void RemoteObjects::stop(uint64_t now_ns) { driver_.stop(now_ns); }

// ---- connections --------------------------------------------------------------------------------

void RemoteObjects::warm_up() {
  if (warm_up_.wants_nodes(now_ns_)) ask_who_is_alive();
  if (const auto node = warm_up_.next(now_ns_)) driver_.connect(node->node, node->address);
}

void RemoteObjects::ask_who_is_alive() {
  const auto answer = [this](const Result<std::vector<directory::NodeAnswer>>& nodes) {
    if (!nodes) return warm_up_.on_no_answer(now_ns_);
    std::vector<WarmUp::Node> alive;
    for (const directory::NodeAnswer& node : *nodes) {
      const bool is_alive = node.status == directory::NodeStatus::kAlive;
      if (is_alive) alive.push_back({node.info.node, node.info.address});
    }
    for (const SourceNode gone : warm_up_.on_nodes(std::move(alive), now_ns_)) {
      driver_.disconnect(gone);
    }
  };
  if (!list_nodes(now_ns_, answer)) warm_up_.on_no_answer(now_ns_);
}

// ---- what this node wants -----------------------------------------------------------------------

Result<BundleId> RemoteObjects::request(PullClass pull_class, std::span<const ObjectId> ids,
                                        uint64_t now_ns) {
  return driver_.request(pull_class, ids, now_ns);
}

void RemoteObjects::cancel(BundleId bundle) { driver_.cancel(bundle); }

Availability RemoteObjects::availability(const ObjectId& id) {
  if (directory_.is_nowhere(id)) return Availability::kNowhere;
  const auto* const located = directory_.known(id);
  if (located == nullptr || located->copies.empty()) return Availability::kUnknown;
  const bool is_spilled = std::ranges::all_of(located->copies, [](const auto& location) {
    return location.copy.state == CopyState::kSpilled || location.copy.state == CopyState::kShared;
  });
  return is_spilled ? Availability::kSpilled : Availability::kInMemory;
}

void RemoteObjects::on_locations(const ObjectId& id, const directory::Located& located) {
  // Deleted while this node reads its record: it must not come back by that.
  if (located.copies.empty() && storage_ != nullptr && storage_->find(id) == nullptr) {
    storage_->remove(id);
  }
  driver_.on_locations(id, located, now_ns_);
}

// ---- what this node holds -----------------------------------------------------------------------

// One in the fallback file is no place to read from, but this node will have it in memory.
directory::Copy RemoteObjects::sealed_copy(const Placement& placement) const {
  if (placement.offset < arena_bytes_) return copy_of(placement, CopyState::kSealed);
  return directory::spilled_copy(shape_of(placement, self_).origin);
}

void RemoteObjects::on_sealed(const Placement& placement) {
  damaged_.erase(placement.id);
  // Who asked for it hears of it from the directory, and needs some moments to come.
  const bool was_asked_for = restored_.erase(placement.id) > 0;
  if (was_asked_for && placement.offset < arena_bytes_) leases_.add(placement.ref);
  directory_.report(placement.id, shape_of(placement, self_), sealed_copy(placement));
  driver_.on_sealed(placement, now_ns_);
}

void RemoteObjects::on_gone(const Placement& placement, Departure why) {
  if (why == Departure::kMoved) return;
  const SpilledObject* const record = storage_ != nullptr ? storage_->find(placement.id) : nullptr;
  // Storage, which heard of this first, still has it.
  if (record != nullptr && !record->in_memory && record->ref == placement.ref) {
    report_spilled(*record);
  } else {
    const directory::Copy copy = sealed_copy(placement);
    directory_.withdraw(placement.id, copy.slot, copy.generation);
  }
  driver_.on_gone(placement, now_ns_);
}

void RemoteObjects::report_spilled(const SpilledObject& object) {
  const SpillCopy& copy = object.copy;
  directory_.report(copy.id, {copy.data_bytes, copy.metadata_bytes, copy.origin},
                    directory::spilled_copy(copy.origin));
}

// The record beside the copy: it outlives this node.
std::optional<directory::CopyReport> RemoteObjects::stored_report(
    const SpilledObject& object) const {
  const auto place = storage_->shared_place(object);
  if (!place) return std::nullopt;
  const SpillCopy& copy = object.copy;
  return directory::stored(copy.id, {copy.data_bytes, copy.metadata_bytes, copy.origin},
                           copy_of(*place), self_.node);
}

void RemoteObjects::on_recorded(const SpilledObject& object) {
  if (!object.in_memory) report_spilled(object);
  const auto report = stored_report(object);
  if (report) directory_.report_stored(report->id, report->shape, report->copy, self_.node);
}

void RemoteObjects::on_forgotten(const SpilledObject& object) {
  const SpillCopy& copy = object.copy;
  damaged_.erase(copy.id);
  if (!object.in_memory) directory_.withdraw(copy.id, directory::kSpilledSlot, copy.origin);
  if (storage_->shared_place(object)) directory_.withdraw_stored(copy.id, self_.node);
}

size_t RemoteObjects::next_of_inventory(uint64_t& cursor, std::span<directory::CopyReport> chunk) {
  inventory_.resize(chunk.size());
  auto slot = static_cast<uint32_t>(cursor);
  if (cursor == 0) list_storage();
  if (cursor > kSlotsListed) {
    size_t next = cursor - kSlotsListed - 1;
    const size_t count = next_of_storage_inventory(next, chunk);
    cursor = kSlotsListed + 1 + next;
    return count;
  }
  const size_t count = store_.list_sealed(slot, inventory_);
  cursor = slot;
  if (count == 0) {
    cursor = kSlotsListed + 1;
    return next_of_inventory(cursor, chunk);
  }
  for (size_t i = 0; i < count; i++) {
    const Placement& placement = inventory_[i];
    chunk[i] = directory::held(placement.id, shape_of(placement, self_), sealed_copy(placement));
  }
  return count;
}

void RemoteObjects::list_storage() {
  storage_inventory_.clear();
  left_.forget_found();
  if (storage_ == nullptr) return;
  storage_->look_for_left();
  for (const ObjectId& id : storage_->list_cold()) storage_inventory_.push_back({id, false});
  for (const ObjectId& id : storage_->list_shared()) storage_inventory_.push_back({id, true});
}

// What has come back to memory since it was listed has been reported then; what has gone from
// storage, too.
size_t RemoteObjects::next_of_storage_inventory(size_t& next,
                                                std::span<directory::CopyReport> chunk) {
  size_t count = 0;
  while (next < storage_inventory_.size() && count < chunk.size()) {
    const InStorage& listed = storage_inventory_[next++];
    const SpilledObject* const object = storage_->find(listed.id);
    if (object == nullptr) continue;
    if (listed.is_record) {
      if (const auto report = stored_report(*object)) chunk[count++] = *report;
    } else if (!object->in_memory) {
      const SpillCopy& copy = object->copy;
      chunk[count++] = directory::held(copy.id, {copy.data_bytes, copy.metadata_bytes, copy.origin},
                                       directory::spilled_copy(copy.origin));
    }
  }
  return count;
}

// The order names the copy as it was reported, in memory or in storage. It may have moved between
// the two meanwhile.
void RemoteObjects::on_free_order(const directory::FreeOrder& order) {
  if (order.writer != directory::kNoNode) return on_free_order_in_storage(order);
  const ObjectRef ref{order.slot, order.generation};
  const auto sight = store_.look_up(order.id);
  const bool is_in_memory =
      sight && (order.slot == directory::kSpilledSlot
                    ? shape_of(sight->placement, self_).origin == order.generation
                    : sight->placement.ref == ref);
  const SpilledObject* const record = storage_ != nullptr ? storage_->find(order.id) : nullptr;
  const bool is_in_storage = record != nullptr && (order.slot == directory::kSpilledSlot
                                                       ? record->copy.origin == order.generation
                                                       : record->ref == ref);
  if (!is_in_memory && !is_in_storage) return;
  delete_here(order.id, is_in_memory || record->in_memory);
}

void RemoteObjects::delete_here(const ObjectId& id, bool is_in_memory) {
  using enum DeleteListener::Scope;
  listeners_.deletes.delete_here(id, is_in_memory ? kMemoryAndStorage : kStorageOnly);
}

// A record that other nodes reach. With it goes what this node has of that put in memory. Of a dead
// node's record the order comes to the one that asked for the delete.
void RemoteObjects::on_free_order_in_storage(const directory::FreeOrder& order) {
  if (storage_ == nullptr) return;
  if (order.writer != self_.node) {
    const directory::Copy copy{
        .offset = order.offset, .generation = order.generation, .slot = order.slot};
    return storage_->remove_left(
        {{.id = order.id, .origin = order.origin}, place_of(copy, order.writer)});
  }
  const SpilledObject* const record = storage_->find(order.id);
  if (record == nullptr || record->copy.origin != order.origin) return;
  delete_here(order.id, record->in_memory);
}

// One that is gone by now has been withdrawn, which is the answer.
void RemoteObjects::on_promote_order(const directory::PromoteOrder& order) {
  const auto placement = store_.promote({order.slot, order.generation});
  if (!placement) return;
  directory_.report(placement->id, shape_of(*placement, self_), sealed_copy(*placement));
}

void RemoteObjects::on_left_removed(const LeftRecord& record) { left_.on_removed(record, now_ns_); }

void RemoteObjects::on_left_found(const std::vector<LeftRecord>& records) {
  left_.on_found(records);
}

// ---- storage ------------------------------------------------------------------------------------

bool RemoteObjects::restore(const ObjectId& id) {
  if (storage_ == nullptr || storage_->find(id) == nullptr) return false;
  storage_->restore(id, now_ns_ + kRestoredNs, now_ns_);
  return true;
}

bool RemoteObjects::on_restore_asked(const ObjectId& id) {
  // Also a damaged one: it may have been the way from the disk.
  if (restore(id)) {
    if (restored_.size() >= kRestoredMax) restored_.clear();
    restored_.insert(id);
  }
  return !damaged_.contains(id);
}

// Of several records any will do: all are of one put.
void RemoteObjects::restore_shared(const ObjectId& id) {
  const auto* const located = directory_.known(id);
  if (located == nullptr || storage_ == nullptr) return;
  const directory::ObjectShape& shape = located->shape;
  if (shape.data_bytes > kDataBytesMax) return;
  const SpillCopy copy{id, shape.origin, shape.data_bytes, shape.metadata_bytes};
  for (const directory::Location& location : located->copies) {
    if (location.copy.state != CopyState::kShared) continue;
    const SharedPlace place = place_of(location.copy, location.node.node);
    if (!storage_->reaches(place)) continue;
    return storage_->restore_shared(copy, place, now_ns_ + kRestoredNs, now_ns_);
  }
}

bool RemoteObjects::find_elsewhere(const ObjectId& id, bool only_in_memory,
                                   std::function<void(bool)> done) {
  const auto judge = [this, id, only_in_memory,
                      done = std::move(done)](const Result<directory::Located>& located) {
    // Another put of the id is another object.
    const SpilledObject* const record = storage_->find(id);
    const bool is_known = located && record != nullptr;
    if (!is_known || located->shape.origin != record->copy.origin) return done(false);
    const bool is_in_memory = !other_holders(*located, self_, {CopyState::kSealed}).empty();
    const auto reaches = [this](const SharedPlace& place) { return storage_->reaches(place); };
    done(is_in_memory || (!only_in_memory && record_of(*located, self_, reaches).spilled_at));
  };
  return locate(id, now_ns_, judge).has_value();
}

// Its writer may still be able to, if it lives.
bool RemoteObjects::on_unreadable(const ObjectId& id) {
  const auto* const located = directory_.known(id);
  if (located == nullptr) return false;
  const auto spillers = other_holders(*located, self_, {CopyState::kSpilled});
  if (spillers.empty()) return false;
  ask_restore(id, spillers.back());
  return true;
}

// The last one listed is asked first, so those before it are left. What somebody has in memory the
// pull has from there.
void RemoteObjects::on_restore_refused(const ObjectId& id, SourceNode node) {
  const auto* const located = directory_.known(id);
  if (located == nullptr) return;
  const auto readable = other_holders(*located, self_, {CopyState::kSealed, CopyState::kPartial});
  if (!readable.empty()) return;
  const auto spillers = other_holders(*located, self_, {CopyState::kSpilled});
  const auto refused = std::ranges::find(spillers, node);
  if (refused == spillers.end()) return;  // its record is gone by now
  if (refused != spillers.begin()) return ask_restore(id, *std::prev(refused));
  listeners_.pulls.on_remote_damaged(
      id, "its record in the storage of node " + std::to_string(node.node) + " is damaged");
}

std::string RemoteObjects::url_of(const ObjectId& id, const directory::Location& location) const {
  if (storage_ == nullptr) return "";
  if (location.copy.state == CopyState::kShared) {
    return storage_->url(place_of(location.copy, location.node.node));
  }
  if (location.node.node != self_.node) return "";
  // One that others reach too is a copy of its own in the directory.
  const SpilledObject* const record = storage_->find(id);
  return record != nullptr && !storage_->shared_place(*record) ? storage_->url(id) : "";
}

void RemoteObjects::ask_restore(const ObjectId& id, SourceNode node) {
  if (node == self_) return restore_shared(id);
  const directory::RequestTag question = tag_of(Asker::kRestore, ++last_question_);
  if (directory_.find_node(node.node, question, now_ns_ + kAnswerNs)) {
    restore_wishes_.emplace(question, id);
  }
}

void RemoteObjects::on_conflict(const ObjectId& id) {
  log::warn("two_puts_of_one_id",
            {{"id", to_hex(id)},
             {"note",
              "another node put this id first: other nodes see that object, this node its "
              "own until it is deleted or evicted"}});
}

// ---- delete, push -------------------------------------------------------------------------------

Result<void> RemoteObjects::remove(const ObjectId& id, uint64_t now_ns, DoneCallback done) {
  const auto asked = directory_.free(id, ++last_question_, now_ns + kAnswerNs);
  if (asked) deleting_.emplace(last_question_, std::move(done));
  return asked;
}

void RemoteObjects::on_freed(directory::RequestTag tag, const Result<uint32_t>& holders) {
  const DoneCallback done = std::move(deleting_.extract(tag).mapped());
  if (holders) return done({}, "");
  done(std::unexpected(holders.error()), "deleted here, but the directory could not be told (" +
                                             sentence(holders.error()) +
                                             "): other nodes may keep copies");
}

Result<void> RemoteObjects::push(const ObjectId& id, uint32_t node, uint64_t now_ns,
                                 DoneCallback done) {
  const directory::RequestTag question = tag_of(Asker::kPush, ++last_question_);
  const auto asked = directory_.find_node(node, question, now_ns + kAnswerNs);
  if (asked) push_wishes_.emplace(question, PushWish{id, std::move(done)});
  return asked;
}

void RemoteObjects::on_node(directory::RequestTag tag, const Result<directory::NodeAnswer>& node) {
  if (const auto asked = restore_wishes_.extract(tag); !asked.empty()) {
    const bool is_alive = node && node->status == directory::NodeStatus::kAlive;
    if (is_alive) pushes_.ask_restore(asked.mapped(), node->info.node, node->info.address);
    return;
  }
  const auto wish = push_wishes_.extract(tag);
  if (wish.empty()) return driver_.on_node(tag, node, now_ns_);
  const auto& [id, done] = wish.mapped();
  if (!node) {
    return done(std::unexpected(node.error()),
                "the directory did not say where the node is: " + sentence(node.error()));
  }
  if (node->status != directory::NodeStatus::kAlive) {
    return done(std::unexpected(Error{ErrorCode::kNotFound, 0, "node"}),
                "no node " + std::to_string(node->info.node.node) +
                    " is alive: `objctl nodes` lists those that are");
  }
  const auto pushed = pushes_.push(id, node->info.address, done, now_ns_ + kAnswerNs);
  if (!pushed) {
    done(pushed, "too many pushes are in flight");
  }
}

// ---- for operators ------------------------------------------------------------------------------

Result<void> RemoteObjects::locate(const ObjectId& id, uint64_t now_ns, Whereabout done) {
  const directory::RequestTag tag = tag_of(Asker::kOperator, ++last_question_);
  const auto asked = directory_.lookup(id, tag, now_ns + kAnswerNs);
  if (asked) locating_.emplace(tag, std::move(done));
  return asked;
}

void RemoteObjects::on_located(directory::RequestTag tag,
                               const Result<directory::Located>& located) {
  const auto asked = locating_.extract(tag);
  if (!asked.empty()) asked.mapped()(located);
}

Result<void> RemoteObjects::list_nodes(uint64_t now_ns, AllNodes done) {
  const directory::RequestTag tag = tag_of(Asker::kOperator, ++last_question_);
  const auto asked = directory_.list_nodes(directory::kNoNode, tag, now_ns + kAnswerNs);
  if (asked) listing_.emplace(tag, Listing{{}, std::move(done)});
  return asked;
}

void RemoteObjects::on_nodes(directory::RequestTag tag,
                             const Result<std::vector<directory::NodeAnswer>>& page) {
  const auto found = listing_.find(tag);
  if (found == listing_.end()) return;
  Listing& listing = found->second;
  const auto last_node = [](const auto& nodes) { return nodes.back().info.node.node; };
  const bool goes_on = !page || page->empty() || listing.nodes.empty() ||
                       page->front().info.node.node > last_node(listing.nodes);
  Result<std::vector<directory::NodeAnswer>> result;
  if (!goes_on) {
    result = std::unexpected(Error{ErrorCode::kInvalid, 0, "the directory lists nodes twice"});
  } else if (!page) {
    result = std::unexpected(page.error());
  } else if (page->empty()) {
    result = std::move(listing.nodes);
  } else {
    listing.nodes.insert(listing.nodes.end(), page->begin(), page->end());
    const auto more = directory_.list_nodes(last_node(listing.nodes), tag, now_ns_ + kAnswerNs);
    if (more) return;
    result = std::unexpected(more.error());
  }
  const AllNodes done = std::move(listing.done);
  listing_.erase(found);
  done(result);
}

}  // namespace obj
