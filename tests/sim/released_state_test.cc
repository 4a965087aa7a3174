// SPDX-License-Identifier: Apache-2.0
// tests/sim/released_state_test.cc -- a node reads the journal of tests/node/release_0_3/.
#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <iterator>
#include <span>
#include <string>

#include "spill/journal/journal_file.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::released_state_test {
namespace {

std::string released(const std::string& name) {
  const char* const folder = std::getenv("RELEASE_0_3");
  std::ifstream file(std::string(folder != nullptr ? folder : "") + "/" + name);
  EXPECT_TRUE(file.is_open()) << "set RELEASE_0_3, as `meson test` does";
  return {std::istreambuf_iterator<char>(file), {}};
}

TEST(Release03, a_journal_names_its_store_and_no_drain) {
  const std::string bytes = released("objd.journal");
  const JournalContents contents = decode_journal(std::as_bytes(std::span(bytes))).value();
  FakeJournalDisk disk;
  for (const auto& [key, value] : contents.state) disk.at(key.first)[key.second] = value;
  WholeCluster cluster;
  WholeNode& node = cluster.start_node(1, {.journal_disk = &disk});
  EXPECT_EQ(node.objects.directory.mark().store, 0xa6b8531f9f485c29U);
  EXPECT_FALSE(node.parts().is_draining());
}

}  // namespace
}  // namespace obj::sim::released_state_test
