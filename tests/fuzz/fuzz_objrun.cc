// SPDX-License-Identifier: Apache-2.0
// tests/fuzz/fuzz_objrun.cc -- lines from other hosts, through a Channel to objrun's coordinator.
//
// Three verbs are the input's own: `from N` chooses the connection of the next lines, `close` ends
// it, and `time N` sets the clock. Only a peer with the token is admitted or hears anything, each
// host starts once as a node of its own, the job runs only when all are ready, nothing follows its
// end, and each answer arrives as it was sent.
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>

#include "base/check.hh"
#include "tools/objrun/channel.hh"
#include "tools/objrun/coordinator.hh"

namespace objrun {
namespace {

constexpr size_t kInputBytesMax = 8192;  // it fits into a socket's buffer
constexpr const char* kToken = "token";

class Play {
 public:
  Play(Channel& hosts, Channel& own) : hosts_(hosts), own_(own) {}

  void step(const Message& message) {
    const Coordinator::Phase before = coordinator_.phase();
    if (message.verb == "from") {
      place_ = message.number(0) % peers_.size();
    } else if (message.verb == "close") {
      coordinator_.on_closed(peers_.at(place_));
      reconnect();
    } else if (message.verb == "time") {
      coordinator_.on_time(message.number(0));
    } else {
      take(message);
    }
    OBJ_CHECK(coordinator_.phase() >= before);
    if (coordinator_.phase() != before && coordinator_.phase() == Coordinator::Phase::kRunning) {
      for (const auto& [peer, host] : members_) OBJ_CHECK(host.is_ready);
    }
    for (const Delivery& delivery : coordinator_.take_deliveries()) {
      OBJ_CHECK(before != Coordinator::Phase::kOver);
      deliver(delivery);
    }
  }

 private:
  struct Host {
    bool is_ready = false;
    uint32_t node = 0;
  };

  void take(const Message& message) {
    const PeerId peer = peers_.at(place_);
    const bool is_member = coordinator_.on_message(peer, message);
    OBJ_CHECK(is_member == coordinator_.is_member(peer));
    if (!members_.contains(peer)) {
      if (!is_member) return reconnect();
      OBJ_CHECK(message.verb == "hello" && message.field(0) == kToken);
    }
    members_[peer].is_ready |= message.verb == "ready";
  }

  void reconnect() {
    nodes_.erase(members_[peers_.at(place_)].node);  // its daemon may come back
    members_.erase(peers_.at(place_));
    peers_.at(place_) += peers_.size();
  }

  void deliver(const Delivery& delivery) {
    OBJ_CHECK(members_.contains(delivery.to));
    if (delivery.message.verb == "start") {
      Host& host = members_.at(delivery.to);
      const bool is_new_node = nodes_.insert(delivery.message.number(0)).second;
      OBJ_CHECK(is_new_node && host.node == 0);
      host.node = delivery.message.number(0);
    }
    own_.send(delivery.message);
    const auto arrived = hosts_.receive();
    OBJ_CHECK(arrived == delivery.message);
  }

  Channel& hosts_;
  Channel& own_;
  Coordinator coordinator_{{.ranks = 3,
                            .token = kToken,
                            .arrival_deadline_ns = 10,
                            .ready_deadline_ns = 20,
                            .salt = "salt"}};
  std::array<PeerId, 4> peers_{1, 2, 3, 4};
  size_t place_ = 0;
  std::map<PeerId, Host> members_;
  std::set<uint32_t> nodes_;
};

void play(const uint8_t* data, size_t size_bytes) {
  std::array<int, 2> ends{};
  OBJ_CHECK(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()) == 0);
  Channel hosts{obj::UniqueFd(ends[0])};
  Channel own{obj::UniqueFd(ends[1])};
  const ssize_t sent = ::send(hosts.fd(), data, size_bytes, MSG_DONTWAIT);
  OBJ_CHECK(sent == static_cast<ssize_t>(size_bytes));
  hosts.finish();
  Play job(hosts, own);
  ptrdiff_t lines = 0;
  for (; const auto message = own.receive(); lines++) job.step(*message);
  OBJ_CHECK(own.is_closed() && lines == std::count(data, data + size_bytes, '\n'));
}

}  // namespace
}  // namespace objrun

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size_bytes) {
  objrun::play(data, std::min(size_bytes, objrun::kInputBytesMax));
  return 0;
}
