// SPDX-License-Identifier: Apache-2.0
// tests/loopback/disk_faults_test.cc -- what people meet: a full disk, one that is read-only or
// removed or does not answer, limits and sandboxes that refuse io_uring its memory or itself.
//
// Method: a real objd on a tmpfs of its own. Each case runs in a child that has a private mount
// namespace, limits and rights, so that nothing of it is left on the machine. Needs root.
#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <linux/capability.h>
#include <linux/filter.h>
#include <linux/fs.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstddef>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <vector>
#include <fstream>

#include "base/check.hh"
#include "base/os/unique_fd.hh"
#include "spill/io/open_disk.hh"
#include "tests/loopback/support/child.hh"
#include "tests/loopback/support/objd_process.hh"
#include "tests/loopback/support/program.hh"
#include "tests/loopback/support/wait_until.hh"
#include "tests/temp_dir.hh"

namespace obj::disk_faults_test {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;
constexpr int32_t kPatienceMs = 30'000;

obj_id numbered(uint64_t number) { return id_of("object " + std::to_string(number)); }

int put_pattern(const Client& client, uint64_t number, size_t size) {
  return put(client, numbered(number), pattern(size, number), {}, kPatienceMs);
}

void expect_content(const Client& client, uint64_t number, size_t size) {
  obj_view view{};
  ASSERT_THAT(get(client, numbered(number), view, kPatienceMs), Gives(OBJ_OK)) << number;
  EXPECT_TRUE(data_of(view) == pattern(size, number)) << number;
  EXPECT_THAT(obj_release(client.get(), &view), Gives(OBJ_OK));
}

// Three times the arena, and back.
void expect_storage_works(const Client& client) {
  for (uint64_t i = 0; i < 48; i++) ASSERT_THAT(put_pattern(client, i, kMiB), Gives(OBJ_OK));
  for (uint64_t i = 0; i < 48; i++) expect_content(client, i, kMiB);
}

class DiskFaults : public testing::Test {
 protected:
  void SetUp() override {
    const bool may_mount = run_program({"/usr/bin/unshare", "--mount", "true"}).exit_code == 0;
    if (!may_mount) GTEST_SKIP() << "needs CAP_SYS_ADMIN, to mount";
  }
  // What it expects in vain is printed, and fails this test, too.
  static void run_apart(const std::function<void()>& body) {
    Child child([&](TalkLine&) {
      OBJ_CHECK(::unshare(CLONE_NEWNS) == 0);
      OBJ_CHECK(::mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) == 0);
      body();
      return HasFailure() ? 1 : 0;
    });
    EXPECT_EQ(child.wait(), 0);
  }
};

// A file system in memory, which nobody outside sees.
class Disk {
 public:
  explicit Disk(const char* size, unsigned long flags = 0, const char* type = "tmpfs") {
    const std::string options = std::string("size=") + size;
    OBJ_CHECK(::mount("objd-test", path().c_str(), type, flags, options.c_str()) == 0);
  }
  ~Disk() { ::umount2(path().c_str(), MNT_DETACH); }
  Disk(const Disk&) = delete;
  Disk& operator=(const Disk&) = delete;

  std::string path() const { return mount_point_.path(); }

 private:
  TempDir mount_point_;
};

TEST_F(DiskFaults, a_full_disk_is_out_of_memory_until_something_is_deleted) {
  run_apart([] {
    const Disk disk("48m");
    const ObjdProcess objd({"--spill-directory", disk.path()});
    const Client client = objd.open();
    uint64_t count = 0;
    int status = OBJ_OK;
    while (count < 100 && (status = put_pattern(client, count, kMiB)) == OBJ_OK) count++;
    EXPECT_THAT(status, Gives(OBJ_ENOMEM));
    EXPECT_THAT(obj_last_error(), testing::HasSubstr("storage"));
    EXPECT_GE(count, 40U) << "of 16 MiB of memory and 48 MiB of disk";

    for (uint64_t i = 0; i < 20; i++) {
      const obj_id id = numbered(i);
      EXPECT_THAT(obj_delete(client.get(), &id), Gives(OBJ_OK));
    }
    for (uint64_t i = 200; i < 215; i++) EXPECT_THAT(put_pattern(client, i, kMiB), Gives(OBJ_OK));
    for (uint64_t i = 20; i < count; i += 5) expect_content(client, i, kMiB);
  });
}

