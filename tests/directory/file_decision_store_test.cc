// SPDX-License-Identifier: Apache-2.0
// A directory never takes decisions that it cannot reach for none. Real files, in folders that the
// tests move away and back.
#include "directory/host/file_decision_store.hh"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <optional>
#include <string>
#include <vector>

#include "base/loop/reactor.hh"
#include "base/loop/worker_pool.hh"
#include "directory/server/decisions.hh"
#include "directory/server/members.hh"
#include "directory/server/writes/removals.hh"
#include "tests/temp_dir.hh"

namespace obj::file_decision_store_test {

namespace fs = std::filesystem;
using testing::HasSubstr;

class DecisionFile : public testing::Test {
 protected:
  void SetUp() override {
    fs::create_directory(a_);
    fs::create_directory(b_);
  }
  void restart(const std::vector<std::string>& folders) {
    std::vector<std::string> places;
    for (const std::string& folder : folders) places.push_back(folder + "/objd.decisions");
    store_.emplace(places, 41 + 2 * starts_++, *workers_);
  }
  // Returns when the commit is durable or the epoch has changed.
  void decide(uint64_t key) {
    const directory::Epoch epoch = store_->lease()->epoch;
    store_->commit(
        epoch, key,
        {{directory::DecisionTable::kRemovals, directory::decision_key(key), {std::byte{1}}}});
    while (store_->committed() < key && store_->lease()->epoch == epoch) {
      ASSERT_EQ(store_->error(), "");
      reactor_.run_before(store_->next_deadline_ns());
      store_->step(1);  // the time stands still, so a slow disk causes no timeout
    }
  }
  void expect_decisions(size_t count) {
    store_->step(store_->lease() ? 1 : store_->next_deadline_ns());
    ASSERT_TRUE(store_->lease()) << store_->error();
    EXPECT_EQ(store_->load().size(), count);
  }

