// SPDX-License-Identifier: Apache-2.0
// bench/directory/scale_bench.cc -- what each operation costs the directory in a cluster of a given
// size. Prints a Markdown table.
//
//   bench_directory_scale [NODES...]       100, 1000, 4000 and 10000 by default
#include <array>
#include <charconv>
#include <cstdint>
#include <cstdio>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/log.hh"
#include "bench/directory/scripted_nodes.hh"
#include "bench/release_only.hh"

namespace obj::directory {
namespace {

// The operations need some nodes that they do not change, and must stay below nodes_max.
constexpr NodeId kScaleNodesMin = 100;
constexpr NodeId kScaleNodesMax = 16'000;
// Longer than the server puts anything off.
constexpr uint64_t kRestNs = 40'000'000'000;

// Each operation returns how often it was done.
class Operations {
 public:
  explicit Operations(NodeId nodes) : size_(nodes) {}

  uint64_t all_join() {
    for (NodeId node = 1; node <= size_; node++) nodes_.join();
    nodes_.run(size_);
    return size_;
  }
  // The first join makes the leader tell all members that it rebuilds.
  uint64_t first_join() { return join(1); }
  uint64_t further_joins() { return join(20); }

  uint64_t replicated_puts() {
    const AttributesRef attributes(Attributes{.replicas = 2});
    return ask_reconciler(attributes, [](const ObjectId& id) {
      return replication::Request{.id = id, .origin = kOrigin, .replicas = 2};
    });
  }
  uint64_t pool_moves() {
    return ask_reconciler(
        AttributesRef(Attributes{.retention = Retention::kCache}), [](const ObjectId& id) {
          return replication::Offer{id, kOrigin, {.bytes = kBytes, .is_cache = true}};
        });
  }

  // All subscribe before the first one has its copy.
  uint64_t shared_reads() {
    const ObjectId id = put(1, {});
    for (NodeId node = 2; node <= size_; node++) {
      nodes_.post_records(node, wire::Type::kSubscribe, 1, id);
    }
    for (NodeId node = 2; node <= size_; node++) {
      nodes_.report(node, held(id, shape({}), ScriptedNodes::copy(CopyRole::kSecondary)));
      nodes_.post_records(node, wire::Type::kUnsubscribe, 2, id);
    }
    nodes_.run();
    return size_ - 1;
  }

  // Without the node list. A node asks only on a new connection, and is told of changes.
  uint64_t health() {
    for (uint64_t count = 0; count < kRepeats; count++) {
      nodes_.tell(1, Topic::kLosses, wire::LossRequest(wire::WatchHealth{}));
      nodes_.run();
    }
    return kRepeats;
  }
  uint64_t node_sample() {
    for (uint64_t count = 0; count < kRepeats; count++) {
      nodes_.list_nodes(1);
      nodes_.run();
    }
    return kRepeats;
  }

  uint64_t known_deletes() {
    for (uint64_t count = 0; count < kRepeats; count++) erase(put(1, {}));
    return kRepeats;
  }
  uint64_t unknown_deletes() {
    for (uint64_t count = 0; count < kRepeats; count++) erase(next_id());
    return kRepeats;
  }

  // The delete waits until all members have heard of the deaths.
  uint64_t deaths() {
    const NodeId count = size_ / 100;
    for (NodeId node = size_ - count + 1; node <= size_; node++) nodes_.kill(node);
    nodes_.run();
    erase(put(1, {}));
    size_ -= count;
    return count;
  }
  uint64_t all_leave() {
    for (NodeId node = 1; node <= size_; node++) {
      nodes_.tell(node, Topic::kMembers, membership::ToLeader(membership::Goodbye{true}));
    }
    nodes_.run(size_);
    return size_;
  }

  ScriptedNodes& nodes() { return nodes_; }

 private:
  static constexpr uint32_t kOrigin = 7;
  static constexpr uint64_t kBytes = 4096;
  // Of a cheap operation, so that what the rows before it have left over does not count.
  static constexpr uint64_t kRepeats = 1000;

