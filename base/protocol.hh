// SPDX-License-Identifier: Apache-2.0
// base/protocol.hh -- what a program says in a handshake: a range of versions, and feature bits.
// See docs/internals/versions.md.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "base/fields.hh"
#include "base/result.hh"

namespace obj {

// Of sessions, the control segment, all that daemons send each other, and the restart manifest.
// Raise it with any change of those bytes. It is 100 times the release that brought it, as in 600
// for 0.6 and 10,000 for 1.0, plus a revision. So it names that release also to an older program.
inline constexpr uint16_t kProtocol = 600;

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

struct Protocol {
  uint16_t oldest = 0;
  uint16_t newest = 0;
  uint64_t features = 0;

  static auto fields(auto& m) { return std::tie(m.oldest, m.newest, m.features); }
  friend bool operator==(const Protocol&, const Protocol&) = default;
};

// What both sides have; they use its newest version. It is empty if they share no version.
constexpr std::optional<Protocol> in_common(const Protocol& ours, const Protocol& theirs) {
  const Protocol both{std::max(ours.oldest, theirs.oldest), std::min(ours.newest, theirs.newest),
                      ours.features & theirs.features};
  return both.oldest <= both.newest ? std::optional(both) : std::nullopt;
}

// For an exchange that is too short for a handshake of its own: the sender's protocol, then a
// batch of one message.
template <class Variant>
std::vector<std::byte> encode_with_protocol(const Protocol& ours, const Variant& message) {
  ByteWriter out = encode_record(ours);
  write_message(out, message);
  return {out.bytes().begin(), out.bytes().end()};
}

template <class Variant>
struct Received {
  Protocol common;
  std::vector<Variant> messages;  // without those of a later release
};

// kVersion: the sender has no version in common with `ours`. kInvalid: the bytes are malformed.
template <class Variant>
Result<Received<Variant>> decode_with_protocol(const Protocol& ours,
                                               std::span<const std::byte> bytes) {
  constexpr Error kMalformed{ErrorCode::kInvalid, 0, "a malformed message"};
  ByteReader in(bytes);
  Protocol theirs;
  read_field(in, theirs);
  if (in.left() == 0 || theirs.oldest == 0) return std::unexpected(kMalformed);
  const auto common = in_common(ours, theirs);
  if (!common) return std::unexpected(Error{ErrorCode::kVersion, 0, "no version in common"});
  auto messages = decode_batch<Variant>(in.raw(in.left()));
  if (!messages) return std::unexpected(kMalformed);
  return Received<Variant>{*common, std::move(*messages)};
}

}  // namespace obj
