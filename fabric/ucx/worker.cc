// SPDX-License-Identifier: Apache-2.0
#include "fabric/ucx/worker.hh"

#include <cstdlib>
#include <set>
#include <string>
#include <vector>

#include "base/parse.hh"
#include "fabric/listening_port.hh"
#include "fabric/ucx/settings.hh"

namespace obj::ucx {
namespace {

constexpr const char* kDataPortVariable = "UCX_TCP_PORT_RANGE";

// UCX binds the data port to the first address of each interface. Some container networks give
// many interfaces the same one, and only the first of those can have the port. Empty: all can.
std::string interfaces_with_own_address() {
  std::set<std::string> names;
  std::set<std::string> addresses;
  std::vector<std::string> chosen;
  bool has_twins = false;
  for (const InterfaceAddress& each : interface_addresses()) {
    const std::string& name = each.interface;
    if (!each.is_running || each.address.is_ipv6() || !names.insert(name).second) continue;
    if (addresses.insert(to_string(each.address.storage)).second) {
      chosen.push_back(name);
    } else {
      has_twins = true;
    }
  }
  return has_twins ? join_list(chosen) : "";
}

// UCX would abort.
bool has_too_many_interfaces(const SettingsPlan& plan) {
  constexpr size_t kInterfacesMax = 120;
  if (!plan.net_devices.empty() && plan.net_devices != "all") {
    return split_list(plan.net_devices).size() > kInterfacesMax;
  }
  std::set<std::string> names;
  for (const InterfaceAddress& each : interface_addresses()) {
    if (each.is_running && (!each.address.is_ipv6() || each.address.is_global())) {
      names.insert(each.interface);
    }
  }
  return names.size() > kInterfacesMax;
}

}  // namespace

// UCX gets one port at a time. Given a range in which all are taken, it would try for ever.
Result<std::unique_ptr<Worker>> Worker::create(const SettingsPlan& plan, const FrameSink& sink,
                                               const PortRules& rules) {
  SettingsPlan own = plan;
  if (rules.has_range() && own.net_devices.empty()) own.net_devices = interfaces_with_own_address();
  if (has_too_many_interfaces(own)) {
    return std::unexpected(Error{ErrorCode::kLimit, 0,
                                 "ucp_init, which takes at most 120 interfaces; listen on one "
                                 "address, or name fewer in net_devices"});
  }
  Result<std::unique_ptr<Worker>> worker;
  const auto starts = [&] { return try_create(own, sink).has_value(); };
  const auto created = on_free_port(rules, [&](uint16_t port) -> Result<void> {
    if (port != 0) {
      own.defaults[kDataPortVariable] = std::to_string(port);
      ::unsetenv(kDataPortVariable);
    }
    worker = try_create(own, sink);
    if (!worker && remove_refused_variables(own, starts)) worker = try_create(own, sink);
    if (port != 0) ::unsetenv(kDataPortVariable);  // a successor must not inherit it
    if (!worker) return std::unexpected(worker.error());
    return {};
  });
  if (!created) return std::unexpected(created.error());
  return worker;
}

Result<std::unique_ptr<Worker>> Worker::try_create(const SettingsPlan& plan,
                                                   const FrameSink& sink) {
  OBJ_TRY(const ConfigHandle config, read_config(plan));

  ucp_params_t context_params{};
  context_params.field_mask = UCP_PARAM_FIELD_FEATURES | UCP_PARAM_FIELD_NAME;
  context_params.features = UCP_FEATURE_AM | UCP_FEATURE_WAKEUP;
  context_params.name = "objd";
  ucp_context_h context = nullptr;
  ucs_status_t status = ::ucp_init(&context_params, config.get(), &context);
  if (status != UCS_OK) {
    // Where none are named UCX takes any.
    const char* const call = plan.net_devices.empty()
                                 ? "ucp_init"
                                 : "ucp_init; net_devices must name network devices that are up";
    return std::unexpected(error_of_call(status, call));
  }
  ContextHandle owned_context(context, &::ucp_cleanup);

  ucp_worker_params_t worker_params{};
  worker_params.field_mask = UCP_WORKER_PARAM_FIELD_THREAD_MODE | UCP_WORKER_PARAM_FIELD_CLIENT_ID;
  worker_params.client_id = kClientId;
  worker_params.thread_mode = UCS_THREAD_MODE_SINGLE;
  ucp_worker_h worker = nullptr;
  status = ::ucp_worker_create(context, &worker_params, &worker);
  if (status != UCS_OK) return std::unexpected(error_of_call(status, "ucp_worker_create"));
  WorkerHandle owned_worker(worker, &::ucp_worker_destroy);

  std::unique_ptr<Worker> created(
      new Worker(std::move(owned_context), std::move(owned_worker), sink));
  if (const auto attached = created->attach(); !attached) {
    return std::unexpected(attached.error());
  }
  return created;
}

Result<void> Worker::attach() {
  ucp_am_handler_param_t handler{};
  handler.field_mask = UCP_AM_HANDLER_PARAM_FIELD_ID | UCP_AM_HANDLER_PARAM_FIELD_FLAGS |
                       UCP_AM_HANDLER_PARAM_FIELD_CB | UCP_AM_HANDLER_PARAM_FIELD_ARG;
  handler.id = kFrameMessageId;
  handler.flags = UCP_AM_FLAG_WHOLE_MSG;
  handler.cb = &Worker::on_active_message;
  handler.arg = this;
  ucs_status_t status = ::ucp_worker_set_am_recv_handler(worker_.get(), &handler);
  if (status != UCS_OK) {
    return std::unexpected(error_of_call(status, "ucp_worker_set_am_recv_handler"));
  }
  status = ::ucp_worker_get_efd(worker_.get(), &fd_);
  if (status != UCS_OK) return std::unexpected(error_of_call(status, "ucp_worker_get_efd"));
  return {};
}

ucs_status_t Worker::on_active_message(void* self, const void* header, size_t header_bytes,
                                       void* data, size_t data_bytes,
                                       const ucp_am_recv_param_t* param) {
  const bool is_rendezvous = (param->recv_attr & UCP_AM_RECV_ATTR_FLAG_RNDV) != 0;
  const bool is_named = (param->recv_attr & UCP_AM_RECV_ATTR_FIELD_REPLY_EP) != 0;
  const auto* const bytes = static_cast<const std::byte*>(data);
  static_cast<Worker*>(self)->sink_({
      .from = is_named ? param->reply_ep : nullptr,
      .header = {static_cast<const std::byte*>(header), header_bytes},
      .payload = is_rendezvous ? std::span<const std::byte>() : std::span(bytes, data_bytes),
      .rendezvous = is_rendezvous ? data : nullptr,
      .payload_bytes = data_bytes,
  });
  return UCS_OK;
}

}  // namespace obj::ucx
