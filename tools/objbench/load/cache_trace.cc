// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/load/cache_trace.hh"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <charconv>
#include <cstdio>
#include <iterator>
#include <list>
#include <nlohmann/json.hpp>
#include <random>
#include <ranges>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

namespace objbench {
namespace {

constexpr std::string_view kTraceBlanks = " \t";

std::unexpected<std::string> not_a_block(std::string_view word) {
  constexpr size_t kShownMax = 40;
  std::string shown(word.substr(0, kShownMax));
  std::ranges::replace_if(shown, [](char each) { return each < ' ' || each > '~'; }, '?');
  return std::unexpected(fmt::format(
      "'{}' is not a block number: write whole numbers from 0 to 2^64 - 1 in digits, and begin a "
      "title or header with # and a space",
      shown));
}

Outcome<CacheRequest> parse_json_request(std::string_view line) {
  const auto value = nlohmann::json::parse(line, nullptr, false);
  if (value.is_discarded()) {
    return std::unexpected("this is not a whole JSON value: write each request on one line");
  }
  const auto member = value.find("hash_ids");
  const nlohmann::json& blocks = member != value.end() ? *member : value;
  if (!blocks.is_array()) return std::unexpected("the object needs an array named hash_ids");
  CacheRequest request;
  for (const nlohmann::json& block : blocks) {
    if (block.is_structured()) {
      return std::unexpected("the array is nested: write each request on a line of its own");
    }
    if (!block.is_number_unsigned()) return not_a_block(block.dump());
    request.push_back(block.get<uint64_t>());
  }
  return request;
}

Outcome<CacheRequest> parse_plain_request(std::string_view line) {
  constexpr std::string_view kSeparators = " \t,;";
  CacheRequest request;
  size_t start = line.find_first_not_of(kSeparators);
  while (start != std::string_view::npos) {
    const size_t end = line.find_first_of(kSeparators, start);
    std::string_view word = line.substr(start, end - start);
    start = line.find_first_not_of(kSeparators, end);
    if (word == "#") break;  // only alone, since a spreadsheet writes errors such as #N/A
    if (word.size() > 1 && word.front() == '"' && word.back() == '"') {
      word = word.substr(1, word.size() - 2);
    }
    if (word.empty()) continue;
    uint64_t block = 0;
    const auto [stop, error] = std::from_chars(word.begin(), word.end(), block);
    if (error != std::errc() || stop != word.end()) return not_a_block(word);
    request.push_back(block);
  }
  return request;
}

Outcome<CacheRequest> parse_request_line(std::string_view line) {
  line.remove_prefix(std::min(line.find_first_not_of(kTraceBlanks), line.size()));
  if (line.starts_with('{') || line.starts_with('[')) return parse_json_request(line);
  return parse_plain_request(line);
}

// Removes the first line from `text`, and returns it without its end.
Outcome<std::string> take_trace_line(std::streambuf& text) {
  constexpr size_t kLineBytesMax = size_t{16} << 20;
  std::string line;
  for (int next = text.sbumpc(); next != EOF && next != '\n'; next = text.sbumpc()) {
    if (next == '\r') {
      if (text.sgetc() == '\n') text.sbumpc();
      break;
    }
    if (next == 0) {
      return std::unexpected("it is UTF-16, compressed or binary: convert it to plain UTF-8 text");
    }
    if (line.size() == kLineBytesMax) {
      return std::unexpected("it is longer than 16 MiB: write each request on a line of its own");
    }
    line += static_cast<char>(next);
  }
  return line;
}

// Below `count`. Each power of two is as likely as any other, so small numbers come up most.
size_t mostly_small(std::mt19937_64& random, size_t count) {
  const uint64_t bits = random() % (static_cast<uint64_t>(std::bit_width(count)) + 1);
  return random() % std::min<uint64_t>(uint64_t{2} << bits, count);
}

}  // namespace

Outcome<CacheTrace> parse_cache_trace(std::streambuf& text, size_t requests_max) {
  constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";
  CacheTrace trace;
  for (size_t number = 1; trace.size() < requests_max && text.sgetc() != EOF; number++) {
    auto line = take_trace_line(text);
    if (!line) return std::unexpected(fmt::format("line {}: {}", number, line.error()));
    if (number == 1 && line->starts_with(kByteOrderMark)) line->erase(0, kByteOrderMark.size());
    auto request = parse_request_line(*line);
    if (!request) return std::unexpected(fmt::format("line {}: {}", number, request.error()));
    if (!request->empty()) trace.push_back(std::move(*request));
  }
  if (trace.empty()) return std::unexpected("it has no request: write block numbers on each line");
  return trace;
}

CacheTrace chat_trace(uint32_t requests, uint64_t seed) {
  constexpr uint64_t kSystemPrompts = 8;
  constexpr uint64_t kSystemBlocks = 2;
  constexpr uint64_t kTurnBlocksMax = 12;
  constexpr uint64_t kTurnsAConversation = 3;  // on average
  constexpr size_t kContextBlocks = 96;
  std::mt19937_64 random(seed);
  uint64_t next_block = kSystemPrompts * kSystemBlocks;
  std::vector<size_t> open;  // the last request of each conversation, the latest last
  CacheTrace trace;
  while (trace.size() < requests) {
    CacheRequest request;
    if (open.empty() || random() % kTurnsAConversation == 0) {
      const uint64_t first = mostly_small(random, kSystemPrompts) * kSystemBlocks;
      for (uint64_t i = 0; i < kSystemBlocks; i++) request.push_back(first + i);
    } else {
      const auto resumed =
          open.end() - 1 - static_cast<ptrdiff_t>(mostly_small(random, open.size()));
      request = trace[*resumed];
      open.erase(resumed);
    }
    std::generate_n(std::back_inserter(request), 1 + random() % kTurnBlocksMax,
                    [&] { return next_block++; });
    if (request.size() + kTurnBlocksMax <= kContextBlocks) open.push_back(trace.size());
    trace.push_back(std::move(request));
  }
  return trace;
}

uint64_t ideal_hits(std::span<const CacheRequest> trace, uint64_t capacity) {
  std::list<uint64_t> order;  // the coldest first
  std::unordered_map<uint64_t, std::list<uint64_t>::iterator> places;
  uint64_t hits = 0;
  for (const CacheRequest& request : trace) {
    const auto is_held = [&](uint64_t block) { return places.contains(block); };
    hits += static_cast<uint64_t>(std::ranges::find_if_not(request, is_held) - request.begin());
    for (const uint64_t block : std::views::reverse(request)) {
      const auto [place, is_new] = places.try_emplace(block);
      if (!is_new) order.erase(place->second);
      place->second = order.insert(order.end(), block);
    }
    for (; order.size() > capacity; order.pop_front()) places.erase(order.front());
  }
  return hits;
}

Outcome<uint64_t> replay_cache_trace(std::span<const CacheRequest> trace, uint32_t writers,
                                     BlockCache& cache) {
  uint64_t hits = 0;
  uint32_t node = 0;
  for (const CacheRequest& request : trace) {
    OBJ_TRY(const std::vector<bool> found, cache.look_up(node, request));
    const auto leading = static_cast<size_t>(std::ranges::find(found, false) - found.begin());
    OBJ_TRY(const size_t read, cache.read(node, std::span(request).first(leading)));
    hits += read;
    CacheRequest missing;
    for (size_t i = read; i < request.size(); i++) {
      if (i < leading || !found[i]) missing.push_back(request[i]);
    }
    OBJ_DO(cache.put(node, missing));
    node = (node + 1) % writers;
  }
  return hits;
}

}  // namespace objbench
