// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/transfers.cc -- transfers, prefetch and push: objects on their way between
// nodes.
#include <vector>

#include "tools/objctl/cli/command_table.hh"
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/session.hh"
#include "tools/objctl/pages/cluster_pages.hh"
#include "tools/objctl/pages/frames.hh"

namespace objctl {
namespace {

struct TransfersOptions {
  bool watch = false;
  std::optional<uint64_t> frames_max;  // of a watch; nothing: until stopped
  double interval_s = 1;
};

struct PushOptions {
  std::vector<ObjectName> objects;
  uint32_t node = 0;
};

// Longer than any transfer takes, short enough that what no node has is not wanted for ever.
constexpr int32_t kWantedMs = 600'000;

Outcome<int> run_transfers(const TransfersOptions& options, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kRead));
  const auto ask = [&] { return cluster_report(session, OBJ_STATUS_TRANSFERS, "transfers"); };
  if (options.watch) {
    OBJ_DO(show_frames(ask, transfers_page, global.json, options.frames_max, options.interval_s));
    return kExitOk;
  }
  OBJ_TRY(const Json report, ask());
  OBJ_DO(print(global.json ? json_line(report) : transfers_page(report, Json(), 0)));
  return kExitOk;
}

Outcome<int> run_prefetch(const Objects& objects, const GlobalOptions& global) {
  OBJ_TRY(const Session session,
          Session::open(global, Session::Access::kRead, Session::kDaemonDefault));
  const std::vector<obj_id> ids = ids_of(objects);
  const int status =
      obj_prefetch(session.get(), ids.data(), ids.size(), global.timeout_ms.value_or(kWantedMs));
  if (status != OBJ_OK) return library_failure(status, "prefetch");
  return kExitOk;
}

Outcome<int> run_push(const PushOptions& options, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kRead));
  return for_each_object(options.objects, "push", global, [&](const obj_id& id) {
    return obj_push(session.get(), &id, options.node);
  });
}

}  // namespace

void add_transfer_commands(CommandTable& table) {
  const auto transfers =
      table.add({"transfers", "Show the objects that are on their way to this node",
                 "  objctl transfers --watch\n"},
                run_transfers);
  auto* const watch = transfers.app.add_flag("-w,--watch", transfers.options.watch,
                                             "Refresh it in place; q ends it");
  transfers.app.add_option("-n,--frames", transfers.options.frames_max, "End after so many frames")
      ->check(is_count())
      ->check(CLI::PositiveNumber.description(""))
      ->needs(watch)
      ->type_name("COUNT");
  transfers.app
      .add_option("-d,--delay", transfers.options.interval_s,
                  "Seconds between two frames; otherwise 1")
      ->check(CLI::Range(0.05, 86400.0).description(""))
      ->needs(watch)
      ->type_name("SECONDS");

  table.add_for_objects(
      {"prefetch", "Have objects of other nodes brought here; does not wait for them",
       "  objctl prefetch name:shard-1 name:shard-2\n"},
      run_prefetch);

  const auto push = table.add({"push", "Have another node bring objects to itself",
                               "  objctl push name:model-7 --node 3\n"},
                              run_push);
  add_objects(push.app, push.options.objects);
  push.app
      .add_option("--node", push.options.node, "Number of the node, as `objctl nodes` shows it")
      ->required()
      ->check(is_node())
      ->type_name("NODE");
}

}  // namespace objctl
