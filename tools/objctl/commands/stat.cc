// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/stat.cc -- `objctl stat`: what is known about some objects.
#include "tools/objctl/term/columns.hh"
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/term/printable.hh"
#include "tools/objctl/io/session.hh"
#include "tools/objctl/term/number_text.hh"

namespace objctl {
namespace {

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

}  // namespace

Outcome<int> run(const StatOptions& options, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kRead));
  int worst = kExitOk;
  bool is_first = true;
  for (const ObjectName& object : options.objects) {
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

}  // namespace objctl
