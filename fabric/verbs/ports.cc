// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/ports.hh"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/log.hh"
#include "fabric/verbs/device/device_list.hh"

namespace obj::verbs {

namespace {

constexpr const char* kBeingOpened = "it is being opened";

}  // namespace

Rails rails_of(std::span<const ChosenPort> ports) {
  Rails rails;
  for (const ChosenPort& port : ports) {
    rails.push_back({.name = port.name(),
                     .why_closed = port.obstacle,
                     .is_spare = port.is_spare,
                     .is_further = port.is_further});
  }
  return rails;
}

std::expected<ChosenPort, std::string> PortFinder::find(uint8_t rail) {
  if (std::exchange(was_tried_[rail], 1) == 0 && ports_[rail].obstacle.empty()) return ports_[rail];
  return choose_again(list_devices(), ports_[rail]);
}

Ports::Ports(Rails rails, Open open, Events events, Workers& workers, uint64_t seed,
             std::string user)
    : open_(std::move(open)),
      events_(std::move(events)),
      user_(std::move(user)),
      rails_(std::move(rails)) {
  for (uint8_t i = 0; i < count(); i++) {
    rail_events_.push_back(std::make_unique<RailEvents>(*this, i));
    reopenings_.emplace_back(workers, seed + i);
  }
}

void Ports::start() {
  for (uint8_t i = 0; i < count(); i++) {
    reopenings_[i].on_not_ready();
    if (!rails_[i].is_open()) continue;
    rails_[i].why_closed = kBeingOpened;
    try_to_open(i);
  }
}

std::string Ports::await() {
  std::string failure;
  for (uint8_t i = 0; i < count(); i++) {
    if (rails_[i].why_closed != kBeingOpened) continue;
    reopenings_[i].wait();
    try_to_open(i);
    if (failure.empty()) failure = rails_[i].why_closed;
  }
  return failure;
}

Result<void> Ports::wake(Reactor& reactor) {
  for (const Rail& rail : rails_) {
    const auto woken = rail.is_open() ? rail.adapter->wake(reactor) : Result<void>();
    if (!woken) return woken;
  }
  reactor_ = &reactor;
  return {};
}

void Ports::look(uint64_t now_ns) {
  now_ns_ = now_ns;
  for (uint8_t i = 0; i < count(); i++) {
    if (!rails_[i].is_open()) {
      try_to_open(i);
    } else if (!rails_[i].adapter->is_present()) {
      lose(i, {ErrorCode::kDisconnected, ENODEV, "verbs: the device was removed"});
    }
  }
}

void Ports::try_to_open(uint8_t rail) {
  Reopening& reopening = reopenings_[rail];
  if (stay_closed_ && !reopening.is_opening()) return;
  const auto open = [this, rail] { return open_(rail, *rail_events_[rail]); };
  if (auto adapter = reopening.step(now_ns_, open)) regain(rail, std::move(adapter));
  if (reopening.last_error().empty() || reopening.last_error() == rails_[rail].why_closed) return;
  // Each new cause once: it may be one that an administrator has to remove.
  log::warn(user_ + "_port_not_ready", {{"why", reopening.last_error()}});
  has_failed_ |= std::exchange(rails_[rail].why_closed, reopening.last_error()) == kBeingOpened;
}

bool Ports::close() {
  stay_closed_ = true;
  bool are_closed = true;
  for (uint8_t i = 0; i < count(); i++) {
    if (!rails_[i].is_open()) try_to_open(i);  // it only ends an attempt that is under way
    if (rails_[i].is_open()) lose(i, {ErrorCode::kCancelled, 0, "verbs: objd restarts"});
    are_closed &= !reopenings_[i].is_opening() && !reopenings_[i].is_closing();
  }
  has_failed_ = false;
  return are_closed;
}

bool Ports::reopen() {
  if (!std::exchange(stay_closed_, false)) return false;
  for (Reopening& each : reopenings_) each.on_not_ready();
  return true;
}

bool Ports::has_usable() const { return std::ranges::any_of(rails_, &Rail::is_usable); }

bool Ports::is_opening() const { return std::ranges::any_of(reopenings_, &Reopening::is_opening); }

std::string Ports::text() const {
  std::string text;
  for (const Rail& rail : rails_) {
    if (!text.empty()) text += ", ";
    if (!rail.is_usable()) {
      text += rail.name + " [" + rail.obstacle() + "]";
      continue;
    }
    const AdapterFacts& facts = rail.adapter->facts();
    const GidEntry& gid = facts.gids.front();
    text += rail.name + " " + to_string(gid.kind) + " " + to_text(gid.gid) + " [" +
            (rail.is_spare ? "spare, " : "") + facts.settings + "]";
  }
  return text;
}

// A port that is down keeps its registrations, so it carries reads again as soon as it is up.
void Ports::on_changed(uint8_t rail) {
  if (rails_[rail].is_usable()) return events_.on_up(rail, false);
  has_failed_ = true;
  events_.on_down(rail, {ErrorCode::kDisconnected, 0, "verbs: the port went down"});
}

void Ports::lose(uint8_t rail, const Error& why) {
  has_failed_ = true;
  rails_[rail].why_closed = log::Field("", why).value;
  log::write(stay_closed_ ? log::Level::kInfo : log::Level::kWarn, user_ + "_port_lost",
             {{"port", rails_[rail].name}, {"error", why}});
  events_.on_down(rail, why);
  Adapter& adapter = *rails_[rail].adapter;
  adapter.leave();
  reopenings_[rail].on_lost(now_ns_, [&adapter] { adapter.close(); });
}

void Ports::regain(uint8_t index, std::unique_ptr<Adapter> adapter) {
  Rail& rail = rails_[index];
  rail.adapter = std::move(adapter);
  rail.name = rail.adapter->facts().name;
  const auto woken = reactor_ == nullptr ? Result<void>() : rail.adapter->wake(*reactor_);
  if (!woken) return lose(index, woken.error());
  rail.why_closed.clear();
  // Before that, the line that says that the daemon is ready names the ports.
  if (reactor_ != nullptr) log::info(user_ + "_port_back", {{"port", rail.name}});
  events_.on_up(index, true);
}

}  // namespace obj::verbs
