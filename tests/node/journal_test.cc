// SPDX-License-Identifier: Apache-2.0
// The journal keeps confirmed changes across restarts, torn writes and damage, and reports a file
// that it cannot use without changing it.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "base/clock.hh"
#include "base/loop/reactor.hh"
#include "base/loop/worker_pool.hh"
#include "node/journal/state_places.hh"
#include "spill/journal/durable_journal.hh"
#include "spill/journal/journal_file.hh"
#include "tests/temp_dir.hh"

namespace obj::journal_test {
namespace {

using testing::HasSubstr;
using Values = std::map<ObjectId, std::string>;

constexpr uint64_t kSecondNs = 1'000'000'000;

ObjectId key(int number) { return object_id_from_name(std::to_string(number)); }

std::vector<std::byte> bytes_of(const std::string& text) {
  const auto bytes = std::as_bytes(std::span(text));
  return {bytes.begin(), bytes.end()};
}

std::string content_of(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  return {std::istreambuf_iterator<char>(file), {}};
}

class RunningJournal {
 public:
  explicit RunningJournal(const std::string& path, uint64_t lock_timeout_ns = 0)
      : journal_(path, timers_, *workers_, lock_timeout_ns) {
    EXPECT_TRUE(reactor_.add(*workers_).has_value());
  }
  DurableJournal* operator->() { return &journal_; }

  void put(int number, const std::string& value) {
    journal_.put(JournalTable::kScopes, key(number), bytes_of(value));
  }
  // The error's message; empty after a success.
  std::string sync() {
    std::optional<std::string> answer;
    journal_.sync([&](const Result<void>& result, const std::string& why) {
      EXPECT_EQ(result.has_value(), why.empty());
      answer = why;
    });
    EXPECT_FALSE(answer.has_value());
    while (!answer) {
      reactor_.run_before(timers_.next_ns());
      timers_.run(1);  // the time stands still, so a slow disk causes no timeout
    }
    return *answer;
  }
  Values load() {
    Values values;
    for (const auto& [id, value] : journal_.load(JournalTable::kScopes)) {
      values[id].assign(reinterpret_cast<const char*>(value.data()), value.size());
    }
    return values;
  }

