// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/verbs_refusal.hh"

#include "fabric/verbs/exchange_wire.hh"

namespace obj {

void VerbsRefusal::on_message(PeerId peer, std::span<const std::byte> message) {
  const auto decoded = verbs::decode_exchange(message);
  if (!decoded) return messages_.hang_up(peer);
  for (const verbs::ExchangeMessage& each : decoded->messages) {
    const auto* const offer = std::get_if<verbs::Offer>(&each);
    if (offer == nullptr ||
        !messages_.send(peer, verbs::encode(verbs::Refusal{offer->number, reason_}))) {
      return messages_.hang_up(peer);
    }
  }
}

}  // namespace obj
