// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/pages/put_details.hh"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <vector>

#include "tools/objctl/term/printable.hh"
#include "tools/objctl/term/user_text.hh"

namespace objctl {
namespace {

// Null for what is no object, such as a common prefix.
const char* retention_text(uint32_t flags) {
  if ((flags & OBJ_PUT_KEEP) != 0) return "keep";
  return (flags & OBJ_PUT_CACHE) != 0 ? "cache" : nullptr;
}

// JSON cannot hold bytes that are not UTF-8, so such a text is also given in hex.
void add_text_field(const std::string& key, const std::string& text, Json& fields) {
  if (text.empty()) return;
  fields[key] = text;
  if (is_utf8(text)) return;
  std::string hex;
  for (const char byte : text) hex += fmt::format("{:02x}", static_cast<uint8_t>(byte));
  fields[key + "_hex"] = hex;
}

}  // namespace

PutDetails details_of(const obj_item& item) {
  const obj_entry& entry = item.entry;
  return {entry.flags,  entry.replicas,
          entry.ttl_ms, entry.scope,
          entry.name,   item.has_owner != 0 ? std::optional(item.owner) : std::nullopt};
}

std::string options_text(const PutDetails& details) {
  std::vector<std::string> words;
  if ((details.flags & OBJ_PUT_CACHE) != 0) words.emplace_back("cache");
  if ((details.flags & OBJ_PUT_DURABLE) != 0) words.emplace_back("durable");
  if (details.replicas > 1) words.push_back("replicas=" + std::to_string(details.replicas));
  if (details.ttl_ms > 0) words.push_back(fmt::format("ttl={}s", (details.ttl_ms + 999) / 1000));
  if (!details.scope.empty()) words.push_back("scope=" + quoted_name(details.scope));
  if (details.owner) words.push_back("owner=" + user_text(*details.owner));
  return fmt::format("{}", fmt::join(words, ","));
}

void add_fields(const PutDetails& details, Json& fields) {
  add_text_field("name", details.name, fields);
  if (const char* const retention = retention_text(details.flags)) fields["retention"] = retention;
  if ((details.flags & OBJ_PUT_DURABLE) != 0) fields["durable"] = true;
  if (details.replicas > 1) fields["replicas"] = details.replicas;
  if (details.ttl_ms > 0) fields["ttl_s"] = static_cast<double>(details.ttl_ms) / 1000;
  add_text_field("scope", details.scope, fields);
  if (!details.owner) return;
  fields["owner"] = *details.owner;
  fields["owner_name"] = user_text(*details.owner);
}

}  // namespace objctl
