// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/cluster.cc -- nodes and where: the nodes of the cluster, and which of them
// have an object.
#include <algorithm>

#include "tools/objctl/cli/command_table.hh"
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/session.hh"
#include "tools/objctl/pages/cluster_pages.hh"
#include "tools/objctl/pages/put_details.hh"
#include "tools/objctl/term/printable.hh"

namespace objctl {
namespace {

// Empty if the object has gone since it was located.
PutDetails details_in_cluster(const Session& session, const obj_id& id) {
  obj_item item;
  return obj_describe_item(session.get(), &id, OBJ_CLUSTER, &item) == OBJ_OK ? details_of(item)
                                                                             : PutDetails{};
}

std::string where_text(const ObjectName& object, Json report, const PutDetails& details,
                       bool as_json) {
  if (as_json) {
    add_fields(details, report);
    return json_line(report);
  }
  std::string page = where_page(object, report);
  const std::string options = options_text(details);
  const size_t second_line = page.find('\n') + 1;
  if (!options.empty()) page.insert(second_line, "  options  " + options + "\n");
  if (!details.name.empty())
    page.insert(second_line, "  name     " + quoted_name(details.name) + "\n");
  return page;
}

Outcome<int> run_nodes(const NoOptions&, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kRead));
  OBJ_TRY(const Json report, cluster_report(session, OBJ_STATUS_NODES, "nodes"));
  OBJ_DO(print(global.json ? json_line(report) : nodes_page(report)));
  return kExitOk;
}

Outcome<int> run_where(const Objects& objects, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kRead));
  int worst = kExitOk;
  for (const ObjectName& object : objects) {
    const Outcome<Json> found = location_report(session, object);
    if (!found.has_value()) {
      worst = std::max(worst, report(found.error(), global));
      if (found.error().status == OBJ_EDISCONNECTED) break;
      continue;
    }
    const PutDetails details =
        is_somewhere(*found) ? details_in_cluster(session, object.id) : PutDetails{};
    OBJ_DO(print(where_text(object, *found, details, global.json)));
    if (!is_somewhere(*found)) worst = std::max<int>(worst, kExitFailed);
  }
  return worst;
}

}  // namespace

void add_cluster_commands(CommandTable& table) {
  table.add({"nodes", "Show the nodes of the cluster",
             "  objctl nodes --json | jq '.nodes[] | select(.status == \"dead\")'\n"},
            run_nodes);
  table.add_for_objects(
      {"where", "Show which nodes have objects; exit code 1 if no node has one of them",
       "  objctl where name:model-7\n"},
      run_where);
}

}  // namespace objctl
