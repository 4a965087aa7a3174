// SPDX-License-Identifier: Apache-2.0
// tests/loopback/fallback_test.cc -- creates that memory has no room for, as clients see them.
//
// Method: a real objd with 16 MiB, all of it viewed, and a fallback file of 8 MiB.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <unistd.h>

#include <array>
#include <cstring>
#include <random>
#include <string>
#include <vector>

#include "store/ledger.hh"
#include "tests/loopback/support/child.hh"
#include "tests/loopback/support/objd_process.hh"
#include "tests/loopback/support/program.hh"
#include "tests/loopback/support/wait_until.hh"
#include "tests/seed.hh"
#include "tests/temp_dir.hh"

namespace obj::fallback_test {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;
constexpr int32_t kPatienceMs = 20'000;

class Fallback : public testing::Test {
 protected:
  explicit Fallback(const std::string& grace_s = "0", std::vector<std::string> more = {})
      : objd_(flags(directory_, grace_s, std::move(more))) {
    // With storage, a part of it is kept for restores.
    const uint64_t capacity_bytes = status_of(client_)["arena"]["capacity_bytes"];
    for (uint64_t number = 0; number < capacity_bytes / kMiB; number++) {
      EXPECT_THAT(put(client_, numbered(number), pattern(kMiB, number)), Gives(OBJ_OK));
      views_.emplace_back();
      EXPECT_THAT(get(holder_, numbered(number), views_.back()), Gives(OBJ_OK));
    }
  }

  static std::vector<std::string> flags(const TempDir& directory, const std::string& grace_s,
                                        std::vector<std::string> more) {
    for (const std::string& flag :
         {std::string("--fallback-directory"), directory.path(), std::string("--fallback-capacity"),
          std::string("8M"), std::string("--oom-grace-period-s"), grace_s}) {
      more.push_back(flag);
    }
    return more;
  }
  static obj_id numbered(uint64_t number) { return id_of("object " + std::to_string(number)); }

  static bool is_mapped(const void* start) {
    const auto page = reinterpret_cast<uintptr_t>(start) & ~uintptr_t{4095};
    unsigned char is_present;
    return ::mincore(reinterpret_cast<void*>(page), 1, &is_present) == 0;
  }
  Holding in_file() {
    const auto held = status_of(holder_)["ledger"]["fallback"];
    return {held["objects"], held["bytes"]};
  }
  void expect_content(const Client& client, uint64_t number, size_t size) {
    obj_view view{};
    ASSERT_THAT(get(client, numbered(number), view, kPatienceMs), Gives(OBJ_OK)) << number;
    EXPECT_TRUE(data_of(view) == pattern(size, number)) << number;
    EXPECT_THAT(obj_release(client.get(), &view), Gives(OBJ_OK));
  }
  void release_all() {
    EXPECT_THAT(obj_release_many(holder_.get(), views_.data(), views_.size()), Gives(OBJ_OK));
  }

