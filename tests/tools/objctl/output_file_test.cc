// SPDX-License-Identifier: Apache-2.0
// Goal: a file is there whole or not at all, and what it replaces is kept until then.
#include "tools/objctl/io/output_file.hh"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <thread>

#include "tests/temp_dir.hh"
#include "tests/tools/objctl/file_content.hh"

namespace objctl {
namespace {

Outcome<void> write_text(OutputFile& output, const std::string& text) {
  return write_whole(output.fd(), std::as_bytes(std::span(text)), "test");
}

mode_t mode_of(const std::string& path) {
  struct stat about = {};
  EXPECT_EQ(::stat(path.c_str(), &about), 0);
  return about.st_mode & 07777;
}

TEST(OutputFile, appears_only_on_commit) {
  const obj::TempDir folder;
  auto output = OutputFile::open(folder.file("out"));
  ASSERT_TRUE(output.has_value());
  ASSERT_TRUE(write_text(*output, "content").has_value());
  EXPECT_FALSE(std::filesystem::exists(folder.file("out")));
  ASSERT_TRUE(output->commit(true).has_value());
  EXPECT_EQ(read_file(folder.file("out")), "content");
  EXPECT_EQ(folder.file_count(), 1u);
}

TEST(OutputFile, leaves_nothing_without_commit) {
  const obj::TempDir folder;
  {
    auto output = OutputFile::open(folder.file("out"));
    ASSERT_TRUE(output.has_value());
    ASSERT_TRUE(write_text(*output, "content").has_value());
  }
  EXPECT_EQ(folder.file_count(), 0u);
}

TEST(OutputFile, replaces_a_file_at_once_and_keeps_its_mode) {
  const obj::TempDir folder;
  write_file(folder.file("out"), "old");
  ASSERT_EQ(::chmod(folder.file("out").c_str(), 0751), 0);
  auto output = OutputFile::open(folder.file("out"));
  ASSERT_TRUE(output.has_value());
  ASSERT_TRUE(write_text(*output, "new").has_value());
  EXPECT_EQ(read_file(folder.file("out")), "old");
  ASSERT_TRUE(output->commit(false).has_value());
  EXPECT_EQ(read_file(folder.file("out")), "new");
  EXPECT_EQ(mode_of(folder.file("out")), 0751u);
  EXPECT_EQ(folder.file_count(), 1u);
}

TEST(OutputFile, obeys_the_umask_for_a_new_file) {
  const obj::TempDir folder;
  const mode_t before = ::umask(027);
  auto output = OutputFile::open(folder.file("out"));
  ::umask(before);
  ASSERT_TRUE(output.has_value());
  ASSERT_TRUE(output->commit(false).has_value());
  EXPECT_EQ(mode_of(folder.file("out")), 0640u);
}

TEST(OutputFile, follows_a_symbolic_link) {
  const obj::TempDir folder;
  write_file(folder.file("target"), "old");
  std::filesystem::create_symlink("target", folder.file("link"));
  auto output = OutputFile::open(folder.file("link"));
  ASSERT_TRUE(output.has_value());
  ASSERT_TRUE(write_text(*output, "new").has_value());
  ASSERT_TRUE(output->commit(false).has_value());
  EXPECT_TRUE(std::filesystem::is_symlink(folder.file("link")));
  EXPECT_EQ(read_file(folder.file("target")), "new");
}

TEST(OutputFile, writes_into_a_pipe_and_leaves_it_a_pipe) {
  const obj::TempDir folder;
  const std::string path = folder.file("pipe");
  ASSERT_EQ(::mkfifo(path.c_str(), 0600), 0);
  std::string received;
  std::thread reader([&] { received = read_file(path); });
  {
    auto output = OutputFile::open(path);
    ASSERT_TRUE(output.has_value());
    EXPECT_TRUE(write_text(*output, "through").has_value());
    EXPECT_TRUE(output->commit(true).has_value());
  }
  reader.join();
  EXPECT_EQ(received, "through");
  EXPECT_TRUE(std::filesystem::is_fifo(path));
}

// As `{ echo head; objctl get ID /dev/stdout; } > out` has it, also where that has no name.
TEST(OutputFile, writes_on_where_a_descriptor_of_ours_is) {
  const obj::TempDir folder;
  const std::string path = folder.file("out");
  const Descriptor all(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  ASSERT_TRUE(write_whole(all.get(), std::as_bytes(std::span("head", 4)), "test").has_value());
  for (const std::string names : {"/proc/self/fd/", "/dev/fd/"}) {
    auto output = OutputFile::open(names + std::to_string(all.get()));
    ASSERT_TRUE(output.has_value());
    ASSERT_TRUE(write_text(*output, " more").has_value());
    ASSERT_TRUE(output->commit(true).has_value());
    ::unlink(path.c_str());
  }
  EXPECT_EQ(folder.file_count(), 0u);
  EXPECT_EQ(read_file("/proc/self/fd/" + std::to_string(all.get())), "head more more");
}

TEST(OutputFile, keeps_the_owner_of_what_it_replaces) {
  if (::geteuid() != 0) GTEST_SKIP() << "only root may give files away";
  const obj::TempDir folder;
  const std::string path = folder.file("out");
  write_file(path, "old");
  ASSERT_EQ(::chown(path.c_str(), 64001, 64002), 0);
  ASSERT_EQ(::chmod(path.c_str(), 04750), 0);
  auto output = OutputFile::open(path);
  ASSERT_TRUE(output.has_value());
  ASSERT_TRUE(output->commit(false).has_value());
  struct stat about = {};
  ASSERT_EQ(::stat(path.c_str(), &about), 0);
  EXPECT_EQ(about.st_uid, 64001u);
  EXPECT_EQ(about.st_gid, 64002u);
  EXPECT_EQ(mode_of(path), 04750u);
}

TEST(OutputFile, says_why_it_cannot_be) {
  const obj::TempDir folder;
  const auto missing = OutputFile::open(folder.file("no/such/out"));
  ASSERT_FALSE(missing.has_value());
  EXPECT_EQ(missing.error().cause, "No such file or directory");
  const auto is_folder = OutputFile::open(folder.file(""));
  ASSERT_FALSE(is_folder.has_value());
  EXPECT_EQ(is_folder.error().cause, "Is a directory");
}

}  // namespace
}  // namespace objctl
