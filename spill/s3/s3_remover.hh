// SPDX-License-Identifier: Apache-2.0
// spill/s3/s3_remover.hh -- what must go from the bucket: keys, marks of records, broken uploads.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "spill/s3/key_name.hh"
#include "spill/s3/s3_client.hh"

namespace obj::s3 {

// Never gives up while the process lives: what could not be done is tried again later, and all else
// waits as long, for a server mostly refuses all or nothing. One request for a key at a time, so
// that a mark cannot come after the deletion of its pack, and few in all: writes, for which
// somebody waits, go through the same client.
//
// Lifetime: the client must outlive it.
class S3Remover : public S3Listener {
 public:
  // is_read: whether somebody reads the key, which then stays a little longer.
  S3Remover(S3Client& client, std::function<bool(SegmentNumber)> is_read)
      : client_(client), is_read_(std::move(is_read)) {}

  // upload_id: of a multipart upload that is not completed; empty: there is none.
  void remove_key(const KeyName& name, std::string upload_id = {});
  // A request that makes this key may still be under way. Its removal leaves a kWholeKey mark, and
  // is repeated when no such request can arrive any more; is_idle() does not wait for that.
  void expect_late(SegmentNumber number) { may_come_late_.insert(number); }
  // Only the last mark of a pack counts; several within a moment are one request.
  void mark_gone(SegmentNumber pack, std::string marks);
  // A start found the pack with these generations of marks. Its next marks get a new one, because a
  // request of the previous daemon may yet overwrite them.
  void inherit(SegmentNumber pack, std::vector<uint32_t> generations) {
    generations_[pack] = {std::move(generations), true};
  }
  // A start found this kWholeKey mark, which must stay. Its number remains busy.
  void keep_mark(SegmentNumber number) { kept_marks_.insert(number); }
  // Deletes a kGone key, after the key of its number if that is being removed.
  void remove_marks(const KeyName& name);
  // Sends the waiting marks at once. is_synced() is true again when the server has confirmed all
  // keys and marks so far.
  void sync();
  bool is_synced() const { return awaited_.empty(); }

  void step(uint64_t now_ns);
  uint64_t due_ns() const;
  bool is_idle() const { return chores_.empty(); }
  bool is_busy(SegmentNumber number) const {
    return chores_.contains(number) || kept_marks_.contains(number);
  }
  // No moment is waited for any more, and nothing tried again.
  void hurry() { is_hurried_ = true; }
  // What was not asked for yet stays in the bucket.
  void cancel_waiting();
  uint64_t errors() const { return errors_; }

  void on_s3_doubt(uint64_t tag) override;
  void on_s3_done(uint64_t tag, const Result<HttpAnswer>& answer) override;

 private:
  enum class Step : uint8_t { kAbort, kMark, kKey, kMarkWhole, kMarks, kDone };
  struct Chore {
    KeyName name;
    std::string upload_id;    // not aborted yet
    std::string marks;        // of the pack
    bool wants_mark = false;  // they are to be written
    bool wants_whole_mark = false;
    std::vector<uint32_t> old_marks;  // generations that may be in the bucket, and go after the key
    bool goes = false;                // the key itself
    Step under_way = Step::kDone;
    uint64_t due_ns = 0;  // as in schedule_
  };

  struct Generations {
    std::vector<uint32_t> all{0};  // the last is written
    bool is_spent = false;         // a late request may overwrite the last
  };

  struct Again {
    uint64_t due_ns = 0;
    KeyName name;
  };

  static Step next(const Chore& chore);
  void schedule(SegmentNumber number, Chore& chore, uint64_t due_ns);
  void post(SegmentNumber number, Chore& chore, Step step);
  uint32_t generation_for_marks(SegmentNumber pack);
  void confirm(SegmentNumber number, const Chore& chore, Step step);

  S3Client& client_;
  std::function<bool(SegmentNumber)> is_read_;
  std::map<SegmentNumber, Chore> chores_;
  std::set<std::pair<uint64_t, SegmentNumber>> schedule_;  // those not under way, by their time
  // The chores that sync() waits for. True: the marks that are under way suffice.
  std::map<SegmentNumber, bool> awaited_;
  std::unordered_map<SegmentNumber, Generations> generations_;  // of packs; absent: the default
  std::unordered_set<SegmentNumber> kept_marks_;
  std::unordered_set<SegmentNumber> may_come_late_;
  std::deque<Again> again_;  // those of them that were removed once
  uint32_t in_flight_ = 0;
  uint64_t now_ns_ = 0;
  uint64_t paused_until_ns_ = 0;  // kForeverNs: the pause begins with the next step()
  bool is_failing_ = false;       // which was told
  uint64_t errors_ = 0;
  bool is_hurried_ = false;
};

}  // namespace obj::s3
