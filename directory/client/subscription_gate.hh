// SPDX-License-Identifier: Apache-2.0
// directory/client/subscription_gate.hh -- lets a node hold back the subscriptions of objects that
// it locates in another way.
#pragma once

#include "base/object_id.hh"

namespace obj::directory {

class SubscriptionGate {
 public:
  virtual ~SubscriptionGate() = default;

  // Called for each subscribe(). True: the gate subscribes later, if that is still needed.
  virtual bool defers(const ObjectId& id) = 0;
  virtual void on_unsubscribed(const ObjectId& id) = 0;
};

}  // namespace obj::directory
