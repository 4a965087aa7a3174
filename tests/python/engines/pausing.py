# SPDX-License-Identifier: Apache-2.0
"""vLLM's scheduler, which a test can pause between a connector's lookup and its read."""
import os
import pathlib
import time

from vllm.v1.core.sched import scheduler


class Scheduler(scheduler.Scheduler):
    """Server.paused_before_read() is the other side."""

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        folder = pathlib.Path(os.environ["OBJ_SERVER_FOLDER"])
        update = self.connector.update_state_after_alloc

        def pause_and_update(request, blocks, promised):
            if promised and (folder / "pause").exists():
                paused = (folder / "pause").rename(folder / "paused")
                while paused.exists():
                    time.sleep(0.01)
            update(request, blocks, promised)

        self.connector.update_state_after_alloc = pause_and_update
