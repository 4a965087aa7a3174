// SPDX-License-Identifier: Apache-2.0
// spill/s3/s3_inventory.hh -- what a start finds in the bucket: this node's keys and their records.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "spill/s3/documents.hh"
#include "spill/s3/key_name.hh"
#include "spill/s3/s3_client.hh"
#include "spill/s3/s3_lock.hh"
#include "spill/s3/s3_remover.hh"
#include "spill/s3/stored_keys.hh"

namespace obj::s3 {

// Lists keys and unfinished uploads page by page. Of packs it reads the front, and the marks of
// what is gone; of large records the names are enough. What is half there is handed to the remover.
// It ends with S3Lock::kRival, and changes nothing, if another daemon holds the lock.
class S3Inventory : public S3Listener {
 public:
  // page_keys: asked for at once, up to 1000.
  S3Inventory(S3Client& client, StoredKeys& keys, S3Remover& remover, S3Lock& lock, uint32_t owner,
              uint32_t page_keys)
      : client_(client),
        keys_(keys),
        remover_(remover),
        lock_(lock),
        owner_(owner),
        page_keys_(page_keys) {}

  void begin();
  bool is_done() const { return is_done_; }
  uint64_t answers() const { return answers_; }
  // Why it ended early, once it is done. Then what is known is not all.
  const std::optional<Error>& error() const { return error_; }

  // The newest first.
  std::vector<FoundRecord> take_found();
  uint32_t greatest_number() const { return greatest_number_; }
  // When the listing began: since 1970, by the server's clock; 0: it does not say.
  int64_t date_s() const { return date_s_; }
  // Packs whose index cannot be read, and keys that share their number with another.
  uint64_t damaged_packs() const { return damaged_packs_; }
  // A later start may read a pack whose index or marks this one could not.
  bool is_all_read() const { return is_all_read_; }

  void on_s3_done(uint64_t tag, const Result<HttpAnswer>& answer) override;

 private:
  enum class Phase : uint8_t { kKeys, kUploads, kMarks, kPacks };
  struct Pack {
    uint64_t size_bytes = 0;
    uint64_t written_ns = 0;
    std::vector<bool> is_gone;            // empty: nothing
    std::vector<uint32_t> generations{};  // of its marks
    bool has_damaged_marks = false;
  };
  struct Marks {
    KeyName name;
    uint64_t size_bytes = 0;
    int64_t modified_s = 0;
  };

  void ask_for_keys(const std::string& token);
  void ask_for_uploads(const std::string& key, const std::string& upload_id);
  void look_into_packs();
  Result<void> take_keys(const HttpAnswer& answer);
  Result<void> take_uploads(const HttpAnswer& answer);
  void note(const KeyName& name, const ListedKey& key);
  void remove_late_key(const Marks& marks);
  void skip(const KeyName& name, const Error& error);
  void fetch_more();
  void fetch(const KeyName& name, uint64_t key_bytes, uint64_t bytes_max, uint64_t tag);
  Result<void> take_marks(const KeyName& name, const HttpAnswer& answer);
  Result<void> take_front(SegmentNumber number, const HttpAnswer& answer);
  void add_pack(SegmentNumber number, const Pack& pack, std::span<const FoundRecord> entries);
  std::string relative(const std::string& key) const;
  void end(const Error& error);

  S3Client& client_;
  StoredKeys& keys_;
  S3Remover& remover_;
  S3Lock& lock_;
  uint32_t owner_;
  uint32_t page_keys_;

  Phase phase_ = Phase::kKeys;
  std::map<SegmentNumber, Pack> packs_;
  std::vector<Marks> marks_;
  std::vector<uint64_t> to_fetch_;  // tags: numbers of packs, or positions in marks_ from 1
  uint32_t in_flight_ = 0;
  uint64_t answers_ = 0;
  std::vector<FoundRecord> found_;
  uint32_t greatest_number_ = 0;
  int64_t date_s_ = 0;
  uint64_t damaged_packs_ = 0;
  std::optional<Error> error_;
  bool is_all_read_ = true;
  bool is_done_ = false;
};

}  // namespace obj::s3
