// SPDX-License-Identifier: Apache-2.0
// tests/fuzz/fuzz_listing.cc -- list queries and pages, decoded; what is accepted means its bytes.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>

#include "base/check.hh"
#include "base/listing.hh"

namespace {

template <class Read, class Write>
void check_round_trip(std::span<const std::byte> bytes, Read read, Write write) {
  obj::ByteReader in(bytes);
  const auto value = read(in);
  if (!in.is_complete()) return;
  obj::ByteWriter out;
  write(value, out);
  OBJ_CHECK(std::ranges::equal(out.bytes(), bytes));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size_bytes) {
  const auto bytes = std::as_bytes(std::span(data, size_bytes));
  check_round_trip(bytes, obj::read_query, obj::write_query);
  check_round_trip(bytes, obj::read_page, obj::write_page);
  return 0;
}
