// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/load/spill_output.hh"

#include <fmt/format.h>

#include "base/size_text.hh"

namespace objbench {
namespace {

using Json = nlohmann::ordered_json;

Json pass_json(const char* name, const SpillPass& pass) {
  return {{"pass", name},
          {"objects", pass.objects},
          {"seconds", pass.seconds},
          {"bytes_per_second", pass.bytes_per_second()},
          {"objects_per_second", pass.objects_per_second()},
          {"cpu_seconds_per_gib", pass.cpu_seconds_per_gib()}};
}

Json json_of_reads(const char* name, const SpillPass& pass) {
  Json json = pass_json(name, pass.restored());
  json["found_in_memory"] = pass.objects - pass.restored_objects;
  json["p50_ns"] = pass.latencies.percentile_ns(0.5);
  json["p99_ns"] = pass.latencies.percentile_ns(0.99);
  json["max_ns"] = pass.latencies.max_ns();
  return json;
}

// Gets in flight, and their latencies. A write has neither: objd chooses how much it writes at
// once, and a put is over before its bytes are on the disk.
std::string gets_text(const Json& report, const Json& pass) {
  if (!pass.contains("p50_ns")) return fmt::format("{:>9} {:>8} {:>8} {:>8}", "-", "-", "-", "-");
  const auto milliseconds = [&](const char* field) { return pass[field].get<double>() / 1e6; };
  return fmt::format("{:>9} {:>8.3f} {:>8.3f} {:>8.3f}", report["in_flight"].get<uint32_t>(),
                     milliseconds("p50_ns"), milliseconds("p99_ns"), milliseconds("max_ns"));
}

std::string fio_comparison_text(const Json& pass) {
  if (!pass.contains("comparison")) return "";
  const Json& test = pass["comparison"];
  const double theirs = test["bytes_per_second"].get<double>();
  return fmt::format("   {:>8.3g} {:>6.2f}  {} x {}", theirs / 1e9,
                     pass["bytes_per_second"].get<double>() / theirs,
                     test["in_flight"].get<uint32_t>(),
                     obj::size_text(test["size_bytes"].get<uint64_t>()));
}

}  // namespace

Json json_of(const SpillSpec& spec, const SpillTally& tally) {
  return {{"size_bytes", spec.size_bytes},
          {"total_bytes", spec.total_bytes},
          {"memory_bytes", spec.memory_bytes},
          {"in_flight", spec.in_flight},
          {"copies", spec.copies},
          {"compression", spec.compression},
          {"pages", tally.pages},
          {"driver", tally.driver},
          {"passes",
           {pass_json("write", tally.write), json_of_reads("read", tally.read),
            json_of_reads("random", tally.random)}}};
}

std::string spill_table_head(bool has_comparison) {
  return fmt::format("{:>9} {:<6} {:>8} {:>10} {:>9} {:>9} {:>8} {:>8} {:>8}{}\n", "size", "pass",
                     "GB/s", "objects/s", "CPU s/GiB", "in flight", "p50 ms", "p99 ms", "max ms",
                     has_comparison ? "   fio GB/s  ratio  fio's blocks" : "");
}

std::string spill_text_of(const Json& report) {
  const std::string size = obj::size_text(report["size_bytes"].get<uint64_t>());
  std::string text;
  for (const Json& pass : report["passes"]) {
    text += fmt::format(
        "{:>9} {:<6} {:>8.3g} {:>10.0f} {:>9.3f} {}{}\n", size, pass["pass"].get<std::string>(),
        pass["bytes_per_second"].get<double>() / 1e9, pass["objects_per_second"].get<double>(),
        pass["cpu_seconds_per_gib"].get<double>(), gets_text(report, pass),
        fio_comparison_text(pass));
  }
  return text;
}

}  // namespace objbench
