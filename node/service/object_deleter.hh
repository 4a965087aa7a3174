// SPDX-License-Identifier: Apache-2.0
// node/service/object_deleter.hh -- deletes objects, for clients and on the directory's orders.
#pragma once

#include "node/service/get_service.hh"
#include "node/service/service_context.hh"

namespace obj {

// Threads: the reactor thread.
class ObjectDeleter : public DeleteListener {
 public:
  ObjectDeleter(ServiceContext& context, GetService& gets) : context_(context), gets_(gets) {}

  // The id is free when this returns. The memory comes back when the last view is released.
  void delete_here(const ObjectId& id, Scope scope) override {
    if (scope == Scope::kMemoryAndStorage) context_.store.withdraw(id);
    if (context_.storage != nullptr) context_.storage->remove(id);
    gets_.on_deleted(id);
    context_.admission.wake();
  }

  // Answers when the other holders have deleted their copies too.
  void delete_everywhere(RequestId request, const ObjectId& id) {
    context_.counters.deletes++;
    delete_here(id, Scope::kMemoryAndStorage);
    if (context_.cluster == nullptr) return context_.answer(request, session::Outcome::kOk);
    if (!context_.cluster->remove(id, context_.now_ns, context_.answer_when_done(request))) {
      context_.answer(request, session::Outcome::kLimit);
    }
  }

 private:
  ServiceContext& context_;
  GetService& gets_;
};

}  // namespace obj
