// SPDX-License-Identifier: Apache-2.0
// client/api/c_api_batches.cc -- the C functions of batches and of the completion descriptor.
#include <algorithm>
#include <memory>
#include <new>
#include <span>
#include <type_traits>
#include <utility>

#include "client/api/c_boundary.hh"
#include "client/calls/async_calls.hh"
#include "client/calls/delete_batch.hh"
#include "client/calls/multi_get.hh"
#include "client/calls/put_batch.hh"
#include "client/options_struct.hh"

namespace obj::client {
namespace {

using MadeBatch = OrStatus<std::unique_ptr<Batch>>;

// Runs the batch that `make` returns. If there is none, all entries get the cause.
template <class Make>
int run_made_batch(obj_client* client, std::span<int> statuses, Make&& make) {
  bool has_run = false;
  const int status = with(client, [&](Client& session) -> int {
    MadeBatch batch = make(session);
    if (!batch) return batch.error();
    const Status result = run_batch(session, std::move(*batch));
    has_run = true;
    return result;
  });
  if (!has_run) std::ranges::fill(statuses, status);
  return status;
}

template <class Make>
int start_made_batch(obj_client* client, obj_request** request, Make&& make) {
  return start(client, request, [&](Client& session) -> OrStatus<obj_request*> {
    MadeBatch batch = make(session);
    if (!batch) return std::unexpected(batch.error());
    return session.progress().start_batch(*batch);
  });
}

template <class Kind, class... Arguments>
MadeBatch make_writing_batch(const Client& client, Arguments&&... arguments) {
  if (!client.is_read_only()) return std::make_unique<Kind>(std::forward<Arguments>(arguments)...);
  return std::unexpected(
      fail(OBJ_EREADONLY, "this client is read-only: open one without OBJ_READ_ONLY"));
}

auto put_maker(std::span<const obj_put_entry> entries, int32_t timeout_ms, int* statuses,
               uint64_t* versions = nullptr) {
  return [=, results = std::span(statuses, entries.size())](Client& client) {
    return make_writing_batch<PutBatch>(client, client, entries, timeout_ms, results, versions);
  };
}

auto delete_maker(std::span<const obj_id> ids, int* statuses,
                  std::optional<FileDeletes> files = {}) {
  return [=, results = std::span(statuses, ids.size())](Client& client) {
    return make_writing_batch<DeleteBatch>(client, ids, results, files);
  };
}

template <class Key>
GetMany get_many_of(const Key* keys, size_t count, int32_t timeout_ms, uint32_t flags,
                    obj_view* views, int* statuses) {
  GetMany call{{}, {}, timeout_ms, flags, {views, count}, {statuses, count}};
  if constexpr (std::is_same_v<Key, obj_id>) {
    call.ids = {keys, count};
  } else {
    call.tickets = {keys, count};
  }
  return call;
}

template <class Key>
int run_multi_get(const char* name, obj_client* client, const Key* keys, size_t count,
                  int32_t timeout_ms, uint32_t flags, obj_view* views, int* statuses) {
  if (client == nullptr || (count != 0 && any_null(keys, views, statuses))) {
    return null_argument(name);
  }
  const OrStatus<Client*> current = current_session(client);
  if (!current) {
    std::fill_n(views, count, obj_view{});
    std::fill_n(statuses, count, current.error());
    return current.error();
  }
  return with_dead_or_alive(**current, [&](Client& session) {
    return get_many(session, get_many_of(keys, count, timeout_ms, flags, views, statuses));
  });
}

}  // namespace
}  // namespace obj::client

using namespace obj::client;

int obj_put_many(obj_client* client, const obj_put_entry* entries, size_t count, int32_t timeout_ms,
                 int* statuses) {
  if (client == nullptr || (count != 0 && any_null(entries, statuses))) {
    return null_argument("obj_put_many");
  }
  return run_made_batch(client, {statuses, count},
                        put_maker({entries, count}, timeout_ms, statuses));
}

int obj_put_many_async(obj_client* client, const obj_put_entry* entries, size_t count,
                       int32_t timeout_ms, int* statuses, obj_request** request) {
  if (any_null(client, request) || (count != 0 && any_null(entries, statuses))) {
    return null_argument("obj_put_many_async");
  }
  return start_made_batch(client, request, put_maker({entries, count}, timeout_ms, statuses));
}

int obj_put_many_versions_async(obj_client* client, const obj_put_entry* entries, size_t count,
                                int32_t timeout_ms, int* statuses, uint64_t* versions,
                                obj_request** request) {
  if (any_null(client, request) || (count != 0 && any_null(entries, statuses, versions))) {
    return null_argument("obj_put_many_versions_async");
  }
  return start_made_batch(client, request,
                          put_maker({entries, count}, timeout_ms, statuses, versions));
}

