# SPDX-License-Identifier: Apache-2.0
"""A worker for CPUs that reports to connectors as the one for GPUs does."""
from vllm.v1.worker import cpu_worker, gpu_worker


class Worker(cpu_worker.CPUWorker):
    # The CPU's returns None on further ranks, which no connector survives.
    execute_model = gpu_worker.Worker.execute_model
