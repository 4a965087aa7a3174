// SPDX-License-Identifier: Apache-2.0
// tools/secret_file.hh -- the cluster's shared secret, from a file that only its owner reads.
#pragma once

#include <cstddef>
#include <expected>
#include <string>

namespace obj {

// The file's content without the line end. On failure: a sentence with cause and mend. It must not
// be blank or open to everybody, and has from kSecretBytesMin to kSecretBytesMax bytes.
std::expected<std::string, std::string> read_secret_file(const std::string& path);

// objd/secret in $XDG_CONFIG_HOME. Without that variable it is in /etc for root, and in ~/.config
// for other users.
std::string default_secret_path();

// Reads the default file, and first makes it if it is missing. Processes that do so at once get the
// same secret, also on hosts that share the folder. Nobody has chosen this file, so it is refused
// if the group or others can read or replace it. The failure's sentence goes behind the path.
std::expected<std::string, std::string> read_or_make_secret(const std::string& path);

// A shorter secret can be guessed from one recorded handshake.
inline constexpr size_t kSecretBytesMin = 16;
inline constexpr size_t kSecretBytesMax = 4096;

}  // namespace obj
