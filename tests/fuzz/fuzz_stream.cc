// SPDX-License-Identifier: Apache-2.0
// tests/fuzz/fuzz_stream.cc -- what an owner sends on a stream, received in pieces of the size that
// the first byte says: nothing is written beside a destination, and each read that began ends once.
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "base/check.hh"
#include "fabric/tcp/bulk_stream.hh"

namespace obj::ucx {
namespace {

// Of the reads that were asked for, by their numbers.
constexpr std::array<size_t, 8> kSizes{1, 5, 6, 11, 12, 13, 300, 2048};

// Frees a destination when its read ends, so that the sanitizer sees a later write.
class Reader {
 public:
  Reader() {
    for (uint32_t number = 0; number < kSizes.size(); number++) {
      destinations->add(number, open_[number] = std::vector<std::byte>(kSizes[number]));
    }
  }

  void take_arrivals(StreamReceiver& stream) {
    for (const StreamReceiver::Arrival& arrival : std::exchange(stream.arrivals(), {})) {
      const auto ended = open_.extract(arrival.number);
      OBJ_CHECK(!ended.empty() && ended.mapped().size() == arrival.size_bytes);
      OBJ_CHECK(destinations->take(arrival.number, arrival.size_bytes).empty());
    }
  }

  // A read that has not ended has not begun either.
  void expect_rest_untouched() {
    for (const auto& [number, bytes] : open_) {
      OBJ_CHECK(!destinations->take(number, bytes.size()).empty());
      OBJ_CHECK(bytes == std::vector<std::byte>(bytes.size()));
    }
  }

  const std::shared_ptr<Destinations> destinations = std::make_shared<Destinations>();

 private:
  std::map<uint32_t, std::vector<std::byte>> open_;
};

void receive(std::span<const uint8_t> bytes, size_t piece_bytes) {
  int ends[2];
  OBJ_CHECK(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0);
  const UniqueFd owner(ends[0]);
  Reader reader;
  StreamReceiver stream(UniqueFd{ends[1]}, reader.destinations);
  // Also after an error: a stream is dropped only a turn later.
  while (!bytes.empty()) {
    const ssize_t sent =
        ::send(owner.get(), bytes.data(), std::min(bytes.size(), piece_bytes), MSG_DONTWAIT);
    if (sent > 0) bytes = bytes.subspan(static_cast<size_t>(sent));
    for (bool is_blocked = false; !is_blocked; reader.take_arrivals(stream)) {
      is_blocked = stream.run(Pace::kCore).is_blocked;
    }
  }
  stream.end();
  reader.take_arrivals(stream);
  reader.expect_rest_untouched();
}

}  // namespace
}  // namespace obj::ucx

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size_bytes) {
  if (size_bytes > 0) obj::ucx::receive({data + 1, size_bytes - 1}, size_t{data[0]} + 1);
  return 0;
}
