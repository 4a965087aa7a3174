// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/load/cache_nodes.hh"

#include <fmt/format.h>
#include <sys/uio.h>

#include <algorithm>
#include <cstring>
#include <nlohmann/json.hpp>

namespace objbench {
namespace {

constexpr int32_t kCacheCallMs = 60'000;

obj_id id_of_block(uint64_t block) {
  obj_id id{};
  std::memcpy(&id.bytes[0], &block, sizeof block);
  return id;
}

std::vector<obj_id> ids_of_blocks(std::span<const uint64_t> blocks) {
  std::vector<obj_id> ids(blocks.size());
  std::ranges::transform(blocks, ids.begin(), id_of_block);
  return ids;
}

uint64_t word_of_block(uint64_t block, size_t index) {
  constexpr uint64_t kOdd = 0x9e3779b97f4a7c15;
  return (block + 1) * kOdd + index;
}

bool is_content_of(uint64_t block, std::span<const uint64_t> words) {
  size_t index = 0;
  return std::ranges::all_of(words,
                             [&](uint64_t word) { return word == word_of_block(block, index++); });
}

}  // namespace

Outcome<std::vector<bool>> CacheNodes::look_up(uint32_t node, std::span<const uint64_t> blocks) {
  const std::vector<obj_id> ids = ids_of_blocks(blocks);
  found_.resize(ids.size());
  OBJ_DO(succeeded(
      obj_lookup(clients_[node].get(), ids.data(), ids.size(), kCacheCallMs, found_.data()),
      "obj_lookup"));
  std::vector<bool> exists;
  exists.reserve(found_.size());
  for (const obj_presence& each : found_) exists.push_back(each.status == OBJ_OK);
  return exists;
}

Outcome<size_t> CacheNodes::read(uint32_t node, std::span<const uint64_t> blocks) {
  if (blocks.empty()) return size_t{0};
  words_.resize(blocks.size() * block_words_);
  const uint64_t block_bytes = block_words_ * sizeof(uint64_t);
  std::vector<obj_range> ranges(blocks.size());
  for (size_t i = 0; i < blocks.size(); i++) {
    ranges[i].id = id_of_block(blocks[i]);
    ranges[i].size_bytes = block_bytes;
    ranges[i].buffer = buffer_of(i).data();
  }
  obj_range_options options = OBJ_RANGE_OPTIONS_INIT;
  options.flags = OBJ_RANGE_NO_WAIT;
  const int status =
      obj_read_ranges(clients_[node].get(), ranges.data(), ranges.size(), kCacheCallMs, &options);
  if (status != OBJ_ENOTFOUND) OBJ_DO(succeeded(status, "obj_read_ranges"));
  size_t read = 0;
  for (; read < blocks.size() && ranges[read].status == OBJ_OK; read++) {
    if (!is_content_of(blocks[read], buffer_of(read))) {
      return std::unexpected(fmt::format("block {} has wrong bytes", blocks[read]));
    }
    if (found_[read].place != OBJ_PLACE_LOCAL_MEMORY) remote_read_bytes_ += block_bytes;
  }
  return read;
}

Outcome<void> CacheNodes::put(uint32_t node, std::span<const uint64_t> blocks) {
  if (blocks.empty()) return {};
  words_.resize(blocks.size() * block_words_);
  obj_put_options options = OBJ_PUT_OPTIONS_INIT;
  options.flags = OBJ_PUT_CACHE;
  options.scope = "";
  const std::vector<obj_id> ids = ids_of_blocks(blocks);
  std::vector<iovec> parts(blocks.size());
  std::vector<obj_put_entry> entries(blocks.size());
  for (size_t i = 0; i < blocks.size(); i++) {
    const std::span<uint64_t> words = buffer_of(i);
    for (size_t word = 0; word < words.size(); word++) words[word] = word_of_block(blocks[i], word);
    parts[i] = {.iov_base = words.data(), .iov_len = words.size_bytes()};
    entries[i].id = &ids[i];
    entries[i].parts = &parts[i];
    entries[i].part_count = 1;
    entries[i].options = &options;
  }
  std::vector<int> statuses(blocks.size());
  const int status = obj_put_many(clients_[node].get(), entries.data(), entries.size(),
                                  kCacheCallMs, statuses.data());
  const auto is_there = [](int each) { return each == OBJ_OK || each == OBJ_EEXISTS; };
  if (std::ranges::all_of(statuses, is_there)) return {};
  return succeeded(status, "obj_put_many");
}

Outcome<uint64_t> CacheNodes::received_bytes() const {
  uint64_t sum = 0;
  for (const Client& client : clients_) {
    OBJ_TRY(const nlohmann::json status, client.status());
    sum += status.value("/cluster/pulled_bytes"_json_pointer, uint64_t{0});
  }
  return sum;
}

}  // namespace objbench
