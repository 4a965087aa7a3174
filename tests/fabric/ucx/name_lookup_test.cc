// SPDX-License-Identifier: Apache-2.0
// What a name server does, or does not, never keeps the caller waiting.
#include "fabric/ucx/socket_address.hh"

#include <gtest/gtest.h>

#include <thread>

#include "fabric/listening_port.hh"
#include "tests/fabric/ucx/name_server.hh"
#include "tests/fabric/ucx/test_node.hh"
#include "tests/counts.hh"

namespace obj::ucx {
namespace {

constexpr const char* kName = "directory.test:7001";

// What find() says, once it says something else than `not_this`.
std::string next_answer(NameLookup& lookup, const std::string& not_this) {
  const auto until = std::chrono::steady_clock::now() + std::chrono::seconds(20);
  while (std::chrono::steady_clock::now() < until) {
    const auto address = lookup.find(kName);
    const std::string text = address ? to_string(address->storage) : "";
    if (text != not_this) return text;
    std::this_thread::yield();
  }
  return not_this;
}

TEST(NameLookup, answers_digits_at_once_and_asks_nobody) {
  NameLookup lookup;
  for (const char* const text : {"10.0.0.7:7000", "[::1]:7000"}) {
    const auto address = lookup.find(text);
    ASSERT_TRUE(address) << text;
    EXPECT_EQ(to_string(address->storage), text);
  }
  EXPECT_EQ(lookup.find("no-address").error().code, ErrorCode::kInvalid);
  EXPECT_EQ(name_server().asked(), 0);
}

TEST(NameLookup, keeps_the_last_address_while_the_name_server_is_silent) {
  NameLookup lookup;
  name_server().set_answer("");
  const int asked_before = name_server().asked();
  for (int i = 0; i < 100; i++) EXPECT_EQ(lookup.find(kName).error().code, ErrorCode::kTimeout);
  name_server().set_answer("10.0.0.7");
  EXPECT_EQ(next_answer(lookup, ""), "10.0.0.7:7001");
  if (counts_are_checked()) {
    EXPECT_LE(name_server().asked() - asked_before, 2) << "one at a time";
  }

  name_server().set_answer("10.0.0.8");
  EXPECT_EQ(next_answer(lookup, "10.0.0.7:7001"), "10.0.0.8:7001");
  name_server().set_answer("");
  for (int i = 0; i < 100; i++) {
    const auto address = lookup.find(kName);
    ASSERT_TRUE(address);
    EXPECT_EQ(to_string(address->storage), "10.0.0.8:7001");
  }
}

TEST(NameLookup, says_that_there_is_no_such_name) {
  NameLookup lookup;
  name_server().set_answer("no such name");
  const auto until = std::chrono::steady_clock::now() + std::chrono::seconds(20);
  auto address = lookup.find(kName);
  while (address.error().code == ErrorCode::kTimeout && std::chrono::steady_clock::now() < until) {
    std::this_thread::yield();
    address = lookup.find(kName);
  }
  EXPECT_EQ(address.error().code, ErrorCode::kInvalid);
}

TEST(NameLookup, a_dial_without_an_answer_ends_when_the_directory_moves) {
  const ListeningPort mute = listen_within({}, parse_socket_address("127.0.0.1:0").value()).value();
  TestNode client({.connect_timeout_ms = 60'000}, false);
  client.fabric->attach(Service::kDirectory, client.handler);
  MessageTransport& transport = client.fabric->transport(Service::kDirectory);
  name_server().set_answer("127.0.0.1");
  const std::string name = "directory.test:" + std::to_string(mute.port);
  ASSERT_TRUE(run_until({&client}, [&] { return transport.dial(name).has_value(); }));
  const auto has_ended = [&] { return !client.handler.down.empty(); };
  EXPECT_FALSE(run_until({&client}, has_ended, 800));
  name_server().set_answer("127.0.0.2");
  ASSERT_TRUE(run_until({&client}, has_ended));
  EXPECT_EQ(client.handler.down.begin()->second.code, ErrorCode::kStale);
}

}  // namespace
}  // namespace obj::ucx
