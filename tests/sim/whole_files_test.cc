// SPDX-License-Identifier: Apache-2.0
// tests/sim/whole_files_test.cc -- the leader's rules for paths, marks and files in parts.
#include <gtest/gtest.h>

#include <optional>
#include <span>
#include <string>

#include "tests/sim/folder_site.hh"

namespace obj::sim::whole_files_test {
namespace {

using folders::kLossMs;
using folders::Names;
using session::Outcome;

constexpr const char* kScope = "objd-file-1";

class WholeFiles : public folders::FolderSite {
 protected:
  uint32_t begin_file(uint32_t node, const std::string& name, Version mark = 0,
                      Attributes attributes = {}) {
    static constexpr FileManifest kManifest{.size_bytes = 9, .part_bytes = 5};
    attributes.name = name;
    const auto bytes = std::as_bytes(std::span(&kManifest, attributes.scope != kNoScope ? 1 : 0));
    return cluster_.node(node).begin_put(object_id_from_name(name), bytes, attributes, 0,
                                         file_terms(mark));
  }
  Outcome write(uint32_t node, const std::string& name, Version mark = 0,
                const Attributes& attributes = {}) {
    const session::Completion answer =
        cluster_.node(node).await(begin_file(node, name, mark, attributes)).completion;
    version_ = answer.version();
    return answer.outcome;
  }
  // Returns the version of the mark.
  Version mark(uint32_t node, const std::string& name) {
    EXPECT_EQ(write(node, name, 0, {.is_replacing = true}), Outcome::kOk) << name;
    return version_;
  }
  Outcome remove(const std::string& name, Version mark = 0, std::optional<Version> version = {}) {
    WholeNode& node = cluster_.node(1);
    return node.await(node.ask(op::Delete{object_id_from_name(name), file_terms(mark, version)}))
        .completion.outcome;
  }

  // Node 2 has the part, and the writer on that node leaves the scope at once.
  void write_in_parts(uint32_t node, const std::string& name) {
    WholeNode& writer = cluster_.node(node);
    writer.await(writer.ask(op::OpenScope{kScope, 0, false}));
    ASSERT_TRUE(cluster_.node(2).put(whole_id(7), {}, {.scope = scope_id_of(kScope)}));
    ASSERT_EQ(link(node, name), Outcome::kOk);
    writer.await(writer.ask(op::CloseScope{scope_id_of(kScope)}));
  }
  Outcome link(uint32_t node, const std::string& name) {
    return write(node, name, 0, {.scope = scope_id_of(kScope), .is_replacing = true});
  }
  bool has_part() {
    cluster_.run_ms(3000);
    return cluster_.node(2).holds(whole_id(7));
  }

