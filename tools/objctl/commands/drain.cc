// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/drain.cc -- drain, forget and restart: the maintenance of a node.
#include <fmt/format.h>

#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "tools/objctl/cli/command_table.hh"
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/interruption.hh"
#include "tools/objctl/io/session.hh"
#include "tools/objctl/term/number_text.hh"
#include "tools/objctl/term/progress.hh"

namespace objctl {
namespace {

struct DrainOptions {
  bool cancel = false;
  bool no_progress = false;
};

struct ForgetOptions {
  uint32_t node = 0;
  bool gaps = false;  // instead of a node
};

constexpr const char* kDrain = "drain";

uint64_t drain_count(const Json& drain, const char* key) {
  return as_count(field(drain, key)).value_or(0);
}

// The progress bar, and objd's note on what the drain waits for.
class DrainDisplay {
 public:
  explicit DrainDisplay(Progress::Shown shown) : shown_(shown) {}

  void show(const Json& drain) {
    const uint64_t total_bytes = drain_count(drain, "bytes");
    const uint64_t done_bytes = drain_count(drain, "done_bytes");
    if (!bar_ || total_bytes != total_bytes_ || done_bytes < done_bytes_) {
      bar_.emplace(kDrain, total_bytes, shown_);
      total_bytes_ = total_bytes;
      done_bytes_ = 0;
    }
    const Json& note = field(drain, "note");
    if (note.is_string() && !std::exchange(has_noted_, true)) {
      bar_->step_aside();
      complain("objctl: drain: " + as_text(note) + "\n");
    }
    bar_->advance(done_bytes - std::exchange(done_bytes_, done_bytes));
  }

 private:
  const Progress::Shown shown_;
  std::optional<Progress> bar_;
  uint64_t total_bytes_ = 0;
  uint64_t done_bytes_ = 0;
  bool has_noted_ = false;
};

Outcome<void> cancel_drain(const Session& session) {
  if (const int status = obj_drain_cancel(session.get())) return library_failure(status, kDrain);
  return {};
}

// A signal or the timeout cancels the drain.
Outcome<void> await_drain(const Session& session, const DrainOptions& options,
                          const GlobalOptions& global) {
  constexpr int32_t kSliceMs = 200;
  const auto start = std::chrono::steady_clock::now();
  const std::chrono::milliseconds timeout(global.timeout_ms.value_or(OBJ_FOREVER));
  DrainDisplay display(options.no_progress ? Progress::Shown::kNever : Progress::Shown::kAuto);
  while (const int status = obj_drain_wait(session.get(), kSliceMs)) {
    if (status != OBJ_ETIMEOUT) return library_failure(status, kDrain);
    if (timeout.count() >= 0 && std::chrono::steady_clock::now() - start >= timeout) {
      Failure late = library_failure(status, kDrain).error();
      late.cause += "; the time is up, so it was cancelled";
      OBJ_DO(cancel_drain(session));
      return std::unexpected(late);
    }
    if (Interruption::noted()) {
      OBJ_DO(cancel_drain(session));
      return interrupted(kDrain);
    }
    OBJ_TRY(const Json report, status_report(session, 0));
    display.show(field(report, "cluster", "drain"));
  }
  return {};
}

bool runs_only_directory(const Json& cluster) {
  return as_flag(field(cluster, "directory_embedded")).value_or(false) &&
         field(cluster, "directories").size() == 1;
}

void warn_after_drain(const Json& cluster) {
  const Json& drain = field(cluster, "drain");
  if (const uint64_t count = drain_count(drain, "short_objects")) {
    complain(
        fmt::format("objctl: drain: too few nodes remain for all replicas of {} of the "
                    "objects; they get the missing ones when a node joins\n",
                    grouped(count)));
  }
  if (runs_only_directory(cluster)) {
    complain(
        fmt::format("objctl: drain: this node runs the cluster's only directory. While it is "
                    "stopped, the other nodes keep their objects but cannot find each "
                    "other's: start objdir at {} in its place\n",
                    as_text(field(cluster, "directory"))));
  } else if (as_flag(field(cluster, "directory_embedded")).value_or(false)) {
    complain(
        "objctl: drain: this node runs one of the cluster's directories. If it will not return, "
        "take it out of `directory` on all nodes, and out of etcd if it is a member\n");
  }
}

Outcome<int> report_drained(const Session& session, const GlobalOptions& global) {
  OBJ_TRY(const Json report, status_report(session, 0));
  const Json& cluster = field(report, "cluster");
  Json drain = field(cluster, "drain");
  if (!as_flag(field(drain, "complete")).value_or(false)) {
    return std::unexpected(Failure{OBJ_ECANCELLED, kDrain, "the drain was cancelled"});
  }
  if (global.json) {
    drain["only_directory"] = runs_only_directory(cluster);
    OBJ_DO(print(json_line(drain)));
    return kExitOk;
  }
  const uint64_t objects = drain_count(drain, "objects");
  OBJ_DO(print(fmt::format("drained {} {} of {}: this node can be stopped without loss\n",
                           grouped(objects), objects == 1 ? "object" : "objects",
                           human_size(drain_count(drain, "bytes")))));
  warn_after_drain(cluster);
  return kExitOk;
}

Outcome<int> run_drain(const DrainOptions& options, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kWrite));
  if (options.cancel) {
    OBJ_DO(cancel_drain(session));
    return kExitOk;
  }
  const Interruption interruption;
  const int status = obj_drain_start(session.get());
  if (status != OBJ_OK) return library_failure(status, kDrain);
  OBJ_DO(await_drain(session, options, global));
  return report_drained(session, global);
}

