// SPDX-License-Identifier: Apache-2.0
// tests/fuzz/fuzz_etcd.cc -- etcd's answers, to the election and to the copy of the log.
//
// After the first byte, each line is the body of an HTTP answer: 'e' gives them to the election,
// and 'l' to the log's copy. Otherwise the rest is the log's values, each behind its length as u8.
// No answer gives a term without an identity or a lease without a bound, and a log that was
// accepted can be written to without the loss of an entry.
#include <sys/eventfd.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/check.hh"
#include "base/os/unique_fd.hh"
#include "directory/etcd/election.hh"
#include "directory/etcd/fenced_log.hh"
#include "directory/etcd/gateway.hh"
#include "directory/etcd/packed_log.hh"
#include "tests/fuzz/fuzz_input.hh"

namespace obj::etcd {
namespace {

constexpr uint64_t kSecondNs = 1'000'000'000;
constexpr uint64_t kLeaseNsMax = 3600 * kSecondNs;
constexpr const char* kPrefix = "/objd/";

std::string text_of(std::span<const uint8_t> bytes) { return {bytes.begin(), bytes.end()}; }

// Answers each request with the input's next line, without a network.
class LineTransport : public s3::HttpTransport {
 public:
  explicit LineTransport(FuzzInput& input) : input_(input) {}

  void start(const s3::HttpRequest& /*request*/, uint64_t cookie) override { cookie_ = cookie; }
  void cancel(uint64_t /*cookie*/) override {}
  [[nodiscard]] uint64_t bytes_moved() const override { return 0; }
  void set_completions(s3::HttpCompletions& completions) override { completions_ = &completions; }
  [[nodiscard]] int fd() const override { return readable_.get(); }
  [[nodiscard]] bool arm() override { return false; }
  uint32_t progress(uint32_t /*events_max*/) override {
    const auto rest = input_.rest();
    const auto size_bytes = static_cast<size_t>(std::ranges::find(rest, '\n') - rest.begin());
    s3::HttpAnswer answer;
    answer.status = 200;
    answer.text = text_of(input_.take_bytes(size_bytes + 1));
    completions_->on_http_done(cookie_, answer);
    return 1;
  }

 private:
  FuzzInput& input_;
  const UniqueFd readable_{::eventfd(1, EFD_CLOEXEC)};
  s3::HttpCompletions* completions_ = nullptr;
  uint64_t cookie_ = 0;
};

void elect(Gateway& gateway, const FuzzInput& input) {
  Election election(gateway, kPrefix, "f", "fuzz", 1);
  for (uint64_t now_ns = kSecondNs; !input.is_empty(); now_ns += kSecondNs) {
    const std::optional<Leadership> before = election.leadership();
    const Answer<void> turned = election.turn(now_ns);
    const std::optional<Leadership>& after = election.leadership();
    if (!after) continue;
    OBJ_CHECK(after->lease_id != 0 && after->lease.epoch.store != 0);
    if (!before) {
      OBJ_CHECK(turned.has_value() && after->lease.until_ns == 0);
      continue;
    }
    OBJ_CHECK(after->lease_id == before->lease_id && after->lease.epoch == before->lease.epoch);
    OBJ_CHECK(after->lease.until_ns >= before->lease.until_ns);
    OBJ_CHECK(after->lease.until_ns <= (turned ? now_ns + kLeaseNsMax : before->lease.until_ns));
  }
}

using Entries = std::map<std::pair<directory::DecisionTable, ObjectId>, std::vector<std::byte>>;

Entries entries_of(const PackedLog& log) {
  Entries entries;
  for (const directory::Decision& each : log.entries()) {
    const bool is_new = entries.emplace(std::pair(each.table, each.key), each.value).second;
    OBJ_CHECK(is_new && !each.value.empty() && each.table <= directory::DecisionTable::kLast);
  }
  return entries;
}

void write_to(PackedLog& log) {
  Entries expected = entries_of(log);
  const directory::Decision change{.value = {std::byte{1}}};
  expected[{change.table, change.key}] = change.value;
  log.add(1, std::span(&change, 1));
  while (log.next_write() != nullptr) log.on_written();
  OBJ_CHECK(log.committed() == 1 && entries_of(log) == expected);
}

void copy_log(Gateway& gateway, const FuzzInput& input) {
  LogCopy copy(gateway, kPrefix);
  while (!input.is_empty()) (void)copy.catch_up();
  if (std::optional<PackedLog> log = copy.take()) write_to(*log);
}

// Base64 would hide the records from the fuzzer's mutations.
void read_values(FuzzInput& input) {
  PackedLog log;
  while (!input.is_empty()) {
    const std::string value = text_of(input.take_bytes(input.take<uint8_t>()));
    OBJ_CHECK(bytes_at(Json{{"value", encoded(value)}}, "/value") == value);
    if (!log.read(log.next_number(), value)) return;
  }
  write_to(log);
}

void play(FuzzInput input) {
  HttpGateway gateway({"fake"}, std::make_unique<LineTransport>(input), {});
  switch (input.take<char>()) {
    case 'e': return elect(gateway, input);
    case 'l': return copy_log(gateway, input);
    default: return read_values(input);
  }
}

}  // namespace
}  // namespace obj::etcd

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size_bytes) {
  obj::etcd::play({data, size_bytes});
  return 0;
}
