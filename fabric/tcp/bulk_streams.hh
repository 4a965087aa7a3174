// SPDX-License-Identifier: Apache-2.0
// fabric/tcp/bulk_streams.hh -- plain TCP connections beside UCX's, for large reads.
//
//   owner:  a reader is up -> Expected --- it connects, and says the token ---> Attached
//   reader: an offer came  -> Connecting -> Greeting ----- it is welcomed ----> Attached
//
// Until then, and where it cannot be, large reads go through UCX like all others.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <unordered_map>
#include <vector>

#include "base/event_source.hh"
#include "base/result.hh"
#include "base/spare_descriptor.hh"
#include "base/unique_fd.hh"
#include "fabric/tcp/bulk.hh"
#include "fabric/tcp/bulk_stream.hh"
#include "fabric/ucx/handshake_wire.hh"
#include "fabric/ucx/read_wire.hh"
#include "fabric/ucx/socket_address.hh"

namespace obj::ucx {

class StreamEvents {
 public:
  virtual ~StreamEvents() = default;

  // From progress(). The stream is lost, and what was in it with it: break off the peer's
  // connection, and then drop() it.
  virtual void on_stream_lost(PeerId peer, const Error& why) = 0;
  // It has sent or received something: the peer lives, and is not idle.
  virtual void on_stream_moved(PeerId peer, bool is_received) = 0;
};

// A reader and an owner know each other from their connection over UCX, which goes on beside the
// stream. Over that the owner names a port and a token; who connects there and says the token is
// that reader.
//
// Threads:  the reactor thread.
// Lifetime: `handler` and `events` outlive it.
// Reactor:  watch fd() with this as its handler.
class BulkStreams final : public FdHandler {
 public:
  // The process ignores SIGPIPE from now on. kSystem.
  static Result<std::unique_ptr<BulkStreams>> create(BulkHandler& handler, StreamEvents& events);

  // ---- the owner's side ------------------------------------------------------------------------
  // Readers may connect from now on, to the host of `where`.
  Result<void> listen(const SocketAddress& where);
  // What this reader must know to connect. Nothing: does not listen.
  std::optional<StreamOffer> offer(PeerId reader);
  bool is_attached(PeerId reader) const;
  uint64_t reads_sent() const { return reads_sent_; }
  // As UcxFabric::send_bulk(). `may_lend`: rather a round trip more than a copy.
  // REQUIRES: is_attached().
  void send(PeerId reader, uint32_t number, std::span<const std::byte> data, uint64_t token,
            bool may_lend = false);

  // ---- the reader's side -----------------------------------------------------------------------
  // `host`: where this owner was dialled.
  void dial(PeerId owner, const SocketAddress& host, const StreamOffer& offer);

  // Large reads of this owner come over its stream.
  bool is_welcomed(PeerId owner) const {
    const auto found = owners_.find(owner);
    return found != owners_.end() && found->second.state == Owner::State::kAttached;
  }
  size_t owners() const { return owners_.size(); }  // attached, or about to be

  // ---- both ------------------------------------------------------------------------------------
  // Its connection is down. The handler hears of what was under way.
  void drop(PeerId peer);

  // Sends and receives some of what there is. `awaits_data`: reads were asked for. How many streams
  // moved something.
  uint32_t progress(bool awaits_data);
  // Nothing is to be sent, and nothing is known to have come.
  bool is_idle() const { return sending_.empty() && readable_.empty(); }
  // fd() will become readable when there is more to do. False: there is now.
  [[nodiscard]] bool arm();
  // Only then step() has something to do.
  bool has_newcomers() const { return !newcomers_.empty(); }
  void step(uint64_t now_ns);
  uint64_t next_step_ns() const;

  int fd() const { return epoll_.get(); }
  void on_ready() override;

 private:
  // A stranger, until he has said his token.
  struct Newcomer {
    UniqueFd socket;
    uint64_t until_ns;
    Nonce token{};
    size_t token_bytes = 0;
  };
  struct Reader {
    Nonce token;
    std::optional<StreamSender> stream{};
    bool is_blocked = false;  // the kernel took nothing when it was asked last
  };
  struct Owner {
    enum class State : uint8_t { kConnecting, kGreeting, kAttached };

    StreamReceiver stream;
    Nonce token;
    State state = State::kConnecting;
  };
  // What a descriptor is, for epoll.
  enum class Role : uint32_t { kListener, kNewcomer, kReader, kOwner };

  BulkStreams(UniqueFd epoll, BulkHandler& handler, StreamEvents& events)
      : epoll_(std::move(epoll)), handler_(handler), events_(events) {}

  bool control(int operation, int fd, Role role, uint32_t number, uint32_t events);
  bool watch(int fd, Role role, uint32_t number, uint32_t events);
  void change(int fd, Role role, uint32_t number, uint32_t events);
  void accept_some();
  void admit(UniqueFd socket);
  void greet(int fd);
  void attach(Newcomer newcomer);
  void on_owner_ready(PeerId peer);
  static bool say_token(const Owner& owner);
  uint32_t send_some();
  uint32_t receive_some();

  // Fixed after construction.
  UniqueFd epoll_;
  BulkHandler& handler_;
  StreamEvents& events_;

  UniqueFd listener_{-1};
  uint16_t port_ = 0;
  SpareDescriptor spare_;
  std::map<int, Newcomer> newcomers_;
  std::unordered_map<PeerId, Reader> readers_;
  std::map<Nonce, PeerId> expected_;
  std::vector<PeerId> sending_;  // readers with something to be sent, or lent
  std::unordered_map<PeerId, Owner> owners_;
  std::vector<PeerId> readable_;  // owners, as the last on_ready() found them
  uint64_t reads_sent_ = 0;
  std::vector<uint64_t> taken_;  // scratch
};

}  // namespace obj::ucx
