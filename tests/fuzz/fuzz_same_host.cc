// SPDX-License-Identifier: Apache-2.0
// tests/fuzz/fuzz_same_host.cc -- what a peer says to find out whether it shares our host, decoded.
//
// A message that is accepted can be written, and then reads the same.
#include <cstddef>
#include <cstdint>
#include <span>

#include "base/check.hh"
#include "fabric/shm/same_host_wire.hh"

namespace {

using namespace obj::same_host;

template <class Expected>
void try_as(std::span<const std::byte> bytes) {
  const auto message = decode<Expected>(bytes);
  if (message) OBJ_CHECK(encode(*decode<Expected>(encode(*message))) == encode(*message));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size_bytes) {
  const auto bytes = std::as_bytes(std::span(data, size_bytes));
  try_as<Ask>(bytes);
  try_as<Answer>(bytes);
  try_as<Claim>(bytes);
  try_as<Grant>(bytes);
  try_as<Reading>(bytes);
  return 0;
}