  static ObjectShape shape(const AttributesRef& attributes) {
    return {kBytes, 0, kOrigin, ScriptedNodes::kPutVersion, attributes};
  }
  ObjectId next_id() { return object_id_from_name(std::to_string(++last_id_)); }
  ObjectId put(NodeId node, const AttributesRef& attributes) {
    const ObjectId id = next_id();
    nodes_.report(node, held(id, shape(attributes), ScriptedNodes::copy()));
    return id;
  }
  uint64_t join(uint64_t count) {
    for (uint64_t done = 0; done < count; done++) {
      nodes_.join();
      nodes_.run(1);
    }
    return count;
  }
  // So many that the full scans of the largest cluster are in the mean.
  template <class Make>
  uint64_t ask_reconciler(const AttributesRef& attributes, Make&& make) {
    constexpr uint64_t kObjects = 2500;
    for (uint64_t count = 0; count < kObjects; count++) {
      const auto node = static_cast<NodeId>(1 + count % size_);
      nodes_.tell_reconciler(node, {make(put(node, attributes))});
    }
    nodes_.run(kObjects);
    return kObjects;
  }
  void erase(const ObjectId& id) {
    nodes_.claimed = id;
    nodes_.tell(1, Topic::kWrites,
                writes::ToLeader(writes::Claims{{{id, writes::Claim::Kind::kDelete}}}));
    nodes_.run(1);
  }

  NodeId size_;
  ScriptedNodes nodes_;
  uint64_t last_id_ = 0;
};

struct ScaleRow {
  const char* name;
  uint64_t (Operations::*run)();
  bool rests_before = true;
};

constexpr std::array kScaleRows{
    ScaleRow{"a join, when all join at once", &Operations::all_join},
    ScaleRow{"a join, with its notices", &Operations::first_join},
    ScaleRow{"a join", &Operations::further_joins, false},
    ScaleRow{"a put with 2 replicas", &Operations::replicated_puts},
    ScaleRow{"a pool move", &Operations::pool_moves},
    ScaleRow{"a reader of a shared object", &Operations::shared_reads},
    ScaleRow{"the figures for a scrape", &Operations::health},
    ScaleRow{"a sample of nodes", &Operations::node_sample},
    ScaleRow{"a delete of an unknown id", &Operations::unknown_deletes},
    ScaleRow{"a put and its delete", &Operations::known_deletes},
    ScaleRow{"a death, when 1 % die", &Operations::deaths},
    ScaleRow{"a put and its delete beside those", &Operations::known_deletes},
    ScaleRow{"a leave, when all leave at once", &Operations::all_leave}};

// count_scale.py has Callgrind end a part of its profile after each call.
[[gnu::noinline]] ServerCost end_part(ScriptedNodes& nodes) { return nodes.take_cost(); }

void print_row(NodeId nodes, const char* name, uint64_t count, const ServerCost& cost) {
  const auto each = [count](uint64_t sum) {
    return static_cast<double>(sum) / static_cast<double>(count);
  };
  std::printf("| %s | %u | %llu | %.1f | %.1f | %.0f | %.1f | %.1f |\n", name, nodes,
              static_cast<unsigned long long>(count), each(cost.messages_in),
              each(cost.messages_out), each(cost.bytes_out), each(cost.cpu_ns) / 1e3,
              static_cast<double>(cost.longest_turn_ns) / 1e6);
}

void measure_scale(NodeId nodes) {
  Operations operations(nodes);
  for (const ScaleRow& row : kScaleRows) {
    if (row.rests_before) operations.nodes().rest(kRestNs);
    end_part(operations.nodes());
    const uint64_t count = (operations.*row.run)();
    print_row(nodes, row.name, count, end_part(operations.nodes()));
  }
}

}  // namespace
}  // namespace obj::directory

int main(int argc, char** argv) {
  using namespace obj::directory;
  std::vector<NodeId> sizes;
  for (const std::string_view word : std::span(argv, static_cast<size_t>(argc)).subspan(1)) {
    NodeId& nodes = sizes.emplace_back();
    const auto parsed = std::from_chars(word.begin(), word.end(), nodes);
    if (parsed.ptr == word.end() && nodes >= kScaleNodesMin && nodes <= kScaleNodesMax) continue;
    std::fprintf(stderr, "usage: %s [NODES...], each from %u to %u\n", argv[0], kScaleNodesMin,
                 kScaleNodesMax);
    return 2;
  }
  if (sizes.empty()) sizes = {100, 1000, 4000, 10'000};
  if (const char* const why = obj::unfit_build()) {
    std::fprintf(stderr, "%s: only the counts are of use, since %s\n", argv[0], why);
  }
  obj::log::open(obj::log::Level::kError, "/dev/null");
  std::printf(
      "| operation | nodes | times | messages in | messages out | bytes out | CPU us | longest "
      "step ms |\n|---|---|---|---|---|---|---|---|\n");
  for (const NodeId nodes : sizes) measure_scale(nodes);
  return 0;
}
