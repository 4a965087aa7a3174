// SPDX-License-Identifier: Apache-2.0
// tools/objctl/cli/cluster_arguments.cc -- the arguments of nodes, where, lookup, ticket,
// transfers, prefetch, push, drain, spill, restore, spill-status, scopes, scope and doctor.
#include "base/scope_name.hh"
#include "tools/argument_values.hh"
#include "tools/objctl/cli/argument_types.hh"
#include "tools/objctl/cli/command_table.hh"

namespace objctl {
namespace {

class Nodes : public Plain<NodesOptions> {
 public:
  CLI::App* declare(CLI::App& root) override {
    CLI::App* const app = root.add_subcommand("nodes", "Show the nodes of the cluster");
    add_examples(*app, "  objctl nodes --json | jq '.nodes[] | select(.status == \"dead\")'\n");
    return app;
  }
};

class Where : public Plain<WhereOptions> {
 public:
  CLI::App* declare(CLI::App& root) override {
    CLI::App* const app = root.add_subcommand(
        "where", "Show which nodes have objects; exit code 1 if no node has one of them");
    add_objects(*app, options_.objects);
    add_examples(*app, "  objctl where name:model-7\n");
    return app;
  }
};

class Lookup : public Plain<LookupOptions> {
 public:
  CLI::App* declare(CLI::App& root) override {
    CLI::App* const app = root.add_subcommand(
        "lookup", "Tell whether objects exist on any node, and their sizes; exit code 1 if not");
    add_objects(*app, options_.objects);
    add_examples(*app, "  objctl lookup name:shard-1 name:shard-2\n");
    return app;
  }
};

class Ticket : public Plain<TicketOptions> {
 public:
  CLI::App* declare(CLI::App& root) override {
    CLI::App* const app = root.add_subcommand(
        "ticket", "Print tickets, by which other nodes get objects straight from this one");
    add_objects(*app, options_.objects);
    add_examples(*app, "  ssh n2 objctl get \"$(objctl ticket name:model-7)\" model.bin\n");
    return app;
  }
};

class Transfers : public Plain<TransfersOptions> {
 public:
  CLI::App* declare(CLI::App& root) override {
    CLI::App* const app =
        root.add_subcommand("transfers", "Show the objects that are on their way to this node");
    auto* const watch =
        app->add_flag("-w,--watch", options_.watch, "Refresh it in place; q ends it");
    app->add_option("-n,--frames", options_.frames_max, "End after so many frames")
        ->check(is_count())
        ->check(CLI::PositiveNumber.description(""))
        ->needs(watch)
        ->type_name("COUNT");
    app->add_option("-d,--delay", options_.interval_s, "Seconds between two frames; otherwise 1")
        ->check(CLI::Range(0.05, 86400.0).description(""))
        ->needs(watch)
        ->type_name("SECONDS");
    add_examples(*app, "  objctl transfers --watch\n");
    return app;
  }
};

class Prefetch : public Plain<PrefetchOptions> {
 public:
  CLI::App* declare(CLI::App& root) override {
    CLI::App* const app = root.add_subcommand(
        "prefetch", "Have objects of other nodes brought here; does not wait for them");
    add_objects(*app, options_.objects);
    add_examples(*app, "  objctl prefetch name:shard-1 name:shard-2\n");
    return app;
  }
};

class Push : public Plain<PushOptions> {
 public:
  CLI::App* declare(CLI::App& root) override {
    CLI::App* const app = root.add_subcommand("push", "Have another node bring objects to itself");
    add_objects(*app, options_.objects);
    app->add_option("--node", options_.node, "Number of the node, as `objctl nodes` shows it")
        ->required()
        ->check(is_node())
        ->type_name("NODE");
    add_examples(*app, "  objctl push name:model-7 --node 3\n");
    return app;
  }
};

class Drain : public Plain<DrainOptions> {
 public:
  CLI::App* declare(CLI::App& root) override {
    CLI::App* const app = root.add_subcommand(
        "drain", "Hand this node's objects to other nodes; returns when it can be stopped");
    CLI::Option* const cancel = app->add_flag("--cancel", options_.cancel,
                                              "End the drain, so that the node takes puts again");
    app->add_flag("--evict", options_.evict, "Let the other nodes drop objects that are not kept")
        ->excludes(cancel);
    add_no_progress(*app, options_.no_progress);
    add_examples(*app, "  objctl drain && systemctl stop objd\n  objctl drain --cancel\n");
    return app;
  }
};

class Restart : public Plain<RestartOptions> {
 public:
  CLI::App* declare(CLI::App& root) override {
    CLI::App* const app = root.add_subcommand(
        "restart", "Replace objd by the installed program, keeping its objects and clients");
    add_examples(*app, "  objctl restart\n");
    return app;
  }
};

class Forget : public Plain<ForgetOptions> {
 public:
  CLI::App* declare(CLI::App& root) override {
    CLI::App* const app = root.add_subcommand("forget", "Remove a dead node from the cluster");
    app->add_option("NODE", options_.node, "Number of the node, as `objctl nodes` shows it")
        ->required()
        ->check(is_node())
        ->type_name("");
    add_examples(*app, "  objctl forget 3\n");
    return app;
  }
};

class Spill : public Plain<SpillOptions> {
 public:
  CLI::App* declare(CLI::App& root) override {
    CLI::App* const app =
        root.add_subcommand("spill", "Write objects to storage now; returns when they are safe");
    CLI::Option* const objects = add_objects(*app, options_.objects)->required(false);
    app->add_flag("--all", options_.all, "All that are in memory")->excludes(objects);
    add_no_progress(*app, options_.no_progress);
    add_examples(*app, "  objctl spill name:checkpoint-9\n  objctl spill --all\n");
    return app;
  }

