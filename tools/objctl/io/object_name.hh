// SPDX-License-Identifier: Apache-2.0
// tools/objctl/io/object_name.hh -- how people write an object's id: 32 hex digits, name:NAME or a
// ticket.
#pragma once

#include <obj/obj.h>

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace objctl {

struct ObjectName {
  std::string spelling;  // as the user wrote it, for messages
  obj_id id;
  std::optional<obj_ticket> ticket{};  // if it was written as one
};

// Nothing if `text` has none of these forms. A name is any text that is not empty.
std::optional<ObjectName> object_name_from(std::string_view text);

// The object called `name` by obj_id_from_name().  REQUIRES: not empty.
ObjectName object_named(std::string_view name);

// A random id, spelled in hex digits.
ObjectName random_object();

// The NAME of name:NAME; empty if the object was written as hex digits.
std::string_view name_in(const ObjectName& object);

// 32 lower-case hex digits.
std::string id_text(const obj_id& id);

std::vector<obj_id> ids_of(std::span<const ObjectName> objects);

}  // namespace objctl
