// SPDX-License-Identifier: Apache-2.0
#include "tests/fabric/ucx/name_server.hh"

#include <dlfcn.h>
#include <netdb.h>

#include <string>

extern "C" int getaddrinfo(const char* node, const char* service, const addrinfo* hints,
                           addrinfo** found) {
  static const auto real =
      reinterpret_cast<decltype(&getaddrinfo)>(::dlsym(RTLD_NEXT, "getaddrinfo"));
  const bool is_name = node != nullptr && std::string(node).ends_with(".test");
  if (!is_name || (hints->ai_flags & AI_NUMERICHOST) != 0) {
    return real(node, service, hints, found);
  }
  const std::string answer = obj::name_server().ask();
  addrinfo digits = *hints;
  digits.ai_flags |= AI_NUMERICHOST;
  return answer.empty() ? EAI_AGAIN : real(answer.c_str(), service, &digits, found);
}
