// SPDX-License-Identifier: Apache-2.0
// tools/objctl/pages/metrics_page.hh -- what objd reports as metrics for Prometheus. Pure.
//
// What the JSON lacks the page leaves out; see json_fields.hh.
#pragma once

#include <string>

#include "tools/objctl/io/json_fields.hh"

namespace objctl {

// `status`: the status report.
// `omits_holders`: without the metric that has a series for each other node.
std::string metrics_page(const Json& status, bool omits_holders = false);

// Of an objd that does not answer.
std::string metrics_page_of_silence();

}  // namespace objctl
