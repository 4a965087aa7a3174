// SPDX-License-Identifier: Apache-2.0
// tests/fuzz/fuzz_lanes.cc -- any bytes from a peer, over TCP and on a lane, between honest frames.
//
// A channel may end its connection, and delivers nothing afterwards.
#include <cstdint>
#include <cstdlib>
#include <span>

#include "tests/fabric/lanes/fake_ends.hh"
#include "tests/fuzz/fuzz_input.hh"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size_bytes) {
  using namespace obj::lanes;
  obj::FuzzInput input(data, size_bytes);
  FakeEnds ends;
  FakeEnd& victim = input.below(2) == 0 ? ends.dialler : ends.listener;
  ends.dialler.channel.want_lane();
  ends.run(input.below(16));
  // The honest end would spend receives that the input has used up.
  ends.other(victim).lane_stalled_until_ns = obj::kForeverNs;
  while (!input.is_empty()) {
    const bool has_ended = !victim.broken_off.empty();
    const size_t delivered = victim.delivered.size();
    const uint32_t action = input.below(5);
    const auto bytes = std::as_bytes(input.take_bytes(input.below(256)));
    if (action == 0) victim.channel.on_control(bytes);
    if (action == 1) victim.channel.on_message(bytes);
    if (action == 2 && victim.queue != nullptr && victim.queue->receives > 0) victim.arrive(bytes);
    if (action == 3 && !has_ended) static_cast<void>(victim.channel.send(bytes));
    if (action == 4) {
      ends.now_ns += bytes.size() * bytes.size() * kMs;
      ends.turn();
    }
    if (has_ended && victim.delivered.size() != delivered) std::abort();
  }
  return 0;
}
