// SPDX-License-Identifier: Apache-2.0
#include "node/restart/scope_users.hh"

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <sstream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "base/fields.hh"
#include "base/object_id.hh"
#include "base/os/kernel.hh"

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

ObjectId key_of_user(const ScopeUsers::Record& entry) {
  const ByteWriter record = encode_record(entry);
  return object_id_from_name({reinterpret_cast<const char*>(record.bytes().data()), record.size()});
}

}  // namespace

ScopeUsers::ScopeUsers(Journal& journal, ScopeMembers& members, SessionSet& sessions,
                       Reactor& reactor, TimerQueue& timers, const std::string& socket_path)
    : journal_(journal),
      members_(members),
      sessions_(sessions),
      reactor_(reactor),
      boot_(object_id_from_name(first_line_of("/proc/sys/kernel/random/boot_id") + socket_path)),
      locks_(socket_path),
      timer_(timers, [this](uint64_t /*now_ns*/) { drop_closed(); }) {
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

// An entry that still counts is written again, with the key of this release.
void ScopeUsers::load() {
  for (const JournalEntry& entry : journal_.load(JournalTable::kScopeUsers)) {
    const auto record = decode_record<Record>(entry.value);
    User* user = record ? find(record->user) : nullptr;
    const bool is_known = record && user != nullptr && user->scopes.contains(record->scope);
    if (is_known && entry.key == key_of_user({record->user, record->scope})) continue;
    journal_.erase(JournalTable::kScopeUsers, entry.key);
    if (!record || is_known || !may_count(*record)) continue;
    if (user == nullptr) user = add_absent(record->user);
    if (user == nullptr || !user->is_absent) continue;
    user->scopes.emplace(record->scope, record->folder == locks_.folder() ? record->folder : 0);
    members_.add(user->id, record->scope);
  }
  drop_closed();
}

bool ScopeUsers::is_locked(const Identity& identity, ScopeId scope) const {
  return locks_.is_held(ScopeLocks::byte_of(identity.incarnation, identity.session_id, scope));
}

// Without a lock, only the end of its process can tell that a client has gone.
bool ScopeUsers::may_count(const Record& record) const {
  if (record.user.boot != boot_) return false;
  if (record.folder != 0 && record.folder == locks_.folder())
    return is_locked(record.user, record.scope);
  return open_process(record.user.pid).get() >= 0;
}

// The kernel does not tell when a lock is released.
void ScopeUsers::drop_closed() {
  constexpr uint64_t kLookEveryNs = 1'000'000'000;
  std::vector<std::pair<SessionId, ScopeId>> closed;
  for (const auto& [id, user] : users_) {
    for (const auto& [scope, folder] : user.scopes) {
      if (!user.is_absent || folder == 0) continue;
      if (!is_locked(user.identity, scope)) closed.emplace_back(id, scope);
      timer_.fire_by(monotonic_ns() + kLookEveryNs);
    }
  }
  for (const auto& [id, scope] : closed) members_.remove(id, scope);
}

ScopeUsers::User* ScopeUsers::find(const Identity& identity) {
  const auto found = std::ranges::find_if(
      users_, [&](const auto& each) { return each.second.identity == identity; });
  return found != users_.end() ? &found->second : nullptr;
}

// Null: the process has ended. Its start is read after the pidfd is open, so both are of one
// process.
ScopeUsers::User* ScopeUsers::add_absent(const Identity& identity) {
  UniqueFd process = open_process(identity.pid);
  const bool can_watch = process.get() >= 0;
  if (can_watch ? start_ticks_of(identity.pid) != identity.start_ticks : errno == ESRCH)
    return nullptr;
  const SessionId id = sessions_.next_id();
  User& user = users_.try_emplace(id, *this, id, identity).first->second;
  if (can_watch && !reactor_.watch(process.get(), user)) {
    users_.erase(id);
    return nullptr;
  }
  user.is_absent = true;
  user.process = std::move(process);
  return &user;
}

// Both have the same entries, so the absent user leaves first. The leader hears only the sum.
void ScopeUsers::resume(Session& session, const session::ClientName& name) {
  session.set_client_name(name);
  const User* const absent = users_.empty() ? nullptr : find(identity_of(session));
  if (absent == nullptr || !absent->is_absent) return;
  const Identity identity = absent->identity;
  const std::map<ScopeId, uint64_t> scopes = absent->scopes;
  members_.end_session(absent->id);
  for (const auto& [scope, folder] : scopes) {
    if (folder == 0 || is_locked(identity, scope)) members_.add(session.id(), scope);
  }
}

ScopeUsers::Identity ScopeUsers::identity_of(const Session& session) const {
  const int32_t pid = session.peer().pid;
  return {boot_, pid, start_ticks_of(pid), session.client_name().incarnation,
          session.client_name().session_id};
}

void ScopeUsers::on_change(SessionId session, ScopeId scope, bool is_member) {
  auto found = users_.find(session);
  if (found == users_.end()) {
    const Session* const client = sessions_.peek(session);
    if (!is_member || client == nullptr) return;
    found = users_.try_emplace(session, *this, session, identity_of(*client)).first;
  }
  User& user = found->second;
  // The key leaves the folder out, so that a membership has one entry.
  const ObjectId key = key_of_user({user.identity, scope});
  if (is_member) {
    const uint64_t seen = is_locked(user.identity, scope) ? locks_.folder() : 0;
    const uint64_t folder = user.scopes.try_emplace(scope, seen).first->second;
    return journal_.put(JournalTable::kScopeUsers, key,
                        encode_record(Record{user.identity, scope, folder}).bytes());
  }
  journal_.erase(JournalTable::kScopeUsers, key);
  user.scopes.erase(scope);
  if (!user.scopes.empty()) return;
  if (user.process.get() >= 0) reactor_.unwatch(user.process.get(), user);
  users_.erase(found);
}

}  // namespace obj
