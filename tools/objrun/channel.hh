// SPDX-License-Identifier: Apache-2.0
// tools/objrun/channel.hh -- messages over a stream socket, and the sockets that carry them.
#pragma once

#include <sys/socket.h>

#include <optional>
#include <string>

#include "base/os/unique_fd.hh"
#include "fabric/ucx/gate/gate_handshake.hh"
#include "tools/objrun/message.hh"
#include "tools/outcome.hh"

namespace objrun {

// A message is one line, with tabs between its words.
class Channel {
 public:
  explicit Channel(obj::UniqueFd socket);

  // Of a dialled channel, before its first message. False: the listener has not proved the secret.
  bool prove(const std::string& secret, uint64_t deadline_ns);
  // Of an accepted one. It receives no message until the dialler has proved the secret.
  void demand(const std::string& secret);

  // Waits at most a few seconds for room. A failure shows as the end of the connection.
  void send(const Message& message);

  // The next message, waiting until `deadline_ns` at most. Empty if none came: see is_closed().
  std::optional<Message> receive(uint64_t deadline_ns = 0);

  // Tells the peer that nothing more will be sent.
  void finish();

  // Drops messages until the peer has finished, or until `deadline_ns`.
  void await_close(uint64_t deadline_ns);

  bool is_closed() const { return is_closed_; }
  int fd() const { return socket_.get(); }

 private:
  bool is_proved(uint64_t deadline_ns);

  obj::UniqueFd socket_;
  std::optional<obj::ucx::GateHandshake> handshake_;  // until it has passed
  std::string input_;
  bool is_closed_ = false;
};

struct Endpoint {
  std::string address;  // numeric; empty if it is neither IPv4 nor IPv6
  std::string port;
};

Endpoint numeric_endpoint(const sockaddr* address);
Endpoint local_endpoint(int socket);

// Port 0 is any free one. Returns nothing if the port is taken. Listening sockets do not block.
Outcome<std::optional<obj::UniqueFd>> listen_on_endpoint(const Endpoint& endpoint);
Outcome<Channel> connect_to_endpoint(const Endpoint& endpoint, uint64_t deadline_ns);

// Names in the abstract namespace: only one process can hold one, and it ends with that process.
// The first returns an empty value if the name is taken, and the second if it has no listener.
Outcome<std::optional<obj::UniqueFd>> listen_on_name(const std::string& name);
Outcome<std::optional<Channel>> connect_to_name(const std::string& name);

// Empty if no connection waits. Drops local connections of other users.
std::optional<Channel> accept_channel(int listener);

}  // namespace objrun
