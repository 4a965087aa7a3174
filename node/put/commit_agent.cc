// SPDX-License-Identifier: Apache-2.0
#include "node/put/commit_agent.hh"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/fields.hh"
#include "directory/wire/layout.hh"
#include "node/base/location_reporter.hh"
#include "node/delete/object_deleter.hh"
#include "node/get/pull_driver.hh"
#include "node/members/membership.hh"
#include "node/put/put_service.hh"
#include "node/replicas/replication.hh"
#include "node/scope/lifetimes.hh"

namespace obj {

namespace commits = directory::commits;
using replication::Reply;

CommitAgent::CommitAgent(NodeParts& parts, ClusterParts& cluster, Replication& replication)
    : parts_(parts),
      directory_(cluster.directory),
      review_(cluster.membership.review()),
      replication_(replication),
      fetches_(parts, cluster.driver, std::bind_front(&CommitAgent::on_fetched, this)) {
  directory_.listen(directory::Topic::kCommits, *this);
}

// Other nodes read an object in the fallback file as a record.
void CommitAgent::begin(const Placement& staged) {
  const directory::Copy copy = staged.offset < parts_.arena.size()
                                   ? copy_of(staged, directory::CopyState::kSealed)
                                   : directory::spilled_copy(staged.origin);
  send(commits::Begin{staged.id, {shape_of(staged, parts_.self), {parts_.self, copy}}});
}

// Begin follows the end of its claim's request, and Published the report of its copy.
[[gnu::noinline]] void CommitAgent::send_mail() {
  for (const ByteWriter& part : mail_.take()) {
    directory_.send_after_reports(directory::Topic::kCommits, part.bytes());
  }
}

bool CommitAgent::on_topic_message(size_t /*directory*/, std::span<const std::byte> message) {
  const auto batch = decode_batch<commits::ToNode>(message);
  if (!batch) return false;
  for (const commits::ToNode& each : *batch) {
    std::visit([this](const auto& decoded) { take(decoded); }, each);
  }
  return true;
}

// ---- a new connection ---------------------------------------------------------------------------

void CommitAgent::on_directory_queried(size_t /*directory*/) {
  connection_++;
  parts_.put_service->replacer().on_new_connection();
  cancel_fetches();
  mail_.take();
  const std::optional<directory::Epoch> epoch = directory_.epoch();
  if (!epoch) return;
  for (const PutName& put : parts_.staged.all()) unsettled_.insert(put);
  is_doubted_ = is_doubted_ || (store_ != 0 && store_ != epoch->store);
  store_ = epoch->store;
  const commits::ToLeader join = commits::Join{};
  directory_.send_to_leader(directory::Topic::kCommits, encode_message(join).bytes());
}

// In doubt, a record may be the last of a committed put. It is withheld, unless this node has the
// put that it would have replaced.
void CommitAgent::take(const commits::Settled& /*settled*/) {
  const bool is_doubted = std::exchange(is_doubted_, false);
  for (const PutName& put : std::exchange(unsettled_, {})) {
    const std::vector<LocalPut> all = parts_.puts.list(put.id);
    const auto is_it = [&](const LocalPut& each) { return each.version == put.version; };
    const bool keeps_record =
        is_doubted && std::ranges::all_of(all, is_it) &&
        std::ranges::count(all, LocalPut::Place::kStorage, &LocalPut::place) > 0;
    if (keeps_record) review_.note_unconfirmed(put);
    parts_.staged.drop(put, keeps_record);
  }
}

void CommitAgent::cancel_fetches() {
  for (const auto& [put, number] : std::exchange(fetching_, {})) fetches_.cancel(put);
}

void CommitAgent::refuse_fetches() {
  for (const auto& [put, number] : fetching_) send(commits::Staged{put, number, Reply::kNotNow});
  cancel_fetches();
}

void CommitAgent::take(const directory::commits::Refused& refused) const {
  parts_.put_service->replacer().on_refused(refused);
}

void CommitAgent::on_removal(const directory::Tombstone& tombstone) {
  std::erase_if(fetching_, [&](const auto& each) {
    const auto& [put, number] = each;
    if (put.id != tombstone.id || !tombstone.covers(put.version)) return false;
    fetches_.cancel(put);
    send(commits::Staged{put, number, Reply::kNotNow});
    return true;
  });
}

// ---- staging ------------------------------------------------------------------------------------

// A delete spares the puts that its node holds and that are newer than the call, so it comes first.
void CommitAgent::take(const commits::Stage& order) {
  const directory::ObjectShape& shape = order.source.shape;
  const PutName put{order.id, shape.version};
  const auto reply = [&](Reply how, const std::string& why = {}) {
    answer(put, order.number, how, why);
  };
  const std::optional<LocalPut> current = parts_.puts.current(put.id);
  const bool is_writer = order.source.location.node.node == parts_.self.node;
  if (current && current->origin == shape.origin && current->version == put.version) {
    return reply(current->is_primary ? Reply::kDone : Reply::kOtherPut);
  }
  if (parts_.puts.withheld(put.id, put.version)) return reply(Reply::kOtherPut);
  if (shape.attributes.is_durable() && parts_.storage == nullptr)
    return reply(Reply::kFailed, "it has no storage");
  if (!is_writer && (replication_.is_draining() || directory_.is_deleting(put.id))) {
    return reply(Reply::kNotNow);
  }
  unsettled_.erase(put);
  if (parts_.staged.find(put) != nullptr) return confirm(put, order.number);
  if (is_writer) return reply(Reply::kFailed, "it has dropped its own put");
  if (!parts_.admission.budget().takes_objects()) return reply(Reply::kNoRoom);
  if (!fetching_.insert_or_assign(put, order.number).second) return;
  fetches_.start(order);
}

void CommitAgent::on_fetched(const PutName& put, Reply reply, const std::string& why) {
  const uint64_t number = fetching_.extract(put).mapped();
  reply == Reply::kDone ? confirm(put, number) : answer(put, number, reply, why);
}

void CommitAgent::answer(const PutName& put, uint64_t number, Reply reply, const std::string& why) {
  send(commits::Staged{put, number, reply, note_copy_failure(put.id, reply, why)});
}

void CommitAgent::confirm(const PutName& put, uint64_t number) {
  if (!parts_.staged.find(put)->attributes.is_durable()) return send(commits::Staged{put, number});
  parts_.staged.store(put, [this, put, number, connection = connection_](const Result<void>& result,
                                                                         const std::string& why) {
    if (connection != connection_) return;
    if (result) return send(commits::Staged{put, number});
    const bool is_full = result.error().code == ErrorCode::kLimit;
    answer(put, number, is_full ? Reply::kNoRoom : Reply::kFailed, why);
  });
}

// ---- publishing ---------------------------------------------------------------------------------

// A restart may have served the put from its record. A get may have pulled it from a holder that
// has published sooner, but that copy is no replica. A repaired put takes the place of no other.
bool CommitAgent::is_needless(const commits::Publish& publish) const {
  // The scope may have ended while the leader stored the repair's commit.
  const Placement* const copy = publish.is_repair ? parts_.staged.find(publish.put) : nullptr;
  if (copy != nullptr && parts_.lifetimes->covers(*copy, CopyArrival::kInMemory)) return true;
  const std::optional<LocalPut> current = parts_.puts.current(publish.put.id);
  if (!current) return false;
  if (publish.is_repair || current->version == publish.put.version) return current->is_primary;
  return current->version > publish.put.version;
}

// After a crash the put is a record, which needs no publishing.
void CommitAgent::take(const commits::Publish& publish) {
  const PutName& put = publish.put;
  StagedPuts& staged = parts_.staged;
  if (is_needless(publish)) staged.drop(put);
  if (const Placement* const copy = staged.find(put)) {
    const bool is_foreign = copy->role == CopyRole::kSecondary;
    const std::optional<Placement> published = staged.publish(put);
    if (published && is_foreign) {
      parts_.cluster->reporter.report_sealed(*published);
      replication_.keeper().count_copy(publish.is_repair ? replication::Action::kKeepForRepair
                                                         : replication::Action::kKeepForPut);
    }
  }
  const bool is_held =
      std::ranges::count(parts_.puts.list(put.id), put.version, &LocalPut::version) > 0;
  const bool replaces = is_held && !publish.is_repair;
  if (replaces) parts_.deleter->delete_older(put);
  const auto done = [this, put, is_held, connection = connection_](bool is_durable) {
    if (connection == connection_) send(commits::Published{put, is_held, is_durable});
  };
  if (!replaces || !parts_.tombstones->may_return(put.id)) return done(true);
  parts_.tombstones->secure({directory::Tombstone::of_older(put)}, done);
}

}  // namespace obj
