// SPDX-License-Identifier: Apache-2.0
// Only two sides with one secret and one idea of the listener's address pass, however bytes arrive.
#include "fabric/ucx/gate/gate_handshake.hh"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>

namespace obj::ucx::gate_handshake_test {
namespace {

using enum GateVerdict;
using Side = GateHandshake::Side;

void feed(GateHandshake& side, std::string_view bytes) {
  while (const size_t size = std::min(bytes.size(), side.missing())) {
    side.take(bytes.substr(0, size));
    bytes.remove_prefix(size);
  }
}

struct Talk {
  GateHandshake dialler{Side::kDialler, "secret", "10.0.0.1:7", {std::byte{1}}};
  GateHandshake listener{Side::kListener, "secret", "10.0.0.1:7", {std::byte{2}}};
  std::string asked{};
  std::string answered{};

  void run(size_t split = 0) {
    for (int turn = 0; turn < 4; turn++) {
      const bool asks = turn % 2 == 0;
      const std::string record = (asks ? dialler : listener).take_output();
      (asks ? asked : answered) += record;
      feed(asks ? listener : dialler, record.substr(0, split));
      feed(asks ? listener : dialler, record.substr(std::min(split, record.size())));
    }
  }
  [[nodiscard]] bool ends_with(GateVerdict verdict) const {
    return dialler.verdict() == verdict && listener.verdict() == verdict;
  }
};

TEST(GateHandshake, passes_when_split_at_any_byte) {
  for (size_t split = 0; split <= GateHandshake::kClaimBytes; split++) {
    Talk talk;
    talk.run(split);
    EXPECT_TRUE(talk.ends_with(kProved)) << split;
  }
}

TEST(GateHandshake, fails_with_another_secret_or_through_a_relay) {
  for (Talk talk : {Talk{{Side::kDialler, "another", "10.0.0.1:7", {}}},
                    Talk{{Side::kDialler, "secret", "10.0.0.1:8", {}}},
                    Talk{{Side::kDialler, "secret", "10.0.0.2:7", {}}}}) {
    talk.run();
    EXPECT_TRUE(talk.ends_with(kOtherSecret));
  }
}

TEST(GateHandshake, passes_if_each_side_accepts_what_the_other_proves) {
  const auto verdict = [](const Secrets& dials, const Secrets& listens) {
    Talk talk{{Side::kDialler, dials, "10.0.0.1:7", {}},
              {Side::kListener, listens, "10.0.0.1:7", {}}};
    talk.run();
    return talk.dialler.verdict();
  };
  EXPECT_EQ(verdict(Secrets("old", "new"), Secrets("new", "old")), kProved);
  EXPECT_EQ(verdict("old", Secrets("new", "old")), kOtherSecret);
  EXPECT_EQ(verdict(Secrets("old", "new"), "new"), kOtherSecret);
  EXPECT_EQ(verdict(Secrets("another", "new"), "new"), kOtherSecret);
}

// Release 0.5 may have no secret, and its listener names no protocol.
TEST(GateHandshake, tells_an_old_release_from_another_secret) {
  Talk dialled{{Side::kDialler, "", "10.0.0.1:7", {}}};
  dialled.run();
  EXPECT_EQ(dialled.listener.verdict(), kOldRelease);
  EXPECT_EQ(dialled.dialler.verdict(), kOtherSecret);
  Talk dialling;
  feed(dialling.dialler, dialled.answered.replace(24, 2, 2, '\0'));
  EXPECT_EQ(dialling.dialler.verdict(), kOldRelease);
}

TEST(GateHandshake, cannot_be_replayed_to_either_side) {
  Talk recorded;
  recorded.run();
  Talk next{{Side::kDialler, "secret", "10.0.0.1:7", {}},
            {Side::kListener, "secret", "10.0.0.1:7", {}}};
  feed(next.listener, recorded.asked);
  feed(next.dialler, recorded.answered);
  EXPECT_TRUE(next.ends_with(kOtherSecret));
}

TEST(GateHandshake, a_dialler_does_not_take_its_own_proof_or_a_welcome_out_of_turn) {
  Talk recorded;
  recorded.run();
  Talk mirrored;
  feed(mirrored.dialler, recorded.answered.substr(0, 48) + recorded.asked.substr(24));
  EXPECT_EQ(mirrored.dialler.verdict(), kOtherSecret);
  Talk hasty;
  feed(hasty.dialler, recorded.answered.substr(40));
  EXPECT_EQ(hasty.dialler.verdict(), kForeign);
}

TEST(GateHandshake, tells_an_objection_also_to_a_dialler_with_the_secret) {
  Talk talk{.listener = {Side::kListener, "secret", "10.0.0.1:7", {}, kOtherNetwork}};
  talk.run();
  EXPECT_TRUE(talk.ends_with(kOtherNetwork));
}

}  // namespace
}  // namespace obj::ucx::gate_handshake_test
