// SPDX-License-Identifier: Apache-2.0
// tools/objctl/cli/copy_arguments.cc -- the arguments of put, get and their batched forms.
#include <cmath>

#include "tools/objctl/cli/argument_types.hh"
#include "tools/objctl/cli/command_table.hh"
#include "tools/objctl/commands/get_ranges.hh"

namespace objctl {
namespace {

// The options that put and put-many share.
class Putting : public Subcommand {
 protected:
  void declare_options(CLI::App& app) {
    app.add_option("--metadata", options_.metadata, "Text to keep beside the data, or @FILE")
        ->type_name("TEXT|@FILE");
    CLI::Option* const keep = app.add_flag("--keep", options_.keep, "Never drop it to make room");
    app.add_flag("--cache", options_.cache, "Drop it first, and from storage too when that is full")
        ->excludes(keep);
    app.add_option("--scope", options_.scope, "Free it when this scope ends")
        ->check(is_not_empty())
        ->type_name("NAME");
    app.add_option("--ttl", ttl_s_, "Free it after this time")
        ->check(is_duration())
        ->type_name("SECONDS");
    app.add_flag("--exclusive", options_.exclusive, "Fail if any node has an object of this id");
    app.add_option("--replicas", options_.replicas, "Return when so many nodes keep it")
        ->transform(is_replica_count())
        ->type_name("N");
    app.add_flag("--durable", options_.durable, "Return when each replica is in storage");
    app.add_flag("--replace", options_.replace, "Take the place of the object with this id");
    app.add_flag("--visible", options_.visible, "Return when a lookup on any node finds it");
  }

  std::expected<PutOptions, std::string> checked_options() const {
    PutOptions options = options_;
    if (options.cache && options.replicas > 1) {
      return std::unexpected("--cache excludes --replicas above 1, which implies --keep");
    }
    if (options.cache && options.durable) {
      return std::unexpected("--cache excludes --durable, which implies --keep");
    }
    if (options.exclusive && (options.replace || options.if_version)) {
      return std::unexpected("--exclusive excludes --replace and --if-version");
    }
    options.ttl_ms = static_cast<uint64_t>(std::ceil(ttl_s_ * 1000));
    return options;
  }

  PutOptions options_;

 private:
  double ttl_s_ = 0;
};

class Put : public Putting {
 public:
  CLI::App* declare(CLI::App& root) override {
    CLI::App* const app = root.add_subcommand("put", "Store a file as an object; prints its id");
    app->add_option("FILE", options_.file, "What to store; - is standard input")
        ->required()
        ->check(is_not_empty())
        ->type_name("");
    CLI::Option* const id = app->add_option("--id", object_, "Its id; otherwise a random one")
                                ->check(is_object_name())
                                ->type_name("ID");
    app->add_option("--name", name_, "Its name, from which the id follows")
        ->check(is_not_empty())
        ->type_name("NAME")
        ->excludes(id);
    declare_options(*app);
    app->add_option("--if-version", options_.if_version,
                    "Replace only this version; 0: only if there is no object")
        ->transform(is_version())
        ->type_name("VERSION");
    add_no_progress(*app, options_.no_progress);
    add_examples(*app,
                 "  objctl put model.bin --name model-7 --keep\n"
                 "  tar c data | objctl put - --metadata '{\"kind\":\"tar\"}'\n");
    return app;
  }

  Converted command() const override {
    auto checked = checked_options();
    if (!checked) return std::unexpected(checked.error());
    PutOptions& options = *checked;
    if (!object_.spelling.empty()) options.object = object_;
    if (!name_.empty()) options.object = object_named(name_);
    const std::string_view name = options.object ? name_in(*options.object) : "";
    if (name.size() <= OBJ_NAME_BYTES_MAX) options.name = name;
    return options;
  }

 private:
  ObjectName object_;
  std::string name_;
};

void add_list(CLI::App& app, std::string& list, const std::string& line) {
  app.add_option("LIST", list, "A file with lines `" + line + "`; - is standard input")
      ->required()
      ->check(is_not_empty())
      ->type_name("");
}

class PutMany : public Putting {
 public:
  CLI::App* declare(CLI::App& root) override {
    CLI::App* const app =
        root.add_subcommand("put-many", "Store a batch of objects, each from one or more files");
    add_list(*app, list_, "ID FILE...");
    declare_options(*app);
    add_examples(*app,
                 "  find data -type f -printf 'name:%p\\t%p\\n' | objctl put-many - --keep\n"
                 "  echo name:model-7 header.bin weights.bin | objctl put-many -\n");
    return app;
  }

