// SPDX-License-Identifier: Apache-2.0
// store/shared/put_touch.hh -- the touches with which a client orders the objects of a put batch.
#pragma once

#include <cstdint>

namespace obj {

// Set beside kTouchIsRefresh. Of the touches that objd reads together it counts these first,
// because any other touch of such an object came after its put.
inline constexpr uint32_t kTouchIsPut = uint32_t{1} << 30;

}  // namespace obj
