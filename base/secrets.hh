// SPDX-License-Identifier: Apache-2.0
// base/secrets.hh -- the secret that a daemon proves, and a second one that it accepts.
// See "Changing the secret" in docs/internals/gate.md.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace obj {

struct Secrets {
  Secrets() = default;
  // A single secret converts, since a cluster has two only during a change.
  Secrets(const char* only) : own(only) {}
  Secrets(std::string proved, std::optional<std::string> second = {})
      : own(std::move(proved)), accepted(std::move(second)) {}

  // What the file of the setting `key` held. Null: that setting gave no secret.
  [[nodiscard]] const std::string* of_setting(std::string_view key) const {
    if (key == "secret_file" && !own.empty()) return &own;
    return key == "accepted_secret_file" && accepted ? &*accepted : nullptr;
  }
  [[nodiscard]] bool differs_in(std::string_view key, const Secrets& other) const {
    return key == "secret_file" ? own != other.own
                                : key == "accepted_secret_file" && accepted != other.accepted;
  }

  std::string own;  // may be empty, and then keeps nobody out
  std::optional<std::string> accepted;
  std::string file;  // of `own`, for messages
};

// The secret in a file with this content.
inline std::string secret_in(std::string content) {
  while (content.ends_with('\n') || content.ends_with('\r')) content.pop_back();
  return content;
}

}  // namespace obj
