// SPDX-License-Identifier: Apache-2.0
// tests/sim/released_state_test.cc -- a node reads the files of tests/node/release_0_3/.
#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <iterator>
#include <span>
#include <string>
#include <vector>

#include "node/restart/manifest.hh"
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

TEST(Release03, a_manifest_has_its_files_and_objects) {
  const std::string bytes = released("manifest");
  const manifest::Reader reader = manifest::Reader::open(std::as_bytes(std::span(bytes))).value();
  const manifest::Daemon daemon = reader.all<manifest::Daemon>().at(0);
  EXPECT_EQ(daemon.arena.size_bytes, 4U << 20);
  EXPECT_EQ(daemon.fallback.size_bytes, 2U << 20);
  EXPECT_EQ(daemon.store.slots_used, 1U);
  std::vector<std::string> names;
  EXPECT_TRUE(reader.read_objects([&](const SavedObject& object) {
    names.push_back(object.attributes->name);
    return object.is_kept;
  }));
  EXPECT_EQ(names, std::vector<std::string>{"model"});
}

}  // namespace
}  // namespace obj::sim::released_state_test
