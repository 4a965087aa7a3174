// SPDX-License-Identifier: Apache-2.0
// spill/s3/s3_reader.hh -- restore orders on their way from the bucket into the arena.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <tuple>
#include <unordered_map>
#include <vector>

#include "spill/checksum.hh"
#include "spill/s3/pack_format.hh"
#include "spill/s3/s3_client.hh"
#include "spill/driven_tier.hh"

namespace obj::s3 {

// Neighbours in a pack come with one request, large records with several at once. Bytes go from the
// socket to where they belong; only headers are kept apart.
class S3Reader : public S3Listener {
 public:
  explicit S3Reader(S3Client& client) : client_(client) {}
  ~S3Reader() override;

  void set_completions(SpillCompletions& completions) { completions_ = &completions; }
  void restore(std::span<const RestoreOrder> orders);
  void read_ranges(std::span<const RangeOrder> orders);
  // True if there is more to do at once.
  bool step();
  void cancel_waiting();
  size_t waiting() const { return waiting_.size(); }
  size_t in_flight() const { return reads_.size(); }
  bool is_idle() const { return waiting() + in_flight() + ended_.size() == 0; }
  bool is_reading(SegmentNumber number) const { return reading_.contains(number); }
  const SpillCounts& counts() const { return counts_; }

  void on_s3_done(uint64_t tag, const Result<HttpAnswer>& answer) override;

 private:
  struct Record {
    RangeOrder order;
    RecordHeader header{};
    std::array<std::byte, kRecordAlign> padding{};  // behind it, if another one follows
    uint64_t sum = 0;                               // of a packed one
  };
  // One record, or several that follow one another.
  struct Read {
    std::vector<std::unique_ptr<Record>> records;
    PieceSums sums{0};  // of a record that is alone
    // The block sums of a range of it, and for each request of bytes whether they differ.
    std::vector<std::byte> table;
    std::vector<uint8_t> differs;
    uint32_t pending = 0;
    std::optional<Error> error;
  };
  struct Ended {
    SpillCookie cookie;
    Result<void> result;
  };
  using Position = std::tuple<SegmentNumber, uint64_t, SpillCookie>;

  void add(const RangeOrder& order);
  std::unique_ptr<Read> take_run();
  void post(uint64_t index, Read& read);
  void post_alone(uint64_t index, Read& read);
  void post_packed(uint64_t index, Read& read);
  void start_sums(uint32_t index, Read& read, uint64_t begin, uint64_t size_bytes);
  static void sum(Read& read, uint64_t begin);
  void on_part_done(uint32_t index);
  void end(std::unique_ptr<Read> read);
  Result<void> check(Read& read, const Record& record) const;

  S3Client& client_;
  SpillCompletions* completions_ = nullptr;
  std::map<Position, RangeOrder> waiting_;
  std::unordered_map<uint64_t, std::unique_ptr<Read>> reads_;
  std::unordered_map<SegmentNumber, uint32_t> reading_;  // how many reads
  std::vector<Ended> ended_;                             // told at the next step
  uint32_t last_index_ = 0;
  SpillCounts counts_;
};

}  // namespace obj::s3
