// SPDX-License-Identifier: Apache-2.0
// tools/objctl/pages/exposition.hh -- metrics in the text format that Prometheus reads. Pure.
//
// See https://prometheus.io/docs/instrumenting/exposition_formats/.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "tools/objctl/io/json_fields.hh"

namespace objctl {

class Exposition {
 public:
  using Labels = std::vector<std::pair<const char*, std::string>>;

  // The samples that follow are of this metric: a counter if its name ends in _total, else a gauge.
  // One without samples is left out.
  // REQUIRES: `name` and `help` outlive this; `help` has neither backslashes nor line ends.
  void begin(const char* name, const char* help);
  // Flags are 0 and 1. What is neither number nor flag is left out.
  // REQUIRES: the metric has no other sample with these labels.
  void sample(const Labels& labels, const Json& value);

  // The histogram() calls that follow are of this metric. REQUIRES: as begin().
  void begin_histogram(const char* name, const char* help);
  // `buckets` has a cumulative count for each of `bounds`. If the two do not match, or a value is
  // no number, the whole histogram is left out.
  void histogram(const Labels& labels, const Json& bounds, const Json& buckets, const Json& count,
                 const Json& sum);

  const std::string& text() const { return text_; }

 private:
  void write(const char* suffix, const Labels& labels, const Json& value);

  const char* type_ = nullptr;
  const char* name_ = nullptr;
  const char* help_ = nullptr;
  bool has_header_ = false;
  std::string text_;
};

}  // namespace objctl