  Converted command() const override {
    if (options_.objects.empty() && !options_.all) {
      return std::unexpected("an ID or --all is required");
    }
    return options_;
  }
};

class Restore : public Plain<RestoreOptions> {
 public:
  CLI::App* declare(CLI::App& root) override {
    CLI::App* const app =
        root.add_subcommand("restore", "Bring objects back from storage into memory");
    add_objects(*app, options_.objects);
    add_no_progress(*app, options_.no_progress);
    add_examples(*app, "  objctl restore name:shard-1 name:shard-2 --timeout 60000\n");
    return app;
  }
};

class SpillStatus : public Plain<SpillStatusOptions> {
 public:
  CLI::App* declare(CLI::App& root) override {
    CLI::App* const app =
        root.add_subcommand("spill-status", "Show storage: what is in it, and each directory");
    app->add_option("-d,--delay", options_.interval_s,
                    "Measure rates for so many seconds; otherwise 1; 0: no rates, at once")
        ->check(CLI::Range(0.0, 86400.0).description(""))
        ->type_name("SECONDS");
    add_examples(*app, "  objctl spill-status --json --delay 0 | jq .only_in_storage\n");
    return app;
  }
};

class Scopes : public Plain<ScopesOptions> {
 public:
  CLI::App* declare(CLI::App& root) override {
    CLI::App* const app =
        root.add_subcommand("scopes", "Show the cluster's scopes: members, objects and bytes");
    add_examples(*app, "  objctl scopes --json | jq '.scopes[] | select(.members == 0)'\n");
    return app;
  }
};

class Scope : public Plain<ScopeOptions> {
 public:
  CLI::App* declare(CLI::App& root) override {
    CLI::App* const app = root.add_subcommand(
        "scope", "Create or change a scope, or end it and free its objects on all nodes");
    app->add_option("ACTION", options_.action, "create, set (the same) or end")
        ->required()
        ->transform(obj::choice_argument({"create", "set", "end"}))
        ->type_name("");
    app->add_option("NAME", options_.name, "As `objctl scopes` shows it")
        ->required()
        ->type_name("");
    auto* const lasting =
        app->add_flag("--lasting", options_.is_lasting, "It stays until it is ended by hand");
    app->add_flag("--no-lasting", options_.is_not_lasting, "It ends after its last member")
        ->excludes(lasting);
    app->add_option("--grace", options_.grace_s, "How long it outlives its last member")
        ->type_name("SECONDS");
    app->add_option("--quota", options_.quota_bytes, "What it may hold on each node; 0: no limit")
        ->transform(obj::size_argument())
        ->type_name("SIZE");
    add_examples(*app,
                 "  objctl scope create models --lasting --quota 64G\n"
                 "  objctl scope end models\n");
    return app;
  }

