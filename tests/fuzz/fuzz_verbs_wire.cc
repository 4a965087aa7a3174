// SPDX-License-Identifier: Apache-2.0
// tests/fuzz/fuzz_verbs_wire.cc -- any bytes as a message of the verbs exchange.
//
// A message that is accepted can be written, and then reads the same.
#include <cstdint>
#include <cstdlib>
#include <span>

#include "fabric/verbs/exchange_wire.hh"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size_bytes) {
  using namespace obj::verbs;
  const auto bytes = std::as_bytes(std::span(data, size_bytes));
  const auto decoded = decode_exchange(bytes);
  if (decoded && decode_exchange(encode(*decoded)) != decoded) std::abort();
  return 0;
}
