// SPDX-License-Identifier: Apache-2.0
#include "spill/s3/key_name.hh"

#include <array>
#include <charconv>
#include <cstdio>

namespace obj::s3 {
namespace {

constexpr std::string_view kAloneEnd = ".obj";
constexpr std::string_view kLargeEnd = ".obj2";
constexpr std::string_view kSummedEnd = ".obj3";
constexpr std::string_view kPackEnd = ".pack";
constexpr std::string_view kGoneEnd = ".gone";
constexpr size_t kIdLetters = 32;
// Their name then has 255 letters, the most that servers on a file system accept.
constexpr size_t kNamedAttributesBytesMax = 110;
constexpr std::string_view kBase64Url =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

std::string attributes_text(const AttributesRef& attributes) {
  ByteWriter encoded;
  encode_attributes(attributes, encoded);
  std::string text;
  uint32_t bits = 0;
  uint32_t count = 0;
  for (const std::byte byte : encoded.bytes()) {
    bits = bits << 8 | std::to_integer<uint32_t>(byte);
    for (count += 8; count >= 6; count -= 6) text += kBase64Url[bits >> (count - 6) & 63];
  }
  if (count > 0) text += kBase64Url[bits << (6 - count) & 63];
  return text;
}

// Up to the first letter that is no digit of base 64.
bool take_attributes(std::string_view text, AttributesRef& attributes) {
  ByteWriter encoded;
  uint32_t bits = 0;
  uint32_t count = 0;
  for (const char letter : text.substr(0, text.find_first_not_of(kBase64Url))) {
    bits = bits << 6 | static_cast<uint32_t>(kBase64Url.find(letter));
    count += 6;
    if (count < 8) continue;
    count -= 8;
    encoded.u8(static_cast<uint8_t>(bits >> count));
  }
  const auto decoded = decode_attributes(encoded.bytes());
  if (decoded) attributes = *decoded;
  return decoded && encoded.size() <= kNamedAttributesBytesMax;
}

std::string hex(uint64_t value, int letters) {
  std::array<char, 24> text;
  std::snprintf(text.data(), text.size(), "%0*llx", letters,
                static_cast<unsigned long long>(value));
  return text.data();
}

// Takes hexadecimal digits and what separates them from the next off the front.
template <class Number>
bool take(std::string_view& text, size_t letters, Number& value) {
  if (text.size() < letters) return false;
  const char* const end = text.data() + letters;
  const auto [stop, error] = std::from_chars(text.data(), end, value, 16);
  if (error != std::errc{} || stop != end) return false;
  text.remove_prefix(letters);
  if (text.starts_with('-')) text.remove_prefix(1);
  return true;
}

bool take_copy(std::string_view& text, SpillCopy& copy) {
  if (text.size() < kIdLetters) return false;
  for (auto& byte : copy.id.bytes) {
    uint8_t value = 0;
    const auto [stop, error] = std::from_chars(text.data(), text.data() + 2, value, 16);
    if (error != std::errc{} || stop != text.data() + 2) return false;
    byte = static_cast<std::remove_reference_t<decltype(byte)>>(value);
    text.remove_prefix(2);
  }
  if (text.starts_with('-')) text.remove_prefix(1);
  return take(text, 8, copy.origin) && take(text, 16, copy.data_bytes) &&
         take(text, 8, copy.metadata_bytes);
}

}  // namespace

std::string owner_prefix(uint32_t owner) { return hex(owner, 8) + '-'; }

std::string number_text(SegmentNumber number) {
  return owner_prefix(owner_of(number)) + hex(static_cast<uint32_t>(number), 8);
}

KeyName name_for_large(SegmentNumber number, const SpillCopy& copy, KeyKind kind) {
  if (encoded_bytes(copy.attributes) > kNamedAttributesBytesMax)
    return {KeyKind::kPack, number, {}};
  return {kind, number, copy};
}

std::string to_text(const KeyName& name) {
  std::string text = number_text(name.number);
  if (name.kind == KeyKind::kPack) return text.append(kPackEnd);
  if (name.generation != 0) text += '-' + hex(name.generation, 8);
  if (name.kind == KeyKind::kGone) return text.append(kGoneEnd);
  const SpillCopy& copy = name.copy;
  text += '-' + to_hex(copy.id) + '-' + hex(copy.origin, 8) + '-' + hex(copy.data_bytes, 16) + '-' +
          hex(copy.metadata_bytes, 8);
  if (name.kind == KeyKind::kAlone) return text.append(kAloneEnd);
  text += '-' + hex(copy.version, 16);
  if (copy.attributes) text += '-' + attributes_text(copy.attributes);
  return text.append(name.kind == KeyKind::kSummed ? kSummedEnd : kLargeEnd);
}

std::optional<KeyName> parse_key_name(std::string_view text) {
  KeyName name;
  std::string_view rest = text;
  uint32_t owner = 0;
  uint32_t number = 0;
  if (!take(rest, 8, owner) || !take(rest, 8, number)) return std::nullopt;
  name.number = SegmentNumber{owner} << 32 | number;
  if (rest == kPackEnd) {
    name.kind = KeyKind::kPack;
  } else if (rest.ends_with(kGoneEnd)) {
    name.kind = KeyKind::kGone;
    if (rest != kGoneEnd && !take(rest, 8, name.generation)) return std::nullopt;
  } else if (!take_copy(rest, name.copy)) {
    return std::nullopt;
  } else if (rest != kAloneEnd) {
    name.kind = rest.ends_with(kSummedEnd) ? KeyKind::kSummed : KeyKind::kLarge;
    if (!take(rest, 16, name.copy.version) || !take_attributes(rest, name.copy.attributes)) {
      return std::nullopt;
    }
  }
  // Whatever was read leniently above is not ours.
  return to_text(name) == text ? std::optional(name) : std::nullopt;
}

}  // namespace obj::s3
