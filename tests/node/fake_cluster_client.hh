// SPDX-License-Identifier: Apache-2.0
// tests/node/fake_cluster_client.hh -- a cluster that has nothing, and records what is requested.
#pragma once

#include <map>
#include <span>
#include <string>
#include <vector>

#include "node/base/cluster_client.hh"

namespace obj {

class FakeClusterClient : public ClusterClient {
 public:
  Result<BundleId> request(PullClass, std::span<const ObjectId> ids, uint64_t) override {
    bundles.emplace_back(ids.begin(), ids.end());
    return BundleId{bundles.size()};
  }
  void set_pulling(BundleId bundle, bool is_pulling) override { pulling[bundle] = is_pulling; }
  void cancel(BundleId bundle) override { cancelled.push_back(bundle); }
  std::string explain_loss(const ObjectId&) const override { return ""; }
  void claim(const ObjectId&, uint64_t, uint64_t, ClaimCallback) override {}
  Availability availability(const ObjectId&) override { return where; }
  Result<void> remove(const ObjectId&, Version, const directory::deletes::OwnCopy&, uint64_t,
                      DoneCallback) override {
    return {};
  }
  Result<void> push(const ObjectId&, uint32_t, uint64_t, DoneCallback) override { return {}; }

  Availability where = Availability::kNowhere;
  std::vector<std::vector<ObjectId>> bundles;  // the first has number 1
  std::vector<BundleId> cancelled;
  std::map<BundleId, bool> pulling;
};

}  // namespace obj
