// SPDX-License-Identifier: Apache-2.0
// fabric/direct/holder_guess.hh -- guesses the holder of an object from the last reads. Pure.
#pragma once

#include <array>
#include <cstdint>

namespace obj::direct {

class HolderGuess {
 public:
  // 0: that read would not have gained by a guess.
  void note(uint32_t node) { recent_ = {node, recent_[0], recent_[1], recent_[2]}; }

  // The node of the last read, while at least three of the last four were from there; else 0.
  [[nodiscard]] uint32_t node() const {
    const auto [last, second, third, fourth] = recent_;
    const bool is_usual =
        second == last ? third == last || fourth == last : third == last && fourth == last;
    return is_usual ? last : 0;
  }

 private:
  std::array<uint32_t, 4> recent_{};  // the latest first
};

}  // namespace obj::direct
