// SPDX-License-Identifier: Apache-2.0
// The mock cards refuse what real ones refuse. Each case breaks one thing in a READ that works.
#include "tests/cards/mock_cards.h"

#include <gtest/gtest.h>
#include <infiniband/verbs.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <filesystem>
#include <utility>

namespace obj {
namespace {

constexpr uint32_t kDepth = 4;
constexpr uint32_t kBytes = 4096;

// One end of a connection, with a page of memory.
class End {
 public:
  explicit End(unsigned access, int completions = kDepth) {
    ibv_device** const list = ibv_get_device_list(nullptr);
    context = ibv_open_device(list[0]);
    ibv_free_device_list(list);
    domain = ibv_alloc_pd(context);
    region = ibv_reg_mr_iova2(domain, page.data(), kBytes, address(), access);
    channel = ibv_create_comp_channel(context);
    ibv_qp_init_attr init{};
    init.send_cq = init.recv_cq = queue = ibv_create_cq(context, completions, nullptr, channel, 0);
    init.qp_type = IBV_QPT_RC;
    init.cap.max_send_wr = kDepth;
    pair = ibv_create_qp(domain, &init);
  }
  End(const End&) = delete;
  ~End() {
    if (pair != nullptr) ibv_destroy_qp(pair);
    ibv_destroy_cq(queue);
    ibv_destroy_comp_channel(channel);
    if (region != nullptr) ibv_dereg_mr(region);
    ibv_dealloc_pd(domain);
    ibv_close_device(context);
  }

  void connect(uint32_t partner, unsigned access = IBV_ACCESS_REMOTE_READ) const {
    ibv_gid_entry gid{};
    ASSERT_EQ(ibv_query_gid_ex(context, 1, 0, &gid, 0), 0);
    ibv_qp_attr to{};
    to.qp_access_flags = access;
    to.dest_qp_num = partner;
    to.ah_attr.is_global = to.timeout = 1;
    to.ah_attr.grh.dgid = gid.gid;
    for (const ibv_qp_state state : {IBV_QPS_INIT, IBV_QPS_RTR, IBV_QPS_RTS}) {
      to.qp_state = state;
      ASSERT_EQ(ibv_modify_qp(pair, &to, ~0), 0);
    }
  }
  int post(uint64_t from, uint32_t key) {
    ibv_sge piece{address(), kBytes, region->lkey};
    ibv_send_wr work{};
    work.sg_list = &piece;
    work.num_sge = 1;
    work.opcode = IBV_WR_RDMA_READ;
    work.send_flags = IBV_SEND_SIGNALED;
    work.wr.rdma = {from, key};
    ibv_send_wr* refused = nullptr;
    return ibv_post_send(pair, &work, &refused);
  }
  ibv_wc_status wait() const {
    ibv_wc done{};
    while (ibv_poll_cq(queue, 1, &done) == 0) ::usleep(100);
    return done.status;
  }
  ibv_wc_status read(uint64_t from, uint32_t key) {
    return post(from, key) == 0 ? wait() : IBV_WC_GENERAL_ERR;
  }
  uint64_t address() const { return reinterpret_cast<uintptr_t>(page.data()); }

  std::array<char, kBytes> page{};
  ibv_context* context;
  ibv_pd* domain;
  ibv_mr* region;
  ibv_comp_channel* channel;
  ibv_cq* queue;
  ibv_qp* pair;
};

struct Link {
  explicit Link(unsigned region_access = IBV_ACCESS_REMOTE_READ,
                unsigned pair_access = IBV_ACCESS_REMOTE_READ, int completions = kDepth)
      : reader(IBV_ACCESS_LOCAL_WRITE, completions), holder(region_access) {
    holder.page.fill('h');
    reader.connect(holder.pair->qp_num);
    holder.connect(reader.pair->qp_num, pair_access);
  }
  int post() { return reader.post(holder.address(), holder.region->rkey); }
  ibv_wc_status read() { return reader.read(holder.address(), holder.region->rkey); }