TEST_F(DiskFaults, with_disk_and_memory_full_all_that_was_put_can_be_got) {
  run_apart([] {
    const Disk disk("48m");
    const ObjdProcess objd({"--spill-directory", disk.path()});
    const Client client = objd.open();
    uint64_t count = 0;
    while (count < 100 && put_pattern(client, count, kMiB) == OBJ_OK) count++;
    EXPECT_GE(count, 40U);
    for (uint64_t i = 0; i < count; i++) expect_content(client, i, kMiB);
    EXPECT_THAT(put(client, numbered(1000), pattern(kMiB, 1000)), Gives(OBJ_ENOMEM));
  });
}

// Larger than the reserve, which is 1 MiB.
TEST_F(DiskFaults, with_disk_and_memory_full_large_objects_come_back_to_the_fallback_file) {
  run_apart([] {
    const Disk disk("48m");
    const Disk other("24m");
    const ObjdProcess objd({"--spill-directory", disk.path(), "--fallback-directory", other.path(),
                            "--fallback-capacity", "16M"});
    const Client client = objd.open();
    uint64_t count = 0;
    while (count < 100 && put_pattern(client, count, 4 * kMiB) == OBJ_OK) count++;
    EXPECT_GE(count, 13U) << "of 16 MiB of memory, 48 MiB of disk and the file";
    for (int round = 0; round < 2; round++) {
      for (uint64_t i = 0; i < count; i++) expect_content(client, i, 4 * kMiB);
    }
    EXPECT_EQ(status_of(client, true)["audit"]["agrees"], true);
  });
}

// Cleaning: what small objects left behind is room for large ones.
TEST_F(DiskFaults, deleted_small_objects_make_room_for_large_ones_on_a_full_disk) {
  run_apart([] {
    const Disk disk("80m");
    const ObjdProcess objd({"--spill-directory", disk.path(), "--objects-max", "65536"});
    const Client client = objd.open();
    constexpr uint64_t kSmall = 60'000;
    uint64_t count = 0;
    while (count < kSmall && put_pattern(client, count, 1000) == OBJ_OK) count++;
    EXPECT_EQ(count, kSmall);
    for (uint64_t i = 0; i < count; i++) {
      const obj_id id = numbered(i);
      if (i % 4 == 0) continue;
      EXPECT_THAT(obj_delete(client.get(), &id), Gives(OBJ_OK));
    }
    for (uint64_t i = 0; i < 40; i++) {
      ASSERT_THAT(put_pattern(client, kSmall + i, kMiB), Gives(OBJ_OK)) << i;
    }
    for (uint64_t i = 0; i < count; i += 400) expect_content(client, i, 1000);
  });
}

TEST_F(DiskFaults, a_read_only_directory_is_a_refusal_that_names_it) {
  run_apart([] {
    const Disk disk("16m", MS_RDONLY);
    const TempDir other;
    const ProgramEnd end = run_program({objd_path(), "--config", "/dev/null", "--socket",
                                        other.file("socket"), "--object-store-memory", "16M",
                                        "--huge-pages", "off", "--spill-directory", disk.path()});
    EXPECT_GT(end.exit_code, 0);
    EXPECT_THAT(end.output, testing::HasSubstr(disk.path()));
  });
}

