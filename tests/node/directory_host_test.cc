// SPDX-License-Identifier: Apache-2.0
// Goal: a directory that cannot listen says which port it wanted, why it has it not, and what
// mends it.
// Method: real ones, on addresses and devices that are not there.
#include "directory/host/directory_host.hh"

#include <gtest/gtest.h>

#include <string>

namespace obj {
namespace {

// Of the start of a directory as objd runs it.
std::string refusal(const std::string& listen, const std::string& net_devices = "") {
  DirectoryHostOptions options;
  options.fabric.listen = listen;
  options.fabric.net_devices = net_devices;
  const auto thread = DirectoryThread::start(options);
  return thread ? "" : thread.error();
}

void expect_part(const std::string& text, const std::string& part) {
  EXPECT_NE(text.find(part), std::string::npos) << part << " is not in: " << text;
}

TEST(DirectoryHost, says_whose_port_it_is_and_why_it_cannot_be_had) {
  const std::string foreign = refusal("192.0.2.1:7462");
  for (const char* const part : {"the one after `listen`", "192.0.2.1:7462",
                                 "Cannot assign requested address", "an address of this machine"}) {
    expect_part(foreign, part);
  }
  DirectoryHostOptions options;
  options.fabric.listen = "127.0.0.1:0";
  const auto first = DirectoryHost::start(options);
  ASSERT_TRUE(first.has_value()) << first.error();
  expect_part(refusal((*first)->address()), "Address already in use");
}

TEST(DirectoryHost, blames_net_devices_for_a_device_that_is_not_there) {
  const std::string trouble = refusal("127.0.0.1:0", "eth99");
  expect_part(trouble, "net_devices");
  EXPECT_EQ(trouble.find("free port"), std::string::npos) << trouble;
}

}  // namespace
}  // namespace obj
