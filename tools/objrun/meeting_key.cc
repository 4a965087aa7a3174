// SPDX-License-Identifier: Apache-2.0
#include "tools/objrun/meeting_key.hh"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <sys/random.h>

#include <array>
#include <cstdlib>
#include <string_view>

#include "base/parse.hh"
#include "base/shell_word.hh"
#include "tools/secret_file.hh"

namespace objrun {
namespace {

using SecretBytes = std::array<unsigned char, 32>;

std::string hex_of(const SecretBytes& bytes) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string text;
  for (const size_t byte : bytes) {
    text += kDigits[byte >> 4];
    text += kDigits[byte & 15];
  }
  return text;
}

}  // namespace

Outcome<MeetingKey> MeetingKey::of_user() {
  const char* const variable = std::getenv("OBJRUN_SECRET");
  if (variable == nullptr) {
    const std::string file = obj::default_secret_path();
    const auto key = obj::read_or_make_secret(file);
    if (key) return MeetingKey(std::string(obj::trimmed(*key)), file);
    return std::unexpected("--coordinator needs OBJRUN_SECRET or a secret file, and " +
                           obj::shell_word(file) + " " + key.error());
  }
  // A value that was read from a file often ends in a line break.
  std::string key(obj::trimmed(variable));
  if (key.size() < obj::kSecretBytesMin) {
    return std::unexpected(
        "OBJRUN_SECRET must have at least 16 characters; 'openssl rand -hex 32' makes one");
  }
  return MeetingKey(std::move(key), "");
}

std::string MeetingKey::how_to_share() const {
  if (file_.empty()) return "All hosts need the same OBJRUN_SECRET";
  return "All hosts need the same secret: copy the coordinator's secret file to " +
         obj::shell_word(file_) + " here, or set OBJRUN_SECRET on all";
}

Outcome<std::string> MeetingKey::derive(const std::string& text) const {
  SecretBytes bytes{};
  if (::HMAC(::EVP_sha256(), key_.c_str(), static_cast<int>(key_.size()),
             reinterpret_cast<const unsigned char*>(text.data()), text.size(), bytes.data(),
             nullptr) == nullptr) {
    return std::unexpected("OpenSSL cannot compute HMAC-SHA256; check its configuration");
  }
  return hex_of(bytes);
}

Outcome<std::string> random_secret() {
  SecretBytes bytes{};
  if (::getentropy(bytes.data(), bytes.size()) != 0) return system_failure("getentropy");
  return hex_of(bytes);
}

}  // namespace objrun
