// SPDX-License-Identifier: Apache-2.0
#include "client/stream/access.hh"

#include <array>
#include <cinttypes>
#include <cstdio>
#include <cstring>
#include <mutex>

#include "client/api/c_boundary.hh"
#include "client/api/client.hh"
#include "client/calls/cluster_calls.hh"

namespace obj::client::stream {

obj_id id_named(const std::string& name) {
  obj_id id{};
  obj_id_from_name(name.c_str(), &id);
  return id;
}

uint64_t random_token() {
  obj_id id{};
  obj_id_random(&id);
  uint64_t token = 0;
  std::memcpy(&token, &id, sizeof token);
  return token;
}

std::string token_text(uint64_t token) {
  std::array<char, 17> text{};
  (void)std::snprintf(text.data(), text.size(), "%016" PRIx64, token);
  return text.data();
}

int32_t Deadline::left_ms(int32_t most_ms) const {
  const uint64_t whole_ms = (end_ns_ - std::min(end_ns_, monotonic_ns())) / 1'000'000;
  return static_cast<int32_t>(std::min(whole_ms + 1, static_cast<uint64_t>(most_ms)));
}

int Deadline::check() const {
  if (options_.is_cancelled != nullptr && options_.is_cancelled(options_.context) != 0) {
    return fail(OBJ_ECANCELLED, "the call was cancelled");
  }
  return monotonic_ns() >= end_ns_ ? OBJ_ETIMEOUT : OBJ_OK;
}

// A batch ends by itself if objd is silent.
Background::~Background() {
  if (!is_running()) return;
  (void)obj_cancel(client_, request_);
  collect(OBJ_FOREVER);
}

std::optional<int> Background::collect(int32_t timeout_ms) {
  if (!is_running()) return std::nullopt;
  int status = OBJ_OK;
  (void)obj_wait_all(client_, &request_, 1, timeout_ms, &status);
  return is_running() ? std::nullopt : std::optional(status);
}

bool Deletions::is_idle(int32_t timeout_ms) {
  if (batch_.collect(timeout_ms) == OBJ_OK) ids_.clear();
  return !batch_.is_running();
}

int Deletions::start() {
  statuses_.resize(ids_.size());
  return obj_delete_many_async(client_, ids_.data(), ids_.size(), statuses_.data(),
                               batch_.request());
}

Access::~Access() {
  if (!client_->liveness().is_own()) return;  // in a forked child the lock may never be released
  SharedScopes& shared = client_->stream_scopes;
  const std::lock_guard lock(shared.mutex);
  for (const std::string& scope : scopes_) {
    shared.names.extract(scope);
    if (!shared.names.contains(scope)) (void)obj_scope_close(client_, scope.c_str());
  }
}

int Access::join(const std::string& scope) {
  {
    const std::lock_guard lock(client_->stream_scopes.mutex);
    client_->stream_scopes.names.insert(scope);
  }
  scopes_.push_back(scope);
  obj_scope_options options = OBJ_SCOPE_OPTIONS_INIT;
  options.grace_ms = 0;
  return obj_scope_open(client_, scope.c_str(), &options);
}

obj_put_options Access::options(const std::string& name, const std::string& scope, uint32_t flags) {
  obj_put_options options = OBJ_PUT_OPTIONS_INIT;
  options.flags = flags;
  options.name = name.c_str();
  options.scope = scope.c_str();
  return options;
}

uint32_t Access::node() const {
  uint32_t node = 0;
  (void)with(client_, [&](Client& session) {
    node = session.node();
    return OBJ_OK;
  });
  return node;
}

uint64_t Access::spare_bytes() const {
  uint64_t spare = 0;
  (void)with(client_, [&](Client& session) {
    spare = session.table().header().spare_bytes.load(std::memory_order_relaxed);
    return OBJ_OK;
  });
  return spare;
}

std::optional<uint64_t> Access::size_here(const obj_id& id) const {
  obj_view view{};
  const int status = with(client_, [&](Client& session) {
    const bool is_viewed =
        session.reader().try_view(id_of(id), view) == LocalReader::Attempt::kViewed;
    return is_viewed ? OBJ_OK : OBJ_ENOTFOUND;
  });
  if (status != OBJ_OK) return std::nullopt;
  const uint64_t size_bytes = view.data_bytes + view.metadata_bytes;
  (void)obj_release(client_, &view);
  return size_bytes;
}

void Access::prefetch(std::span<const obj_id> ids, GetHints hints, int32_t timeout_ms) const {
  (void)with(client_, [&](Client& session) {
    return session.node() == 0 ? OBJ_OK : client::prefetch(session, ids, timeout_ms, hints);
  });
}

size_t Access::count_to_last(std::span<const obj_id> ids) const {
  std::vector<obj_presence> found(ids.size());
  (void)obj_lookup_with(client_, ids.data(), ids.size(), Deadline::kSliceMs, OBJ_LOOKUP_MISS_FAST,
                        found.data(), nullptr);
  while (!found.empty() && found.back().status != OBJ_OK) found.pop_back();
  return found.size();
}

int Access::find_member(const std::string& scope, int32_t timeout_ms) const {
  using enum session::ScopeLife;
  std::array<char, 2> text{};
  const int status = with(client_, [&](Client& session) -> int {
    const session::ScopeLifeQuery asked{scope_id_of(scope), timeout_ms};
    size_t needed_bytes = 0;
    return session.status_channel().query(query_with(session::StatusTopic::kScopeLife, asked),
                                          text.data(), text.size(), needed_bytes);
  });
  if (status != OBJ_OK) return status;
  const session::ScopeLife life{text[0]};
  if (life == kHasNone) return OBJ_ENOTFOUND;
  if (life != kHasMember) return fail(OBJ_ETIMEOUT, "the leader does not answer: allow more time");
  // The removal of that copy shows the scope's end at once.
  const obj_id id = id_named(scope);
  if (!is_here(id)) prefetch({&id, 1}, {}, Deadline::kSliceMs);
  return OBJ_OK;
}

int Access::find(const std::string& name, int32_t timeout_ms) const {
  const obj_id id = id_named(name);
  obj_view view{};
  const int status = obj_get_with(client_, &id, timeout_ms, OBJ_GET_IF_EXISTS, &view);
  if (status == OBJ_OK) return obj_release(client_, &view);
  return status == OBJ_ELOST ? OBJ_ENOTFOUND : status;
}

int Access::get(const std::string& name, bool is_newer, int32_t timeout_ms,
                std::span<std::byte> record, size_t bytes_min, uint64_t& version) const {
  const obj_id id = id_named(name);
  obj_view view{};
  const int status =
      is_newer ? obj_get_newer(client_, &id, version, timeout_ms, &view, &version)
               : obj_get_versioned(client_, &id, timeout_ms, OBJ_GET_IF_EXISTS, &view, &version);
  if (status != OBJ_OK) return status == OBJ_ELOST && !is_newer ? OBJ_ENOTFOUND : status;
  const bool fits = view.data_bytes >= bytes_min;
  if (fits) std::memcpy(record.data(), view.data, std::min<size_t>(record.size(), view.data_bytes));
  (void)obj_release(client_, &view);
  if (fits) return OBJ_OK;
  return fail(OBJ_EINVAL, "%s is no record of a stream: use another name", name.c_str());
}

}  // namespace obj::client::stream