  Converted command() const override {
    const auto checked = checked_options();
    if (!checked) return std::unexpected(checked.error());
    return PutManyOptions{list_, *checked};
  }

 private:
  std::string list_;
};

class ReadRanges : public Plain<ReadRangesOptions> {
 public:
  CLI::App* declare(CLI::App& root) override {
    CLI::App* const app =
        root.add_subcommand("read-ranges", "Write byte ranges of many objects to files");
    add_list(*app, options_.list, "ID OFFSET:[LENGTH] FILE");
    app->add_flag("--if-exists", options_.if_exists, "Wait for no put, also with --timeout");
    add_examples(*app, "  printf 'name:shard-%s 0:4K head-%s\\n' 1 1 2 2 | objctl read-ranges -\n");
    return app;
  }
};

class Get : public Subcommand {
 public:
  CLI::App* declare(CLI::App& root) override {
    CLI::App* const app = root.add_subcommand("get", "Write an object to a file");
    first_given_ = app->add_option("ID", first_, "The object: 32 hex digits, name:NAME or a ticket")
                       ->type_name("");
    app->add_option("FILE", second_, "Where to; - or nothing is standard output")
        ->check(is_not_empty())
        ->type_name("");
    app->add_option("--name", name_, "The object's name, instead of ID")
        ->check(is_not_empty())
        ->type_name("NAME");
    app->add_flag("--metadata", options_.metadata_only, "Write the metadata instead of the data");
    app->add_flag("--if-exists", options_.if_exists,
                  "Fail as soon as no node has it, also with --timeout");
    app->add_option("--range", ranges_, "Only these bytes, and leave no copy on this node")
        ->allow_extra_args(false)
        ->excludes("--metadata")
        ->type_name("OFFSET:[LENGTH]");
    app->add_flag("--sync", options_.sync, "Return when the file is safe on disk");
    add_no_progress(*app, options_.no_progress);
    add_examples(*app,
                 "  objctl get name:model-7 model.bin\n"
                 "  objctl get name:model-7 --range 1G:4K part.bin\n"
                 "  objctl get --name model-7 --timeout 5000 - | sha256sum\n");
    return app;
  }

  // With --name the only positional argument is the file.
  Converted command() const override {
    GetOptions options = options_;
    for (const std::string& text : ranges_) {
      const auto range = byte_range_from(text);
      if (!range)
        return std::unexpected("--range: `" + text + "` is not OFFSET:LENGTH, as in 1M:4K");
      options.ranges.push_back(*range);
    }
    if (!name_.empty()) {
      if (!second_.empty()) return std::unexpected("with --name only one FILE may follow");
      // A script's variable that is not set must not become standard output.
      const bool is_nothing = first_.empty() && first_given_->count() > 0;
      if (is_nothing) return std::unexpected("FILE: `` must not be empty");
      options.object = object_named(name_);
      options.file = first_;
      return options;
    }
    if (first_.empty()) return std::unexpected("an ID or --name is required");
    const auto object = object_name_from(first_);
    if (!object) {
      return std::unexpected("ID: `" + first_ +
                             "` is neither 32 hex digits nor name:NAME nor an intact ticket");
    }
    options.object = *object;
    options.file = second_;
    return options;
  }

 private:
  GetOptions options_;
  const CLI::Option* first_given_ = nullptr;
  std::string first_;
  std::string second_;
  std::vector<std::string> ranges_;
  std::string name_;
};

}  // namespace

std::unique_ptr<Subcommand> put_subcommand() { return std::make_unique<Put>(); }
std::unique_ptr<Subcommand> get_subcommand() { return std::make_unique<Get>(); }
std::unique_ptr<Subcommand> put_many_subcommand() { return std::make_unique<PutMany>(); }
std::unique_ptr<Subcommand> read_ranges_subcommand() { return std::make_unique<ReadRanges>(); }

}  // namespace objctl
