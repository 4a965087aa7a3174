// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/spill.cc -- `objctl spill`, `restore` and `spill-status`: objects in
// storage.
#include <chrono>
#include <span>
#include <thread>
#include <utility>

#include "tools/objctl/cli/command_table.hh"
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/request_window.hh"
#include "tools/objctl/io/session.hh"
#include "tools/objctl/pages/storage_page.hh"

namespace objctl {
namespace {

struct SpillOptions {
  std::vector<ObjectName> objects;
  bool all = false;  // instead of `objects`
  bool no_progress = false;
};

struct RestoreOptions {
  std::vector<ObjectName> objects;
  bool no_progress = false;
};

struct SpillStatusOptions {
  double interval_s = 1;  // over which rates are measured; 0: none are
};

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

Outcome<int> run_spill(const SpillOptions& options, const GlobalOptions& global) {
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

Outcome<int> run_restore(const RestoreOptions& options, const GlobalOptions& global) {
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

Outcome<int> run_spill_status(const SpillStatusOptions& options, const GlobalOptions& global) {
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

Problem finish_spill(SpillOptions& options) {
  if (options.objects.empty() && !options.all) return "an ID or --all is required";
  return {};
}

}  // namespace

void add_storage_commands(CommandTable& table) {
  const auto spill = table.add({"spill", "Write objects to storage now; returns when they are safe",
                                "  objctl spill name:checkpoint-9\n  objctl spill --all\n"},
                               run_spill, finish_spill);
  CLI::Option* const objects = add_objects(spill.app, spill.options.objects)->required(false);
  spill.app.add_flag("--all", spill.options.all, "All that are in memory")->excludes(objects);
  add_no_progress(spill.app, spill.options.no_progress);

  const auto restore = table.add({"restore", "Bring objects back from storage into memory",
                                  "  objctl restore name:shard-1 name:shard-2 --timeout 60000\n"},
                                 run_restore);
  add_objects(restore.app, restore.options.objects);
  add_no_progress(restore.app, restore.options.no_progress);

  const auto status = table.add({"spill-status", "Show storage: what is in it, and each directory",
                                 "  objctl spill-status --json --delay 0 | jq .only_in_storage\n"},
                                run_spill_status);
  status.app
      .add_option("-d,--delay", status.options.interval_s,
                  "Measure rates for so many seconds; otherwise 1; 0: no rates, at once")
      ->check(CLI::Range(0.0, 86400.0).description(""))
      ->type_name("SECONDS");
}

}  // namespace objctl
