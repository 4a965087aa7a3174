#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""How ci/rxe gets Debian's kernel, with fake apt programs and a tiny package. Uses no network."""
import concurrent.futures
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest
from unittest import mock

import planted_tree

sys.path.insert(0, str(planted_tree.CI / "rxe"))
import debian_kernel  # noqa: E402

RELEASE = "6.1.0-7-amd64"
MODULES = f"lib/modules/{RELEASE}/kernel"
RXE = f"{MODULES}/drivers/infiniband/sw/rxe/rdma_rxe.ko"
KEPT = [f"boot/vmlinuz-{RELEASE}", RXE, f"lib/modules/{RELEASE}/modules.builtin",
        f"{MODULES}/drivers/net/veth.ko", f"{MODULES}/net/sched/sch_tbf.ko"]
DROPPED = [f"{MODULES}/drivers/gpu/drm/drm.ko", f"{MODULES}/drivers/net/ethernet/e100.ko",
           f"{MODULES}/sound/snd.ko", "usr/share/doc/copyright"]

# apt-cache, apt-get and depmod. The archive has release 7; stale lists name release 6.
FAKE = r"""#!/bin/sh
echo "${0##*/} $*" >> "$FAKE/calls"
lists=$FAKE/system-lists
for word; do
  case $word in Dir::State::Lists=*) lists=${word#*=} ;; esac
done
case "${0##*/} $*" in
  depmod*)
    [ ! -e "$FAKE/depmod-fails" ] || { echo "depmod: ERROR: bad module"; exit 1; }
    touch "$2/lib/modules/$3/modules.dep" ;;
  *" depends linux-image-generic")
    [ -e "$FAKE/modules.deb" ] && echo '  Depends: linux-image-6.1.0-7-amd64' ;;
  *" depends linux-image-6.1.0-7-amd64")
    [ ! -e "$FAKE/modules.deb" ] || echo '  Depends: linux-modules-6.1.0-7-amd64' ;;
  *" download linux-modules-6.1.0-7-amd64")
    cp "$FAKE/modules.deb" "${word}_1_amd64.deb" ;;
  *" depends linux-image-amd64")
    [ ! -e "$FAKE/modules.deb" ] || exit 100
    [ -e "$lists/release" ] || { echo "E: No packages found"; exit 100; }
    printf 'linux-image-amd64\n  Depends: linux-image-6.1.0-%s-amd64\n' "$(cat "$lists/release")" ;;
  *" update")
    [ ! -e "$FAKE/offline" ] || { echo "Temporary failure resolving"; exit 100; }
    echo 7 > "$lists/release"
    [ ! -e "$FAKE/other-archive-down" ] || exit 100 ;;
  *" download linux-image-6.1.0-7-amd64")
    [ ! -e "$FAKE/offline" ] || exit 100
    sleep 0.1
    cp "$FAKE/package.deb" "${word}_1_amd64.deb" ;;
  *) echo "E: 404 Not Found"; exit 100 ;;
esac
"""


