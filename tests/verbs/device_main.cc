// SPDX-License-Identifier: Apache-2.0
// main() of tests that need an RDMA device: without one they are skipped, aloud.
#include <gtest/gtest.h>

#include <cstdio>

#include "fabric/verbs/device/device_list.hh"
#include "fabric/verbs/device/port_choice.hh"
#include "tests/file_filter.hh"

int main(int argc, char** argv) {
  if (!obj::select_test_cases(argc, argv)) return 2;
  const auto ports = obj::verbs::choose_ports(obj::verbs::list_devices(), {});
  const std::string why = ports ? ports->front().obstacle : ports.error();
  if (!why.empty()) {
    std::printf("skipped: %s\n", why.c_str());
    return 77;
  }
  return RUN_ALL_TESTS();
}
