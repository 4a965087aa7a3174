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

#include "base/loop/event_source.hh"
#include "base/loop/timer_queue.hh"
#include "base/loop/workers.hh"
#include "base/os/unique_fd.hh"
#include "base/result.hh"
#include "fabric/message_transport.hh"
#include "fabric/read_transport.hh"
#include "fabric/port_rules.hh"
#include "fabric/tcp/bulk_stream.hh"
#include "fabric/tcp/destinations.hh"
#include "fabric/ucx/handshake_wire.hh"
#include "fabric/ucx/read_wire.hh"
#include "fabric/ucx/socket_address.hh"

namespace obj::ucx {

// From here on a copy costs more than a receipt whose round trip is hidden: docs/internals/ucx.md.
inline constexpr size_t kPartBytesMin = 256 << 10;

// Called on the core's thread: from progress(), from drop(), and when a job has ended.
class StreamEvents {
 public:
  virtual ~StreamEvents() = default;

  // One for each send(), possibly after drop().
  virtual void on_stream_sent(PeerId peer, uint64_t token) = 0;
  // One for each destination that a stream has taken, possibly after drop(). The errors are those
  // of StreamReceiver::Arrival.
  virtual void on_stream_received(PeerId peer, uint32_t number, const Result<void>& result) = 0;
  // A stream is lost, and what was in it with it: break off the peer's connection, and then drop()
  // it.
  virtual void on_stream_lost(PeerId peer, const Error& why) = 0;
  // It has sent or received something: the peer lives, and is not idle.
  virtual void on_stream_moved(PeerId peer, bool is_received) = 0;
  // From a timer. Workers have the streams, so the next event is a millisecond away.
  virtual void on_streams_handed_over() {}
};

// A reader and an owner know each other from their connection over UCX, which goes on beside the
// streams. Over that the owner names a port and a token for each stream; who connects there and
// says a token is that reader.
//
// The core runs the streams of a peer with little to move, and workers run the others.
//
// Threads:  the core's thread.
// Lifetime: all parts outlive it. Its destructor waits for the jobs that run, and calls nobody.
// Reactor:  watch fd() with this as its handler.
class BulkStreams final : public FdHandler {
 public:
  // Of one reader and one owner. A stream moves 2 to 4 GB/s, so four fill 100 Gbit/s.
  static constexpr uint32_t kStreamsMax = 4;

  // `workers`: null if there are none. The process ignores SIGPIPE from now on. kSystem.
  static Result<std::unique_ptr<BulkStreams>> create(StreamEvents& events, TimerQueue& timers,
                                                     Workers* workers);

  // ---- the owner's side ------------------------------------------------------------------------
  // Readers may connect from now on, to the host of `where`.
  Result<void> listen(const SocketAddress& where, const PortRules& rules = {});
  // What this reader must know to connect: one offer for each stream. None: does not listen.
  std::vector<StreamOffer> offer(PeerId reader);
  size_t streams_to(PeerId reader) const;
  uint64_t reads_sent() const { return reads_sent_; }
  // `data` stays as it is until on_stream_sent(). `is_part`: it has kPartBytesMin, and others
  // come with it, so it is worth a hand-off, and a round trip to save a copy.
  // REQUIRES: streams_to() > 0.
  void send(PeerId reader, uint32_t number, std::span<const std::byte> data, uint64_t token,
            bool is_part = false);

  // ---- the reader's side -----------------------------------------------------------------------
  // `host`: where this owner was dialled. The first offer is taken up at once, and the others when
  // workers first receive from this owner.
  void dial(PeerId owner, const SocketAddress& host, const StreamOffer& offer);
  // Call it before the read is asked for. From now on a stream may take the destination.
  // `is_part`: as for send().
  void expect(PeerId owner, uint32_t number, std::span<std::byte> destination,
              bool is_part = false);
  // Takes that destination back. False: a stream has it, and on_stream_received() follows.
  [[nodiscard]] bool withdraw(PeerId owner, uint32_t number, size_t size_bytes);

  // Large reads of this owner come over a stream.
  bool is_welcomed(PeerId owner) const;
  size_t streams_from(PeerId owner) const;  // attached, or about to be

  // ---- both ------------------------------------------------------------------------------------
  // Its connection is down. `events` hears of what was under way: now, or when its job has ended.
  void drop(PeerId peer);

