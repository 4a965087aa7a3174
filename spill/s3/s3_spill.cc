// SPDX-License-Identifier: Apache-2.0
#include "spill/s3/s3_spill.hh"

#include <poll.h>

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <utility>

#include "base/check.hh"
#include "base/clock.hh"
#include "base/log.hh"
#include "spill/s3/background_transport.hh"
#include "spill/s3/curl_transport.hh"
#include "spill/checksum.hh"

namespace obj::s3 {
namespace {

// A bucket has no end that it tells.
constexpr uint64_t kRoomBytes = uint64_t{1} << 50;

std::string location_of(const Store& store) {
  return "s3://" + store.bucket + '/' + (store.prefix.empty() ? "" : store.prefix + '/');
}

uint32_t mark_of(const Store& store) {
  return store_mark("s3 " + authority_of(store) + store.endpoint_path + '/' + store.bucket + '/' +
                    store.prefix);
}

void log_settings(const AwsSettings& settings) {
  const std::string location = location_of(settings.store);
  log::info("s3_settings", {{"location", location},
                            {"keys_from", settings.keys_source},
                            {"region", settings.store.region},
                            {"region_from", settings.region_source},
                            {"host", host_of(settings.store)},
                            {"host_from", settings.endpoint_source}});
  for (const std::string& each : settings.warnings) {
    log::warn("s3_settings_warning", {{"location", location}, {"cause", each}});
  }
}

std::string sentence_of(const std::string& url, const std::string& cause) {
  return url + " cannot be used: " + cause;
}

std::string sentence_of(const std::string& url, const Error& error) {
  return sentence_of(url, log::Field("", error).value);
}

// Takes NAME and a number off the front.
bool take_number(std::string_view& text, std::string_view name, uint64_t& value) {
  if (!text.starts_with(name)) return false;
  text.remove_prefix(name.size());
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  text.remove_prefix(static_cast<size_t>(end - text.data()));
  return error == std::errc{};
}

std::expected<std::unique_ptr<HttpTransport>, std::string> make_transport(
    const S3SpillOptions& options) {
  const char* const ca_file = std::getenv("AWS_CA_BUNDLE");
  auto transport = CurlTransport::create(ca_file == nullptr ? "" : ca_file);
  if (!transport) return std::unexpected(sentence_of(options.url, transport.error()));
  const Workers* const workers = options.workers.workers;
  if (workers == nullptr || workers->count() == 0) return std::move(*transport);
  auto background = BackgroundTransport::create(std::move(*transport));
  if (!background) return std::unexpected(sentence_of(options.url, background.error()));
  return std::move(*background);
}

}  // namespace

std::expected<std::unique_ptr<S3Spill>, std::string> S3Spill::open(const S3SpillOptions& options) {
  auto transport = make_transport(options);
  if (!transport) return std::unexpected(transport.error());
  return open(options, std::move(*transport));
}

std::expected<std::unique_ptr<S3Spill>, std::string> S3Spill::open(
    const S3SpillOptions& options, std::unique_ptr<HttpTransport> transport) {
  auto spill = make(options, std::move(transport));
  if (!spill) return spill;
  const auto taken = (*spill)->take_stock();
  if (taken) return spill;
  if (!(*spill)->lock_.has_rival()) return std::unexpected(taken.error());
  (*spill)->why_not_ = taken.error();
  log::error("s3_bucket_locked", {{"cause", taken.error()}});
  return spill;
}

std::expected<std::unique_ptr<S3Spill>, std::string> S3Spill::open_later(
    const S3SpillOptions& options, const std::string& why) {
  auto transport = make_transport(options);
  if (!transport) return std::unexpected(transport.error());
  return open_later(options, why, std::move(*transport));
}

std::expected<std::unique_ptr<S3Spill>, std::string> S3Spill::open_later(
    const S3SpillOptions& options, const std::string& why,
    std::unique_ptr<HttpTransport> transport) {
  auto spill = make(options, std::move(transport));
  if (spill) (*spill)->why_not_ = why;
  return spill;
}

std::expected<std::unique_ptr<S3Spill>, std::string> S3Spill::make(
    const S3SpillOptions& options, std::unique_ptr<HttpTransport> transport) {
  auto store = parse_store(options.url);
  if (!store) return std::unexpected(sentence_of(options.url, store.error()));
  auto settings =
      find_aws_settings(std::move(*store), options.credentials_file, AwsEnvironment::of_process());
  if (!settings) return std::unexpected(sentence_of(options.url, settings.error()));
  log_settings(*settings);
  return std::unique_ptr<S3Spill>(new S3Spill(options, std::move(*settings), std::move(transport)));
}

S3Spill::S3Spill(const S3SpillOptions& options, AwsSettings settings,
                 std::unique_ptr<HttpTransport> transport)
    : options_(options),
      location_(location_of(settings.store)),
      mark_(mark_of(settings.store)),
      transport_(std::move(transport)),
      client_(std::move(settings.store), std::move(settings.credentials),
              std::move(settings.key_file), *transport_, options.client, options.workers.workers),
      server_(client_),
      lock_(client_, options.owner, options.identity),
      reader_(client_),
      remover_(client_, [this](SegmentNumber number) { return reader_.is_reading(number); }),
      writer_(client_, keys_, remover_, options.owner, options.writer),
      jitter_(monotonic_ns()) {}

S3Spill::~S3Spill() = default;

// A PUT or DELETE of the life before may still be on its way, or its key not be listed yet: that
// number is not used again. 65,536 is more than a daemon has in flight. An objd that knows only
// format 1 skips that many, and does not see large keys of format 2, so this one skips twice as
// many. The greatest keys of that life may be deleted, but its lock tells how far it came. Older
// daemons have no lock, so numbers also follow a clock, which begins anew after 24 days.
uint32_t first_number(uint32_t greatest, int64_t date_s) {
  constexpr uint32_t kNumbersLeftOut = 2 * 65'536;
  constexpr uint64_t kNumbersPerSecond = 1000;
  const uint64_t by_date = static_cast<uint64_t>(date_s) * kNumbersPerSecond % (uint64_t{1} << 31);
  return std::max(greatest + 1 + kNumbersLeftOut, static_cast<uint32_t>(by_date));
}

void S3Spill::begin_stock() {
  keys_ = {};
  inventory_ = std::make_unique<S3Inventory>(client_, keys_, remover_, lock_, options_.owner,
                                             options_.listing_keys_max);
  inventory_->begin();
}

std::expected<void, std::string> S3Spill::take_stock() {
  begin_stock();
  uint64_t deadline_ns = monotonic_ns() + options_.start_patience_ns;
  while (!inventory_->is_done() && monotonic_ns() < deadline_ns) {
    const uint64_t before = inventory_->answers();
    turn(deadline_ns);
    if (inventory_->answers() > before) deadline_ns = monotonic_ns() + options_.start_patience_ns;
  }
  const bool is_late = !inventory_->is_done();
  if (is_late || inventory_->error()) {
    const Error late{ErrorCode::kTimeout, 0, "S3: listing the bucket"};
    const Error why = is_late ? late : *inventory_->error();
    client_.cancel_all();
    client_.step(monotonic_ns());
    return std::unexpected(sentence_of(options_.url, client_.describe(why)));
  }
  end_stock();
  return {};
}

void S3Spill::end_stock() {
  mark_ = mark_of(client_.store());  // the server may have corrected the region
  found_ = inventory_->take_found();
  const uint32_t greatest = std::max(inventory_->greatest_number(), lock_.greatest_number());
  writer_.set_next_number(first_number(greatest, inventory_->date_s()));
  log::info("s3_bucket_open", {{"location", location_},
                               {"owner", options_.owner},
                               {"keys", keys_.size()},
                               {"records", found_.size()},
                               {"damaged_packs", inventory_->damaged_packs()}});
  why_not_ =
      inventory_->is_all_read()
          ? ""
          : "unreadable packs; repair or delete the keys that the log names, and restart objd";
  inventory_.reset();
  is_open_ = true;
}

void S3Spill::look_again(uint64_t now_ns) {
  if (inventory_ == nullptr) {
    if (now_ns >= look_at_ns_) begin_stock();
    return;
  }
  if (!inventory_->is_done()) return;
  if (inventory_->error()) {
    why_not_ = sentence_of(options_.url, client_.describe(*inventory_->error()));
    log::debug("s3_bucket_away", {{"cause", why_not_}});
    inventory_.reset();
    look_at_ns_ = now_ns + pause_.next(jitter_);
    return;
  }
  end_stock();
  late_.add(take_found());
}

// For when no reactor turns.
void S3Spill::turn(uint64_t deadline_ns) {
  const uint64_t now_ns = monotonic_ns();
  const bool has_more = step(now_ns);
  const uint32_t jobs = is_closing_ ? options_.workers.deliver() : 0;
  if (transport_->progress(64) + jobs > 0 || has_more || !transport_->arm()) return;
  // The workers ring no bell here, so a close looks for their jobs often.
  const uint64_t sleep_ns = is_closing_ ? 1'000'000 : 100'000'000;
  const uint64_t until_ns = std::min({this->due_ns(), deadline_ns, now_ns + sleep_ns});
  pollfd bell{transport_->fd(), POLLIN, 0};
  if (until_ns > now_ns) ::poll(&bell, 1, static_cast<int>((until_ns - now_ns) / 1'000'000 + 1));
}

void S3Spill::set_completions(SpillCompletions& completions) {
  completions_ = &completions;
  writer_.set_completions(completions);
  reader_.set_completions(completions);
}

void S3Spill::write(std::span<const WriteOrder> orders) {
  if (is_open_) return writer_.write(orders);
  for (const WriteOrder& order : orders) refused_.push_back(order.cookie);
}

bool S3Spill::step(uint64_t now_ns) {
  for (const SpillCookie cookie : std::exchange(refused_, {})) {
    completions_->on_written(cookie, std::unexpected(Error{ErrorCode::kTimeout, 0,
                                                           "S3: the bucket is not reached yet"}));
  }
  if (is_driven()) server_.step(now_ns);
  bool has_more = reader_.step();
  if (is_open_ && (!is_closing_ || !lock_.is_settled())) lock_.step(now_ns, writer_.next_number());
  if (lock_.has_rival()) writer_.end_waiting(S3Lock::kRival);
  if (lock_.is_settled()) has_more |= writer_.step(now_ns);
  if (!lock_.has_rival() && late_.empty()) remover_.step(now_ns);
  has_more |= client_.step(now_ns);
  if (!is_open_ && is_driven()) look_again(now_ns);
  if (!late_.empty()) late_.tell_some(*completions_);
  return has_more || !late_.empty();
}

uint64_t S3Spill::due_ns() const {
  const uint64_t due_ns =
      std::min(client_.due_ns(), lock_.has_rival() ? kForeverNs : remover_.due_ns());
  if (!is_driven()) return due_ns;
  if (is_open_) return std::min({due_ns, server_.due_ns(), lock_.due_ns()});
  return std::min({due_ns, server_.due_ns(), inventory_ == nullptr ? look_at_ns_ : kForeverNs});
}

bool S3Spill::is_idle() const {
  return refused_.empty() && reader_.is_idle() && writer_.is_idle() && remover_.is_idle() &&
         client_.is_idle();
}

bool S3Spill::close(uint64_t deadline_ns) {
  is_closing_ = true;
  remover_.hurry();
  if (inventory_ != nullptr || server_.is_silent()) client_.cancel_all();
  while (!is_idle() && monotonic_ns() < deadline_ns) turn(deadline_ns);
  const bool is_in_time = is_idle();
  if (is_in_time) lock_.release();
  while (!is_idle() && monotonic_ns() < deadline_ns) turn(deadline_ns);
  while (!is_idle()) {
    writer_.cancel_waiting();
    reader_.cancel_waiting();
    remover_.cancel_waiting();
    client_.cancel_all();
    step(monotonic_ns());
    options_.workers.deliver();
  }
  return is_in_time;
}

void S3Spill::remove(const SpillPlace& place) {
  if (!keys_.contains(place.segment)) return;
  const KeyName name = keys_.name_of(place.segment);
  const StoredKeys::After after = keys_.remove(place.segment, place.offset);
  if (after == StoredKeys::After::kNothing) return;
  removed_records_++;
  if (after == StoredKeys::After::kDeleteKey) return remover_.remove_key(name);
  remover_.mark_gone(place.segment, encode_gone(place.segment, keys_.gone_of(place.segment)));
}

std::string S3Spill::url(const SpillPlace& place) const {
  const bool is_own = keys_.contains(place.segment);
  return location_ + (is_own ? to_text(keys_.name_of(place.segment)) : number_text(place.segment)) +
         "?offset=" + std::to_string(place.offset) + "&size=" + std::to_string(place.size);
}

Result<SpillPlace> S3Spill::place(std::string_view url) const {
  constexpr size_t kNumberLetters = 17;  // 0000002a-00000007
  const std::unexpected unlike(Error{ErrorCode::kInvalid, 0, "spill URL: not of this bucket"});
  if (!url.starts_with(location_)) return unlike;
  url.remove_prefix(location_.size());
  // Any name of that number will do: no two keys share it.
  const auto number = parse_key_name(std::string(url.substr(0, kNumberLetters)) + ".pack");
  const size_t question = url.find('?');
  if (!number || question == url.npos) return unlike;
  url.remove_prefix(question + 1);
  SpillPlace place{.segment = number->number};
  if (!take_number(url, "offset=", place.offset) || !take_number(url, "&size=", place.size) ||
      !url.empty()) {
    return unlike;
  }
  return place;
}

std::optional<SharedPlace> S3Spill::shared_place(const SpillPlace& place) const {
  return SharedPlace{.store = mark_,
                     .segment = place.segment,
                     .offset_units = static_cast<uint32_t>(place.offset / SharedPlace::kUnitBytes),
                     .size_units = static_cast<uint32_t>(place.size / SharedPlace::kUnitBytes)};
}

Result<SpillPlace> S3Spill::place(const SharedPlace& shared) const {
  if (shared.store != mark_) {
    return std::unexpected(Error{ErrorCode::kNotFound, 0, "shared storage: another bucket"});
  }
  return SpillPlace{.store = 0,
                    .segment = shared.segment,
                    .offset = shared.offset_units * SharedPlace::kUnitBytes,
                    .size = shared.size_units * SharedPlace::kUnitBytes};
}

uint64_t S3Spill::room_bytes() const { return is_working() ? kRoomBytes : 0; }

SpillStatus S3Spill::status() const {
  SpillDirectoryStatus bucket;
  bucket.path = location_;
  bucket.is_shared = true;
  bucket.is_working = is_working();
  bucket.failure = why_not_;
  if (server_.is_silent()) bucket.failure = ServerWatch::kSilent.where;
  if (writer_.failure()) bucket.failure = client_.describe(*writer_.failure());
  if (lock_.has_rival()) bucket.failure = S3Lock::kRival.where;
  bucket.segments = keys_.size();
  bucket.ledger = keys_.ledger();
  bucket.room_bytes = room_bytes();
  bucket.queued_bytes = writer_.queued_bytes();
  bucket.counts = writer_.counts();
  bucket.counts.write_errors += remover_.errors();
  bucket.counts.records_removed = removed_records_;
  bucket.counts.records_restored = reader_.counts().records_restored;
  bucket.counts.bytes_restored = reader_.counts().bytes_restored;
  bucket.counts.read_errors = reader_.counts().read_errors;
  bucket.counts.damaged_records = reader_.counts().damaged_records;

  SpillStatus status;
  status.driver = "libcurl";
  status.directories = {bucket};
  status.waiting_writes = writer_.waiting();
  status.waiting_restores = reader_.waiting();
  status.writes_in_flight = writer_.in_flight();
  status.reads_in_flight = reader_.in_flight();
  return status;
}

}  // namespace obj::s3
