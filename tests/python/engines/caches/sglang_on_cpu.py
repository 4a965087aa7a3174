# SPDX-License-Identifier: Apache-2.0
"""Lets SGLang run without a GPU. As a program, it takes the options of sglang.launch_server.

It replaces the pinning of memory, and the kernels that copy between the pools of device and host.
All that faces a storage backend stays SGLang's own.
"""
import multiprocessing
import runpy

from sglang.srt.mem_cache.pool_host import base, common, mha


def do_nothing(*_, **__):
    pass


def buffers_of(pool, layer):
    """Returns the device's and the host's buffer, for keys and for values."""
    return ((pool.device_k_buffers[layer], pool.k_data_refs[layer]),
            (pool.device_v_buffers[layer], pool.v_data_refs[layer]))


def load_layer(pool, _device_pool, host_slots, device_slots, layer, *_, **__):
    for device, host in buffers_of(pool, layer):
        device[device_slots] = host[host_slots]


def save_layers(pool, _device_pool, host_slots, device_slots, *_):
    for layer in range(pool.layer_num):
        for device, host in buffers_of(pool, layer):
            host[host_slots] = device[device_slots]


base.HICACHE_HOST_MEMORY_RESERVE_BYTES = 0  # it would ask for 10 GiB of free memory
common._cuda_host_register = do_nothing
common._cuda_host_unregister.__code__ = do_nothing.__code__  # other modules have imported it
mha.MHATokenToKVPoolHost.load_to_device_per_layer = load_layer
mha.MHATokenToKVPoolHost.backup_from_device_all_layer = save_layers

if __name__ == "__main__":
    from sglang.srt.layers.rotary_embedding import base as rotary

    rotary._is_cpu = True  # it then takes its plain PyTorch code
    multiprocessing.set_start_method("fork")  # the children keep the replacements
    multiprocessing.set_start_method = do_nothing
    runpy.run_module("sglang.launch_server", run_name="__main__")
