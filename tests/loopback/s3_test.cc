// SPDX-License-Identifier: Apache-2.0
// tests/loopback/s3_test.cc -- objects that leave memory for a bucket and come back, as clients see
// it.
//
// Method: a real objd with 16 MiB whose only storage is a real S3 server; given three times as
// much, killed, started again, emptied.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "tests/loopback/support/objd_process.hh"
#include "tests/loopback/support/wait_until.hh"
#include "tests/spill/s3/support/s3_server.hh"

namespace obj::s3_test {
namespace {

constexpr size_t kMiB = size_t{1} << 20;
constexpr uint64_t kCount = 48;
constexpr int32_t kPatienceForS3Ms = 120'000;

// Every third is small, and so packed with others.
size_t size_of(uint64_t number) { return number % 3 == 0 ? 50'000 + number : kMiB * 3 / 2; }

// A start lists the bucket before it answers.
Client open(const ObjdProcess& objd) {
  obj_open_options options = OBJ_OPEN_OPTIONS_INIT;
  options.timeout_ms = kPatienceForS3Ms;
  return objd.open(options);
}

void expect_all(const Client& client) {
  for (uint64_t number = 0; number < kCount; number++) {
    obj_view view{};
    ASSERT_THAT(get(client, id_of(std::to_string(number)), view, kPatienceForS3Ms), Gives(OBJ_OK))
        << number;
    EXPECT_TRUE(data_of(view) == pattern(size_of(number), number)) << number;
    EXPECT_THAT(obj_release(client.get(), &view), Gives(OBJ_OK));
  }
}

TEST(InBucket, three_times_the_arena_comes_back_also_after_a_kill_and_leaves_nothing) {
  S3Server server;
  if (!server.is_running()) GTEST_SKIP() << server.greeting();
  ObjdProcess objd({"--spill-directory", server.url("objd")});
  {
    const Client client = open(objd);
    for (uint64_t number = 0; number < kCount; number++) {
      ASSERT_THAT(put(client, id_of(std::to_string(number)), pattern(size_of(number), number), {},
                      kPatienceForS3Ms),
                  Gives(OBJ_OK))
          << number;
    }
    expect_all(client);
    // What is in memory alone would be lost by the kill.
    for (uint64_t number = 0; number < kCount; number++) {
      const obj_id id = id_of(std::to_string(number));
      ASSERT_THAT(obj_spill(client.get(), &id), Gives(OBJ_OK)) << number;
    }
    const auto status = status_of(client, true);
    EXPECT_EQ(status["audit"]["agrees"], true);
    EXPECT_EQ(status["storage"]["directories"][0]["live_records"], kCount);
  }
  objd.kill();
  objd.restart();
  const Client client = open(objd);
  expect_all(client);

  EXPECT_GT(server.keys().size(), 1U);
  for (uint64_t number = 0; number < kCount; number++) {
    const obj_id id = id_of(std::to_string(number));
    ASSERT_THAT(obj_delete(client.get(), &id), Gives(OBJ_OK)) << number;
  }
  EXPECT_TRUE(wait_until([&] { return server.keys().size() == 1; }, kPatienceForS3Ms))
      << "the lock: " << testing::PrintToString(server.keys());
  EXPECT_EQ(objd.terminate(), 0);
  EXPECT_TRUE(server.keys().empty()) << testing::PrintToString(server.keys());
}

TEST(InBucket, a_disk_is_used_first_and_the_bucket_takes_what_it_cannot) {
  S3Server server;
  if (!server.is_running()) GTEST_SKIP() << server.greeting();
  TempDir directory;
  // A file system that counts as full from its first byte on takes nothing.
  for (const char* const threshold : {"0.99", "0.000001"}) {
    ObjdProcess objd({"--spill-directory", directory.path() + "," + server.url("second"),
                      "--local-fs-capacity-threshold", threshold});
    const Client client = open(objd);
    const obj_id id = id_of(threshold);
    ASSERT_THAT(put(client, id, pattern(kMiB, 1)), Gives(OBJ_OK));
    ASSERT_THAT(obj_spill(client.get(), &id), Gives(OBJ_OK));
    const auto stores = status_of(client, true)["storage"]["directories"];
    const bool is_on_disk = std::string(threshold) == "0.99";
    EXPECT_EQ(stores[0]["records_written"], is_on_disk ? 1 : 0) << stores;
    EXPECT_EQ(stores[1]["records_written"], is_on_disk ? 0 : 1) << stores;
  }
}

// Objd does not wait for it, since it has a disk, and finds its objects when it is back.
TEST(InBucket, a_server_that_is_silent_at_the_start_is_taken_in_when_it_answers) {
  S3Server server;
  if (!server.is_running()) GTEST_SKIP() << server.greeting();
  TempDir directory;
  ObjdProcess objd({"--spill-directory", directory.path() + "," + server.url("late"),
                    "--local-fs-capacity-threshold", "0.000001"});
  const obj_id id = id_of("in the bucket alone");
  {
    const Client client = open(objd);
    ASSERT_THAT(put(client, id, pattern(kMiB, 1)), Gives(OBJ_OK));
    ASSERT_THAT(obj_spill(client.get(), &id), Gives(OBJ_OK));
  }
  objd.kill();
  server.stop();
  objd.restart();
  const Client client = open(objd);
  obj_view view{};
  EXPECT_THAT(get(client, id, view, 0), Gives(OBJ_ENOTFOUND));
  const auto bucket = [&] { return status_of(client)["storage"]["directories"][1]; };
  EXPECT_EQ(bucket()["working"], false) << bucket();
  server.go_on();
  ASSERT_THAT(get(client, id, view, kPatienceForS3Ms), Gives(OBJ_OK));
  EXPECT_TRUE(data_of(view) == pattern(kMiB, 1));
  EXPECT_THAT(obj_release(client.get(), &view), Gives(OBJ_OK));
  EXPECT_EQ(bucket()["working"], true) << bucket();
}

}  // namespace
}  // namespace obj::s3_test
