// SPDX-License-Identifier: Apache-2.0
// bench/spread/hand_off.cc -- one round in which rank 0 hands blocks to rank 1, which waits for
// each, checks it, and acknowledges it with one byte.
//
// Usage: mpirun -n 2 spread_hand_off BYTES CALLS [PIDS READER_SOCKET HOLDER_SOCKET...]
//
// With sockets, each block is put on a random holder. Without them, MPI sends it.
#include <fcntl.h>
#include <mpi.h>
#include <unistd.h>

#include <random>

#include "base/os/unique_fd.hh"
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
class ByObjd {
 public:
  explicit ByObjd(std::span<char*> sockets) : fifo_(::open("acknowledgements", O_RDWR)) {
    require(fifo_.get() >= 0, "cannot open the FIFO");
    for (const char* socket : sockets) clients_.push_back(open_client(socket));
  }

  void send(std::string_view block) {
    obj_client* const holder = clients_[random_() % clients_.size()].get();
    require_ok(obj_put(holder, &next_id(), block.data(), block.size(), nullptr, 0, kTimeoutMs));
    require(::read(fifo_.get(), &done_, 1) == 1, "cannot read the FIFO");
  }

  void receive(std::string_view block) {
    obj_view view{};
    require_ok(obj_get(clients_.front().get(), &next_id(), kTimeoutMs, &view));
    require(std::string_view(static_cast<const char*>(view.data), view.data_bytes) == block,
            "a block has wrong bytes");
    require_ok(obj_release(clients_.front().get(), &view));
    require(::write(fifo_.get(), &done_, 1) == 1, "cannot write the FIFO");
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

  obj::UniqueFd fifo_;
  pid_t launcher_ = ::getppid();
  std::vector<Client> clients_;
  std::vector<obj_id> ids_;
  std::mt19937_64 random_;
  char done_ = 0;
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
  require(argc == 3 || argc > 5, "bench/spread/measure.py starts this program");
  const size_t size = std::stoul(argv[1]);
  const size_t calls = std::stoul(argv[2]);
  int rank = 0;
  MPI_Init(nullptr, nullptr);
  MPI_Comm_rank(MPI_COMM_WORLD, &rank);
  if (argc == 3) {
    hand_off(ByMpi(), rank, size, calls, "");
  } else {
    const std::span<char*> sockets(argv + 4, argv + argc);
    ByObjd way(rank == 0 ? sockets.subspan(1) : sockets.first(1));
    hand_off(way, rank, size, calls, argv[3]);
    if (rank == 0) way.remove_blocks();
  }
  return MPI_Finalize();
}
