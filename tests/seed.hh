// SPDX-License-Identifier: Apache-2.0
// tests/seed.hh -- the seed of a randomised test: printed, and given back with OBJ_SEED=N.
#pragma once

#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <random>
#include <string_view>

namespace obj {

// A fixed seed, so that a test gives the same result each time. OBJ_SEED names another, or with
// "random" asks for a fresh one, which then holds for the whole process. Printed each time, so that
// a failed run can be repeated.
inline uint64_t test_seed() {
  const char* const given = std::getenv("OBJ_SEED");
  uint64_t seed = 2'718'281'828;
  if (given != nullptr) {
    static const uint64_t fresh = std::random_device{}();
    seed = std::string_view(given) == "random" ? fresh : std::strtoull(given, nullptr, 0);
  }
  std::printf("OBJ_SEED=%llu\n", static_cast<unsigned long long>(seed));
  return seed;
}

}  // namespace obj
