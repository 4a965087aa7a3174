// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/objects.cc -- stat, pin, unpin, contains and wait: commands on the
// objects that they name.
#include <algorithm>
#include <span>
#include <vector>

#include "tools/objctl/cli/command_table.hh"
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/json_fields.hh"
#include "tools/objctl/io/session.hh"
#include "tools/objctl/pages/listing.hh"
#include "tools/objctl/term/columns.hh"
#include "tools/objctl/term/number_text.hh"
#include "tools/objctl/term/printable.hh"

namespace objctl {
namespace {

struct PinOptions {
  std::vector<ObjectName> objects;
  std::string owner;  // 1..OBJ_OWNER_BYTES_MAX bytes
};

struct WaitOptions {
  std::vector<ObjectName> objects;
  std::optional<uint64_t> count;  // nothing: all of them
};

std::string exact_size(uint64_t size_bytes) {
  return human_size(size_bytes) + " (" + grouped(size_bytes) + " bytes)";
}

// `url`: of its record in storage; empty: there is none.
std::string page_of(const Listed& info, const std::string& url) {
  Columns page({{"", Columns::Side::kLeft}, {"", Columns::Side::kLeft}});
  page.add({"id", id_text(info.id)});
  if (!info.put.name.empty()) page.add({"name", quoted_name(info.put.name)});
  page.add({"state", state_text(info.state)});
  page.add({"data", exact_size(info.data_bytes)});
  page.add({"metadata", exact_size(info.metadata_bytes)});
  const std::string options = options_text(info.put);
  if (!options.empty()) page.add({"options", options});
  page.add({"views", std::to_string(info.views)});
  page.add({"owner pins", std::to_string(info.owner_pins)});
  if (info.creator_pid != 0) page.add({"creator", "pid " + std::to_string(info.creator_pid)});
  page.add({"generation", std::to_string(info.generation)});
  if (!url.empty()) page.add({"in storage", printable(url)});
  return page.text();
}

Outcome<std::string> describe(const Session& session, const ObjectName& object, bool as_json) {
  Listed info = {};
  obj_item item;
  const std::string what = "stat " + object.spelling;
  int status = obj_stat(session.get(), &object.id, &info);
  if (status == OBJ_OK) status = obj_describe_item(session.get(), &object.id, 0, &item);
  if (status != OBJ_OK) return library_failure(status, what);
  info.put = details_of(item);
  OBJ_TRY(const std::string url, session.record_url(object.id, what));
  if (!as_json) return page_of(info, url);
  Json fields = listing_fields(info, {.is_long = true});
  if (!url.empty()) fields["url"] = url;
  return json_line(fields);
}

std::string answer(const ObjectName& object, bool is_present, bool as_json) {
  if (as_json) return json_line({{"id", id_text(object.id)}, {"present", is_present}});
  return id_text(object.id) + (is_present ? "  present\n" : "  absent\n");
}

// The ids of the objects that are here, one a line; as JSON also of those that are not.
std::string found(const WaitOptions& options, const std::vector<uint8_t>& ready, bool as_json) {
  std::string text;
  Json present = Json::array();
  Json missing = Json::array();
  for (size_t i = 0; i < options.objects.size(); i++) {
    const std::string id = id_text(options.objects[i].id);
    (ready[i] != 0 ? present : missing).push_back(id);
    if (ready[i] != 0) text += id + "\n";
  }
  return as_json ? json_line({{"ready", present}, {"missing", missing}}) : text;
}

Outcome<int> run_stat(const Objects& objects, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kRead));
  int worst = kExitOk;
  bool is_first = true;
  for (const ObjectName& object : objects) {
    const Outcome<std::string> text = describe(session, object, global.json);
    if (text.has_value()) {
      const bool needs_gap = !std::exchange(is_first, false) && !global.json;
      OBJ_DO(print(needs_gap ? "\n" + *text : *text));
    } else {
      worst = std::max(worst, report(text.error(), global));
    }
  }
  return worst;
}

Outcome<int> run_pin(const PinOptions& options, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kWrite));
  return for_each_object(options.objects, "pin", global, [&](const obj_id& id) {
    return obj_pin(session.get(), &id, options.owner.c_str());
  });
}

Outcome<int> run_unpin(const PinOptions& options, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kWrite));
  return for_each_object(options.objects, "unpin", global, [&](const obj_id& id) {
    return obj_unpin(session.get(), &id, options.owner.c_str());
  });
}

Outcome<int> run_contains(const Objects& objects, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kRead));
  bool all_present = true;
  for (const ObjectName& object : objects) {
    int present = 0;
    const int status = obj_contains(session.get(), &object.id, &present);
    if (status != OBJ_OK) return library_failure(status, "contains " + object.spelling);
    all_present = all_present && present != 0;
    OBJ_DO(print(answer(object, present != 0, global.json)));
  }
  return all_present ? kExitOk : kExitFailed;
}

Outcome<int> run_wait(const WaitOptions& options, const GlobalOptions& global) {
  const size_t count = options.objects.size();
  OBJ_TRY(const Session session,
          Session::open(global, Session::Access::kRead, Session::kDaemonDefault));
  const std::vector<obj_id> ids = ids_of(options.objects);
  std::vector<uint8_t> ready(count);
  size_t ready_count = 0;
  const int status = obj_wait(session.get(), ids.data(), count, options.count.value_or(count),
                              global.timeout_ms.value_or(OBJ_FOREVER), ready.data(), &ready_count);
  // Printing must not stand between the call and its message.
  const auto failure = library_failure(status, "wait");
  if (status == OBJ_OK || status == OBJ_ETIMEOUT) {
    OBJ_DO(print(found(options, ready, global.json)));
  }
  if (status != OBJ_OK) return failure;
  return kExitOk;
}

Problem finish_wait(WaitOptions& options) {
  if (options.count.value_or(0) <= options.objects.size()) return {};
  return "--count is more than the ids given";
}

void add_pin_arguments(CommandTable::Entry<PinOptions> entry) {
  add_objects(entry.app, entry.options.objects);
  entry.app.add_option("--owner", entry.options.owner, "On whose behalf: a name of 1 to 31 bytes")
      ->required()
      ->check(is_owner())
      ->type_name("NAME");
}

}  // namespace

void add_object_commands(CommandTable& table) {
  table.add_for_objects(
      {"stat", "Show what is known about objects", "  objctl stat name:model-7\n"}, run_stat);

  add_rm_command(table);

  add_pin_arguments(
      table.add({"pin", "Keep objects in memory on behalf of an owner, until unpinned or deleted",
                 "  objctl pin name:model-7 --owner serving\n"},
                run_pin));
  add_pin_arguments(table.add(
      {"unpin", "End the pins of an owner", "  objctl unpin name:model-7 --owner serving\n"},
      run_unpin));

  table.add_for_objects(
      {"contains", "Tell whether objects are on this node; exit code 1 if one is not",
       "  objctl contains name:model-7 || objctl prefetch name:model-7\n"},
      run_contains);

  const auto wait =
      table.add({"wait", "Wait until objects are here; prints the ids of those that are",
                 "  objctl wait --count 1 --timeout 60000 name:shard-1 name:shard-2\n"},
                run_wait, finish_wait);
  add_objects(wait.app, wait.options.objects);
  wait.app
      .add_option("--count", wait.options.count, "Until so many of them are here; otherwise all")
      ->check(is_count())
      ->type_name("COUNT");
}

}  // namespace objctl
