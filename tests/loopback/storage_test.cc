// SPDX-License-Identifier: Apache-2.0
// tests/loopback/storage_test.cc -- objects that leave memory for disk and come back, as clients
// see it.
//
// Method: a real objd with 16 MiB and a spill_directory, given several times as much; killed,
// started again, its files damaged.
#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/os/unique_fd.hh"
#include "tests/loopback/support/child.hh"
#include "tests/loopback/support/objd_process.hh"
#include "tests/loopback/support/program.hh"
#include "tests/loopback/support/service_manager.hh"
#include "tests/loopback/support/wait_until.hh"
#include "tests/temp_dir.hh"

namespace obj::storage_test {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;
constexpr int32_t kPatienceMs = 20'000;

// Of a record, `at` bytes behind its begin.
void flip_bit(const std::string& url, uint64_t at) {
  const std::string scheme = "file://";
  const std::string key = "?offset=";
  const size_t end = url.find(key);
  ASSERT_TRUE(url.starts_with(scheme) && end != std::string::npos) << url;
  const std::string path = url.substr(scheme.size(), end - scheme.size());
  const auto offset = static_cast<off_t>(std::stoull(url.substr(end + key.size())) + at);
  const UniqueFd file(::open(path.c_str(), O_RDWR | O_CLOEXEC));
  char byte = 0;
  ASSERT_EQ(::pread(file.get(), &byte, 1, offset), 1) << path;
  byte = static_cast<char>(byte ^ 1);
  ASSERT_EQ(::pwrite(file.get(), &byte, 1, offset), 1) << path;
  ASSERT_EQ(::fsync(file.get()), 0);
}

size_t events_in(const std::string& log, const std::string& event) {
  const std::string text = " event=" + event + " ";
  size_t count = 0;
  for (size_t at = log.find(text); at != log.npos; at = log.find(text, at + 1)) count++;
  return count;
}

class OnDisk : public testing::Test {
 protected:
  static std::vector<std::string> flags(const TempDir& directory) {
    return {"--spill-directory", directory.path()};
  }
  static obj_id numbered(uint64_t number) { return id_of("object " + std::to_string(number)); }

  void put_all(uint64_t count, size_t size) {
    for (uint64_t number = 0; number < count; number++) {
      ASSERT_THAT(put(client_, numbered(number), pattern(size, number), {}, kPatienceMs),
                  Gives(OBJ_OK))
          << number;
    }
  }
  void expect_content(const Client& client, uint64_t number, size_t size) {
    obj_view view{};
    ASSERT_THAT(get(client, numbered(number), view, kPatienceMs), Gives(OBJ_OK)) << number;
    EXPECT_TRUE(data_of(view) == pattern(size, number)) << number;
    EXPECT_THAT(obj_release(client.get(), &view), Gives(OBJ_OK));
  }
  bool is_in_memory(uint64_t number) {
    obj_info info{};
    const obj_id id = numbered(number);
    return obj_stat(client_.get(), &id, &info) == OBJ_OK && info.state == OBJ_STATE_SEALED;
  }
  std::string url_of(const obj_id& id) {
    char text[4096] = "";
    size_t needed_bytes = 0;
    EXPECT_THAT(obj_record_url(client_.get(), &id, text, sizeof text, &needed_bytes),
                Gives(OBJ_OK));
    return text;
  }

