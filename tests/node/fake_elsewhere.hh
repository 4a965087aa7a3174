// SPDX-License-Identifier: Apache-2.0
// tests/node/fake_elsewhere.hh -- a cluster that has nothing, and takes down what is wanted of it.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "node/base/elsewhere.hh"

namespace obj {

class FakeElsewhere : public Elsewhere {
 public:
  Result<BundleId> want(PullClass, std::span<const ObjectId> ids, uint64_t) override {
    bundles.emplace_back(ids.begin(), ids.end());
    return BundleId{bundles.size()};
  }
  void unwant(BundleId bundle) override { unwanted.push_back(bundle); }
  Whereabouts whereabouts(const ObjectId&) override { return where; }
  Result<void> free(const ObjectId&, QuestionTag, uint64_t) override { return {}; }
  Result<void> push(const ObjectId&, uint32_t, QuestionTag, uint64_t) override { return {}; }
  void on_create_outcome(const CreateOutcome&, uint64_t) override {}

  Whereabouts where = Whereabouts::kNowhere;
  std::vector<std::vector<ObjectId>> bundles;  // the first has number 1
  std::vector<BundleId> unwanted;
};

}  // namespace obj
