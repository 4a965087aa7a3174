// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/proof.hh -- that one knows the cluster's secret, without saying it.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>

#include "fabric/ucx/handshake_wire.hh"

namespace obj::ucx {

// HMAC-SHA256 under `secret`, which may be empty, of `role` and of all that both sides have said.
// Nobody in between can therefore lower a version or clear a feature.
Proof make_proof(const std::string& secret, std::string_view role, std::span<const std::byte> hello,
                 std::span<const std::byte> listener);

// In constant time.
bool same_proof(const Proof& left, const Proof& right);

// From getrandom(2).
Nonce random_nonce();

}  // namespace obj::ucx
