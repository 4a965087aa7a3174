// SPDX-License-Identifier: Apache-2.0
// bench/spread/hand_off.cc -- one round in which rank 0 hands blocks to rank 1, which waits for
// each, checks it, and acknowledges it with one byte.
//
// Usage: mpirun -n 2 spread_hand_off BYTES CALLS mpi
//        mpirun -n 2 spread_hand_off BYTES CALLS id|ticket PIDS READER_SOCKET HOLDER_SOCKET...
//        mpirun -n 2 spread_hand_off BYTES CALLS Redis PIDS PORT...
//
// A get by id waits for a random holder, and one by ticket for the first. Redis uses BLPOP.
#include <fcntl.h>
#include <mpi.h>
#include <unistd.h>

#include <random>

#include "base/os/unique_fd.hh"
#include "bench/spread/connection.hh"
#include "bench/spread/with_objd.hh"

namespace spread {
namespace {

constexpr size_t kWarmUpCalls = 20;

class ByMpi {
 public:
  void send(std::string_view block) {
    MPI_Send(block.data(), static_cast<int>(block.size()), MPI_BYTE, 1, 0, MPI_COMM_WORLD);
    MPI_Recv(&done_, 1, MPI_BYTE, 1, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
  }

  void receive(std::string_view block) {
    buffer_.resize(block.size());
    MPI_Recv(buffer_.data(), static_cast<int>(block.size()), MPI_BYTE, 0, 0, MPI_COMM_WORLD,
             MPI_STATUS_IGNORE);
    require(buffer_ == block, "a block has wrong bytes");
    MPI_Send(&done_, 1, MPI_BYTE, 0, 0, MPI_COMM_WORLD);
  }

 private:
  std::string buffer_;
  char done_ = 0;
};

// A FIFO of measure.py carries the acknowledgements, because a rank that polls in MPI would take a
// core from the daemons.
class Fifo {
 public:
  Fifo() { require(file_.get() >= 0, "cannot open the FIFO"); }
  void await() { require(::read(file_.get(), &done_, 1) == 1, "cannot read the FIFO"); }
  void acknowledge() { require(::write(file_.get(), &done_, 1) == 1, "cannot write the FIFO"); }

 private:
  obj::UniqueFd file_{::open("acknowledgements", O_RDWR)};
  char done_ = 0;
};

class ByRedis {
 public:
  explicit ByRedis(const char* port) : server_(static_cast<uint16_t>(std::stoul(port))) {}

  void send(std::string_view block) {
    server_.write_line("*3\r\n$5\r\nRPUSH\r\n$6\r\nblocks\r\n$", std::to_string(block.size()));
    server_.write_line(block);
    server_.flush();
    require(server_.read_line().starts_with(':'), "RPUSH has failed");
    fifo_.await();
  }

  void receive(std::string_view block) {
    constexpr int kLinesBefore = 4;  // the count, the key with its length, and the value's length
    server_.write_line("BLPOP blocks 0");
    server_.flush();
    for (int line = 0; line < kLinesBefore; line++) server_.read_line();
    buffer_.resize(block.size());
    server_.read_value(buffer_.data(), block.size());
    require(buffer_ == block, "a block has wrong bytes");
    fifo_.acknowledge();
  }

 private:
  Connection server_;
  Fifo fifo_;
  std::string buffer_;
};

class ByObjd {
 public:
  explicit ByObjd(std::span<char*> sockets) {
    for (const char* socket : sockets) clients_.push_back(open_client(socket));
  }

  // Both ranks call it. The gets then wait at the node of rank 0.
  void share_ticket() {
    const obj_id any{};
    require_ok(obj_ticket_ahead(clients_.front().get(), &any, nullptr, &writer_));
    MPI_Bcast(&writer_, OBJ_TICKET_BYTES, MPI_BYTE, 0, MPI_COMM_WORLD);
    has_ticket_ = true;
  }

