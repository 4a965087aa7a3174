// SPDX-License-Identifier: Apache-2.0
// directory/etcd/etcd_options.hh -- how a directory reaches etcd.
#pragma once

#include <string>
#include <vector>

namespace obj {

struct EtcdOptions {
  std::vector<std::string> urls{};  // SCHEME://HOST:PORT of each member; empty: there is no etcd
  std::string prefix = "/objd/";    // of all keys; it ends in a slash
  std::string ca_file{};            // empty: the system's certificates
  std::string cert_file{};          // empty: the directory shows no certificate
  std::string key_file{};

  bool is_wanted() const { return !urls.empty(); }
};

}  // namespace obj