  Version version_ = 0;  // of the last write
};

TEST_F(WholeFiles, one_name_is_never_a_file_and_a_folder) {
  ASSERT_EQ(write(2, "d/f"), Outcome::kOk);
  EXPECT_EQ(write(3, "d"), Outcome::kIsFolder);
  EXPECT_EQ(write(3, "d/f/below/it"), Outcome::kNotFolder);
  EXPECT_EQ(stat("d").objects.at(0).state, ListedState::kPrefix);
  EXPECT_EQ(stat("d/f").objects.at(0).state, ListedState::kSealed);
  EXPECT_TRUE(stat("d/g").objects.empty());

  const uint32_t file = begin_file(2, "race");
  const uint32_t below = begin_file(3, "race/x");
  EXPECT_NE(cluster_.node(2).await(file).completion.outcome == Outcome::kOk,
            cluster_.node(3).await(below).completion.outcome == Outcome::kOk);
}

TEST_F(WholeFiles, a_delete_takes_only_the_version_that_it_names) {
  ASSERT_EQ(write(2, "d/f"), Outcome::kOk);
  const Version version = version_;
  EXPECT_EQ(remove("d/f", 0, version + 1), Outcome::kExists);
  EXPECT_EQ(remove("d/f", 0, version), Outcome::kOk);
  EXPECT_EQ(remove("d/f"), Outcome::kNotFound);
}

TEST_F(WholeFiles, a_writer_that_has_lost_its_mark_changes_nothing) {
  for (const char* rival : {"d/s/.objd-put-1/", "d/s/.objd-put-all/", "d/.objd-put-all/"}) {
    const Version own = mark(2, "d/s/.objd-put-1/");
    ASSERT_EQ(write(2, "d/s/a", own), Outcome::kOk);
    const Version other = mark(3, rival);
    EXPECT_EQ(write(2, "d/s/b", own), Outcome::kBusy) << rival;
    EXPECT_EQ(remove("d/s/a", own), Outcome::kBusy) << rival;
    EXPECT_EQ(remove("d/s/a", other), Outcome::kOk);
    EXPECT_EQ(remove(rival, other), Outcome::kOk);
  }
}

TEST_F(WholeFiles, puts_run_side_by_side_and_a_sole_mark_works_alone) {
  const Version first = mark(2, "d/.objd-put-1/");
  const Version second = mark(3, "d/.objd-put-2/");
  EXPECT_EQ(write(2, "d/a", first), Outcome::kOk);
  EXPECT_EQ(write(3, "d/b", second), Outcome::kOk);
  EXPECT_EQ(write(3, "d/s/.objd-put-all/"), Outcome::kBusy) << "it waits for any mark above";
  mark(3, "e/s/.objd-put-all/");
  for (const char* name : {"e/.objd-put-1/", "e/s/.objd-put-1/", "e/s/t/.objd-put-1/"})
    EXPECT_EQ(write(2, name), Outcome::kBusy) << name;
  EXPECT_EQ(write(2, "e/other/.objd-put-1/"), Outcome::kOk);
  EXPECT_EQ(write(2, "e/s/single"), Outcome::kOk);
}

TEST_F(WholeFiles, a_sole_mark_waits_for_the_open_writes_of_the_marks_that_it_takes) {
  const Version own = mark(2, "d/.objd-put-1/");
  ASSERT_EQ(write(2, "d/first", own), Outcome::kOk);
  cluster_.run_ms(10);
  begin_file(2, "d/late", own);
  const ObjectId late = object_id_from_name("d/late");
  ASSERT_TRUE(cluster_.run_until(
      [&] { return cluster_.directory_state().holdings().turns().find(late) != nullptr; }));
  cluster_.node(2).freeze(true);
  const uint32_t tag = begin_file(3, "d/.objd-put-all/");
  cluster_.run_ms(300);
  EXPECT_EQ(cluster_.node(3).answer(tag), nullptr);
  cluster_.node(2).freeze(false);
  EXPECT_EQ(cluster_.node(3).await(tag).completion.outcome, Outcome::kOk);
}

TEST_F(WholeFiles, a_reader_waits_for_marks_and_begins_again_after_one) {
  for (const char* name : {"d/a", "d/b", "d/s/c", "e/a"}) put(2, name);
  ListQuery query{.prefix = "d/", .count_max = 1, .is_of_files = true};
  query.from = page(query).next;
  EXPECT_EQ(page(query).gaps, 0U);

  mark(3, "d/s/.objd-put-1/");
  for (const char* prefix : {"d/", "d/s/", "d/s/below/"})
    EXPECT_EQ(gaps(prefix), kGapUnfinished) << prefix;
  EXPECT_EQ(page({.prefix = "d/", .count_max = 9, .delimiter = "/", .is_of_files = true}).gaps, 0U);
  EXPECT_EQ(stat("d/s/absent").gaps, kGapUnfinished);
  EXPECT_EQ(stat("d/absent").gaps | gaps("e/"), 0U);

  ASSERT_EQ(remove("d/s/.objd-put-1/"), Outcome::kOk);
  EXPECT_EQ(page(query).gaps, kGapChanged);
  query.from = {};
  query.from = page(query).next;
  restart_directory();
  ASSERT_TRUE(cluster_.settle());
  EXPECT_EQ(page(query).gaps, kGapChanged);
}

TEST_F(WholeFiles, the_parts_live_as_long_as_any_name) {
  write_in_parts(3, "d/old");
  ASSERT_EQ(link(1, "d/new"), Outcome::kOk);
  ASSERT_EQ(remove("d/old"), Outcome::kOk);
  restart_directory();
  EXPECT_TRUE(has_part());
  EXPECT_EQ(stat("d/new").objects.at(0).scope_name, kScope);
  WholeNode& reader = cluster_.node(3);
  EXPECT_EQ(
      reader.await(reader.ask(op::Get{object_id_from_name("d/new"), 1000, 0})).completion.outcome,
      Outcome::kTooLarge);

  const session::PutTerms inherits{0, uint64_t{kInheritScope} << session::PutTerms::kInheritsShift};
  const uint32_t tag = reader.begin_put(object_id_from_name("d/new"), {},
                                        {.name = "d/new", .is_replacing = true}, 0, inherits);
  ASSERT_EQ(reader.await(tag).completion.outcome, Outcome::kOk);
  EXPECT_FALSE(has_part());
  EXPECT_EQ(with_missing("d/"), Names{"d/new"});
  EXPECT_EQ(link(1, "d/again"), Outcome::kNotFound);
  EXPECT_EQ(reader.await(reader.ask(op::OpenScope{kScope})).completion.outcome, Outcome::kNotFound);
  EXPECT_EQ(cluster_.decisions().entries(directory::DecisionTable::kFileNames), 0U);
}

TEST_F(WholeFiles, a_manifest_that_dies_with_the_leader_is_lost_and_frees_nothing) {
  write_in_parts(3, "file");
  crash_with_directory(3);
  cluster_.run_ms(kLossMs);
  EXPECT_TRUE(has_part());
  EXPECT_EQ(with_missing(""), Names{"file lost"});
  EXPECT_EQ(remove("file"), Outcome::kOk);
  EXPECT_FALSE(has_part());
  EXPECT_EQ(with_missing(""), Names{});
}

TEST_F(WholeFiles, a_delete_beside_the_put_of_a_manifest_takes_only_finished_parts) {
  const ObjectId id = object_id_from_name("file");
  const session::PutTerms inherits{
      0,
      session::PutTerms::kFile | (uint64_t{kInheritReplicas} << session::PutTerms::kInheritsShift)};
  static constexpr FileManifest kManifest{.size_bytes = 9, .part_bytes = 5};
  WholeNode& writer = cluster_.node(2);
  cluster_.decisions().commit_delay_ns = 4'000'000;
  for (uint8_t pause_ms = 0; pause_ms < 24; pause_ms++) {
    Attributes old{.is_replacing = true};
    old.replicas = 2;
    ASSERT_EQ(write(3, "file", 0, old), Outcome::kOk);
    const std::string name = kScope + std::to_string(pause_ms);
    const ScopeId scope = scope_id_of(name);
    writer.await(writer.ask(op::OpenScope{name, 0, false}));
    ASSERT_TRUE(writer.put(whole_id(pause_ms + 1), {}, {.scope = scope}));
    const uint32_t put =
        writer.begin_put(id, std::as_bytes(std::span(&kManifest, 1)),
                         {.scope = scope, .name = "file", .is_replacing = true}, 0, inherits);
    cluster_.run_ms(pause_ms);
    EXPECT_EQ(remove("file"), Outcome::kOk);
    ASSERT_EQ(writer.await(put).completion.outcome, Outcome::kOk) << int{pause_ms};
    writer.await(writer.ask(op::CloseScope{scope}));
    cluster_.run_ms(3000);
    EXPECT_EQ(writer.holds(whole_id(pause_ms + 1)), !with_missing("").empty());
  }
}

TEST_F(WholeFiles, a_writer_that_gives_up_its_manifest_leaves_no_parts) {
  WholeNode& writer = cluster_.node(2);
  writer.await(writer.ask(op::OpenScope{kScope, 0, false}));
  ASSERT_TRUE(writer.put(whole_id(7), {}, {.scope = scope_id_of(kScope)}));
  cluster_.decisions().commit_delay_ns = 500'000'000;
  begin_file(2, "file", 0, {.scope = scope_id_of(kScope)});
  cluster_.run_ms(100);
  writer.service.end_session(1);
  EXPECT_FALSE(has_part());
  EXPECT_EQ(with_missing(""), Names{});
}

}  // namespace
}  // namespace obj::sim::whole_files_test