class DebianKernel(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.cache = self.folder / "the cache"
        self.lists = self.folder / "system-lists" / "release"
        self.lists.parent.mkdir()
        self.lists.write_text("7")
        for name in ("apt-cache", "apt-get", "depmod"):
            (self.folder / name).write_text(FAKE)
            (self.folder / name).chmod(0o755)
        (self.folder / "calls").touch()
        self.make_package(KEPT + DROPPED)
        self.enterContext(mock.patch.dict(
            os.environ, FAKE=str(self.folder), OBJ_RXE_CACHE=str(self.cache),
            PATH=f"{self.folder}:{os.environ['PATH']}"))
        self.machine = self.enterContext(mock.patch("platform.machine", return_value="x86_64"))

    def make_package(self, names):
        tree = pathlib.Path(tempfile.mkdtemp(dir=self.folder))
        for name in [*names, "DEBIAN/control"]:
            (tree / name).parent.mkdir(parents=True, exist_ok=True)
            (tree / name).write_text(name)
        (tree / "DEBIAN/control").write_text(
            "Package: kernel\nVersion: 1\nArchitecture: amd64\nMaintainer: x\nDescription: x\n")
        subprocess.run(["dpkg-deb", "--nocheck", "--build", tree, self.folder / "package.deb"],
                       check=True, capture_output=True)

    def fetch(self):
        return debian_kernel.find_or_fetch(lambda _: None)

    def calls(self, word):
        return [line for line in (self.folder / "calls").read_text().splitlines()
                if word in line.split()]

    def assert_refused(self, *words):
        """The message has these words, and the cache has nothing but a lock."""
        with self.assertRaises(debian_kernel.NoKernel) as caught:
            self.fetch()
        for word in words:
            self.assertIn(word, str(caught.exception))
        self.assertEqual([path for path in self.cache.glob("*") if path.suffix != ".lock"], [])

    def test_keeps_the_image_and_indexed_modules_but_no_hardware_drivers(self):
        kernel = self.fetch()
        self.assertEqual((kernel.release, kernel.image.read_text()), (RELEASE, KEPT[0]))
        files = [path for path in self.cache.rglob("*") if path.is_file()]
        expected = [kernel.root / name for name in [*KEPT, f"lib/modules/{RELEASE}/modules.dep"]]
        self.assertCountEqual(files, [*expected, kernel.root.with_suffix(".lock")])
        self.assertEqual(self.calls("update"), [])

    def test_cached_kernel_needs_no_apt(self):
        first = self.fetch()
        (self.folder / "calls").write_text("")
        self.assertEqual(self.fetch(), first)
        self.assertEqual((self.folder / "calls").read_text(), "")

    def test_empty_system_lists_stay_empty(self):
        self.lists.unlink()
        self.assertEqual(self.fetch().release, RELEASE)
        self.assertFalse(self.lists.exists())

    def test_stale_system_lists_stay_as_they_are(self):
        self.lists.write_text("6")
        self.assertEqual(self.fetch().release, RELEASE)
        self.assertEqual(self.lists.read_text(), "6")

    def test_unrelated_archive_may_be_down(self):
        self.lists.unlink()
        (self.folder / "other-archive-down").touch()
        self.assertEqual(self.fetch().release, RELEASE)

    def test_without_network_the_error_quotes_apt(self):
        (self.folder / "offline").touch()
        self.assert_refused("Temporary failure resolving", "Check the network")

    def test_truncated_package_leaves_nothing(self):
        package = self.folder / "package.deb"
        package.write_bytes(package.read_bytes()[:-20])
        self.assert_refused("could not be unpacked")

    def test_kernel_without_soft_roce_is_refused(self):
        self.make_package([name for name in KEPT if name != RXE])
        self.assert_refused("rdma_rxe.ko", "apt-cache policy")

    def test_failure_of_the_last_step_leaves_nothing(self):
        (self.folder / "depmod-fails").touch()
        self.assert_refused("bad module")

    def test_damaged_entry_and_remains_of_a_killed_run_are_replaced(self):
        kernel = self.fetch()
        kernel.image.unlink()
        (kernel.root.with_suffix(".unpacking") / "root").mkdir(parents=True)
        self.assertTrue(self.fetch().image.exists())

    def test_concurrent_runs_download_once(self):
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            kernels = set(pool.map(lambda _: self.fetch(), range(4)))
        self.assertEqual((len(kernels), len(self.calls("download"))), (1, 1))

    def test_modules_may_be_compressed_below_usr_and_in_a_package_of_their_own(self):
        self.make_package([f"usr/{RXE}.zst"])
        (self.folder / "package.deb").rename(self.folder / "modules.deb")
        self.make_package(KEPT[:1])
        kernel = self.fetch()
        self.assertTrue(kernel.image.exists() and (kernel.root / f"{RXE}.zst").exists())

    def test_modules_for_the_ramdisk_are_decompressed(self):
        for name, packer in ("a.ko", "cat"), ("a.ko.xz", "xz"), ("a.ko.zst", "zstd"):
            (self.folder / name).write_bytes(subprocess.check_output([packer], input=b"module"))
            self.assertEqual(debian_kernel.module_bytes(self.folder / name), b"module")

    def test_other_architecture_is_named(self):
        self.machine.return_value = "aarch64"
        self.assert_refused("aarch64", "Debian container")

    def test_missing_program_names_the_setup_command(self):
        with mock.patch("shutil.which", return_value=None):
            self.assert_refused("ci/setup --with guest")

    def test_full_disk_names_the_variable(self):
        with mock.patch("shutil.disk_usage", return_value=mock.Mock(free=1 << 20)):
            self.assert_refused("needs 300 MiB", "OBJ_RXE_CACHE")

    def test_unusable_cache_folder_names_the_variable(self):
        self.cache.write_text("not a folder")
        self.assert_refused("OBJ_RXE_CACHE")


if __name__ == "__main__":
    unittest.main()
