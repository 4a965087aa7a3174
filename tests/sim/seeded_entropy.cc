// SPDX-License-Identifier: Apache-2.0
#include "tests/sim/seeded_entropy.hh"

#include <sys/random.h>

#include <cstddef>
#include <random>
#include <span>

namespace obj::sim {
namespace {

std::mt19937_64& entropy() {
  static std::mt19937_64 generator;
  return generator;
}

}  // namespace

void seed_entropy(uint64_t seed) { entropy().seed(seed); }

}  // namespace obj::sim

ssize_t getrandom(void* buffer, size_t length, unsigned int /*flags*/) {
  for (std::byte& each : std::span(static_cast<std::byte*>(buffer), length))
    each = static_cast<std::byte>(obj::sim::entropy()());
  return static_cast<ssize_t>(length);
}
