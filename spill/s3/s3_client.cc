// SPDX-License-Identifier: Apache-2.0
#include "spill/s3/s3_client.hh"

#include <algorithm>
#include <ctime>
#include <utility>

#include "base/check.hh"
#include "base/clock.hh"
#include "base/log.hh"

namespace obj::s3 {
namespace {

constexpr uint64_t kSlowNs = 600'000'000'000;
constexpr uint64_t kQuestionNs = 10'000'000'000;
constexpr Error kCancelled{ErrorCode::kCancelled, 0, "S3: not wanted any more"};

uint64_t bytes_moved(const S3Request& request) {
  uint64_t bytes = 0;
  for (const auto& each : request.body) bytes += each.size();
  for (const auto& each : request.into) bytes += each.size();
  return bytes;
}

std::vector<unsigned char> hash_of_body(const S3Request& request, Hasher::Algorithm algorithm) {
  Hasher hasher(algorithm);
  for (const auto& each : request.body) hasher.add(each);
  return hasher.finish();
}

bool is_same(const Credentials& one, const Credentials& other) {
  return one.access_key == other.access_key && one.secret_key == other.secret_key &&
         one.session_token == other.session_token;
}

constexpr uint32_t kLooksBeforeAsking = 5;
constexpr uint64_t kAskEveryNs = 1'000'000'000;
constexpr uint64_t kAskSilentEveryNs = 10'000'000'000;

}  // namespace

S3Client::S3Client(Store store, Credentials credentials, KeyFile key_file, HttpTransport& transport,
                   const S3ClientOptions& options, Workers* workers)
    : key_file_(std::move(key_file)),
      transport_(transport),
      options_(options),
      store_(std::move(store)),
      credentials_(std::move(credentials)),
      random_(monotonic_ns() | 1),
      byte_jobs_(workers) {
  transport_.set_completions(*this);
}

S3Client::~S3Client() { OBJ_CHECK(reads_in_flight_ + writes_in_flight_ == 0); }

uint64_t S3Client::post(S3Request request, S3Listener& listener, uint64_t tag) {
  auto job = std::make_unique<Job>();
  job->request = std::move(request);
  job->listener = &listener;
  job->tag = tag;
  if (!job->request.text.empty()) {
    job->request.body = {std::as_bytes(std::span(job->request.text))};
  }
  if (store_.tls && !job->request.body.empty()) job->payload_sha256 = kUnsignedPayload;
  const Cookie cookie = ++last_cookie_;
  if (why_suspended_ && !job->request.is_question) {
    cut(cookie, *job, *why_suspended_);
  } else {
    queue_of(*job).push_back(cookie);
  }
  jobs_.emplace(cookie, std::move(job));
  return cookie;
}

S3Client::Job* S3Client::find(Cookie cookie) const {
  const auto at = jobs_.find(cookie);
  return at == jobs_.end() || at->second->is_cut ? nullptr : at->second.get();
}

bool S3Client::step(uint64_t now_ns) {
  const std::vector<Cut> cuts = std::exchange(cuts_, {});
  for (const Cut& each : cuts) {
    if (jobs_.contains(each.cookie)) end(each.cookie, std::unexpected(each.why));
  }
  for (const Pause& each : std::exchange(pauses_, {})) {
    later_.emplace(now_ns + each.delay_ns, each.cookie);
  }
  while (!later_.empty() && later_.begin()->first <= now_ns) {
    const Cookie cookie = later_.begin()->second;
    later_.erase(later_.begin());
    if (const Job* const job = find(cookie)) queue_of(*job).push_front(cookie);
  }
  begin_some();
  // Who was told of an end may go on from there, and no event follows.
  return !cuts.empty();
}

void S3Client::begin_some() {
  while (reads_in_flight_ + writes_in_flight_ < options_.in_flight_max) {
    const bool may_read = !reads_.empty() && reads_in_flight_ < options_.reads_in_flight_max;
    const bool may_write =
        !writes_.empty() && writes_in_flight_ + hashing_ < options_.writes_in_flight_max;
    if (!may_read && !may_write) return;
    std::deque<Cookie>& queue = may_read ? reads_ : writes_;
    const Cookie cookie = queue.front();
    queue.pop_front();
    Job* const job = find(cookie);
    if (job != nullptr && hash(cookie, *job)) start(cookie, *job);
  }
}

// True: the request has all hashes that it needs. Else it is queued again when it has them.
bool S3Client::hash(Cookie cookie, Job& job) {
  const bool needs_md5 = sends_md5_ && job.request.method == "PUT" && job.payload_md5.empty();
  if (!job.payload_sha256.empty() && !needs_md5) return true;
  const auto work = [&job, needs_md5] {
    using enum Hasher::Algorithm;
    if (job.payload_sha256.empty()) {
      job.payload_sha256 = hex_digits(hash_of_body(job.request, kSha256));
    }
    if (needs_md5) job.payload_md5 = base64(hash_of_body(job.request, kMd5));
  };
  if (is_read(job) || !byte_jobs_.would_post(bytes_moved(job.request) * TierJobs::kSlowWeight)) {
    work();
    return true;
  }
  job.is_hashing = true;
  hashing_++;
  byte_jobs_.run(TierJobs::kPostedBytesMin, work, [this, cookie] { on_hashed(cookie); });
  return false;
}

void S3Client::on_hashed(Cookie cookie) {
  Job& job = *jobs_.at(cookie);
  job.is_hashing = false;
  hashing_--;
  job.why_cut ? cut(cookie, job, *job.why_cut) : writes_.push_front(cookie);
}

void S3Client::start(Cookie cookie, Job& job) {
  const std::string date = amz_date(std::time(nullptr));
  Request signed_request{.method = job.request.method,
                         .path = path_of(store_, job.request.key),
                         .query = job.request.query,
                         .headers = {{"host", host_of(store_)},
                                     {"x-amz-content-sha256", job.payload_sha256},
                                     {"x-amz-date", date}},
                         .payload_sha256 = job.payload_sha256};
  if (job.request.range) signed_request.headers["range"] = range_header(*job.request.range);
  if (!job.payload_md5.empty()) signed_request.headers["content-md5"] = job.payload_md5;
  if (!credentials_.session_token.empty()) {
    signed_request.headers["x-amz-security-token"] = credentials_.session_token;
  }
  HttpRequest http{.method = job.request.method,
                   .url = (store_.tls ? "https://" : "http://") + host_of(store_) +
                          uri_encode(signed_request.path, true),
                   .headers = {},
                   .body = job.request.body,
                   .into = job.request.into,
                   .patience_ns = options_.patience_ns + bytes_moved(job.request) * 1'000'000'000 /
                                                             options_.least_bytes_per_s,
                   .may_be_silent = job.request.is_slow};
  if (job.tries == 0) http.sent_bytes = job.request.sent_bytes;
  if (job.request.is_slow) http.patience_ns += kSlowNs;
  if (job.request.is_question) http.patience_ns = kQuestionNs;
  if (!signed_request.query.empty()) http.url += '?' + canonical_query(signed_request.query);
  for (const auto& [name, value] : signed_request.headers) {
    http.headers.push_back(name + ": " + value);
  }
  http.headers.push_back("authorization: " +
                         authorization(signed_request, {store_.region}, credentials_, date));
  job.is_in_flight = true;
  job.tries++;
  job.keys = keys_;
  (is_read(job) ? reads_in_flight_ : writes_in_flight_)++;
  transport_.start(http, cookie);
}

void S3Client::on_http_done(Cookie cookie, const Result<HttpAnswer>& answer) {
  Job& job = *jobs_.at(cookie);
  job.is_in_flight = false;
  (is_read(job) ? reads_in_flight_ : writes_in_flight_)--;
  if (is_heard(answer)) answers_++;
  if (answer && answer->is_versioned) note_versioning();
  const auto trouble = trouble_of(job.request, answer);
  if (!trouble) return end(cookie, answer);
  note_answer(job, *trouble);
  job.is_in_doubt |= trouble->leaves_doubt;
  const bool may_try = job.tries < std::min(options_.retry.tries_max, trouble->tries_max) &&
                       !job.request.is_question;
  if (may_try && ((trouble->is_about_keys && has_better_keys(job)) ||
                  (trouble->is_about_region && has_better_region(job, trouble->region)) ||
                  (trouble->needs_md5 && can_add_md5(job)))) {
    return queue_of(job).push_front(cookie);
  }
  if (!may_try || !trouble->may_pass) return end(cookie, std::unexpected(trouble->error));
  log::debug("s3_tries_again", {{"method", job.request.method},
                                {"key", job.request.key},
                                {"tries", job.tries},
                                {"cause", trouble->error}});
  random_ = random_ * 6364136223846793005 + 1442695040888963407;
  pauses_.push_back({cookie, retry_delay_ns(options_.retry, job.tries, random_ >> 33)});
}

// Keys that expire are renewed in the file by whoever issues them.
bool S3Client::has_better_keys(const Job& job) {
  if (job.keys != keys_) return true;
  if (key_file_.path.empty()) return false;
  auto found = reload_keys(key_file_, AwsEnvironment::of_process());
  if (!found || is_same(*found, credentials_)) return false;
  credentials_ = std::move(*found);
  keys_++;
  log::info("s3_credentials_renewed", {{"file", key_file_.path}});
  return true;
}

// An inherited region may be meant for other buckets. If the server names none, the default is the
// best guess.
bool S3Client::has_better_region(const Job& job, const std::string& named) {
  if (job.keys != keys_) return true;
  const std::string region = is_region(named) ? named : std::string(kDefaultRegion);
  if (store_.is_region_fixed || region == store_.region) return false;
  log::info("s3_region_changed",
            {{"bucket", store_.bucket}, {"from", store_.region}, {"to", region}});
  store_.region = region;
  keys_++;
  return true;
}

bool S3Client::can_add_md5(const Job& job) {
  if (!job.payload_md5.empty() || !Hasher::has_md5()) return false;
  if (!std::exchange(sends_md5_, true)) log::info("s3_sends_md5", {{"bucket", store_.bucket}});
  return true;
}

void S3Client::note_answer(const Job& job, const Trouble& trouble) {
  if (trouble.answer.empty()) return;
  last_answers_[trouble.error.where] = trouble.answer;
  // Absence is often expected, so the caller decides whether to report it.
  if (trouble.error.code == ErrorCode::kNotFound) return;
  log::remind(log::Level::kWarn, "s3_request_failed",
              {{"bucket", store_.bucket},
               {"method", job.request.method},
               {"key", job.request.key},
               {"answer", trouble.answer},
               {"retried", trouble.may_pass}},
              trouble.answer);
}

void S3Client::note_versioning() {
  if (std::exchange(is_versioned_, true)) return;
  log::warn("s3_bucket_versioned",
            {{"bucket", store_.bucket},
             {"cause", "the bucket has versioning, so deleting an object frees no space"},
             {"hint",
              "add a lifecycle rule with NoncurrentVersionExpiration and "
              "ExpiredObjectDeleteMarker, or use a bucket without versioning"}});
}

std::string S3Client::describe(const Error& error) const {
  const std::string text = log::Field("", error).value;
  const auto answer = last_answers_.find(error.where);
  return answer == last_answers_.end() ? text : text + "; the server answered " + answer->second;
}

void S3Client::end(Cookie cookie, const Result<HttpAnswer>& answer) {
  const auto at = jobs_.find(cookie);
  const std::unique_ptr<Job> job = std::move(at->second);
  jobs_.erase(at);
  has_left_doubt_ |= job->is_in_doubt && !is_read(*job);
  if (job->is_in_doubt) job->listener->on_s3_doubt(job->tag);
  job->listener->on_s3_done(job->tag, answer);
}

uint64_t S3Client::due_ns() const {
  if (!cuts_.empty() || !pauses_.empty()) return 0;
  return later_.empty() ? kForeverNs : later_.begin()->first;
}

void S3Client::cut(Cookie cookie, Job& job, const Error& why) {
  if (job.is_hashing) {
    job.why_cut = why;
    return;
  }
  cuts_.push_back({cookie, why});
  job.is_cut = true;
  if (!std::exchange(job.is_in_flight, false)) return;
  transport_.cancel(cookie);
  (is_read(job) ? reads_in_flight_ : writes_in_flight_)--;
  job.is_in_doubt = true;
}

void S3Client::cut_all(const Error& why) {
  reads_.clear();
  writes_.clear();
  pauses_.clear();
  later_.clear();
  cuts_.clear();
  for (const auto& [cookie, job] : jobs_) cut(cookie, *job, why);
}

void S3Client::cancel(uint64_t number) {
  const auto at = jobs_.find(number);
  if (at != jobs_.end()) cut(number, *at->second, kCancelled);
}

void S3Client::cancel_all() { cut_all(kCancelled); }

void S3Client::suspend(const Error& why) {
  why_suspended_ = why;
  cut_all(why);
}

void ServerWatch::step(uint64_t now_ns) {
  if (!is_silent_ && answers_.look(now_ns)) {
    is_silent_ = true;
    log::warn("s3_server_silent", {{"note", "it is asked every 10 s whether it is back"}});
    client_.suspend(kSilent);
  }
  if (is_silent_ || answers_.looks_in_vain() >= kLooksBeforeAsking) ask(now_ns);
}

// The least that a server can be asked of a bucket, with the permission that a start needs too.
void ServerWatch::ask(uint64_t now_ns) {
  if (is_asking_ || now_ns < ask_at_ns_) return;
  is_asking_ = true;
  ask_at_ns_ = now_ns + (is_silent_ ? kAskSilentEveryNs : kAskEveryNs);
  S3Request request{.method = "GET", .is_question = true};
  request.query = {{"list-type", "2"}, {"max-keys", "1"}, {"prefix", client_.store().prefix}};
  client_.post(std::move(request), *this, 0);
}

void ServerWatch::on_s3_done(uint64_t, const Result<HttpAnswer>& answer) {
  is_asking_ = false;
  if (!is_silent_ || !is_heard(answer)) return;
  is_silent_ = false;
  log::info("s3_server_answers_again", {});
  client_.resume();
}

uint64_t ServerWatch::due_ns() const {
  if (is_silent_) return is_asking_ ? kForeverNs : ask_at_ns_;
  return answers_.due_ns();
}

}  // namespace obj::s3
