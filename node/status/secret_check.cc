// SPDX-License-Identifier: Apache-2.0
#include "node/status/secret_check.hh"

#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>
#include <cstdint>
#include <utility>

#include "base/clock.hh"
#include "base/os/small_file.hh"
#include "base/os/unique_fd.hh"

namespace obj {
namespace {

// A pipe gave its secret once, and cannot be asked again.
bool has_lost_secret(const std::string& path, const std::string& secret) {
  struct stat about{};
  if (::stat(path.c_str(), &about) != 0) return errno == ENOENT;
  if (!S_ISREG(about.st_mode)) return false;
  const UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  const Result<std::string> content = read_small_file(file.get());
  return content && secret_in(*content) != secret;
}

}  // namespace

SecretCheck::SecretCheck(const NodeConfig& config, Workers& workers, TimerQueue& timers)
    : config_(config),
      timer_(timers, [this](uint64_t) { answer(); }),
      jobs_(workers.open(JobKind::kMayHang, 1)) {}

void SecretCheck::run(std::function<void()> done) {
  // Far below the timeouts of those who ask for the status.
  constexpr uint64_t kPatienceNs = 250'000'000;
  const Secrets& secrets = config_.cluster.secret;
  if (config_.cluster.is_alone() || (secrets.own.empty() && !secrets.accepted)) return done();
  waiting_.push_back(std::move(done));
  timer_.fire_by(monotonic_ns() + kPatienceNs);
  if (std::exchange(is_reading_, true)) return;
  const auto found = std::make_shared<std::vector<std::string>>();
  jobs_->post(
      [found, secrets, settings = config_.shown] {
        for (const ShownSetting& each : settings) {
          const std::string* const secret = secrets.of_setting(each.key);
          if (secret != nullptr && has_lost_secret(each.value, *secret)) found->push_back(each.key);
        }
      },
      [this, found] {
        is_reading_ = false;
        outdated_ = std::move(*found);
        answer();
      });
}

void SecretCheck::answer() {
  timer_.cancel();
  for (const auto& done : std::exchange(waiting_, {})) done();
}

}  // namespace obj
