// SPDX-License-Identifier: Apache-2.0
// spill/s3/aws_settings.hh -- finds the keys, region and endpoint of a bucket.
//
// objd's own settings come first, then AWS's variables, then AWS's files. objd.conf(5) has the
// order.
#pragma once

#include <expected>
#include <functional>
#include <string>
#include <vector>

#include "base/result.hh"
#include "spill/s3/signature.hh"
#include "spill/s3/url.hh"

namespace obj::s3 {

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
