// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/plugin/plugin.cc -- the entry of libobj-verbs.so, which libobj loads when objd first
// grants it a connection over verbs.
#include <algorithm>
#include <cstring>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "base/clock.hh"
#include "fabric/direct/channel.hh"
#include "fabric/verbs/device/own_addresses.hh"
#include "fabric/verbs/plugin/card.hh"
#include "fabric/verbs/plugin/verbs_channel.hh"

namespace obj::verbs {
namespace {

// objd may have the host's network and this process a pod's. NVIDIA's driver refuses a GID of
// another network namespace.
void use_own_address(ibv_context& context, ClientPath& path) {
  if (path.address.kind == GidKind::kInfiniband) return;
  const OwnAddresses own = own_addresses();
  const auto is_granted = [&](const auto& each) { return each.first.second == path.address.gid; };
  ibv_port_attr attributes{};
  if (std::ranges::any_of(own, is_granted) ||
      query_port(context, path.settings.port, attributes) != 0) {
    return;
  }
  PortInfo port;
  port.number = path.settings.port;
  add_gids(context, attributes.gid_tbl_len, own, port);
  if (const auto gid = own_gid_for(port.gids, path.settings.gid_index, path.holder_gid)) {
    path.settings.gid_index = static_cast<uint8_t>(gid->index);
    path.address.gid = gid->gid;
  }
}

class OpenedCards final : public direct::Cards {
 public:
  std::unique_ptr<direct::Channel> open(UniqueFd socket, std::span<const std::byte> bytes,
                                        bool is_relaxed) override {
    ClientPath path{};
    std::memcpy(&path, bytes.data(), sizeof path);
    path.device.back() = '\0';
    std::shared_ptr<Card> card = find(path.device.data(), is_relaxed);
    if (card == nullptr) return nullptr;
    use_own_address(card->context(), path);
    return VerbsChannel::open(std::move(card), std::move(socket), path);
  }

  void forget(const void* buffer) override {
    const std::lock_guard lock(mutex_);
    for (const auto& [name, each] : cards_) {
      if (const std::shared_ptr<Card> card = each.lock()) card->forget(buffer);
    }
  }

 private:
  // A lost card stays listed while it has channels, since it must still forget buffers.
  std::shared_ptr<Card> find(const std::string& name, bool is_relaxed) {
    const std::lock_guard lock(mutex_);
    std::shared_ptr<Card> card = cards_[name].lock();
    if (card != nullptr) return card->is_lost(monotonic_ns()) ? nullptr : card;
    cards_[name] = card = Card::open(name, is_relaxed);
    return card;
  }

  std::mutex mutex_;
  std::map<std::string, std::weak_ptr<Card>> cards_;  // guarded by mutex_
};

}  // namespace
}  // namespace obj::verbs

extern "C" [[gnu::visibility("default")]] obj::direct::Cards* obj_open_cards(const char* version) {
  return std::strcmp(version, OBJ_VERSION) == 0 ? new obj::verbs::OpenedCards() : nullptr;
}
