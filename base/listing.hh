// SPDX-License-Identifier: Apache-2.0
// base/listing.hh -- the query for one page of a list of objects, and the page.
//
// A client asks its node in the encoding of write_query() and write_page(). The node asks its
// directory in that of base/fields.hh.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <tuple>
#include <vector>

#include "base/attributes.hh"
#include "base/byte_codec.hh"
#include "base/containers/name_index.hh"
#include "base/object_id.hh"
#include "base/version_clock.hh"

namespace obj {

// A list has two parts: the named objects by ascending name, and then the others.
enum class ListPart : uint8_t { kFirst, kSecond, kEnd, kLast = kEnd };

// Only a directory lists anything but kAll.
enum class ListSelection : uint8_t { kAll, kLost, kUnderReplicated, kLast = kUnderReplicated };

struct ListCursor {
  ListPart part = ListPart::kFirst;
  uint32_t position = 0;  // in the table that this part walks
  uint64_t epoch = 0;     // of the directory whose table that is; of files, the list's start
  std::string after{};    // names up to this one are left out

  static auto fields(auto& m) { return std::tie(m.part, m.position, m.epoch, m.after); }
  bool is_valid() const { return after.size() <= kNameBytesMax; }
  friend bool operator==(const ListCursor&, const ListCursor&) = default;
};

struct ListQuery {
  bool is_cluster = false;
  std::optional<ObjectId> id{};         // only this object
  std::optional<std::string> prefix{};  // only objects whose name begins with it
  ListCursor from{};
  uint32_t count_max = 1;  // not 0
  ListSelection selection = ListSelection::kAll;
  // Not empty: the names that have it behind the prefix are listed as their common prefixes.
  std::string delimiter{};
  bool with_missing = false;  // also the names whose last holder is silent
  bool is_of_files = false;   // the page also tells of marks and gaps
  bool is_stat = false;       // asks what `id` is, whose name may be `prefix`: a file or a folder

  static auto fields(auto& m) {
    return std::tie(m.id, m.prefix, m.from, m.count_max, m.selection, m.delimiter, m.with_missing,
                    m.is_of_files, m.is_stat);
  }
  bool is_valid() const {
    return count_max > 0 && (!prefix || prefix->size() <= kNameBytesMax) &&
           delimiter.size() <= kNameBytesMax;
  }
  // Whether the list has an object of this name, which is empty for an unnamed one.
  bool admits(const std::string& name) const;
  friend bool operator==(const ListQuery&, const ListQuery&) = default;
};

// Only the answer to a query with a delimiter has kPrefix, and only with_missing gives kMissing.
enum class ListedState : uint8_t {
  kCreating,
  kSealed,
  kSpilled,
  kLost,
  kPrefix,
  kMissing,
  kLast = kMissing
};

// Why a page is incomplete. These bits are the OBJ_GAP_ values, which obj.h explains.
inline constexpr uint32_t kGapMissing = 1;
inline constexpr uint32_t kGapUnknown = 2;
inline constexpr uint32_t kGapUnflushed = 4;
inline constexpr uint32_t kGapAway = 8;
inline constexpr uint32_t kGapCrash = 16;
inline constexpr uint32_t kGapUnfinished = 64;
inline constexpr uint32_t kGapChanged = 128;

struct ListedObject {
  [[nodiscard]] bool is_gone() const {
    return state == ListedState::kLost || state == ListedState::kMissing;
  }

  ObjectId id;
  ListedState state = ListedState::kSealed;
  uint64_t data_bytes = 0;
  uint32_t metadata_bytes = 0;
  uint32_t copies = 1;      // nodes that have all of it
  uint64_t generation = 0;  // of its slot; 0 in storage, and in a directory's list
  Version version = 0;
  AttributesRef attributes{};
  std::string scope_name{};  // the node adds it, and the leader that of a manifest
  uint32_t last_node = 0;    // of a lost or missing object
  uint64_t part_bytes = 0;   // of a file in parts; libobj adds it

  static auto fields(auto& m) {
    return std::tie(m.id, m.state, m.data_bytes, m.metadata_bytes, m.copies, m.version,
                    m.attributes, m.scope_name, m.last_node);
  }
  friend bool operator==(const ListedObject&, const ListedObject&) = default;
};

struct ListPage {
  std::string error{};  // not empty: there is no page, and this is why
  ListCursor next{};
  bool is_ordered = false;  // named objects come first, by ascending name
  Version now = 0;          // the node adds it
  std::vector<ListedObject> objects{};
  uint32_t gaps = 0;
  std::string unfinished{};  // with kGapUnfinished: the folder that has the mark

  static auto fields(auto& m) {
    return std::tie(m.error, m.next, m.is_ordered, m.objects, m.gaps, m.unfinished);
  }
  friend bool operator==(const ListPage&, const ListPage&) = default;
};

// Fills a page up to its count, and so that it fits into one message of the directory.
class PageBuilder {
 public:
  explicit PageBuilder(const ListQuery& query) : count_max_(query.count_max) {
    page.next = query.from;
  }

  // How many more objects may be added, at most. They must be unnamed if it is more than one.
  uint32_t room() const;
  void add(ListedObject object);

  ListPage page;

 private:
  uint32_t count_max_;
  size_t bytes_ = 0;
};

inline constexpr size_t kListQueryBytesMax = 96 + 3 * kNameBytesMax;

// The readers take untrusted bytes, and report a fault through `in`.
void write_query(const ListQuery& query, ByteWriter& out);
ListQuery read_query(ByteReader& in);
void write_page(const ListPage& page, ByteWriter& out);
ListPage read_page(ByteReader& in);

// ---- the named part of a list, for a node and for a directory -----------------------------------

// The names that one page may visit, so that making it does not hold up the loop for long.
inline constexpr uint32_t kNameVisitsMax = 2048;

// Returns nothing if the list has no object of this name.
using FindListed = std::function<std::optional<ListedObject>(const std::string& name)>;

// The entry of a common prefix.
ListedObject listed_prefix(std::string_view common);

// Adds the names of `indexes` that follow the cursor of `builder`, each once, and moves the cursor.
// A common prefix costs one search, however many names it has.
// REQUIRES: the cursor is in ListPart::kFirst.
void add_named(std::span<NameIndex::Walk> indexes, const ListQuery& query, const FindListed& find,
               PageBuilder& builder);

}  // namespace obj
