// SPDX-License-Identifier: Apache-2.0
#include "spill/s3/aws_settings.hh"

#include <fcntl.h>
#include <strings.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <initializer_list>
#include <optional>
#include <system_error>
#include <utility>

#include "base/os/unique_fd.hh"
#include "base/parse.hh"

namespace obj::s3 {
namespace {

using Outcome = std::expected<void, std::string>;

constexpr const char* kNoRoles =
    "objd does not support roles, single sign-on or credential processes: have another program "
    "write their keys to a file, and name that in s3_credentials_file";

// A value, and the variable or the place in a file that it comes from.
struct Sourced {
  std::string value;
  std::string source;

  explicit operator bool() const { return !value.empty(); }
};

struct LoadedFile {
  std::string path;
  AwsFile sections;

  std::string place(const std::string& section) const { return '[' + section + "] of " + path; }

  // The first of `names` that the section has.
  Sourced find(const std::string& section, std::initializer_list<const char*> names) const {
    const auto settings = sections.find(section);
    if (settings == sections.end()) return {};
    for (const char* const name : names) {
      const auto found = settings->second.find(name);
      if (found != settings->second.end()) return {found->second, name + (" in " + place(section))};
    }
    return {};
  }

  Credentials keys(const std::string& profile) const {
    return {find(profile, {"aws_access_key_id"}).value,
            find(profile, {"aws_secret_access_key"}).value,
            find(profile, {"aws_session_token", "aws_security_token"}).value};
  }

  Sourced role(const std::string& profile) const {
    return find(profile, {"role_arn", "credential_process", "sso_session", "sso_start_url",
                          "web_identity_token_file"});
  }
};

Result<LoadedFile> load_file(const std::string& path, const AwsEnvironment& environment) {
  OBJ_TRY(const std::string text, environment.read_file(path));
  OBJ_TRY(AwsFile sections, parse_aws_file(text));
  return LoadedFile{path, std::move(sections)};
}

std::string file_problem(const Sourced& path, const Error& error) {
  const int number = error.system_errno;
  return path.source + " (" + path.value +
         "): " + (number == 0 ? error.where : std::generic_category().message(number));
}

bool is_complete(const Credentials& keys) {
  return !keys.access_key.empty() && !keys.secret_key.empty();
}

// The access key and the token go into headers, which a line break would end.
Outcome check_keys(const Credentials& keys, const std::string& source) {
  if (!is_complete(keys)) {
    return std::unexpected(source + " needs aws_access_key_id and aws_secret_access_key");
  }
  const auto is_control = [](unsigned char letter) { return letter < ' '; };
  if (std::ranges::any_of(keys.access_key + keys.session_token, is_control)) {
    return std::unexpected("the access key or token in " + source +
                           " contains a line break or another control character; remove it");
  }
  return {};
}

bool is_true(const Sourced& setting) { return ::strcasecmp(setting.value.c_str(), "true") == 0; }

// One run of find_aws_settings().
class SettingsSearch {
 public:
  SettingsSearch(Store store, std::string credentials_file, const AwsEnvironment& environment)
      : environment_(environment), credentials_file_(std::move(credentials_file)) {
    found_.store = std::move(store);
    profile_ = {found_.store.profile, "profile="};
    if (!profile_) profile_ = variable({"AWS_PROFILE", "AWS_DEFAULT_PROFILE"});
    if (!profile_) profile_ = {"default", ""};
  }

  std::expected<AwsSettings, std::string> run() {
    for (const auto step : {&SettingsSearch::find_keys, &SettingsSearch::find_region,
                            &SettingsSearch::find_endpoint, &SettingsSearch::check_support}) {
      const Outcome outcome = (this->*step)();
      // A refused file reads as empty, so it is the cause of whatever else went wrong.
      if (refused_file_) return std::unexpected(*refused_file_);
      if (!outcome) return std::unexpected(outcome.error());
    }
    return std::move(found_);
  }

 private:
  // The first of `names` that is set. A mounted secret often ends with a line break.
  Sourced variable(std::initializer_list<const char*> names) const {
    for (const char* const name : names) {
      const std::string value(trimmed(environment_.variable(name)));
      if (!value.empty()) return {value, name};
    }
    return {};
  }

  void warn(std::string text) { found_.warnings.push_back(std::move(text)); }

