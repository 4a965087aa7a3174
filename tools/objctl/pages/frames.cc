// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/pages/frames.hh"

#include <algorithm>
#include <chrono>
#include <utility>

#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/term/screen.hh"

namespace objctl {
namespace {

using Clock = std::chrono::steady_clock;

}  // namespace

Outcome<void> show_frames(const std::function<Outcome<Json>()>& ask, const FramePage& page,
                          bool as_json, std::optional<uint64_t> frames_max, double interval_s) {
  OBJ_TRY(Descriptor signals, Screen::watch_signals());
  Screen screen(std::move(signals));
  const auto interval =
      std::chrono::duration_cast<Clock::duration>(std::chrono::duration<double>(interval_s));
  auto next = Clock::now();
  auto asked = Clock::now();
  Json now;
  const uint64_t last = frames_max.value_or(UINT64_MAX);
  for (uint64_t frame = 1; frame <= last; frame++) {
    OBJ_TRY(Json fresh, ask());
    const Json before = std::exchange(now, std::move(fresh));
    const auto asked_before = std::exchange(asked, Clock::now());
    const double elapsed_s = std::chrono::duration<double>(asked - asked_before).count();
    OBJ_DO(as_json ? print(json_line(now)) : screen.show(page(now, before, elapsed_s)));
    if (frame == last) break;
    next = std::max(next + interval, Clock::now());  // a slow answer is not made up for
    Screen::Event event = screen.wait_until(next);
    for (; event == Screen::Event::kResized; event = screen.wait_until(next)) {
      if (!as_json) OBJ_DO(screen.show(page(now, before, elapsed_s)));
    }
    if (event == Screen::Event::kQuit) break;
  }
  return {};
}

}  // namespace objctl