  Converted command() const override {
    const bool is_end = options_.action == "end";
    if (!obj::is_scope_name(options_.name) && !(is_end && obj::parse_scope_id(options_.name))) {
      return std::unexpected("NAME must have 1 to 255 bytes; only `end` takes an id");
    }
    const double grace_ms = options_.grace_s.value_or(0) * 1000;
    if (!(grace_ms >= 0 && grace_ms <= static_cast<double>(obj::kScopeGraceMsMax))) {
      return std::unexpected("--grace must be from 0 seconds to 365 days");
    }
    const bool has_settings =
        options_.is_lasting || options_.is_not_lasting || options_.grace_s || options_.quota_bytes;
    if (is_end && has_settings) return std::unexpected("`scope end` takes no settings");
    return options_;
  }
};

class Doctor : public Plain<DoctorOptions> {
 public:
  CLI::App* declare(CLI::App& root) override {
    CLI::App* const app = root.add_subcommand(
        "doctor", "Examine this machine and its objd; exit code 1 if there is a problem");
    app->add_option("--memory", options_.memory_bytes,
                    "How large the arena of an objd that is not running shall be")
        ->transform(obj::size_argument())
        ->type_name("SIZE");
    app->add_option("--listen", options_.listen, "Where an objd that is not running shall listen")
        ->transform(is_address())
        ->type_name("HOST:PORT");
    app->add_option("--directory", options_.directories,
                    "The directory that it shall find there; several: with commas")
        ->delimiter(',')
        ->transform(is_address())
        ->type_name("HOST:PORT");
    app->add_option("--peer", options_.peer,
                    "Test objd's path to another node instead: its id, host or HOST:PORT")
        ->check(is_not_empty())
        ->excludes("--memory", "--listen", "--directory")
        ->type_name("NODE");
    add_examples(*app,
                 "  objctl doctor\n"
                 "  objctl doctor --peer 10.0.0.8:7461\n"
                 "  objctl doctor --memory 64G --listen 10.0.0.7:7461 --directory 10.0.0.1:7462\n");
    return app;
  }
};

}  // namespace

std::vector<std::unique_ptr<Subcommand>> cluster_subcommands() {
  std::vector<std::unique_ptr<Subcommand>> all;
  all.push_back(std::make_unique<Nodes>());
  all.push_back(std::make_unique<Where>());
  all.push_back(std::make_unique<Lookup>());
  all.push_back(std::make_unique<Ticket>());
  all.push_back(std::make_unique<Transfers>());
  all.push_back(std::make_unique<Prefetch>());
  all.push_back(std::make_unique<Push>());
  all.push_back(std::make_unique<Drain>());
  all.push_back(std::make_unique<Forget>());
  all.push_back(std::make_unique<Restart>());
  all.push_back(std::make_unique<Spill>());
  all.push_back(std::make_unique<Restore>());
  all.push_back(std::make_unique<SpillStatus>());
  all.push_back(std::make_unique<Scopes>());
  all.push_back(std::make_unique<Scope>());
  all.push_back(std::make_unique<Doctor>());
  return all;
}

}  // namespace objctl
