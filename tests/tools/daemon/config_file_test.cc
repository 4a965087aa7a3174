// SPDX-License-Identifier: Apache-2.0
// Goal: a line means what whoever wrote or pasted it sees in it. The examples of the manual pages
// are read by the daemons themselves in tests/tools/config_examples_test.py.
#include "tools/daemon/config_file.hh"

#include <gtest/gtest.h>

#include <fstream>
#include <sstream>

namespace obj {
namespace {

// What `line` gives its key, also as the last one of a file and without a line end.
std::string value_of(const std::string& line) {
  std::istringstream file("# first\n" + line);
  const auto lines = read_config_lines(file);
  if (!lines) return "refused: " + lines.error();
  return lines->size() == 1 ? lines->front().value : std::to_string(lines->size()) + " lines";
}

std::string refusal_of(const std::string& text) {
  std::istringstream file(text);
  const auto lines = read_config_lines(file);
  return lines ? "none" : lines.error();
}

TEST(ConfigFile, leaves_lists_and_addresses_whole) {
  EXPECT_EQ(value_of("spill_directory = /nvme0,/nvme1"), "/nvme0,/nvme1");
  EXPECT_EQ(value_of("rdma_device = mlx5_0,mlx5_1:1"), "mlx5_0,mlx5_1:1");
  EXPECT_EQ(value_of("spill_directory = /a?shared=true,s3://b/c?region=x&addressing=path"),
            "/a?shared=true,s3://b/c?region=x&addressing=path");
  EXPECT_EQ(value_of("listen = [fd00::7]:7461"), "[fd00::7]:7461");
}

TEST(ConfigFile, gives_each_line_its_number_key_and_value) {
  std::istringstream file("; one\n\n  listen=[fd00::7]:7461\r\n\t# two\nsocket = /run/a b]\n");
  const auto lines = read_config_lines(file);
  ASSERT_TRUE(lines) << lines.error();
  ASSERT_EQ(lines->size(), 2u);
  EXPECT_EQ(lines->front().number, 3u);
  EXPECT_EQ(lines->front().key, "listen");
  EXPECT_EQ(lines->front().value, "[fd00::7]:7461");
  EXPECT_EQ(lines->back().number, 5u);
  EXPECT_EQ(lines->back().key, "socket");
  EXPECT_EQ(lines->back().value, "/run/a b]");
}

TEST(ConfigFile, skips_byte_order_marks_and_no_break_spaces) {
  std::istringstream file("\ufeffobjects_max\u00a0=\u00a016\u00a0# a\n\ufeffsocket = /s\n\x1a");
  const auto lines = read_config_lines(file);
  ASSERT_TRUE(lines) << lines.error();
  ASSERT_EQ(lines->size(), 2u);
  EXPECT_EQ(lines->front().key, "objects_max");
  EXPECT_EQ(lines->front().value, "16");
  EXPECT_EQ(lines->back().key, "socket");
}

TEST(ConfigFile, counts_lines_alike_with_every_line_ending) {
  for (const std::string end : {"\n", "\r\n", "\r", "\r\r\n", "\u2028"}) {
    std::istringstream file("# node" + end + end + "a = 1" + end + "b = 2");
    const auto lines = read_config_lines(file);
    ASSERT_TRUE(lines) << lines.error();
    ASSERT_EQ(lines->size(), 2u);
    EXPECT_EQ(lines->front().value, "1");
    EXPECT_EQ(lines->back().number, 4u);
  }
}

TEST(ConfigFile, keeps_a_unicode_line_separator_inside_its_comment) {
  EXPECT_EQ(value_of("a = 1 # pasted\u2028text"), "1");
}

TEST(ConfigFile, takes_keys_in_any_case_and_with_dashes) {
  for (const std::string key : {"OBJECTS_MAX", "objects-max", "--objects-max"}) {
    std::istringstream file(key + " = 1");
    EXPECT_EQ(read_config_lines(file).value().at(0).key, "objects_max");
  }
}

TEST(ConfigFile, refuses_utf16_and_more_than_one_mebibyte) {
  EXPECT_TRUE(refusal_of(std::string("a\0=\0b\0", 6)).contains("UTF-16"));
  EXPECT_EQ(refusal_of(std::string(kSmallFileBytesMax, '#')), "none");
  std::ifstream endless("/dev/zero");
  EXPECT_TRUE(read_config_lines(endless).error().contains("1 MiB"));
}

TEST(ConfigFile, marks_a_path_that_may_hold_a_comment) {
  std::istringstream file("a = /a ;b\nb = \"/a ;b\"\nc = /a ; b\n");
  const auto lines = read_config_lines(file).value();
  EXPECT_TRUE(lines.at(0).may_hold_comment);
  EXPECT_FALSE(lines.at(1).may_hold_comment);
  EXPECT_FALSE(lines.at(2).may_hold_comment);
}

TEST(ConfigFile, takes_the_lines_that_objctl_doctor_prints) {
  EXPECT_EQ(value_of("transport = ucx   # in objd.conf, if that is meant"), "ucx");
  EXPECT_EQ(value_of("secret_file = FILE   # in objd.conf, with the same content on all nodes"),
            "FILE");
  EXPECT_EQ(
      value_of("directory = HOST:PORT   # in objd.conf; `objctl status` of its node shows it"),
      "HOST:PORT");
  EXPECT_EQ(value_of("object_store_memory = 1638M   # in objd.conf, then restart objd"), "1638M");
}

TEST(ConfigFile, ends_a_value_at_a_comment_and_nowhere_else) {
  EXPECT_EQ(value_of("log_file = /a;b#c"), "/a;b#c");
  EXPECT_EQ(value_of("log_file = /a ;b"), "/a ;b");
  EXPECT_EQ(value_of("log_file = /a ; a note"), "/a");
  EXPECT_EQ(value_of("log_file = \"/a\" ; a note"), "/a");
  EXPECT_EQ(value_of("poll_us = 5 ;note"), "5");
  EXPECT_EQ(value_of("log_file = # standard error"), "");
  EXPECT_EQ(value_of("log_file ="), "");
}

TEST(ConfigFile, takes_one_pair_of_quotes_off) {
  EXPECT_EQ(value_of("log_file = \"/a; b #c \"   # \"quoted\""), "/a; b #c ");
  EXPECT_EQ(value_of("log_file = '/a\"b'"), "/a\"b");
  EXPECT_EQ(value_of("log_file = \"/a\"b\""), "/a\"b");
  EXPECT_EQ(value_of("log_file = \"\""), "");
  EXPECT_EQ(value_of("log_file = \u201c/a\u201d"), "/a");
}

TEST(ConfigFile, names_the_line_that_means_nothing) {
  EXPECT_EQ(refusal_of("a = 1\n[objd]\n"), "line 2 is not KEY = VALUE: [objd]");
  EXPECT_EQ(refusal_of("\nsocket = \"/a\nb = 1\""),
            "line 2 has a quote that does not end: socket = \"/a");
}

}  // namespace
}  // namespace obj
