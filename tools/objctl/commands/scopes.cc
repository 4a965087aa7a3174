// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/scopes.cc -- `objctl scopes` and `objctl scope`: list, change and end
// scopes.
#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "base/attributes.hh"
#include "tools/argument_values.hh"
#include "tools/objctl/cli/command_table.hh"
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/session.hh"
#include "tools/objctl/pages/status_page.hh"
#include "tools/objctl/term/columns.hh"
#include "tools/objctl/term/user_text.hh"

namespace objctl {
namespace {

struct ScopeOptions {
  std::string action;  // "create", "set" or "end"
  std::string name;
  bool is_lasting = false;
  bool is_not_lasting = false;
  std::optional<double> grace_s;
  std::optional<uint64_t> quota_bytes;
};

std::string scopes_page(const Json& report) {
  using enum Columns::Side;
  Columns table({{"SCOPE", kLeft},
                 {"STATE", kLeft},
                 {"MEMBERS", kRight},
                 {"OBJECTS", kRight},
                 {"BYTES", kRight},
                 {"QUOTA", kRight},
                 {"GRACE", kRight},
                 {"OWNER", kLeft}});
  for (const Json& scope : field(report, "scopes")) {
    const auto grace_s = as_number(field(scope, "grace_s"));
    const auto owner = as_count(field(scope, "owner"));
    const bool has_grace = grace_s && as_flag(field(scope, "lasting")) != true;
    table.add({as_text(field(scope, "name")), as_text(field(scope, "state")),
               count_cell(field(scope, "members")), count_cell(field(scope, "objects")),
               size_cell(field(scope, "bytes")), size_cell(field(scope, "quota_bytes")),
               has_grace ? fmt::format("{} s", *grace_s) : "-",
               owner ? user_text(static_cast<uint32_t>(*owner)) : "-"});
  }
  return table.empty() ? "no scopes\n" : table.text();
}

// The library accepts any name, so objctl itself reports a mistyped one.
Outcome<int> end_scope(const Session& session, const std::string& name, const std::string& what) {
  OBJ_TRY(const Json report, cluster_report(session, OBJ_STATUS_SCOPES, what));
  const Json id = obj::scope_id_text(obj::parse_scope_id(name).value_or(obj::scope_id_of(name)));
  const Json& scopes = field(report, "scopes");
  const auto is_named = [&](const Json& scope) { return field(scope, "id") == id; };
  if (std::none_of(scopes.begin(), scopes.end(), is_named)) {
    return std::unexpected(
        Failure{OBJ_ENOTFOUND, what, "there is no such scope: `objctl scopes` lists them"});
  }
  const int status = obj_scope_end(session.get(), name.c_str());
  if (status != OBJ_OK) return library_failure(status, what);
  return kExitOk;
}

Outcome<int> run_scopes(const NoOptions&, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kRead));
  OBJ_TRY(const Json report, cluster_report(session, OBJ_STATUS_SCOPES, "scopes"));
  OBJ_DO(print(global.json ? json_line(report) : scopes_page(report)));
  return kExitOk;
}

Outcome<int> run_scope(const ScopeOptions& options, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kWrite));
  const std::string what = "scope " + options.action + " " + options.name;
  if (options.action == "end") return end_scope(session, options.name, what);
  obj_scope_options settings = OBJ_SCOPE_OPTIONS_INIT;
  if (options.is_lasting || options.is_not_lasting) settings.lasting = options.is_lasting ? 1 : 0;
  if (options.grace_s) settings.grace_ms = std::llround(*options.grace_s * 1000);
  if (options.quota_bytes) {
    settings.quota_bytes =
        static_cast<int64_t>(std::min<uint64_t>(*options.quota_bytes, INT64_MAX));
  }
  const int status = obj_scope_open(session.get(), options.name.c_str(), &settings);
  if (status != OBJ_OK) return library_failure(status, what);
  return kExitOk;
}

Problem finish_scope(ScopeOptions& options) {
  const bool is_end = options.action == "end";
  if (!obj::is_scope_name(options.name) && !(is_end && obj::parse_scope_id(options.name))) {
    return "NAME must have 1 to 255 bytes; only `end` takes an id";
  }
  const double grace_ms = options.grace_s.value_or(0) * 1000;
  if (!(grace_ms >= 0 && grace_ms <= static_cast<double>(obj::kScopeGraceMsMax))) {
    return "--grace must be from 0 seconds to 365 days";
  }
  const bool has_settings =
      options.is_lasting || options.is_not_lasting || options.grace_s || options.quota_bytes;
  if (is_end && has_settings) return "`scope end` takes no settings";
  return {};
}

}  // namespace

void add_scope_commands(CommandTable& table) {
  table.add({"scopes", "Show the cluster's scopes: members, objects and bytes",
             "  objctl scopes --json | jq '.scopes[] | select(.members == 0)'\n"},
            run_scopes);

  const auto [app, options] =
      table.add({"scope", "Create or change a scope, or end it and free its objects on all nodes",
                 "  objctl scope create models --lasting --quota 64G\n"
                 "  objctl scope end models\n"},
                run_scope, finish_scope);
  app.add_option("ACTION", options.action, "create, set (the same) or end")
      ->required()
      ->transform(obj::choice_argument({"create", "set", "end"}))
      ->type_name("");
  app.add_option("NAME", options.name, "As `objctl scopes` shows it")->required()->type_name("");
  auto* const lasting =
      app.add_flag("--lasting", options.is_lasting, "It stays until it is ended by hand");
  app.add_flag("--no-lasting", options.is_not_lasting, "It ends after its last member")
      ->excludes(lasting);
  app.add_option("--grace", options.grace_s, "How long it outlives its last member")
      ->type_name("SECONDS");
  app.add_option("--quota", options.quota_bytes, "What it may hold on each node; 0: no limit")
      ->transform(obj::size_argument())
      ->type_name("SIZE");
}

}  // namespace objctl
