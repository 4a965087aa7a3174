// SPDX-License-Identifier: Apache-2.0
#include "node/storage/storage_host.hh"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <thread>
#include <utility>

#include "base/clock.hh"
#include "base/log.hh"
#include "base/parse.hh"
#include "spill/disk/local_spill.hh"
#include "spill/io/open_disk.hh"
#include "spill/s3/s3_spill.hh"
#include "spill/tier_chain.hh"

namespace obj {
namespace {

constexpr uint64_t kNsPerSecond = 1'000'000'000;
// Longer than another node needs to delete in the name of this one, while it was dead: it reads all
// indexes for that.
constexpr uint64_t kLockPatienceNs = 60 * kNsPerSecond;
// For each answer of a bucket that a start can do without.
constexpr uint64_t kBucketPatienceNs = 10 * kNsPerSecond;
// For what the disks have when the node ends.
constexpr uint64_t kClosePatienceNs = 3 * kNsPerSecond;
constexpr std::chrono::milliseconds kDrainPause{50};
// Longer than a disk that failed is left alone: after that it is full, or gone.
constexpr uint64_t kDrainStuckNs = 90 * kNsPerSecond;
// Every stop writes the kept objects, and a full disk must not hold each one up for long.
constexpr uint64_t kKeptStuckNs = 5 * kNsPerSecond;
// Within spill_capacity. Small and large records need segments of their own, and the cleaner one to
// move records to.
constexpr uint64_t kSegmentsMin = 8;

LocalSpillOptions tier_options(const SpillConfig& config, uint32_t node_id) {
  LocalSpillOptions options;
  for (const SpillPath& entry : config.directories) {
    if (entry.is_bucket()) continue;
    SpillDirectoryOptions directory;
    directory.path = entry.path;
    directory.is_shared = entry.is_shared;
    directory.owner = entry.is_shared ? node_id : 0;
    if (entry.is_shared) directory.lock_timeout_ns = kLockPatienceNs;
    directory.capacity_threshold = config.capacity_threshold;
    options.directories.push_back(directory);
  }
  for (SpillDirectoryOptions& directory : options.directories) {
    if (config.capacity_bytes == 0) break;
    directory.capacity_bytes = config.capacity_bytes / options.directories.size();
    const uint64_t share_bytes =
        directory.capacity_bytes / kSegmentsMin / kSpillBlock * kSpillBlock;
    directory.segment_bytes = std::min(directory.segment_bytes, share_bytes);
  }
  options.writer.fused_objects_max = config.max_fused_object_count;
  options.writer.codec = config.compression;
  options.writer.copies = config.copies;
  return options;
}

StorageOptions storage_options(const SpillConfig& config) {
  StorageOptions options;
  options.spiller.high = config.threshold;
  options.spiller.low = config.low_watermark;
  options.spiller.batch_bytes_min = config.min_spilling_size;
  options.spiller.batch_objects_max = config.max_fused_object_count;
  options.spiller.capacity_bytes = config.capacity_bytes;
  options.grace_ns = config.oom_grace_period_s * kNsPerSecond;
  // Buckets come last. Their servers scrub them, and reading them costs money.
  options.scrub.period_ns = config.scrub_period_s * kNsPerSecond;
  options.scrub.stores =
      static_cast<uint16_t>(std::ranges::count(config.directories, false, &SpillPath::is_bucket));
  return options;
}

// In the order of preference.
struct OpenedTiers {
  TierWorkers workers;  // for all of them
  std::vector<TierChain::Link> links;
  std::vector<SpillDirectoryStatus> left_out;
};

std::expected<void, std::string> open_directories(const SpillConfig& config, uint32_t node_id,
                                                  const WhyAway& why_away, OpenedTiers& to) {
  LocalSpillOptions options = tier_options(config, node_id);
  options.why_away = why_away;
  options.workers = to.workers;
  if (options.directories.empty()) return {};
  auto disk = open_disk(DiskDriver::kAuto);
  if (!disk) return std::unexpected("spill_directory: " + log::Field("", disk.error()).value);
  auto tier = LocalSpill::open(options, std::move(*disk));
  if (!tier) return std::unexpected("spill_directory: " + tier.error().sentence);
  to.links.push_back({std::move(*tier), static_cast<uint16_t>(options.directories.size())});
  return {};
}

// A bucket that cannot be reached must not keep a node with other storage from its work: it is
// looked for again while that goes on.
void wait_for_bucket(const s3::S3SpillOptions& options, const std::string& why, OpenedTiers& to) {
  auto tier = s3::S3Spill::open_later(options, why);
  if (tier) {
    log::warn("s3_bucket_away", {{"cause", why}, {"note", "tried again"}});
    to.links.push_back({std::move(*tier), 1});
    return;
  }
  log::error("s3_bucket_left_out", {{"cause", tier.error()}});
  SpillDirectoryStatus status;
  status.path = options.url;
  status.is_shared = true;
  status.is_working = false;
  status.failure = tier.error();
  to.left_out.push_back(status);
}

std::expected<void, std::string> open_buckets(const SpillConfig& config, uint32_t node_id,
                                              uint64_t identity, OpenedTiers& to) {
  std::vector<std::pair<s3::S3SpillOptions, std::string>> away;
  for (const SpillPath& entry : config.directories) {
    if (!entry.is_bucket()) continue;
    s3::S3SpillOptions options;
    options.url = entry.path;
    options.credentials_file = config.s3_credentials_file;
    options.owner = node_id;
    options.identity = identity;
    options.workers = to.workers;
    if (config.directories.size() > 1) options.start_patience_ns = kBucketPatienceNs;
    auto tier = s3::S3Spill::open(options);
    if (tier)
      to.links.push_back({std::move(*tier), 1});
    else
      away.emplace_back(options, tier.error());
  }
  if (to.links.empty()) return std::unexpected("spill_directory: " + away.back().second);
  for (const auto& [options, why] : away) wait_for_bucket(options, why, to);
  return {};
}

// One tier needs nobody that keeps its writes in mind for the next.
std::unique_ptr<DrivenTier> join(std::vector<TierChain::Link> links) {
  if (links.size() == 1) return std::move(links.front().tier);
  return std::make_unique<TierChain>(std::move(links));
}

}  // namespace

std::expected<std::unique_ptr<StorageHost>, std::string> StorageHost::start(
    const SpillConfig& config, uint32_t node_id, NodeParts& parts, Reactor& reactor,
    EventSource& jobs, const WhyAway& why_away, uint64_t identity) {
  OpenedTiers opened;
  opened.workers = {&parts.workers, &jobs};
  if (auto done = open_directories(config, node_id, why_away, opened); !done) {
    return std::unexpected(done.error());
  }
  if (auto done = open_buckets(config, node_id, identity, opened); !done) {
    return std::unexpected(done.error());
  }
  StorageOptions options = storage_options(config);
  options.lacks_a_store = !opened.left_out.empty();
  std::unique_ptr<StorageHost> host(
      new StorageHost(join(std::move(opened.links)), parts, options, jobs));
  host->left_out_ = std::move(opened.left_out);
  const SpilledTotals found = host->storage_.spilled().totals();
  log::info("storage_ready", {{"directories", config.directories.size()},
                              {"objects", found.objects},
                              {"bytes", size_text(found.bytes)},
                              {"room", size_text(host->tier_->room_bytes())}});
  for (EventSource* const source : host->tier_->sources()) {
    if (const auto added = reactor.add(*source); !added) {
      return std::unexpected("reactor: " + log::Field("", added.error()).value);
    }
  }
  return host;
}

StorageHost::StorageHost(std::unique_ptr<DrivenTier> tier, NodeParts& parts,
                         const StorageOptions& options, EventSource& jobs)
    : jobs_(jobs), tier_(std::move(tier)), storage_(parts, *tier_, options), alarm_(parts.timers) {
  tier_->set_completions(storage_);
  for (const FoundRecord& record : tier_->take_found()) storage_.found(record);
}

SpillStatus StorageHost::tier_status() const {
  SpillStatus status = tier_->status();
  std::ranges::copy(left_out_, std::back_inserter(status.directories));
  return status;
}

StorageHost::~StorageHost() {
  if (!tier_->close(monotonic_ns() + kClosePatienceNs)) {
    log::warn("spills_left_behind", {{"note", "the disks did not finish in time"}});
  }
}

// How long a drain may last: until storage takes no more bytes, or until who waits for it has had
// enough.
class DrainLimit {
 public:
  DrainLimit(const SpillTier& tier, uint64_t patience_ns, const std::function<bool()>& may_go_on)
      : tier_(tier), patience_ns_(patience_ns), may_go_on_(may_go_on) {}