  TempDir directory_;
  ObjdProcess objd_{flags(directory_)};
  Client client_ = objd_.open();
};

TEST_F(OnDisk, three_times_the_arena_comes_back_byte_exact_round_robin) {
  constexpr size_t kSize = kMiB;
  put_all(48, kSize);
  for (int round = 0; round < 2; round++) {
    for (uint64_t number = 0; number < 48; number++) expect_content(client_, number, kSize);
  }
  const auto status = status_of(client_, true);
  EXPECT_EQ(status["audit"]["agrees"], true);
  EXPECT_LE(status["storage"]["spilled_objects"], 48);  // none was written twice
  EXPECT_EQ(status["counters"]["out_of_memory"], 0);
}

TEST_F(OnDisk, each_object_is_listed_in_memory_or_in_storage) {
  put_all(48, kMiB);
  for (const size_t capacity : {size_t{1}, size_t{5}, size_t{100}}) {
    std::multiset<std::string> listed;
    for (auto* const list : {obj_list, obj_list_stored}) {
      std::vector<obj_info> infos(capacity);
      uint64_t cursor = 0;
      do {
        size_t count = 0;
        ASSERT_THAT(list(client_.get(), &cursor, infos.data(), capacity, &count), Gives(OBJ_OK));
        for (const obj_info& info : std::span(infos).first(count)) {
          listed.insert({reinterpret_cast<const char*>(info.id.bytes), sizeof info.id.bytes});
          EXPECT_EQ(info.data_bytes, kMiB);
          EXPECT_EQ(info.state == OBJ_STATE_SPILLED, list == obj_list_stored);
        }
      } while (cursor != 0);
    }
    EXPECT_EQ(listed.size(), 48u) << capacity;
    EXPECT_EQ(std::set(listed.begin(), listed.end()).size(), 48u) << capacity;
  }
}

TEST_F(OnDisk, small_objects_of_all_sizes_come_back_byte_exact) {
  constexpr uint64_t kCount = 3000;  // of 24 KiB at most: more than twice the arena
  const auto size = [](uint64_t number) { return static_cast<size_t>(number * 7919 % 24'576); };
  for (uint64_t number = 0; number < kCount; number++) {
    ASSERT_THAT(put(client_, numbered(number), pattern(size(number), number), {}, kPatienceMs),
                Gives(OBJ_OK));
  }
  for (uint64_t i = 0; i < kCount; i++) {
    const uint64_t number = i * 1223 % kCount;
    expect_content(client_, number, size(number));
  }
}

TEST_F(OnDisk, a_multi_get_brings_what_fits_and_refuses_what_does_not) {
  put_all(40, kMiB);
  std::vector<obj_id> ids;
  for (uint64_t number = 0; number < 10; number++) ids.push_back(numbered(number));
  std::vector<obj_view> views(40);
  std::vector<int> statuses(40);
  ASSERT_THAT(
      obj_get_many(client_.get(), ids.data(), 10, kPatienceMs, views.data(), statuses.data()),
      Gives(OBJ_OK));
  for (uint64_t number = 0; number < 10; number++) {
    EXPECT_TRUE(data_of(views[number]) == pattern(kMiB, number));
  }
  EXPECT_THAT(obj_release_many(client_.get(), views.data(), 10), Gives(OBJ_OK));
  for (uint64_t number = 10; number < 40; number++) ids.push_back(numbered(number));
  EXPECT_NE(obj_get_many(client_.get(), ids.data(), 40, kPatienceMs, views.data(), statuses.data()),
            OBJ_OK);
  EXPECT_THAT(obj_last_error(), testing::HasSubstr("ask for fewer at once"));
  EXPECT_THAT(statuses, testing::Contains(OBJ_ETOOLARGE));
  obj_release_many(client_.get(), views.data(), 40);
  expect_content(client_, 0, kMiB);
}

// What is in memory belongs to all of them in part: were it viewed by those who wait for the rest,
// none of them would ever get that.
TEST_F(OnDisk, ten_multi_gets_at_once_end_though_memory_holds_one_and_a_half) {
  constexpr uint64_t kCalls = 10;
  put_all(10 * kCalls, kMiB);
  std::vector<Child> children;
  for (uint64_t call = 0; call < kCalls; call++) {
    children.emplace_back([&, call](TalkLine& line) {
      const Client own = objd_.open();
      std::vector<obj_id> ids;
      for (uint64_t i = 0; i < 10; i++) ids.push_back(numbered(i * kCalls + call));
      std::vector<obj_view> views(10);
      std::vector<int> statuses(10);
      line.say("ready");
      line.hear();
      const int status =
          obj_get_many(own.get(), ids.data(), 10, kPatienceMs, views.data(), statuses.data());
      for (uint64_t i = 0; i < 10 && status == OBJ_OK; i++) {
        if (data_of(views[i]) != pattern(kMiB, i * kCalls + call)) return 1;
      }
      return -status;
    });
  }
  for (const Child& child : children) EXPECT_EQ(child.line().hear(), "ready");
  for (const Child& child : children) child.line().say("go");
  for (Child& child : children) EXPECT_EQ(child.wait(), 0);
}

TEST_F(OnDisk, a_multi_get_larger_than_the_arena_ends_at_once_wherever_its_objects_are) {
  put_all(20, kMiB);
  std::vector<obj_id> ids;
  for (uint64_t number = 0; number < 20; number++) ids.push_back(numbered(number));
  std::vector<obj_view> views(20);
  std::vector<int> statuses(20);
  EXPECT_THAT(
      obj_get_many(client_.get(), ids.data(), 20, kPatienceMs, views.data(), statuses.data()),
      Gives(OBJ_ETOOLARGE));
  EXPECT_THAT(obj_last_error(), testing::Not(testing::HasSubstr(" 0 bytes")));
  EXPECT_THAT(statuses, testing::Each(testing::AnyOf(OBJ_OK, OBJ_ETOOLARGE)));
  EXPECT_THAT(obj_release_many(client_.get(), views.data(), 20), Gives(OBJ_OK));
}

TEST_F(OnDisk, what_was_acknowledged_is_there_after_a_kill) {
  put_all(40, kMiB);
  for (uint64_t number = 0; number < 40; number += 3) {
    const obj_id id = numbered(number);
    ASSERT_THAT(obj_spill(client_.get(), &id), Gives(OBJ_OK)) << number;
  }
  objd_.kill();
  objd_.restart();
  const Client again = objd_.open();
  for (uint64_t number = 0; number < 40; number += 3) expect_content(again, number, kMiB);
}

TEST_F(OnDisk, a_kill_at_any_time_loses_nothing_that_was_acknowledged) {
  uint64_t number = 0;
  for (int life = 0; life < 5; life++) {
    std::vector<uint64_t> acknowledged;
    for (int i = 0; i < 10; i++, number++) {
      ASSERT_THAT(put(client_, numbered(number), pattern(300'000, number), {}, kPatienceMs),
                  Gives(OBJ_OK));
      const obj_id id = numbered(number);
      if (i % 2 == 0 && obj_spill(client_.get(), &id) == OBJ_OK) acknowledged.push_back(number);
    }
    objd_.kill();
    objd_.restart();
    client_ = objd_.open();
    for (const uint64_t each : acknowledged) expect_content(client_, each, 300'000);
  }
}

TEST_F(OnDisk, a_kill_right_after_a_delete_does_not_bring_the_object_back) {
  for (uint64_t number = 0; number < 3; number++) {
    const obj_id id = numbered(number);
    ASSERT_THAT(put(client_, id, pattern(1000, number)), Gives(OBJ_OK));
    ASSERT_THAT(obj_spill(client_.get(), &id), Gives(OBJ_OK));
    ASSERT_THAT(obj_delete(client_.get(), &id), Gives(OBJ_OK));
    objd_.kill();
    objd_.restart();
    client_ = objd_.open();
    EXPECT_FALSE(contains(client_, id));
  }
}

TEST(OnTwoDisks, what_is_deleted_while_its_directory_is_away_does_not_return_with_it) {
  const TempDir first;
  const TempDir parent;
  const std::string second = parent.path() + "/disk";
  const std::string away = parent.path() + "/away";
  ASSERT_EQ(::mkdir(second.c_str(), 0700), 0);
  const auto spill_two = [&] {
    ObjdProcess objd({"--spill-directory", second});
    const Client client = objd.open();
    for (const obj_id& id : {id_of("deleted"), id_of("other")}) {
      ASSERT_THAT(put(client, id, "bytes"), Gives(OBJ_OK));
      ASSERT_THAT(obj_spill(client.get(), &id), Gives(OBJ_OK));
    }
  };
  spill_two();
  ASSERT_EQ(::rename(second.c_str(), away.c_str()), 0);
  ObjdProcess objd({"--spill-directory", first.path() + "," + second});
  const obj_id id = id_of("deleted");
  ASSERT_THAT(obj_delete(objd.open().get(), &id), Gives(OBJ_OK));
  objd.kill();
  ASSERT_EQ(::rename(away.c_str(), second.c_str()), 0);
  objd.restart();
  const Client client = objd.open();
  EXPECT_FALSE(contains(client, id));
  EXPECT_TRUE(contains(client, id_of("other")));
}

TEST_F(OnDisk, spill_restore_stat_and_delete) {
  const obj_id id = numbered(1);
  ASSERT_THAT(put(client_, id, pattern(kMiB, 1)), Gives(OBJ_OK));
  ASSERT_THAT(obj_spill(client_.get(), &id), Gives(OBJ_OK));
  ASSERT_THAT(obj_spill(client_.get(), &id), Gives(OBJ_OK));  // it is there
  for (uint64_t number = 100; is_in_memory(1); number++) {
    ASSERT_THAT(put(client_, numbered(number), pattern(kMiB, number), {}, kPatienceMs),
                Gives(OBJ_OK));
  }
  obj_info info{};
  ASSERT_THAT(obj_stat(client_.get(), &id, &info), Gives(OBJ_OK));
  EXPECT_EQ(info.state, static_cast<uint32_t>(OBJ_STATE_SPILLED));
  EXPECT_EQ(info.data_bytes, kMiB);
  EXPECT_TRUE(url_of(id).starts_with("file://" + directory_.path() + "/")) << url_of(id);
  EXPECT_TRUE(contains(client_, id));
  EXPECT_THAT(put(client_, id, "again"), Gives(OBJ_EEXISTS));
  ASSERT_THAT(obj_restore(client_.get(), &id, kPatienceMs), Gives(OBJ_OK));
  EXPECT_TRUE(is_in_memory(1));
  ASSERT_THAT(obj_delete(client_.get(), &id), Gives(OBJ_OK));
  EXPECT_THAT(obj_stat(client_.get(), &id, &info), Gives(OBJ_ENOTFOUND));
  EXPECT_EQ(url_of(id), "");
  EXPECT_FALSE(contains(client_, id));
  EXPECT_THAT(obj_restore(client_.get(), &id, kPatienceMs), Gives(OBJ_ENOTFOUND));
  ASSERT_THAT(put(client_, id, pattern(100, 9), {}, kPatienceMs), Gives(OBJ_OK));
}

TEST_F(OnDisk, a_pin_brings_an_object_back_and_keeps_it) {
  put_all(40, kMiB);
  uint64_t cold = 0;
  while (cold < 40 && is_in_memory(cold)) cold++;
  ASSERT_LT(cold, 40u);
  const obj_id id = numbered(cold);
  EXPECT_THAT(obj_unpin(client_.get(), &id, "owner"), Gives(OBJ_ENOTOWNER));
  ASSERT_THAT(obj_pin(client_.get(), &id, "owner"), Gives(OBJ_OK));
  for (uint64_t number = 100; number < 140; number++) {
    ASSERT_THAT(put(client_, numbered(number), pattern(kMiB, number), {}, kPatienceMs),
                Gives(OBJ_OK));
  }
  EXPECT_TRUE(is_in_memory(cold));
  expect_content(client_, cold, kMiB);
  ASSERT_THAT(obj_unpin(client_.get(), &id, "owner"), Gives(OBJ_OK));
  obj_info info{};
  ASSERT_THAT(obj_stat(client_.get(), &id, &info), Gives(OBJ_OK));
  EXPECT_EQ(info.owner_pins, 0u);
}

TEST_F(OnDisk, a_pin_waits_for_room_while_all_memory_is_held) {
  constexpr uint64_t kReserveBytes = kMiB;  // for what comes back, whoever holds the rest
  const obj_id id = numbered(1);
  ASSERT_THAT(put(client_, id, pattern(2 * kReserveBytes, 1)), Gives(OBJ_OK));
  const obj_id hog = id_of("hog");
  obj_buffer buffer{};
  ASSERT_THAT(obj_create(client_.get(), &hog, 16 * kMiB, 0, kPatienceMs, &buffer), Gives(OBJ_OK));
  ASSERT_FALSE(is_in_memory(1));
  Child pinner([&](TalkLine&) {
    const Client own = objd_.open();
    return -obj_pin(own.get(), &id, "owner");
  });
  ASSERT_TRUE(wait_until([&] { return status_of(client_)["counters"]["restores"] == 1; }));
  EXPECT_FALSE(is_in_memory(1));
  ASSERT_THAT(obj_abort(client_.get(), &buffer), Gives(OBJ_OK));
  EXPECT_EQ(pinner.wait(), 0);
  obj_info info{};
  ASSERT_THAT(obj_stat(client_.get(), &id, &info), Gives(OBJ_OK));
  EXPECT_EQ(info.state, static_cast<uint32_t>(OBJ_STATE_SEALED));
  EXPECT_EQ(info.owner_pins, 1u);
}

TEST_F(OnDisk, many_are_spilled_and_restored_at_once) {
  constexpr size_t kCount = 10;
  std::vector<obj_id> ids;
  for (uint64_t number = 0; number < kCount; number++) ids.push_back(numbered(number));
  const obj_id missing = id_of("missing");
  const auto run_all = [&](auto start) {
    std::vector<obj_request*> requests(kCount + 1, nullptr);
    for (size_t i = 0; i < kCount; i++) EXPECT_THAT(start(&ids[i], &requests[i]), Gives(OBJ_OK));
    EXPECT_THAT(start(&missing, &requests[kCount]), Gives(OBJ_OK));
    std::vector<int> statuses(kCount + 1, 77);
    EXPECT_THAT(
        obj_wait_all(client_.get(), requests.data(), requests.size(), kPatienceMs, statuses.data()),
        Gives(OBJ_ENOTFOUND));
    EXPECT_EQ(statuses.back(), OBJ_ENOTFOUND);
    EXPECT_EQ(std::ranges::count(statuses, int{OBJ_OK}), std::ptrdiff_t{kCount});
  };
  put_all(kCount, kMiB);
  run_all([&](const obj_id* id, obj_request** request) {
    return obj_spill_async(client_.get(), id, request);
  });
  EXPECT_GE(status_of(client_)["storage"]["objects"], kCount);
  for (uint64_t number = 100; is_in_memory(0) || is_in_memory(kCount - 1); number++) {
    ASSERT_THAT(put(client_, numbered(number), pattern(kMiB, number), {}, kPatienceMs),
                Gives(OBJ_OK));
  }
  run_all([&](const obj_id* id, obj_request** request) {
    return obj_restore_async(client_.get(), id, kPatienceMs, request);
  });
  EXPECT_GE(status_of(client_)["storage"]["restored_objects"], 2);
  for (uint64_t number = 0; number < kCount; number++) expect_content(client_, number, kMiB);
}

TEST_F(OnDisk, ids_deleted_and_put_again_while_they_are_spilled) {
  const obj_id id = numbered(1);
  for (uint64_t version = 0; version < 30; version++) {
    ASSERT_THAT(put(client_, id, pattern(kMiB, version), {}, kPatienceMs), Gives(OBJ_OK));
    for (uint64_t other = 0; other < 3; other++) {
      ASSERT_THAT(
          put(client_, numbered(1000 + version * 3 + other), pattern(kMiB, other), {}, kPatienceMs),
          Gives(OBJ_OK));
    }
    obj_view view{};
    ASSERT_THAT(get(client_, id, view, kPatienceMs), Gives(OBJ_OK));
    EXPECT_TRUE(data_of(view) == pattern(kMiB, version));
    obj_release(client_.get(), &view);
    ASSERT_THAT(obj_delete(client_.get(), &id), Gives(OBJ_OK));
  }
  EXPECT_EQ(status_of(client_, true)["audit"]["agrees"], true);
}

TEST_F(OnDisk, a_flipped_bit_is_an_error_of_its_own) {
  const obj_id id = numbered(1);
  ASSERT_THAT(put(client_, id, pattern(kMiB, 1)), Gives(OBJ_OK));
  ASSERT_THAT(obj_spill(client_.get(), &id), Gives(OBJ_OK));
  for (uint64_t number = 100; is_in_memory(1); number++) {
    ASSERT_THAT(put(client_, numbered(number), pattern(kMiB, number), {}, kPatienceMs),
                Gives(OBJ_OK));
  }
  flip_bit(url_of(id), kMiB / 2);
  obj_view view{};
  EXPECT_THAT(get(client_, id, view, kPatienceMs), Gives(OBJ_EDAMAGED));
  EXPECT_NE(std::string(obj_last_error()).find("file://"), std::string::npos);
  EXPECT_THAT(obj_restore(client_.get(), &id, kPatienceMs), Gives(OBJ_EDAMAGED));
  EXPECT_EQ(events_in(objd_.output(), "restore_failed"), 1U) << "both found the same";
  expect_content(client_, 100, kMiB);
}

TEST_F(OnDisk, two_daemons_on_one_directory_are_one_too_many) {
  std::vector<std::string> argv = objd_.argv();
  for (size_t i = 0; i < argv.size(); i++) {
    if (argv[i] == "--socket") argv[i + 1] += "2";
  }
  const ProgramEnd second = run_program(argv);
  EXPECT_EQ(second.exit_code, 1);
  EXPECT_NE(second.output.find("spill_directory"), std::string::npos) << second.output;
  put_all(30, kMiB);
  expect_content(client_, 0, kMiB);
}

TEST(Compression, what_gets_smaller_and_what_does_not_comes_back) {
  for (const char* const codec : {"lz4", "zstd"}) {
    TempDir directory;
    ObjdProcess objd({"--spill-directory", directory.path(), "--spill-compression", codec});
    const Client client = objd.open();
    const auto content = [](uint64_t number) {
      return number % 2 == 0 ? std::string(kMiB, static_cast<char>(number)) : pattern(kMiB, number);
    };
    for (uint64_t number = 0; number < 40; number++) {
      ASSERT_THAT(put(client, id_of(std::to_string(number)), content(number), {}, kPatienceMs),
                  Gives(OBJ_OK));
    }
    for (uint64_t number = 0; number < 40; number++) {
      obj_view view{};
      ASSERT_THAT(get(client, id_of(std::to_string(number)), view, kPatienceMs), Gives(OBJ_OK));
      EXPECT_TRUE(data_of(view) == content(number)) << codec << " " << number;
      obj_release(client.get(), &view);
    }
  }
}

TEST(DrainToDisk, a_planned_restart_loses_nothing) {
  TempDir directory;
  ObjdProcess objd({"--spill-directory", directory.path(), "--drain-to-disk", "true"});
  {
    const Client client = objd.open();
    for (uint64_t number = 0; number < 10; number++) {
      ASSERT_THAT(put(client, id_of(std::to_string(number)), pattern(kMiB + number, number)),
                  Gives(OBJ_OK));
    }
  }
  EXPECT_EQ(objd.terminate(), 0);
  objd.restart();
  const Client client = objd.open();
  for (uint64_t number = 0; number < 10; number++) {
    obj_view view{};
    ASSERT_THAT(get(client, id_of(std::to_string(number)), view, kPatienceMs), Gives(OBJ_OK));
    EXPECT_TRUE(data_of(view) == pattern(kMiB + number, number));
    obj_release(client.get(), &view);
  }
}

TEST(DrainToDisk, writes_what_clients_hold_to_the_end) {
  TempDir directory;
  ObjdProcess objd({"--spill-directory", directory.path(), "--drain-to-disk", "true"});
  const Client client = objd.open();
  const obj_id viewed = id_of("viewed");
  const obj_id pinned = id_of("pinned");
  obj_view view{};
  ASSERT_THAT(put(client, viewed, "viewed bytes"), Gives(OBJ_OK));
  ASSERT_THAT(put(client, pinned, "pinned bytes"), Gives(OBJ_OK));
  ASSERT_THAT(get(client, viewed, view), Gives(OBJ_OK));
  ASSERT_THAT(obj_pin(client.get(), &pinned, "owner"), Gives(OBJ_OK));
  EXPECT_EQ(objd.terminate(), 0);
  EXPECT_EQ(data_of(view), "viewed bytes");
  objd.restart();
  const Client next = objd.open();
  for (const auto& [id, bytes] : {std::pair{viewed, "viewed bytes"}, {pinned, "pinned bytes"}}) {
    obj_view again{};
    ASSERT_THAT(get(next, id, again, kPatienceMs), Gives(OBJ_OK));
    EXPECT_EQ(data_of(again), bytes);
    obj_release(next.get(), &again);
  }
}

// A directory that takes nothing any more makes the drain last for 90 s.
TEST(DrainToDisk, keeps_no_client_waiting_and_is_cut_short_by_a_second_signal) {
  const TempDir folder;
  const std::string directory = folder.file("spill");
  std::filesystem::create_directory(directory);
  const ServiceManager manager;
  ObjdProcess objd({"--spill-directory", directory, "--drain-to-disk", "true"},
                   {manager.variable()});
  const Client client = objd.open();
  ASSERT_THAT(put(client, id_of("object"), "bytes"), Gives(OBJ_OK));
  std::filesystem::remove_all(directory);
  std::ofstream(directory) << "not a directory any more";

  ::kill(objd.pid(), SIGTERM);
  obj_view view{};
  EXPECT_THAT(get(client, id_of("never"), view, OBJ_FOREVER), Gives(OBJ_EDISCONNECTED));
  obj_client* late = nullptr;
  EXPECT_THAT(obj_open(objd.socket().c_str(), nullptr, &late), Gives(OBJ_EDISCONNECTED));
  EXPECT_TRUE(manager.hears("STOPPING=1"));
  EXPECT_TRUE(manager.hears("EXTEND_TIMEOUT_USEC="));
  EXPECT_FALSE(objd.has_ended()) << "the case is not met";
  EXPECT_TRUE(wait_until([&] {
    return objd.output().find("drain_stuck objects=1") != std::string::npos;
  })) << objd.output();
  EXPECT_TRUE(wait_until([&] {
    ::kill(objd.pid(), SIGTERM);
    return objd.has_ended();
  }));
  EXPECT_EQ(objd.terminate(), 3) << "it has lost a kept object";
}

TEST(CleanStop, tells_of_what_only_memory_holds) {
  TempDir directory;
  ObjdProcess objd({"--spill-directory", directory.path(), "--drain-to-disk", "false"});
  const auto stop_with = [&](const std::vector<const char*>& put_ids, const char* spilled) {
    {
      const Client client = objd.open();
      for (const char* const id : put_ids) {
        EXPECT_THAT(put(client, id_of(id), "bytes"), Gives(OBJ_OK));
      }
      const obj_id id = id_of(spilled);
      EXPECT_THAT(obj_spill(client.get(), &id), Gives(OBJ_OK));
    }
    EXPECT_EQ(objd.terminate(), 0);
    return objd.output();
  };
  EXPECT_EQ(events_in(stop_with({"a"}, "a"), "kept_objects_lost"), 0U);
  objd.restart();
  const std::string log = stop_with({"b", "c", "d"}, "c");
  EXPECT_EQ(events_in(log, "kept_objects_lost"), 1U);
  EXPECT_NE(log.find("event=kept_objects_lost objects=2 "), std::string::npos) << log;
}

TEST(NoStorage, spill_says_so) {
  ObjdProcess objd;
  const Client client = objd.open();
  const obj_id id = id_of("a");
  ASSERT_THAT(put(client, id, "a"), Gives(OBJ_OK));
  EXPECT_THAT(obj_spill(client.get(), &id), Gives(OBJ_EUNAVAILABLE));
  EXPECT_NE(std::string(obj_last_error()).find("spill_directory"), std::string::npos);
}

}  // namespace
}  // namespace obj::storage_test
