// SPDX-License-Identifier: Apache-2.0
#include "fabric/subnet.hh"

#include <arpa/inet.h>
#include <netinet/in.h>

#include <algorithm>
#include <cstring>

#include "base/parse.hh"

namespace obj {
namespace {

Subnet::Words words_of(const sockaddr& address) {
  Subnet::Words words{};
  if (address.sa_family == AF_INET) {
    words[0] = reinterpret_cast<const sockaddr_in&>(address).sin_addr.s_addr;
  } else {
    std::memcpy(words.data(), &reinterpret_cast<const sockaddr_in6&>(address).sin6_addr,
                sizeof words);
  }
  for (uint32_t& word : words) word = ntohl(word);
  return words;
}

Subnet::Words masked(Subnet::Words words, const Subnet::Words& mask) {
  for (size_t i = 0; i < words.size(); i++) words[i] &= mask[i];
  return words;
}

}  // namespace

Subnet Subnet::of(const sockaddr& address, const sockaddr& netmask) {
  return {address.sa_family, masked(words_of(address), words_of(netmask)), words_of(netmask)};
}

bool Subnet::contains(const sockaddr& address) const {
  return address.sa_family == family && masked(words_of(address), mask) == prefix;
}

std::optional<Subnet> parse_subnet(std::string text) {
  constexpr uint64_t kWordBits = 32;
  std::erase_if(text, [](char each) { return each == '[' || each == ']'; });
  const size_t slash = text.find('/');
  Subnet subnet;
  if (text.contains(':')) subnet.family = AF_INET6;
  if (::inet_pton(subnet.family, text.substr(0, slash).c_str(), subnet.prefix.data()) != 1) {
    return std::nullopt;
  }
  const uint64_t bits_max = subnet.family == AF_INET ? kWordBits : 4 * kWordBits;
  uint64_t bits = bits_max;
  if (slash != std::string::npos) bits = parse_count(text.substr(slash + 1)).value_or(UINT64_MAX);
  if (bits > bits_max) return std::nullopt;
  for (size_t i = 0; i < subnet.mask.size(); i++) {
    const uint64_t in_word = std::min(bits, kWordBits);
    bits -= in_word;
    subnet.mask[i] = static_cast<uint32_t>(UINT64_MAX << (kWordBits - in_word));
    subnet.prefix[i] = ntohl(subnet.prefix[i]) & subnet.mask[i];
  }
  return subnet;
}

}  // namespace obj
