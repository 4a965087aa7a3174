// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/device/address_port.hh"

#include <netdb.h>
#include <rdma/rdma_cma.h>

#include <memory>

namespace obj::verbs {
namespace {

template <auto Destroy>
struct Destroyer {
  template <class Object>
  void operator()(Object* object) const noexcept {
    static_cast<void>(Destroy(object));
  }
};
using AddressHandle = std::unique_ptr<addrinfo, Destroyer<::freeaddrinfo>>;
using EventsHandle = std::unique_ptr<rdma_event_channel, Destroyer<::rdma_destroy_event_channel>>;
using IdHandle = std::unique_ptr<rdma_cm_id, Destroyer<::rdma_destroy_id>>;

// Digits only: a name would have to be asked for elsewhere, for as long as that takes.
AddressHandle parse(const std::string& address) {
  addrinfo hints{};
  hints.ai_flags = AI_NUMERICHOST;
  addrinfo* found = nullptr;
  const bool is_bracketed = address.starts_with('[') && address.ends_with(']');
  const std::string digits = is_bracketed ? address.substr(1, address.size() - 2) : address;
  if (::getaddrinfo(digits.c_str(), nullptr, &hints, &found) != 0) return nullptr;
  return AddressHandle(found);
}

}  // namespace

std::optional<PortName> port_of_address(const std::string& address) {
  const AddressHandle parsed = parse(address);
  if (parsed == nullptr) return std::nullopt;
  const EventsHandle events(::rdma_create_event_channel());
  if (events == nullptr) return std::nullopt;
  rdma_cm_id* created = nullptr;
  if (::rdma_create_id(events.get(), &created, nullptr, RDMA_PS_TCP) != 0) return std::nullopt;
  const IdHandle id(created);
  // The port number is 0, so no port of the network is taken from anybody.
  if (::rdma_bind_addr(id.get(), parsed->ai_addr) != 0 || id->verbs == nullptr) return std::nullopt;
  return PortName{::ibv_get_device_name(id->verbs->device), id->port_num};
}

}  // namespace obj::verbs
