// SPDX-License-Identifier: Apache-2.0
#include "spill/s3/documents.hh"

#include <algorithm>
#include <charconv>
#include <ctime>
#include <optional>
#include <pugixml.hpp>
#include <sstream>

namespace obj::s3 {
namespace {

std::unexpected<Error> unlike(const char* what) {
  return std::unexpected(Error{ErrorCode::kInvalid, 0, what});
}

std::optional<uint64_t> number_in(std::string_view text) {
  uint64_t value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc{} || end != text.data() + text.size()) return std::nullopt;
  return value;
}

// Such as 2009-10-12T17:50:30.000Z, always UTC.
int64_t seconds_in(std::string_view text) {
  std::tm time{};
  const bool is_time = ::strptime(std::string(text).c_str(), "%Y-%m-%dT%H:%M:%S", &time) != nullptr;
  return is_time ? std::max<int64_t>(0, ::timegm(&time)) : 0;
}

// Some servers put a namespace prefix before each name.
bool is_named(pugi::xml_node node, std::string_view wanted) {
  const std::string_view name = node.name();
  return name.substr(name.find(':') + 1) == wanted;
}

// The text of the first child with that name; empty if there is none.
std::string text_of(pugi::xml_node parent, std::string_view name) {
  for (const pugi::xml_node child : parent.children()) {
    if (is_named(child, name)) return child.text().get();
  }
  return {};
}

// Parses `xml` into `document` and returns its root, which must be called `name`.
//
// By default pugixml stops at a zero byte and skips whatever surrounds the root. The flags keep
// such text as nodes, so that an answer with anything beside its root can be refused.
Result<pugi::xml_node> parse_root(pugi::xml_document& document, std::string_view xml,
                                  std::string_view name) {
  constexpr unsigned kFlags = pugi::parse_default | pugi::parse_fragment | pugi::parse_doctype;
  if (xml.contains('\0') || !xml.substr(0, xml.find_last_not_of(" \t\r\n") + 1).ends_with('>') ||
      !document.load_buffer(xml.data(), xml.size(), kFlags, pugi::encoding_utf8)) {
    return unlike("S3: an answer is not well-formed XML");
  }
  const pugi::xml_node root = document.first_child();
  if (root.type() != pugi::node_element || root != document.last_child() || !is_named(root, name)) {
    return unlike("S3: an answer is not the expected document");
  }
  return root;
}

}  // namespace

Result<KeyListing> decode_key_listing(std::string_view xml) {
  pugi::xml_document document;
  OBJ_TRY(const pugi::xml_node root, parse_root(document, xml, "ListBucketResult"));
  KeyListing listing;
  for (const pugi::xml_node each : root.children()) {
    if (!is_named(each, "Contents")) continue;
    std::string key = text_of(each, "Key");
    const auto size_bytes = number_in(text_of(each, "Size"));
    if (!size_bytes || key.empty()) return unlike("S3: a listed key has no size");
    listing.keys.push_back(
        {std::move(key), *size_bytes, seconds_in(text_of(each, "LastModified"))});
  }
  const std::string is_truncated = text_of(root, "IsTruncated");
  if (is_truncated == "false") return listing;
  if (is_truncated != "true") return unlike("S3: a listing does not say whether it is complete");
  listing.next = text_of(root, "NextContinuationToken");
  // Else what follows would be lost, or asked for without end.
  if (listing.next.empty()) return unlike("S3: a listing is cut off and has no token for the rest");
  return listing;
}

Result<UploadListing> decode_upload_listing(std::string_view xml) {
  pugi::xml_document document;
  OBJ_TRY(const pugi::xml_node root, parse_root(document, xml, "ListMultipartUploadsResult"));
  UploadListing listing;
  for (const pugi::xml_node each : root.children()) {
    if (!is_named(each, "Upload")) continue;
    listing.uploads.push_back({text_of(each, "Key"), text_of(each, "UploadId")});
  }
  if (text_of(root, "IsTruncated") != "true") return listing;
  listing.next_key = text_of(root, "NextKeyMarker");
  listing.next_upload_id = text_of(root, "NextUploadIdMarker");
  if (listing.next_key.empty()) return unlike("S3: a listing is cut off and has no marker");
  return listing;
}

Result<ListedUpload> decode_created_upload(std::string_view xml) {
  pugi::xml_document document;
  OBJ_TRY(const pugi::xml_node root, parse_root(document, xml, "InitiateMultipartUploadResult"));
  ListedUpload upload{text_of(root, "Key"), text_of(root, "UploadId")};
  if (upload.upload_id.empty()) return unlike("S3: an upload was begun without an id");
  return upload;
}

Result<std::string> decode_completed_key(std::string_view xml) {
  pugi::xml_document document;
  OBJ_TRY(const pugi::xml_node root, parse_root(document, xml, "CompleteMultipartUploadResult"));
  // Ceph leaves the ETag empty, for instance when it gets the request a second time.
  std::string key = text_of(root, "Key");
  if (key.empty() && text_of(root, "ETag").empty()) {
    return unlike("S3: a completed upload has neither key nor ETag");
  }
  return key;
}

bool is_abort_result(std::string_view xml) {
  pugi::xml_document document;
  return parse_root(document, xml, "AbortMultipartUploadOutput").has_value();
}

std::string encode_parts(std::span<const std::string> etags) {
  pugi::xml_document document;
  pugi::xml_node root = document.append_child("CompleteMultipartUpload");
  for (size_t i = 0; i < etags.size(); i++) {
    pugi::xml_node part = root.append_child("Part");
    part.append_child("PartNumber").text().set(i + 1);
    part.append_child("ETag").text().set(etags[i].c_str());
  }
  std::ostringstream xml;
  document.save(xml, "", pugi::format_raw | pugi::format_no_declaration);
  return std::move(xml).str();
}

Result<ServerError> decode_error(std::string_view xml) {
  pugi::xml_document document;
  OBJ_TRY(const pugi::xml_node root, parse_root(document, xml, "Error"));
  ServerError error{.code = text_of(root, "Code"),
                    .message = text_of(root, "Message"),
                    .key = text_of(root, "Key"),
                    .region = text_of(root, "Region")};
  if (error.code.empty()) return unlike("S3: an error has no code");
  return error;
}

}  // namespace obj::s3
