// SPDX-License-Identifier: Apache-2.0
// The command line: where objrun's options end, and what it refuses.
#include "tools/objrun/options.hh"

#include <gmock/gmock.h>

namespace objrun::options_test {

TEST(Options, end_at_the_program) {
  const Options options =
      parse_options({"--memory=1G", "--set", "Poll-Us=a=b", "./app", "--memory", "x"}).value();
  EXPECT_EQ(options.settings.at("object_store_memory"), "1G");
  EXPECT_EQ(options.settings.at("poll_us"), "a=b");
  EXPECT_THAT(options.command, testing::ElementsAre("./app", "--memory", "x"));
  EXPECT_THAT(parse_options({"--", "-x"}).value().command, testing::ElementsAre("-x"));
}

TEST(Options, take_an_ipv6_coordinator_in_brackets) {
  const JobOptions job = parse_options({"--coordinator=[fd00::1]:7700", "a"}).value().job;
  EXPECT_EQ(job.coordinator_host, "fd00::1");
  EXPECT_EQ(job.coordinator_port, "7700");
}

TEST(Options, that_are_wrong_are_named) {
  const std::vector<std::pair<std::vector<std::string>, std::string>> cases{
      {{}, "name a program"},
      {{"--memory"}, "--memory needs a value"},
      {{"--memroy", "1G", "a"}, "did you mean --memory"},
      {{"--set", "secret-file=x", "a"}, "sets secret_file itself"},
      {{"--set", "x", "a"}, "KEY=VALUE"},
      {{"--memory=1G", "--set", "object_store_memory=2G", "a"}, "twice"},
      {{"--memory=1G", "--attach", "a"}, "with --memory"},
      {{"--job", "../a", "a"}, "letters"},
      {{"--job", "a", "--join", "b", "a"}, "only once"},
      {{"--spill", "s3://b", "a"}, "spill_directory"},
      {{"--rank", "0", "a"}, "--rank needs --ranks"},
      {{"--coordinator", "7700", "a"}, "--coordinator takes"},
      {{"--coordinator", "n1:65536", "a"}, "--coordinator takes"},
      {{"--coordinator", "fd00::1", "a"}, "--coordinator takes"},
      {{"--coordinator", "0.0.0.0:1", "a"}, "--coordinator takes"},
      {{"--coordinator", "n1:1", "--rendezvous", "b", "a"}, "not both"},
      {{"--timeout", "0", "a"}, "--timeout must"}};
  for (const auto& [words, message] : cases) {
    const auto options = parse_options(words);
    EXPECT_THAT(options ? "accepted" : options.error(), testing::HasSubstr(message));
  }
}

}  // namespace objrun::options_test
