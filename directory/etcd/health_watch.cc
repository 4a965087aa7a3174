// SPDX-License-Identifier: Apache-2.0
#include "directory/etcd/health_watch.hh"

#include <poll.h>

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <span>
#include <string_view>
#include <utility>

#include "base/log.hh"
#include "base/parse.hh"
#include "directory/etcd/gateway.hh"

namespace obj::etcd {
namespace {

// Before 3.6, etcd tells its quota only among its metrics, as a floating-point number.
uint64_t quota_in(std::string_view metrics) {
  constexpr std::string_view kName = "\netcd_server_quota_backend_bytes ";
  constexpr double kBytesMax = 1e18;
  const size_t at = metrics.find(kName);
  if (at == std::string_view::npos) return 0;
  const std::string_view rest = metrics.substr(at + kName.size());
  double bytes = 0;
  std::from_chars(rest.data(), rest.data() + rest.size(), bytes);
  return bytes > 0 && bytes < kBytesMax ? static_cast<uint64_t>(bytes) : 0;
}

}  // namespace

HealthWatch::HealthWatch(const std::vector<std::string>& urls,
                         std::unique_ptr<s3::HttpTransport> transport)
    : transport_(std::move(transport)) {
  for (const std::string& url : urls) members_.push_back({url});
  transport_->set_completions(*this);
}

directory::EtcdHealth HealthWatch::look() {
  // While etcd holds an election, no member has a leader. The next look is after that.
  constexpr uint32_t kMissesOfDownMember = 2;
  constexpr size_t kUrlBytesMax = 1024;
  directory::EtcdHealth health;
  std::string errors;
  std::vector<std::string> down;
  for (Member& member : members_) {
    examine(member, health, errors);
    if (member.misses >= kMissesOfDownMember) down.push_back(member.url);
  }
  if (is_interrupted_) return {};
  health.members = static_cast<uint32_t>(members_.size());
  health.members_down = static_cast<uint32_t>(down.size());
  health.down_urls = join_list(down).substr(0, kUrlBytesMax);
  if (std::exchange(logged_down_, health.down_urls) != health.down_urls) {
    down.empty() ? log::info("etcd_members_up")
                 : log::warn("etcd_members_down", {{"members", health.down_urls}});
  }
  for (const std::string alarm : {"NOSPACE", "CORRUPT"}) {
    if (errors.contains(alarm) && ++health.alarms > logged_alarms_) {
      log::error("etcd_alarm", {{"alarm", alarm}, {"mend", advice_for(alarm)}});
    }
  }
  logged_alarms_ = health.alarms;
  return health;
}

// Adds what the member says to `health` and `errors`.
void HealthWatch::examine(Member& member, directory::EtcdHealth& health, std::string& errors) {
  const Json status =
      Json::parse(fetch("POST", member.url + "/v3/maintenance/status"), nullptr, false);
  if (number_at(status, "/leader") == 0) {
    member.misses++;
    member.quota_bytes = 0;  // it may return with another one
    return;
  }
  member.misses = 0;
  errors += part_at(status, "/errors").dump();
  health.size_bytes = std::max(health.size_bytes, number_at(status, "/dbSize"));
  if (const uint64_t told = number_at(status, "/dbSizeQuota")) member.quota_bytes = told;
  // A member can restart with a larger quota between two looks, so a stale one must not cause a
  // warning.
  if (health.size_bytes >= member.quota_bytes / 4 * 3 && !status.contains("dbSizeQuota")) {
    member.quota_bytes = quota_in(fetch("GET", member.url + "/metrics"));
  }
  if (member.quota_bytes == 0) return;
  if (health.quota_bytes == 0 || member.quota_bytes < health.quota_bytes) {
    health.quota_bytes = member.quota_bytes;
  }
}

std::string HealthWatch::fetch(const char* method, const std::string& url) {
  constexpr uint64_t kPatienceNs = 2'000'000'000;
  constexpr int kTickMs = 20;
  body_.reset();
  const std::string_view request = std::string_view(method) == "POST" ? "{}" : "";
  transport_->start({.method = method,
                     .url = url,
                     .headers = {},
                     .body = {std::as_bytes(std::span(request))},
                     .into = {},
                     .patience_ns = kPatienceNs},
                    0);
  while (!body_ && !is_interrupted_) {
    pollfd readable{.fd = transport_->fd(), .events = POLLIN, .revents = 0};
    ::poll(&readable, 1, kTickMs);
    transport_->progress(2);
  }
  transport_->cancel(0);
  return body_.value_or("");
}

void HealthWatch::on_http_done(uint64_t /*cookie*/, const Result<s3::HttpAnswer>& answer) {
  body_ = answer && answer->status == 200 ? answer->text : "";
}

}  // namespace obj::etcd