  // A shared file is optional: one that cannot be opened counts as empty.
  LoadedFile load_shared_file(const char* variable_name, const std::string& usual_path) {
    Sourced path = variable({variable_name});
    const bool is_named = static_cast<bool>(path);
    if (!is_named) path = {usual_path, usual_path};
    if (path.value.starts_with("~/")) {
      const Sourced home = variable({"HOME"});
      if (!home) return {path.value, {}};
      path.value.replace(0, 1, home.value);
    }
    auto file = load_file(path.value, environment_);
    if (file) return std::move(*file);
    if (file.error().code != ErrorCode::kSystem) {
      refused_file_ = file_problem(path, file.error());
    } else if (is_named || file.error().system_errno != ENOENT) {
      warn("ignored " + file_problem(path, file.error()));
    }
    return {path.value, {}};
  }

  const LoadedFile& config() {
    if (!config_) config_ = load_shared_file("AWS_CONFIG_FILE", "~/.aws/config");
    return *config_;
  }

  Outcome find_keys() {
    if (!credentials_file_.empty()) return find_keys_in_own_file();
    const Credentials keys{variable({"AWS_ACCESS_KEY_ID"}).value,
                           variable({"AWS_SECRET_ACCESS_KEY"}).value,
                           variable({"AWS_SESSION_TOKEN", "AWS_SECURITY_TOKEN"}).value};
    if (!found_.store.profile.empty() || (keys.access_key.empty() && keys.secret_key.empty())) {
      return find_keys_in_shared_files();
    }
    if (!is_complete(keys)) {
      return std::unexpected(
          "S3 needs credentials: only one of AWS_ACCESS_KEY_ID and "
          "AWS_SECRET_ACCESS_KEY is set; set both or neither");
    }
    if (!profile_.source.empty()) {
      warn(profile_.source + " does not choose the keys, because AWS_ACCESS_KEY_ID is set");
    }
    return take_keys(keys, "AWS_ACCESS_KEY_ID and its companions");
  }

  // A variable that the daemon merely inherits must not change the identity that its own file gives
  // it, so [default] comes before AWS_PROFILE here.
  Outcome find_keys_in_own_file() {
    const auto file = load_file(credentials_file_, environment_);
    if (!file) {
      return std::unexpected(
          file_problem({credentials_file_, "s3_credentials_file"}, file.error()));
    }
    if (found_.store.profile.empty() && profile_.value != "default" &&
        is_complete(file->keys("default"))) {
      warn(profile_.source +
           " is ignored, because s3_credentials_file has keys in [default]; add "
           "profile=" +
           profile_.value + " to the bucket's URL to use that profile");
      profile_ = {"default", ""};
    }
    return take_keys_from(*file);
  }

  Outcome find_keys_in_shared_files() {
    const LoadedFile shared = load_shared_file("AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials");
    for (const LoadedFile* const file : {&shared, &config()}) {
      // The keys beside a role are only there to assume it.
      if (const Sourced role = file->find(profile_.value, {"role_arn"})) {
        return std::unexpected(role.source + ": " + kNoRoles);
      }
    }
    for (const LoadedFile* const file : {&shared, &config()}) {
      if (!file->keys(profile_.value).access_key.empty() || file->role(profile_.value)) {
        return take_keys_from(*file);
      }
    }
    const Sourced role =
        variable({"AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
                  "AWS_CONTAINER_CREDENTIALS_FULL_URI"});
    if (role) return std::unexpected(role.source + ": " + kNoRoles);
    std::string message =
        "S3 needs credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or "
        "s3_credentials_file, or put keys into " +
        profile_place(shared) + "; objd does not support instance or pod roles";
    for (const std::string& each : found_.warnings) message += "; " + each;
    return std::unexpected(message);
  }

  std::string profile_place(const LoadedFile& file) const {
    return file.place(profile_.value) +
           (profile_.source.empty() ? "" : " (chosen by " + profile_.source + ')');
  }

  Outcome take_keys_from(const LoadedFile& file) {
    const Credentials keys = file.keys(profile_.value);
    if (const Sourced role = file.role(profile_.value)) {
      if (!is_complete(keys)) return std::unexpected(role.source + ": " + kNoRoles);
      warn(role.source + " is ignored; objd signs with the keys beside it");
    }
    found_.key_file = {file.path, profile_.value};
    return take_keys(keys, profile_place(file));
  }

