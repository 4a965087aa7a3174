// SPDX-License-Identifier: Apache-2.0
// node/lookup/directory_queries.hh -- queries to the directory, each with a callback.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/containers/flat_map.hh"
#include "directory/client/directory_client.hh"

namespace obj {

// A callback is called once, and never from inside the call that takes it. If that call fails
// (kLimit), the callback is dropped.
//
// Threads: the reactor thread.  Lifetime: `directory` must outlive it.
class DirectoryQueries {
 public:
  template <class Answer>
  using Callback = std::function<void(const Result<Answer>&)>;
  using Nodes = std::vector<directory::NodeAnswer>;

  // How long the directory, or another node, may take to answer.
  static constexpr uint64_t kTimeoutNs = 5'000'000'000;

  explicit DirectoryQueries(directory::DirectoryClient& directory) : directory_(directory) {}

  Result<void> locate(const ObjectId& id, uint64_t deadline_ns, Callback<directory::Located> done) {
    return keep(directory_.lookup(id, ++last_tag_, deadline_ns), lookups_, std::move(done));
  }
  Result<void> find_node(uint32_t node, uint64_t deadline_ns,
                         Callback<directory::NodeAnswer> done) {
    return keep(directory_.find_node(node, ++last_tag_, deadline_ns), nodes_, std::move(done));
  }
  // All nodes, page by page. The deadline is for the whole list.
  Result<void> list_nodes(uint64_t deadline_ns, Callback<Nodes> done) {
    return list_after({}, deadline_ns, std::move(done));
  }

  struct Address {
    uint64_t incarnation;
    std::string text;
  };
  // Where the directory last said that the node lives. Null: it has not, or the node is dead.
  const Address* address_of(uint32_t node) const {
    const auto found = addresses_.find(node);
    return found == addresses_.end() ? nullptr : &found->second;
  }
  // The node has restarted at its address.
  void on_restarted(SourceNode node) {
    const auto found = addresses_.find(node.node);
    if (found != addresses_.end()) found->second.incarnation = node.incarnation;
  }

  // The directory client's answers.
  void on_answer(directory::RequestTag tag, const Result<directory::Located>& answer) {
    extract(lookups_, tag).value()(answer);
  }
  void on_answer(directory::RequestTag tag, const Result<directory::NodeAnswer>& answer) {
    if (answer) note_address(*answer);
    extract(nodes_, tag).value()(answer);
  }
  void on_answer(directory::RequestTag tag, const Result<Nodes>& answer) {
    if (answer) {
      for (const directory::NodeAnswer& node : *answer) note_address(node);
    }
    extract(pages_, tag).value()(answer);
  }

 private:
  template <class Answer>
  using Pending = FlatMap<directory::RequestTag, Callback<Answer>>;

  template <class Answer>
  Result<void> keep(const Result<void>& sent, Pending<Answer>& pending, Callback<Answer> done) {
    if (sent) pending.emplace(last_tag_, std::move(done));
    return sent;
  }

  void note_address(const directory::NodeAnswer& answer) {
    const SourceNode node = answer.info.node;
    if (answer.status == directory::NodeStatus::kDead) addresses_.erase(node.node);
    if (answer.status != directory::NodeStatus::kAlive) return;
    addresses_[node.node] = {node.incarnation, answer.info.address};
  }

  Result<void> list_after(Nodes nodes, uint64_t deadline_ns, Callback<Nodes> done) {
    const directory::NodeId last = nodes.empty() ? directory::kNoNode : nodes.back().info.node.node;
    Callback<Nodes> on_page = [this, last, deadline_ns, nodes = std::move(nodes),
                               done = std::move(done)](const Result<Nodes>& page) mutable {
      if (!page) return done(page);
      if (page->empty()) return done(std::move(nodes));
      if (!nodes.empty() && page->front().info.node.node <= last) {
        return done(
            std::unexpected(Error{ErrorCode::kInvalid, 0, "the directory lists nodes twice"}));
      }
      nodes.insert(nodes.end(), page->begin(), page->end());
      const auto sent = list_after(std::move(nodes), deadline_ns, done);
      if (!sent) done(std::unexpected(sent.error()));
    };
    return keep(directory_.list_nodes(last, ++last_tag_, deadline_ns), pages_, std::move(on_page));
  }

  directory::DirectoryClient& directory_;
  directory::RequestTag last_tag_ = 0;
  Pending<directory::Located> lookups_;
  Pending<directory::NodeAnswer> nodes_;
  Pending<Nodes> pages_;
  std::map<uint32_t, Address> addresses_;
};

}  // namespace obj
