// SPDX-License-Identifier: Apache-2.0
// tools/objctl/cli/ls_arguments.cc -- the arguments of ls.
#include <algorithm>
#include <cctype>
#include <map>

#include "tools/argument_values.hh"
#include "tools/objctl/cli/argument_types.hh"
#include "tools/objctl/cli/command_table.hh"

namespace objctl {
namespace {

class Ls : public Subcommand {
 public:
  CLI::App* declare(CLI::App& root) override {
    CLI::App* const app =
        root.add_subcommand("ls", "List the objects on this node or in the cluster");
    app->add_option("PREFIX", prefix_,
                    "Only ids that begin with these hex digits; for names, see --prefix")
        ->check(is_hex())
        ->type_name("");
    ListingColumns& columns = options_.columns;
    app->add_flag("--cluster", columns.is_cluster, "The objects of all nodes");
    app->add_flag("--lost", columns.is_lost, "The kept objects that have no copy left")
        ->needs("--cluster");
    app->add_flag("--under-replicated", options_.is_under_replicated,
                  "Only objects with fewer replicas than their puts asked for")
        ->needs("--cluster")
        ->excludes("--lost");
    prefix_given_ =
        app->add_option("--prefix", name_prefix_, "Only names that begin with this text")
            ->check(fits_name())
            ->type_name("TEXT");
    app->add_option("--after", options_.after, "Only names that sort after this one")
        ->check(fits_name())
        ->type_name("NAME");
    app->add_option("--delimiter", options_.delimiter,
                    "One row for all names that agree up to this text, as for a folder")
        ->check(fits_name())
        ->excludes("--lost")
        ->type_name("TEXT");
    app->add_flag("-l,--long", columns.is_long, "All that is known, with pins and views");
    app->add_flag("-b,--bytes", columns.exact_sizes, "Exact sizes");
    app->add_flag("-q,--quiet", columns.ids_only, "Only the ids");
    app->add_option("--state", states_,
                    "Only creating, sealed, evicting or spilled ones; a list with commas")
        ->transform(obj::choice_argument({"creating", "sealed", "evicting", "spilled"}))
        ->delimiter(',')
        ->allow_extra_args(false)  // what follows is the prefix
        ->type_name("STATE");
    app->add_option("--min-size", options_.filter.size_bytes_min,
                    "Only objects with at least this much data, e.g. 64M")
        ->transform(obj::size_argument())
        ->type_name("SIZE");
    app->add_option("--sort", key_, "By id, name, size, state or none, which is quickest")
        ->transform(obj::choice_argument({"id", "name", "size", "state", "none"}))
        ->type_name("KEY");
    app->add_flag("-r,--reverse", options_.order.is_reversed, "The other way round");
    app->add_option("--limit", options_.limit, "At most so many")
        ->check(is_count())
        ->type_name("COUNT");
    add_examples(*app,
                 "  objctl ls --sort size --reverse --limit 20\n"
                 "  objctl ls --cluster --prefix run-7/ --limit 100\n"
                 "  objctl ls --prefix run-7/ --delimiter /\n"
                 "  objctl ls --cluster --lost\n"
                 "  objctl ls --quiet --state sealed --min-size 1G | xargs -r objctl rm\n");
    return app;
  }

  Converted command() const override {
    LsOptions options = options_;
    if (prefix_given_->count() > 0 || !options.after.empty() || options.delimiter)
      options.name_prefix = name_prefix_;
    const bool is_about_names = options.name_prefix || options.columns.is_cluster;
    const Key usual = is_about_names ? Key::kName : Key::kId;
    options.order.key = key_.empty() ? usual : kKeys.at(key_);
    options.filter.id_prefix = prefix_;
    std::ranges::transform(options.filter.id_prefix, options.filter.id_prefix.begin(),
                           [](unsigned char digit) { return std::tolower(digit); });
    for (const std::string& state : states_) {
      options.filter.states.push_back(state_from(state).value_or(0));
    }
    return options;
  }

 private:
  using Key = ListingOrder::Key;
  inline static const std::map<std::string, Key> kKeys = {{"id", Key::kId},
                                                          {"name", Key::kName},
                                                          {"size", Key::kSize},
                                                          {"state", Key::kState},
                                                          {"none", Key::kNone}};

  LsOptions options_;
  std::string prefix_;
  std::vector<std::string> states_;
  std::string key_;
  std::string name_prefix_;
  const CLI::Option* prefix_given_ = nullptr;
};

}  // namespace

std::unique_ptr<Subcommand> ls_subcommand() { return std::make_unique<Ls>(); }

}  // namespace objctl
