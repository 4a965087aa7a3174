// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/lasting_text.hh -- lets an Error hold a sentence that is no literal.
#pragma once

#include <mutex>
#include <set>
#include <string>
#include <utility>

namespace obj::ucx {

// Each distinct text stays until the process ends, so strangers must not be able to choose it.
inline const char* lasting_text(std::string text) {
  static std::mutex mutex;
  static auto* const all = new std::set<std::string>;  // UCX's thread may outlive the statics
  const std::scoped_lock held(mutex);
  return all->insert(std::move(text)).first->c_str();
}

}  // namespace obj::ucx
