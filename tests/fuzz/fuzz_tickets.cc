// SPDX-License-Identifier: Apache-2.0
// tests/fuzz/fuzz_tickets.cc -- tickets as bytes and as text.
// Whatever a decoder accepts encodes to the same bytes again.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/check.hh"
#include "client/api/ticket.hh"

namespace {

using obj::client::Ticket;

void check_ticket(const Ticket::Bytes& bytes) {
  const auto ticket = Ticket::decode(bytes);
  const auto parsed = Ticket::parse(Ticket::text_of(bytes).data());
  OBJ_CHECK(ticket.has_value() == parsed.has_value());
  if (ticket) OBJ_CHECK(ticket->encode() == bytes && parsed->encode() == bytes);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size_bytes) {
  Ticket::Bytes ticket{};
  std::copy_n(data, std::min(size_bytes, ticket.size()), ticket.begin());
  check_ticket(ticket);
  if (const auto parsed = Ticket::parse({reinterpret_cast<const char*>(data), size_bytes})) {
    check_ticket(parsed->encode());
  }
  return 0;
}
