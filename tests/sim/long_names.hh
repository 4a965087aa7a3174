// SPDX-License-Identifier: Apache-2.0
// tests/sim/long_names.hh -- bursts of replicated puts whose names are as long as a name can be.
// The messages about one burst do not fit into one message of the directory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "tests/sim/whole_cluster.hh"

namespace obj::sim {

struct NamedPut {
  ObjectId id;
  uint32_t tag = 0;
};

// Begins `count` puts of empty objects in one step. `name_bytes` may be lower than the limit.
inline std::vector<NamedPut> begin_long_puts(WholeNode& node, Attributes attributes, size_t count,
                                             size_t name_bytes = kNameBytesMax) {
  std::vector<NamedPut> puts;
  attributes.retention = Retention::kKeep;
  attributes.replicas = 2;
  while (puts.size() < count) {
    attributes.name = "long/" + std::to_string(puts.size());
    attributes.name.resize(name_bytes, 'n');
    const ObjectId id = object_id_from_name(attributes.name);
    puts.push_back({id, node.ask(op::PutInline{.id = id,
                                               .data_bytes = 0,
                                               .metadata_bytes = 0,
                                               .staging_block = 0,
                                               .timeout_ms = 2'000,
                                               .attributes = AttributesRef(attributes)})});
  }
  return puts;
}

}  // namespace obj::sim
