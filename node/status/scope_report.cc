// SPDX-License-Identifier: Apache-2.0
#include "node/status/scope_report.hh"

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
#include <vector>

#include "base/attributes.hh"

namespace obj {
namespace {

using ScopeJson = nlohmann::ordered_json;

const char* scope_state(const ScopeTable& table, const ScopeUses::Use& use) {
  const ScopeTable::Record* const record = table.find(use.id);
  if (record == nullptr) return table.has_ended(use.id) ? "ended" : "unknown";
  if (record->is_lasting()) return "lasting";
  return use.is_held() ? "open" : "idle";
}

ScopeJson scope_json(const ScopeTable& table, const ScopeUses::Use& use) {
  const ScopeTable::Record* const record = table.find(use.id);
  ScopeJson json{{"name", table.name_of(use.id)},
                 {"id", scope_id_text(use.id)},
                 {"state", scope_state(table, use)},
                 {"members", use.members},
                 {"objects", use.objects},
                 {"bytes", use.bytes},
                 {"copies", use.copies},
                 {"lasting", record != nullptr && record->is_lasting()},
                 {"grace_s", nullptr},
                 {"quota_bytes", nullptr},
                 {"owner", nullptr}};
  if (record == nullptr) return json;
  json["grace_s"] = static_cast<double>(record->grace_period_ms()) / 1e3;
  if (record->quota() != 0) json["quota_bytes"] = record->quota();
  if (record->owner != kNoUser) json["owner"] = record->owner;
  return json;
}

ScopeJson scopes_json(const ScopeTable& table, const std::vector<ScopeUses::Use>& totals) {
  std::map<std::string, ScopeUses::Use> by_name;
  for (const auto& [id, life] : table.lives()) by_name[table.name_of(id)] = {.id = id};
  for (const ScopeUses::Use& use : totals) by_name[table.name_of(use.id)] = use;
  ScopeJson list = ScopeJson::array();
  for (const auto& [name, use] : by_name) list.push_back(scope_json(table, use));
  return {{"scopes", list}};
}

}  // namespace

void report_scopes(Lifetimes& lifetimes, uint64_t now_ns,
                   const std::function<void(const std::string& text)>& done) {
  lifetimes.list(now_ns, [&lifetimes, done](const std::vector<ScopeUses::Use>* totals) {
    const ScopeJson report = totals != nullptr ? scopes_json(lifetimes.table(), *totals)
                                               : ScopeJson{{"error", lifetimes.why_unanswered()}};
    // Names may hold any bytes.
    done(report.dump(-1, ' ', false, ScopeJson::error_handler_t::replace));
  });
}

void report_life(Lifetimes& lifetimes, const session::StatusQuery& query, uint64_t now_ns,
                 const std::function<void(const std::string& text)>& done) {
  const auto [scope, timeout_ms] = session::argument_of<session::ScopeLifeQuery>(query);
  const auto wait_ns = static_cast<uint64_t>(
      std::clamp<int64_t>(timeout_ms, 0, Lifetimes::kAnswerNs / 1'000'000) * 1'000'000);
  lifetimes.ask_life(scope, now_ns, now_ns + wait_ns,
                     [done](session::ScopeLife life) { done({static_cast<char>(life)}); });
}

std::string scope_summary(const Lifetimes& lifetimes) {
  const ScopeTable& table = lifetimes.table();
  ScopeUses::Use here;
  for (const auto& [id, use] : lifetimes.uses().all()) {
    here.members += use.members;
    here.objects += use.objects;
    here.bytes += use.bytes;
  }
  const LifetimeCounters& counters = lifetimes.counters();
  return ScopeJson{{"live", table.lives().size()},
                   {"records", table.lives().size() + table.ends_pending()},
                   {"members", here.members},
                   {"objects", here.objects},
                   {"bytes", here.bytes},
                   {"freed_objects", counters.freed.objects},
                   {"freed_bytes", counters.freed.bytes},
                   {"expired_objects", counters.expired.objects},
                   {"expired_bytes", counters.expired.bytes}}
      .dump();
}

}  // namespace obj