// objd itself would find a ramfs, which tells of no room, to be full.
TEST_F(DiskFaults, segments_are_made_where_the_file_system_refuses_direct_io) {
  struct Outcome : DiskCompletions {
    void on_disk_done(uint64_t, const Result<uint64_t>& done) override { result = done; }
    std::optional<Result<uint64_t>> result;
  };
  run_apart([] {
    const Disk disk("16m", 0, "ramfs");
    const auto io = open_disk(DiskDriver::kAuto).value();
    Outcome outcome;
    DiskFile segment = 0;
    DiskOrder order{.kind = DiskOrder::Kind::kCreate, .file = *io->open_directory(disk.path())};
    order.name = "segment";
    order.opened = &segment;
    order.poster = &outcome;
    io->post(order);
    io->submit();
    ASSERT_TRUE(wait_until([&] { return io->progress(1) > 0; }));
    ASSERT_TRUE(outcome.result->has_value()) << outcome.result->error().system_errno;
    EXPECT_EQ(io->file_bytes(segment).value(), 0U);
  });
}

TEST_F(DiskFaults, a_directory_that_is_removed_and_made_anew_works_again) {
  run_apart([] {
    const TempDir dir;
    std::filesystem::create_directory(dir.file("spilled"));
    const ObjdProcess objd({"--spill-directory", dir.file("spilled")});
    const Client client = objd.open();
    for (uint64_t i = 0; i < 8; i++) ASSERT_THAT(put_pattern(client, i, kMiB), Gives(OBJ_OK));
    std::filesystem::remove_all(dir.file("spilled"));
    std::filesystem::create_directory(dir.file("spilled"));
    for (uint64_t i = 100; i < 148; i++) {
      ASSERT_THAT(put_pattern(client, i, kMiB), Gives(OBJ_OK)) << i;
    }
    expect_content(client, 147, kMiB);
    expect_content(client, 110, kMiB);
    EXPECT_FALSE(std::filesystem::is_empty(dir.file("spilled")));
  });
}

// A file system that can leave its mount point and return with its files.
class RemovableDisk {
 public:
  RemovableDisk() { attach(); }
  ~RemovableDisk() { detach(); }
  RemovableDisk(const RemovableDisk&) = delete;
  RemovableDisk& operator=(const RemovableDisk&) = delete;

  std::string path() const { return mount_point_.path(); }
  void attach() const {
    OBJ_CHECK(::mount(disk_.path().c_str(), path().c_str(), nullptr, MS_BIND, nullptr) == 0);
  }
  void detach() const { ::umount2(path().c_str(), MNT_DETACH); }

 private:
  Disk disk_{"400m"};
  TempDir mount_point_;
};

std::string failure_of_first_directory(const Client& client) {
  return status_of(client)["storage"]["directories"][0]["failure"];
}

TEST_F(DiskFaults, nothing_is_written_to_the_mount_point_of_a_disk_that_is_away) {
  run_apart([] {
    const RemovableDisk disk;
    const TempDir other;
    const ObjdProcess objd({"--spill-directory", disk.path() + "," + other.path()});
    const Client client = objd.open();
    expect_storage_works(client);
    disk.detach();
    for (uint64_t i = 100; i < 148; i++) ASSERT_THAT(put_pattern(client, i, kMiB), Gives(OBJ_OK));
    ASSERT_TRUE(wait_until([&] { return failure_of_first_directory(client).contains("is away"); }));
    const obj_id id = numbered(100);
    EXPECT_THAT(obj_delete(client.get(), &id), Gives(OBJ_OK)) << "the journal is on another disk";
    EXPECT_TRUE(std::filesystem::is_empty(disk.path()));
    disk.attach();
    ASSERT_TRUE(wait_until([&] { return failure_of_first_directory(client).empty(); }));
    for (uint64_t i = 0; i < 48; i++) expect_content(client, i, kMiB);
    for (uint64_t i = 101; i < 148; i++) expect_content(client, i, kMiB);
  });
}

