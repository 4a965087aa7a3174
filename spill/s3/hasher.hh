// SPDX-License-Identifier: Apache-2.0
// spill/s3/hasher.hh -- a hash of a body that lies in several pieces.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

struct evp_md_ctx_st;

namespace obj::s3 {

// Two lower-case digits a byte.
std::string hex_digits(std::span<const unsigned char> bytes);
std::string base64(std::span<const unsigned char> bytes);

class Hasher {
 public:
  enum class Algorithm : uint8_t { kSha256, kMd5 };

  // False where OpenSSL runs in FIPS mode.
  static bool has_md5();

  // REQUIRES: has_md5() for kMd5.
  explicit Hasher(Algorithm algorithm);
  void add(std::span<const std::byte> bytes);
  // The hash of all that was added. REQUIRES: called once, nothing is added later.
  std::vector<unsigned char> finish();

 private:
  struct Free {
    void operator()(evp_md_ctx_st* context) const;
  };
  std::unique_ptr<evp_md_ctx_st, Free> context_;
};

}  // namespace obj::s3