  // Sends and receives some of what there is, or has workers do it. `awaits_data`: reads were asked
  // for. How many streams moved something or were handed over.
  uint32_t progress(bool awaits_data);
  // The core has nothing to send, and nothing is known to have come.
  bool is_idle() const { return sending_.empty() && readable_.empty(); }
  // fd() will become readable when there is more to do. False: there is now.
  [[nodiscard]] bool arm();
  const PayloadCounts& payload() const { return payload_; }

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
  // The reads under way with one peer. Once they are heavy they stay so until all have ended, so
  // that the end of a large pull does not fall back to the core.
  struct Load {
    void add(size_t size_bytes, bool is_part);
    void remove(size_t size_bytes);

    uint64_t bytes = 0;
    bool is_heavy = false;
  };
  // While `is_in_job`, `turn` and all of the stream but what its header allows belong to the job.
  // The job's `done` keeps a stream that was dropped, and so its descriptor.
  struct Link {
    PeerId peer;
    uint32_t index;  // among the streams of that peer
    StreamTurn turn{};
    bool is_in_job = false;
    bool is_dropped = false;
  };
  struct Outlet : Link {
    Outlet(const Link& link, UniqueFd socket) : Link(link), stream(std::move(socket)) {}

    StreamSender stream;
    uint64_t queued_bytes = 0;  // of the reads whose tokens it has
    bool is_listed = false;     // in sending_
    bool is_blocked = false;    // the kernel took nothing when the core asked last
  };
  struct Inlet : Link {
    enum class State : uint8_t { kConnecting, kGreeting, kAttached };

    StreamReceiver stream;
    Nonce token;
    State state = State::kConnecting;
  };
  struct Reader {
    std::vector<Nonce> tokens;
    std::vector<std::shared_ptr<Outlet>> outlets;
    Load load;
  };
  struct Owner {
    std::shared_ptr<Destinations> destinations = std::make_shared<Destinations>();
    std::array<std::shared_ptr<Inlet>, kStreamsMax> inlets;  // some are null
    SocketAddress host{};
    std::vector<StreamOffer> spare_offers;
    Load load;
  };
  // What a descriptor is, for epoll.
  enum class Role : uint8_t { kListener, kNewcomer, kReader, kOwner };
  struct Tag {
    uint32_t number;  // the peer; of a newcomer, the descriptor
    uint16_t index;
    Role role;
    uint8_t unused = 0;
  };

  BulkStreams(UniqueFd epoll, StreamEvents& events, TimerQueue& timers, Workers* workers);

  static Tag tag_of(Role role, const Link& link);
  bool control(int operation, int fd, Tag tag, uint32_t events);
  bool watch(int fd, Tag tag, uint32_t events);
  void change(int fd, Tag tag, uint32_t events);

  void accept_some();
  void admit(UniqueFd socket);
  void expire_newcomers(uint64_t now_ns);
  void greet(int fd);
  void attach(Newcomer newcomer);
  void on_reader_ready(Tag tag);
  void list(const std::shared_ptr<Outlet>& outlet);
  void await_reader(const Outlet& outlet);
  uint32_t send_some();
  bool report(Outlet& outlet);
  void after_job(const std::shared_ptr<Outlet>& outlet);

  void connect(PeerId peer, Owner& owner, uint32_t index, const StreamOffer& offer);
  void widen(PeerId peer, Owner& owner);
  void on_owner_ready(Tag tag);
  static bool say_token(const Inlet& inlet);
  uint32_t receive_some();
  bool report(Inlet& inlet);
  void after_job(const std::shared_ptr<Inlet>& inlet);

  bool is_for_workers(const Load& load) const { return load.is_heavy && workers_count_ > 0; }
  bool may_add_stream() const;
  template <class Stream>
  void hand_over(const std::shared_ptr<Stream>& link);
  template <class Stream>
  void end(Stream& link);

  // Fixed after construction.
  UniqueFd epoll_;
  StreamEvents& events_;
  const uint32_t workers_count_;

  UniqueFd listener_{-1};
  uint16_t port_ = 0;
  SpareDescriptor spare_;
  std::map<int, Newcomer> newcomers_;
  Timer newcomer_timer_;
  Timer handover_timer_;
  std::unordered_map<PeerId, Reader> readers_;
  std::map<Nonce, PeerId> expected_;
  std::vector<std::shared_ptr<Outlet>> sending_;  // those that progress() runs or hands over
  std::unordered_map<PeerId, Owner> owners_;
  std::vector<std::shared_ptr<Inlet>> readable_;  // as the last on_ready() found them
  uint64_t reads_sent_ = 0;
  PayloadCounts payload_;
  uint32_t jobs_ = 0;                // posted, and not done
  std::unique_ptr<JobQueue> queue_;  // last, since it waits for the jobs
};

}  // namespace obj::ucx
