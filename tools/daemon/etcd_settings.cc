// SPDX-License-Identifier: Apache-2.0
#include "tools/daemon/etcd_settings.hh"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/host_port.hh"
#include "base/parse.hh"

namespace obj {
namespace {

bool has_blank_or_control(std::string_view text) {
  return std::ranges::any_of(text, [](char each) { return static_cast<uint8_t>(each) <= ' '; });
}

bool is_etcd_url(const std::string& url) {
  if (!url.starts_with("http://") && !url.starts_with("https://")) return false;
  const std::string address = url.substr(url.find("//") + 2);
  const std::string host = host_part(address);
  const std::string digits = port_part(address);
  if (host.empty() || digits.empty() || has_blank_or_control(address)) return false;
  uint32_t port = 0;
  return address.find_first_of("/;@?#") == std::string::npos &&
         digits.find_first_not_of("0123456789") == std::string::npos &&
         (host.starts_with('[') ? host.ends_with(']') : !host.contains(':')) &&
         !apply_number(digits, 1, UINT16_MAX, port);
}

Problem apply_etcd_urls(const std::string& text, EtcdOptions& etcd) {
  std::vector<std::string> urls;
  for (const std::string& typed : split_list(text)) {
    std::string url = lower_case(typed);
    if (url.ends_with('/')) url.pop_back();
    if (!is_etcd_url(url)) {
      return "must be the client URLs of etcd's members, separated by commas, such as "
             "https://10.0.0.1:2379,https://10.0.0.2:2379";
    }
    if (std::ranges::find(urls, url) != urls.end()) return "names " + url + " twice";
    if (!urls.empty() && url.starts_with("https") != urls.front().starts_with("https")) {
      return "mixes http and https; use the same for all members";
    }
    urls.push_back(std::move(url));
  }
  etcd.urls = std::move(urls);
  return {};
}

Problem apply_etcd_prefix(const std::string& typed, EtcdOptions& etcd) {
  constexpr size_t kPrefixBytesMax = 200;
  const std::string text(trimmed(typed));
  if (text.find_first_not_of('/') == std::string::npos || text.size() > kPrefixBytesMax ||
      has_blank_or_control(text)) {
    return "must be a name of at most 200 bytes without blanks, such as /objd/";
  }
  etcd.prefix = text.ends_with('/') ? text : text + '/';
  return {};
}

// REQUIRES: `etcd` has been applied.
Problem apply_tls_file(const std::string& path, const EtcdOptions& etcd, std::string& target) {
  if (!path.empty() && etcd.is_wanted() && !etcd.urls.front().starts_with("https")) {
    return "has no effect with http; give `etcd` URLs that begin with https://";
  }
  target = path;
  return {};
}

}  // namespace

std::vector<Setting> etcd_settings_of(EtcdOptions& etcd) {
  return {
      {"etcd", "URLs of etcd's members, with commas; etcd elects the leader of several directories",
       "", [&](const std::string& value) { return apply_etcd_urls(value, etcd); }},
      {"etcd_prefix", "beginning of this cluster's keys in etcd", EtcdOptions().prefix,
       [&](const std::string& value) { return apply_etcd_prefix(value, etcd); }},
      {"etcd_ca_file", "PEM certificates that etcd's must be signed by; empty: the system's", "",
       [&](const std::string& value) { return apply_tls_file(value, etcd, etcd.ca_file); }},
      {"etcd_cert_file", "PEM client certificate for etcd; empty: none", "",
       [&](const std::string& value) { return apply_tls_file(value, etcd, etcd.cert_file); }},
      {"etcd_key_file", "PEM private key of that certificate; empty: it is in etcd_cert_file", "",
       [&](const std::string& value) -> Problem {
         if (!value.empty() && etcd.cert_file.empty()) return "needs etcd_cert_file";
         return apply_tls_file(value, etcd, etcd.key_file);
       }},
  };
}

}  // namespace obj
