// SPDX-License-Identifier: Apache-2.0
// spill/s3/aws_settings.hh -- finds the keys, region and endpoint of a bucket.
//
// objd's own settings come first, then AWS's variables, then AWS's files. objd.conf(5) has the
// order.
#pragma once

#include <cstddef>
#include <expected>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/os/small_file.hh"
#include "base/result.hh"
#include "spill/s3/signature.hh"
#include "spill/s3/url.hh"

namespace obj::s3 {

// Reads a credentials or config file in the syntax that AWS's tools share.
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

// Seam: all that the search looks at outside its arguments.
struct AwsEnvironment {
  std::function<std::string(const std::string& name)> variable;           // empty: not set
  std::function<Result<std::string>(const std::string& path)> read_file;  // as read_aws_file()

  static AwsEnvironment of_process();
};

// Where keys can be read again once they expire.
struct KeyFile {
  std::string path;  // empty: the keys came from variables
  std::string profile;
};

struct AwsSettings {
  Store store;
  Credentials credentials;
  KeyFile key_file;

  // For the log, and free of secrets: the source of each value, and settings that were passed over.
  std::string keys_source;
  std::string region_source = "default";
  std::string endpoint_source = "default";
  std::vector<std::string> warnings;
};

// `credentials_file`: the value of s3_credentials_file, which may be empty. A file is read only if
// something is still missing. An error is a message with cause and fix, free of secrets.
std::expected<AwsSettings, std::string> find_aws_settings(Store store,
                                                          const std::string& credentials_file,
                                                          const AwsEnvironment& environment);

// The keys that the file holds now.
std::expected<Credentials, std::string> reload_keys(const KeyFile& file,
                                                    const AwsEnvironment& environment);

}  // namespace obj::s3
