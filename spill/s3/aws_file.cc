// SPDX-License-Identifier: Apache-2.0
#include "spill/s3/aws_file.hh"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>

#include "base/os/unique_fd.hh"
#include "base/parse.hh"

namespace obj::s3 {
namespace {

std::string lower_case(std::string_view text) {
  std::string lower(text);
  for (char& letter : lower) {
    if (letter >= 'A' && letter <= 'Z') letter = static_cast<char>(letter - 'A' + 'a');
  }
  return lower;
}

// `line` begins with the opening bracket. Whatever follows the closing one is a comment.
std::string section_name(std::string_view line) {
  const std::string_view header = trimmed(line.substr(1, line.find(']') - 1));
  const size_t blank = header.find_first_of(" \t");
  const std::string_view kind = header.substr(0, blank);
  if (blank == std::string_view::npos || (kind != "profile" && kind != "services")) {
    return std::string(header);
  }
  std::string_view name = trimmed(header.substr(blank));
  if (name.size() > 1 && name.front() == name.back() && (name[0] == '"' || name[0] == '\'')) {
    name = name.substr(1, name.size() - 2);
  }
  return (kind == "services" ? "services " : "") + std::string(name);
}

// A comment begins after a blank. Secret keys keep theirs: some servers allow any text as a secret.
std::string_view setting_value(std::string_view name, std::string_view rest) {
  if (name != "aws_secret_access_key") {
    rest = rest.substr(
        0, std::min({rest.find(" #"), rest.find(" ;"), rest.find("\t#"), rest.find("\t;")}));
  }
  return trimmed(rest);
}

}  // namespace

Result<std::string> read_aws_file(const std::string& path) {
  const UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (file.get() < 0) return std::unexpected(Error{ErrorCode::kSystem, errno, "open"});
  return read_small_file(file.get());
}

Result<AwsFile> parse_aws_file(std::string_view text) {
  if (text.starts_with("\xFF\xFE") || text.starts_with("\xFE\xFF")) {
    return std::unexpected(Error{ErrorCode::kInvalid, 0, "the file is UTF-16; save it as UTF-8"});
  }
  if (text.starts_with("\xEF\xBB\xBF")) text.remove_prefix(3);
  AwsFile file;
  AwsSection* section = nullptr;
  std::string parent;  // "s3." while the lines are indented further than `s3 =`
  size_t parent_indent = 0;
  while (!text.empty()) {
    const std::string_view whole = text.substr(0, text.find_first_of("\r\n"));
    text.remove_prefix(std::min(text.size(), whole.size() + 1));
    const std::string_view line = trimmed(whole);
    if (line.starts_with('[')) {
      section = &file[section_name(line)];
      parent.clear();
      continue;
    }
    const size_t separator = line.find_first_of("=:");
    if (section == nullptr || separator == std::string_view::npos) continue;
    if (line.starts_with('#') || line.starts_with(';')) continue;
    const size_t indent = whole.find_first_not_of(" \t");
    if (indent <= parent_indent) parent.clear();
    const std::string name = lower_case(trimmed(line.substr(0, separator)));
    const std::string_view value = setting_value(name, line.substr(separator + 1));
    const bool is_key = name.starts_with("aws_");  // keys are never nested, however indented
    const std::string whole_name = is_key ? name : parent + name;
    if (!value.empty()) {
      (*section)[whole_name] = value;
      continue;
    }
    section->erase(whole_name);
    if (parent.empty() && !is_key) {
      parent = name + '.';
      parent_indent = indent;
    }
  }
  return file;
}

}  // namespace obj::s3
