// SPDX-License-Identifier: Apache-2.0
#include "spill/s3/s3_inventory.hh"

#include <algorithm>
#include <utility>

#include "base/log.hh"
#include "spill/s3/documents.hh"
#include "spill/s3/pack_format.hh"

namespace obj::s3 {
namespace {

constexpr uint32_t kFetchesMax = 64;
constexpr Error kNumberTaken{ErrorCode::kInvalid, 0,
                             "another key has its number: two daemons with one node_id write here"};
constexpr const char* kNoUploads =
    "unfinished uploads stay in the bucket: allow s3:ListBucketMultipartUploads, or have it expire "
    "them";
constexpr Error kEmptyKey{ErrorCode::kInvalid, 0, "it is empty"};
static_assert(sizeof(PackHead) + kPackRecordsMax / 8 <= kPackFrontBytes, "marks take one request");
constexpr Error kTooSmall{ErrorCode::kInvalid, 0, "it is smaller than the object that it names"};

// The version of a key's first record, if the key is of format 1. It depends only on the listing,
// so every node and every start computes the same. Servers tell whole seconds, of which the end
// counts: a directory that fails is passed over for a second at least, so the bucket has the newer
// put. Within a second, the key's number and the record's slot give the order.
Version version_of_format_1(const ListedKey& key, SegmentNumber number) {
  constexpr uint64_t kNsPerS = 1'000'000'000;
  constexpr auto kLastS = static_cast<int64_t>(VersionClock::kObservedMax / kNsPerS) - 2;
  const auto end_s = static_cast<uint64_t>(std::clamp<int64_t>(key.modified_s, 0, kLastS)) + 1;
  return end_s * kNsPerS + uint64_t{static_cast<uint32_t>(number) % 100'000} * kPackRecordsMax;
}

// Rather than not reached, or not asked any more.
bool is_refused(const Result<HttpAnswer>& answer) {
  if (answer) return false;
  const ErrorCode code = answer.error().code;
  return code == ErrorCode::kSystem || code == ErrorCode::kNotFound;
}

}  // namespace

void S3Inventory::begin() {
  lock_.begin_listing();
  ask_for_keys("");
}

std::vector<FoundRecord> S3Inventory::take_found() {
  std::ranges::sort(found_, is_newer);
  return std::exchange(found_, {});
}

void S3Inventory::ask_for_keys(const std::string& token) {
  const std::string& prefix = client_.store().prefix;
  S3Request request{.method = "GET"};
  request.query = {{"list-type", "2"},
                   {"max-keys", std::to_string(page_keys_)},
                   {"prefix", (prefix.empty() ? "" : prefix + '/') + owner_prefix(owner_)}};
  if (!token.empty()) request.query["continuation-token"] = token;
  in_flight_++;
  client_.post(std::move(request), *this, 0);
}

void S3Inventory::ask_for_uploads(const std::string& key, const std::string& upload_id) {
  const std::string& prefix = client_.store().prefix;
  S3Request request{.method = "GET"};
  request.query = {{"uploads", ""},
                   {"prefix", (prefix.empty() ? "" : prefix + '/') + owner_prefix(owner_)}};
  if (!key.empty()) request.query["key-marker"] = key;
  if (!upload_id.empty()) request.query["upload-id-marker"] = upload_id;
  in_flight_++;
  client_.post(std::move(request), *this, 0);
}

void S3Inventory::on_s3_done(uint64_t tag, const Result<HttpAnswer>& answer) {
  in_flight_--;
  answers_++;
  if (error_) return end(*error_);
  if (phase_ == Phase::kUploads && is_refused(answer)) {
    log::warn("s3_uploads_not_listed", {{"cause", answer.error()}, {"note", kNoUploads}});
    return look_into_packs();
  }
  Result<void> taken{};
  if (!answer) {
    // A pack or its marks may be removed while it is listed; the bucket is not.
    const bool is_gone = tag != 0 && answer.error().code == ErrorCode::kNotFound;
    if (!is_gone) return end(answer.error());
  } else {
    switch (phase_) {
      case Phase::kKeys: taken = take_keys(*answer); break;
      case Phase::kUploads: taken = take_uploads(*answer); break;
      case Phase::kMarks: taken = take_marks(marks_[tag - 1].name, *answer); break;
      case Phase::kPacks: taken = take_front(tag, *answer); break;
    }
  }
  if (!taken) return end(taken.error());
  if (phase_ == Phase::kMarks || phase_ == Phase::kPacks) fetch_more();
}

void S3Inventory::end(const Error& error) {
  error_ = error;
  is_done_ = in_flight_ == 0;
}

std::string S3Inventory::relative(const std::string& key) const {
  const std::string& prefix = client_.store().prefix;
  return prefix.empty() ? key : key.substr(std::min(key.size(), prefix.size() + 1));
}

Result<void> S3Inventory::take_keys(const HttpAnswer& answer) {
  OBJ_TRY(const KeyListing listing, decode_key_listing(answer.text));
  if (date_s_ == 0) date_s_ = answer.date_s;
  for (const ListedKey& each : listing.keys) {
    if (lock_.note(each, answer.date_s)) continue;
    const auto name = parse_key_name(relative(each.key));
    if (name && owner_of(name->number) == owner_) {
      note(*name, each);
    } else {
      log::warn("s3_foreign_key", {{"key", each.key}, {"note", "left as it is"}});
    }
  }
  if (lock_.has_rival()) return std::unexpected(S3Lock::kRival);
  if (!listing.next.empty()) {
    ask_for_keys(listing.next);
  } else {
    phase_ = Phase::kUploads;
    ask_for_uploads("", "");
  }
  return {};
}

void S3Inventory::note(const KeyName& name, const ListedKey& key) {
  const uint64_t size_bytes = key.size_bytes;
  const uint64_t written_ns = version_of_format_1(key, name.number);
  greatest_number_ = std::max(greatest_number_, static_cast<uint32_t>(name.number));
  if (size_bytes == 0) return skip(name, kEmptyKey);  // no range of it can be requested
  if (name.kind == KeyKind::kPack) packs_[name.number] = {size_bytes, written_ns, {}};
  if (name.kind == KeyKind::kGone) marks_.push_back({name, size_bytes, key.modified_s});
  if (name.kind == KeyKind::kPack || name.kind == KeyKind::kGone) return;
  if (keys_.contains(name.number)) return skip(name, kNumberTaken);
  const bool is_format_1 = name.kind == KeyKind::kAlone;
  const uint64_t offset = is_format_1 ? 0 : single_record_offset(name.copy.attributes);
  if (size_bytes <= offset || !could_hold(size_bytes - offset, name.copy))
    return skip(name, kTooSmall);
  FoundRecord record{
      name.copy, {0, name.number, offset, round_up(size_bytes - offset, kRecordAlign)}, written_ns};
  if (is_format_1) record.copy.version = written_ns;
  keys_.add_alone(name, record.place);
  found_.push_back(std::move(record));
}

void S3Inventory::skip(const KeyName& name, const Error& error) {
  damaged_packs_++;
  log::error("s3_key_skipped", {{"key", to_text(name)}, {"cause", error}});
}

Result<void> S3Inventory::take_uploads(const HttpAnswer& answer) {
  OBJ_TRY(const UploadListing listing, decode_upload_listing(answer.text));
  for (const ListedUpload& each : listing.uploads) {
    const auto name = parse_key_name(relative(each.key));
    if (!name || owner_of(name->number) != owner_ || keys_.contains(name->number)) continue;
    greatest_number_ = std::max(greatest_number_, static_cast<uint32_t>(name->number));
    remover_.remove_key(*name, each.upload_id);
  }
  if (!listing.next_key.empty()) {
    ask_for_uploads(listing.next_key, listing.next_upload_id);
    return {};
  }
  look_into_packs();
  return {};
}

void S3Inventory::look_into_packs() {
  phase_ = Phase::kMarks;
  for (size_t i = 0; i < marks_.size(); i++) {
    marks_[i].name.generation == kWholeKey ? remove_late_key(marks_[i])
                                           : to_fetch_.push_back(i + 1);
  }
  fetch_more();
}

// A late request may have made the removed key again, or may still do so.
void S3Inventory::remove_late_key(const Marks& marks) {
  const SegmentNumber number = marks.name.number;
  if (packs_.erase(number) > 0) remover_.remove_key({KeyKind::kPack, number, {}});
  if (keys_.contains(number)) {
    const auto record = std::ranges::find(
        found_, number, [](const FoundRecord& each) { return each.place.segment; });
    remover_.remove_key(keys_.name_of(number));
    keys_.remove(number, record->place.offset);
    found_.erase(record);
  }
  const bool is_old = marks.modified_s > 0 && marks.modified_s + kLateRequestSeconds < date_s_;
  is_old ? remover_.remove_marks(marks.name) : remover_.keep_mark(number);
}

void S3Inventory::fetch_more() {
  while (!to_fetch_.empty() && in_flight_ < kFetchesMax) {
    const uint64_t tag = to_fetch_.back();
    to_fetch_.pop_back();
    if (phase_ == Phase::kPacks) {
      fetch({KeyKind::kPack, tag, {}}, packs_[tag].size_bytes, kPackFrontBytes, tag);
      continue;
    }
    const Marks& marks = marks_[tag - 1];
    // The last step of a removal that did not end.
    if (!packs_.contains(marks.name.number)) {
      remover_.remove_marks(marks.name);
      continue;
    }
    packs_[marks.name.number].generations.push_back(marks.name.generation);
    fetch(marks.name, marks.size_bytes, kPackFrontBytes, tag);
  }
  if (in_flight_ > 0) return;
  if (phase_ == Phase::kPacks) {
    is_done_ = true;
    return;
  }
  phase_ = Phase::kPacks;
  for (const auto& [number, pack] : packs_) {
    if (!pack.has_damaged_marks) to_fetch_.push_back(number);
  }
  fetch_more();
}

void S3Inventory::fetch(const KeyName& name, uint64_t key_bytes, uint64_t bytes_max, uint64_t tag) {
  const ByteRange front{0, std::min(bytes_max, key_bytes), key_bytes};
  in_flight_++;
  client_.post({.method = "GET", .key = to_text(name), .range = front}, *this, tag);
}

Result<void> S3Inventory::take_marks(const KeyName& name, const HttpAnswer& answer) {
  const auto is_gone = decode_gone(std::as_bytes(std::span(answer.text)), name.number);
  if (is_gone) {
    std::vector<bool>& all = packs_[name.number].is_gone;
    all.resize(std::max(all.size(), is_gone->size()));
    for (size_t slot = 0; slot < is_gone->size(); slot++) all[slot] = all[slot] || (*is_gone)[slot];
  } else {
    packs_[name.number].has_damaged_marks = true;
    is_all_read_ = false;
    log::error("s3_marks_damaged", {{"key", to_text(name)},
                                    {"note",
                                     "its pack is not used; delete this key and restart objd to "
                                     "serve all objects of the pack, deleted ones too"}});
  }
  return {};
}

Result<void> S3Inventory::take_front(SegmentNumber number, const HttpAnswer& answer) {
  const auto front = std::as_bytes(std::span(answer.text));
  const Pack& pack = packs_[number];
  const auto front_bytes = decode_pack_front_bytes(front, number);
  if (front_bytes && *front_bytes > front.size() && front.size() < pack.size_bytes &&
      front.size() <= kPackFrontBytes) {
    fetch({KeyKind::kPack, number, {}}, pack.size_bytes, *front_bytes, number);
    return {};
  }
  const KeyName name{KeyKind::kPack, number, {}};
  const auto entries = decode_pack_index(front, number, pack.size_bytes, pack.written_ns);
  if (!entries) {
    is_all_read_ = false;
    skip(name, entries.error());
  } else if (keys_.contains(number)) {
    skip(name, kNumberTaken);
  } else {
    add_pack(number, pack, *entries);
  }
  return {};
}

void S3Inventory::add_pack(SegmentNumber number, const Pack& pack,
                           std::span<const FoundRecord> entries) {
  std::vector<SpillPlace> places;
  for (const FoundRecord& each : entries) places.push_back(each.place);
  keys_.add_pack(number, places);
  remover_.inherit(number, pack.generations);
  for (size_t slot = 0; slot < entries.size(); slot++) {
    if (slot >= pack.is_gone.size() || !pack.is_gone[slot]) {
      found_.push_back(entries[slot]);
    } else if (keys_.remove(number, places[slot].offset) == StoredKeys::After::kDeleteKey) {
      remover_.remove_key({KeyKind::kPack, number, {}});
    }
  }
}

}  // namespace obj::s3
