# SPDX-License-Identifier: Apache-2.0
"""The daemons' state has one lasting place, and stays with the objects that it describes.

A reboot is a kill that also empties the socket's folder.
"""
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import time
import unittest

from support import OBJD, OBJDIR, ClusterCase, free_address, new_folder, wait_until
from support.trees import read

RELEASE = pathlib.Path(__file__).parent / "release_0_5"


def state_of(node):
    return pathlib.Path(node.status()["config"]["state_directory"]["value"])


def reboot(node):
    node.kill()
    for path in node.folder.glob("objd.sock*"):
        path.unlink()


def scopes_of(node):
    return node.run("scopes").decode()


def has(node, name):
    return node.works("stat", f"name:{name}")


class StateCase(ClusterCase):
    def put_folder(self, node, count=8):
        folder = new_folder(self) / "model"
        folder.mkdir()
        for number in range(count):
            (folder / str(number)).write_bytes(os.urandom(1 << 20))
        node.run("put", folder)

    def get_folder(self, node):
        """Returns the number of files, or None if the get fails."""
        copy = new_folder(self) / "copy"
        works = node.works("--timeout", "5000", "get", "name:model/", copy)
        return len(os.listdir(copy)) if works else None


class Reboots(StateCase):
    def test_objdir_remembers_a_delete_that_a_node_has_missed(self):
        self.cluster.directory_addresses.append(address := free_address())
        directory = self.cluster.prepare(installed=OBJDIR, listen=address).start()
        holder, other = self.cluster.add(has_storage=True), self.cluster.add()
        for name in "deleted", "kept":
            holder.run("put", "--durable", "--name", name, "-", data=b"data")
        holder.stop()
        other.run("rm", "name:deleted")
        directory.kill()
        directory.start()
        holder.start()
        self.assertEqual(other.get("kept"), 4)
        self.assertFalse(has(holder, "deleted"))

    def test_a_folder_is_whole_or_fails_after_the_directorys_node_has_rebooted(self):
        self.cluster.reserve_directories()
        first, second = self.cluster.add(), self.cluster.add(object_store_memory="64M")
        wait_until(lambda: len(first.report("nodes")["nodes"]) == 2)
        self.put_folder(first, 24)
        second.run("rm", "name:unknown")  # returns when the leader has stored who holds the folder
        number = first.cluster()["node"]
        reboot(first)
        self.assertEqual(first.start().cluster()["node"], number)
        wait_until(lambda: second.works("rm", "name:unknown"))
        self.assertIn(self.get_folder(second), (None, 24))

    def test_a_node_has_one_state_whether_a_login_or_cron_starts_it(self):
        def state_line(socket):
            shown = subprocess.check_output([OBJD, "--config", os.devnull, "--print-config",
                                             "--listen", "127.0.0.1:7471", "--socket", socket])
            return next(line for line in shown.splitlines() if line.startswith(b"state_directory"))

        of_login = state_line(f"/run/user/{os.geteuid()}/objd/objd.sock")
        self.assertEqual(state_line(f"/tmp/objd-{os.geteuid()}/objd.sock"), of_login)
        self.assertNotEqual(state_line("/tmp/another/objd.sock"), of_login)

    def test_puts_and_gets_work_while_a_node_of_the_last_run_is_missing(self):
        self.cluster.reserve_directories()
        first, second = self.cluster.add(), self.cluster.add()
        second.run("put", "--name", "shell", "-", data=b"old")
        reboot(second)
        reboot(first)
        first.start().put("shell", 5)
        self.assertEqual(self.cluster.add().get("shell"), 5)