  TempDir directory_;
  ObjdProcess objd_;
  Client client_ = objd_.open();
  Client holder_ = objd_.open();
  std::vector<obj_view> views_;
};

class FallbackAfterASecond : public Fallback {
 protected:
  FallbackAfterASecond() : Fallback("1") {}
};

TEST_F(FallbackAfterASecond, a_create_succeeds_there_after_the_grace_period_and_not_before) {
  EXPECT_THAT(put(client_, numbered(100), "x", {}, 100), Gives(OBJ_ENOMEM));
  const uint64_t start_ns = monotonic_ns();
  EXPECT_THAT(put(client_, numbered(100), pattern(kMiB, 100), "metadata", kPatienceMs),
              Gives(OBJ_OK));
  EXPECT_GE(ms_since(start_ns), 999);
  EXPECT_EQ(in_file(), (Holding{1, kMiB + 4096}));
  EXPECT_EQ(status_of(client_, true)["audit"]["agrees"], true);
}

TEST_F(Fallback, another_process_reads_the_same_bytes_and_keeps_no_memory_of_them) {
  Child reader([this](TalkLine& line) {
    const Client client = objd_.open();
    obj_view view{};
    line.hear();
    if (get(client, numbered(100), view, kPatienceMs) != OBJ_OK) return 1;
    if (data_of(view) != pattern(3 * kMiB + 5, 100) || metadata_of(view) != "metadata") return 2;
    obj_view copy = view;
    if (obj_release(client.get(), &view) != OBJ_OK || view.data != nullptr) return 3;
    if (is_mapped(copy.data)) return 4;
    return obj_release(client.get(), &copy) == OBJ_EINVAL ? 0 : 5;
  });
  ASSERT_THAT(put(client_, numbered(100), pattern(3 * kMiB + 5, 100), "metadata", kPatienceMs),
              Gives(OBJ_OK));
  reader.line().say("go");
  EXPECT_EQ(reader.wait(), 0);
}

TEST_F(Fallback, a_buffer_there_is_memory_until_it_is_sealed) {
  obj_buffer buffer{};
  const obj_id id = numbered(100);
  ASSERT_THAT(obj_create(client_.get(), &id, kMiB, 3, kPatienceMs, &buffer), Gives(OBJ_OK));
  pattern(kMiB, 100).copy(static_cast<char*>(buffer.data), kMiB);
  std::string("abc").copy(static_cast<char*>(buffer.metadata), 3);
  obj_buffer copy = buffer;
  ASSERT_THAT(obj_seal(client_.get(), &buffer), Gives(OBJ_OK));
  EXPECT_FALSE(is_mapped(copy.data));
  EXPECT_THAT(obj_seal(client_.get(), &copy), Gives(OBJ_ENOTFOUND));
  expect_content(holder_, 100, kMiB);
}

TEST_F(Fallback, asynchronous_calls_and_many_at_once_work_as_in_the_arena) {
  const std::string data = pattern(kMiB, 100);
  const std::string none;
  const std::array<obj_id, 3> ids{numbered(100), numbered(3), numbered(101)};
  std::array<obj_request*, 2> requests{};
  obj_buffer buffer{};
  ASSERT_THAT(obj_put_async(client_.get(), &ids[0], data.data(), data.size(), nullptr, 0,
                            kPatienceMs, &requests[0]),
              Gives(OBJ_OK));
  ASSERT_THAT(obj_create_async(client_.get(), &ids[2], 5, 0, kPatienceMs, &buffer, &requests[1]),
              Gives(OBJ_OK));
  ASSERT_THAT(obj_wait_all(client_.get(), requests.data(), 2, kPatienceMs, nullptr), Gives(OBJ_OK));
  std::string("hello").copy(static_cast<char*>(buffer.data), 5);
  ASSERT_THAT(obj_seal_async(client_.get(), &buffer, &requests[0]), Gives(OBJ_OK));
  ASSERT_THAT(obj_wait_all(client_.get(), requests.data(), 1, kPatienceMs, nullptr), Gives(OBJ_OK));

  std::array<obj_view, 3> views{};
  std::array<int, 3> statuses{};
  ASSERT_THAT(obj_get_many(holder_.get(), ids.data(), 3, 0, views.data(), statuses.data()),
              Gives(OBJ_OK));
  EXPECT_TRUE(data_of(views[0]) == data);
  EXPECT_TRUE(data_of(views[1]) == pattern(kMiB, 3));
  EXPECT_EQ(data_of(views[2]), "hello");
  EXPECT_THAT(obj_release_many(holder_.get(), views.data(), 3), Gives(OBJ_OK));

  obj_view view{};
  ASSERT_THAT(obj_get_async(holder_.get(), ids.data(), kPatienceMs, &view, requests.data()),
              Gives(OBJ_OK));
  ASSERT_THAT(obj_wait_all(holder_.get(), requests.data(), 1, kPatienceMs, nullptr), Gives(OBJ_OK));
  EXPECT_TRUE(data_of(view) == data);
  EXPECT_THAT(obj_release(holder_.get(), &view), Gives(OBJ_OK));
}

TEST_F(Fallback, a_read_only_client_reads_and_a_forked_child_does_while_its_parent_holds_the_view) {
  ASSERT_THAT(put(client_, numbered(100), pattern(kMiB, 100), {}, kPatienceMs), Gives(OBJ_OK));
  obj_open_options options = OBJ_OPEN_OPTIONS_INIT;
  options.flags = OBJ_READ_ONLY;
  const Client reader = objd_.open(options);
  obj_view view{};
  ASSERT_THAT(get(reader, numbered(100), view), Gives(OBJ_OK));
  Child child([&](TalkLine&) {
    if (data_of(view) != pattern(kMiB, 100)) return 1;
    if (obj_release(reader.get(), &view) != OBJ_EFORKED) return 2;
    obj_close(reader.get());
    return is_mapped(view.data) ? 3 : 0;
  });
  EXPECT_EQ(child.wait(), 0);
  EXPECT_TRUE(data_of(view) == pattern(kMiB, 100));
  EXPECT_THAT(obj_release(reader.get(), &view), Gives(OBJ_OK));
}

TEST_F(Fallback, room_of_another_object_begins_with_zeros_also_after_its_creator_was_killed) {
  for (int round = 0; round < 3; round++) {
    Child creator([this](TalkLine& line) {
      const Client client = objd_.open();
      obj_buffer buffer{};
      const obj_id id = numbered(100);
      if (obj_create(client.get(), &id, 8 * kMiB, 0, kPatienceMs, &buffer) != OBJ_OK) return 1;
      const std::string_view bytes(static_cast<const char*>(buffer.data), 8 * kMiB);
      if (bytes.find_first_not_of('\0') != bytes.npos) return 2;
      std::memset(buffer.data, 'x', 8 * kMiB);
      line.say("filled");
      line.hear();
      return 0;
    });
    ASSERT_EQ(creator.line().hear(), "filled") << creator.wait();
    creator.kill();
    ASSERT_TRUE(wait_until([&] { return in_file().objects == 0; }));
  }
  EXPECT_EQ(status_of(client_, true)["audit"]["agrees"], true);
}

TEST_F(Fallback, when_it_is_full_too_the_failure_names_it_and_who_holds_what) {
  std::vector<obj_buffer> buffers(2);
  for (uint64_t number = 100; number < 102; number++) {
    const obj_id id = numbered(number);
    ASSERT_THAT(obj_create(client_.get(), &id, 4 * kMiB, 0, kPatienceMs, &buffers[number - 100]),
                Gives(OBJ_OK));
  }
  EXPECT_EQ(put(client_, numbered(102), "x", {}, 200), OBJ_ENOMEM);
  const std::string message = obj_last_error();
  EXPECT_THAT(message, testing::HasSubstr("8 MiB of 8 MiB in use in the fallback file"));
  EXPECT_THAT(message, testing::HasSubstr("16 MiB in 16 viewed by pid"));
  EXPECT_THAT(message, testing::HasSubstr("8 MiB in 2 unsealed by pid"));
}

TEST_F(Fallback, objects_move_into_the_arena_when_it_has_room_and_nobody_reads_them) {
  for (uint64_t number = 100; number < 107; number++) {
    ASSERT_THAT(put(client_, numbered(number), pattern(kMiB, number), {}, kPatienceMs),
                Gives(OBJ_OK));
  }
  obj_view viewed{};
  ASSERT_THAT(get(client_, numbered(103), viewed), Gives(OBJ_OK));
  for (uint64_t number = 0; number < views_.size(); number++) {
    const obj_id id = numbered(number);
    ASSERT_THAT(obj_delete(client_.get(), &id), Gives(OBJ_OK));
  }
  release_all();
  ASSERT_TRUE(wait_until([&] { return in_file().objects == 1; }));
  EXPECT_TRUE(data_of(viewed) == pattern(kMiB, 103));
  EXPECT_THAT(obj_release(client_.get(), &viewed), Gives(OBJ_OK));
  ASSERT_TRUE(wait_until([&] { return in_file().objects == 0; }));
  for (uint64_t number = 100; number < 107; number++) {
    expect_content(holder_, number, kMiB);
  }
  EXPECT_TRUE(is_at_rest(client_, 7));
}

// ---- with storage -------------------------------------------------------------------------------

// There before objd is started, and until it has ended.
struct SpillPlace {
  TempDir spill_directory_;
};

class FallbackBesideStorage : private SpillPlace, public Fallback {
 protected:
  FallbackBesideStorage() : Fallback("0", {"--spill-directory", spill_directory_.path()}) {}
};

TEST_F(FallbackBesideStorage, more_than_memory_and_file_hold_is_put_while_all_memory_is_viewed) {
  for (uint64_t number = 100; number < 124; number++) {
    ASSERT_THAT(put(client_, numbered(number), pattern(kMiB, number), {}, kPatienceMs),
                Gives(OBJ_OK))
        << number;
  }
  EXPECT_GT(status_of(client_)["storage"]["spilled_objects"], 0);
  release_all();
  for (uint64_t number = 100; number < 124; number++) expect_content(holder_, number, kMiB);
  for (uint64_t number = 0; number < views_.size(); number++) expect_content(client_, number, kMiB);
  EXPECT_EQ(status_of(client_, true)["audit"]["agrees"], true);
}

TEST_F(FallbackBesideStorage, any_mix_of_sizes_stays_byte_exact_while_objects_come_move_and_go) {
  std::mt19937_64 random(test_seed());
  std::vector<size_t> sizes(64);  // 0: not there
  for (int step = 0; step < 1500; step++) {
    const uint64_t number = random() % sizes.size();
    const obj_id id = numbered(1000 + number);
    if (sizes[number] > 0) {
      expect_content(step % 2 == 0 ? client_ : holder_, 1000 + number, sizes[number]);
      ASSERT_THAT(obj_delete(client_.get(), &id), Gives(OBJ_OK));
      sizes[number] = 0;
    } else {
      const size_t size = 1 + random() % (random() % 8 == 0 ? 200'000 : 9000);
      ASSERT_THAT(put(client_, id, pattern(size, 1000 + number), {}, kPatienceMs), Gives(OBJ_OK));
      sizes[number] = size;
    }
    // A place in the arena comes and goes.
    if (step % 100 == 50) {
      const obj_id held = numbered(0);
      ASSERT_THAT(obj_release(holder_.get(), views_.data()), Gives(OBJ_OK));
      ASSERT_THAT(obj_delete(client_.get(), &held), Gives(OBJ_OK));
    }
    if (step % 100 == 99) {
      ASSERT_THAT(put(client_, numbered(0), pattern(kMiB / 2, 0), {}, kPatienceMs), Gives(OBJ_OK));
      ASSERT_THAT(get(holder_, numbered(0), views_[0]), Gives(OBJ_OK));
    }
  }
  EXPECT_EQ(status_of(client_, true)["audit"]["agrees"], true);
}

// ---- at the start -------------------------------------------------------------------------------

TEST(FallbackDirectory, that_cannot_be_used_is_refused_with_cause_and_mend) {
  const TempDir directory;
  const auto start = [&](const std::string& path, const std::string& capacity) {
    const ProgramEnd end =
        run_program({objd_path(), "--socket", directory.file("objd.sock"), "--object-store-memory",
                     "16M", "--huge-pages", "off", "--objects-max", "4096", "--fallback-directory",
                     path, "--fallback-capacity", capacity});
    EXPECT_GT(end.exit_code, 0);
    return end.output;
  };
  EXPECT_THAT(start(directory.file("missing"), "8M"), testing::HasSubstr("create it"));
  EXPECT_THAT(start("/dev/null", "8M"), testing::HasSubstr("it is a file"));
  EXPECT_THAT(start("/sys", "8M"), testing::HasSubstr("fallback_directory /sys: objd may not"));
  EXPECT_THAT(start(directory.path(), "1000T"),
              testing::HasSubstr("set a smaller fallback_capacity"));
}

}  // namespace
}  // namespace obj::fallback_test
