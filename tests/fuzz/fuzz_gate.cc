// SPDX-License-Identifier: Apache-2.0
// tests/fuzz/fuzz_gate.cc -- a stranger's bytes, in pieces of any size, at both sides of the gate's
// handshake. They prove nothing, and the size of the pieces changes neither verdict nor answer.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>
#include <utility>

#include "base/check.hh"
#include "fabric/ucx/gate/gate_handshake.hh"

namespace {

using obj::ucx::GateHandshake;

auto outcome(GateHandshake::Side side, std::string_view bytes, size_t piece) {
  // The nonce depends on the input, so the fuzzer cannot learn a proof from a comparison.
  obj::ucx::Nonce nonce{};
  const size_t hash = std::hash<std::string_view>()(bytes);
  std::memcpy(nonce.data(), &hash, sizeof hash);
  GateHandshake handshake(side, "secret", "10.0.0.1:7461", nonce);
  while (const size_t size = std::min({bytes.size(), handshake.missing(), piece})) {
    handshake.take(bytes.substr(0, size));
    bytes.remove_prefix(size);
  }
  return std::pair(handshake.verdict(), handshake.take_output());
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size_bytes) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size_bytes);
  for (const auto side : {GateHandshake::Side::kDialler, GateHandshake::Side::kListener}) {
    const auto whole = outcome(side, bytes, SIZE_MAX);
    OBJ_CHECK(whole.first != obj::ucx::GateVerdict::kProved);
    OBJ_CHECK(whole == outcome(side, bytes, 1 + (size_bytes % 7)));
  }
  return 0;
}
