// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/plugin/plugin.cc -- the entry of libobj-verbs.so, which libobj loads when objd first
// grants it a connection over verbs.
#include <cstring>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "base/clock.hh"
#include "fabric/direct/channel.hh"
#include "fabric/verbs/plugin/card.hh"
#include "fabric/verbs/plugin/verbs_channel.hh"

namespace obj::verbs {
namespace {

class OpenedCards final : public direct::Cards {
 public:
  std::unique_ptr<direct::Channel> open(UniqueFd socket, std::span<const std::byte> bytes,
                                        bool is_relaxed) override {
    ClientPath path{};
    std::memcpy(&path, bytes.data(), sizeof path);
    path.device.back() = '\0';
    std::shared_ptr<Card> card = find(path.device.data(), is_relaxed);
    return card != nullptr ? VerbsChannel::open(std::move(card), std::move(socket), path) : nullptr;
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
