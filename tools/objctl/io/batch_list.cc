// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/io/batch_list.hh"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <climits>
#include <span>
#include <string_view>
#include <utility>

#include "base/parse.hh"
#include "tools/objctl/io/input.hh"

namespace objctl {
namespace {

constexpr uint64_t kListBytesMax = uint64_t{256} << 20;
constexpr size_t kExcerptBytes = 80;
// Some programs write the first when they convert a text that has CR LF already.
constexpr std::array<std::string_view, 4> kListLineEnds{"\r\r\n", "\r\n", "\n", "\r"};
// NEL, LS and PS. They are also bytes of file names, so they count only where no other does.
constexpr std::array<std::string_view, 3> kUnicodeListLineEnds{"\u0085", "\u2028", "\u2029"};

// Removes the text up to `separator` from `rest`, and returns it without the blanks around it.
std::string_view take_until(std::string_view& rest, char separator) {
  const std::string_view taken = rest.substr(0, rest.find(separator));
  rest.remove_prefix(std::min(taken.size() + 1, rest.size()));
  return obj::trimmed(taken);
}

// Removes the first line and its end from `rest`.
std::string_view take_line(std::string_view& rest, std::span<const std::string_view> ends) {
  for (size_t at = 0; at < rest.size(); at++) {
    if (rest[at] >= ' ' && rest[at] <= '~') continue;
    for (const std::string_view end : ends) {
      if (!rest.substr(at).starts_with(end)) continue;
      const std::string_view line = rest.substr(0, at);
      rest.remove_prefix(at + end.size());
      return line;
    }
  }
  return std::exchange(rest, {});
}

// Where a '#' stands alone after `separator`; npos if none does.
size_t lone_hash(std::string_view text, char separator) {
  for (size_t at = text.find('#', 1); at != text.npos; at = text.find('#', at + 1)) {
    const size_t next = text.find_first_not_of('#', at);
    const bool ends_word = next == text.npos || text[next] == ' ' || text[next] == '\t';
    if (text[at - 1] == separator && ends_word) return at;
    if (next == text.npos) break;
    at = next;
  }
  return text.npos;
}

// Between tabs, blanks and '#' are part of a field.
std::string_view without_comment(std::string_view text) {
  if (text.starts_with('#')) return {};
  text = obj::trimmed(text.substr(0, lone_hash(text, '\t')));
  return text.contains('\t') ? text : obj::trimmed(text.substr(0, lone_hash(text, ' ')));
}

bool may_be_comment(std::string_view field) {
  return (field.starts_with('#') || lone_hash(field, ' ') != field.npos) &&
         ::access(std::string(field).c_str(), F_OK) != 0;
}

std::string excerpt(std::string_view field) {
  return "`" + std::string(field.substr(0, kExcerptBytes)) +
         (field.size() > kExcerptBytes ? "...`" : "`");
}

const char* brief_cause(int status) {
  switch (status) {
    case OBJ_ENOTFOUND: return "no node has it";
    case OBJ_ETIMEOUT: return "the time ran out: raise --timeout";
    case OBJ_EEXISTS: return "the id is taken: delete that object first, or choose another id";
    case OBJ_ENOMEM: return "no memory became free in time: `objctl status` shows who holds it";
    case OBJ_ETOOLARGE:
      return "it is larger than the arena (object_store_memory) or than its scope's quota";
    default: return obj_status_name(status);
  }
}

}  // namespace

Outcome<BatchList> BatchList::read(const std::string& path) {
  OBJ_TRY(Input input, Input::open(path));
  OBJ_TRY(std::vector<std::byte> bytes, input.read_all(kListBytesMax));
  if (std::ranges::find(bytes, std::byte{0}) != bytes.end()) {
    return std::unexpected(Failure{OBJ_EINVAL, input.label(),
                                   "a list is UTF-8 text with an entry on each line, but this "
                                   "has zero bytes"});
  }
  return BatchList(input.label(), std::move(bytes));
}

Outcome<void> BatchList::for_each(
    const std::function<Outcome<void>(const ListLine&)>& visit) const {
  std::string_view rest(reinterpret_cast<const char*>(bytes_.data()), bytes_.size());
  std::span<const std::string_view> ends = kListLineEnds;
  if (rest.find_first_of("\r\n") > rest.find_last_not_of("\r\n")) ends = kUnicodeListLineEnds;
  for (size_t number = 1; !rest.empty(); number++) {
    const std::string_view text = without_comment(obj::trimmed(take_line(rest, ends)));
    if (text.empty()) continue;
    OBJ_TRY(const ListLine line, parse(text, number));
    OBJ_DO(visit(line));
  }
  return {};
}

Outcome<ListLine> BatchList::parse(std::string_view text, size_t number) const {
  const char separator = text.contains('\t') ? '\t' : ' ';
  const std::string_view id = take_until(text, separator);
  if (id.size() >= PATH_MAX) return malformed(number, excerpt(id) + " is too long for an id");
  const auto object = object_name_from(id);
  if (!object) {
    return malformed(number,
                     excerpt(id) + " is neither 32 hex digits nor name:NAME nor an intact ticket");
  }
  ListLine line{number, *object, {}};
  while (!text.empty()) {
    const std::string_view field = take_until(text, separator);
    if (field == "-") {
      return malformed(number, "a list cannot name `-`: write ./- for a file of that name");
    }
    if (field.size() >= PATH_MAX) {
      return malformed(number, excerpt(field) + " is too long for a file's name");
    }
    if (may_be_comment(field)) {
      return malformed(number, "there is no file " + excerpt(field) +
                                   ": begin a comment with `# ` in a field of its own, or create "
                                   "the file first");
    }
    if (!field.empty()) line.fields.push_back(field);
  }
  return line;
}

std::unexpected<Failure> BatchList::malformed(size_t number, std::string cause) const {
  return std::unexpected(
      Failure{OBJ_EINVAL, label_ + ", line " + std::to_string(number), std::move(cause)});
}

Failure entry_failure(int status, std::string what, bool is_first) {
  if (is_first) return library_failure(status, std::move(what)).error();
  return {status, std::move(what), brief_cause(status)};
}

}  // namespace objctl
