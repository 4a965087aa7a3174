// SPDX-License-Identifier: Apache-2.0
#include "node/etcd/gateway.hh"

#include <openssl/evp.h>

#include <cstddef>

#include "base/parse.hh"

namespace obj::etcd {

std::string encoded(std::string_view bytes) {
  std::string text((bytes.size() + 2) / 3 * 4, '\0');
  ::EVP_EncodeBlock(reinterpret_cast<unsigned char*>(text.data()),
                    reinterpret_cast<const unsigned char*>(bytes.data()),
                    static_cast<int>(bytes.size()));
  return text;
}

const Json& part_at(const Json& answer, const std::string& pointer) {
  static const Json kMissing;
  const Json::json_pointer place(pointer);
  return answer.contains(place) ? answer.at(place) : kMissing;
}

std::string bytes_at(const Json& answer, const std::string& pointer) {
  const auto* const text = part_at(answer, pointer).get_ptr<const std::string*>();
  if (text == nullptr) return {};
  std::string bytes(text->size(), '\0');
  const int size = ::EVP_DecodeBlock(reinterpret_cast<unsigned char*>(bytes.data()),
                                     reinterpret_cast<const unsigned char*>(text->data()),
                                     static_cast<int>(text->size()));
  // OpenSSL decodes the padding as zeros.
  const int padding = text->ends_with("==") ? 2 : text->ends_with('=') ? 1 : 0;
  bytes.resize(size > padding ? static_cast<size_t>(size - padding) : 0);
  return bytes;
}

uint64_t number_at(const Json& answer, const std::string& pointer) {
  const auto* const text = part_at(answer, pointer).get_ptr<const std::string*>();
  return text == nullptr ? 0 : parse_count(*text).value_or(0);
}

}  // namespace obj::etcd