class SpillDirectories(StateCase):
    def with_folder_on_two_disks(self, **settings):
        disks = new_folder(self), new_folder(self)
        node = self.cluster.prepare(spill_directory=",".join(map(str, disks)), **settings).start()
        self.put_folder(node)
        node.stop()
        self.assertEqual(self.get_folder(node.start()), 8)
        node.stop()
        return node, disks

    def test_a_new_disk_leaves_a_gap(self):
        for settings in {}, {**self.cluster.common, "directory_listen": free_address()}:
            with self.subTest(settings=settings):
                node, disks = self.with_folder_on_two_disks(**settings)
                fuller = max(disks, key=lambda disk: len(list(disk.glob("*.seg"))))
                shutil.rmtree(fuller)
                fuller.mkdir()
                node.start().wait_for_log(f"spill_directory_missing directory={fuller}")
                self.assertIsNone(self.get_folder(node))
                node.stop()
                self.assertEqual(node.start().log().count("spill_directory_missing"), 1)

    def test_a_lost_journal_leaves_a_gap(self):
        node, _ = self.with_folder_on_two_disks()
        shutil.rmtree(node.folder / "state")
        node.start().wait_for_log("journal_missing .*set state_directory")
        self.assertIsNone(self.get_folder(node))

    def test_a_node_alone_may_use_other_directories_in_between(self):
        node, _ = self.with_folder_on_two_disks()
        disks = node.settings["spill_directory"]
        node.settings["spill_directory"] = new_folder(self)
        node.start().stop()
        node.settings["spill_directory"] = disks
        self.assertEqual(self.get_folder(node.start()), 8)

    def test_a_crash_of_a_node_alone_stays_with_the_directories_that_it_had(self):
        node, _ = self.with_folder_on_two_disks()
        whole, other = node.settings["spill_directory"], new_folder(self)
        node.settings["spill_directory"] = other
        node.start().kill()
        node.settings["spill_directory"] = whole
        self.assertEqual(self.get_folder(node.start()), 8)

    def test_a_restart_may_add_one(self):
        node, _ = self.with_folder_on_two_disks()
        node.start().run("scope", "create", "models", "--lasting")
        node.settings["spill_directory"] += f",{new_folder(self)}"
        node.configure()
        node.restart()
        node.stop()
        self.assertEqual(self.get_folder(node.start()), 8)
        self.assertIn("models", scopes_of(node))
        self.assertNotIn("_missing", node.log())

    def test_the_state_stays_on_them_where_the_default_folder_is_in_memory(self):
        disk = self.enterContext(tempfile.TemporaryDirectory(dir=os.path.dirname(OBJDIR)))
        kind = subprocess.check_output(["stat", "-f", "-c", "%T", disk], text=True).strip()
        if kind in ("tmpfs", "ramfs", "overlayfs"):
            self.skipTest("the build is on no disk")
        for variable in "XDG_STATE_HOME", "STATE_DIRECTORY":
            with tempfile.TemporaryDirectory(dir="/dev/shm") as memory:
                node = self.cluster.prepare(spill_directory=disk, env={variable: memory},
                                            directory_listen=free_address(), **self.cluster.common)
                node.start().run("scope", "create", variable, "--lasting")
                self.assertIn("XDG_STATE_HOME", scopes_of(node))
                node.stop()
                self.assertEqual(os.listdir(memory), [])

    def test_the_state_follows_them_to_another_socket_but_not_their_copy(self):
        settings = {**self.cluster.common, "directory_listen": free_address()}
        first = self.cluster.prepare(has_storage=True, **settings).start()
        first.run("scope", "create", "models", "--lasting")
        number, old = first.cluster()["node"], state_of(first)
        first.stop()

        copy = new_folder(self)
        shutil.copytree(first.folder / "spill", copy, dirs_exist_ok=True)
        clone = self.cluster.prepare(spill_directory=copy, **settings).start()
        self.assertNotIn("models", scopes_of(clone))
        clone.stop()

        moved = self.cluster.prepare(spill_directory=first.folder / "spill", **settings).start()
        self.assertIn("models", scopes_of(moved))
        self.assertEqual(moved.cluster()["node"], number)
        wait_until(lambda: not list(old.iterdir()))
        self.assertNotIn("journal_missing", moved.log())


class Litter(StateCase):
    def test_a_start_removes_only_old_state_that_nothing_needs(self):
        env = {"XDG_STATE_HOME": str(new_folder(self))}
        nodes = {name: self.cluster.prepare(env=env, **settings).start() for name, settings in {
            "old": {}, "recent": {}, "running": {}, "storage": {"has_storage": True},
            "directory": self.cluster.common}.items()}
        states = {name: state_of(node) for name, node in nodes.items()}
        for name, node in nodes.items():
            if name != "running":
                node.stop(signal.SIGKILL)
            then = time.time() - (29 if name == "recent" else 31) * 24 * 3600
            for path in states[name].iterdir():
                os.utime(path, (then, then))
        self.cluster.prepare(env=env).start()
        self.assertEqual([name for name, state in states.items() if not state.exists()], ["old"])


