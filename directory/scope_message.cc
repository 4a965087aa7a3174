// SPDX-License-Identifier: Apache-2.0
#include "directory/scope_message.hh"

#include "directory/topic.hh"

namespace obj::directory {
namespace {

// A message is the flag is_from_new_node, and then items that each begin with their kind.
enum class ScopeItem : uint8_t { kRecord, kUse, kDue, kNumbers };

// More than any one item takes.
constexpr size_t kScopeItemBytesMax = 512;

void read_scope_item(ByteReader& in, ScopeMessage& message) {
  switch (in.choice(ScopeItem::kNumbers)) {
    case ScopeItem::kRecord: message.records.push_back(read_scope_record(in)); break;
    case ScopeItem::kUse:
      message.uses.push_back(
          {in.u64(), in.u64(), in.u64(), in.u64(), in.u64(), in.u64(), in.u64()});
      if (message.uses.back().id == kNoScope) in.fail();
      break;
    case ScopeItem::kDue: message.dues.push_back({in.u64(), in.flag()}); break;
    case ScopeItem::kNumbers:
      message.tickets = {in.u64(), in.u64(), in.u64()};
      message.barrier = in.u64();
      break;
  }
}

}  // namespace

void encode_scope_message(const ScopeMessage& message,
                          const std::function<void(std::span<const std::byte>)>& send) {
  ByteWriter out;
  const auto begin = [&](ScopeItem item) -> ByteWriter& {
    if (out.size() + kScopeItemBytesMax > kTopicMessageBytesMax) {
      send(out.bytes());
      out.clear();
    }
    if (out.size() == 0) out.flag(message.is_from_new_node);
    return out.choice(item);
  };
  for (const ScopeRecord& record : message.records) {
    write_scope_record(record, begin(ScopeItem::kRecord));
  }
  for (const ScopeUse& use : message.uses) {
    begin(ScopeItem::kUse).u64(use.id).u64(use.members).u64(use.holds).u64(use.copies);
    out.u64(use.objects).u64(use.bytes).u64(use.newest);
  }
  for (const ScopeDue& due : message.dues) begin(ScopeItem::kDue).u64(due.id).flag(due.is_due);
  const ScopeTickets& tickets = message.tickets;
  begin(ScopeItem::kNumbers).u64(tickets.sync).u64(tickets.flush).u64(tickets.list);
  send(out.u64(message.barrier).bytes());
}

std::optional<ScopeMessage> decode_scope_message(std::span<const std::byte> bytes) {
  ByteReader in(bytes);
  ScopeMessage message;
  message.is_from_new_node = in.flag();
  while (in.left() > 0) read_scope_item(in, message);
  if (!in.is_complete()) return std::nullopt;
  return message;
}

}  // namespace obj::directory
