// SPDX-License-Identifier: Apache-2.0
// base/files.hh -- the names and the stored format of files and folders. See
// docs/internals/folders.md.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>
#include <utility>

#include "base/attributes.hh"

namespace obj {

// The scope that owns the parts of one file.
inline constexpr std::string_view kFileScopePrefix = "objd-file-";
// A mark is named FOLDER/, this prefix, a key and a slash.
inline constexpr std::string_view kMarkPrefix = ".objd-put-";
// The mark of a put or removal that works alone in its folder.
inline constexpr std::string_view kSoleMark = ".objd-put-all/";
// The lost entry by which a listing shows a gap of its folder.
inline constexpr std::string_view kGapName = ".objd-gap";

inline constexpr const char* kFileInPartsText =
    "it is a file in parts, and no single value: read it with `objctl get`, by ranges, or through "
    "objd:// in Python";

// The data under the name of a file in parts.
struct FileManifest {
  // Only release 0.5 and earlier wrote the last two.
  enum class State : uint64_t { kWhole, kLeaving, kRemoved };
  static constexpr std::array<char, 8> kMagic{"\x93objdfs"};

  static bool begins(const void* data) {
    return std::memcmp(data, kMagic.data(), kMagic.size()) == 0;
  }

  std::array<char, 8> magic = kMagic;
  uint64_t size_bytes = 0;
  uint64_t part_bytes = 0;
  State state = State::kWhole;
};
inline constexpr uint64_t kManifestBytes = sizeof(FileManifest);
static_assert(kManifestBytes == 32 && std::endian::native == std::endian::little);

// Only the name of the scope tells for certain.
inline bool may_be_manifest(uint64_t data_bytes, const AttributesRef& attributes) {
  return data_bytes == kManifestBytes && attributes->scope != kNoScope && !attributes->name.empty();
}

// What a replace may inherit from a manifest.
inline AttributesRef without_scope(const AttributesRef& manifest) {
  Attributes own = *manifest;
  own.scope = kNoScope;
  return AttributesRef(std::move(own));
}

// The path up to its last slash, which is included. Empty: it has none.
constexpr std::string_view folder_of(std::string_view path) {
  return path.substr(0, path.rfind('/') + 1);
}
// REQUIRES: `folder` is not empty.
constexpr std::string_view parent_of(std::string_view folder) {
  return folder_of(folder.substr(0, folder.size() - 1));
}

constexpr bool is_mark(std::string_view name) {
  return name.ends_with('/') && name.substr(parent_of(name).size()).starts_with(kMarkPrefix);
}
constexpr bool is_sole_mark(std::string_view name) {
  return name.ends_with(kSoleMark) && is_mark(name);
}
constexpr bool is_gap_name(std::string_view name) { return name.ends_with(kGapName); }

// A write names the mark that it depends on by so many bits of the mark's version.
inline constexpr unsigned kGuardBits = 48;
// Never 0.
constexpr uint64_t guard_of(uint64_t mark_version) {
  constexpr uint64_t kGuards = (uint64_t{1} << kGuardBits) - 1;
  return (mark_version % kGuards) + 1;
}

}  // namespace obj
