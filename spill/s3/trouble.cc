// SPDX-License-Identifier: Apache-2.0
#include "spill/s3/trouble.hh"

#include <algorithm>
#include <array>
#include <cctype>
#include <cerrno>
#include <string>
#include <string_view>

#include "spill/s3/documents.hh"

namespace obj::s3 {
namespace {

struct Meaning {
  std::string_view code;
  ErrorCode error;
  const char* message;
  enum Remedy : uint8_t { kNone, kRetry, kOtherKeys, kOtherRegion } remedy = kNone;
};

constexpr const char* kBadKeys =
    "S3: the credentials are refused; see AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and "
    "s3_credentials_file";
constexpr const char* kOldToken = "S3: the session token has expired; renew AWS_SESSION_TOKEN";
constexpr const char* kMayNot = "S3: these credentials may not do this with the bucket";
constexpr const char* kNoBucket = "S3: there is no such bucket; create it, or mend spill_directory";
constexpr const char* kElsewhere = "S3: the bucket is in another region; add region= to its URL";
constexpr const char* kClock = "S3: this machine's clock and the server's differ; set it (NTP)";
constexpr const char* kDamaged = "S3: bytes were damaged on the way";
constexpr const char* kFull = "S3: the server has no room, or a quota is used up";
constexpr const char* kBusy = "S3: the server asks for fewer requests";
constexpr const char* kCannot = "S3: the server cannot do this";
constexpr const char* kFails = "S3: the server fails";
constexpr const char* kShorter = "S3: a key is shorter than it was";
constexpr const char* kNoResult =
    "S3: the answer is cut off or does not come from S3; check the endpoint and any proxy before "
    "it";

// A key that is reported too short this often is too short.
constexpr uint32_t kShorterKeyTriesMax = 3;
constexpr size_t kAnswerLettersMax = 400;

constexpr auto kMeanings = std::to_array<Meaning>({
    {"NoSuchKey", ErrorCode::kNotFound, "S3: no such key"},
    {"NoSuchUpload", ErrorCode::kNotFound, "S3: no such upload"},
    {"NoSuchBucket", ErrorCode::kSystem, kNoBucket},
    {"InvalidAccessKeyId", ErrorCode::kSystem, kBadKeys, Meaning::kOtherKeys},
    {"SignatureDoesNotMatch", ErrorCode::kSystem, kBadKeys, Meaning::kOtherKeys},
    {"InvalidToken", ErrorCode::kSystem, kBadKeys, Meaning::kOtherKeys},
    {"InvalidTokenId", ErrorCode::kSystem, kBadKeys, Meaning::kOtherKeys},
    {"InvalidSecurity", ErrorCode::kSystem, kBadKeys, Meaning::kOtherKeys},
    {"ExpiredToken", ErrorCode::kSystem, kOldToken, Meaning::kOtherKeys},
    {"ExpiredTokenException", ErrorCode::kSystem, kOldToken, Meaning::kOtherKeys},
    {"TokenRefreshRequired", ErrorCode::kSystem, kOldToken, Meaning::kOtherKeys},
    // What Ceph and MinIO say of keys that have expired.
    {"AccessDenied", ErrorCode::kSystem, kMayNot, Meaning::kOtherKeys},
    {"AllAccessDisabled", ErrorCode::kSystem, kMayNot},
    {"AccountProblem", ErrorCode::kSystem, kMayNot},
    {"PermanentRedirect", ErrorCode::kSystem, kElsewhere, Meaning::kOtherRegion},
    {"AuthorizationHeaderMalformed", ErrorCode::kSystem, kElsewhere, Meaning::kOtherRegion},
    {"IllegalLocationConstraintException", ErrorCode::kSystem, kElsewhere, Meaning::kOtherRegion},
    {"InvalidRegion", ErrorCode::kSystem, kElsewhere, Meaning::kOtherRegion},
    {"RequestTimeTooSkewed", ErrorCode::kSystem, kClock},
    {"RequestExpired", ErrorCode::kSystem, kClock},
    {"BadDigest", ErrorCode::kInvalid, kDamaged, Meaning::kRetry},
    {"XAmzContentSHA256Mismatch", ErrorCode::kInvalid, kDamaged, Meaning::kRetry},
    {"IncompleteBody", ErrorCode::kDisconnected, "S3: the body was cut off", Meaning::kRetry},
    {"RequestTimeout", ErrorCode::kTimeout, "S3: the server waited in vain", Meaning::kRetry},
    {"InternalError", ErrorCode::kSystem, kFails, Meaning::kRetry},
    {"ServiceUnavailable", ErrorCode::kSystem, kFails, Meaning::kRetry},
    {"RequestTimeoutException", ErrorCode::kSystem, kFails, Meaning::kRetry},
    {"OperationAborted", ErrorCode::kSystem, kBusy, Meaning::kRetry},
    {"ConditionalRequestConflict", ErrorCode::kSystem, kBusy, Meaning::kRetry},
    {"PriorRequestNotComplete", ErrorCode::kSystem, kBusy, Meaning::kRetry},
    {"SlowDown", ErrorCode::kSystem, kBusy, Meaning::kRetry},
    {"TooManyRequests", ErrorCode::kSystem, kBusy, Meaning::kRetry},
    {"TooManyRequestsException", ErrorCode::kSystem, kBusy, Meaning::kRetry},
    {"RequestLimitExceeded", ErrorCode::kSystem, kBusy, Meaning::kRetry},
    {"BandwidthLimitExceeded", ErrorCode::kSystem, kBusy, Meaning::kRetry},
    {"LimitExceededException", ErrorCode::kSystem, kBusy, Meaning::kRetry},
    {"NotImplemented", ErrorCode::kSystem, kCannot},
    {"QuotaExceeded", ErrorCode::kLimit, kFull},
    {"XMinioStorageFull", ErrorCode::kLimit, kFull},
    {"InvalidRange", ErrorCode::kInvalid, kShorter},
});

// Where no code says more, or none that is known.
Trouble by_status(uint32_t status) {
  switch (status) {
    case 301: return {.error = {ErrorCode::kSystem, 0, kElsewhere}, .is_about_region = true};
    case 302:
    case 307: return {{ErrorCode::kSystem, 0, "S3: the server redirects the request"}, true};
    case 401:
    case 403: return {{ErrorCode::kSystem, 0, kMayNot}, false, true};
    case 408:
    case 429: return {{ErrorCode::kSystem, 0, kBusy}, true};
    case 501: return {{ErrorCode::kSystem, 0, kCannot}, false};
    case 507: return {{ErrorCode::kLimit, 0, kFull}, false};
    default: break;
  }
  if (status >= 500) return {{ErrorCode::kSystem, 0, kFails}, true};
  return {{ErrorCode::kSystem, 0, "S3: the server refuses the request"}, false};
}

Trouble by_code(const std::string& code, uint32_t status) {
  const auto* const found = std::ranges::find(kMeanings, code, &Meaning::code);
  if (found != kMeanings.end()) {
    return {.error = {found->error, 0, found->message},
            .may_pass = found->remedy == Meaning::kRetry,
            .is_about_keys = found->remedy == Meaning::kOtherKeys,
            .is_about_region = found->remedy == Meaning::kOtherRegion};
  }
  // AWS spells throttling in many ways, such as KMS.ThrottlingException and RequestThrottled.
  return by_status(code.contains("Throttl") ? 429 : status);
}

// An error that calls something absent or too short makes objd give up on data, so it has to fit
// the request.
bool fits(const S3Request& request, uint32_t status, const ServerError& error) {
  if (error.code == "InvalidRange") return status == 416 && request.range.has_value();
  if (error.code != "NoSuchKey" && error.code != "NoSuchUpload") return true;
  if (status != 404 || !request.matches_key(error.key)) return false;
  if (request.key.empty() || request.query.contains("uploadId")) return true;
  return error.code == "NoSuchKey" && (request.method == "GET" || request.method == "DELETE");
}

// Buckets with Object Lock demand a checksum. AWS has no code for that, only a message.
bool demands_md5(const S3Request& request, const ServerError& error) {
  if (request.method != "PUT") return false;
  return error.code == "MissingContentMD5" ||
         (error.code.starts_with("Invalid") &&
          (error.message.contains("MD5") || error.message.contains("checksum") ||
           error.message.contains("Object Lock")));
}

Trouble of_error(const S3Request& request, uint32_t status, const ServerError& error) {
  if (status / 100 == 2) status = 500;  // the request failed after its status was sent
  Trouble trouble = by_code(error.code, status);
  trouble.leaves_doubt = status >= 500;
  trouble.needs_md5 = demands_md5(request, error);
  return trouble;
}

// Of an answer that is neither the request's result nor an error that fits it.
Trouble of_other_answer(const S3Request& request, const HttpAnswer& answer) {
  if (reports_shorter_key(request, answer)) {
    return {.error = {ErrorCode::kInvalid, 0, kShorter},
            .may_pass = true,
            .tries_max = kShorterKeyTriesMax};
  }
  const bool names_region = answer.status == 301 && !answer.bucket_region.empty();
  if (names_region || answer.status == 501 || answer.status == 507) return by_status(answer.status);
  return {.error = {ErrorCode::kSystem, 0, kNoResult},
          .may_pass = true,
          .is_about_keys = by_status(answer.status).is_about_keys,
          .leaves_doubt = true};
}

std::string printable_line(std::string text) {
  if (text.size() > kAnswerLettersMax) text = text.substr(0, kAnswerLettersMax) + "...";
  std::ranges::replace_if(text, [](unsigned char each) { return std::iscntrl(each) != 0; }, ' ');
  return text;
}

}  // namespace

std::optional<Trouble> trouble_of(const S3Request& request, const Result<HttpAnswer>& answer) {
  if (!answer) {
    const ErrorCode code = answer.error().code;
    return Trouble{.error = answer.error(),
                   .may_pass = code == ErrorCode::kTimeout || code == ErrorCode::kDisconnected,
                   .leaves_doubt = answer.error().system_errno != ENOTCONN};
  }
  if (is_result_of(request, *answer)) return std::nullopt;
  const auto error = decode_error(answer->text);
  Trouble trouble = error && fits(request, answer->status, *error)
                        ? of_error(request, answer->status, *error)
                        : of_other_answer(request, *answer);
  trouble.region = error && !error->region.empty() ? error->region : answer->bucket_region;
  std::string line = "HTTP " + std::to_string(answer->status);
  if (error) line += ' ' + error->code;
  if (!trouble.region.empty()) line += " (bucket region " + trouble.region + ')';
  if (error && !error->message.empty()) line += ": " + error->message;
  trouble.answer = printable_line(std::move(line));
  return trouble;
}

uint64_t retry_delay_ns(const RetryOptions& options, uint32_t tries, uint64_t random) {
  const uint32_t doublings = std::min<uint32_t>(tries - 1, 30);
  const uint64_t delay_ns = std::min(options.most_ns, options.first_ns << doublings);
  return delay_ns / 2 + random % (delay_ns / 2 + 1);
}

}  // namespace obj::s3
