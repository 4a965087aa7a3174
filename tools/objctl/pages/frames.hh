// SPDX-License-Identifier: Apache-2.0
// tools/objctl/pages/frames.hh -- a report of objd that is refreshed on the screen.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "tools/objctl/io/failure.hh"
#include "tools/objctl/io/json_fields.hh"

namespace objctl {

// Makes a page of a report and of the one `elapsed_s` before it, which is null for the first frame.
using FramePage = std::function<std::string(const Json& now, const Json& before, double elapsed_s)>;

// Shows `frames_max` frames, `interval_s` apart; without a limit, until q or a signal. With
// `as_json` each report is printed as it is.
Outcome<void> show_frames(const std::function<Outcome<Json>()>& ask, const FramePage& page,
                          bool as_json, std::optional<uint64_t> frames_max, double interval_s);

}  // namespace objctl
