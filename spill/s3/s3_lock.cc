// SPDX-License-Identifier: Apache-2.0
#include "spill/s3/s3_lock.hh"

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/clock.hh"
#include "base/log.hh"
#include "spill/s3/key_name.hh"

namespace obj::s3 {
namespace {

// Each round costs two requests. A lock outlasts two rounds that fail.
constexpr uint64_t kLockRenewalNs = 30'000'000'000;
constexpr int64_t kLockSeconds = 90;
// A quarter of the numbers that a start leaves out.
constexpr uint32_t kLockNumberStep = 32'768;

}  // namespace

S3Lock::S3Lock(S3Client& client, uint32_t owner, uint64_t identity)
    : client_(client),
      prefix_(owner_prefix(owner) + "lock-"),
      identity_(identity),
      is_settled_(identity == 0) {}

void S3Lock::begin_listing() {
  has_rival_ = false;
  outdated_.clear();
}

bool S3Lock::note(const ListedKey& key, int64_t date_s) {
  const std::string name = key.key.substr(key.key.rfind('/') + 1);
  if (!name.starts_with(prefix_)) return false;
  uint32_t number = 0;
  std::from_chars(name.data() + prefix_.size(), name.data() + name.size(), number);
  greatest_number_ = std::max(greatest_number_, number);
  const bool is_own = identity_ == 0 || name.ends_with('-' + std::to_string(identity_));
  if (!is_own && date_s > 0 && date_s < key.modified_s + kLockSeconds) {
    has_rival_ = true;
  } else if (name != name_) {
    outdated_.push_back(name);
  }
  return true;
}

void S3Lock::step(uint64_t now_ns, uint32_t next_number) {
  const uint32_t number = next_number / kLockNumberStep * kLockNumberStep;
  if (identity_ == 0 || is_in_round_ || (now_ns < renew_ns_ && number == number_)) return;
  is_in_round_ = true;
  renew_ns_ = now_ns + kLockRenewalNs;
  number_ = number;
  name_ = prefix_ + std::to_string(number) + '-' + std::to_string(identity_);
  client_.post({.method = "PUT", .key = name_, .text = "\n"}, *this, kPut);
}

uint64_t S3Lock::due_ns() const { return identity_ == 0 || is_in_round_ ? kForeverNs : renew_ns_; }

void S3Lock::on_s3_done(uint64_t tag, const Result<HttpAnswer>& answer) {
  if (tag == kDelete) return;
  if (tag == kPut && answer) {
    const std::string& folder = client_.store().prefix;
    S3Request request{.method = "GET"};
    request.query = {{"list-type", "2"},
                     {"prefix", (folder.empty() ? "" : folder + '/') + prefix_}};
    return void(client_.post(std::move(request), *this, kList));
  }
  is_in_round_ = false;
  is_settled_ = true;
  if (!answer) return;
  const bool had_rival = has_rival_;
  // The client has checked the document.
  const KeyListing listing = decode_key_listing(answer->text).value();
  begin_listing();
  for (const ListedKey& each : listing.keys) note(each, answer->date_s);
  if (has_rival_ && !had_rival) log::error("s3_bucket_locked", {{"cause", kRival.where}});
  for (const std::string& each : outdated_) {
    client_.post({.method = "DELETE", .key = each}, *this, kDelete);
  }
}

// While a request may still arrive, the next start needs the lock's number.
void S3Lock::release() {
  if (name_.empty() || client_.has_left_doubt()) return;
  client_.post({.method = "DELETE", .key = std::exchange(name_, {})}, *this, kDelete);
}

}  // namespace obj::s3
