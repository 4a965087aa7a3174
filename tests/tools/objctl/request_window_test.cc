// SPDX-License-Identifier: Apache-2.0
// Goal: many calls are in flight at once, but not too many; each failure is told, and no call is
// waited for for ever.
// Method: a libobj that completes requests only when they are waited for, or never.
#include "tools/objctl/io/request_window.hh"

#include <gtest/gtest.h>

#include "tests/tools/objctl/fake_libobj.hh"

namespace objctl {
namespace {

using fake_libobj::store;

constexpr uint64_t kMiB = uint64_t{1} << 20;

class RequestWindowTest : public testing::Test {
 protected:
  void SetUp() override { fake_libobj::reset(); }

  Outcome<int> run(size_t count, uint64_t bytes) {
    std::vector<SizedObject> objects;
    for (size_t i = 0; i < count; i++) objects.push_back({object_named(std::to_string(i)), bytes});
    OBJ_TRY(const Session session, Session::open({}, Session::Access::kWrite));
    calls_.start = [&](const obj_id* id, obj_request** request) {
      return obj_spill_async(session.get(), id, request);
    };
    return RequestWindow(session, objects, calls_, {}).run();
  }

  ManyCalls calls_{.verb = "spill",
                   .start = nullptr,
                   .patience = std::nullopt,
                   .may_be_gone = false,
                   .shown = Progress::Shown::kNever};
};

TEST_F(RequestWindowTest, holds_as_many_as_a_session_takes) {
  EXPECT_EQ(run(RequestWindow::kRequestsMax + 10, 0).value(), kExitOk);
  EXPECT_EQ(store().requests_most, RequestWindow::kRequestsMax);
  EXPECT_EQ(store().spilled.size(), RequestWindow::kRequestsMax + 10);
}

TEST_F(RequestWindowTest, holds_no_more_bytes_than_objd_spills_at_once) {
  EXPECT_EQ(run(20, 64 * kMiB).value(), kExitOk);
  EXPECT_EQ(store().requests_most, 4u);
  EXPECT_EQ(store().spilled.size(), 20u);
}

TEST_F(RequestWindowTest, takes_an_object_that_is_larger_than_that_alone) {
  EXPECT_EQ(run(3, 1000 * kMiB).value(), kExitOk);
  EXPECT_EQ(store().requests_most, 1u);
  EXPECT_EQ(store().spilled.size(), 3u);
}

TEST_F(RequestWindowTest, ends_when_objd_does) {
  store().fail_next["obj_spill"] = OBJ_EDISCONNECTED;
  testing::internal::CaptureStderr();
  EXPECT_EQ(run(1, 1).value(), kExitNoDaemon);
  EXPECT_EQ(testing::internal::GetCapturedStderr(),
            "objctl: spill name:0: planned failure of obj_spill\n");
}

TEST_F(RequestWindowTest, gives_up_an_objd_that_does_not_answer) {
  store().is_silent = true;
  calls_.patience = std::chrono::milliseconds(1);
  const Outcome<int> ran = run(1, 1);
  ASSERT_FALSE(ran.has_value());
  EXPECT_EQ(ran.error().status, OBJ_ETIMEOUT);
}

}  // namespace
}  // namespace objctl
