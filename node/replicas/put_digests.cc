// SPDX-License-Identifier: Apache-2.0
#include "node/replicas/put_digests.hh"

#include <algorithm>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "base/byte_codec.hh"
#include "node/base/node_parts.hh"
#include "store/shared/slot.hh"

namespace obj {
namespace {

// About 100 us of hashing. The digest depends on it, so all nodes must use the same.
constexpr uint64_t kDigestSliceBytes = uint64_t{1} << 20;
// A create that needs the pinned memory waits for one job.
constexpr int kDigestSlicesAJob = 16;
// For a restore to get its memory.
constexpr uint64_t kDigestTimeoutNs = 5'000'000'000;
constexpr uint64_t kDigestPollNs = 1'000'000;

ObjectId hash_of_bytes(std::span<const std::byte> bytes) {
  return object_id_from_name({reinterpret_cast<const char*>(bytes.data()), bytes.size()});
}

}  // namespace

PutDigests::PutDigests(NodeParts& parts)
    : parts_(parts),
      timer_(parts.timers, [this](uint64_t now_ns) { step(now_ns); }),
      jobs_(parts.workers.open(JobKind::kBlocking, 1)) {}

void PutDigests::compute(const ObjectId& id, uint32_t origin, Done done) {
  if (tasks_.empty()) timer_.wake();
  tasks_.push_back({id, origin, std::move(done)});
}

void PutDigests::step(uint64_t now_ns) {
  Task& task = tasks_.front();
  if (task.is_unreadable || parts_.held_origin(task.id) != task.origin) {
    return finish(std::nullopt);
  }
  if (task.is_whole) return finish(task.digest);
  const auto info = parts_.store.look_up(task.id);
  if (info || task.give_up_ns == kForeverNs) task.give_up_ns = now_ns + kDigestTimeoutNs;
  if (info && info->sealed && !info->placement.is_moving) return hash(task, info->placement);
  if (now_ns >= task.give_up_ns) return finish(std::nullopt);
  if (!info && task.hashed_bytes != task.restored_at) {
    task.restored_at = task.hashed_bytes;
    parts_.storage->restore(task.id, task.give_up_ns, now_ns);
  }
  timer_.fire_by(now_ns + kDigestPollNs);
}

void PutDigests::hash(Task& task, const Placement& object) {
  parts_.pins.add(object.ref);
  jobs_->post(
      [this, &task, object] {
        for (int i = 0; i < kDigestSlicesAJob && !task.is_whole && !task.is_unreadable; i++) {
          task.is_unreadable = !hash_slice(task, object);
          task.is_whole = task.hashed_bytes == object.data_bytes + object.metadata_bytes;
        }
      },
      [this, ref = object.ref] {
        parts_.pins.remove(ref);
        parts_.admission.wake();
        timer_.wake();
      });
}

// The padding between data and metadata is left out, because it can hold anything.
bool PutDigests::hash_slice(Task& task, const Placement& object) const {
  const bool is_data = task.hashed_bytes < object.data_bytes;
  const uint64_t end = object.data_bytes + (is_data ? 0 : object.metadata_bytes);
  const uint64_t padding = is_data ? 0 : metadata_offset(object.data_bytes) - object.data_bytes;
  const uint64_t offset = object.offset + task.hashed_bytes + padding;
  const uint64_t bytes = std::min(end - task.hashed_bytes, kDigestSliceBytes);
  ByteWriter chain;
  chain.id(task.digest).u64(object.data_bytes);
  if (object.offset < parts_.arena.size()) {
    chain.id(hash_of_bytes(parts_.arena.subspan(offset, bytes)));
  } else {
    std::vector<std::byte> slice(bytes);
    if (!parts_.fallback->read(offset - parts_.arena.size(), slice)) return false;
    chain.id(hash_of_bytes(slice));
  }
  task.digest = hash_of_bytes(chain.bytes());
  task.hashed_bytes += bytes;
  return true;
}

void PutDigests::finish(std::optional<ObjectId> digest) {
  const Done done = std::move(tasks_.front().done);
  tasks_.pop_front();
  if (!tasks_.empty()) timer_.wake();
  done(digest);
}

}  // namespace obj
