// SPDX-License-Identifier: Apache-2.0
// tests/fuzz/fuzz_stream.cc -- what an owner sends on a stream, received in pieces of the size that
// the first byte says: nothing is written beside a destination, and each read that began ends once.
#include <sys/socket.h>

#include <algorithm>
#include <map>
#include <vector>

#include "base/check.hh"
#include "fabric/tcp/bulk_stream.hh"

namespace obj::ucx {
namespace {

constexpr size_t kBytesMax = 4096;

// Has asked for everything that is small.
struct Reader final : BulkHandler {
  std::span<std::byte> on_bulk_offered(PeerId, uint32_t number, size_t size_bytes) override {
    if (size_bytes == 0 || size_bytes > kBytesMax || begun.contains(number)) return {};
    return begun[number] = std::vector<std::byte>(size_bytes);
  }
  void on_bulk_received(PeerId, uint32_t number, bool) override {
    const size_t ended = begun.erase(number);
    OBJ_CHECK(ended == 1);
  }
  void on_bulk_sent(PeerId, uint64_t) override { OBJ_CHECK(false); }

  std::map<uint32_t, std::vector<std::byte>> begun;
};

void receive(std::span<const uint8_t> bytes, size_t piece_bytes) {
  int ends[2];
  OBJ_CHECK(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0);
  const UniqueFd owner(ends[0]);
  Reader reader;
  StreamReceiver stream(UniqueFd{ends[1]}, 1, reader);
  // Also after an error: a stream is dropped only a turn later.
  while (!bytes.empty()) {
    const ssize_t sent =
        ::send(owner.get(), bytes.data(), std::min(bytes.size(), piece_bytes), MSG_DONTWAIT);
    if (sent > 0) bytes = bytes.subspan(static_cast<size_t>(sent));
    while (stream.receive(kBytesMax).value_or(1) > 0) {
    }
  }
  stream.end();
  OBJ_CHECK(reader.begun.empty());
}

}  // namespace
}  // namespace obj::ucx

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size_bytes) {
  if (size_bytes > 0) obj::ucx::receive({data + 1, size_bytes - 1}, size_t{data[0]} + 1);
  return 0;
}
