// SPDX-License-Identifier: Apache-2.0
// tests/fault/hostile_file_test.cc -- a client that cuts the fallback file short.
//
// Goal: whoever may write to the file can spoil what lies there, as it can in the arena, and no
// more: objd, its clients and new sessions live on, and what is lost is gone and not other bytes.
// Method: a real objd, whose arena is full of viewed objects.
#include <gtest/gtest.h>
#include <unistd.h>

#include <vector>

#include "tests/fault/honest_witness.hh"

namespace obj::hostile_file_test {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;
constexpr uint64_t kPlaces = 16;
constexpr int32_t kPatience = 20'000;

// There before objd is started, and until it has ended.
struct Directories {
  TempDir fallback_;
  TempDir spill_;
};

class HostileFile : private Directories, public HonestWitness {
 protected:
  HostileFile()
      : HonestWitness({"--fallback-directory", fallback_.path(), "--fallback-capacity", "8M",
                       "--oom-grace-period-s", "0", "--spill-directory", spill_.path(),
                       "--object-spilling-threshold", "1"}) {}

  void SetUp() override {
    HonestWitness::SetUp();
    for (uint64_t number = 0; number < kPlaces; number++) {
      ASSERT_THAT(put(honest_, numbered(number), pattern(kMiB, number)), Gives(OBJ_OK));
      views_.emplace_back();
      ASSERT_THAT(get(honest_, numbered(number), views_.back()), Gives(OBJ_OK));
    }
    // Storage may take the first two for those who wait, but has no reason to take the last.
    for (const uint64_t number : {100u, 101u, 102u}) put_in_file(number);
  }
  void TearDown() override {
    EXPECT_THAT(obj_release_many(honest_.get(), views_.data(), views_.size()), Gives(OBJ_OK));
    HonestWitness::TearDown();
  }

  static obj_id numbered(uint64_t number) { return id_of("object " + std::to_string(number)); }
  void put_in_file(uint64_t number) {
    ASSERT_THAT(put(honest_, numbered(number), pattern(kMiB, number), {}, kPatience),
                Gives(OBJ_OK));
  }
  void cut_file() {
    const RawClient hostile(objd_.socket());
    ASSERT_EQ(::ftruncate(hostile.fd(session::kFdFallback), 0), 0);
  }
  uint64_t objects_in_file() { return status_of(honest_)["ledger"]["fallback"]["objects"]; }

  std::vector<obj_view> views_;
};

TEST_F(HostileFile, cut_short_kills_nobody_who_reads_or_writes_an_object_there) {
  const obj_id id = numbered(103);
  obj_view view{};
  obj_buffer buffer{};
  ASSERT_THAT(get(honest_, numbered(100), view), Gives(OBJ_OK));
  ASSERT_THAT(obj_create(honest_.get(), &id, kMiB, 0, kPatience, &buffer), Gives(OBJ_OK));
  cut_file();
  EXPECT_TRUE(data_of(view) == pattern(kMiB, 100));
  EXPECT_THAT(obj_release(honest_.get(), &view), Gives(OBJ_OK));
  pattern(kMiB, 103).copy(static_cast<char*>(buffer.data), kMiB);
  EXPECT_THAT(obj_seal(honest_.get(), &buffer), Gives(OBJ_OK));

  ASSERT_THAT(get(honest_, id, view), Gives(OBJ_OK));
  EXPECT_TRUE(data_of(view) == pattern(kMiB, 103));
  EXPECT_THAT(obj_release(honest_.get(), &view), Gives(OBJ_OK));
}

TEST_F(HostileFile, cut_short_refuses_nobody_and_what_is_lost_is_not_found) {
  cut_file();
  const Client newcomer = objd_.open();
  obj_view view{};
  EXPECT_THAT(get(newcomer, numbered(102), view), Gives(OBJ_ENOTFOUND));
  EXPECT_EQ(view.data, nullptr);
}

TEST_F(HostileFile, cut_short_costs_objd_what_only_the_file_had_and_not_its_life) {
  const obj_id stored = numbered(100);
  const obj_id lost = numbered(102);
  ASSERT_THAT(obj_spill(honest_.get(), &stored), Gives(OBJ_OK));
  cut_file();
  EXPECT_THAT(obj_spill(honest_.get(), &lost), Gives(OBJ_ENOTFOUND));
  EXPECT_TRUE(wait_until([this] { return objects_in_file() == 0; }));
  EXPECT_FALSE(contains(honest_, lost));
  // Its room is as good as new.
  put_in_file(104);
  const obj_id id = numbered(104);
  EXPECT_THAT(obj_spill(honest_.get(), &id), Gives(OBJ_OK));

  EXPECT_THAT(obj_release_many(honest_.get(), views_.data(), views_.size()), Gives(OBJ_OK));
  for (const uint64_t number : {100u, 104u}) {
    obj_view view{};
    ASSERT_THAT(get(honest_, numbered(number), view, kPatience), Gives(OBJ_OK));
    EXPECT_TRUE(data_of(view) == pattern(kMiB, number));
    EXPECT_THAT(obj_release(honest_.get(), &view), Gives(OBJ_OK));
  }
}

TEST_F(HostileFile, cut_short_leaves_nothing_that_waits_for_room_in_the_arena_for_ever) {
  cut_file();
  EXPECT_THAT(obj_release_many(honest_.get(), views_.data(), views_.size()), Gives(OBJ_OK));
  EXPECT_TRUE(wait_until([this] { return objects_in_file() == 0; }));
}

}  // namespace
}  // namespace obj::hostile_file_test
