// SPDX-License-Identifier: Apache-2.0
// spill/s3/url.cc -- s3://BUCKET/PREFIX?region=R&endpoint=E, and where requests to it go.
#include "spill/s3/url.hh"

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>
#include <utility>

namespace obj::s3 {

namespace {

constexpr std::string_view kScheme = "s3://";
constexpr std::size_t kBucketLettersMin = 3;
constexpr std::size_t kBucketLettersMax = 63;
constexpr std::size_t kPrefixLettersMax = 512;  // of the 1024 that S3 allows a key
constexpr std::size_t kHostLettersMax = 253;

std::unexpected<Error> broken(const char* rule) {
  return std::unexpected(Error{ErrorCode::kInvalid, 0, rule});
}

// ASCII alone, whatever the locale says.
bool is_lower_or_digit(char letter) {
  return (letter >= 'a' && letter <= 'z') || (letter >= '0' && letter <= '9');
}

bool is_host_letter(char letter) {
  return is_lower_or_digit(letter) || (letter >= 'A' && letter <= 'Z') || letter == '-' ||
         letter == '.' || letter == '_';
}

bool is_prefix_letter(char letter) { return is_host_letter(letter) || letter == '/'; }

bool is_bucket(std::string_view text) {
  return text.size() >= kBucketLettersMin && text.size() <= kBucketLettersMax &&
         is_lower_or_digit(text.front()) && is_lower_or_digit(text.back()) &&
         text.find("..") == std::string_view::npos && std::ranges::all_of(text, [](char c) {
           return is_lower_or_digit(c) || c == '-' || c == '.';
         });
}

bool is_host(std::string_view text) {
  if (text.starts_with('[') && text.ends_with(']')) {
    in6_addr address{};
    const std::string inside(text.substr(1, text.size() - 2));
    return ::inet_pton(AF_INET6, inside.c_str(), &address) == 1;
  }
  return !text.empty() && text.size() <= kHostLettersMax &&
         std::ranges::all_of(text, is_host_letter);
}

bool is_authority(std::string_view text) {
  const auto colon = text.find(':', text.starts_with('[') ? text.find(']') : 0);
  if (!is_host(text.substr(0, colon))) return false;
  if (colon == std::string_view::npos) return true;
  const auto digits = text.substr(colon + 1);
  unsigned port = 0;
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), port);
  return error == std::errc() && end == digits.data() + digits.size() && port >= 1 && port <= 65535;
}

// Slashes at the ends are gone, so that "a", "a/" and "/a" are one place.
std::string_view without_outer_slashes(std::string_view text) {
  while (text.starts_with('/')) text.remove_prefix(1);
  while (text.ends_with('/')) text.remove_suffix(1);
  return text;
}

struct Parameters {
  std::optional<std::string_view> region;
  std::optional<std::string_view> endpoint;
  std::optional<std::string_view> addressing;
  std::optional<std::string_view> profile;
};

Result<Parameters> parse_parameters(std::string_view text) {
  Parameters found;
  while (!text.empty()) {
    const auto pair = text.substr(0, text.find('&'));
    text.remove_prefix(std::min(text.size(), pair.size() + 1));
    const auto equals = pair.find('=');
    if (equals == std::string_view::npos) return broken("s3 URL: a parameter is NAME=VALUE");
    const auto name = pair.substr(0, equals);
    auto* place = name == "region"       ? &found.region
                  : name == "endpoint"   ? &found.endpoint
                  : name == "addressing" ? &found.addressing
                  : name == "profile"    ? &found.profile
                                         : nullptr;
    if (place == nullptr)
      return broken("s3 URL: the parameters are region, endpoint, addressing and profile");
    if (place->has_value()) return broken("s3 URL: a parameter is given twice");
    *place = pair.substr(equals + 1);
  }
  return found;
}

// AWS has a domain for each partition, and the name of a region tells its partition.
std::string_view domain_of(std::string_view region) {
  constexpr auto kDomains = std::to_array<std::pair<std::string_view, std::string_view>>({
      {"cn-", "amazonaws.com.cn"},
      {"eusc-", "amazonaws.eu"},
      {"us-iso-", "c2s.ic.gov"},
      {"us-isob-", "sc2s.sgov.gov"},
      {"us-isof-", "csp.hci.ic.gov"},
      {"eu-isoe-", "cloud.adc-e.uk"},
  });
  for (const auto& [start, domain] : kDomains) {
    if (region.starts_with(start)) return domain;
  }
  return "amazonaws.com";
}

