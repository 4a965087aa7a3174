// SPDX-License-Identifier: Apache-2.0
#include "tools/daemon/secret_settings.hh"

#include <unistd.h>

#include <cerrno>
#include <expected>
#include <memory>
#include <utility>

#include "tools/secret_file.hh"

namespace obj {
namespace {

// 0 or an errno.
int why_unreadable(const std::string& path) {
  return ::access(path.c_str(), R_OK) == 0 ? 0 : errno;
}

template <class Secret>
Problem take_secret(std::expected<std::string, std::string> read, Secret& target) {
  if (!read) return read.error();
  target = std::move(*read);
  return {};
}

template <class Secret>
Problem apply_named_secret(const std::string& path, bool listens, Secret& target) {
  // A user's private objd reads the machine's configuration, which names a secret that only the
  // service may read. A node without a port does not need it.
  if (path.empty() || (!listens && why_unreadable(path) == EACCES)) return {};
  return take_secret(read_secret_file(path), target);
}

}  // namespace

Setting secret_file_setting(Secrets& secrets, const std::function<bool()>& listens) {
  const auto is_named = std::make_shared<bool>(true);
  const auto apply = [=, &secrets](const std::string& path) -> Problem {
    secrets.file = path;
    // The output of --print-config names the default file, too.
    if (path == default_secret_path() && why_unreadable(path) == ENOENT) return {};
    if (*is_named || path.empty()) return apply_named_secret(path, listens(), secrets.own);
    return take_secret(read_or_make_secret(path), secrets.own);
  };
  const auto by_default = [=] {
    *is_named = false;
    return listens() ? default_secret_path() : "";
  };
  return {.key = "secret_file",
          .help =
              "file with the cluster's secret; empty: ~/.config/objd/secret, or for root "
              "/etc/objd/secret, which the first start makes",
          .default_value = "",
          .apply = apply,
          .fitted_default = by_default};
}

Setting accepted_secret_file_setting(Secrets& secrets, const std::function<bool()>& listens) {
  return {"accepted_secret_file",
          "file with a second secret that peers may prove, while the secret changes; empty: none",
          "", [=, &secrets](const std::string& path) {
            return apply_named_secret(path, listens(), secrets.accepted);
          }};
}

Problem make_missing_secret(Secrets& secrets) {
  if (!secrets.own.empty()) return {};
  const Problem problem = take_secret(read_or_make_secret(secrets.file), secrets.own);
  return problem ? "the secret_file '" + secrets.file + "' " + *problem : problem;
}

}  // namespace obj
