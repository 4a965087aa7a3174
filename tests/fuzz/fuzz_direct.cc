// SPDX-License-Identifier: Apache-2.0
// tests/fuzz/fuzz_direct.cc -- any bytes on a direct connection. The first byte chooses who
// receives them, and the second in what pieces. Nothing is read or written outside its memory, and
// no pin stays.
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <functional>
#include <span>
#include <vector>

#include "base/check.hh"
#include "fabric/direct/batch.hh"
#include "fabric/direct/served_connection.hh"
#include "fabric/verbs/client_wire.hh"
#include "tests/fabric/direct/holder.hh"

namespace obj::direct {
namespace {

// `take` returns false when its side has given up.
void feed(int socket, std::span<const uint8_t> bytes, size_t piece_bytes,
          const std::function<bool()>& take) {
  while (!bytes.empty()) {
    const auto piece = bytes.first(std::min(piece_bytes, bytes.size()));
    bytes = bytes.subspan(piece.size());
    if (::send(socket, piece.data(), piece.size(), MSG_NOSIGNAL) < 0 || !take()) return;
    std::array<std::byte, 1 << 16> answer;
    while (::recv(socket, answer.data(), answer.size(), 0) > 0) {
    }
  }
}

std::function<bool()> as_holder(UniqueFd socket, Role role) {
  static TestHolder holder(8192);
  [[maybe_unused]] static const bool is_filled = [] {
    holder.put(0, 0, 100);
    holder.put(1, 4096, 4096, kMarkUnknown);
    holder.table.show_ready(holder.create(2, 1024, 500).slot, 300);
    return true;
  }();
  return [reader = std::make_shared<ServingReader>(holder.memory),
          connection = std::make_shared<ServedConnection>(std::move(socket), role)] {
    const auto needs = connection->serve(*reader).needs;
    std::vector<uint64_t> pins;
    reader->collect_pins(pins);
    OBJ_CHECK(pins.empty());
    return needs != ServedConnection::Needs::kEnd;
  };
}

// Each destination is an allocation of its own, so the sanitizer sees a write beside it.
struct Reader {
  Reader(int fd, size_t count) : socket(fd) {
    for (const size_t size_bytes : std::span(kSizes).first(count)) {
      reads.push_back({{.size_bytes = size_bytes}, buffers.emplace_back(size_bytes).data()});
    }
    OBJ_CHECK(batch.send(socket, reads, true).has_value());
  }
  bool take() { return batch.receive(socket, MSG_DONTWAIT) && !batch.is_complete(); }

  static constexpr std::array<size_t, 4> kSizes{12, 0, 1, 300};
  int socket;
  std::vector<std::vector<std::byte>> buffers;
  std::vector<Read> reads;
  Batch batch;
};

template <class Record>
std::function<bool()> as_verbs(int socket) {
  return [socket, inbox = std::vector<std::byte>()]() mutable {
    const auto record = verbs::receive_record<Record>(socket, inbox);
    return record && !*record;
  };
}

// The records are the bytes that were sent, in whatever pieces those come.
std::function<bool()> as_holder_of_uses(int socket, std::span<const uint8_t> sent) {
  return [socket, sent, inbox = std::vector<std::byte>()]() mutable {
    return verbs::receive_uses(socket, inbox, [&sent](const verbs::UsedCopy& used) {
      OBJ_CHECK(sent.size() >= sizeof used && std::memcmp(&used, sent.data(), sizeof used) == 0);
      sent = sent.subspan(sizeof used);
    });
  };
}

}  // namespace
}  // namespace obj::direct

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace obj;
  using namespace obj::direct;
  if (size < 2) return 0;
  std::array<int, 2> ends{};
  OBJ_CHECK(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends.data()) == 0);
  const UniqueFd ours(ends[0]);
  UniqueFd theirs(ends[1]);
  std::function<bool()> take;
  const int side = data[0] % 7;
  if (side < 2) {
    take = as_holder(std::move(theirs), side == 0 ? Role::kClient : Role::kDaemon);
  } else if (side < 4) {
    take = std::bind_front(&Reader::take, std::make_shared<Reader>(ends[1], side == 2 ? 1 : 4));
  } else if (side == 6) {
    take = as_holder_of_uses(ends[1], std::span(data, size).subspan(2));
  } else {
    take =
        side == 4 ? as_verbs<verbs::ClientOffer>(ends[1]) : as_verbs<verbs::ClientAnswer>(ends[1]);
  }
  feed(ours.get(), std::span(data, size).subspan(2), size_t{data[1]} + 1, take);
  return 0;
}
