// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/io/batch_list.hh"

#include <algorithm>
#include <span>
#include <string_view>
#include <utility>

#include "base/parse.hh"
#include "tools/objctl/io/input.hh"

namespace objctl {
namespace {

constexpr uint64_t kListBytesMax = uint64_t{256} << 20;

// Removes the text up to `separator` from `rest`, and returns it without the blanks around it.
std::string_view take_until(std::string_view& rest, char separator) {
  const std::string_view taken = rest.substr(0, rest.find(separator));
  rest.remove_prefix(std::min(taken.size() + 1, rest.size()));
  return obj::trimmed(taken);
}

Outcome<ListLine> list_line_from(std::string_view text, const std::string& place) {
  const char separator = text.contains('\t') ? '\t' : ' ';
  const std::string id(take_until(text, separator));
  const auto object = object_name_from(id);
  if (!object) {
    return std::unexpected(
        Failure{OBJ_EINVAL, place,
                "`" + id + "` is neither 32 hex digits nor name:NAME nor an intact ticket"});
  }
  ListLine line{place, *object, {}};
  while (!text.empty()) {
    const std::string_view field = take_until(text, separator);
    if (field == "-") {
      return std::unexpected(
          Failure{OBJ_EINVAL, place, "a list cannot name `-`: write ./- for a file of that name"});
    }
    if (!field.empty()) line.fields.emplace_back(field);
  }
  return line;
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

Outcome<std::vector<ListLine>> read_list(const std::string& path) {
  OBJCTL_TRY(Input input, Input::open(path));
  OBJCTL_TRY(const std::vector<std::byte> bytes, input.read_all(kListBytesMax));
  std::string_view rest(reinterpret_cast<const char*>(bytes.data()), bytes.size());
  if (rest.contains('\0')) {
    return std::unexpected(Failure{OBJ_EINVAL, input.label(),
                                   "a list is UTF-8 text with an entry on each line, but this "
                                   "has zero bytes"});
  }
  std::vector<ListLine> lines;
  for (size_t number = 1; !rest.empty(); number++) {
    const std::string_view text = take_until(rest, '\n');
    if (text.empty() || text.starts_with('#')) continue;
    OBJCTL_TRY(ListLine line,
               list_line_from(text, input.label() + ", line " + std::to_string(number)));
    lines.push_back(std::move(line));
  }
  return lines;
}

Failure entry_failure(int status, std::string what, bool is_first) {
  if (is_first) return library_failure(status, std::move(what)).error();
  return {status, std::move(what), brief_cause(status)};
}

}  // namespace objctl
