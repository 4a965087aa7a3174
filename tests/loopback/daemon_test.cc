// SPDX-License-Identifier: Apache-2.0
// tests/loopback/daemon_test.cc -- objd as an operator sees it: start, configuration, stop,
// remains.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <set>
#include <string>

#include "tests/loopback/support/child.hh"
#include "tests/loopback/support/objd_process.hh"
#include "tests/loopback/support/program.hh"
#include "tests/loopback/support/service_manager.hh"
#include "tests/loopback/support/wait_until.hh"

namespace obj {
namespace {

using testing::HasSubstr;
using testing::Not;

// What a daemon would have left in shared memory. Others use it, too.
std::set<std::string> our_shared_memory() {
  std::set<std::string> names;
  for (const auto& entry : std::filesystem::directory_iterator("/dev/shm")) {
    const std::string name = entry.path().filename();
    if (name.find("obj") != std::string::npos) names.insert(name);
  }
  return names;
}

std::set<std::string> files_in(const std::filesystem::path& folder) {
  std::set<std::string> names;
  for (const auto& entry : std::filesystem::directory_iterator(folder)) names.insert(entry.path());
  return names;
}

ProgramEnd objd(std::vector<std::string> flags) {
  flags.insert(flags.begin(), objd_path());
  return run_program(flags);
}

TEST(Daemon, ends_cleanly_on_sigterm_and_leaves_nothing_but_its_lock_file) {
  const std::set<std::string> shared_memory = our_shared_memory();
  ObjdProcess objd;
  const Client client = objd.open();
  ASSERT_THAT(put(client, id_of("object"), "bytes"), Gives(OBJ_OK));
  const auto folder = std::filesystem::path(objd.socket()).parent_path();
  EXPECT_TRUE(std::filesystem::exists(objd.socket()));
  EXPECT_EQ(objd.terminate(), 0);
  EXPECT_FALSE(std::filesystem::exists(objd.socket()));
  EXPECT_EQ(our_shared_memory(), shared_memory);
  EXPECT_THAT(files_in(folder),
              testing::UnorderedElementsAre(folder / "objd.conf", folder / "output",
                                            objd.socket() + ".lock"));
}

TEST(Daemon, refuses_to_start_beside_another_one) {
  ObjdProcess first;
  const ProgramEnd second = run_program(first.argv());
  EXPECT_EQ(second.exit_code, 1);
  EXPECT_THAT(second.output, HasSubstr("another objd"));
  EXPECT_THAT(second.output, HasSubstr(first.socket()));
  EXPECT_THAT(second.output, HasSubstr("socket="));
  const Client client = first.open();
  EXPECT_THAT(put(client, id_of("object"), "the first still works"), Gives(OBJ_OK));
}

TEST(Daemon, replaces_the_socket_that_a_killed_one_left) {
  ObjdProcess objd;
  const std::set<std::string> shared_memory = our_shared_memory();
  objd.kill();
  ASSERT_TRUE(std::filesystem::exists(objd.socket()));
  EXPECT_EQ(our_shared_memory(), shared_memory);
  objd.restart();
  const Client client = objd.open();
  EXPECT_THAT(put(client, id_of("object"), "bytes"), Gives(OBJ_OK));
  EXPECT_EQ(objd.terminate(), 0);
}

TEST(Daemon, does_not_replace_a_file_that_is_no_socket) {
  const TempDir dir;
  const std::string path = dir.file("precious");
  std::ofstream(path) << "data";
  const ProgramEnd end =
      objd({"--socket", path, "--object-store-memory", "2M", "--huge-pages", "off"});
  EXPECT_EQ(end.exit_code, 1);
  EXPECT_THAT(end.output, HasSubstr("not a socket"));
  EXPECT_EQ(content_of(path), "data");
}

TEST(Daemon, tells_the_service_manager_when_it_is_ready) {
  const ServiceManager manager;
  ObjdProcess objd({}, {manager.variable()});
  EXPECT_THAT(manager.next(), testing::StartsWith("EXTEND_TIMEOUT_USEC=")) << "to fill the arena";
  EXPECT_EQ(manager.next(), "READY=1");
  EXPECT_EQ(objd.terminate(), 0);
  EXPECT_EQ(manager.next(), "STOPPING=1");
}

TEST(Daemon, logs_nothing_of_a_client_that_comes_and_goes) {
  const ObjdProcess objd;
  const Client witness = objd.open();
  {
    const Client client = objd.open();
  }
  EXPECT_TRUE(wait_until([&] { return status_of(witness)["sessions"].size() == 1; }));
  EXPECT_THAT(objd.output(), Not(HasSubstr("event=session_")));
}

TEST(Daemon, gives_the_socket_the_mode_that_was_asked_for) {
  const ObjdProcess objd({"--socket-mode", "0600"});
  struct stat found;
  ASSERT_EQ(::stat(objd.socket().c_str(), &found), 0);
  EXPECT_EQ(found.st_mode & 0777, 0600u);
}

TEST(Daemon, prints_each_setting_and_where_it_came_from) {
  const TempDir dir;
  const std::string file = dir.file("objd.conf");
  std::ofstream(file) << "# a comment\npoll_us = 7\nsocket_mode=0600\nsessions_max = 3\n";
  const ProgramEnd end = objd({"--config", file, "--print-config", "--sessions-max", "9"});
  EXPECT_EQ(end.exit_code, 0);
  EXPECT_THAT(end.output, HasSubstr("# " + file + "\npoll_us = \"7\"\n"));
  EXPECT_THAT(end.output, HasSubstr("# " + file + "\nsocket_mode = \"0600\"\n"));
  EXPECT_THAT(end.output, HasSubstr("# flag\nsessions_max = \"9\"\n"));
  EXPECT_THAT(end.output, HasSubstr("# default\nobjects_max = \"1048576\"\n"));
  // What it prints is a configuration file that means the same.
  const std::string printed = dir.file("printed.conf");
  std::ofstream(printed) << end.output;
  const ProgramEnd again = objd({"--config", printed, "--print-config"});
  EXPECT_EQ(again.exit_code, 0) << again.output;
  EXPECT_THAT(again.output, HasSubstr("# " + printed + "\nsessions_max = \"9\"\n"));
  EXPECT_THAT(again.output, HasSubstr("log_file = \"\"\n"));
}

TEST(Daemon, refuses_settings_that_mean_nothing_and_names_them) {
  const TempDir dir;
  const std::string file = dir.file("objd.conf");
  const std::pair<std::string, std::string> cases[] = {
      {"poll_us", "fast"},
      {"poll_us", "-1"},
      {"objects_max", "10000001"},
      {"objects_max", "99999999999999999999"},
      {"socket_mode", "0999"},
      {"object_store_memory", "0"},
      {"object_store_memory", "12Q"},
      {"object_store_memory", "101%"},
      {"huge_pages", "some"},
      {"client_requests_max", "100"},
      {"client_pins_max", "0"},
      {"sessions_max", ""},
      {"log_level", "loud"},
      {"socket", ""},
      {"listen", "0.0.0.0:7461"},
      {"listen", "[::]:7461"},
      {"directory", "127.0.0.1:1"},  // without `listen`
      {"directory_listen", "127.0.0.1:1"},
      {"drain_to_disk", "true"},  // to which?
  };
  for (const auto& [key, value] : cases) {
    std::ofstream(file) << "# a comment\n" << key << " = \"" << value << "\"\n";
    const ProgramEnd end = objd({"--config", file, "--print-config"});
    EXPECT_EQ(end.exit_code, 2) << key << " = " << value;
    EXPECT_THAT(end.output, HasSubstr(key + " = '" + value + "' (" + file + ": line 2)"));
  }
  const std::pair<std::string, std::string> files[] = {
      {"\nno_such_key = 1\n", file + ": line 2: unknown key 'no_such_key'"},
      {"[section]\npoll_us = 1\n", file + ": line 1 is not KEY = VALUE"},
      {"spill_directory = /a\npoll_us = 1\nspill_directory = /b\n",
       file + ": line 3: spill_directory has a value already, on line 1"},
  };
  for (const auto& [content, complaint] : files) {
    std::ofstream(file) << content;
    const ProgramEnd end = objd({"--config", file, "--print-config"});
    EXPECT_EQ(end.exit_code, 2) << content;
    EXPECT_THAT(end.output, HasSubstr(complaint));
  }
  EXPECT_EQ(objd({"--config", dir.path(), "--print-config"}).exit_code, 2) << "a folder";
  const ProgramEnd flag = objd({"--config", "/dev/null", "--poll-us", "fast"});
  EXPECT_EQ(flag.exit_code, 2);
  EXPECT_THAT(flag.output, HasSubstr("poll_us = 'fast' (flag)"));
  EXPECT_EQ(objd({"--config", dir.file("missing")}).exit_code, 2);
  EXPECT_EQ(objd({"--no-such-flag"}).exit_code, 2);
  EXPECT_EQ(objd({"--help"}).exit_code, 0);
}

TEST(Daemon, fits_the_low_watermark_to_a_threshold_unless_both_are_given) {
  const auto with = [](std::vector<std::string> flags) {
    flags.insert(flags.begin(), {"--config", "/dev/null", "--print-config"});
    return objd(flags);
  };
  const ProgramEnd usual = with({});
  EXPECT_THAT(usual.output, HasSubstr("# default\nobject_spilling_low_watermark = \"0.7\"\n"));
  const ProgramEnd lower = with({"--object-spilling-threshold", "35%"});
  EXPECT_EQ(lower.exit_code, 0) << lower.output;
  EXPECT_THAT(lower.output, HasSubstr("# default\nobject_spilling_low_watermark = \"0.35\"\n"));
  const ProgramEnd both =
      with({"--object-spilling-threshold", "0.5", "--object-spilling-low-watermark", "0.6"});
  EXPECT_EQ(both.exit_code, 2);
  EXPECT_THAT(both.output, HasSubstr("object_spilling_threshold = 0.5"));
}

TEST(Daemon, runs_a_directory_that_others_can_name) {
  const auto with = [](std::vector<std::string> flags) {
    flags.insert(flags.begin(), {"--config", "/dev/null", "--print-config"});
    return objd(flags);
  };
  const auto refusal = [&](std::vector<std::string> flags) {
    const ProgramEnd end = with(std::move(flags));
    EXPECT_EQ(end.exit_code, 2) << end.output;
    return end.output;
  };
  const std::vector<std::string> listens{"--listen", "127.0.0.1:0"};
  const auto listening = [&](std::vector<std::string> flags) {
    flags.insert(flags.begin(), listens.begin(), listens.end());
    return flags;
  };
  const ProgramEnd only = with(listening({"--embedded-directory"}));
  EXPECT_EQ(only.exit_code, 0) << only.output;
  EXPECT_THAT(only.output, HasSubstr("embedded_directory = \"true\""));
  const std::string three = "127.0.0.1:1,127.0.0.1:2,127.0.0.1:3";
  const ProgramEnd second =
      with(listening({"--directory", three, "--directory-listen", "127.0.0.1:2"}));
  EXPECT_EQ(second.exit_code, 0) << second.output;

  const std::string spaced = "127.0.0.1:1, 127.0.0.1:2";
  const ProgramEnd blanks =
      with(listening({"--directory", spaced, "--directory-listen", "127.0.0.1:2"}));
  EXPECT_EQ(blanks.exit_code, 0) << blanks.output;

  EXPECT_THAT(refusal(listening({"--directory", three, "--embedded-directory"})),
              HasSubstr("directory_listen"));
  EXPECT_THAT(refusal(listening({"--directory", three, "--directory-listen", "127.0.0.1:4"})),
              HasSubstr("nobody would ask it"));
  EXPECT_THAT(refusal(listening({"--directory", "127.0.0.1:1,127.0.0.1:1"})), HasSubstr("twice"));
  EXPECT_THAT(refusal(listening({"--directory", "127.0.0.1:1,,127.0.0.1:2"})),
              HasSubstr("empty place"));
  refusal({"--embedded-directory"});  // nobody could reach it
}

TEST(Daemon, misses_a_folder_before_it_asks_for_memory) {
  const TempDir dir;
  for (const std::string flag : {"--spill-directory", "--fallback-directory"}) {
    const ProgramEnd end = objd({"--config", "/dev/null", "--socket", dir.file("s"), flag,
                                 dir.file("missing"), "--object-store-memory", "4000T"});
    EXPECT_EQ(end.exit_code, 1);
    EXPECT_THAT(end.output, HasSubstr(dir.file("missing")));
    EXPECT_THAT(end.output, HasSubstr("create it"));
  }
}

TEST(Daemon, says_in_one_sentence_why_it_cannot_start) {
  const TempDir dir;
  const ProgramEnd too_much =
      objd({"--config", "/dev/null", "--socket", dir.file("s"), "--object-store-memory", "4000T"});
  EXPECT_EQ(too_much.exit_code, 1);
  EXPECT_THAT(too_much.output, HasSubstr("object_store_memory"));
  const ProgramEnd too_long = objd({"--config", "/dev/null", "--socket", std::string(200, 's')});
  EXPECT_EQ(too_long.exit_code, 1);
  EXPECT_THAT(too_long.output, HasSubstr("shorter"));
  const ProgramEnd too_few =
      run_program({"/bin/sh", "-c", "ulimit -n 16; exec \"$0\" \"$@\"", objd_path(), "--config",
                   "/dev/null", "--socket", dir.file("s"), "--object-store-memory", "2M"});
  EXPECT_EQ(too_few.exit_code, 1);
  EXPECT_THAT(too_few.output, HasSubstr("LimitNOFILE"));
}

}  // namespace
}  // namespace obj
