// SPDX-License-Identifier: Apache-2.0
// spill/s3/s3_client.hh -- requests to one bucket: signed, bounded in flight, tried again.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "spill/answer_watch.hh"
#include "spill/s3/aws_settings.hh"
#include "spill/s3/http.hh"
#include "spill/s3/s3_request.hh"
#include "spill/s3/signature.hh"
#include "spill/s3/trouble.hh"
#include "spill/s3/url.hh"
#include "spill/tier_jobs.hh"

namespace obj::s3 {

// Called from S3Client's step() and from the transport's progress().
class S3Listener {
 public:
  virtual ~S3Listener() = default;
  // Comes before on_s3_done() if a try had no clear answer: the server may have carried it out, or
  // do so yet, whatever on_s3_done() says.
  virtual void on_s3_doubt(uint64_t /*tag*/) {}
  // A success is one of S3 too (trouble.hh). Else the last error, and kCancelled. Memory of the
  // request is the poster's again.
  virtual void on_s3_done(uint64_t tag, const Result<HttpAnswer>& answer) = 0;
};

struct S3ClientOptions {
  uint32_t in_flight_max = 32;        // connections; of these:
  uint32_t reads_in_flight_max = 28;  // somebody waits for them, and creates for writes
  uint32_t writes_in_flight_max = 24;
  RetryOptions retry;
  uint64_t patience_ns = 30'000'000'000;  // for one try, and more for its bytes:
  uint64_t least_bytes_per_s = 100'000;
};

// Bodies are hashed for the signature where TLS does not guard them, by jobs. MD5 is
// slow, so bodies carry it only once the bucket has demanded it.
//
// Lifetime: transport and listeners must outlive it.
// Threads:  one.
class S3Client : public AnswerSource, private HttpCompletions {
 public:
  // `key_file` is read again when the keys are refused. Unless the store's region is fixed, the
  // client changes to the region that the server asks for.
  S3Client(Store store, Credentials credentials, KeyFile key_file, HttpTransport& transport,
           const S3ClientOptions& options, Workers* workers = nullptr);
  ~S3Client() override;

  const Store& store() const { return store_; }
  // For the other work on the bytes of this bucket.
  TierJobs& byte_jobs() { return byte_jobs_; }
  // The text of an error that a request ended with, and the server's latest words for it.
  std::string describe(const Error& error) const;

  // A number for cancel().
  uint64_t post(S3Request request, S3Listener& listener, uint64_t tag);
  // It ends with kCancelled, at the next step(). Ended already: no effect.
  void cancel(uint64_t number);
  // Begins what there is room for. True if there is more to do at once.
  bool step(uint64_t now_ns);
  // When step() is due without any event.
  uint64_t due_ns() const;
  bool is_idle() const { return jobs_.empty(); }
  // Some write or delete had no clear answer, so the server may execute it late.
  bool has_left_doubt() const { return has_left_doubt_; }
  // All that was posted ends with kCancelled, at the next step(); what comes later does not.
  void cancel_all();
  // The same with another error, and what comes later ends so too, until resume().
  void suspend(const Error& why);
  void resume() { why_suspended_.reset(); }

  uint32_t in_flight() const override { return static_cast<uint32_t>(jobs_.size()); }
  uint64_t answers() const override { return answers_ + transport_.bytes_moved(); }

 private:
  struct Job {
    S3Request request;
    S3Listener* listener = nullptr;
    uint64_t tag = 0;
    bool is_in_flight = false;
    bool is_in_doubt = false;
    bool is_cut = false;  // ends with the next step()
    uint32_t tries = 0;
    uint32_t keys = 0;             // which credentials it was signed with
    bool is_hashing = false;       // a job has its body and its hashes
    std::optional<Error> why_cut;  // meanwhile
    std::string payload_sha256;
    std::string payload_md5;  // empty: not sent
  };
  using Cookie = uint64_t;
  struct Cut {
    Cookie cookie = 0;
    Error why;
  };
  struct Pause {
    Cookie cookie = 0;
    uint64_t delay_ns = 0;
  };

  // Null: it has ended, or will without another try.
  Job* find(Cookie cookie) const;
  void on_http_done(Cookie cookie, const Result<HttpAnswer>& answer) override;
  bool has_better_keys(const Job& job);
  bool has_better_region(const Job& job, const std::string& named);
  bool can_add_md5(const Job& job);
  void note_answer(const Job& job, const Trouble& trouble);
  void note_versioning();
  bool hash(Cookie cookie, Job& job);
  void on_hashed(Cookie cookie);
  void begin_some();
  void start(Cookie cookie, Job& job);
  void cut(Cookie cookie, Job& job, const Error& why);
  void cut_all(const Error& why);
  void end(Cookie cookie, const Result<HttpAnswer>& answer);
  std::deque<Cookie>& queue_of(const Job& job) { return is_read(job) ? reads_ : writes_; }
  static bool is_read(const Job& job) { return job.request.method == "GET"; }

  // Fixed after construction.
  KeyFile key_file_;
  HttpTransport& transport_;
  S3ClientOptions options_;

  Store store_;
  Credentials credentials_;
  uint32_t keys_ = 0;  // how often they or the region changed
  bool sends_md5_ = false;
  bool is_versioned_ = false;
  bool has_left_doubt_ = false;
  // By Error::where, of which there are few: the server's latest words. An Error cannot own text.
  std::map<std::string_view, std::string> last_answers_;
  std::unordered_map<Cookie, std::unique_ptr<Job>> jobs_;
  // In these may be some that were cut, or have ended so.
  std::deque<Cookie> reads_;   // that can begin
  std::deque<Cookie> writes_;  // the same: all that is no read
  std::vector<Pause> pauses_;  // begin with the next step(): the last one may be long ago
  std::multimap<uint64_t, Cookie> later_;  // by the time of their next try

  std::vector<Cut> cuts_;  // told at the next step()
  std::optional<Error> why_suspended_;
  uint64_t answers_ = 0;
  Cookie last_cookie_ = 0;
  uint32_t reads_in_flight_ = 0;
  uint32_t writes_in_flight_ = 0;
  uint32_t hashing_ = 0;  // writes
  uint64_t random_ = 0;   // state of a small generator
  TierJobs byte_jobs_;
};

// Notices that the server of a bucket is silent, and when it is back.
// Some requests take long, as the end of a large upload does. So a server that has said nothing for
// five seconds is asked a small question; if it leaves that unanswered too, it is silent. What was
// asked of it then ends with kTimeout, and so does what comes, until it answers a question again.
//
// Lifetime: the client must outlive it.
class ServerWatch : public S3Listener {
 public:
  static constexpr Error kSilent{ErrorCode::kTimeout, 0, "S3: the server does not answer"};

  explicit ServerWatch(S3Client& client) : client_(client), answers_(client) {}

  void step(uint64_t now_ns);
  uint64_t due_ns() const;
  bool is_silent() const { return is_silent_; }

  void on_s3_done(uint64_t tag, const Result<HttpAnswer>& answer) override;

 private:
  void ask(uint64_t now_ns);

  S3Client& client_;
  AnswerWatch answers_;
  bool is_silent_ = false;
  bool is_asking_ = false;
  uint64_t ask_at_ns_ = 0;  // not before
};

}  // namespace obj::s3
