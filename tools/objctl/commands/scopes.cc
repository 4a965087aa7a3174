// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/scopes.cc -- `objctl scopes` and `objctl scope`: list, change and end
// scopes.
#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "base/scope_name.hh"
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/status_report.hh"
#include "tools/objctl/term/columns.hh"
#include "tools/objctl/term/number_text.hh"
#include "tools/objctl/term/user_text.hh"

namespace objctl {
namespace {

std::string scope_count_cell(const Json& value) {
  const auto count = as_count(value);
  return count ? grouped(*count) : "-";
}

std::string scope_size_cell(const Json& value) {
  const auto bytes = as_count(value);
  return bytes ? human_size(*bytes) : "-";
}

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
               scope_count_cell(field(scope, "members")), scope_count_cell(field(scope, "objects")),
               scope_size_cell(field(scope, "bytes")), scope_size_cell(field(scope, "quota_bytes")),
               has_grace ? fmt::format("{} s", *grace_s) : "-",
               owner ? user_text(static_cast<uint32_t>(*owner)) : "-"});
  }
  return table.empty() ? "no scopes\n" : table.text();
}

// The library ends any name. A person who mistypes one must hear of it.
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

}  // namespace

Outcome<int> run(const ScopesOptions& /*options*/, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kRead));
  OBJ_TRY(const Json report, cluster_report(session, OBJ_STATUS_SCOPES, "scopes"));
  OBJ_DO(print(global.json ? json_line(report) : scopes_page(report)));
  return kExitOk;
}

Outcome<int> run(const ScopeOptions& options, const GlobalOptions& global) {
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

}  // namespace objctl
