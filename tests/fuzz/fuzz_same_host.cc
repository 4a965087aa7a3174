// SPDX-License-Identifier: Apache-2.0
// tests/fuzz/fuzz_same_host.cc -- what a peer says to find out whether it shares our host, decoded.
//
// What is accepted is one of the few things that a daemon says, and means all of its bytes.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>

#include "base/check.hh"
#include "fabric/shm/same_host_wire.hh"

namespace {

using namespace obj::same_host;

template <class Message>
void try_as(std::span<const std::byte> bytes) {
  const auto message = decode<Message>(bytes);
  if (message) OBJ_CHECK(std::ranges::equal(bytes_of(*message), bytes));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size_bytes) {
  const auto bytes = std::as_bytes(std::span(data, size_bytes));
  try_as<Ask>(bytes);
  try_as<Answer>(bytes);
  const auto answer = decode<Answer>(bytes);
  if (!answer) return 0;
  OBJ_CHECK(answer->verdict <= Verdict::kOff);
  OBJ_CHECK(answer->verdict == Verdict::kHere || answer->key == Key{});
  return 0;
}
