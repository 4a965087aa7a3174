// SPDX-License-Identifier: Apache-2.0
// tools/objctl/pages/put_details.hh -- the name and options of an object, as ls, stat and where
// show them.
#pragma once

#include <obj/obj.h>

#include <cstdint>
#include <optional>
#include <string>

#include "tools/objctl/io/json_fields.hh"

namespace objctl {

// A struct obj_item without its info, and small enough to keep millions.
struct PutDetails {
  uint32_t flags = 0;
  uint32_t replicas = 1;
  uint64_t ttl_ms = 0;
  std::string scope{};
  std::string name{};
  std::optional<uint32_t> owner{};
};

PutDetails details_of(const obj_item& item);

// "durable,replicas=2,ttl=60s,scope=job,owner=alice"; empty for a plain put without an owner.
std::string options_text(const PutDetails& details);

// Adds the retention, and the fields that differ from those of a plain put.
void add_fields(const PutDetails& details, Json& fields);

}  // namespace objctl
