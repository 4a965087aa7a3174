// SPDX-License-Identifier: Apache-2.0
// client/api/c_api_batches.cc -- the C functions of batches and of the completion descriptor.
#include <algorithm>
#include <bit>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "client/api/async_calls.hh"
#include "client/api/c_boundary.hh"
#include "client/api/delete_batch.hh"
#include "client/api/multi_get.hh"
#include "client/api/put_batch.hh"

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

auto put_maker(std::span<const obj_put_entry> entries, int32_t timeout_ms, int* statuses) {
  return [=, results = std::span(statuses, entries.size())](Client& client) {
    return make_writing_batch<PutBatch>(client, client, entries, timeout_ms, results);
  };
}

auto delete_maker(std::span<const obj_id> ids, int* statuses) {
  return [=, results = std::span(statuses, ids.size())](Client& client) {
    return make_writing_batch<DeleteBatch>(client, ids, results);
  };
}

MultiGet::Target target_of(const obj_id& id) { return Ticket{id_of(id)}; }

MultiGet::Target target_of(const obj_ticket& ticket) {
  return Ticket::decode(std::bit_cast<Ticket::Bytes>(ticket));
}

template <class Key>
OrStatus<obj_request*> start_multi_get(Client& client, std::span<const Key> keys,
                                       int32_t timeout_ms, uint32_t flags,
                                       std::span<obj_view> views, std::span<int> statuses) {
  if ((flags & ~OBJ_GET_IF_EXISTS) != 0) {
    return std::unexpected(
        fail(OBJ_EINVAL, "the flags of a get are OBJ_GET_IF_EXISTS or 0, not %#x", flags));
  }
  std::vector<MultiGet::Target> targets;
  targets.reserve(keys.size());
  for (const Key& key : keys) targets.push_back(target_of(key));
  std::unique_ptr<Batch> batch = std::make_unique<MultiGet>(client, std::move(targets), timeout_ms,
                                                            flags != 0, views, statuses);
  const auto started = client.progress().start_batch(batch);
  if (started) return started;
  batch->stop(started.error());
  (void)batch->finish();
  (void)release_many(client, views);
  return started;
}

}  // namespace
}  // namespace obj::client

int obj_put_many(obj_client* client, const obj_put_entry* entries, size_t count, int32_t timeout_ms,
                 int* statuses) {
  using namespace obj::client;
  if (client == nullptr || (count != 0 && any_null(entries, statuses))) {
    return null_argument("obj_put_many");
  }
  return run_made_batch(client, {statuses, count},
                        put_maker({entries, count}, timeout_ms, statuses));
}

int obj_put_many_async(obj_client* client, const obj_put_entry* entries, size_t count,
                       int32_t timeout_ms, int* statuses, obj_request** request) {
  using namespace obj::client;
  if (any_null(client, request) || (count != 0 && any_null(entries, statuses))) {
    return null_argument("obj_put_many_async");
  }
  return start_made_batch(client, request, put_maker({entries, count}, timeout_ms, statuses));
}

int obj_delete_many(obj_client* client, const obj_id* ids, size_t count, int* statuses) {
  using namespace obj::client;
  if (client == nullptr || (count != 0 && any_null(ids, statuses))) {
    return null_argument("obj_delete_many");
  }
  return run_made_batch(client, {statuses, count}, delete_maker({ids, count}, statuses));
}

int obj_delete_many_async(obj_client* client, const obj_id* ids, size_t count, int* statuses,
                          obj_request** request) {
  using namespace obj::client;
  if (any_null(client, request) || (count != 0 && any_null(ids, statuses))) {
    return null_argument("obj_delete_many_async");
  }
  return start_made_batch(client, request, delete_maker({ids, count}, statuses));
}

int obj_get_many_async(obj_client* client, const obj_id* ids, size_t count, int32_t timeout_ms,
                       uint32_t flags, obj_view* views, int* statuses, obj_request** request) {
  using namespace obj::client;
  if (any_null(client, request) || (count != 0 && any_null(ids, views, statuses))) {
    return null_argument("obj_get_many_async");
  }
  return start(client, request, [&](Client& session) {
    return start_multi_get(session, std::span(ids, count), timeout_ms, flags, {views, count},
                           {statuses, count});
  });
}

int obj_get_many_by_ticket_async(obj_client* client, const obj_ticket* tickets, size_t count,
                                 int32_t timeout_ms, uint32_t flags, obj_view* views, int* statuses,
                                 obj_request** request) {
  using namespace obj::client;
  if (any_null(client, request) || (count != 0 && any_null(tickets, views, statuses))) {
    return null_argument("obj_get_many_by_ticket_async");
  }
  return start(client, request, [&](Client& session) {
    return start_multi_get(session, std::span(tickets, count), timeout_ms, flags, {views, count},
                           {statuses, count});
  });
}

int obj_wait_object_async(obj_client* client, const obj_id* id, int32_t timeout_ms,
                          obj_request** request) {
  using namespace obj::client;
  if (any_null(client, id, request)) return null_argument("obj_wait_object_async");
  return start(client, request,
               [&](Client& session) { return start_wait(session, id_of(*id), timeout_ms); });
}

int obj_completion_fd(obj_client* client, int* fd) {
  using namespace obj::client;
  if (any_null(client, fd)) return null_argument("obj_completion_fd");
  return with_dead_or_alive(client, [&](Client& session) -> int {
    const auto made = session.progress().completion_fd();
    if (!made) return made.error();
    *fd = *made;
    return OBJ_OK;
  });
}

int obj_watch(obj_client* client, obj_request* request, void* context) {
  using namespace obj::client;
  if (any_null(client, request)) return null_argument("obj_watch");
  return with_dead_or_alive(client,
                            [&](Client& session) { return watch(session, *request, context); });
}

int obj_collect(obj_client* client, obj_completion* completions, size_t capacity, size_t* count) {
  using namespace obj::client;
  if (any_null(client, completions, count)) return null_argument("obj_collect");
  if (capacity == 0) return fail(OBJ_EINVAL, "obj_collect: the capacity is 0");
  *count = 0;
  return with_dead_or_alive(client, [&](Client& session) {
    return collect_watched(session, {completions, capacity}, *count);
  });
}
