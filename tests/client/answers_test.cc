// SPDX-License-Identifier: Apache-2.0
// tests/client/answers_test.cc -- failures are told even where this process has no memory: whoever
// tells of one may have others to collect yet, which know a waiter on its stack.
#include "client/calls/answers.hh"

#include <gtest/gtest.h>

#include <cstdlib>
#include <new>
#include <utility>

namespace {

thread_local bool has_memory = true;

}  // namespace

// Not inlined, or GCC takes the pair of new and free() for a mistake.
[[gnu::noinline]] void* operator new(size_t size_bytes) {
  void* const memory = has_memory ? std::malloc(size_bytes) : nullptr;
  if (memory == nullptr) throw std::bad_alloc();
  return memory;
}
[[gnu::noinline]] void operator delete(void* memory) noexcept { std::free(memory); }
[[gnu::noinline]] void operator delete(void* memory, size_t) noexcept { std::free(memory); }

namespace obj::client {
namespace {

using session::Completion;
using session::Outcome;

template <class Call>
Status without_memory(Call&& call) {
  has_memory = false;
  Status status = OBJ_OK;
  try {
    status = call();
  } catch (const std::bad_alloc&) {
  }
  has_memory = true;
  return status;
}

TEST(Answers, are_told_without_memory) {
  for (const auto& [outcome, status] : {std::pair{Outcome::kNotFound, OBJ_ENOTFOUND},
                                        {Outcome::kTimeout, OBJ_ETIMEOUT},
                                        {Outcome::kUnavailable, OBJ_EUNAVAILABLE},
                                        {Outcome::kTooLarge, OBJ_ETOOLARGE},
                                        {Outcome::kDamaged, OBJ_EDAMAGED},
                                        {Outcome::kLost, OBJ_ELOST}}) {
    Operation operation;
    operation.reset(Order{Order::Kind::kGet});
    operation.start(0, Operation::kNone);
    Completion completion{};
    completion.outcome = outcome;
    ASSERT_EQ(operation.on_completion(completion, {1 << 20, 100}), Operation::Next::kFinish);
    EXPECT_EQ(without_memory([&] { return report(operation); }), status);
  }
}

TEST(Answers, that_do_not_come_are_told_without_memory) {
  const Order order{Order::Kind::kGet};
  EXPECT_EQ(without_memory([&] { return report_silence(order); }), OBJ_ETIMEOUT);
}

}  // namespace
}  // namespace obj::client
