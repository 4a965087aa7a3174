// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/harness/spill_stage.hh"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <map>
#include <random>
#include <span>

#include "base/clock.hh"
#include "tools/objbench/harness/private_daemon.hh"

namespace objbench {
namespace {

constexpr int32_t kSpillTimeoutMs = 60'000;
constexpr uint32_t kLookEveryUs = 500;
constexpr uint64_t kInFlightBytesMax = 32 << 20;
constexpr size_t kInFlightMax = 1024;
// Of the arena not spilled yet; less is not a share to objd.
constexpr const char* kAtOnce = "0.01";
// objd keeps back min_spilling_size, and the share kAtOnce of the arena: less than either of these.
constexpr uint64_t kTailBytesMin = 4 << 20;
constexpr uint64_t kArenaOverTail = 64;
constexpr uint64_t kCompressedMax = 1 << 20;  // objd compresses no larger objects
constexpr uint64_t kWatchEvery = 256;         // objects

// An object on its way to being sealed.
struct Put {
  obj_buffer buffer{};
  obj_request* request = nullptr;
};

// A view on its way, to be released.
struct Read {
  obj_view view{};
  obj_request* request = nullptr;
  uint64_t started_ns = 0;
};

Outcome<void> finish(const Client& client, obj_request*& request, const char* call) {
  return succeeded(obj_wait_all(client.get(), &request, 1, kSpillTimeoutMs, nullptr), call);
}

// In each 64 bytes, as many of noise and the rest zero.
std::vector<std::byte> noise(size_t size_bytes, size_t in_64) {
  std::vector<std::byte> bytes(size_bytes);
  std::mt19937_64 random(std::random_device{}());
  for (size_t i = 0; i < size_bytes; i++) {
    if (i % 64 < in_64) bytes[i] = static_cast<std::byte>(random());
  }
  return bytes;
}

std::string folder_of(const std::string& storage, uint32_t copy) {
  return fmt::format("{}/spill{}", storage, copy);
}

// A folder for each copy, as objd takes them.
Outcome<std::string> create_folders(const std::string& storage, uint32_t copies) {
  std::string list;
  for (uint32_t copy = 0; copy < copies; copy++) {
    const std::string path = folder_of(storage, copy);
    std::error_code error;
    std::filesystem::create_directory(path, error);
    if (error) return std::unexpected(path + ": " + error.message());
    list += (copy > 0 ? "," : "") + path;
  }
  return list;
}

}  // namespace

SpillPass SpillPass::restored() const {
  SpillPass pass = *this;
  pass.objects = restored_objects;
  pass.bytes = objects > 0 ? bytes / objects * restored_objects : 0;
  return pass;
}

Outcome<std::vector<std::string>> written_files(const std::string& storage, uint64_t bytes) {
  std::error_code error;
  std::map<std::string, uint64_t> sizes;  // objd fills its segments in the order of their names
  for (const auto& entry : std::filesystem::directory_iterator(folder_of(storage, 0), error)) {
    if (entry.path().extension() == ".seg") sizes.emplace(entry.path(), entry.file_size(error));
  }
  std::vector<std::string> files;
  uint64_t sum = 0;
  for (const auto& [path, size_bytes] : sizes) {
    if (sum >= bytes) break;
    files.push_back(path);
    sum += size_bytes;
  }
  if (files.empty()) return std::unexpected("objd has no segments in " + storage);
  return files;
}

void shuffle(std::vector<obj_id>& ids) {
  std::ranges::shuffle(ids, std::mt19937_64(std::random_device{}()));
}

Outcome<SpillStage> SpillStage::open(const SpillStageOptions& options) {
  const std::string& storage = options.storage.empty() ? options.directory : options.storage;
  OBJ_TRY(const std::string folders, create_folders(storage, options.copies));
  OBJ_TRY(
      PrivateDaemon daemon,
      PrivateDaemon::start(
          {.binary = options.objd,
           .directory = options.directory,
           .memory_bytes = options.memory_bytes,
           .objects_max = options.objects_max,
           .arguments = {"--client-pins-max", std::to_string(kAtOnceMax), "--spill-directory",
                         folders, "--spill-copies", std::to_string(options.copies),
                         "--spill-compression", options.compression, "--object-spilling-threshold",
                         kAtOnce, "--object-spilling-low-watermark", kAtOnce}}));
  OBJ_TRY(Client client, Client::open(daemon.socket()));
  OBJ_TRY(std::string pages, client.pages());
  return SpillStage(options, std::move(daemon), std::move(client), std::move(pages));
}

SpillStage::SpillStage(const SpillStageOptions& options, PrivateDaemon daemon, Client client,
                       std::string pages)
    : daemon_(std::move(daemon)),
      client_(std::move(client)),
      pages_(std::move(pages)),
      tail_bytes_(std::max(kTailBytesMin, options.memory_bytes / kArenaOverTail)) {
  if (options.compression != "none") contents_ = noise(kCompressedMax, 32);
}

Outcome<std::string> SpillStage::driver() const {
  OBJ_TRY(const nlohmann::json report, client_.status());
  return report.value("/storage/driver"_json_pointer, std::string("unknown"));
}

Outcome<uint64_t> SpillStage::counter(const char* name) const {
  OBJ_TRY(const nlohmann::json report, client_.status());
  const std::string trouble = report.value("/storage/trouble"_json_pointer, std::string());
  if (!trouble.empty()) return std::unexpected("storage: " + trouble);
  return report.value(nlohmann::json::json_pointer(std::string("/storage/") + name), uint64_t{0});
}

Outcome<void> SpillStage::put_all(const std::vector<obj_id>& ids, uint64_t size_bytes) {
  std::vector<Put> window(std::clamp<size_t>(kInFlightBytesMax / size_bytes, 1, kInFlightMax));
  const size_t depth = window.size();
  // Object i is created at step i, sealed at i + depth/2 + 1, and done at i + depth.
  const size_t half = std::max<size_t>(depth / 2, 1);
  for (size_t step = 0; step < ids.size() + depth; step++) {
    if (step >= depth) {
      OBJ_DO(finish(client_, window[step % depth].request, "obj_seal_async"));
    }
    if (step < ids.size()) {
      Put& put = window[step % depth];
      OBJ_DO(succeeded(obj_create_async(client_.get(), &ids[step], size_bytes, 0, kSpillTimeoutMs,
                                        &put.buffer, &put.request),
                       "obj_create_async"));
    }
    // In a window of one, the step at which it is created.
    const size_t lag = std::min(half, depth - 1);
    if (step >= lag && step - lag < ids.size()) {
      Put& put = window[(step - lag) % depth];
      OBJ_DO(finish(client_, put.request, "obj_create_async"));
      std::copy_n(contents_.data(), std::min<size_t>(contents_.size(), size_bytes),
                  static_cast<std::byte*>(put.buffer.data));
      OBJ_DO(succeeded(obj_seal_async(client_.get(), &put.buffer, &put.request), "obj_seal_async"));
    }
    if (watcher_ && step % kWatchEvery == 0) watcher_();
  }
  return {};
}

Outcome<void> SpillStage::wait_until_durable(uint64_t objects) {
  const uint64_t deadline_ns = obj::deadline_after_ms(obj::monotonic_ns(), kSpillTimeoutMs);
  while (true) {
    OBJ_TRY(const uint64_t spilled, counter("spilled_objects"));
    if (spilled >= objects) return {};
    if (obj::monotonic_ns() >= deadline_ns) {
      return std::unexpected(fmt::format("{} of {} objects were not spilled within {} s",
                                         objects - spilled, objects, kSpillTimeoutMs / 1000));
    }
    ::usleep(kLookEveryUs);
  }
}

Outcome<SpillPass> SpillStage::timed(uint64_t objects, uint64_t bytes,
                                     const std::function<Outcome<void>()>& work) {
  OBJ_TRY(const uint64_t restored_before, counter("restored_objects"));
  OBJ_TRY(const uint64_t cpu_before_ns, run_time_ns(daemon_.pid()));
  const uint64_t started_ns = obj::monotonic_ns();
  OBJ_DO(work());
  const uint64_t elapsed_ns = obj::monotonic_ns() - started_ns;
  OBJ_TRY(const uint64_t cpu_after_ns, run_time_ns(daemon_.pid()));
  OBJ_TRY(const uint64_t restored_after, counter("restored_objects"));
  return SpillPass{.objects = objects,
                   .bytes = bytes,
                   .restored_objects = restored_after - restored_before,
                   .seconds = static_cast<double>(elapsed_ns) / 1e9,
                   .cpu_seconds = static_cast<double>(cpu_after_ns - cpu_before_ns) / 1e9};
}

Outcome<SpillPass> SpillStage::write(const std::vector<obj_id>& ids, uint64_t size_bytes) {
  const size_t tail = std::min<size_t>(tail_bytes_ / size_bytes, ids.size() - 1);
  const size_t counted = ids.size() - tail;
  OBJ_TRY(const uint64_t before, counter("spilled_objects"));
  auto pass = timed(counted, counted * size_bytes, [&]() -> Outcome<void> {
    OBJ_DO(put_all(ids, size_bytes));
    // Asleep until about then: each look at the status is CPU time of the daemon.
    OBJ_DO(succeeded(obj_spill(client_.get(), &ids[counted - 1]), "obj_spill"));
    return wait_until_durable(before + counted);
  });
  if (!pass) return pass;
  for (const obj_id& id : std::span(ids).last(tail)) {
    OBJ_DO(succeeded(obj_spill(client_.get(), &id), "obj_spill"));
  }
  return pass;
}

Outcome<SpillPass> SpillStage::read(const std::vector<obj_id>& ids, uint64_t size_bytes,
                                    uint32_t in_flight) {
  LatencyHistogram latencies;
  auto pass = timed(ids.size(), ids.size() * size_bytes, [&]() -> Outcome<void> {
    std::vector<Read> window(in_flight);
    for (size_t step = 0; step < ids.size() + in_flight; step++) {
      Read& read = window[step % in_flight];
      if (step >= in_flight && step - in_flight < ids.size()) {
        OBJ_DO(finish(client_, read.request, "obj_get_async"));
        latencies.record(obj::monotonic_ns() - read.started_ns);
        if (read.view.data_bytes != size_bytes) return std::unexpected("an object lost its size");
        OBJ_DO(succeeded(obj_release(client_.get(), &read.view), "obj_release"));
      }
      if (step >= ids.size()) continue;
      read.started_ns = obj::monotonic_ns();
      OBJ_DO(succeeded(
          obj_get_async(client_.get(), &ids[step], kSpillTimeoutMs, &read.view, &read.request),
          "obj_get_async"));
    }
    return {};
  });
  if (pass) pass->latencies = latencies;
  return pass;
}

Outcome<SpillPass> SpillStage::read_at_once(const std::vector<obj_id>& ids, uint64_t size_bytes) {
  // Its views end with it.
  OBJ_TRY(const Client reader, Client::open(socket(), 0, kAtOnceMax));
  std::vector<obj_view> views(ids.size());
  std::vector<int> statuses(ids.size());
  return timed(ids.size(), ids.size() * size_bytes, [&] {
    return succeeded(obj_get_many(reader.get(), ids.data(), ids.size(), kSpillTimeoutMs,
                                  views.data(), statuses.data()),
                     "obj_get_many");
  });
}

Outcome<void> SpillStage::remove(const std::vector<obj_id>& ids) {
  std::vector<obj_request*> window(kInFlightMax, nullptr);
  for (size_t i = 0; i < ids.size(); i++) {
    obj_request*& request = window[i % window.size()];
    if (request != nullptr) OBJ_DO(finish(client_, request, "obj_delete_async"));
    OBJ_DO(succeeded(obj_delete_async(client_.get(), &ids[i], &request), "obj_delete_async"));
  }
  for (obj_request*& request : window) {
    if (request != nullptr) OBJ_DO(finish(client_, request, "obj_delete_async"));
  }
  return {};
}

Outcome<void> SpillStage::warm_up(uint64_t bytes, uint64_t size_bytes) {
  const std::vector<obj_id> ids = random_ids(bytes / size_bytes);
  // As fio writes it. The arena keeps it, so that no later pass has to copy anything.
  const bool is_plain = contents_.empty();
  if (is_plain) contents_ = noise(size_bytes, 64);
  const auto pass = write(ids, size_bytes);
  if (is_plain) contents_.clear();
  if (!pass) return std::unexpected(pass.error());
  OBJ_DO(remove(ids));
  return wait_until_free();
}

// What was removed is room for others after the next commit.
Outcome<void> SpillStage::wait_until_free() {
  const uint64_t deadline_ns = obj::deadline_after_ms(obj::monotonic_ns(), kSpillTimeoutMs);
  while (obj::monotonic_ns() < deadline_ns) {
    OBJ_TRY(const nlohmann::json report, client_.status());
    const auto& directories = report.at("/storage/directories"_json_pointer);
    if (std::ranges::all_of(directories, [](const nlohmann::json& each) {
          return each.value("dead_bytes", uint64_t{0}) == 0;
        })) {
      return {};
    }
    ::usleep(kLookEveryUs);
  }
  return std::unexpected(std::string("the room of removed objects is not given back"));
}

Outcome<uint64_t> SpillStage::private_bytes() const {
  const std::string path = fmt::format("/proc/{}/status", daemon_.pid());
  std::ifstream status(path);
  uint64_t kib = 0;
  for (std::string name; status >> name;) {
    // The arena is shared memory, or huge pages that are not counted at all.
    if (name != "RssAnon:" && name != "RssFile:") continue;
    uint64_t value = 0;
    if (status >> value) kib += value;
  }
  if (kib == 0) return std::unexpected(path + " does not tell RssAnon");
  return kib << 10;
}

}  // namespace objbench
