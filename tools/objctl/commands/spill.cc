// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/spill.cc -- `objctl spill`, `restore` and `spill-status`: objects in
// storage.
#include <chrono>
#include <span>
#include <thread>
#include <utility>

#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/request_window.hh"
#include "tools/objctl/io/session.hh"
#include "tools/objctl/io/status_report.hh"
#include "tools/objctl/pages/storage_page.hh"
#include "tools/objctl/pages/storage_rates.hh"

namespace objctl {
namespace {

Progress::Shown shown(bool no_progress) {
  return no_progress ? Progress::Shown::kNever : Progress::Shown::kAuto;
}

Outcome<Json> storage_report(const Session& session, const std::string& what) {
  OBJ_TRY(const Json status, status_report(session, 0));
  const Json& storage = field(status, "storage");
  if (!storage.is_object()) {
    return std::unexpected(
        Failure{OBJ_EUNAVAILABLE, what, "this objd has no storage: it has no spill_directory"});
  }
  return storage;
}

// Of one that cannot be looked at the size is unknown; the call itself will say why.
std::vector<SizedObject> with_sizes(const Session& session,
                                    const std::vector<ObjectName>& objects) {
  std::vector<SizedObject> sized;
  for (const ObjectName& object : objects) {
    obj_info info = {};
    const bool is_known = obj_stat(session.get(), &object.id, &info) == OBJ_OK;
    sized.push_back({object, is_known ? info.data_bytes + info.metadata_bytes : 0});
  }
  return sized;
}

Outcome<std::vector<SizedObject>> all_in_memory(const Session& session) {
  const std::string what = "spill --all";
  // Said once, not for each object.
  OBJ_DO(storage_report(session, what));
  constexpr size_t kBatch = 4096;
  std::vector<obj_info> batch(kBatch);
  std::vector<SizedObject> objects;
  uint64_t cursor = 0;
  do {
    size_t count = 0;
    const int status = obj_list(session.get(), &cursor, batch.data(), batch.size(), &count);
    if (status != OBJ_OK) return library_failure(status, what);
    for (const obj_info& info : std::span(batch).first(count)) {
      if (info.state != OBJ_STATE_SEALED) continue;
      objects.push_back({{id_text(info.id), info.id}, info.data_bytes + info.metadata_bytes});
    }
  } while (cursor != 0);
  return objects;
}

}  // namespace

Outcome<int> run(const SpillOptions& options, const GlobalOptions& global) {
  std::vector<SizedObject> objects;  // outlives the session
  OBJ_TRY(const Session session,
          Session::open(global, Session::Access::kWrite, RequestWindow::kRequestsMax));
  if (options.all) {
    OBJ_TRY(objects, all_in_memory(session));
  } else {
    objects = with_sizes(session, options.objects);
  }
  const ManyCalls calls{
      .verb = "spill",
      .start = [&](const obj_id* id,
                   obj_request** request) { return obj_spill_async(session.get(), id, request); },
      .patience = std::nullopt,
      .may_be_gone = options.all,
      .shown = shown(options.no_progress)};
  return RequestWindow(session, objects, calls, global).run();
}

Outcome<int> run(const RestoreOptions& options, const GlobalOptions& global) {
  std::vector<SizedObject> objects;  // outlives the session
  OBJ_TRY(const Session session,
          Session::open(global, Session::Access::kRead, RequestWindow::kRequestsMax));
  objects = with_sizes(session, options.objects);
  const int32_t timeout_ms = global.timeout_ms.value_or(OBJ_FOREVER);
  const ManyCalls calls{.verb = "restore",
                        .start =
                            [&](const obj_id* id, obj_request** request) {
                              return obj_restore_async(session.get(), id, timeout_ms, request);
                            },
                        .patience = patience_for(timeout_ms),
                        .may_be_gone = false,
                        .shown = shown(options.no_progress)};
  return RequestWindow(session, objects, calls, global).run();
}

Outcome<int> run(const SpillStatusOptions& options, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kRead));
  OBJ_TRY(Json storage, storage_report(session, "spill-status"));
  if (options.interval_s > 0) {
    const auto start = std::chrono::steady_clock::now();
    std::this_thread::sleep_for(std::chrono::duration<double>(options.interval_s));
    const Json before = std::move(storage);
    OBJ_TRY(storage, storage_report(session, "spill-status"));
    add_rates(storage, before,
              std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count());
  }
  OBJ_DO(print(global.json ? json_line(storage) : storage_page(storage)));
  return kExitOk;
}

}  // namespace objctl