class Release05(StateCase):
    def test_a_cluster_finds_its_objects_scopes_and_deletes(self):
        top = new_folder(self)
        subprocess.run(["tar", "-xf", RELEASE / "disks.tar.xz", "-C", top], check=True)
        self.cluster.reserve_directories()
        nodes = [self.cluster.add(node_id=number, socket=top / f"{number}/objd.sock",
                                  spill_directory=disks)
                 for number, disks in ((1, f"{top}/1/a,{top}/1/b"), (2, f"{top}/2/a"))]
        self.check(nodes)
        wait_until(lambda: not [*top.rglob("*.journal"), *top.rglob("*.decisions")])
        for node in reversed(nodes):
            node.stop()
        self.check([node.start() for node in nodes])

    def start_with_files(self, *names):
        top = new_folder(self)
        subprocess.run(["tar", "-xf", RELEASE / "files.tar.xz", "-C", top], check=True)
        places = [dict(socket=top / name / "objd.sock", spill_directory=top / name / "a")
                  for name in names]
        if len(names) == 1:
            return [self.cluster.prepare(**places[0]).start()]
        self.cluster.reserve_directories()
        return [self.cluster.add(node_id=name, **place) for name, place in zip(names, places)]

    def test_a_cluster_finds_its_files_marks_and_gaps(self):
        nodes = self.start_with_files("1", "2")
        for node in nodes:
            self.check_files(node)
        for node in reversed(nodes):
            node.stop()
        self.check_gap([node.start() for node in nodes][1])
        self.check_removals(nodes[0])

    def test_a_node_that_is_alone_finds_its_files_and_marks(self):
        [node] = self.start_with_files("alone")
        self.check_files(node)
        node.stop()
        self.check_removals(node.start())

    def test_a_node_that_is_alone_finds_its_gap(self):
        [node] = self.start_with_files("crashed")
        node.stop()
        self.check_gap(node.start())

    def check_files(self, node):
        node.run("get", "name:whole/", whole := new_folder(self) / "whole")
        self.assertEqual(read(whole), {"plain": b"plain", "script": b"script", "empty": None})
        self.assertEqual([os.access(whole / name, os.X_OK) for name in ("plain", "script")],
                         [False, True])
        node.run("get", "name:parts/", parts := new_folder(self) / "parts")
        self.assertEqual(read(parts), {"plain": b"plain" * 100, "renamed": b"old" * 100,
                                       "leaving": b"leaving" * 100, "arrived": b"leaving" * 100})
        self.assertIn("has not finished",
                      node.call("--timeout", "300", "get", "name:unfinished/", parts).stderr)

    def check_gap(self, node):
        copy = new_folder(self) / "copy"
        self.assertIn("may have lost files", node.call("get", "name:crashed/", copy).stderr)
        node.run("forget", "--gaps")
        node.run("get", "name:crashed/", copy)
        self.assertEqual(read(copy), {"stored": b"stored"})

    def check_removals(self, node):
        node.run("rm", "name:parts/leaving")
        self.assertEqual(node.run("get", "name:parts/arrived", "-"), b"leaving" * 100)
        node.run("rm", "--prefix", "", "--force")
        wait_until(lambda: not node.report("scopes")["scopes"] and not node.run("ls", "--quiet"))

    def check(self, nodes):
        for node in nodes:
            for name in "plain-1", "plain-2", "lasting-1", "lasting-2", "replicated":
                self.assertEqual(node.run("get", f"name:{name}", "-").decode(), name)
            self.assertEqual(self.get_folder(node), 2)
            for name in "missed", "deleted-1", "deleted-2", "ended-1", "ended-2":
                self.assertFalse(has(node, name), name)
            scope, = node.report("scopes")["scopes"]
            self.assertEqual((scope["name"], scope["lasting"], scope["quota_bytes"]),
                             ("lasting", True, 8 << 20))
            self.assertEqual(node.cluster()["withheld_objects"], 0)


if __name__ == "__main__":
    unittest.main()