  // False from the first time on.
  bool allows() {
    const uint64_t now_ns = monotonic_ns();
    const uint64_t progress = tier_.write_progress();
    if (progress != std::exchange(progress_, progress)) progress_ns_ = now_ns;
    if (now_ns - progress_ns_ >= patience_ns_) has_ended_ = true;
    if (now_ns >= ask_at_ns_) {
      ask_at_ns_ = now_ns + kAskEveryNs;
      if (!may_go_on_()) has_ended_ = true;
    }
    return !has_ended_;
  }

 private:
  // Who is asked makes system calls.
  static constexpr uint64_t kAskEveryNs = kNsPerSecond / 4;

  const SpillTier& tier_;
  const uint64_t patience_ns_;
  const std::function<bool()>& may_go_on_;
  uint64_t progress_ = 0;
  uint64_t progress_ns_ = monotonic_ns();
  uint64_t ask_at_ns_ = 0;
  bool has_ended_ = false;
};

uint64_t StorageHost::drain(uint64_t patience_ns, const std::function<bool()>& may_go_on,
                            Unsafe which) {
  const uint64_t stuck_ns = which == Unsafe::kAll ? kDrainStuckNs : kKeptStuckNs;
  uint64_t left = storage_.spiller().count_unsafe(which);
  if (left > 0) log::info("drain_begins", {{"objects", left}});
  DrainLimit limit(*tier_, patience_ns, may_go_on);
  uint64_t give_up_ns = monotonic_ns() + stuck_ns;
  bool said_stuck = false;
  while (left > 0 && monotonic_ns() < give_up_ns && limit.allows()) {
    storage_.spiller().request_all(which);
    finish_writes(limit);
    const uint64_t before = std::exchange(left, storage_.spiller().count_unsafe(which));
    if (left < before) {
      give_up_ns = monotonic_ns() + stuck_ns;
      said_stuck = false;
    } else if (left > 0 && !std::exchange(said_stuck, true)) {
      log::warn("drain_stuck",
                {{"objects", left},
                 {"why", storage_.spiller().why_stuck()},
                 {"then", "it is tried for " + std::to_string(stuck_ns / kNsPerSecond) +
                              " s; stop objd again to end it now"}});
    }
    // What one directory failed goes to another, or to the same one when it is tried again.
    if (left > 0) std::this_thread::sleep_for(kDrainPause);
  }
  return left;
}

void StorageHost::finish_writes(DrainLimit& limit) {
  while (storage_.spiller().writes_in_flight() > 0 && limit.allows()) {
    storage_.spiller().copy_from_file(monotonic_ns());
    tier_->step(monotonic_ns());
    for (EventSource* const source : tier_->sources()) source->progress(64);
    jobs_.progress(64);
  }
}

}  // namespace obj