bool is_path_style(const Store& store) {
  if (store.addressing == Store::Addressing::kDefault) {
    return !store.endpoint.empty() || store.bucket.contains('.');
  }
  return store.addressing == Store::Addressing::kPath;
}

}  // namespace

bool is_region(std::string_view text) {
  return !text.empty() && text.size() <= kBucketLettersMax &&
         std::ranges::all_of(text, [](char c) { return is_lower_or_digit(c) || c == '-'; });
}

Result<Store> with_endpoint(Store store, std::string_view endpoint) {
  constexpr std::string_view kHttp = "http://";
  constexpr std::string_view kHttps = "https://";
  if (endpoint.contains('@')) {
    return broken(
        "s3 URL: endpoint has a user or password; remove it, and put the keys into "
        "s3_credentials_file, or into AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
  }
  store.tls = endpoint.starts_with(kHttps);
  if (!store.tls && !endpoint.starts_with(kHttp))
    return broken("s3 URL: endpoint begins with https:// or http://");
  endpoint.remove_prefix(store.tls ? kHttps.size() : kHttp.size());
  store.endpoint = endpoint.substr(0, endpoint.find('/'));
  const auto path = without_outer_slashes(endpoint.substr(store.endpoint.size()));
  if (!is_authority(store.endpoint) || !std::ranges::all_of(path, is_prefix_letter))
    return broken("s3 URL: endpoint is a host or [IPv6 address], perhaps with :PORT and /PATH");
  if (store.endpoint.starts_with('[') && !is_path_style(store))
    return broken("s3 URL: addressing=virtual needs a host name; use addressing=path");
  store.endpoint_path = path.empty() ? "" : '/' + std::string(path);
  return store;
}

Result<Store> parse_store(std::string_view url) {
  if (!url.starts_with(kScheme)) return broken("s3 URL: it begins with s3://");
  url.remove_prefix(kScheme.size());
  const auto question = url.find('?');
  const auto location = url.substr(0, question);
  const auto slash = location.find('/');

  Store store;
  store.bucket = location.substr(0, slash);
  if (!is_bucket(store.bucket))
    return broken("s3 URL: a bucket has 3 to 63 lower-case letters, digits, dots and hyphens");
  if (slash != std::string_view::npos) store.prefix = without_outer_slashes(location.substr(slash));
  if (store.prefix.size() > kPrefixLettersMax ||
      !std::ranges::all_of(store.prefix, is_prefix_letter))
    return broken("s3 URL: a prefix has at most 512 letters, digits, dots, hyphens, _ and /");

  const auto text = question == std::string_view::npos ? "" : url.substr(question + 1);
  OBJ_TRY(const Parameters parameters, parse_parameters(text));
  store.region = parameters.region.value_or(store.region);
  if (!is_region(store.region)) return broken("s3 URL: a region is like us-east-1");
  store.is_region_fixed = parameters.region.has_value();
  store.profile = parameters.profile.value_or("");
  if (parameters.profile && store.profile.empty()) return broken("s3 URL: profile needs a name");
  if (parameters.addressing) {
    const bool is_path = *parameters.addressing == "path";
    if (!is_path && *parameters.addressing != "virtual")
      return broken("s3 URL: addressing is path or virtual");
    store.addressing = is_path ? Store::Addressing::kPath : Store::Addressing::kVirtual;
  }
  if (parameters.endpoint) return with_endpoint(std::move(store), *parameters.endpoint);
  return store;
}

std::string authority_of(const Store& store) {
  if (!store.endpoint.empty()) return store.endpoint;
  return "s3." + store.region + '.' + std::string(domain_of(store.region));
}

std::string host_of(const Store& store) {
  return is_path_style(store) ? authority_of(store) : store.bucket + '.' + authority_of(store);
}

std::string path_of(const Store& store, std::string_view key) {
  std::string path = store.endpoint_path + (is_path_style(store) ? '/' + store.bucket : "");
  if (key.empty()) return path.empty() ? "/" : path;
  if (!store.prefix.empty()) path += '/' + store.prefix;
  return path + '/' + std::string(key);
}

}  // namespace obj::s3