  TempDir root_;
  const std::string a_ = root_.path() + "/a";
  const std::string b_ = root_.path() + "/b";
  const std::string away_ = root_.path() + "/away";
  Reactor reactor_ = Reactor::create().value();
  std::unique_ptr<WorkerPool> workers_ = WorkerPool::create(0).value();
  const Result<void> is_polled_ = reactor_.add(*workers_);
  uint64_t starts_ = 0;
  std::optional<FileDecisionStore> store_;
};

TEST_F(DecisionFile, of_release_0_2_keeps_its_members_and_what_they_owe) {
  const char* const folder = std::getenv("RELEASE_0_2");
  ASSERT_NE(folder, nullptr) << "RELEASE_0_2 names tests/directory/release_0_2";
  fs::copy_file(fs::path(folder) / "objdir.decisions", a_ + "/objd.decisions");
  restart({a_});
  directory::Decisions decisions(*store_);
  while (!decisions.advance(1)) {
    ASSERT_EQ(store_->error(), "");
    reactor_.run_before(store_->next_deadline_ns());
  }
  const auto members = decisions.load<directory::MemberRecord>(directory::DecisionTable::kMembers);
  EXPECT_EQ(members.size(), 2U);
  for (const auto& member : members) EXPECT_EQ(member.is_absent, member.node == 2);
  directory::Removals removals(decisions, 1);
  removals.on_epoch();
  ASSERT_EQ(removals.owed_count(), 1U);
  EXPECT_EQ(removals.owed().at(2).begin()->second.tombstone,
            directory::Tombstone::of_put(object_id_from_name("held"), 1798578412671553538));
}

TEST_F(DecisionFile, of_release_0_4_keeps_its_lost_members_and_their_log) {
  const char* const folder = std::getenv("RELEASE_0_4");
  ASSERT_NE(folder, nullptr) << "RELEASE_0_4 names tests/directory/release_0_4";
  fs::copy_file(fs::path(folder) / "objdir.decisions", a_ + "/objd.decisions");
  restart({a_});
  directory::Decisions decisions(*store_);
  while (!decisions.advance(1)) {
    ASSERT_EQ(store_->error(), "");
    reactor_.run_before(store_->next_deadline_ns());
  }
  const auto members = decisions.load<directory::MemberRecord>(directory::DecisionTable::kMembers);
  EXPECT_EQ(members.size(), 4U);
  for (const auto& member : members) {
    const directory::MemberRecord wanted{.node = member.node,
                                         .is_absent = member.node > 2,
                                         .is_lost = member.node > 2,
                                         .is_written_off = member.node == 4,
                                         .owes_log = member.node == 3,
                                         .unused = member.unused,
                                         .log_cursor = member.log_cursor};
    EXPECT_EQ(member, wanted) << "node " << member.node;
  }
  directory::Removals removals(decisions, 1);
  removals.on_epoch();
  EXPECT_EQ(removals.owed_count(), 1U);
  EXPECT_EQ(removals.owed().begin()->second.begin()->first.first, object_id_from_name("second"));
}

TEST_F(DecisionFile, gives_no_lease_until_its_folder_is_back) {
  restart({a_});
  decide(1);
  fs::rename(a_, away_);
  restart({a_});
  EXPECT_FALSE(store_->lease());
  EXPECT_THAT(store_->error(), HasSubstr(a_));
  fs::rename(away_, a_);
  expect_decisions(1);
  EXPECT_EQ(store_->lease()->epoch, (directory::Epoch{41, 2}));
}

TEST_F(DecisionFile, moves_to_its_first_place_once) {
  restart({a_});
  decide(1);
  store_.reset();
  fs::copy_file(a_ + "/objd.decisions", away_);
  std::ofstream(b_ + "/objd.decisions.moving") << "what a crash has left";
  restart({b_, a_});
  expect_decisions(1);
  EXPECT_EQ(store_->lease()->epoch, (directory::Epoch{41, 2}));
  EXPECT_TRUE(fs::is_empty(a_));

  decide(2);
  // As if a crash had undone the removal.
  fs::last_write_time(away_, fs::last_write_time(away_) - std::chrono::seconds(1));
  fs::rename(away_, a_ + "/objd.decisions");
  restart({b_, a_});
  expect_decisions(2);
}

TEST_F(DecisionFile, does_not_begin_anew_while_a_link_names_one_that_is_away) {
  const std::string state = root_.path();
  restart({a_});
  decide(1);
  fs::create_symlink(a_ + "/objd.decisions", b_ + "/objd.decisions");
  fs::rename(a_, away_);
  fs::create_directory(a_);  // a mount point without its disk
  restart({state, b_, a_});
  EXPECT_FALSE(store_->lease());
  EXPECT_THAT(store_->error(), HasSubstr(a_));
  fs::rename(away_, a_);
  expect_decisions(1);
  EXPECT_TRUE(fs::is_empty(a_) && fs::is_empty(b_));
}

TEST_F(DecisionFile, begins_anew_when_a_lost_folder_is_no_longer_named) {
  fs::create_symlink(away_ + "/objd.decisions", b_ + "/objd.decisions");
  restart({a_, b_});
  expect_decisions(0);
  decide(1);
}

TEST_F(DecisionFile, begins_another_epoch_when_a_disk_with_decisions_is_mounted_late) {
  restart({a_});
  decide(1);
  fs::rename(a_, away_);
  fs::create_directory(a_);
  restart({a_});
  expect_decisions(0);
  fs::remove_all(a_);
  fs::rename(away_, a_);
  decide(2);
  EXPECT_EQ(store_->committed(), 0U);
  expect_decisions(2);
}

TEST_F(DecisionFile, keeps_its_decisions_under_a_new_identity) {
  restart({a_});
  decide(1);
  store_->change_identity();
  EXPECT_FALSE(store_->lease());
  expect_decisions(1);
  const uint64_t identity = store_->lease()->epoch.store;
  EXPECT_NE(identity, 41U);
  decide(2);
  restart({a_});
  expect_decisions(2);
  EXPECT_EQ(store_->lease()->epoch.store, identity);
}

TEST_F(DecisionFile, is_not_shared_with_another_directory) {
  restart({a_});
  const FileDecisionStore second({a_ + "/objd.decisions"}, 1, *workers_);
  EXPECT_FALSE(second.lease());
  EXPECT_THAT(second.error(), HasSubstr("state_directory"));
}

}  // namespace obj::file_decision_store_test
