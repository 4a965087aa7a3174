// SPDX-License-Identifier: Apache-2.0
// tests/fuzz/fuzz_peer_wire.cc -- any bytes as messages between nodes. A message that is accepted
// can be written, and then reads the same.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>

#include "base/check.hh"
#include "node/base/peer_wire.hh"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size_bytes) {
  using obj::peer_wire::encode;
  using obj::peer_wire::Message;
  // Writing adds the fields that the input lacks, and a struct has at most 64 KiB.
  if (size_bytes > 4096) return 0;
  const auto messages = obj::decode_batch<Message>(std::as_bytes(std::span(data, size_bytes)));
  if (!messages) return 0;
  for (const Message& message : *messages) {
    const obj::ByteWriter written = encode(message);
    const auto again = obj::decode_batch<Message>(written.bytes());
    OBJ_CHECK(again && std::ranges::equal(encode(again->at(0)).bytes(), written.bytes()));
  }
  return 0;
}
