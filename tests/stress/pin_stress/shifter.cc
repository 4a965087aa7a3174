// SPDX-License-Identifier: Apache-2.0
#include "tests/stress/pin_stress/shifter.hh"

#include <unistd.h>

#include <array>
#include <cstdio>
#include <cstring>
#include <random>

#include "tests/loopback/support/client.hh"
#include "tests/stress/pin_stress/content.hh"

namespace obj {
namespace {

constexpr uint64_t kResidents = 256;
constexpr uint64_t kShiftedArenaBytes = 4 << 20;

bool is_ok(int status, const char* call) {
  if (status != OBJ_OK) std::fprintf(stderr, "%s: %s\n", call, obj_last_error());
  return status == OBJ_OK;
}

bool put_residents(obj_client* client) {
  std::array<uint64_t, 1024> words;
  for (uint64_t name = 0; name < kResidents; name++) {
    Content::fill(name, words.data());
    const obj_id id = Content::id_of_name(name);
    const size_t bytes = Content::words_of(name) * sizeof(uint64_t);
    if (!is_ok(obj_put(client, &id, words.data(), bytes, nullptr, 0, 10'000), "obj_put") ||
        !is_ok(obj_pin(client, &id, "stress"), "obj_pin")) {
      return false;
    }
  }
  return true;
}

// An unsealed object that is overwritten at both ends, where residents have just been.
class Wedge {
 public:
  Wedge(obj_client* client, uint64_t name, uint64_t bytes) : client_(client) {
    constexpr uint64_t kOverwrittenBytes = 64 << 10;
    const obj_id id = Content::id_of_name(name);
    status_ = obj_create(client, &id, bytes, 0, 0, &buffer_);
    if (status_ != OBJ_OK || bytes < kOverwrittenBytes) return;
    auto* const data = static_cast<char*>(buffer_.data);
    std::memset(data, 0xee, kOverwrittenBytes);
    std::memset(data + bytes - kOverwrittenBytes, 0xee, kOverwrittenBytes);
  }
  Wedge(const Wedge&) = delete;
  Wedge& operator=(const Wedge&) = delete;
  ~Wedge() { remove(); }

  void remove() {
    if (status_ == OBJ_OK && buffer_.data != nullptr) obj_abort(client_, &buffer_);
    buffer_.data = nullptr;
  }
  // A view may split the arena at any moment.
  bool is_as_expected() const { return status_ == OBJ_ENOMEM || is_ok(status_, "obj_create"); }

 private:
  obj_client* client_;
  obj_buffer buffer_{};
  int status_;
};

// A wedge splits the arena so that the third object fits only below it, after the residents have
// moved across. The last object makes them all slide down again.
bool shift_once(obj_client* client, uint64_t low_bytes) {
  constexpr uint64_t kPage = 4096;
  {
    Wedge low(client, kResidents, low_bytes);
    const Wedge middle(client, kResidents + 1, 16 * kPage);  // no hole among the residents takes it
    low.remove();
    const Wedge across(client, kResidents + 2, low_bytes + 4 * kPage);
    if (!low.is_as_expected() || !middle.is_as_expected() || !across.is_as_expected()) return false;
  }
  return Wedge(client, kResidents, kShiftedArenaBytes - 16 * kPage).is_as_expected();
}

}  // namespace

int run_shifter(const std::string& socket, Scoreboard& board) {
  const Client client = open_client(socket);
  if (!client || !put_residents(client.get())) return 1;
  board.versions.store(kResidents);
  for (uint64_t round = 0; board.stop.load(std::memory_order_relaxed) == 0; round++) {
    if (!shift_once(client.get(), kShiftedArenaBytes / 2 + round % 200 * 4096)) return 1;
  }
  return 0;
}

int run_resident_reader(const std::string& socket, uint64_t seed, Scoreboard& board) {
  const Client client = open_client(socket);
  if (!client) return 2;
  while (board.versions.load() < kResidents && board.stop.load() == 0) ::usleep(1000);
  std::minstd_rand random(static_cast<uint32_t>(seed));
  while (board.stop.load(std::memory_order_relaxed) == 0) {
    const uint64_t name = random() % kResidents;
    const obj_id id = Content::id_of_name(name);
    obj_view view{};
    if (!is_ok(obj_get(client.get(), &id, 0, &view), "obj_get")) {
      board.misses++;
      return 0;
    }
    board.gets++;
    if (!Content::is_right(name, data_of(view))) board.wrong++;
    // Some views outlast a move, and some moves meet no view.
    if (random() % 1024 == 0) ::usleep(200);
    if (!Content::is_right(name, data_of(view))) board.wrong++;
    if (!is_ok(obj_release(client.get(), &view), "obj_release")) return 1;
    if (random() % 256 == 0) ::usleep(200);
  }
  return 0;
}

}  // namespace obj