Outcome<int> run_forget(const ForgetOptions& options, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kWrite));
  if (options.gaps) {
    if (const int status = obj_forget_gaps(session.get())) return library_failure(status, "forget");
    OBJ_DO(print(global.json ? json_line(Json{{"gaps_forgotten", true}})
                             : "all folders count as whole, as they are now\n"));
    return kExitOk;
  }
  if (const int status = obj_forget_node(session.get(), options.node)) {
    return library_failure(status, "forget");
  }
  OBJ_DO(print(global.json ? json_line(Json{{"forgotten", options.node}})
                           : fmt::format("node {} is no member any more\n", options.node)));
  return kExitOk;
}

Problem finish_forget(ForgetOptions& options) {
  if (options.node == 0 && !options.gaps) return "NODE is required";
  return {};
}

Outcome<int> run_restart(const NoOptions&, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kWrite));
  if (const int status = obj_restart(session.get(), OBJ_FOREVER)) {
    return library_failure(status, "restart");
  }
  OBJ_DO(print(global.json ? json_line(Json{{"restarted", true}})
                           : "objd has restarted, with its objects and clients\n"));
  return kExitOk;
}

}  // namespace

void add_drain_commands(CommandTable& table) {
  const auto drain =
      table.add({"drain", "Hand this node's objects to other nodes; returns when it can be stopped",
                 "  objctl drain && systemctl stop objd\n  objctl drain --cancel\n"},
                run_drain);
  drain.app.add_flag("--cancel", drain.options.cancel,
                     "End the drain, so that the node takes puts again");
  // The other nodes always drop cache objects for room, so the help leaves this out.
  drain.app.add_flag("--evict")->group("");
  add_no_progress(drain.app, drain.options.no_progress);

  const auto forget = table.add({"forget", "Remove a dead node from the cluster",
                                 "  objctl forget 3\n  objctl forget --gaps\n"},
                                run_forget, finish_forget);
  CLI::Option* const node =
      forget.app
          .add_option("NODE", forget.options.node, "Number of the node, as `objctl nodes` shows it")
          ->check(is_node())
          ->type_name("");
  forget.app
      .add_flag("--gaps", forget.options.gaps,
                "Accept that folders may lack files whose loss no directory has seen")
      ->excludes(node);

  table.add({"restart", "Replace objd by the installed program, keeping its objects and clients",
             "  objctl restart\n"},
            run_restart);
}

}  // namespace objctl
