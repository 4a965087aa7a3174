# SPDX-License-Identifier: Apache-2.0
"""Two checkpoints of the name "run", which the package of a release has saved.

Run with PyTorch and the package of commit 643ad1ed, this script writes their objects into
checkpoints.json. With that of e915204c it saves step 2 before step 1, into packed_checkpoints.json.
With that of 556135a5, which has the last commits without a description, into checkpoints_0_4.json.
With that of 0232a193, whose commits have a description and a pickle, into checkpoints_0_5.json.
"""
import base64
import contextlib
import json
import pathlib
import tempfile

import objd

FILE = pathlib.Path(__file__).with_suffix(".json")
PACKED = FILE.with_name("packed_checkpoints.json")
OF_0_4 = FILE.with_name("checkpoints_0_4.json")
OF_0_5 = FILE.with_name("checkpoints_0_5.json")
HAS_STEPS = not objd.__version__.startswith("0.2")


def state(step):
    import torch

    return {"model": {"w": torch.arange(35.0).view(5, 7) + step, "b": torch.ones(3).bfloat16()},
            "none": torch.zeros(0, 2), "step": step}


def load(store, file=FILE):
    """Puts the objects back as they were stored."""
    for name, (scope, data, metadata) in json.loads(file.read_text()).items():
        options = objd._core.PutOptions(name, None, False, scope, None, False, 1, False, False,
                                        True)
        with store.scope(scope, lasting=True) if scope else contextlib.nullcontext():
            store._put(name, [base64.b64decode(data)], base64.b64decode(metadata), 10, options)


def save_rank(rank, socket, folder):
    import torch.distributed.checkpoint as dcp
    from torch import distributed
    from torch.distributed.tensor import Shard, distribute_tensor, init_device_mesh

    from objd.torch import CheckpointWriter

    distributed.init_process_group("gloo", f"file://{folder}/group", rank=rank, world_size=2)
    for step in (2, 1) if HAS_STEPS else (1, 2):
        saved = state(step)
        saved["model"]["w"] = distribute_tensor(saved["model"]["w"], init_device_mesh("cpu", (2,)),
                                                [Shard(0)])
        options = {"step": step} if HAS_STEPS else {}
        dcp.save(saved, storage_writer=CheckpointWriter(objd.connect(socket), "run", **options))
    distributed.destroy_process_group()


def main():
    import torch.multiprocessing

    with objd.start(memory="32M") as store, tempfile.TemporaryDirectory() as folder:
        torch.multiprocessing.start_processes(save_rank, (store.socket, folder), 2,
                                              start_method="fork")
        objects = {}
        for entry in sorted(store.list(), key=lambda entry: entry.version):
            view = store.get_buffer(entry.name)
            objects[entry.name] = [entry.scope, *(base64.b64encode(each).decode()
                                                  for each in (view, view.obj.metadata(1 << 20)))]
        file = {"0.2": FILE, "0.3": PACKED, "0.4": OF_0_4, "0.5": OF_0_5}[objd.__version__[:3]]
        file.write_text(json.dumps(objects, indent=1) + "\n")


if __name__ == "__main__":
    main()
