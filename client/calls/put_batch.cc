// SPDX-License-Identifier: Apache-2.0
#include "client/calls/put_batch.hh"

#include <algorithm>
#include <array>
#include <bit>
#include <ranges>
#include <tuple>

#include "client/api/put_options.hh"
#include "client/calls/put_calls.hh"
#include "store/shared/put_touch.hh"

namespace obj::client {
namespace {

constexpr uint32_t kUnsealedShare = 8;

OrStatus<uint64_t> data_bytes_of(const obj_put_entry& entry) {
  if (entry.parts == nullptr && entry.part_count != 0) {
    return std::unexpected(fail(OBJ_EINVAL, "`parts` is NULL, but part_count is not 0"));
  }
  if (entry.metadata == nullptr && entry.metadata_bytes != 0) {
    return std::unexpected(fail(OBJ_EINVAL, "`metadata` is NULL, but metadata_bytes is not 0"));
  }
  uint64_t sum = 0;
  for (const iovec& part : std::span(entry.parts, entry.part_count)) {
    if (part.iov_base == nullptr && part.iov_len != 0) {
      return std::unexpected(fail(OBJ_EINVAL, "a part is NULL, but its length is not 0"));
    }
    if (__builtin_add_overflow(sum, part.iov_len, &sum)) {
      return std::unexpected(fail(OBJ_ETOOLARGE, "the lengths of the parts overflow 64 bits"));
    }
  }
  return sum;
}

uint64_t unsealed_bytes_of(const Order& order) { return order.data_bytes + order.metadata_bytes; }

}  // namespace

PutBatch::PutBatch(Client& client, std::span<const obj_put_entry> entries, int32_t timeout_ms,
                   std::span<int> statuses, uint64_t* versions)
    : Batch(deadline_of_call(timeout_ms)),
      client_(client),
      entries_(entries),
      unsealed_bytes_max_(client.arena_bytes() / kUnsealedShare),
      unsealed_max_(client.table().slot_count() / kUnsealedShare),
      results_(statuses),
      versions_(versions) {
  if (versions != nullptr) std::fill_n(versions, entries.size(), 0);
  puts_.reserve(entries.size());
  for (size_t entry = 0; entry < entries.size(); entry++) {
    if (const Status status = add(client, entry); status != OBJ_OK) results_.refuse(entry, status);
  }
  set_duplicates_aside();
}

Status PutBatch::add(const Client& client, size_t entry) {
  const obj_put_entry& given = entries_[entry];
  const auto data_bytes = data_bytes_of(given);
  if (!data_bytes) return data_bytes.error();
  const Status fits = check_new_object(client, *data_bytes, given.metadata_bytes);
  if (fits != OBJ_OK) return fits;
  Put put{};
  if (const Status status = add_options(client, given, put); status != OBJ_OK) return status;
  put.entry = entry;
  put.data_bytes = *data_bytes;
  puts_.push_back(put);
  return OBJ_OK;
}

// Entries in a row that share their options share the encoding too, unless it has a name.
Status PutBatch::add_options(const Client& client, const obj_put_entry& given, Put& put) {
  if (!puts_.empty() && given.id != nullptr &&
      given.options == entries_[puts_.back().entry].options &&
      (given.options == nullptr || given.options->name == nullptr)) {
    put = puts_.back();
    put.id = std::bit_cast<ObjectId>(*given.id);
    return OBJ_OK;
  }
  const auto encoded = encode_options(client, given.options, given.id);
  if (!encoded) return encoded.error();
  const std::span<const std::byte> block = encoded->block.bytes();
  put.id = encoded->id;
  put.options_offset = options_.size();
  put.attributes_bytes = encoded->attributes_bytes;
  put.terms = encoded->terms;
  put.always_replaces = encoded->always_replaces;
  put.scope_bytes = static_cast<uint16_t>(block.size() - put.attributes_bytes);
  options_.insert(options_.end(), block.begin(), block.end());
  return OBJ_OK;
}

// objd would let any of them win, since a small put that finds no room falls behind later ones.
void PutBatch::set_duplicates_aside() {
  using Key = std::tuple<uint64_t, uint64_t, size_t, bool>;
  std::vector<Key> keys;
  keys.reserve(puts_.size());
  for (const Put& put : puts_) {
    const auto words = std::bit_cast<std::array<uint64_t, 2>>(put.id);
    keys.emplace_back(words[0], words[1], put.entry, put.always_replaces);
  }
  std::ranges::sort(keys);
  for (auto first = keys.begin(); first != keys.end();) {
    const auto end = std::find_if(first, keys.end(), [&](const Key& key) {
      return std::get<0>(key) != std::get<0>(*first) || std::get<1>(key) != std::get<1>(*first);
    });
    const bool last_wins = std::all_of(first, end, [](const Key& key) { return std::get<3>(key); });
    const size_t winner = std::get<2>(last_wins ? *(end - 1) : *first);
    for (; first != end; ++first) {
      const size_t entry = std::get<2>(*first);
      if (entry == winner) continue;
      duplicates_.emplace_back(entry, winner);
      results_.set(entry, last_wins ? OBJ_OK : OBJ_EEXISTS);
    }
  }
  std::erase_if(puts_, [this](const Put& put) { return !results_.is_open(put.entry); });
}

std::optional<size_t> PutBatch::next(const Room& room, Order& order) {
  const Put& put = puts_[started_];
  const obj_put_entry& given = entries_[put.entry];
  order.kind = Order::Kind::kPut;
  order.data_bytes = put.data_bytes;
  order.metadata_bytes = static_cast<uint32_t>(given.metadata_bytes);
  // A staging block is worth the wait: it saves an exchange.
  const bool must_wait = unsealed_bytes_ + unsealed_bytes_of(order) > unsealed_bytes_max_ ||
                         in_flight >= unsealed_max_ || (order.fits_staging() && !room.has_staging);
  if (must_wait && in_flight > 0) return std::nullopt;
  order.id = put.id;
  order.deadline_ns = deadline_ns();
  order.parts = {given.parts, given.part_count};
  order.metadata = given.metadata;
  order.attributes_bytes = put.attributes_bytes;
  order.scope_bytes = put.scope_bytes;
  order.terms = put.terms;
  order.has_options = put.attributes_bytes + put.scope_bytes > 0 || put.terms.flags != 0;
  if (order.has_options) order.options = options_.data() + put.options_offset;
  unsealed_bytes_ += unsealed_bytes_of(order);
  started_bytes_ += unsealed_bytes_of(order);
  started_++;
  results_.note_sent(put.entry);
  keep_head();
  return put.entry;
}

// Makes the first `count` puts the warmest objects, the earlier ones most of all.
void PutBatch::refresh(size_t count) {
  if (!client_.liveness().is_own()) return;
  for (const Put& put : std::views::reverse(std::span(puts_).first(count))) {
    const auto seen = client_.table().find_sealed(put.id);
    if (seen) client_.reader().touches().note_refresh(seen->slot | kTouchIsPut);
  }
}

// A batch that is larger than the arena would otherwise evict its own beginning.
void PutBatch::keep_head() {
  const uint64_t arena_bytes = client_.arena_bytes();
  if (started_bytes_ <= arena_bytes / 2) {
    head_ = started_;
  } else if (started_bytes_ - refreshed_at_bytes_ >= arena_bytes / 4) {
    refreshed_at_bytes_ = started_bytes_;
    refresh(head_);
  }
}

void PutBatch::on_end(size_t entry, Operation& operation) {
  unsealed_bytes_ -= unsealed_bytes_of(operation.order());
  if (versions_ != nullptr && operation.succeeded())
    versions_[entry] = operation.answer().version();
  results_.record(entry, operation);
}

Status PutBatch::finish() {
  if (started_ > 1) refresh(started_);
  results_.close(stop_cause());
  for (const auto& [entry, first] : duplicates_) {
    if (results_.status(first) != OBJ_OK) results_.copy(entry, first);
  }
  return results_.report("put");
}

}  // namespace obj::client
