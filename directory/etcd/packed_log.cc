// SPDX-License-Identifier: Apache-2.0
#include "directory/etcd/packed_log.hh"

#include <string_view>
#include <tuple>
#include <utility>

#include "base/check.hh"
#include "base/fields.hh"

namespace obj::etcd {
namespace {

// Each value begins with this.
constexpr std::string_view kPackedFormat = "objd1";
// Small values at the end are merged when they are this many or this large, so that a load needs
// few requests.
constexpr size_t kSmallValueBytes = size_t{16} << 10;
constexpr size_t kSmallValuesMax = 32;
constexpr size_t kSmallValuesBytesMax = size_t{64} << 10;
// Bounds the time of one cleaning, which commits wait for.
constexpr size_t kRewrittenValuesMax = 64;

struct PackedRecord {
  uint8_t table = 0;
  ObjectId key{};
  std::string value{};  // empty: the entry is erased
  static auto fields(auto& m) { return std::tie(m.table, m.key, m.value); }
};

// Calls visit(record, offset, size_bytes) for each. False: the value is malformed.
template <class Visit>
bool visit_records(const std::string& value, Visit visit) {
  if (!value.starts_with(kPackedFormat)) return false;
  ByteReader in(std::as_bytes(std::span(value)).subspan(kPackedFormat.size()));
  while (in.left() > 0) {
    const size_t offset = value.size() - in.left();
    PackedRecord record;
    read_field(in, record);
    if (in.has_failed()) return false;
    const size_t size_bytes = value.size() - in.left() - offset;
    visit(record, static_cast<uint32_t>(offset), static_cast<uint32_t>(size_bytes));
  }
  return true;
}

}  // namespace

bool PackedLog::read(uint64_t number, std::string value) {
  if (number < next_number() || number == UINT64_MAX) return false;
  stored_bytes_ += value.size();
  const std::string& stored = values_[number] = std::move(value);
  return visit_records(stored, [&](const PackedRecord& record, uint32_t offset, uint32_t size) {
    if (!tables_.contains(record.table)) {
      tables_.emplace(record.table, Table(0, SeededIdHash::random()));
    }
    Table& table = tables_.at(record.table);
    if (const auto old = extract(table, record.key)) live_bytes_ -= old->size_bytes;
    if (record.value.empty()) return;
    table.emplace(record.key, Place{number, offset, size});
    live_bytes_ += size;
  });
}

std::vector<directory::Decision> PackedLog::entries() const {
  std::vector<directory::Decision> all;
  for (const Values::value_type& value : values_) {
    visit_records(value.second,
                  [&](const PackedRecord& record, uint32_t offset, uint32_t /*size*/) {
                    if (record.table >= directory::kDecisionTables) return;
                    const Place* const live = find(record.table, record.key);
                    if (live == nullptr || live->number != value.first || live->offset != offset)
                      return;
                    const auto bytes = std::as_bytes(std::span(record.value));
                    all.push_back({static_cast<directory::DecisionTable>(record.table),
                                   record.key,
                                   {bytes.begin(), bytes.end()}});
                  });
  }
  return all;
}

void PackedLog::add(uint64_t commit, std::span<const directory::Decision> changes) {
  const auto append = [this](std::span<const std::byte> bytes) {
    if (waiting_.empty() || waiting_.back().value.size() + bytes.size() > kValueBytesMax) {
      waiting_.push_back({.value = std::string(kPackedFormat)});
    }
    waiting_.back().value.append(reinterpret_cast<const char*>(bytes.data()), bytes.size());
  };
  for (const directory::Decision& change : changes) {
    PackedRecord record{static_cast<uint8_t>(change.table), change.key};
    record.value.append(reinterpret_cast<const char*>(change.value.data()), change.value.size());
    append(encode_record(record).bytes());
  }
  if (waiting_.empty()) append({});
  waiting_.back().commit = commit;
}

// Cleanings and commits take turns, so that neither starves.
const PackedLog::Write* PackedLog::next_write() {
  if (writing_) return &*writing_;
  if (!has_just_cleaned_ || waiting_.empty()) writing_ = cleaning();
  has_just_cleaned_ = writing_.has_value();
  if (!writing_) {
    if (waiting_.empty()) return nullptr;
    writing_ = std::move(waiting_.front());
    waiting_.pop_front();
  }
  writing_->number = next_number();
  return &*writing_;
}

void PackedLog::on_written() {
  Write written = *std::exchange(writing_, std::nullopt);
  const bool is_readable = read(written.number, std::move(written.value));
  OBJ_CHECK(is_readable);
  auto at = values_.lower_bound(written.erase_from);
  for (; at->first < written.erase_to; at = values_.erase(at)) stored_bytes_ -= at->second.size();
  if (written.commit != 0) committed_ = written.commit;
}

std::optional<PackedLog::Write> PackedLog::cleaning() const {
  if (stored_bytes_ > 2 * live_bytes_ + kSlackBytes) return rewrite_from(values_.begin());
  size_t count = 0;
  size_t bytes = 0;
  for (auto at = values_.end(); at != values_.begin();) {
    if ((--at)->second.size() >= kSmallValueBytes) break;
    bytes += at->second.size();
    if (++count >= kSmallValuesMax || bytes >= kSmallValuesBytesMax) return rewrite_from(at);
  }
  return std::nullopt;
}

// Replaces as many values as fit into one. An erasure is needed while an older value remains.
PackedLog::Write PackedLog::rewrite_from(Values::const_iterator first) const {
  Write write{.value = std::string(kPackedFormat), .erase_from = first->first};
  size_t count = 0;
  for (auto at = first; at != values_.end() && count < kRewrittenValuesMax; ++at, count++) {
    const std::string needed = still_needed(*at, first != values_.begin());
    if (count > 0 && write.value.size() + needed.size() > kValueBytesMax) break;
    write.value += needed;
    write.erase_to = at->first + 1;
  }
  return write;
}

std::string PackedLog::still_needed(const Values::value_type& value, bool with_erasures) const {
  std::string needed;
  visit_records(value.second, [&](const PackedRecord& record, uint32_t offset, uint32_t size) {
    const Place* const live = find(record.table, record.key);
    const bool is_needed = live == nullptr ? with_erasures && record.value.empty()
                                           : live->number == value.first && live->offset == offset;
    if (is_needed) needed.append(value.second, offset, size);
  });
  return needed;
}

const PackedLog::Place* PackedLog::find(uint8_t table, const ObjectId& key) const {
  const Table& places = tables_.at(table);
  const auto found = places.find(key);
  return found == places.end() ? nullptr : &found->second;
}

}  // namespace obj::etcd
