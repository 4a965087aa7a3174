// SPDX-License-Identifier: Apache-2.0
// tests/fuzz/fuzz_journal.cc -- the journal's file. The input is tried as a file, as what follows
// the header, and as the body of a frame with the right checksum.
#include <cstddef>
#include <cstdint>
#include <span>

#include "base/byte_codec.hh"
#include "base/check.hh"
#include "spill/checksum.hh"
#include "spill/journal/journal_file.hh"

namespace {

using namespace obj;

void try_file(std::span<const std::byte> file) {
  const auto contents = decode_journal(file);
  if (!contents) return;
  OBJ_CHECK(contents->damaged_bytes + contents->torn_bytes <= file.size());
  const auto again = decode_journal(encode_journal(contents->state));
  OBJ_CHECK(again && again->state == contents->state);
  OBJ_CHECK(again->damaged_bytes + again->torn_bytes == 0);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size_bytes) {
  const auto input = std::as_bytes(std::span(data, size_bytes));
  try_file(input);
  const auto header = encode_journal({});
  try_file(ByteWriter().raw(header).raw(input).bytes());

  const auto empty_frame = encode_journal_frame({}, header.size());
  ByteWriter file;
  file.raw(header).raw(std::span(empty_frame).first(4)).u32(static_cast<uint32_t>(size_bytes));
  try_file(file.u64(spill_checksum(input, header.size())).raw(input).bytes());
  return 0;
}