  End reader, holder;
};

// Otherwise on-cards would fail for it.
bool take_misuse() {
  const auto file = std::filesystem::path(std::getenv("OBJ_CARDS_FOLDER")) / "misuses";
  const bool has_one = std::filesystem::file_size(file) > 0;
  std::filesystem::resize_file(file, 0);
  return has_one;
}

int64_t own_count(const char* name) { return mock_cards_count(::getpid(), name); }

TEST(MockCards, copy_at_the_poll_and_count_reads_in_turn) {
  Link link;
  const int64_t waits = own_count("waits");
  const int64_t bytes = mock_cards_bytes(::getpid(), 0);
  ASSERT_EQ(link.post() + link.post(), 0);
  EXPECT_EQ(own_count("open_reads"), 2);
  link.holder.page.fill('l');
  for (int i = 0; i < 2; i++) EXPECT_EQ(link.reader.wait(), IBV_WC_SUCCESS);
  EXPECT_EQ(link.reader.page, link.holder.page);
  EXPECT_EQ(link.read(), IBV_WC_SUCCESS);
  EXPECT_EQ(own_count("waits") - waits, 2);
  EXPECT_EQ(mock_cards_bytes(::getpid(), 0) - bytes, 3 * kBytes);
}

TEST(MockCards, check_keys_bounds_and_access) {
  Link beyond, local_key, other_domain, deregistered;
  const End& holder = beyond.holder;
  EXPECT_EQ(beyond.reader.read(holder.address() + 1, holder.region->rkey), IBV_WC_REM_ACCESS_ERR);
  EXPECT_EQ(beyond.read(), IBV_WC_WR_FLUSH_ERR);
  EXPECT_EQ(local_key.reader.read(local_key.holder.address(), local_key.holder.region->lkey),
            IBV_WC_REM_ACCESS_ERR);
  EXPECT_EQ(other_domain.reader.read(holder.address(), holder.region->rkey), IBV_WC_REM_ACCESS_ERR);
  EXPECT_EQ(Link(IBV_ACCESS_LOCAL_WRITE).read(), IBV_WC_REM_ACCESS_ERR);
  EXPECT_EQ(Link(IBV_ACCESS_REMOTE_READ, 0).read(), IBV_WC_REM_INV_REQ_ERR);
  ASSERT_EQ(deregistered.post(), 0);
  ibv_dereg_mr(std::exchange(deregistered.reader.region, nullptr));
  EXPECT_EQ(deregistered.reader.wait(), IBV_WC_LOC_PROT_ERR);
}

TEST(MockCards, check_states_and_depths) {
  EXPECT_EQ(End(IBV_ACCESS_LOCAL_WRITE).post(0, 0), EINVAL);
  EXPECT_TRUE(take_misuse());
  Link link(IBV_ACCESS_REMOTE_READ, IBV_ACCESS_REMOTE_READ, kDepth - 1);
  for (uint32_t i = 0; i < kDepth; i++) ASSERT_EQ(link.post(), 0);
  EXPECT_FALSE(take_misuse());
  EXPECT_EQ(link.post(), ENOMEM);
  EXPECT_TRUE(take_misuse());
  ibv_wc done{};
  EXPECT_LT(ibv_poll_cq(link.reader.queue, 1, &done), 0);
  EXPECT_TRUE(take_misuse());
}

TEST(MockCards, wake_a_sleeper_only_for_what_is_due) {
  for (const int64_t delay_us : {1'000, 1'000'000'000}) {
    Link link;
    ASSERT_EQ(ibv_req_notify_cq(link.reader.queue, 0), 0);
    mock_cards_set(0, "delay_us", delay_us);
    ASSERT_EQ(link.post(), 0);
    mock_cards_set(0, "delay_us", 0);
    const int due = delay_us == 1'000 ? 1 : 0;
    pollfd readable{link.reader.channel->fd, POLLIN, 0};
    EXPECT_EQ(::poll(&readable, 1, due == 1 ? 30'000 : 10), due);
    ibv_wc done{};
    EXPECT_EQ(ibv_poll_cq(link.reader.queue, 1, &done), due);
  }
}

TEST(MockCards, fail_a_read_of_a_destroyed_pair) {
  Link link;
  ibv_destroy_qp(std::exchange(link.holder.pair, nullptr));
  EXPECT_EQ(link.read(), IBV_WC_RETRY_EXC_ERR);
}

TEST(MockCards, read_a_stopped_holder_but_none_that_has_died_or_called_exec) {
  for (const int end : {SIGKILL, SIGCONT}) {
    End reader(IBV_ACCESS_LOCAL_WRITE);
    struct Offer {
      uint64_t address;
      uint32_t key, pair;
    };
    auto* const offer = static_cast<Offer*>(
        ::mmap(nullptr, kBytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0));
    const pid_t child = ::fork();
    ASSERT_GE(child, 0);
    if (child == 0) {
      End holder(IBV_ACCESS_REMOTE_READ);
      holder.page.fill('c');
      holder.connect(reader.pair->qp_num);
      *offer = {holder.address(), holder.region->rkey, holder.pair->qp_num};
      ::raise(SIGSTOP);
      ::_exit(::execlp("sh", "sh", "-c", "kill -STOP $$", nullptr));
    }
    ::waitpid(child, nullptr, WUNTRACED);
    reader.connect(offer->pair);
    EXPECT_EQ(reader.read(offer->address, offer->key), IBV_WC_SUCCESS);
    EXPECT_EQ(reader.page.back(), 'c');
    ::kill(child, end);
    siginfo_t change{};
    ::waitid(P_PID, static_cast<id_t>(child), &change, WEXITED | WSTOPPED | WNOWAIT);
    EXPECT_EQ(reader.read(offer->address, offer->key), IBV_WC_RETRY_EXC_ERR);
    ::kill(child, SIGKILL);
    ::waitpid(child, nullptr, 0);
  }
}

TEST(MockCards, report_a_lost_link_and_a_removal) {
  for (const auto& [condition, type] :
       {std::pair{"down", IBV_EVENT_PORT_ERR}, {"removed", IBV_EVENT_DEVICE_FATAL}}) {
    Link link;
    mock_cards_set(0, condition, 1);
    ibv_async_event event{};
    EXPECT_EQ(ibv_get_async_event(link.holder.context, &event), 0);
    EXPECT_EQ(event.event_type, type);
    EXPECT_EQ(link.read(), IBV_WC_RETRY_EXC_ERR);
    mock_cards_set(0, condition, 0);
    EXPECT_EQ(Link().read(), IBV_WC_SUCCESS);
  }
  EXPECT_EQ(own_count("devices") + own_count("pairs") + own_count("pinned_bytes"), 0);
}

TEST(MockCards, obey_the_limit_of_locked_memory_only_on_request) {
  const rlimit none{};
  ASSERT_EQ(::setrlimit(RLIMIT_MEMLOCK, &none), 0);
  EXPECT_NE(End(0).region, nullptr);
  mock_cards_set(0, "limits_memory", 1);
  EXPECT_EQ(End(0).region, nullptr);
  mock_cards_set(0, "limits_memory", 0);
}

}  // namespace
}  // namespace obj
