// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/pages/exposition.hh"

#include <fmt/format.h>

#include <string_view>

namespace objctl {
namespace {

std::string escaped(std::string_view value) {
  std::string text;
  for (const char byte : value) {
    if (byte == '\n') {
      text += "\\n";
      continue;
    }
    if (byte == '\\' || byte == '"') text += '\\';
    text += byte;
  }
  return text;
}

std::string braced(const Exposition::Labels& labels) {
  if (labels.empty()) return "";
  std::string text;
  for (const auto& [name, value] : labels) {
    text += fmt::format("{}{}=\"{}\"", text.empty() ? "{" : ",", name, escaped(value));
  }
  return text + "}";
}

}  // namespace

void Exposition::begin(const char* name, const char* help) {
  name_ = name;
  help_ = help;
  has_header_ = false;
}

void Exposition::sample(const Labels& labels, const Json& value) {
  if (!value.is_number() && !value.is_boolean()) return;
  if (!std::exchange(has_header_, true)) {
    const bool is_counter = std::string_view(name_).ends_with("_total");
    text_ += fmt::format("# HELP {0} {1}\n# TYPE {0} {2}\n", name_, help_,
                         is_counter ? "counter" : "gauge");
  }
  const std::string number = value.is_boolean() ? (value.get<bool>() ? "1" : "0") : value.dump();
  text_ += fmt::format("{}{} {}\n", name_, braced(labels), number);
}

}  // namespace objctl
