// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/plugin/plugin.cc -- the entry of libobj-verbs.so, which libobj loads when objd first
// grants it a connection over verbs.
#include <cstring>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "fabric/direct/channel.hh"
#include "fabric/verbs/plugin/card.hh"
#include "fabric/verbs/plugin/verbs_channel.hh"

namespace obj::verbs {
namespace {

class OpenedCards final : public direct::Cards {
 public:
  std::unique_ptr<direct::Channel> open(UniqueFd socket, std::span<const std::byte> bytes,
                                        uint64_t spin_ns) override {
    ClientPath path{};
    std::memcpy(&path, bytes.data(), sizeof path);
    path.device.back() = '\0';
    Card* const card = find(path.device.data());
    auto queue = card != nullptr ? ClientQueue::create(*card, path, spin_ns) : nullptr;
    if (queue == nullptr) return nullptr;
    // If this fails, the channel finds its socket closed or gets no answer.
    send_record(socket.get(), ClientOffer{queue->address(), path.holder_gid});
    return std::make_unique<VerbsChannel>(*card, std::move(socket), std::move(queue));
  }

  void forget(const void* buffer) override {
    const std::lock_guard lock(mutex_);
    for (const auto& [name, card] : cards_) {
      if (card != nullptr) card->forget(buffer);
    }
  }

 private:
  Card* find(const std::string& name) {
    const std::lock_guard lock(mutex_);
    std::unique_ptr<Card>& card = cards_[name];
    if (card == nullptr) card = Card::open(name);
    return card.get();
  }

  std::mutex mutex_;
  std::map<std::string, std::unique_ptr<Card>> cards_;  // guarded by mutex_
};

}  // namespace
}  // namespace obj::verbs

extern "C" [[gnu::visibility("default")]] obj::direct::Cards* obj_open_cards(const char* version) {
  return std::strcmp(version, OBJ_VERSION) == 0 ? new obj::verbs::OpenedCards() : nullptr;
}
