// SPDX-License-Identifier: Apache-2.0
// tests/fabric/manual_records.hh -- a source of records that replies when the test says so.
#pragma once

#include <gtest/gtest.h>

#include <map>
#include <utility>

#include "fabric/record_source.hh"

namespace obj {

class ManualRecords : public RecordSource {
 public:
  Ticket request(const RecordRequest& request, Done done) override {
    open[++last] = {request, std::move(done)};
    return last;
  }
  void release(Ticket ticket) override { EXPECT_EQ(open.erase(ticket), 1U); }

  std::map<Ticket, std::pair<RecordRequest, Done>> open;
  Ticket last = 0;
};

}  // namespace obj
