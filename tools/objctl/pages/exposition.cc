// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/pages/exposition.hh"

#include <fmt/format.h>

#include <algorithm>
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
  type_ = std::string_view(name).ends_with("_total") ? "counter" : "gauge";
  has_header_ = false;
}

void Exposition::begin_histogram(const char* name, const char* help) {
  begin(name, help);
  type_ = "histogram";
}

void Exposition::histogram(const Labels& labels, const Json& bounds, const Json& buckets,
                           const Json& count, const Json& sum) {
  const auto are_numbers = [](const Json& list) {
    return list.is_array() &&
           std::all_of(list.begin(), list.end(), [](const Json& one) { return one.is_number(); });
  };
  if (!are_numbers(bounds) || !are_numbers(buckets) || bounds.size() != buckets.size()) return;
  if (!count.is_number() || !sum.is_number()) return;
  Labels with_bound = labels;
  std::string& bound = with_bound.emplace_back("le", "").second;
  for (size_t i = 0; i < bounds.size(); i++) {
    bound = fmt::format("{}", bounds[i].get<double>());
    write("_bucket", with_bound, buckets[i]);
  }
  bound = "+Inf";
  write("_bucket", with_bound, count);
  write("_sum", labels, sum);
  write("_count", labels, count);
}

void Exposition::sample(const Labels& labels, const Json& value) {
  if (value.is_number() || value.is_boolean()) write("", labels, value);
}

void Exposition::write(const char* suffix, const Labels& labels, const Json& value) {
  if (!std::exchange(has_header_, true)) {
    text_ += fmt::format("# HELP {0} {1}\n# TYPE {0} {2}\n", name_, help_, type_);
  }
  const std::string number = value.is_boolean() ? (value.get<bool>() ? "1" : "0") : value.dump();
  text_ += fmt::format("{}{}{} {}\n", name_, suffix, braced(labels), number);
}

}  // namespace objctl
