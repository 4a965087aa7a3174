// SPDX-License-Identifier: Apache-2.0
// fabric/read_failover.hh -- seam: gives the reads of a broken path to another transport.
#pragma once

#include "base/result.hh"
#include "fabric/read_transport.hh"

namespace obj {

// Called where a transport would call ReadCompletions. The transport hands its copy of the order
// back, so that nobody else has to keep one.
class ReadFailover {
 public:
  virtual ~ReadFailover() = default;

  // The order broke with its connection, nobody hurried it, and its destination is free. True:
  // another transport has taken it, and will complete it.
  virtual bool take_over(const ReadOrder& order, const Error& why) = 0;
  virtual bool take_over(const CheckOrder& order, const Error& why) = 0;
  // The node's device has answered a read or a check.
  virtual void on_answered(SourceNode node) = 0;
};

}  // namespace obj
