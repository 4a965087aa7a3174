// SPDX-License-Identifier: Apache-2.0
#include "fabric/pull/pull_failure.hh"

namespace obj {

std::string to_text(const PullFailure& failure) {
  if (failure.is_damaged && failure.node) {
    return "its record in the storage of node " + std::to_string(failure.node->node) +
           " is damaged";
  }
  std::string text = to_string(failure.error.code);
  if (failure.error.where[0] != '\0') text += std::string(", ") + failure.error.where;
  if (failure.node) {
    text += " (node " + std::to_string(failure.node->node) + ", incarnation " +
            std::to_string(failure.node->incarnation) + ")";
  }
  return text;
}

}  // namespace obj
