// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/verbs_reads.hh"

#include <algorithm>
#include <utility>

#include "base/log.hh"
#include "fabric/verbs/device/device_list.hh"
#include "fabric/verbs/device/locked_memory.hh"
#include "fabric/verbs/device/port_choice.hh"
#include "fabric/verbs/exchange_wire.hh"

namespace obj {
namespace {

using verbs::AdapterEvents;

verbs::PortWishes wishes_of(const VerbsReadsOptions& options,
                            std::span<const verbs::DeviceInfo> devices) {
  return verbs::with_address(
      {.devices = options.devices, .address = {}, .within = options.within, .pkey = options.pkey},
      options.address, devices);
}

// The numbers behind an ENOMEM of the kernel.
std::optional<std::string> shortage(const verbs::SharedTable& table,
                                    const VerbsReadsOptions& options, size_t ports) {
  const uint64_t scratch_bytes = uint64_t{options.checks_max} * verbs::kSlotBytes +
                                 verbs::Cells::kSinkBytes + verbs::CompletionQueues::kBytesMax;
  const uint64_t bytes = table.arena().size() + table.table().size() + table.marks().size() +
                         table.window().size() + scratch_bytes;
  return verbs::locked_memory_shortage(verbs::LockedMemory::read(), bytes, ports);
}

// Each port counts the arena against the limit of locked memory. Ports that nobody has asked for
// leave as much again for queue pairs and the clients' buffers.
void fit_into_locked_memory(std::vector<verbs::ChosenPort>& ports, const verbs::SharedTable& table,
                            const VerbsReadsOptions& options) {
  // If the arena exceeds the limit, either no port opens, or the driver does not enforce it.
  if (verbs::locked_memory_shortage(verbs::LockedMemory::read(), table.arena().size(), 1)) return;
  std::string why;
  for (size_t i = ports.size(); i-- > 0;) {
    if (!ports[i].is_further) continue;
    const auto too_little = shortage(table, options, ports.size() + 1);
    if (!too_little) break;
    if (why.empty() && ports[i].obstacle.empty()) why = *too_little;
    ports.erase(ports.begin() + static_cast<ptrdiff_t>(i));
  }
  if (why.empty()) return;
  log::warn("verbs_ports_left_out", {{"ports_used", ports.size()}, {"why", why}});
  ports.front().why += "; locked memory allows no further port";
}

}  // namespace

VerbsReads::VerbsReads(MessageTransport& messages, verbs::Cells cells, verbs::Rails rails,
                       OpenRail open, Workers& workers, uint64_t seed)
    : messages_(messages),
      workers_(workers),
      cells_(std::move(cells)),
      ports_(
          std::move(rails),
          [this, own = std::move(open)](uint8_t rail, AdapterEvents& events) {
            return own(rail, cells_.memory(), events);
          },
          {.on_work_done = [this](
                               uint64_t tag,
                               const Result<void>& result) { reader_->on_work_done(tag, result); },
           .on_down = std::bind_front(&VerbsReads::on_rail_down, this),
           .on_up = std::bind_front(&VerbsReads::on_rail_up, this)},
          workers, seed, "verbs") {}

std::vector<std::string> VerbsReads::chosen_devices(const VerbsReadsOptions& options) {
  const std::vector<verbs::DeviceInfo> devices = verbs::list_devices();
  auto ports = verbs::choose_ports(devices, wishes_of(options, devices));
  if (!ports) return {};
  // Those that are likely to carry the reads.
  const auto rank = [](const verbs::ChosenPort& port) {
    return std::pair(port.has_link, !port.is_spare);
  };
  const auto best = rank(std::ranges::max(*ports, {}, rank));
  std::vector<std::string> names;
  for (const verbs::ChosenPort& port : *ports) {
    if (rank(port) == best && !port.is_absent()) names.push_back(port.device);
  }
  return names;
}

std::expected<std::unique_ptr<VerbsReads>, std::string> VerbsReads::create(
    const VerbsReadsOptions& options, MessageTransport& messages, verbs::IdentityOf identity,
    const verbs::SharedTable& table, ReadCompletions& completions, Workers& workers) {
  const std::vector<verbs::DeviceInfo> devices = verbs::list_devices();
  const verbs::PortWishes wishes = wishes_of(options, devices);
  auto ports = verbs::choose_ports(devices, wishes);
  if (!ports) return std::unexpected(ports.error());
  if (const auto warning = verbs::faster_port_unused(devices, *ports)) {
    log::warn("verbs_faster_port", {{"why", *warning}});
  }
  verbs::raise_locked_memory_limit();
  fit_into_locked_memory(*ports, table, options);
  verbs::Rails rails = verbs::rails_of(*ports);
  const auto usable = static_cast<size_t>(std::ranges::count_if(rails, &verbs::Rail::is_open));
  const std::string too_little = shortage(table, options, usable).value_or("");
  // Only records need the window, so it gives way to the arena.
  const std::span<std::byte> window = too_little.empty() ? table.window() : std::span<std::byte>();
  const auto open = [&table, &workers, too_little, window, ports = verbs::PortFinder(*ports),
                     adapter = options.adapter](
                        uint8_t rail, std::span<std::byte> scratch,
                        AdapterEvents& events) mutable -> verbs::OpenedAdapter {
    const auto port = ports.find(rail);
    if (!port) return std::unexpected(port.error());
    return verbs::IbvAdapter::open(
        *port, {table.arena(), table.table(), scratch, too_little, table.marks(), window}, adapter,
        events, workers);
  };
  auto reads = create_over(options, std::move(rails), open, messages, std::move(identity), table,
                           completions, workers);
  if (!reads) return reads;
  (*reads)->why_ports_ = ports->front().why;
  if (!too_little.empty()) log::warn("verbs_spilled_over_tcp", {{"why", too_little}});
  return reads;
}

std::expected<std::unique_ptr<VerbsReads>, std::string> VerbsReads::create_over(
    const VerbsReadsOptions& options, verbs::Rails rails, OpenRail open, MessageTransport& messages,
    verbs::IdentityOf identity, const verbs::SharedTable& table, ReadCompletions& completions,
    Workers& workers) {
  auto cells = verbs::Cells::create(options.checks_max);
  if (!cells) return std::unexpected("memory for checks: " + log::Field("", cells.error()).value);
  std::unique_ptr<VerbsReads> reads(new VerbsReads(messages, std::move(*cells), std::move(rails),
                                                   std::move(open), workers, options.seed));
  reads->window_ = table.window();
  verbs::Rails& own = reads->ports_.rails();
  reads->owner_ = std::make_unique<verbs::ReadOwner>(messages, own, table, options.owner);
  const verbs::ReaderParts parts{messages, own, table, reads->cells_, completions};
  reads->reader_ =
      std::make_unique<verbs::Reader>(parts, std::move(identity), options.reader, options.seed);
  reads->tester_ = std::make_unique<verbs::RailTester>(*reads->reader_, own);
  reads->ports_.start();
  const std::string failure = options.opens_in_background ? "" : reads->ports_.await();
  if (!failure.empty() && !reads->has_port()) return std::unexpected(failure);
  return reads;
}

VerbsReads::~VerbsReads() = default;

void VerbsReads::attach(ReadSource& source) {
  source_ = &source;
  if (source.records() != nullptr && !window_.empty())
    lender_.emplace(messages_, *source.records(), window_, workers_);
}

Result<void> VerbsReads::add_to(Reactor& reactor) {
  const auto woken = ports_.wake(reactor);
  return woken ? reactor.add(*this) : woken;
}

uint32_t VerbsReads::progress(uint32_t events_max) {
  uint32_t handled = 0;
  for (const verbs::Rail& rail : ports_.rails()) {
    if (rail.is_open()) handled += rail.adapter->progress(events_max);
  }
  if (clients_) handled += clients_->work();
  if (lender_) handled += lender_->work(now_ns_);
  return handled + reader_->work() + owner_->work();
}

bool VerbsReads::arm() {
  bool may_sleep = !reader_->has_work() && !owner_->has_work() && !(lender_ && lender_->has_work());
  for (const verbs::Rail& rail : ports_.rails())
    may_sleep &= !rail.is_open() || rail.adapter->arm();
  return may_sleep;
}

void VerbsReads::step(uint64_t now_ns) {
  now_ns_ = now_ns;
  if (now_ns >= look_at_ns_) {
    look_at_ns_ = now_ns + kLookNs;
    owner_->step(now_ns);
    if (lender_) lender_->step(now_ns);
    ports_.look(now_ns);
  }
  reader_->step(now_ns);
  tester_->step(now_ns);
}

uint64_t VerbsReads::next_step_ns() const {
  return std::min({reader_->next_step_ns(), tester_->next_step_ns(), look_at_ns_});
}

std::string VerbsReads::ports_text() const {
  return why_ports_.empty() ? ports_.text() : ports_.text() + " (" + why_ports_ + ")";
}

// ---- messages -----------------------------------------------------------------------------------

void VerbsReads::on_peer_up(PeerId peer, bool is_ours) {
  is_ours ? reader_->links().on_peer_up(peer) : owner_->on_peer_up(peer, now_ns_);
}

void VerbsReads::on_peer_down(PeerId peer, const Error& why) {
  owner_->on_peer_down(peer);
  if (lender_) lender_->on_peer_down(peer);
  reader_->links().on_peer_down(peer, why);
}

void VerbsReads::on_message(PeerId peer, std::span<const std::byte> message) {
  const auto decoded = verbs::decode_exchange(message);
  decoded ? on_exchange(peer, *decoded) : on_garbage(peer);
}

void VerbsReads::on_exchange(PeerId peer, const verbs::ExchangeMessage& message) {
  const bool is_ours = reader_->links().knows(peer);
  if (const auto* const offer = std::get_if<verbs::Offer>(&message)) {
    return is_ours ? on_garbage(peer) : owner_->on_offer(peer, *offer, now_ns_);
  }
  if (const auto* const reading = std::get_if<verbs::Reading>(&message)) {
    return is_ours ? on_garbage(peer) : on_reading(*reading);
  }
  if (const auto* const borrow = std::get_if<verbs::Borrow>(&message)) {
    if (is_ours || !lender_ || !lender_->on_borrow(peer, *borrow, now_ns_)) on_garbage(peer);
    return;
  }
  if (!is_ours) return on_garbage(peer);
  if (const auto* const lent = std::get_if<verbs::Lent>(&message))
    return reader_->on_lent(peer, *lent);
  if (const auto* const answer = std::get_if<verbs::Answer>(&message)) {
    return reader_->links().on_answer(peer, *answer);
  }
  if (const auto* const recall = std::get_if<verbs::Recall>(&message)) {
    return reader_->links().on_recall(peer, *recall);
  }
  reader_->links().on_refusal(peer, std::get<verbs::Refusal>(message));
}

void VerbsReads::on_reading(const verbs::Reading& reading) {
  if (source_ == nullptr) return;
  for (const LeasedCopy& copy : reading.copies) source_->lease(copy.slot, copy.generation);
}

void VerbsReads::on_garbage(PeerId peer) {
  log::warn("verbs_garbage", {{"peer", peer}});
  if (reader_->links().knows(peer)) {
    return reader_->links().on_garbage(
        peer, {ErrorCode::kInvalid, 0, "verbs: the owner sent what is no message of ours"});
  }
  messages_.hang_up(peer);
}

void VerbsReads::on_rail_down(uint8_t rail, const Error& why) {
  owner_->on_rail_lost(rail);
  if (clients_) clients_->on_rail_lost(rail);
  reader_->links().on_rail_lost(rail, why);
}

void VerbsReads::on_rail_up(uint8_t rail, bool is_new) {
  owner_->on_rail_back(rail);
  if (is_new) reader_->destinations().on_rail_back(rail);
  reader_->links().on_rail_back(rail);
}

void VerbsRefusal::on_message(PeerId peer, std::span<const std::byte> message) {
  const auto decoded = verbs::decode_exchange(message);
  const auto* const offer = decoded ? std::get_if<verbs::Offer>(&*decoded) : nullptr;
  if (offer == nullptr ||
      !messages_.send(peer, verbs::encode(verbs::Refusal{offer->number, reason_}))) {
    messages_.hang_up(peer);
  }
}

}  // namespace obj
