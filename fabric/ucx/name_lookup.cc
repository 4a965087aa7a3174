// SPDX-License-Identifier: Apache-2.0
#include "fabric/ucx/name_lookup.hh"

#include <cstdint>
#include <utility>

namespace obj::ucx {
namespace {

constexpr uint32_t kLookupsMax = 64;
constexpr Error kUnderWay{ErrorCode::kTimeout, 0, "address: the name server has not answered yet"};

}  // namespace

Result<void> NameLookup::open_queue() {
  if (queue_ != nullptr) return {};
  if (workers_ == nullptr) {
    OBJ_TRY(own_pool_, WorkerPool::create(0));
    workers_ = own_pool_.get();
  }
  queue_ = workers_->open(JobKind::kMayHang, kLookupsMax);
  return {};
}

void NameLookup::look_up(const std::string& text, Name& name) {
  const auto found = std::make_shared<Result<SocketAddress>>(std::unexpected(kUnderWay));
  name.is_looked_up = true;
  queue_->post([found, text] { *found = parse_socket_address(text); },
               [found, &name] {
                 // A name server that has forgotten the name is no reason to forget the address.
                 if (*found || !name.known) name.known = *found;
                 name.is_looked_up = false;
               });
}

Result<SocketAddress> NameLookup::find(const std::string& text) {
  const auto digits = parse_numeric_address(text);
  if (digits || digits.error().code != ErrorCode::kNotFound) return digits;
  if (const auto opened = open_queue(); !opened) return std::unexpected(opened.error());
  // Only this call needs the answers, so its own pool needs no reactor.
  if (own_pool_ != nullptr) own_pool_->progress(kLookupsMax);
  Name& name = names_.try_emplace(text, Name{std::unexpected(kUnderWay)}).first->second;
  if (!name.is_looked_up) look_up(text, name);
  return name.known;
}

}  // namespace obj::ucx
