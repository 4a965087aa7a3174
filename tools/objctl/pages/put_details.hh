// SPDX-License-Identifier: Apache-2.0
// tools/objctl/pages/put_details.hh -- the name and options of an object, as ls, stat and where
// show them. Pure.
#pragma once

#include <obj/obj.h>

#include <cstdint>
#include <string>

#include "tools/objctl/io/json_fields.hh"

namespace objctl {

// A struct obj_entry without its info, and small enough to keep millions.
struct PutDetails {
  uint32_t flags = 0;
  uint32_t replicas = 1;
  uint64_t ttl_ms = 0;
  std::string scope{};
  std::string name{};
};

PutDetails details_of(const obj_entry& entry);

// "keep,replicas=2,ttl=60s,scope=job"; empty for a plain put.
std::string options_text(const PutDetails& details);

// Adds the fields that differ from those of a plain put.
void add_fields(const PutDetails& details, Json& fields);

}  // namespace objctl
