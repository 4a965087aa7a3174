// SPDX-License-Identifier: Apache-2.0
// The rendezvous folder, on a real file system.
#include "tools/objrun/rendezvous.hh"

#include <gtest/gtest.h>

#include <chrono>
#include <filesystem>
#include <fstream>

#include "tools/objrun/scratch_folder.hh"

namespace objrun::rendezvous_test {

namespace fs = std::filesystem;

class RendezvousTest : public testing::Test {
 protected:
  const ScratchFolder base_ = ScratchFolder::create(testing::TempDir(), "test").value();
  const Rendezvous folder_ = Rendezvous::open(base_.path()).value();
  const Invitation first_{"a", {"10.0.0.1", "7"}, "token", "secret"};
};

TEST_F(RendezvousTest, keeps_the_first_claim_private) {
  EXPECT_TRUE(folder_.claim("job", first_).value());
  EXPECT_FALSE(folder_.claim("job", {"b", {"10.0.0.2", "8"}, "t", "s"}).value());
  EXPECT_EQ(folder_.read("job").value().secret, "secret");
  EXPECT_EQ(fs::status(folder_.path() + "/job").permissions(), fs::perms{0600});
}

TEST_F(RendezvousTest, does_not_read_half_an_entry) {
  std::ofstream(folder_.path() + "/job") << "10.0.0.1 7 token sec";
  EXPECT_FALSE(folder_.read("job"));
}

TEST_F(RendezvousTest, refuses_a_folder_that_others_can_enter) {
  fs::permissions(folder_.path(), fs::perms{0750});
  EXPECT_FALSE(Rendezvous::open(base_.path()));
}

TEST_F(RendezvousTest, removes_only_entries_that_nobody_refreshes) {
  for (const std::string name : {"dead", "alive"}) {
    ASSERT_TRUE(folder_.claim(name, first_).value());
    fs::last_write_time(folder_.path() + "/" + name,
                        fs::file_time_type::clock::now() - std::chrono::hours(26));
  }
  folder_.refresh("alive");
  folder_.remove_expired();
  EXPECT_FALSE(folder_.read("dead"));
  EXPECT_TRUE(folder_.read("alive"));
}

}  // namespace objrun::rendezvous_test
