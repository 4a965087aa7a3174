// SPDX-License-Identifier: Apache-2.0
// tools/objbench/accept/reuse.cc -- reads of memory that its owner gives to another object.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <future>
#include <optional>
#include <span>
#include <thread>

#include "tools/objbench/accept/steps.hh"
#include "tools/objbench/load/shuffle_plan.hh"

namespace objbench {
namespace {

// Several reads, and long enough for the owner to catch a card in the middle.
constexpr uint64_t kReusedBytes = 4 << 20;
// In one round of so many the owner waits for the reader, so the read must succeed.
constexpr uint32_t kCalmPeriod = 5;
// In the others it waits 1 us to 8 ms, which spans the times of cards and of TCP.
constexpr uint32_t kDelaySteps = 14;

class ReuseTest {
 public:
  ReuseTest(Ring& ring, std::span<std::byte> buffer) : ring_(ring), buffer_(buffer) {}

  Outcome<nlohmann::json> run(uint32_t rounds) {
    OBJ_DO(write(0));
    for (uint32_t round = 0; round < rounds; round++) OBJ_DO(run_round(round));
    OBJ_DO(remove(ring_.client(), id_of(ring_.rank(), rounds)));
    return nlohmann::json{{"rounds", rounds},      {"object_bytes", buffer_.size()},
                          {"verified", verified_}, {"gone", rounds - verified_},
                          {"reused", reused_},     {"caught", caught_}};
  }

 private:
  static obj_id id_of(uint32_t rank, uint32_t round) {
    return Ring::id_of(fmt::format("reuse {}", round), rank);
  }
  [[nodiscard]] Partition content_of(uint32_t rank, uint32_t round) const {
    return {rank, 0, round, buffer_.size()};
  }
  [[nodiscard]] obj_client* client() const { return ring_.client().get(); }

  Outcome<void> run_round(uint32_t round) {
    std::ranges::fill(buffer_, std::byte{0});
    OBJ_DO(ring_.exchange());
    if (round % kCalmPeriod == 0) {
      OBJ_TRY(const bool is_read, read(round));
      if (!is_read) return std::unexpected("reuse test: an object that exists was not found");
      OBJ_DO(ring_.exchange());
      return replace(round);
    }
    auto owner = std::async(std::launch::async, [this, round] {
      std::this_thread::sleep_for(std::chrono::microseconds(1 << (round / 2 % kDelaySteps)));
      return replace(round);
    });
    OBJ_DO(read(round));
    return owner.get();
  }

  Outcome<void> create(uint32_t round, obj_buffer& object) const {
    const obj_id id = id_of(ring_.rank(), round);
    return succeeded(obj_create(client(), &id, buffer_.size(), 0, ring_.timeout_ms(), &object),
                     "obj_create");
  }

  Outcome<void> write(uint32_t round) {
    obj_buffer object;
    OBJ_DO(create(round, object));
    if (object.data != last_data_) {  // objd frees deleted objects after the requests of a turn
      OBJ_DO(succeeded(obj_abort(client(), &object), "obj_abort"));
      OBJ_DO(create(round, object));
    }
    if (object.data == last_data_) reused_++;
    last_data_ = object.data;
    fill_partition(content_of(ring_.rank(), round),
                   {static_cast<std::byte*>(object.data), buffer_.size()});
    return succeeded(obj_seal(client(), &object), "obj_seal");
  }

  // The node frees the memory first, and then tells the reader. The next object must not wait.
  Outcome<void> replace(uint32_t round) {
    const obj_id id = id_of(ring_.rank(), round);
    obj_request* request = nullptr;
    OBJ_DO(succeeded(obj_delete_async(client(), &id, &request), "obj_delete_async"));
    auto written = write(round + 1);
    int status = OBJ_OK;
    OBJ_DO(succeeded(obj_wait_all(client(), &request, 1, ring_.timeout_ms(), &status),
                     "obj_delete_async"));
    return written;
  }

  // False: the object is gone. Gets and range reads take different paths, so they take turns.
  Outcome<bool> read(uint32_t round) {
    const obj_id id = id_of(ring_.source().rank, round);
    const Partition content = content_of(ring_.source().rank, round);
    std::optional<uint64_t> wrong;
    const bool is_get = round % 2 == 0;
    const int status = is_get ? get(id, content, wrong) : read_range(id, content, wrong);
    const char* const call = is_get ? "obj_get_with" : "obj_read_ranges";
    if (status == OBJ_ENOTFOUND) return false;
    OBJ_DO(succeeded(status, call));
    if (wrong) {
      return std::unexpected(fmt::format(
          "reuse test: {} gave a WRONG BYTE at offset {} in round {}", call, *wrong, round));
    }
    verified_++;
    return true;
  }

  int get(const obj_id& id, const Partition& content, std::optional<uint64_t>& wrong) const {
    obj_view view;
    const int status = obj_get_with(client(), &id, ring_.timeout_ms(), OBJ_GET_IF_EXISTS, &view);
    if (status != OBJ_OK) return status;
    wrong = first_wrong_byte(content, {static_cast<const std::byte*>(view.data), view.data_bytes});
    return obj_release(client(), &view);
  }

  int read_range(const obj_id& id, const Partition& content, std::optional<uint64_t>& wrong) {
    obj_range range{};
    range.id = id;
    range.size_bytes = buffer_.size();
    range.buffer = buffer_.data();
    obj_range_options options = OBJ_RANGE_OPTIONS_INIT;
    options.flags = OBJ_RANGE_NO_WAIT;
    const int status = obj_read_ranges(client(), &range, 1, ring_.timeout_ms(), &options);
    wrong = first_wrong_byte(content, buffer_);
    // A byte that was never written is zero. Any other wrong one is the next object's.
    if (status == OBJ_ENOTFOUND && wrong && buffer_[*wrong] != std::byte{0}) caught_++;
    return status;
  }

  Ring& ring_;
  const std::span<std::byte> buffer_;  // registered, and as large as an object
  // The owner's thread has these two, and the reader's the others.
  const void* last_data_ = nullptr;
  uint32_t reused_ = 0;
  uint32_t verified_ = 0;
  uint32_t caught_ = 0;
};

}  // namespace

Outcome<nlohmann::json> test_reuse(Ring& ring, uint32_t rounds) {
  const uint64_t size_bytes = ring.object_bytes(kReusedBytes);
  void* buffer = nullptr;  // the client frees it when it closes
  OBJ_DO(succeeded(obj_alloc(ring.client().get(), size_bytes, &buffer), "obj_alloc"));
  return ReuseTest(ring, {static_cast<std::byte*>(buffer), size_bytes}).run(rounds);
}

}  // namespace objbench
