// SPDX-License-Identifier: Apache-2.0
// tools/objctl/doctor/peer_checks.hh -- `doctor --peer`: finds the peer's address, and turns the
// result of its test into findings.
#pragma once

#include <expected>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "tools/objctl/doctor/examination.hh"
#include "tools/objctl/io/json_fields.hh"

namespace objctl {

// The host as objd writes it in addresses: "10.0.0.7" or "[2001:db8::7]". IPv4 goes first, as in
// objd. Empty if the host has no address, or the name server has not answered within 5 s.
std::optional<std::string> numeric_host(const std::string& host);

// The numeric HOST:PORT for `typed`, or a problem that says why there is none. `typed` is
//   a node id   of a node in `nodes`, the report of OBJ_STATUS_NODES (null: there is none);
//   HOST:PORT   of any node;
//   a host      and means the other node listed there, or else the port of `own_address`.
std::expected<std::string, Finding> peer_address(
    const std::string& typed, const std::string& own_address, const Json& nodes,
    const std::function<std::optional<std::string>(const std::string&)>& resolve);

// One finding for each step that ran. `report` is the text of obj_test_peer(), `status` that of
// obj_status(), and `nodes` that of OBJ_STATUS_NODES or null.
std::vector<Finding> check_peer(const Json& report, const Json& status, const Json& nodes);

// The problem that objd has no `listen`, and so no path to test.
Finding alone_finding();

}  // namespace objctl
