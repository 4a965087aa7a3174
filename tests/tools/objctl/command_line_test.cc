// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include "tools/objctl/cli/command_line.hh"
#include "tools/objctl/commands/get_ranges.hh"
#include "tools/objctl/commands/put.hh"
#include "tools/objctl/doctor/gathering.hh"
#include "tools/objctl/pages/listing.hh"

namespace objctl::command_line_test {
namespace {

constexpr const char* kHex = "00112233445566778899aabbccddeeff";

using Arguments = std::vector<std::string>;

// The options of the command that the arguments give.
template <class Options>
Options parsed(const Arguments& arguments) {
  const auto invocation = parse_command_line(arguments);
  if (!invocation) {
    ADD_FAILURE() << invocation.error().error;
    return {};
  }
  const auto* const options = std::any_cast<Options>(&invocation->options);
  if (options == nullptr) ADD_FAILURE() << "another command";
  return options == nullptr ? Options() : *options;
}

GlobalOptions global(const Arguments& arguments) {
  const auto invocation = parse_command_line(arguments);
  EXPECT_TRUE(invocation);
  return invocation ? invocation->global : GlobalOptions();
}

// For a command whose options are private to its file. commands_test.cc checks their effect.
bool accepted(const Arguments& arguments) { return parse_command_line(arguments).has_value(); }

// The complaint about arguments that are wrong.
std::string refused(const Arguments& arguments) {
  const auto invocation = parse_command_line(arguments);
  if (invocation) return "accepted";
  EXPECT_EQ(invocation.error().exit_code, 2);
  EXPECT_EQ(invocation.error().out, "");
  EXPECT_TRUE(invocation.error().error.ends_with("\n"));
  return invocation.error().error;
}

std::string joined(const Arguments& arguments) {
  std::string text;
  for (const std::string& argument : arguments) text += " " + argument;
  return text;
}

TEST(CommandLine, takes_global_options_before_and_after_the_command) {
  for (const Arguments& arguments : {Arguments{"--socket", "/s", "--json", "--timeout", "7", "ls"},
                                     Arguments{"ls", "--socket=/s", "--json", "--timeout=7"}}) {
    const GlobalOptions options = global(arguments);
    EXPECT_EQ(options.socket, "/s");
    EXPECT_TRUE(options.json);
    EXPECT_EQ(options.timeout_ms, 7);
  }
  EXPECT_EQ(global({"ls"}).timeout_ms, std::nullopt);
  EXPECT_EQ(global({"ls", "--timeout", "-1"}).timeout_ms, -1);
  EXPECT_FALSE(global({"ls"}).json);
}

TEST(CommandLine, put_takes_standard_input_and_no_id) {
  const auto options = parsed<PutOptions>({"put", "-"});
  EXPECT_EQ(options.file, "-");
  EXPECT_FALSE(options.object);
  EXPECT_FALSE(options.no_progress);
}

TEST(CommandLine, put_takes_an_id_or_a_name) {
  EXPECT_EQ(id_text(parsed<PutOptions>({"put", "f", "--id", kHex}).object.value().id), kHex);
  const auto by_name = parsed<PutOptions>({"put", "--name", "x", "f", "--metadata", "@m"});
  EXPECT_EQ(id_text(by_name.object.value().id), id_text(object_named("x").id));
  EXPECT_EQ(by_name.file, "f");
  EXPECT_EQ(by_name.metadata, "@m");
  const auto by_named_id = parsed<PutOptions>({"put", "f", "--id", "name:x"});
  EXPECT_EQ(id_text(by_named_id.object.value().id), id_text(object_named("x").id));
}

TEST(CommandLine, get_takes_an_id_and_a_file) {
  const auto options = parsed<GetOptions>({"get", kHex, "out", "--sync", "--metadata"});
  EXPECT_EQ(id_text(options.object.id), kHex);
  EXPECT_EQ(options.file, "out");
  EXPECT_TRUE(options.sync);
  EXPECT_TRUE(options.metadata_only);
  EXPECT_EQ(parsed<GetOptions>({"get", "name:x"}).file, "");
  EXPECT_EQ(parsed<GetOptions>({"get", "name:x", "-"}).file, "-");
}

TEST(CommandLine, get_takes_only_a_file_beside_a_name) {
  const auto options = parsed<GetOptions>({"get", "--name", "x", "out"});
  EXPECT_EQ(options.object.spelling, "name:x");
  EXPECT_EQ(options.file, "out");
  EXPECT_EQ(parsed<GetOptions>({"get", "--name", "x"}).file, "");
}

// An unset variable of a script is no wish for standard output.
TEST(CommandLine, get_refuses_an_empty_file) {
  for (const Arguments& arguments :
       {Arguments{"get", kHex, ""}, Arguments{"get", "--name", "x", ""},
        Arguments{"get", "", "--name=x"}}) {
    const std::string complaint = refused(arguments);
    EXPECT_NE(complaint.find("FILE: `` must not be empty"), std::string::npos) << complaint;
  }
}

TEST(CommandLine, ls_takes_filters_order_and_columns) {
  const auto options =
      parsed<LsOptions>({"ls", "AB", "-l", "--state", "sealed,creating", "--min-size", "64M",
                         "--sort", "size", "-r", "--limit", "5"});
  EXPECT_EQ(options.filter.id_prefix, "ab");
  EXPECT_EQ(options.filter.states, (std::vector<uint32_t>{OBJ_STATE_SEALED, OBJ_STATE_CREATING}));
  EXPECT_EQ(options.filter.size_bytes_min, uint64_t{64} << 20);
  EXPECT_EQ(options.order.key, ListingOrder::Key::kSize);
  EXPECT_TRUE(options.order.is_reversed);
  EXPECT_TRUE(options.columns.is_long);
  EXPECT_EQ(options.limit, 5u);
}

TEST(CommandLine, ls_shows_the_whole_cluster_by_name_unless_told_otherwise) {
  EXPECT_EQ(parsed<LsOptions>({"ls", "--local"}).order.key, ListingOrder::Key::kId);
  const auto options = parsed<LsOptions>({"ls"});
  EXPECT_TRUE(options.columns.is_cluster);
  EXPECT_EQ(options.order.key, ListingOrder::Key::kName);
  EXPECT_FALSE(options.order.is_reversed);
  EXPECT_EQ(options.limit, std::nullopt);
  EXPECT_TRUE(options.filter.admits(obj_info{}));
}

TEST(CommandLine, takes_several_objects) {
  EXPECT_EQ(parsed<Objects>({"stat", kHex}).size(), 1u);
  EXPECT_EQ(parsed<Objects>({"contains", kHex, kHex}).size(), 2u);
  EXPECT_TRUE(accepted({"rm", kHex, "name:a", "name:b"}));
  EXPECT_TRUE(accepted({"rm", "--prefix", "", "--force"}));
  EXPECT_TRUE(accepted({"drain", "--evict"}));
  EXPECT_TRUE(accepted({"pin", "name:a", "--owner", "serving", "name:b"}));
  EXPECT_TRUE(accepted({"unpin", "name:a", "--owner", "x"}));
  EXPECT_TRUE(accepted({"wait", "name:a", "name:b", "--count", "2"}));
  EXPECT_TRUE(accepted({"wait", "name:a"}));
}

TEST(CommandLine, status_top_and_completion_take_their_options) {
  EXPECT_TRUE(accepted({"status", "--audit"}));
  EXPECT_TRUE(accepted({"top", "-n", "3", "-d", "0.5"}));
  EXPECT_TRUE(accepted({"top"}));
  EXPECT_EQ(parsed<std::string>({"completion", "bash"}), "bash");
}

TEST(CommandLine, refuses_what_is_wrong_and_says_so_in_one_line) {
  const std::vector<Arguments> wrong = {
      {},
      {"frobnicate"},
      {"--bogus"},
      {"ls", "--bogus"},
      {"put"},
      {"put", "a", "b"},
      {"put", ""},
      {"put", "f", "--id", "xyz"},
      {"put", "f", "--id", kHex, "--name", "x"},
      {"put", "f", "--name", ""},
      {"put", "f", "--keep", "--cache"},
      {"put", "f", "--cache", "--replicas", "2"},
      {"put", "f", "--cache", "--durable"},
      {"put", "f", "--replicas", "0"},
      {"put", "f", "--replicas", "-1"},
      {"put", "f", "--replicas", "1000"},
      {"put", "f", "--scope", ""},
      {"put", "f", "--scope=", "--keep"},
      {"put", "f", "--name=", "--keep"},
      {"rm", "--prefix=", kHex},
      {"put", "f", "--ttl", "0"},
      {"put", "f", "--ttl", "-1"},
      {"put", "f", "--ttl", "nan"},
      {"put", "f", "--ttl", "1e30"},
      {"put", "f", "--ttl", "5m"},
      {"get"},
      {"get", "xyz"},
      {"get", "--name", "x", "out", "another"},
      {"rm"},
      {"rm", kHex, "xyz"},
      {"rm", "--prefix", ""},
      {"rm", "--prefix", "a", kHex},
      {"rm", "--force", kHex},
      {"ls", "--prefix", std::string(1025, 'x')},
      {"ls", "xyz"},
      {"ls", "--local", "--cluster"},
      {"ls", "--local", "--under-replicated"},
      {"rm", "--partial", kHex},
      {"put", "f", "--exclusive", "--replace"},
      {"ls", "--state", "gone"},
      {"ls", "--min-size", "big"},
      {"ls", "--sort", "1"},
      {"ls", "--limit", "-1"},
      {"ls", "--limit", "99999999999999999999"},
      {"wait", kHex, "--count", "-1"},
      {"wait", kHex, "--count", "one"},
      {"top", "-n", "-1"},
      {"pin", kHex},
      {"pin", kHex, "--owner", ""},
      {"pin", kHex, "--owner", std::string(32, 'x')},
      {"wait", kHex, "--count", "2"},
      {"top", "-d", "0"},
      {"top", "-n", "0"},
      {"where"},
      {"prefetch"},
      {"push", kHex},
      {"push", kHex, "--node", "0"},
      {"push", kHex, "--node", "4294967296"},
      {"push", kHex, "--node", "-1"},
      {"transfers", "-n", "2"},
      {"transfers", "--delay", "2"},
      {"doctor", "--memory", "lots"},
      {"doctor", "--listen", "7461"},
      {"completion"},
      {"completion", "zsh"},
      {"--timeout", "-2", "ls"},
      {"--timeout", "soon", "ls"},
      {"--socket", "", "ls"},
  };
  for (const Arguments& arguments : wrong) {
    const std::string complaint = refused(arguments);
    EXPECT_TRUE(complaint.starts_with("objctl: usage: ")) << complaint << " " << joined(arguments);
    EXPECT_EQ(complaint.find('\n'), complaint.size() - 1) << complaint;
  }
}

TEST(CommandLine, takes_the_arguments_of_the_cluster_commands) {
  EXPECT_EQ(parsed<Objects>({"where", kHex, "name:x"}).size(), 2u);
  EXPECT_EQ(parsed<Objects>({"prefetch", kHex}).size(), 1u);
  EXPECT_TRUE(accepted({"push", kHex, "name:x", "--node", "4294967295"}));
  EXPECT_TRUE(accepted({"transfers", "-w", "-n", "3", "-d", "0.5"}));
  EXPECT_EQ(parsed<DoctorOptions>({"doctor"}).memory_bytes, std::nullopt);
  const auto doctor = parsed<DoctorOptions>({"doctor", "--memory", "64G", "--listen", "[::1]:0",
                                             "--directory", "node-1:7462,node-2:7462"});
  EXPECT_EQ(doctor.memory_bytes, uint64_t{64} << 30);
  EXPECT_EQ(doctor.listen, "[::1]:0");
  EXPECT_EQ(doctor.directories, (std::vector<std::string>{"node-1:7462", "node-2:7462"}));
}

TEST(CommandLine, names_the_command_whose_help_is_useful) {
  EXPECT_NE(refused({"pin", kHex}).find("`objctl pin --help`"), std::string::npos);
  EXPECT_NE(refused({"frobnicate"}).find("there is no `frobnicate`"), std::string::npos);
}

TEST(CommandLine, complains_in_json_when_asked_even_if_the_rest_makes_no_sense) {
  const std::string complaint = refused({"frobnicate", "--json"});
  EXPECT_TRUE(complaint.starts_with(R"({"error":"usage: )")) << complaint;
  EXPECT_NE(complaint.find(R"("status":"OBJ_EINVAL")"), std::string::npos) << complaint;
}

TEST(CommandLine, spill_takes_objects_or_all_of_them) {
  EXPECT_TRUE(parse_command_line({"spill", "name:x"}));
  EXPECT_TRUE(parse_command_line({"spill", "--all"}));
  EXPECT_FALSE(parse_command_line({"spill"}));
  EXPECT_FALSE(parse_command_line({"spill", "name:x", "--all"}));
}

TEST(CommandLine, help_and_version_are_no_errors) {
  for (const Arguments& arguments :
       {Arguments{"--help"}, Arguments{"put", "--help"}, Arguments{"--version"}}) {
    const auto invocation = parse_command_line(arguments);
    ASSERT_FALSE(invocation);
    EXPECT_EQ(invocation.error().exit_code, 0);
    EXPECT_EQ(invocation.error().error, "");
    EXPECT_TRUE(invocation.error().out.ends_with("\n"));
  }
}

TEST(CommandLine, help_of_every_command_has_an_example) {
  for (const char* command :
       {"put",        "get",    "ls",     "stat",     "rm",          "pin",          "unpin",
        "contains",   "wait",   "status", "top",      "nodes",       "where",        "transfers",
        "prefetch",   "push",   "drain",  "spill",    "restore",     "spill-status", "doctor",
        "completion", "lookup", "ticket", "put-many", "read-ranges", "forget",       "follow"}) {
    const auto invocation = parse_command_line({command, "--help"});
    ASSERT_FALSE(invocation);
    EXPECT_NE(invocation.error().out.find("\nExamples:\n"), std::string::npos) << command;
  }
}

}  // namespace
}  // namespace objctl::command_line_test