int obj_delete_many(obj_client* client, const obj_id* ids, size_t count, int* statuses) {
  if (client == nullptr || (count != 0 && any_null(ids, statuses))) {
    return null_argument("obj_delete_many");
  }
  return run_made_batch(client, {statuses, count}, delete_maker({ids, count}, statuses));
}

int obj_delete_with(obj_client* client, const obj_id* ids, size_t count,
                    const obj_delete_options* options, int* statuses) {
  if (client == nullptr || (count != 0 && any_null(ids, statuses)))
    return null_argument("obj_delete_with");
  return run_made_batch(
      client, {statuses, count}, [&](Client& session) -> OrStatus<std::unique_ptr<Batch>> {
        const obj_delete_options defaults = OBJ_DELETE_OPTIONS_INIT;
        const auto known =
            known_part(options != nullptr ? *options : defaults, defaults, sizeof defaults,
                       "obj_delete_with", "OBJ_DELETE_OPTIONS_INIT");
        if (!known) return std::unexpected(known.error());
        return delete_maker({ids, count}, statuses,
                            FileDeletes{known->if_versions, known->mark_version})(session);
      });
}

int obj_delete_many_async(obj_client* client, const obj_id* ids, size_t count, int* statuses,
                          obj_request** request) {
  if (any_null(client, request) || (count != 0 && any_null(ids, statuses))) {
    return null_argument("obj_delete_many_async");
  }
  return start_made_batch(client, request, delete_maker({ids, count}, statuses));
}

int obj_get_many(obj_client* client, const obj_id* ids, size_t count, int32_t timeout_ms,
                 obj_view* views, int* statuses) {
  return run_multi_get("obj_get_many", client, ids, count, timeout_ms, 0, views, statuses);
}

int obj_get_many_with(obj_client* client, const obj_id* ids, size_t count, int32_t timeout_ms,
                      uint32_t flags, obj_view* views, int* statuses) {
  return run_multi_get("obj_get_many_with", client, ids, count, timeout_ms, flags, views, statuses);
}

int obj_get_many_by_ticket(obj_client* client, const obj_ticket* tickets, size_t count,
                           int32_t timeout_ms, uint32_t flags, obj_view* views, int* statuses) {
  return run_multi_get("obj_get_many_by_ticket", client, tickets, count, timeout_ms, flags, views,
                       statuses);
}

int obj_get_many_async(obj_client* client, const obj_id* ids, size_t count, int32_t timeout_ms,
                       uint32_t flags, obj_view* views, int* statuses, obj_request** request) {
  if (any_null(client, request) || (count != 0 && any_null(ids, views, statuses))) {
    return null_argument("obj_get_many_async");
  }
  return start(client, request, [&](Client& session) {
    return start_get_many(session, get_many_of(ids, count, timeout_ms, flags, views, statuses));
  });
}

int obj_get_many_by_ticket_async(obj_client* client, const obj_ticket* tickets, size_t count,
                                 int32_t timeout_ms, uint32_t flags, obj_view* views, int* statuses,
                                 obj_request** request) {
  if (any_null(client, request) || (count != 0 && any_null(tickets, views, statuses))) {
    return null_argument("obj_get_many_by_ticket_async");
  }
  return start(client, request, [&](Client& session) {
    return start_get_many(session, get_many_of(tickets, count, timeout_ms, flags, views, statuses));
  });
}

int obj_wait_object_async(obj_client* client, const obj_id* id, int32_t timeout_ms,
                          obj_request** request) {
  if (any_null(client, id, request)) return null_argument("obj_wait_object_async");
  return start(client, request,
               [&](Client& session) { return start_wait(session, id_of(*id), timeout_ms); });
}

int obj_completion_fd(obj_client* client, int* fd) {
  if (any_null(client, fd)) return null_argument("obj_completion_fd");
  return with_dead_or_alive(*client, [&](Client&) -> int {
    const auto made = client->sessions.completion_fd();
    if (!made) return made.error();
    *fd = *made;
    return OBJ_OK;
  });
}

int obj_watch(obj_client* client, obj_request* request, void* context) {
  if (any_null(client, request)) return null_argument("obj_watch");
  return with_dead_or_alive(session_of(client, request),
                            [&](Client& session) { return watch(session, *request, context); });
}

int obj_collect(obj_client* client, obj_completion* completions, size_t capacity, size_t* count) {
  if (any_null(client, completions, count)) return null_argument("obj_collect");
  if (capacity == 0) return fail(OBJ_EINVAL, "obj_collect: the capacity is 0");
  *count = 0;
  const auto collect = [&](Client& session) {
    return collect_watched(session, {completions, capacity}, *count);
  };
  Client& latest = client->sessions.latest();
  const auto reports_earlier = [&](Client& each) {
    if (&each == &latest || !each.liveness().is_own() || each.progress().is_spent()) return false;
    return with_dead_or_alive(each, collect) == OBJ_OK && *count > 0;
  };
  if (client->sessions.find(reports_earlier) != nullptr) return OBJ_OK;
  return with_dead_or_alive(latest, collect);
}
