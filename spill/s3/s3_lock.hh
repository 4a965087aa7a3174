// SPDX-License-Identifier: Apache-2.0
// spill/s3/s3_lock.hh -- the key by which a daemon claims the keys of its node id.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "spill/s3/documents.hh"
#include "spill/s3/s3_client.hh"

namespace obj::s3 {

// A round writes this daemon's lock and then lists all locks, so of two daemons at least one sees
// the other. The lock's name also records how far the numbers of keys have come.
//
// Lifetime: the client must outlive it.
class S3Lock : public S3Listener {
 public:
  static constexpr Error kRival{
      ErrorCode::kExists, 0,
      "another objd with this node_id uses the bucket: give each its own "
      "node_id or prefix; the lock of one that has ended expires in 90 s"};

  // `identity`: the same after a restart, and different for other daemons. 0: there is no lock.
  S3Lock(S3Client& client, uint32_t owner, uint64_t identity);

  // A listing of all locks begins, and note() gets its keys. note() returns false for a key that is
  // not a lock.
  void begin_listing();
  bool note(const ListedKey& key, int64_t date_s);
  bool has_rival() const { return has_rival_; }
  uint32_t greatest_number() const { return greatest_number_; }

  // `next_number`: of the next key that is written.
  void step(uint64_t now_ns, uint32_t next_number);
  uint64_t due_ns() const;
  // The first round has ended. If it failed, writes find out for themselves what is wrong.
  bool is_settled() const { return is_settled_; }
  // REQUIRES: no request is in flight, and step() is called no more.
  void release();

  void on_s3_done(uint64_t tag, const Result<HttpAnswer>& answer) override;

 private:
  enum Tag : uint8_t { kPut, kList, kDelete };

  S3Client& client_;
  const std::string prefix_;
  const uint64_t identity_;
  std::string name_;                   // of the last lock that was written
  uint32_t number_ = 0;                // in that name
  std::vector<std::string> outdated_;  // own and expired locks of the last listing
  uint32_t greatest_number_ = 0;
  uint64_t renew_ns_ = 0;
  bool is_in_round_ = false;
  bool is_settled_;
  bool has_rival_ = false;
};

}  // namespace obj::s3
