# SPDX-License-Identifier: Apache-2.0
"""How a guest of QEMU starts: Debian's own kernel, every instruction emulated, two CPUs. Needs no KVM."""
import collections
import os
import shutil
import subprocess

import debian_kernel

# Loaded at boot. The guest loads any other module on demand from the cached kernel's folder.
MODULES = ["virtio_pci", "9p", "9pnet_virtio", "overlay", "dummy", "veth", "sch_netem", "crc32_generic",
           "rdma_ucm", "rdma_rxe", "loop", "dm_mod", "dm_flakey"]
APPLETS = ["sh", "mount", "insmod", "mkdir", "switch_root"]

Boot = collections.namedtuple("Boot", "command environment")


def make_ramdisk(folder, kernel):
    """busybox, the modules, and boot-qemu as /init."""
    root = folder / "ramdisk"
    for name in ("bin", "modules", "proc", "sys", "dev", "lower", "rw", "new"):
        (root / name).mkdir(parents=True)
    shutil.copy(debian_kernel.program("busybox"), root / "bin")
    for applet in APPLETS:
        (root / "bin" / applet).symlink_to("busybox")
    order = dict.fromkeys(path for module in MODULES for path in debian_kernel.module_files(kernel, module))
    for path in order:
        (root / "modules" / path.stem).write_bytes(debian_kernel.module_bytes(path))
    (root / "modules" / "order").write_text("".join(f"{path.stem}\n" for path in order))
    shutil.copy(folder / "guest" / "boot-qemu", root / "init")
    names = subprocess.run(["find", "."], cwd=root, capture_output=True, check=True).stdout
    with (folder / "initrd").open("wb") as image:
        subprocess.run(["cpio", "--create", "--format=newc", "--quiet"], cwd=root, input=names, stdout=image,
                       check=True)
    shutil.rmtree(root)


def share(path, tag, more=""):
    escaped = str(path).replace(",", ",,")
    return ["-virtfs", f"local,path={escaped},mount_tag={tag},security_model=none{more}"]


def boot(folder, out, memory_bytes, say):
    for name in ("qemu-system-x86_64", "busybox", "cpio", "modprobe", "ip", "rdma"):
        debian_kernel.program(name)
    kernel = debian_kernel.find_or_fetch(say)
    make_ramdisk(folder, kernel)
    shares = share("/", "root", ",readonly=on,multidevs=remap") + share(folder, "job")
    shares += share(kernel.modules, "modules", ",readonly=on")
    if out:
        shares += share(out, "out")
    parameters = f'console=ttyS0 loglevel=5 panic=-1 mitigations=off obj_job="{folder}" obj_out="{out or ""}"'
    cpus = ["-accel", "tcg,thread=multi", "-smp", "2"]
    if os.environ.get("GUEST_COUNTS"):
        cpus = ["-accel", "tcg", "-icount", "shift=0"]
    command = ["qemu-system-x86_64", *cpus, "-cpu", "max",
               "-m", f"{memory_bytes >> 20}M", "-display", "none", "-no-reboot", "-nic", "none", "-monitor", "none",
               "-serial", "stdio", "-kernel", str(kernel.image), "-initrd", str(folder / "initrd"),
               "-append", parameters, *shares]
    return Boot(command, {})
