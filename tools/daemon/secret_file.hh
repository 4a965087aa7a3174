// SPDX-License-Identifier: Apache-2.0
// tools/daemon/secret_file.hh -- the cluster's shared secret, from a file that only its owner
// reads.
#pragma once

#include <expected>
#include <string>
#include <utility>

#include "tools/daemon/setting.hh"

namespace obj {

// The file's content without the line end. On failure: a sentence with cause and mend. It must not
// be empty or blank, nor readable by everybody, nor longer than kSecretBytesMax.
std::expected<std::string, std::string> read_secret_file(const std::string& path);

inline constexpr size_t kSecretBytesMax = 4096;

// `target`: a member of Secrets. An empty path leaves it as it is.
template <class Secret>
Problem apply_secret_file(const std::string& path, Secret& target) {
  if (path.empty()) return {};
  auto secret = read_secret_file(path);
  if (!secret) return secret.error();
  target = std::move(*secret);
  return {};
}

inline constexpr const char* kAcceptedSecretHelp =
    "file with a second secret that peers may prove, while the secret changes; empty: none";

}  // namespace obj