TEST_F(DiskFaults, a_start_refuses_a_bare_mount_point_until_it_has_a_disk_or_the_note_is_removed) {
  run_apart([] {
    const RemovableDisk disk;
    ObjdProcess objd({"--spill-directory", disk.path()});
    objd.kill();
    disk.detach();
    {
      const Disk replacement("64m");
      OBJ_CHECK(
          ::mount(replacement.path().c_str(), disk.path().c_str(), nullptr, MS_BIND, nullptr) == 0);
      objd.restart();
      objd.kill();
      disk.detach();
    }
    std::vector<std::string> argv{"/usr/bin/timeout", "10"};
    argv.insert(argv.end(), objd.argv().begin(), objd.argv().end());
    argv.insert(argv.end(), {"--start-wait-s", "0"});
    const ProgramEnd end = run_program(argv);
    EXPECT_THAT(end.output, testing::HasSubstr("the file system at " + disk.path() + " is away"));
    EXPECT_TRUE(std::filesystem::is_empty(disk.path()));
    const std::string advice = "a disk of its own, remove ";
    const size_t note = end.output.rfind(advice);
    ASSERT_NE(note, std::string::npos) << end.output;
    const std::string path = end.output.substr(note + advice.size());
    ASSERT_TRUE(std::filesystem::remove(path.substr(0, path.find(".mount-") + 15)));
    objd.restart();
    expect_storage_works(objd.open());
  });
}

// With the io_uring of a process. Not by its VmPin, where Linux 7.3 does not count those of root.
uint64_t registered_buffers(pid_t pid) {
  const std::string name = "UserBufs:";
  for (const auto& each :
       std::filesystem::directory_iterator("/proc/" + std::to_string(pid) + "/fdinfo")) {
    std::ifstream info(each.path());
    for (std::string line; std::getline(info, line);) {
      if (line.starts_with(name)) return std::stoull(line.substr(name.size()));
    }
  }
  return 0;
}

TEST_F(DiskFaults, too_little_locked_memory_costs_the_registration_alone) {
  run_apart([] {
    const TempDir dir;
    const std::vector<std::string> flags{"--spill-directory", dir.path()};
    {
      const ObjdProcess objd(flags);
      const Client is_served = objd.open();
      // A ring that is busy does not tell.
      EXPECT_TRUE(wait_until([&] { return registered_buffers(objd.pid()) > 0; }))
          << "the case would show nothing";
    }
    // Root may lock what it likes, but for this right.
    OBJ_CHECK(::prctl(PR_CAPBSET_DROP, CAP_IPC_LOCK) == 0);
    const rlimit little{1 << 20, 1 << 20};
    OBJ_CHECK(::setrlimit(RLIMIT_MEMLOCK, &little) == 0);
    const ObjdProcess objd(flags);
    const Client client = objd.open();
    EXPECT_EQ(registered_buffers(objd.pid()), 0U);
    EXPECT_EQ(status_of(client)["storage"]["driver"], "io_uring");
    expect_storage_works(client);
  });
}

// As in containers whose profile does not know the call.
void forbid_io_uring() {
  std::array<sock_filter, 4> program{{
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, __NR_io_uring_setup, 0, 1),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
  }};
  const sock_fprog filter{program.size(), program.data()};
  OBJ_CHECK(::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0);
  OBJ_CHECK(::prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0);
}

TEST_F(DiskFaults, threads_take_over_where_io_uring_is_forbidden) {
  run_apart([] {
    const TempDir dir;
    forbid_io_uring();
    const ObjdProcess objd({"--spill-directory", dir.path()});
    const Client client = objd.open();
    EXPECT_EQ(status_of(client)["storage"]["driver"], "threads");
    expect_storage_works(client);
  });
}

