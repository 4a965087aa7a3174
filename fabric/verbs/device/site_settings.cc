// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/device/site_settings.hh"

#include <pwd.h>
#include <unistd.h>

#include <array>
#include <cctype>
#include <cstdlib>
#include <fstream>
#include <initializer_list>
#include <vector>

namespace obj::verbs {
namespace {

// NCCL takes the home folder from the user's entry, which a container often lacks.
std::vector<std::string> nccl_files_of_user() {
  const char* const named = std::getenv("NCCL_CONF_FILE");
  if (named != nullptr && *named != '\0') return {named};
  passwd entry{};
  passwd* found = nullptr;
  std::array<char, 16384> strings{};
  ::getpwuid_r(::getuid(), &entry, strings.data(), strings.size(), &found);
  std::vector<std::string> files;
  for (const char* const home : {found != nullptr ? found->pw_dir : nullptr, std::getenv("HOME")}) {
    if (home != nullptr) files.push_back(std::string(home) + "/.nccl.conf");
  }
  return files;
}

std::string site_text(const std::string& name, const std::vector<std::string>& files) {
  if (const char* const text = std::getenv(name.c_str())) return text;
  for (const std::string& path : files) {
    std::ifstream file(path);
    for (std::string line; std::getline(file, line);) {
      if (line.starts_with(name + "=")) return line.substr(name.size() + 1);
    }
  }
  return "";
}

// As for NCCL, a number may be hexadecimal, and a comment may follow it.
std::optional<uint8_t> site_number(std::initializer_list<const char*> names, long most,
                                   const std::vector<std::string>& files) {
  for (const char* const name : names) {
    const std::string text = site_text(name, files);
    char* end = nullptr;
    const long number = std::strtol(text.c_str(), &end, 0);
    const bool is_number = end != text.c_str() && std::isalnum(static_cast<uint8_t>(*end)) == 0;
    if (is_number && number >= 0 && number <= most) return static_cast<uint8_t>(number);
  }
  return std::nullopt;
}

}  // namespace

SiteSettings SiteSettings::read(const std::string& system_file) {
  std::vector<std::string> files = nccl_files_of_user();
  files.push_back(system_file);
  return {.traffic_class = site_number({"NCCL_IB_TC", "UCX_IB_TRAFFIC_CLASS"}, UINT8_MAX, files),
          .service_level = site_number({"NCCL_IB_SL", "UCX_IB_SL"}, 15, files)};
}

}  // namespace obj::verbs
