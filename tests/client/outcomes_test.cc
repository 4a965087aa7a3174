// SPDX-License-Identifier: Apache-2.0
// tests/client/outcomes_test.cc -- which failed calls may have taken effect, against a fake daemon
// that says so, says nothing, freezes or dies.
#include <gtest/gtest.h>
#include <obj/obj.h>

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tests/client/support/fake_daemon.hh"
#include "tests/client/support/open_client.hh"

namespace obj::test::outcomes_test {
namespace {

using session::Effect;
using session::Outcome;

// The daemon fails a request as the first two bytes of its id say.
obj_id failing(Outcome outcome, Effect effect) {
  return {{static_cast<uint8_t>(outcome), static_cast<uint8_t>(effect)}};
}

class Outcomes : public testing::Test {
 protected:
  ClientHandle open_failing() {
    daemon_.answer = [](const session::Request& request) {
      session::Completion completion{};
      completion.tag = request.tag;
      completion.outcome = Outcome{request.id[0]};
      completion.effect = Effect{request.id[1]};
      return std::optional(completion);
    };
    return open_client(daemon_.path());
  }

  FakeDaemon daemon_;
  const obj_id unknown_ = failing(Outcome::kUnavailable, Effect::kUnknown);
  const obj_id refused_ = failing(Outcome::kUnavailable, Effect::kNone);
};

TEST_F(Outcomes, one_status_has_both_and_the_next_failure_has_its_own) {
  const ClientHandle client = open_failing();
  EXPECT_EQ(put(client, unknown_, "x"), OBJ_EUNAVAILABLE);
  EXPECT_EQ(obj_outcome_unknown(), 1);
  EXPECT_EQ(put(client, refused_, "x"), OBJ_EUNAVAILABLE);
  EXPECT_EQ(obj_outcome_unknown(), 0);
  EXPECT_EQ(obj_delete(client.get(), &unknown_), OBJ_EUNAVAILABLE);
  EXPECT_EQ(obj_outcome_unknown(), 1);
  EXPECT_EQ(obj_delete(client.get(), nullptr), OBJ_EINVAL);
  EXPECT_EQ(obj_outcome_unknown(), 0);
}

TEST_F(Outcomes, a_get_changes_nothing) {
  const ClientHandle client = open_failing();
  obj_view view{};
  EXPECT_EQ(obj_get(client.get(), &unknown_, 0, &view), OBJ_EUNAVAILABLE);
  EXPECT_EQ(obj_outcome_unknown(), 0);
}

TEST_F(Outcomes, each_entry_of_a_batch_has_its_own) {
  const ClientHandle client = open_failing();
  const std::array ids{refused_, unknown_, refused_};
  std::array<int, 3> statuses{};
  const auto entries_unknown = [] {
    return std::array{obj_entry_outcome_unknown(0), obj_entry_outcome_unknown(1),
                      obj_entry_outcome_unknown(2)};
  };
  EXPECT_EQ(obj_delete_many(client.get(), ids.data(), 3, statuses.data()), OBJ_EUNAVAILABLE);
  EXPECT_EQ(obj_outcome_unknown(), 1);
  EXPECT_EQ(entries_unknown(), (std::array{0, 1, 0}));

  const std::array<obj_put_entry, 3> entries{{{&unknown_, nullptr, 0, nullptr, 0, nullptr},
                                              {&refused_, nullptr, 0, nullptr, 0, nullptr},
                                              {&unknown_, nullptr, 0, nullptr, 0, nullptr}}};
  obj_request* request = nullptr;
  ASSERT_EQ(obj_put_many_async(client.get(), entries.data(), 3, 0, statuses.data(), &request), 0);
  EXPECT_EQ(obj_wait_all(client.get(), &request, 1, OBJ_FOREVER, nullptr), OBJ_EUNAVAILABLE);
  EXPECT_EQ(entries_unknown(), (std::array{1, 0, 1}));
}

TEST_F(Outcomes, a_wait_for_all_tells_of_a_request_behind_the_first_failure) {
  const ClientHandle client = open_failing();
  std::array<obj_request*, 2> requests{};
  ASSERT_EQ(obj_delete_async(client.get(), &refused_, requests.data()), OBJ_OK);
  ASSERT_EQ(obj_delete_async(client.get(), &unknown_, &requests[1]), OBJ_OK);
  EXPECT_EQ(obj_wait_all(client.get(), requests.data(), 2, OBJ_FOREVER, nullptr), OBJ_EUNAVAILABLE);
  EXPECT_EQ(obj_outcome_unknown(), 1);
}

TEST_F(Outcomes, silence_leaves_unknown_what_was_sent_and_changes_something) {
  const ClientHandle client = open_impatient(daemon_.path(), 30);
  daemon_.freeze();
  EXPECT_EQ(put(client, refused_, "x"), OBJ_ETIMEOUT);
  EXPECT_EQ(obj_outcome_unknown(), 1);
  obj_view view{};
  EXPECT_EQ(obj_get(client.get(), &refused_, 0, &view), OBJ_ETIMEOUT);
  EXPECT_EQ(obj_outcome_unknown(), 0);
  EXPECT_EQ(obj_scope_end(client.get(), "job"), OBJ_ETIMEOUT);
  EXPECT_EQ(obj_outcome_unknown(), 1);

  const std::vector<obj_id> ids(session::kRequestsDefault + 1, refused_);
  std::vector<int> statuses(ids.size());
  EXPECT_EQ(obj_delete_many(client.get(), ids.data(), ids.size(), statuses.data()), OBJ_ETIMEOUT);
  EXPECT_EQ(obj_entry_outcome_unknown(0), 1);
  EXPECT_EQ(obj_entry_outcome_unknown(ids.size() - 1), 0);
  daemon_.die();
}

TEST_F(Outcomes, a_death_leaves_a_seal_unknown_but_not_a_put_without_room) {
  const ClientHandle client = open_client(daemon_.path());
  obj_buffer buffer{};
  ASSERT_EQ(obj_create(client.get(), &unknown_, 1, 0, 0, &buffer), OBJ_OK);
  daemon_.freeze();
  const std::string large(2 * size_t{session::kStagingBlockBytes}, 'x');
  obj_request* seal = nullptr;
  obj_request* waiting = nullptr;
  ASSERT_EQ(obj_seal_async(client.get(), &buffer, &seal), OBJ_OK);
  ASSERT_EQ(obj_put_async(client.get(), &refused_, large.data(), large.size(), nullptr, 0,
                          OBJ_FOREVER, &waiting),
            OBJ_OK);
  daemon_.die();
  EXPECT_EQ(obj_wait_all(client.get(), &seal, 1, OBJ_FOREVER, nullptr), OBJ_EDISCONNECTED);
  EXPECT_EQ(obj_outcome_unknown(), 1);
  EXPECT_EQ(obj_wait_all(client.get(), &waiting, 1, OBJ_FOREVER, nullptr), OBJ_EDISCONNECTED);
  EXPECT_EQ(obj_outcome_unknown(), 0);
}

}  // namespace
}  // namespace obj::test::outcomes_test
