// SPDX-License-Identifier: Apache-2.0
#include "fabric/ucx/worker.hh"

#include "fabric/ucx/settings.hh"

namespace obj::ucx {

Result<std::unique_ptr<Worker>> Worker::create(const SettingsPlan& plan, const FrameSink& sink) {
  auto worker = try_create(plan, sink);
  const auto starts = [&] { return try_create(plan, sink).has_value(); };
  if (!worker && remove_refused_variables(plan, starts)) return try_create(plan, sink);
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
  worker_params.client_id = kOneDeviceClientId;
  worker_params.thread_mode = UCS_THREAD_MODE_SINGLE;
  ucp_worker_h worker = nullptr;
  status = ::ucp_worker_create(context, &worker_params, &worker);
  if (status != UCS_OK) return std::unexpected(error_of_call(status, "ucp_worker_create"));
  WorkerHandle owned_worker(worker, &::ucp_worker_destroy);

  std::unique_ptr<Worker> created(
      new Worker(std::move(owned_context), std::move(owned_worker), sink));
  created->uses_all_devices_ = plan.uses_all_devices;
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
