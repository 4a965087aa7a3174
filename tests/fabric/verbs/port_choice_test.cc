// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/device/port_choice.hh"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "fabric/verbs/read_owner.hh"

namespace obj::verbs {
namespace {

using testing::HasSubstr;

GidEntry ipv4(const char* address, uint32_t index = 1) {
  return {*gid_of_address(address), GidKind::kRoceV2Ipv4, index};
}

PortInfo active(uint8_t number, const char* address, uint64_t gbit_per_s = 100) {
  return {.number = number,
          .is_active = true,
          .is_ethernet = true,
          .state = "PORT_ACTIVE",
          .bits_per_s = gbit_per_s * 1'000'000'000,
          .gids = {ipv4(address)}};
}

DeviceInfo device(const char* name, std::vector<PortInfo> ports) {
  DeviceInfo info;
  info.name = name;
  info.ports = std::move(ports);
  return info;
}

std::vector<std::string> names(const std::vector<ChosenPort>& ports) {
  std::vector<std::string> result;
  for (const ChosenPort& port : ports) {
    result.push_back(port.device + ":" + std::to_string(port.port));
  }
  return result;
}

TEST(PortChoice, takes_the_fastest_ports_and_first_that_with_the_address) {
  const DeviceInfo devices[] = {device("slow", {active(1, "10.0.0.1", 25)}),
                                device("fast", {active(1, "10.1.0.1", 400)}),
                                device("storage", {active(1, "10.2.0.1", 400)})};
  const auto chosen = [&](const char* address) {
    return names(*choose_ports(devices, {.devices = "", .address = gid_of_address(address)}));
  };
  EXPECT_EQ(chosen("10.2.0.1"), (std::vector<std::string>{"storage:1", "fast:1"}));
  EXPECT_EQ(chosen("10.0.0.1"), (std::vector<std::string>{"fast:1", "storage:1", "slow:1"}));
}

TEST(PortChoice, opens_a_further_port_only_when_it_is_as_fast_and_has_an_address) {
  std::vector devices{device("a", {active(1, "10.1.0.1", 400)}),
                      device("b", {active(1, "10.2.0.1", 25)})};
  PortInfo& late = devices[1].ports[0];
  late.is_active = false;
  const std::vector<ChosenPort> ports = choose_ports(devices, {}).value();
  ASSERT_EQ(names(ports), (std::vector<std::string>{"a:1", "b:1"}));
  late.is_active = true;
  EXPECT_THAT(choose_again(devices, ports[1]).error(), HasSubstr("slower"));
  late.bits_per_s = ports[0].bits_per_s;
  late.gids[0].kind = GidKind::kRoceV2LinkLocal;
  EXPECT_THAT(choose_again(devices, ports[1]).error(), HasSubstr("no IP address"));
  late.gids[0].kind = GidKind::kRoceV2Ipv4;
  EXPECT_EQ(choose_again(devices, ports[1])->name(), "b:1");
  devices[0].ports[0].is_active = false;
  EXPECT_FALSE(choose_again(devices, ports[0])) << "two rails would share one port";
}

TEST(PortChoice, makes_slower_ports_spares_under_all_but_not_those_that_are_named) {
  const DeviceInfo devices[] = {device("a", {active(1, "10.1.0.1", 25)}),
                                device("b", {active(1, "10.2.0.1", 400)}),
                                device("c", {active(1, "10.3.0.1", 100)})};
  const auto spares = [&](const char* wish) {
    std::vector<ChosenPort> ports = choose_ports(devices, {wish, {}}).value();
    std::erase_if(ports, [](const ChosenPort& port) { return !port.is_spare; });
    return names(ports);
  };
  EXPECT_THAT(spares("all"), testing::ElementsAre("c:1", "a:1"));
  EXPECT_THAT(spares("a,b,c"), testing::IsEmpty());
}

TEST(PortChoice, warns_of_a_faster_port_that_is_not_named) {
  const DeviceInfo devices[] = {device("slow", {active(1, "10.0.0.1", 25)}),
                                device("fast", {active(1, "10.1.0.1", 400)})};
  EXPECT_THAT(faster_port_unused(devices, *choose_ports(devices, {"slow", {}})).value_or(""),
              HasSubstr("fast:1 has 400 Gbit/s"));
  EXPECT_EQ(faster_port_unused(devices, *choose_ports(devices, {"all", {}})), std::nullopt);
}

TEST(PortChoice, takes_the_port_in_the_configured_subnet_although_it_is_slower) {
  const DeviceInfo devices[] = {device("fast", {active(1, "10.1.0.1", 400)}),
                                device("storage", {active(1, "10.2.0.1", 100)})};
  const PortWishes wishes{.devices = "", .address = {}, .within = parse_prefix("10.2.0.0/16")};
  EXPECT_EQ(names(*choose_ports(devices, wishes)), std::vector<std::string>{"storage:1"});
}

TEST(PortChoice, takes_the_port_that_the_kernel_has_the_address_on) {
  DeviceInfo mlx = device("mlx5_0", {active(1, "0.0.0.1"), active(2, "0.0.0.2")});
  for (PortInfo& port : mlx.ports) {
    port.gids.front().kind = GidKind::kInfiniband;
    port.is_ethernet = false;
  }
  const DeviceInfo devices[] = {device("fast", {active(1, "10.9.0.1")}), mlx};
  const auto chosen = choose_ports(
      devices,
      {.devices = "", .address = gid_of_address("10.2.0.1"), .has_address = PortName{"mlx5_0", 2}});
  EXPECT_EQ(names(*chosen), (std::vector<std::string>{"mlx5_0:2", "mlx5_0:1"}));
  EXPECT_THAT(chosen->front().why, HasSubstr("has the address"));
  // It is a guess, and a name is an order.
  EXPECT_EQ(names(*choose_ports(
                devices, {.devices = "fast", .address = {}, .has_address = PortName{"mlx5_0", 2}})),
            std::vector<std::string>{"fast:1"});
}

TEST(PortChoice, takes_the_ports_that_are_named) {
  const DeviceInfo devices[] = {device("a", {active(1, "10.1.0.1"), active(2, "10.1.1.1")}),
                                device("b", {active(1, "10.2.0.1")})};
  const auto chosen = [&](const char* wish) { return names(*choose_ports(devices, {wish, {}})); };
  EXPECT_EQ(chosen("b"), std::vector<std::string>{"b:1"});
  EXPECT_EQ(chosen("a:2"), std::vector<std::string>{"a:2"});
  EXPECT_EQ(chosen("b,a:1,b"), (std::vector<std::string>{"b:1", "a:1"}));
  EXPECT_EQ(chosen("all"), (std::vector<std::string>{"a:1", "a:2", "b:1"}));
}

TEST(PortChoice, takes_prefixes_patterns_and_exclusions_in_any_case) {
  const DeviceInfo devices[] = {device("mlx5_0", {active(1, "10.0.0.1"), active(2, "10.0.1.1")}),
                                device("mlx5_0v1", {active(1, "10.1.0.1")}),
                                device("mlx5_10", {active(1, "10.2.0.1")}),
                                device("mlx5_bond_0", {active(1, "10.3.0.1", 25)})};
  const auto chosen = [&](const char* wish) {
    std::string text;
    for (const auto ports = choose_ports(devices, {wish, {}});
         const ChosenPort& port : ports.value()) {
      text += port.name() + (port.is_spare ? "(spare) " : " ");
    }
    return text;
  };
  for (const char* wish : {"ALL", "mlx5", "mlx", "MLX5_", "mlx5_*", "*", "^bnxt"}) {
    EXPECT_EQ(chosen(wish), "mlx5_0:1 mlx5_0:2 mlx5_0v1:1 mlx5_10:1 mlx5_bond_0:1(spare) ") << wish;
  }
  EXPECT_EQ(chosen("MLX5_0"), "mlx5_0:1 mlx5_0:2 ");
  EXPECT_EQ(chosen("mlx5:2"), "mlx5_0:2 ");
  EXPECT_EQ(chosen("mlx5_[0-3]"), "mlx5_0:1 mlx5_0:2 ");
  EXPECT_EQ(chosen("mlx5_bond"), "mlx5_bond_0:1 ");
  EXPECT_EQ(chosen("mlx5_10,mlx5_bond_0"), "mlx5_10:1 mlx5_bond_0:1 ");
  EXPECT_EQ(chosen("^mlx5_bond,mlx5_0:1"), "mlx5_0:2 mlx5_0v1:1 mlx5_10:1 ");
  EXPECT_EQ(chosen("mlx5_1"), "mlx5_1 ") << "it is awaited";
}

TEST(PortChoice, awaits_a_card_of_a_prefix_or_one_that_is_not_excluded) {
  const DeviceInfo early[] = {device("irdma0", {active(1, "10.0.0.1")})};
  const DeviceInfo late[] = {early[0], device("mlx5_0", {active(1, "10.1.0.1")})};
  for (const char* wish : {"mlx5", "^irdma"}) {
    const ChosenPort awaited = choose_ports(early, {wish, {}}).value().at(0);
    EXPECT_FALSE(choose_again(early, awaited).has_value()) << wish;
    EXPECT_EQ(choose_again(late, awaited).value().name(), "mlx5_0:1") << wish;
  }
}

TEST(PortChoice, replaces_a_port_that_is_gone_only_if_nobody_named_it_and_by_no_slower_one) {
  const DeviceInfo before[] = {device("mlx5_0", {active(1, "10.1.0.7")})};
  const DeviceInfo equal[] = {device("mlx5_1", {active(1, "10.1.0.7")})};
  const DeviceInfo slower[] = {device("mlx5_1", {active(1, "10.1.0.7", 25)})};
  const ChosenPort automatic = choose_ports(before, {})->front();
  const ChosenPort named = choose_ports(before, {"mlx5_0", {}})->front();
  EXPECT_EQ(choose_again(before, named)->name(), "mlx5_0:1");
  EXPECT_EQ(choose_again(equal, automatic)->name(), "mlx5_1:1");
  EXPECT_THAT(choose_again(slower, automatic).error(), HasSubstr("mlx5_0:1"));
  EXPECT_THAT(choose_again(equal, named).error(), HasSubstr("mlx5_0:1"));
}

TEST(PortChoice, names_every_candidate_with_what_is_wrong) {
  PortInfo down = active(1, "10.1.0.1");
  down.is_active = false;
  down.state = "PORT_DOWN";
  PortInfo nameless = active(2, "10.1.0.2");
  nameless.gids.clear();
  DeviceInfo iwarp = device("siw0", {active(1, "10.3.0.1")});
  iwarp.family = DeviceFamily::kIwarp;
  DeviceInfo locked;
  locked.name = "mlx5_3";
  locked.problem = "cannot be opened: Permission denied";
  const DeviceInfo devices[] = {device("mlx5_0", {down, nameless}), iwarp, locked};
  const auto none = choose_ports(devices, {"siw0", {}});
  ASSERT_FALSE(none.has_value());
  for (const char* part : {"mlx5_0:1 (port is not active: PORT_DOWN)", "mlx5_0:2 (no GID",
                           "siw0:1 (iWARP", "mlx5_3 (cannot be opened: Permission denied)"}) {
    EXPECT_THAT(none.error(), HasSubstr(part));
  }
  const auto unknown = choose_ports(devices, {.devices = "mlx5_9", .address = {}});
  EXPECT_EQ(unknown.value().at(0).name(), "mlx5_9") << "its driver may load later";
  EXPECT_THAT(unknown.value().at(0).obstacle, HasSubstr("candidates: "));
  EXPECT_THAT(choose_ports(devices, {"mlx5_0:7", {}}).error(), HasSubstr("rdma_device = mlx5_0:7"));
  EXPECT_THAT(choose_ports({}, {}).value().at(0).obstacle, HasSubstr("no RDMA device"));
}

TEST(PortChoice, refuses_more_ports_than_can_be_used) {
  std::vector<DeviceInfo> devices;
  for (size_t i = 0; i <= kPortsMax; i++) {
    devices.push_back(device(std::to_string(i).c_str(), {active(1, "10.1.0.1")}));
  }
  EXPECT_THAT(choose_ports(devices, {"all", {}}).error(), HasSubstr("at most 16"));
  devices.front().ports.front().is_active = false;
  const auto chosen = choose_ports(devices, {"all", {}});
  EXPECT_EQ(std::ranges::count(*chosen, "", &ChosenPort::obstacle), kPortsMax);
  EXPECT_EQ(chosen->size(), kPortsMax);
}

// ---- the owner's side ---------------------------------------------------------------------------

OfferedLane reader(const char* address, uint8_t index = 0, const char* rail = "") {
  return {.index = index,
          .reader = {.gid = *gid_of_address(address), .kind = GidKind::kRoceV2Ipv4},
          .rail_id = rail_id(rail)};
}

AdapterFacts facts(const std::string& address, uint32_t prefix_bits = 24) {
  const GidEntry gid = ipv4(address.c_str());
  return {.name = address, .gids = {gid}, .subnets = {{gid.gid, 96 + prefix_bits}}};
}

// The owner's port for each lane of a reader that has these addresses, and names of its own.
std::vector<int> ports_for(const std::vector<AdapterFacts>& owner,
                           const std::vector<const char*>& addresses) {
  std::vector<OwnerPort> ports;
  for (const AdapterFacts& each : owner) ports.push_back({&each, true});
  std::vector<OfferedLane> earlier;
  std::vector<int> matched;
  for (const char* address : addresses) {
    const OfferedLane lane = reader(address, static_cast<uint8_t>(earlier.size()));
    matched.push_back(match_port(ports, lane, earlier)->port);
    earlier.push_back(lane);
  }
  return matched;
}

TEST(PortMatch, answers_with_the_port_of_the_readers_subnet_whatever_its_name) {
  const AdapterFacts first = facts("10.1.0.7"), second = facts("10.2.0.7");
  const OwnerPort ports[] = {{&first, true}, {&second, true}};
  EXPECT_EQ(match_port(ports, reader("10.1.0.1", 0))->port, 0);
  EXPECT_EQ(match_port(ports, reader("10.1.0.1", 1, "10.2.0.7"))->port, 0);
  EXPECT_EQ(match_port(ports, reader("10.2.0.1", 0))->port, 1);
}

TEST(PortMatch, pairs_ports_of_one_subnet_by_name_or_else_takes_turns) {
  const AdapterFacts first = facts("10.1.0.7"), second = facts("10.1.0.9");
  const OwnerPort ports[] = {{&first, true}, {&second, true}};
  EXPECT_EQ(match_port(ports, reader("10.1.0.8", 0))->port, 0);
  EXPECT_EQ(match_port(ports, reader("10.1.0.8", 1))->port, 1);
  EXPECT_EQ(match_port(ports, reader("10.1.0.8", 0, "10.1.0.9"))->port, 1);
}

TEST(PortMatch, goes_by_the_real_length_of_the_prefix) {
  const AdapterFacts first = facts("10.1.0.255", 16), second = facts("10.1.1.0", 16);
  const OwnerPort pool[] = {{&first, true}, {&second, true}};
  EXPECT_EQ(match_port(pool, reader("10.1.0.8", 0, "10.1.1.0"))->port, 1);
  EXPECT_THAT(ports_for({first, second}, {"10.1.0.8", "10.1.0.9"}), testing::ElementsAre(0, 1));
  EXPECT_THAT(ports_for({facts("10.1.0.1", 26), facts("10.1.0.65", 26)}, {"10.1.0.66", "10.1.0.2"}),
              testing::ElementsAre(1, 0));
}

TEST(PortMatch, spreads_lanes_over_the_ports_of_each_subnet_and_over_routed_ones) {
  EXPECT_THAT(
      ports_for({facts("10.1.0.1"), facts("10.1.0.2"), facts("10.2.0.1"), facts("10.2.0.2")},
                {"10.1.0.8", "10.2.0.8", "10.1.0.9", "10.2.0.9"}),
      testing::ElementsAre(0, 2, 1, 3));
  EXPECT_THAT(
      ports_for({facts("10.1.0.254", 31), facts("10.1.1.0", 31)}, {"10.1.0.8", "10.1.0.10"}),
      testing::ElementsAre(0, 1));
}

TEST(PortMatch, gives_each_usable_port_before_the_second_address_of_any) {
  AdapterFacts both = facts("10.1.0.7");
  both.gids.push_back(ipv4("10.1.1.7", 2));
  const AdapterFacts other = facts("10.2.0.7");
  const OwnerPort ports[] = {{&both, true}, {&other, false}, {&other, true}};
  OfferedLane lane = reader("10.1.0.8");
  for (const char* address : {"10.1.0.7", "10.2.0.7", "10.1.1.7", "10.1.0.7"}) {
    EXPECT_EQ(match_port(ports, lane)->gid.gid, *gid_of_address(address)) << address;
    lane.choice++;
  }
}

TEST(PortMatch, has_none_of_another_kind_and_leaves_lost_ports_out) {
  const AdapterFacts only = facts("10.1.0.7");
  const OwnerPort ports[] = {{}, {&only, false}, {&only, true}};
  EXPECT_EQ(match_port(ports, reader("10.1.0.8"))->port, 2);
  EXPECT_FALSE(match_port(ports, OfferedLane{}).has_value());
}

}  // namespace
}  // namespace obj::verbs
