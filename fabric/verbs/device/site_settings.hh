// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/device/site_settings.hh -- what a site has told NCCL or UCX about its fabric.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace obj::verbs {

struct SiteSettings {
  std::optional<uint8_t> traffic_class;  // NCCL_IB_TC, or else UCX_IB_TRAFFIC_CLASS
  std::optional<uint8_t> service_level;  // NCCL_IB_SL, or else UCX_IB_SL

  // Takes each variable from the first place that has it, in NCCL's order: the environment, then
  // $NCCL_CONF_FILE or else ~/.nccl.conf, then `system_file`. A value that is no number in the
  // setting's range counts as none, as NCCL's -1 and UCX's "auto" are meant to.
  static SiteSettings read(const std::string& system_file = "/etc/nccl.conf");
};

}  // namespace obj::verbs
