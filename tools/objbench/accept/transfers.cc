// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/accept/transfers.hh"

#include <fmt/format.h>

#include <span>
#include <utility>

#include "tools/objbench/load/shuffle_plan.hh"

namespace objbench {
namespace {

using enum Transfers::Kind;

constexpr uint64_t kTransferBytes = 2'500'000;  // several chunks, of which the last is short
constexpr uint64_t kBroadcastBytes = 16 << 20;
constexpr uint64_t kBytesOfEachHost = 256 << 10;
// A client reads directly only after objd has made some reads for it.
constexpr int kAllHostsRounds = 32;

Partition transfer_content(Transfers::Kind kind, uint32_t writer) {
  const uint64_t size_bytes = kind == kBroadcast ? kBroadcastBytes : kTransferBytes;
  return {writer, 0, std::to_underlying(kind), kind == kAllHosts ? kBytesOfEachHost : size_bytes};
}

obj_id transfer_id(Transfers::Kind kind, uint32_t writer) {
  const auto index = std::to_underlying(kind == kReplaces ? kReplicas : kind);
  return Ring::id_of(Transfers::kNames.at(index), writer);
}

Outcome<void> compare_transfer(const Partition& content, const void* data, uint64_t size_bytes) {
  const auto wrong = first_wrong_byte(content, {static_cast<const std::byte*>(data), size_bytes});
  if (!wrong) return {};
  return std::unexpected(
      fmt::format("a WRONG BYTE at offset {} of rank {}'s object", *wrong, content.mapper));
}

}  // namespace

uint64_t Transfers::arena_bytes(const Ring& ring) {
  return 2 * kBroadcastBytes + 2 * kBytesOfEachHost * ring.members().size();
}

Outcome<void> Transfers::write(Kind kind) const {
  switch (kind) {
    case kSpilledReads:
      OBJ_DO(put(kind, OBJ_PUT_DURABLE, 1));
      return push_into_storage(transfer_id(kind, ring_.rank()));
    case kBroadcast: return ring_.rank() == 0 ? put(kind, 0, 1) : Outcome<void>();
    case kAllHosts: return put(kind, 0, 1);
    case kReplicas: return put(kind, 0, 2);
    case kReplaces: return put(kind, OBJ_PUT_REPLACE, 2);
  }
  std::unreachable();
}

Outcome<void> Transfers::read(Kind kind) const {
  const std::vector<uint32_t> writers = writers_to_read(kind);
  if (kind == kSpilledReads) OBJ_DO(read_ranges(kind, writers));
  for (int i = 0; kind == kAllHosts && i < kAllHostsRounds; i++) OBJ_DO(read_ranges(kind, writers));
  return get(kind, writers);
}

Outcome<void> Transfers::put(Kind kind, uint32_t flags, uint32_t replicas) const {
  const Partition content = transfer_content(kind, ring_.rank());
  std::vector<std::byte> data(content.size_bytes);
  fill_partition(content, data);
  obj_put_options options = OBJ_PUT_OPTIONS_INIT;
  options.flags = flags;
  options.replicas = replicas;
  options.scope = "";
  return put_with(client_, transfer_id(kind, ring_.rank()), data, options, timeout_ms_);
}

// An object for which nearly the whole arena is needed displaces it.
Outcome<void> Transfers::push_into_storage(const obj_id& id) const {
  const obj_id filler = random_ids(1).front();
  obj_put_options options = OBJ_PUT_OPTIONS_INIT;
  options.scope = "";
  OBJ_TRY(const nlohmann::json status, client_.status());
  const uint64_t size_bytes = status.at("arena").at("capacity_bytes").get<uint64_t>() - (1 << 20);
  obj_buffer buffer;
  OBJ_DO(succeeded(
      obj_create_with(client_.get(), &filler, size_bytes, 0, timeout_ms_, &options, &buffer),
      "obj_create_with"));
  OBJ_DO(succeeded(obj_abort(client_.get(), &buffer), "obj_abort"));
  obj_presence found{};
  OBJ_DO(succeeded(obj_lookup(client_.get(), &id, 1, timeout_ms_, &found), "obj_lookup"));
  if (found.place == OBJ_PLACE_LOCAL_STORAGE) return {};
  return std::unexpected("the object has not left memory");
}

// Each replica is compared by the member that holds it.
std::vector<uint32_t> Transfers::writers_to_read(Kind kind) const {
  if (kind == kBroadcast) return {0};
  std::vector<uint32_t> writers;
  for (const RingMember& member : ring_.members()) {
    if (member.rank == ring_.rank()) continue;
    const obj_id id = transfer_id(kind, member.rank);
    int is_here = 0;
    obj_contains(client_.get(), &id, &is_here);
    if (kind == kAllHosts || is_here != 0 || member.rank == ring_.source().rank) {
      writers.push_back(member.rank);
    }
  }
  return writers;
}

Outcome<void> Transfers::read_ranges(Kind kind, const std::vector<uint32_t>& writers) const {
  const uint64_t size_bytes = transfer_content(kind, 0).size_bytes;
  std::vector<std::byte> data(writers.size() * size_bytes);
  std::vector<obj_range> ranges(writers.size());
  for (size_t i = 0; i < writers.size(); i++) {
    ranges[i].id = transfer_id(kind, writers[i]);
    ranges[i].size_bytes = size_bytes;
    ranges[i].buffer = &data[i * size_bytes];
  }
  OBJ_DO(
      succeeded(obj_read_ranges(client_.get(), ranges.data(), ranges.size(), timeout_ms_, nullptr),
                "obj_read_ranges"));
  for (size_t i = 0; i < writers.size(); i++) {
    OBJ_DO(compare_transfer(transfer_content(kind, writers[i]), ranges[i].buffer, size_bytes));
  }
  return {};
}

// After a failure the client closes, which releases the views.
Outcome<void> Transfers::get(Kind kind, const std::vector<uint32_t>& writers) const {
  std::vector<obj_id> ids(writers.size());
  for (size_t i = 0; i < writers.size(); i++) ids[i] = transfer_id(kind, writers[i]);
  std::vector<obj_view> views(ids.size());
  std::vector<int> statuses(ids.size());
  OBJ_DO(succeeded(obj_get_many(client_.get(), ids.data(), ids.size(), timeout_ms_, views.data(),
                                statuses.data()),
                   "obj_get_many"));
  for (size_t i = 0; i < writers.size(); i++) {
    OBJ_DO(
        compare_transfer(transfer_content(kind, writers[i]), views[i].data, views[i].data_bytes));
    obj_release(client_.get(), &views[i]);
  }
  return {};
}

}  // namespace objbench