// Whoever writes to it waits while it is frozen, as for a server that is gone.
class FreezableDisk {
 public:
  FreezableDisk() {
    const std::string image = files_.file("image");
    OBJ_CHECK(run_program({"/sbin/mkfs.ext4", "-q", image, "400M"}).exit_code == 0);
    OBJ_CHECK(run_program({"/bin/mount", "-o", "loop", image, path()}).exit_code == 0);
    root_ = UniqueFd(::open(path().c_str(), O_RDONLY | O_DIRECTORY));
  }
  ~FreezableDisk() {
    root_ = UniqueFd(-1);
    ::umount2(path().c_str(), MNT_DETACH);
  }
  FreezableDisk(const FreezableDisk&) = delete;
  FreezableDisk& operator=(const FreezableDisk&) = delete;

  std::string path() const { return mount_point_.path(); }
  void freeze() const { OBJ_CHECK(::ioctl(root_.get(), FIFREEZE, 0) == 0); }
  void thaw() const { OBJ_CHECK(::ioctl(root_.get(), FITHAW, 0) == 0); }

 private:
  TempDir files_;
  TempDir mount_point_;
  UniqueFd root_{-1};
};

// No assertion may end it while the disk is frozen: objd could not be killed.
void expect_to_go_on_without_one_disk(const char* driver) {
  const FreezableDisk disk;
  const TempDir other;
  const ObjdProcess objd({"--spill-directory", disk.path() + "," + other.path()});
  const Client client = objd.open();
  EXPECT_EQ(status_of(client)["storage"]["driver"], driver);
  for (uint64_t i = 0; i < 48; i++) EXPECT_THAT(put_pattern(client, i, kMiB), Gives(OBJ_OK)) << i;
  disk.freeze();
  for (uint64_t i = 100; i < 200; i++) {
    EXPECT_THAT(put_pattern(client, i, kMiB), Gives(OBJ_OK)) << i;
  }
  EXPECT_TRUE(wait_until(
      [&] { return status_of(client)["storage"]["directories"][0]["working"] == false; }));
  for (uint64_t i = 150; i < 180; i++) {
    obj_view view{};
    EXPECT_THAT(get(client, numbered(i), view, kPatienceMs), Gives(OBJ_OK)) << i;
    EXPECT_THAT(obj_release(client.get(), &view), Gives(OBJ_OK));
  }
  disk.thaw();
  for (uint64_t i = 0; i < 48; i++) expect_content(client, i, kMiB);
  for (uint64_t i = 100; i < 200; i++) expect_content(client, i, kMiB);
}

TEST_F(DiskFaults, one_of_two_disks_that_does_not_answer_costs_only_itself) {
  run_apart([] { expect_to_go_on_without_one_disk("io_uring"); });
  run_apart([] {
    forbid_io_uring();
    expect_to_go_on_without_one_disk("threads");
  });
}

bool has_main_thread_ended(pid_t pid) {
  std::ifstream stat("/proc/" + std::to_string(pid) + "/stat");
  std::string line;
  return std::getline(stat, line) && line.contains(") Z ");
}

// The kernel lets the thread that writes end only after the thaw.
TEST_F(DiskFaults, a_stop_gives_up_on_a_disk_that_does_not_answer) {
  run_apart([] {
    forbid_io_uring();
    const FreezableDisk disk;
    ObjdProcess objd({"--spill-directory", disk.path()});
    const Client client = objd.open();
    expect_storage_works(client);
    disk.freeze();
    for (uint64_t i = 100; i < 116; i++) (void)put(client, numbered(i), pattern(kMiB, i), {}, 100);
    EXPECT_TRUE(wait_until(
        [&] { return status_of(client)["storage"]["directories"][0]["working"] == false; }));
    EXPECT_EQ(::kill(objd.pid(), SIGTERM), 0);
    EXPECT_TRUE(wait_until([&] { return has_main_thread_ended(objd.pid()); }, 60'000));
    disk.thaw();
    EXPECT_EQ(objd.terminate(), 1);
  });
}

}  // namespace
}  // namespace obj::disk_faults_test
