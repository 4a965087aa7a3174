// SPDX-License-Identifier: Apache-2.0
#include "node/write/stager.hh"

#include <functional>
#include <utility>

#include "node/base/location_reporter.hh"
#include "node/replicas/replication.hh"
#include "node/write/write_link.hh"

namespace obj {

using replication::Reply;

Stager::Stager(NodeParts& parts, PullDriver& driver, WriteLink& link)
    : parts_(parts),
      link_(link),
      fetches_(parts, driver, std::bind_front(&Stager::on_fetched, this)) {}

// Other nodes read an object in the fallback file as a record.
void Stager::begin(const PutName& put) {
  const Placement& staged = *parts_.staged.find(put);
  const directory::Copy copy = staged.offset < parts_.arena.size()
                                   ? copy_of(staged, directory::CopyState::kSealed)
                                   : directory::spilled_copy(staged.origin);
  link_.send(
      directory::writes::Begin{put.id, {shape_of(staged, parts_.self), {parts_.self, copy}}});
}

void Stager::take(const directory::writes::Stage& order) {
  const directory::ObjectShape& shape = order.source.shape;
  const PutName put{order.id, shape.version};
  const bool is_writer = order.source.location.node.node == parts_.self.node;
  if (shape.attributes.is_durable() && parts_.storage == nullptr)
    return answer(put, order.number, Reply::kFailed, "it has no storage");
  if (!is_writer && parts_.cluster->replication.is_draining())
    return answer(put, order.number, Reply::kNotNow);
  if (parts_.staged.find(put) != nullptr) return confirm(put, order.number);
  if (is_writer) return;  // it has declined the write
  // Its own value may be the only other one that the name has had.
  if (!shape.attributes.is_replacing() && parts_.is_withheld(put.id))
    return answer(put, order.number, Reply::kOtherPut);
  if (!parts_.admission.budget().takes_objects()) return answer(put, order.number, Reply::kNoRoom);
  if (fetching_.insert_or_assign(put, order.number).second) fetches_.start(order);
}

void Stager::on_fetched(const PutName& put, Reply reply, const std::string& why) {
  const uint64_t number = fetching_.extract(put).mapped();
  reply == Reply::kDone ? confirm(put, number) : answer(put, number, reply, why);
}

void Stager::answer(const PutName& put, uint64_t number, Reply reply, const std::string& why) {
  link_.send(directory::writes::Staged{put, number, reply, note_copy_failure(put.id, reply, why)});
}

// A new connection drops the put, and with it this wait.
void Stager::confirm(const PutName& put, uint64_t number) {
  if (!parts_.staged.find(put)->attributes.is_durable()) return answer(put, number, Reply::kDone);
  parts_.staged.store(put, [this, put, number](const Result<void>& result, const std::string& why) {
    if (result) return answer(put, number, Reply::kDone);
    const bool is_full = result.error().code == ErrorCode::kLimit;
    answer(put, number, is_full ? Reply::kNoRoom : Reply::kFailed, why);
  });
}

void Stager::cancel_fetches() {
  for (const auto& [put, number] : std::exchange(fetching_, {})) fetches_.cancel(put);
}

void Stager::refuse_fetches() {
  for (const auto& [put, number] : fetching_) answer(put, number, Reply::kNotNow);
  cancel_fetches();
}

void Stager::on_removal(const directory::Tombstone& tombstone) {
  for (auto each = fetching_.lower_bound({tombstone.id, 0});
       each != fetching_.end() && each->first.id == tombstone.id;) {
    const auto [put, number] = *each++;
    if (!tombstone.covers(put.version)) continue;
    fetching_.erase(put);
    fetches_.cancel(put);
    answer(put, number, Reply::kNotNow);
  }
}

}  // namespace obj
