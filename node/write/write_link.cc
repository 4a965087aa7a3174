// SPDX-License-Identifier: Apache-2.0
#include "node/write/write_link.hh"

#include <algorithm>
#include <iterator>
#include <utility>
#include <variant>

#include "node/get/pull_driver.hh"
#include "node/get/use_notices.hh"
#include "node/lookup/cluster_locator.hh"
#include "node/members/membership.hh"

namespace obj {

namespace writes = directory::writes;

WriteLink::WriteLink(NodeParts& parts, ClusterParts& cluster)
    : parts_(parts), cluster_(cluster), stager_(parts, cluster.driver, *this) {
  cluster_.directory.listen(directory::Topic::kWrites, *this);
}

bool WriteLink::may_use_grant() const {
  return cluster_.membership.is_admitted() && cluster_.membership.has_lease();
}

// ---- to the leader ------------------------------------------------------------------------------

void WriteLink::send_at_once(const writes::ToLeader& message) {
  cluster_.directory.send_to_leader(directory::Topic::kWrites, encode_message(message).bytes());
}

[[gnu::noinline]] void WriteLink::send_mail() {
  directory::DirectoryClient& directory = cluster_.directory;
  if (parts_.writes->has_claims() && may_use_grant()) {
    writes::Claims batch = parts_.writes->take_claims();
    if (!batch.claims.empty()) {
      send(std::move(batch));
      directory.set_awaits_leader(true);
    }
  }
  for (const ByteWriter& part : mail_.take())
    directory.send_with_reports(directory::Topic::kWrites, part.bytes());
  if (std::exchange(is_urgent_, false)) directory.hurry_reports();
}

// ---- from the leader ----------------------------------------------------------------------------

bool WriteLink::on_topic_message(size_t /*directory*/, std::span<const std::byte> message) {
  auto batch = decode_batch<writes::ToNode>(message);
  if (!batch) return false;
  std::ranges::move(*batch, std::back_inserter(inbox_));
  timer_.wake();
  return true;
}

void WriteLink::on_directory_queried(size_t /*directory*/) {
  inbox_.clear();
  parts_.writes->on_new_connection();
  stager_.cancel_fetches();
  holdership_.on_new_connection();
  mail_.take();
}

void WriteLink::step() {
  for (const writes::ToNode& message : std::exchange(inbox_, {}))
    std::visit([this](const auto& each) { take(each); }, message);
  holdership_.acknowledge();
}

void WriteLink::take(const writes::Verdict& verdict) { parts_.writes->on_verdict(verdict); }

void WriteLink::take(const writes::Answers& answers) {
  if (!parts_.writes->on_answers(answers)) return;
  cluster_.directory.set_awaits_leader(false);
  cluster_.uses.flush();
}

void WriteLink::take(const writes::Coming& coming) {
  if (cluster_.driver.pulls().find_wanted(coming.id) != nullptr)
    cluster_.locator.holders().on_coming(coming.id, coming.writer);
}

void WriteLink::take(const writes::GiveWay& order) {
  cluster_.membership.review().give_way(order.put);
}

}  // namespace obj