  Outcome take_keys(const Credentials& keys, const std::string& source) {
    if ((keys.access_key + keys.secret_key).find_first_of(" \t\"'") != std::string::npos) {
      warn("a key in " + source +
           " contains quotes, blanks or a comment, which count as part of it");
    }
    found_.credentials = keys;
    found_.keys_source = source;
    return check_keys(keys, source);
  }

  Outcome find_region() {
    if (found_.store.is_region_fixed) {
      found_.region_source = "region=";
      return {};
    }
    Sourced region = variable({"AWS_REGION", "AWS_DEFAULT_REGION"});
    if (!region) region = config().find(profile_.value, {"region"});
    if (is_region(region.value)) {
      found_.store.region = region.value;
      found_.region_source = region.source;
    } else if (region) {
      warn(region.source + " is ignored, because it is not a region's name such as us-east-1");
    }
    return {};
  }

  Sourced endpoint_of_profile() {
    const Sourced services = config().find(profile_.value, {"services"});
    Sourced endpoint = config().find("services " + services.value, {"s3.endpoint_url"});
    if (!endpoint) endpoint = config().find(profile_.value, {"endpoint_url"});
    // The keys in objd's own file have nothing to do with the server in a user's default profile.
    if (endpoint && !credentials_file_.empty() && profile_.source.empty() &&
        !variable({"AWS_CONFIG_FILE"})) {
      warn(endpoint.source +
           " is ignored, because the keys come from s3_credentials_file; add "
           "endpoint= to the bucket's URL to use that server");
      return {};
    }
    return endpoint;
  }

  Outcome find_endpoint() {
    if (!found_.store.endpoint.empty()) {
      found_.endpoint_source = "endpoint=";
      return {};
    }
    Sourced ignore = variable({"AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"});
    if (!ignore) ignore = config().find(profile_.value, {"ignore_configured_endpoint_urls"});
    if (is_true(ignore)) return {};
    Sourced endpoint = variable({"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"});
    if (!endpoint) endpoint = endpoint_of_profile();
    if (!endpoint) return {};
    // Falling back to AWS would send it data that is meant for a private server.
    auto store = with_endpoint(found_.store, endpoint.value);
    if (!store) return std::unexpected(endpoint.source + ": " + store.error().where);
    found_.store = std::move(*store);
    found_.endpoint_source = endpoint.source;
    return {};
  }

  Outcome check_support() {
    const Store& store = found_.store;
    const bool is_aws = store.endpoint.empty();
    if (store.bucket.ends_with("--x-s3")) {
      std::string message =
          "objd does not support directory buckets (S3 Express), whose names end in --x-s3; use a "
          "general purpose bucket";
      // Other servers give that ending no meaning.
      if (is_aws || store.endpoint.contains("s3express")) return std::unexpected(message);
      warn(std::move(message));
    }
    for (const char* const name : {"AWS_USE_FIPS_ENDPOINT", "AWS_USE_DUALSTACK_ENDPOINT"}) {
      if (is_aws && is_true(variable({name}))) {
        warn(std::string(name) +
             " is ignored; name that server with endpoint= in the bucket's URL");
      }
    }
    return {};
  }

  const AwsEnvironment& environment_;
  std::string credentials_file_;
  Sourced profile_;  // without a source if nothing names one
  std::optional<LoadedFile> config_;
  std::optional<std::string> refused_file_;
  AwsSettings found_;
};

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

AwsEnvironment AwsEnvironment::of_process() {
  const auto variable = [](const std::string& name) -> std::string {
    const char* const value = std::getenv(name.c_str());
    return value == nullptr ? "" : value;
  };
  return {variable, read_aws_file};
}

std::expected<AwsSettings, std::string> find_aws_settings(Store store,
                                                          const std::string& credentials_file,
                                                          const AwsEnvironment& environment) {
  return SettingsSearch(std::move(store), credentials_file, environment).run();
}

std::expected<Credentials, std::string> reload_keys(const KeyFile& file,
                                                    const AwsEnvironment& environment) {
  const auto loaded = load_file(file.path, environment);
  if (!loaded)
    return std::unexpected(file_problem({file.path, "the file of keys"}, loaded.error()));
  Credentials keys = loaded->keys(file.profile);
  const Outcome checked = check_keys(keys, loaded->place(file.profile));
  if (!checked) return std::unexpected(checked.error());
  return keys;
}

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
