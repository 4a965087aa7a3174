// SPDX-License-Identifier: Apache-2.0
// spill/s3/s3_spill.hh -- the storage tier over one bucket: records as keys, as SpillTier.
#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <string>
#include <vector>

#include "base/loop/backoff.hh"
#include "base/loop/jitter.hh"
#include "spill/driven_tier.hh"
#include "spill/s3/http.hh"
#include "spill/s3/s3_client.hh"
#include "spill/s3/s3_inventory.hh"
#include "spill/s3/s3_lock.hh"
#include "spill/s3/s3_reader.hh"
#include "spill/s3/s3_remover.hh"
#include "spill/s3/s3_writer.hh"
#include "spill/s3/stored_keys.hh"

namespace obj::s3 {

struct S3SpillOptions {
  std::string url;               // parse_store()'s
  std::string credentials_file;  // empty: found as AWS's tools find them
  uint32_t owner = 0;            // of the keys: this node's id, of which the bucket knows one
  uint64_t identity = 0;         // of this daemon, see S3Lock
  uint64_t start_patience_ns = 300'000'000'000;  // for each answer while keys are listed
  uint32_t listing_keys_max = 1000;              // of one page
  S3ClientOptions client = {};
  S3WriterOptions writer = {};
  TierWorkers workers = {};
};

// A bucket is shared storage: any node that has it configured restores from it.
//
// Threads: one.
class S3Spill : public DrivenTier {
 public:
  // Looks for what is there; blocks. On failure a sentence with cause and mend, without secrets.
  // While another daemon holds the lock, the result is as that of open_later().
  static std::expected<std::unique_ptr<S3Spill>, std::string> open(
      const S3SpillOptions& options, std::unique_ptr<HttpTransport> transport);
  // The same over libcurl.
  static std::expected<std::unique_ptr<S3Spill>, std::string> open(const S3SpillOptions& options);
  // For when open() failed, and said `why`: does not look at the bucket now, but in step(), again
  // and again. Until it has seen it all it takes no writes; what it finds is told as on_found().
  // Fails only for what no waiting mends, as a wrong URL.
  static std::expected<std::unique_ptr<S3Spill>, std::string> open_later(
      const S3SpillOptions& options, const std::string& why,
      std::unique_ptr<HttpTransport> transport);
  static std::expected<std::unique_ptr<S3Spill>, std::string> open_later(
      const S3SpillOptions& options, const std::string& why);
  // REQUIRES: close() before.
  ~S3Spill() override;

  void set_completions(SpillCompletions& completions) override;
  std::vector<FoundRecord> take_found() override { return std::exchange(found_, {}); }
  std::vector<EventSource*> sources() override { return {transport_.get()}; }
  bool step(uint64_t now_ns) override;
  uint64_t due_ns() const override;
  bool is_idle() const override;
  // After the deadline connections are cut.
  bool close(uint64_t deadline_ns) override;
  SpillStatus status() const override;

  void write(std::span<const WriteOrder> orders) override;
  void restore(std::span<const RestoreOrder> orders) override { reader_.restore(orders); }
  void read_ranges(std::span<const RangeOrder> orders) override { reader_.read_ranges(orders); }
  bool has_block_sums(const SpillPlace& place, uint64_t payload_bytes) const override {
    return has_table(place, payload_bytes);
  }
  bool is_answering(const SpillPlace&) const override { return !server_.is_silent(); }
  // Of this node's own records only.
  void remove(const SpillPlace& place) override;
  void sync_removals() override { remover_.sync(); }
  bool are_removals_synced() const override { return remover_.is_synced(); }
  bool are_all_open() const override { return is_open_ && why_not_.empty() && late_.empty(); }
  // s3://BUCKET/PREFIX/KEY?offset=N&size=M. Of other nodes' records only the part of KEY that is
  // its number.
  std::string url(const SpillPlace& place) const override;
  Result<SpillPlace> place(std::string_view url) const override;
  std::optional<SharedPlace> shared_place(const SpillPlace& place) const override;
  Result<SpillPlace> place(const SharedPlace& shared) const override;
  uint64_t room_bytes() const override;
  uint64_t write_progress() const override { return writer_.progress(); }

 private:
  S3Spill(const S3SpillOptions& options, AwsSettings settings,
          std::unique_ptr<HttpTransport> transport);
  static std::expected<std::unique_ptr<S3Spill>, std::string> make(
      const S3SpillOptions& options, std::unique_ptr<HttpTransport> transport);
  void begin_stock();
  std::expected<void, std::string> take_stock();
  void end_stock();
  void look_again(uint64_t now_ns);
  void turn(uint64_t deadline_ns);
  bool is_working() const {
    return is_open_ && !lock_.has_rival() && !server_.is_silent() && writer_.is_working();
  }
  // open() and close() look by themselves, and have deadlines.
  bool is_driven() const { return completions_ != nullptr && !is_closing_; }

  // Fixed after construction.
  S3SpillOptions options_;
  std::string location_;  // s3://BUCKET/PREFIX/

  uint32_t mark_;  // of the bucket and prefix, the same on every node that has opened it
  std::unique_ptr<HttpTransport> transport_;
  StoredKeys keys_;
  S3Client client_;
  ServerWatch server_;
  S3Lock lock_;
  S3Reader reader_;
  S3Remover remover_;
  S3Writer writer_;
  SpillCompletions* completions_ = nullptr;

  bool is_open_ = false;                    // its keys are known
  std::unique_ptr<S3Inventory> inventory_;  // while they are listed
  std::string why_not_;                     // the last time
  Backoff pause_{1'000'000'000, 30'000'000'000};
  Jitter jitter_;
  uint64_t look_at_ns_ = 0;  // when to list them again
  bool is_closing_ = false;
  std::vector<SpillCookie> refused_;  // writes that came too early

  std::vector<FoundRecord> found_;
  LateRecords late_;
  uint64_t removed_records_ = 0;
};

}  // namespace obj::s3
