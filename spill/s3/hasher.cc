// SPDX-License-Identifier: Apache-2.0
#include "spill/s3/hasher.hh"

#include <openssl/evp.h>

#include <string_view>

#include "base/check.hh"

namespace obj::s3 {

std::string hex_digits(std::span<const unsigned char> bytes) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string text;
  for (const unsigned byte : bytes) {
    text += kDigits[byte >> 4];
    text += kDigits[byte & 15];
  }
  return text;
}

std::string base64(std::span<const unsigned char> bytes) {
  std::vector<unsigned char> text((bytes.size() + 2) / 3 * 4 + 1);
  const int letters = ::EVP_EncodeBlock(text.data(), bytes.data(), static_cast<int>(bytes.size()));
  return {text.begin(), text.begin() + letters};
}

void Hasher::Free::operator()(evp_md_ctx_st* context) const { ::EVP_MD_CTX_free(context); }

bool Hasher::has_md5() {
  const std::unique_ptr<evp_md_ctx_st, Free> context(::EVP_MD_CTX_new());
  return context != nullptr && ::EVP_DigestInit_ex(context.get(), ::EVP_md5(), nullptr) == 1;
}

Hasher::Hasher(Algorithm algorithm) : context_(::EVP_MD_CTX_new()) {
  OBJ_CHECK(context_ != nullptr);
  const EVP_MD* const type = algorithm == Algorithm::kMd5 ? ::EVP_md5() : ::EVP_sha256();
  OBJ_CHECK(::EVP_DigestInit_ex(context_.get(), type, nullptr) == 1);
}

void Hasher::add(std::span<const std::byte> bytes) {
  OBJ_CHECK(::EVP_DigestUpdate(context_.get(), bytes.data(), bytes.size()) == 1);
}

std::vector<unsigned char> Hasher::finish() {
  std::vector<unsigned char> digest(EVP_MAX_MD_SIZE);
  unsigned size_bytes = 0;
  OBJ_CHECK(::EVP_DigestFinal_ex(context_.get(), digest.data(), &size_bytes) == 1);
  digest.resize(size_bytes);
  return digest;
}

}  // namespace obj::s3
