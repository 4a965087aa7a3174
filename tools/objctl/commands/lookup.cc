// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/lookup.cc -- lookup and ticket: whether objects exist, and how other nodes
// get them.
#include <algorithm>
#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "tools/objctl/cli/command_table.hh"
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/json_fields.hh"
#include "tools/objctl/io/session.hh"

namespace objctl {
namespace {

constexpr int32_t kLookupTimeoutMs = 10'000;
constexpr size_t kLookupOperations = 64;

std::string presence_line(const ObjectName& object, const obj_presence& found, uint64_t version,
                          bool as_json) {
  constexpr std::array<const char*, 9> kPlaces = {
      "unknown",       "nowhere",        "creating",       "local memory", "local storage",
      "remote memory", "remote storage", "shared storage", "lost"};
  const char* const place = kPlaces.at(found.place);
  const bool is_present = found.status == OBJ_OK;
  const bool is_known = is_present || found.status == OBJ_ENOTFOUND;
  if (as_json) {
    return json_line({{"id", id_text(object.id)},
                      {"present", is_known ? Json(is_present) : Json()},
                      {"place", place},
                      {"data_bytes", found.data_bytes},
                      {"metadata_bytes", found.metadata_bytes},
                      {"version", version}});
  }
  if (!is_present) return id_text(object.id) + "  " + (is_known ? "absent" : place) + "\n";
  return id_text(object.id) + "  present  " + std::to_string(found.data_bytes) + "  " + place +
         "\n";
}

Outcome<int> run_lookup(const Objects& objects, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kRead, kLookupOperations));
  const std::vector<obj_id> ids = ids_of(objects);
  std::vector<obj_presence> found(ids.size());
  std::vector<uint64_t> versions(ids.size());
  const int32_t timeout_ms = global.timeout_ms.value_or(kLookupTimeoutMs);
  const int status = obj_lookup_versions(session.get(), ids.data(), ids.size(), timeout_ms,
                                         found.data(), versions.data());
  bool are_all_present = true;
  for (size_t i = 0; i < ids.size(); i++) {
    are_all_present = are_all_present && found[i].status == OBJ_OK;
    OBJ_DO(print(presence_line(objects[i], found[i], versions[i], global.json)));
  }
  if (status != OBJ_OK) return library_failure(status, "lookup");
  return are_all_present ? kExitOk : kExitFailed;
}

Outcome<int> run_ticket(const Objects& objects, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kRead));
  int worst = kExitOk;
  for (const ObjectName& object : objects) {
    obj_ticket ticket;
    if (const int status = obj_ticket_make(session.get(), &object.id, &ticket); status != OBJ_OK) {
      worst = std::max(
          worst, report(library_failure(status, "ticket " + object.spelling).error(), global));
      continue;
    }
    char text[OBJ_TICKET_TEXT_BYTES];
    obj_ticket_to_text(&ticket, text);
    const std::string line = global.json ? json_line({{"id", id_text(object.id)}, {"ticket", text}})
                                         : std::string(text) + "\n";
    OBJ_DO(print(line));
  }
  return worst;
}

}  // namespace

void add_lookup_commands(CommandTable& table) {
  table.add_for_objects(
      {"lookup", "Tell whether objects exist on any node, and their sizes; exit code 1 if not",
       "  objctl lookup name:shard-1 name:shard-2\n"},
      run_lookup);
  table.add_for_objects(
      {"ticket", "Print tickets, by which other nodes get objects straight from this one",
       "  ssh n2 objctl get \"$(objctl ticket name:model-7)\" model.bin\n"},
      run_ticket);
}

}  // namespace objctl
