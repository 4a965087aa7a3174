// SPDX-License-Identifier: Apache-2.0
// spill/s3/aws_file.hh -- a credentials or config file in the syntax that AWS's tools share.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "base/os/small_file.hh"
#include "base/result.hh"

namespace obj::s3 {

// Reads little more than kSmallFileBytesMax, so that /dev/zero is refused at once.
// kTooLarge, or kSystem with the errno.
Result<std::string> read_aws_file(const std::string& path);

// Settings by their name in lower case. A setting that is indented below `s3 =` is called
// "s3.NAME". Empty values are left out.
using AwsSection = std::map<std::string, std::string, std::less<>>;

// Sections by their header: "default", "work", "services local". "[profile work]" is "work".
using AwsFile = std::map<std::string, AwsSection, std::less<>>;

// Takes `name = value` and `name: value`, comments after # and ;, any line ending and a UTF-8 byte
// order mark. Skips other lines. The last of two equal settings counts. kInvalid: UTF-16.
Result<AwsFile> parse_aws_file(std::string_view text);

}  // namespace obj::s3
