// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/gate/imports.hh -- redirects the calls that one shared library makes into others.
#pragma once

#include <map>
#include <string_view>

namespace obj::ucx {

// Writes the functions, by the names that they replace, into the global offset table of the loaded
// library whose file name begins with `library`. No other caller of those names is affected.
// Returns false, and changes nothing, unless that library imports each of the names.
// REQUIRES: no thread is in the library.
bool redirect_imports(std::string_view library, const std::map<std::string_view, void*>& functions);

}  // namespace obj::ucx