  void send(std::string_view block) {
    obj_client* const holder = clients_[has_ticket_ ? 0 : random_() % clients_.size()].get();
    require_ok(obj_put(holder, &next_id(), block.data(), block.size(), nullptr, 0, kTimeoutMs));
    fifo_.await();
  }

  void receive(std::string_view block) {
    obj_client* const reader = clients_.front().get();
    obj_view view{};
    obj_ticket ticket{};
    if (has_ticket_) require_ok(obj_ticket_ahead(reader, &next_id(), &writer_, &ticket));
    require_ok(has_ticket_ ? obj_get_by_ticket(reader, &ticket, kTimeoutMs, OBJ_GET_EXPECTED, &view)
                           : obj_get(reader, &next_id(), kTimeoutMs, &view));
    require(std::string_view(static_cast<const char*>(view.data), view.data_bytes) == block,
            "a block has wrong bytes");
    require_ok(obj_release(reader, &view));
    fifo_.acknowledge();
  }

  void remove_blocks() {
    std::vector<int> statuses(ids_.size());
    require_ok(obj_delete_many(clients_.front().get(), ids_.data(), ids_.size(), statuses.data()));
  }

 private:
  // Both ranks are children of one mpirun, whose pid keeps the ids of the rounds apart.
  const obj_id& next_id() {
    const std::string name = std::to_string(launcher_) + "/" + std::to_string(ids_.size());
    obj_id_from_name(name.c_str(), &ids_.emplace_back());
    return ids_.back();
  }

  Fifo fifo_;
  obj_ticket writer_{};
  bool has_ticket_ = false;
  pid_t launcher_ = ::getppid();
  std::vector<Client> clients_;
  std::vector<obj_id> ids_;
  std::mt19937_64 random_;
};

void hand_off(auto&& way, int rank, size_t size, size_t calls, const std::string& daemon_pids) {
  const size_t blocks = kWarmUpCalls + calls;
  std::vector<char> bytes(size + blocks);
  std::mt19937_64 random;
  std::ranges::generate(bytes, [&] { return static_cast<char>(random()); });
  int receiver_pid = ::getpid();
  MPI_Bcast(&receiver_pid, 1, MPI_INT, 1, MPI_COMM_WORLD);
  if (rank == 1) {
    for (size_t i = 0; i <= blocks; i++) way.receive({&bytes[i], size});
    return;
  }
  for (size_t i = 0; i < kWarmUpCalls; i++) way.send({&bytes[i], size});
  Round round(daemon_pids + " " + std::to_string(receiver_pid));
  for (size_t i = kWarmUpCalls; i < blocks; i++) round.time([&] { way.send({&bytes[i], size}); });
  round.report();
  way.send({&bytes[blocks], size});  // keeps the receiver's exit out of the CPU time
}

}  // namespace
}  // namespace spread

int main(int argc, char** argv) {
  using namespace spread;
  const std::string_view name = argc > 3 ? argv[3] : "";
  require(name == "mpi" || argc > (name == "Redis" ? 5 : 6),
          "bench/spread/measure.py starts this program");
  const size_t size = std::stoul(argv[1]);
  const size_t calls = std::stoul(argv[2]);
  int rank = 0;
  MPI_Init(nullptr, nullptr);
  MPI_Comm_rank(MPI_COMM_WORLD, &rank);
  if (name == "mpi") {
    hand_off(ByMpi(), rank, size, calls, "");
  } else if (name == "Redis") {
    hand_off(ByRedis(argv[5]), rank, size, calls, argv[4]);
  } else {
    const std::span<char*> sockets(argv + 5, argv + argc);
    ByObjd way(rank == 0 ? sockets.subspan(1) : sockets.first(1));
    if (name == "ticket") way.share_ticket();
    hand_off(way, rank, size, calls, argv[4]);
    if (rank == 0) way.remove_blocks();
  }
  return MPI_Finalize();
}
