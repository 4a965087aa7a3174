// SPDX-License-Identifier: Apache-2.0
// spill/s3/s3_writer.hh -- write orders on their way into the bucket.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "spill/checksum.hh"
#include "spill/s3/pack_format.hh"
#include "spill/s3/s3_client.hh"
#include "spill/s3/s3_remover.hh"
#include "spill/s3/stored_keys.hh"
#include "spill/driven_tier.hh"

namespace obj::s3 {

struct S3WriterOptions {
  uint64_t pack_bytes_max = uint64_t{4} << 20;
  uint32_t packs_in_flight_max = 4;
  uint32_t alone_in_flight_max = 16;
  uint64_t part_bytes = uint64_t{8} << 20;  // larger keys go up in parts; S3 wants 5 MiB or more
};

// Small payloads are packed: the more there are while requests are in flight, the fuller the packs.
// Large ones go from the arena to the socket.
//
//   summed --PUT--> stored                                          one part
//   summed --POST uploads--> PUT parts --POST parts--> stored       several
//   any error --> the remover takes away what may have come
//
// After a failure one upload tries for all: what waits meanwhile fails with it, or follows it.
class S3Writer : public S3Listener {
 public:
  S3Writer(S3Client& client, StoredKeys& keys, S3Remover& remover, uint32_t owner,
           const S3WriterOptions& options)
      : client_(client), keys_(keys), remover_(remover), owner_(owner), options_(options) {}
  ~S3Writer() override;

  void set_completions(SpillCompletions& completions) { completions_ = &completions; }
  void set_next_number(uint32_t number) { next_number_ = number; }
  uint32_t next_number() const { return next_number_; }
  void write(std::span<const WriteOrder> orders);
  // True if there is more to do at once.
  bool step(uint64_t now_ns);
  void cancel_waiting();
  void end_waiting(const Error& why);
  size_t waiting() const { return small_.size() + large_.size(); }
  size_t in_flight() const { return uploads_.size(); }
  uint64_t queued_bytes() const { return queued_bytes_; }
  bool is_idle() const { return waiting() + in_flight() + failed_.size() == 0; }

  // The last write's; nothing: it succeeded.
  const std::optional<Error>& failure() const { return failure_; }
  // False for a while after a failure, which grows from 1 s to 1 min: others may take the writes.
  bool is_working() const { return !failure_ || now_ns_ >= retry_ns_; }
  const SpillCounts& counts() const { return counts_; }
  // A request that was repeated counts only when it succeeds.
  uint64_t progress() const { return *sent_bytes_ + successes_; }

  void on_s3_doubt(uint64_t tag) override;
  void on_s3_done(uint64_t tag, const Result<HttpAnswer>& answer) override;

 private:
  struct Upload {
    KeyName name;
    std::vector<WriteOrder> orders;
    std::vector<SpillPlace> places;
    std::vector<std::byte> front;  // a pack, or all that precedes a large payload
    std::span<const std::byte> payload;
    std::vector<std::byte> back;  // what follows it: padding and block sums
    PieceSums sums{0};
    std::string upload_id;
    std::vector<uint64_t> parts;     // as the client numbers their requests
    std::vector<std::string> etags;  // one a part
    uint32_t pending = 0;            // requests, and at first the jobs that sum it
    bool is_completing = false;
    std::vector<std::byte> found;  // where `front` should be, once the server forgot the upload
    bool is_in_doubt = false;      // it may come whatever the server said last
    std::optional<Error> error;

    bool is_large() const { return !payload.empty(); }
    uint64_t size_bytes() const { return front.size() + payload.size() + back.size(); }
    // Bytes [begin, begin + size) of the key.
    std::vector<std::span<const std::byte>> slice(uint64_t begin, uint64_t size) const;
    // A job. Sums `size` bytes of the payload, which begin with a piece.
    void sum(uint64_t begin, uint64_t size);
  };
  struct Failure {
    SpillCookie cookie;
    Error error;
  };

  bool may_begin() const { return !failure_ || uploads_.empty(); }
  SegmentNumber take_number();
  SegmentNumber number_of(uint64_t tag) const;
  void start_pack();
  void start_alone();
  void on_summed(SegmentNumber number, Upload& upload);
  void send(SegmentNumber number, Upload& upload);
  void send_parts(SegmentNumber number, Upload& upload);
  void complete_parts(SegmentNumber number, Upload& upload);
  void look_whether_it_came(SegmentNumber number, Upload& upload);
  void go_on(SegmentNumber number, Upload& upload, const HttpAnswer& answer);
  void succeed(const Upload& upload);
  void fail(const Upload& upload);

  // Fixed after construction.
  S3Client& client_;
  StoredKeys& keys_;
  S3Remover& remover_;
  uint32_t owner_;
  S3WriterOptions options_;
  SpillCompletions* completions_ = nullptr;

  std::deque<WriteOrder> small_;
  std::deque<WriteOrder> large_;
  std::unordered_map<SegmentNumber, std::unique_ptr<Upload>> uploads_;
  std::vector<Failure> failed_;  // told at the next step
  uint32_t packs_in_flight_ = 0;
  uint32_t next_number_ = 1;
  uint64_t queued_bytes_ = 0;
  std::optional<Error> failure_;
  uint64_t retry_ns_ = 0;  // kForeverNs: backoff_ns_ begins with the next step()
  uint64_t backoff_ns_ = 0;
  uint64_t now_ns_ = 0;
  SpillCounts counts_;
  const ByteCounter sent_bytes_ = std::make_shared<std::atomic<uint64_t>>(0);
  uint64_t successes_ = 0;  // of requests
};

}  // namespace obj::s3
