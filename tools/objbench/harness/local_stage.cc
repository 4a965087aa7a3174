// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/harness/local_stage.hh"

namespace objbench {
namespace {

Outcome<Measurement> with_client(
    PrivateDaemon& daemon, const std::function<Outcome<Measurement>(const LocalStage&)>& measure) {
  OBJ_TRY(Client client, Client::open(daemon.socket()));
  OBJ_TRY(std::string pages, client.pages());
  return measure({daemon, client, std::move(pages)});
}

}  // namespace

Outcome<Measurement> on_local_stage(
    const Surroundings& surroundings, const LocalStageOptions& options,
    const std::function<Outcome<Measurement>(const LocalStage&)>& measure) {
  OBJ_TRY(PrivateDaemon daemon,
          PrivateDaemon::start({.binary = surroundings.objd,
                                .directory = surroundings.directory,
                                .memory_bytes = options.memory_bytes,
                                .objects_max = options.objects_max,
                                .uses_huge_page_pool = options.uses_huge_page_pool}));
  return daemon.explain(with_client(daemon, measure));
}

}  // namespace objbench
