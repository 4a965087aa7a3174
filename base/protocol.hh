// SPDX-License-Identifier: Apache-2.0
// base/protocol.hh -- the number that all programs of a cluster must share.
// See docs/internals/versions.md.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace obj {

// Of sessions, the control segment, all that daemons send each other, and the restart manifest.
// Raise it with any change of those bytes. It is 100 times the release that brought it, as in 600
// for 0.6 and 10,000 for 1.0, plus a revision. So it names that release also to an older program.
inline constexpr uint16_t kProtocol = 603;

// Such as "0.6".
inline std::string release_of(uint16_t protocol) {
  if (protocol < 600) return "0.5 or older";
  const std::string revision = std::to_string(protocol % 100);
  return std::to_string(protocol / 10'000) + '.' + std::to_string(protocol / 100 % 100) +
         (revision == "0" ? "" : " (revision " + revision + ")");
}

// The sentence of each refusal. `them` and `us` are nouns, such as "the peer" and "this daemon".
inline std::string why_refused(std::string_view them, uint16_t theirs, std::string_view us) {
  return std::string(them) + " has the protocol of release " + release_of(theirs) + ", and " +
         std::string(us) + " that of " + release_of(kProtocol) +
         "; stop the cluster, and upgrade its daemons, libraries and wheels together";
}

}  // namespace obj