 private:
  Reactor reactor_ = Reactor::create().value();
  std::unique_ptr<WorkerPool> workers_ = WorkerPool::create(0).value();
  TimerQueue timers_;
  DurableJournal journal_;
};

class JournalOnDisk : public testing::Test {
 protected:
  TempDir folder_;
  const std::string path_ = folder_.path() + "/objd.journal";
};

TEST_F(JournalOnDisk, creates_no_file_before_the_first_change) {
  EXPECT_EQ(RunningJournal(path_).sync(), "");
  EXPECT_TRUE(std::filesystem::is_empty(folder_.path()));
}

TEST_F(JournalOnDisk, has_written_what_it_confirms_and_writes_the_rest_when_it_ends) {
  {
    RunningJournal journal(path_);
    journal.put(1, "one");
    journal.put(2, "two");
    journal->put(JournalTable::kMembers, key(1), {});
    ASSERT_EQ(journal.sync(), "");
    journal.put(1, "first");
    journal->erase(JournalTable::kScopes, key(2));
    ASSERT_EQ(journal.sync(), "");
    std::filesystem::copy_file(path_, path_ + ".crashed");
    journal.put(3, "three");
  }
  EXPECT_EQ(RunningJournal(path_ + ".crashed").load(), (Values{{key(1), "first"}}));
  RunningJournal journal(path_);
  EXPECT_EQ(journal.load(), (Values{{key(1), "first"}, {key(3), "three"}}));
  EXPECT_EQ(journal->load(JournalTable::kMembers).size(), 1U);
}

TEST_F(JournalOnDisk, stays_small_and_keeps_unknown_tables) {
  {
    JournalFile file(path_);
    ASSERT_TRUE(file.write({{{200, key(1)}, bytes_of("later")}}).has_value());
    const JournalChange change{{0, key(1)}, bytes_of(std::string(4096, 'x'))};
    for (int i = 0; i < 20; i++) ASSERT_TRUE(file.write(std::vector(20, change)).has_value());
  }
  EXPECT_LT(std::filesystem::file_size(path_), 300'000U);
  JournalFile file(path_);
  ASSERT_TRUE(file.load().has_value());
  EXPECT_EQ(file.state().size(), 2U);
}

TEST_F(JournalOnDisk, appends_behind_a_torn_tail) {
  {
    RunningJournal journal(path_);
    for (const int number : {1, 2}) {
      journal.put(number, "old");
      ASSERT_EQ(journal.sync(), "");
    }
  }
  std::filesystem::resize_file(path_, std::filesystem::file_size(path_) - 1);
  RunningJournal(path_).put(3, "new");
  EXPECT_EQ(RunningJournal(path_).load(), (Values{{key(1), "old"}, {key(3), "new"}}));
}

TEST_F(JournalOnDisk, keeps_the_changes_until_its_folder_exists) {
  const std::string late = folder_.path() + "/late";
  RunningJournal(path_).put(1, "earlier");
  {
    RunningJournal journal(late + "/objd.journal");
    journal.put(2, "waited");
    EXPECT_THAT(journal.sync(), HasSubstr("No such file or directory; set state_directory"));
    std::filesystem::create_directory(folder_.path() + "/disk");
    std::filesystem::rename(path_, folder_.path() + "/disk/objd.journal");
    std::filesystem::rename(folder_.path() + "/disk", late);
    journal.put(3, "last");
    EXPECT_EQ(journal.sync(), "");
  }
  EXPECT_EQ(RunningJournal(late + "/objd.journal").load().size(), 3U);
}

TEST_F(JournalOnDisk, writes_a_removed_file_again) {
  {
    RunningJournal journal(path_);
    journal.put(1, "one");
    ASSERT_EQ(journal.sync(), "");
    std::filesystem::remove(path_);
    journal.put(2, "two");
  }
  EXPECT_EQ(RunningJournal(path_).load().size(), 2U);
}

TEST_F(JournalOnDisk, leaves_a_file_of_another_kind_or_version_unchanged) {
  for (const std::string content : {"somebody's notes", "OBJJOURN\2.......frames"}) {
    std::ofstream(path_) << content;
    {
      RunningJournal journal(path_);
      journal.put(1, "one");
      EXPECT_THAT(journal.sync(), HasSubstr("move it away"));
    }
    EXPECT_EQ(content_of(path_), content);
  }
}

TEST_F(JournalOnDisk, belongs_to_one_daemon) {
  RunningJournal first(path_);
  first.put(1, "one");
  ASSERT_EQ(first.sync(), "");
  RunningJournal second(path_);
  EXPECT_THAT(second->why_refused(), HasSubstr("give each objd its own state_directory"));
  EXPECT_TRUE(second.load().empty());
  second.put(2, "two");
  EXPECT_THAT(second.sync(), HasSubstr("another objd uses it"));
}

TEST_F(JournalOnDisk, waits_for_the_daemon_that_is_ending) {
  std::optional<JournalFile> ending(path_);
  const JournalKey scope{static_cast<uint8_t>(JournalTable::kScopes), key(1)};
  ASSERT_TRUE(ending->write({{scope, bytes_of("one")}}).has_value());
  const std::jthread ends([&] {
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
    ending.reset();
  });
  RunningJournal next(path_, 60 * kSecondNs);
  EXPECT_EQ(next->why_refused(), "");
  EXPECT_EQ(next.load(), (Values{{key(1), "one"}}));
}

TEST(JournalFormat, loses_only_the_frame_that_is_damaged_or_cut_off) {
  std::vector<std::byte> file = encode_journal({});
  std::vector<size_t> ends{file.size()};
  for (int number = 0; number < 3; number++) {
    const JournalChange change{{0, key(number)}, bytes_of("value")};
    const auto frame = encode_journal_frame({&change, 1}, file.size());
    file.insert(file.end(), frame.begin(), frame.end());
    ends.push_back(file.size());
  }
  for (size_t frame = 0; frame < 3; frame++) {
    for (size_t at = ends[frame]; at < ends[frame + 1]; at++) {
      EXPECT_EQ(decode_journal(std::span(file).first(at))->state.size(), frame);
      std::vector<std::byte> damaged = file;
      damaged[at] ^= std::byte{4};
      const auto contents = decode_journal(damaged);
      EXPECT_EQ(contents->state.size(), 2U);
      EXPECT_FALSE(contents->state.contains({0, key(static_cast<int>(frame))}));
      EXPECT_EQ(contents->damaged_bytes > 0, frame < 2);
    }
  }
}

TEST(StatePlaces, begin_with_the_state_directory_and_name_no_file_twice) {
  const TempDir root;
  NodeConfig config;
  config.socket_path = root.file("a.sock");
  config.cluster.node_id = 42;
  config.state_directory = root.path();
  config.spill.directories = {{"s3://bucket", true}, {"/nfs", true}, {root.file("."), false}};
  EXPECT_THAT(state_places(config, {"/former/objd"}, kJournalEnding),
              testing::ElementsAre(root.file("objd.journal"), "/former/objd.journal",
                                   "/nfs/0000002a.journal"));
  std::ofstream{root.file("a.sock.decisions")} << "";
  EXPECT_EQ(state_places(config, {}, kDecisionsEnding).back(), root.file("a.sock.decisions"));
}

}  // namespace
}  // namespace obj::journal_test
