// SPDX-License-Identifier: Apache-2.0
#include "client/stream/access.hh"

#include <array>
#include <cinttypes>
#include <cstdio>
#include <cstring>
#include <mutex>

#include "client/api/client.hh"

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
  options.flags = OBJ_PUT_KEEP | flags;
  options.name = name.c_str();
  options.scope = scope.c_str();
  return options;
}

int Access::find(const std::string& name, int32_t timeout_ms) const {
  const obj_id id = id_named(name);
  obj_view view{};
  const int status = obj_get_with(client_, &id, timeout_ms, OBJ_GET_IF_EXISTS, &view);
  if (status == OBJ_OK) return obj_release(client_, &view);
  return status == OBJ_ELOST ? OBJ_ENOTFOUND : status;
}

int Access::get(const std::string& name, bool is_newer, int32_t timeout_ms,
                std::span<std::byte> record, uint64_t& version) const {
  const obj_id id = id_named(name);
  obj_view view{};
  const int status =
      is_newer ? obj_get_newer(client_, &id, version, timeout_ms, &view, &version)
               : obj_get_versioned(client_, &id, timeout_ms, OBJ_GET_IF_EXISTS, &view, &version);
  if (status != OBJ_OK) return status == OBJ_ELOST && !is_newer ? OBJ_ENOTFOUND : status;
  const bool fits = view.data_bytes >= record.size();  // a later release may append fields
  if (fits) std::memcpy(record.data(), view.data, record.size());
  (void)obj_release(client_, &view);
  if (fits) return OBJ_OK;
  return fail(OBJ_EINVAL, "%s is no record of a stream: use another name", name.c_str());
}

}  // namespace obj::client::stream
