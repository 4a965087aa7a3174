// SPDX-License-Identifier: Apache-2.0
// client/connect/status_channel.hh -- asks the daemon for its state, over the session socket.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include <obj/obj.h>

#include "base/listing.hh"
#include "base/os/unique_fd.hh"
#include "client/connect/timed_mutex.hh"
#include "client/last_error.hh"
#include "client/session/hello.hh"

namespace obj::client {

// Lifetime: the socket must outlive it.
// Threads:  any, one after the other; not in a forked child.
class StatusChannel {
 public:
  StatusChannel(int socket, uint64_t patience_ns) : socket_(socket), patience_ns_(patience_ns) {}

  uint64_t patience_ns() const { return patience_ns_; }

  // Copies up to `capacity` bytes, NUL included, of the JSON text. OBJ_ETIMEOUT if the daemon does
  // not answer within the patience, OBJ_EDISCONNECTED, OBJ_ESYSTEM.
  [[nodiscard]] Status query(const session::StatusQuery& query, char* text, size_t capacity,
                             size_t& needed_bytes);

  // The same for a peer test, which adds its own duration to the patience.
  [[nodiscard]] Status query(const session::PeerQuery& query, char* text, size_t capacity,
                             size_t& needed_bytes);

  // The client's end of the socket that objd answers with. OBJ_ELIMIT if objd has no descriptor
  // left.
  [[nodiscard]] OrStatus<UniqueFd> subscribe(const session::StatusQuery& query) {
    return subscribe(query, patience_ns_);
  }
  [[nodiscard]] OrStatus<UniqueFd> subscribe(const session::StatusQuery& query, uint64_t wait_ns);

  // A part of what is in the daemon's storage, from `cursor` on, which it moves. How many.
  [[nodiscard]] OrStatus<size_t> list_stored(uint64_t& cursor, std::span<obj_info> infos);

  // One page of objects. OBJ_EUNAVAILABLE if objd has an error instead.
  [[nodiscard]] OrStatus<ListPage> list(const ListQuery& query);

 private:
  struct Document {
    UniqueFd file;
    uint64_t text_bytes;
  };
  struct Reply {
    session::StatusReply head;
    std::vector<UniqueFd> files;
  };
  template <class Query>
  OrStatus<Document> ask(const Query& query, uint64_t duration_ns = 0);
  OrStatus<Document> ask_packet(std::span<const std::byte> packet, uint64_t wait_ns);
  static Status copy_text(const OrStatus<Document>& document, char* text, size_t capacity,
                          size_t& needed_bytes);
  OrStatus<Reply> receive(uint64_t deadline_ns);
  static OrStatus<Document> document_of(Reply reply);

  // Fixed after construction.
  int socket_;
  uint64_t patience_ns_;

  TimedMutex mutex_;
  // Guarded by mutex_. A query was sent, and its caller may have given up.
  bool is_reply_owed_ = false;
};

}  // namespace obj::client
