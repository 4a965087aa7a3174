// SPDX-License-Identifier: Apache-2.0
#include "node/restart/scope_users.hh"

#include <algorithm>
#include <fstream>
#include <sstream>
#include <string>
#include <string_view>
#include <utility>

#include "base/fields.hh"
#include "base/kernel.hh"
#include "base/object_id.hh"

namespace obj {
namespace {

std::string first_line_of(const std::string& path) {
  std::string line;
  std::ifstream file(path);
  std::getline(file, line);
  return line;
}

// Field 22 of proc_pid_stat(5). Field 2 is a name in parentheses, which may contain anything.
uint64_t start_ticks_of(int32_t pid) {
  constexpr int kFieldsBetween = 19;
  const std::string line = first_line_of("/proc/" + std::to_string(pid) + "/stat");
  std::istringstream fields(line.substr(line.rfind(')') + 1));
  std::string skipped;
  for (int i = 0; i < kFieldsBetween; i++) fields >> skipped;
  uint64_t ticks = 0;
  fields >> ticks;
  return ticks;
}

ObjectId key_of_user(const ByteWriter& record) {
  return object_id_from_name({reinterpret_cast<const char*>(record.bytes().data()), record.size()});
}

}  // namespace

ScopeUsers::ScopeUsers(Journal& journal, ScopeMembers& members, SessionSet& sessions,
                       Reactor& reactor, const std::string& socket_path)
    : journal_(journal),
      members_(members),
      sessions_(sessions),
      reactor_(reactor),
      boot_(object_id_from_name(first_line_of("/proc/sys/kernel/random/boot_id") + socket_path)) {
  members_.set_observer([this](SessionId session, ScopeId scope, bool is_member) {
    on_change(session, scope, is_member);
  });
}

ScopeUsers::~ScopeUsers() {
  members_.set_observer(nullptr);
  for (auto& [id, user] : users_) {
    if (user.process.get() >= 0) reactor_.unwatch(user.process.get(), user);
  }
}

// An entry whose user lives is written again, with the key of this release.
void ScopeUsers::load() {
  for (const JournalEntry& entry : journal_.load(JournalTable::kScopeUsers)) {
    const auto record = decode_record<Record>(entry.value);
    const User* user = record ? find(record->user) : nullptr;
    if (record && user != nullptr && user->scopes.contains(record->scope)) continue;
    journal_.erase(JournalTable::kScopeUsers, entry.key);
    if (!record) continue;
    if (user == nullptr) user = add_absent(record->user);
    if (user != nullptr && user->process.get() >= 0) members_.add(user->id, record->scope);
  }
}

ScopeUsers::User* ScopeUsers::find(const Identity& identity) {
  const auto found = std::ranges::find_if(
      users_, [&](const auto& each) { return each.second.identity == identity; });
  return found != users_.end() ? &found->second : nullptr;
}

// Null: the process has ended. Its start is read after the pidfd is open, so both are of one
// process.
ScopeUsers::User* ScopeUsers::add_absent(const Identity& identity) {
  if (identity.boot != boot_) return nullptr;
  UniqueFd process = open_process(identity.pid);
  if (process.get() < 0 || start_ticks_of(identity.pid) != identity.start_ticks) return nullptr;
  const SessionId id = sessions_.next_id();
  User& user = users_.try_emplace(id, *this, id, identity).first->second;
  if (!reactor_.watch(process.get(), user)) {
    users_.erase(id);
    return nullptr;
  }
  user.process = std::move(process);
  return &user;
}

// Both have the same entries, so the absent user leaves first. The leader hears only the sum.
void ScopeUsers::resume(Session& session, const session::ClientName& name) {
  session.set_client_name(name);
  const User* const absent = users_.empty() ? nullptr : find(identity_of(session));
  if (absent == nullptr || absent->process.get() < 0) return;
  const std::set<ScopeId> scopes = absent->scopes;
  members_.end_session(absent->id);
  for (const ScopeId scope : scopes) members_.add(session.id(), scope);
}

ScopeUsers::Identity ScopeUsers::identity_of(const Session& session) const {
  const int32_t pid = session.peer().pid;
  return {boot_, pid, start_ticks_of(pid), session.client_name().incarnation,
          session.client_name().session_id};
}

void ScopeUsers::on_change(SessionId session, ScopeId scope, bool is_member) {
  auto found = users_.find(session);
  if (found == users_.end()) {
    // A process outside this PID namespace has no number here.
    const Session* const client = sessions_.peek(session);
    if (!is_member || client == nullptr || client->peer().pid == 0) return;
    found = users_.try_emplace(session, *this, session, identity_of(*client)).first;
  }
  User& user = found->second;
  const ByteWriter record = encode_record(Record{user.identity, scope});
  if (is_member) {
    user.scopes.insert(scope);
    return journal_.put(JournalTable::kScopeUsers, key_of_user(record), record.bytes());
  }
  journal_.erase(JournalTable::kScopeUsers, key_of_user(record));
  user.scopes.erase(scope);
  if (!user.scopes.empty()) return;
  if (user.process.get() >= 0) reactor_.unwatch(user.process.get(), user);
  users_.erase(found);
}

}  // namespace obj
