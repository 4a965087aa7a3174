// SPDX-License-Identifier: Apache-2.0
// tests/fuzz/fuzz_socket.cc -- packets on the daemon's socket: hello, status queries, buffers,
// nonsense.
//
// A whole node in this thread; each input is one connection. Its packets are sent one by one, and
// the node gets its turns between them.
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <span>
#include <vector>

#include "base/check.hh"
#include "base/log.hh"
#include "base/os/packet.hh"
#include "client/session/hello.hh"
#include "node/node.hh"
#include "tests/fuzz/fuzz_input.hh"
#include "tests/temp_dir.hh"

namespace {

using namespace obj;

struct Daemon {
  Daemon() {
    log::open(log::Level::kError, "/dev/null");
    NodeConfig config;
    config.socket_path = folder_.file("s");
    config.object_store_memory_bytes = uint64_t{2} << 20;
    config.huge_pages = HugePages::kOff;
    config.objects_max = 64;
    config.poll_us = 0;
    // So that there is something to list.
    std::filesystem::create_directory(folder_.file("spill"));
    config.spill.directories.push_back({folder_.file("spill")});
    config.fallback = {folder_.path(), uint64_t{2} << 20};
    auto started = Node::start(config);
    OBJ_CHECK(started.has_value());
    node_ = std::move(*started);
  }

  // Enough turns for whatever one packet starts.
  void turn() {
    for (int n = 0; n < 3; n++) node_->reactor().run_once(0);
  }

  UniqueFd connect() const {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    const std::string& path = node_->config().socket_path;
    std::memcpy(address.sun_path, path.c_str(), path.size() + 1);
    UniqueFd socket(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    const auto* const generic = reinterpret_cast<const sockaddr*>(&address);
    OBJ_CHECK(::connect(socket.get(), generic, sizeof address) == 0);
    return socket;
  }

  const TempDir folder_;
  std::unique_ptr<Node> node_;
};

// A query about a buffer, and then a packet on the socket that answers it.
void send_buffer(FuzzInput& input, const UniqueFd& socket, Daemon& daemon) {
  constexpr off_t kFileBytes = 1 << 16;
  const auto number = [&input] {
    return input.below(4) == 0 ? input.take<uint64_t>() : input.take<uint16_t>();
  };
  const auto topic = input.below(3) == 0 ? session::StatusTopic::kUnregisterBuffer
                                         : session::StatusTopic::kRegisterBuffer;
  const auto query = session::query_with(topic, session::BufferExtent{number(), number()});
  session::StatusReply reply{};
  while (receive_packet(socket.get(), &reply, sizeof reply, 0)) continue;
  if (!obj::send_packet(socket.get(), std::as_bytes(std::span(&query, 1)), {})) return;
  daemon.turn();
  const auto answer = receive_packet(socket.get(), &reply, sizeof reply, 0);
  if (!answer || answer->fds.empty()) return;
  const UniqueFd file(::memfd_create("fuzz", MFD_CLOEXEC | MFD_ALLOW_SEALING));
  OBJ_CHECK(::fallocate(file.get(), 0, 0, kFileBytes) == 0);
  const std::vector<int> files(input.below(3), input.below(8) == 0 ? socket.get() : file.get());
  const auto bytes = input.take_bytes(input.below(2) == 0 ? sizeof(session::BufferFile) : 9);
  if (!obj::send_packet(answer->fds.front().get(), std::as_bytes(std::span(bytes)), files)) return;
  daemon.turn();
  // While a job maps it. This fails if objd has sealed it.
  if (input.below(4) == 0 && ::ftruncate(file.get(), input.take<uint16_t>()) != 0) return;
  // Otherwise the client gives up.
  if (input.below(2) == 0) return;
  session::BufferReply done{};
  while (::recv(answer->fds.front().get(), &done, sizeof done, 0) < 0) daemon.turn();
}

// Nearly right or arbitrary.
void send_packet(FuzzInput& input, const UniqueFd& socket, Daemon& daemon) {
  const auto send = [&](const void* bytes, size_t size_bytes) {
    [[maybe_unused]] const ssize_t sent =
        ::send(socket.get(), bytes, size_bytes, MSG_NOSIGNAL | MSG_DONTWAIT);
  };
  switch (input.below(5)) {
    case 0: {
      auto hello = input.take<session::Hello>();
      hello.magic = session::kHelloMagic;
      hello.version = kProtocol;
      if (input.below(2) == 0) hello.pins_max = hello.requests_max = 0;
      return send(&hello, sizeof hello);
    }
    case 1: {
      const session::StatusQuery query{
          session::kStatusMagic, session::StatusTopic{input.below(8)}, {}};
      return send(&query, sizeof query);
    }
    case 4: {
      ByteWriter packet;
      packet.u32(session::kListMagic);
      write_query({.is_cluster = input.below(2) == 0,
                   .from = {.part = static_cast<ListPart>(input.below(4)),
                            .position = input.take<uint32_t>()},
                   .count_max = input.take<uint32_t>()},
                  packet);
      return send(packet.bytes().data(), packet.size());
    }
    case 3: return send_buffer(input, socket, daemon);
    default: {
      const auto bytes = input.take_bytes(input.below(128));
      return send(bytes.data(), bytes.size());
    }
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size_bytes) {
  static Daemon daemon;
  FuzzInput input(data, size_bytes);
  {
    const UniqueFd socket = daemon.connect();
    daemon.turn();
    while (!input.is_empty()) {
      send_packet(input, socket, daemon);
      daemon.turn();
    }
  }
  daemon.turn();  // it notices the hang-up
  return 0;
}
