// SPDX-License-Identifier: Apache-2.0
// tools/daemon/secret_file.hh -- the settings that name files with the cluster's secret.
#pragma once

#include <string>
#include <utility>

#include "tools/daemon/setting.hh"
#include "tools/secret_file.hh"

namespace obj {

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
