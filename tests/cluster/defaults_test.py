# SPDX-License-Identifier: Apache-2.0
"""With no option, only the owner gets in: the default secret, and the modes of a daemon's files."""
import os
import stat
import subprocess
import unittest

from support import OBJD, OBJDIR, ClusterCase, free_address, new_folder, wait_until


def mode_of(path):
    return stat.S_IMODE(path.lstat().st_mode)


class Secret(ClusterCase):
    def setUp(self):
        self.home = new_folder(self)
        self.env = {"XDG_CONFIG_HOME": str(self.home / "config")}
        self.secret = self.home / "config/objd/secret"

    def write_secret(self, text="sixteen bytes ..", mode=0o600):
        self.secret.parent.mkdir(0o700, parents=True, exist_ok=True)
        self.secret.write_text(text)
        self.secret.chmod(mode)

    def refusal(self, **settings):
        daemon = self.cluster.prepare(**{"listen": "127.0.0.1:0", "env": self.env} | settings)
        self.assertNotEqual(daemon.start(waits=False).process.wait(60), 0)
        return daemon.log()

    def test_daemons_that_start_at_once_make_one_secret_which_keeps_others_out(self):
        address = free_address()
        directory = self.cluster.prepare(installed=OBJDIR, listen=address, env=self.env)
        joins = {**self.cluster.common, "directory": address}
        nodes = [self.cluster.prepare(env=self.env, **joins),
                 self.cluster.prepare(env=self.env, secret_file="", **joins)]
        for daemon in directory, *nodes:
            daemon.start(waits=False)
        for node in nodes:
            node.wait_until_ready()
            wait_until(lambda: node.cluster()["has_leader"])
            self.assertEqual(node.status()["config"]["secret_file"]["value"], str(self.secret))
        nodes[0].run("put", "--name", "shared", "-", data=bytes(1 << 20))
        self.assertEqual(nodes[1].get("shared"), 1 << 20)
        self.assertEqual(list(self.secret.parent.iterdir()), [self.secret])
        self.assertEqual((mode_of(self.secret), mode_of(self.secret.parent)), (0o600, 0o700))

        other = self.cluster.prepare(env={"XDG_CONFIG_HOME": str(self.home / "other")}, **joins)
        other.start().wait_for_log(str(self.home / "other/objd/secret"))
        self.assertFalse(other.cluster()["has_leader"])

    def test_only_a_start_that_listens_makes_it(self):
        env = os.environ | self.env | {"XDG_STATE_HOME": str(self.home / "state")}
        for program in OBJD, OBJDIR:
            command = [program, "--config", os.devnull, "--listen", "127.0.0.1:7471"]
            self.assertIn(f'secret_file = "{self.secret}"',
                          subprocess.check_output([*command, "--print-config"], env=env, text=True))
            subprocess.run([*command, "--check-config"], env=env, check=True)
        self.cluster.prepare(env=self.env).start()
        self.assertEqual(list(self.home.iterdir()), [])

    def test_a_short_secret_is_refused(self):
        self.write_secret("fifteen bytes .\n")
        for program in OBJD, OBJDIR:
            self.assertIn("shorter than 16", self.refusal(installed=program))
            for key in "secret_file", "accepted_secret_file":
                self.assertIn("shorter than 16",
                              self.refusal(installed=program, env={}, **{key: self.secret}))

    def test_a_default_file_that_others_can_read_or_replace_is_refused(self):
        for mode in 0o640, 0o620, 0o604:
            self.write_secret(mode=mode)
            self.assertIn(f"chmod 600 {self.secret}", self.refusal())
        self.write_secret()
        self.secret.parent.chmod(0o770)
        self.assertIn(f"chmod go-w {self.secret.parent}", self.refusal())

    def test_a_named_file_may_be_the_groups(self):
        self.write_secret(mode=0o640)
        self.cluster.add(env=self.env, secret_file=self.secret)

    def test_a_missing_home_is_not_made_and_the_error_names_the_fix(self):
        home = self.home / "missing"
        self.assertIn("name a secret_file",
                      self.refusal(env={"HOME": str(home), "XDG_CONFIG_HOME": f"{home}/.config"}))
        env = {"HOME": str(home), "XDG_STATE_HOME": ""}
        self.assertIn("set state_directory", self.refusal(env=env))
        alone = self.cluster.prepare(env=env).start()
        alone.run("scope", "create", "needs-a-journal", "--lasting")
        self.assertFalse(home.exists())

    def test_a_restart_makes_no_new_secret(self):
        node = self.cluster.add(env=self.env)
        self.secret.unlink()
        self.assertIn("copy it from another node", node.call("restart").stderr)
        self.assertFalse(self.secret.exists())


class Modes(ClusterCase):
    def test_no_file_is_open_to_others_whatever_the_umask(self):
        top = new_folder(self)
        (top / "spill").mkdir(0o700)
        node = self.cluster.add(
            on=["sh", "-c", 'umask 0; exec "$@"', "sh"], socket=top / "run/objd.sock",
            log_file=top / "logs/objd/log", spill_directory=top / "spill",
            env={"XDG_CONFIG_HOME": str(top / "config"), "XDG_STATE_HOME": str(top / "state")})
        node.run("put", "--durable", "--name", "x", "-", data=b"data")
        names = {path.name for path in top.rglob("*")}
        self.assertLess({"objd.sock", "log", "secret", "objd.journal", "objd.decisions"}, names)
        for path in top.rglob("*"):
            self.assertEqual(mode_of(path) & (0o022 if path.is_dir() else 0o077), 0, path)

    def test_only_the_machines_socket_is_open_to_its_group(self):
        for flags, mode in ((["--socket", "/run/objd/objd.sock"], "0660"),
                            (["--socket", "/run/objd/other.sock"], "0600"),
                            (["--socket", "/run/objd/objd.sock", "--socket-mode", "0666"], "0666")):
            self.assertIn(f'socket_mode = "{mode}"', subprocess.check_output(
                [OBJD, "--config", os.devnull, "--print-config", *flags], text=True))


@unittest.skipUnless(os.geteuid() == 0, "gives files to another user")
class Strangers(ClusterCase):
    USER = 54321

    def test_a_state_folder_that_another_user_can_fill_is_refused(self):
        node = self.cluster.add()
        state = node.status()["config"]["state_directory"]["value"]
        node.stop()
        os.chmod(state, 0o777)
        self.assertNotEqual(node.start(waits=False).process.wait(60), 0)
        self.assertIn(f"chmod go-w {state}", node.log())
        os.chmod(state, 0o700)
        os.chown(state, self.USER, -1)
        self.assertNotEqual(node.start(waits=False).process.wait(60), 0)
        self.assertIn(f"lies in a folder of user {self.USER}", node.log())

    def test_the_home_of_another_user_is_not_used(self):
        os.chown(home := new_folder(self), self.USER, -1)
        shown = subprocess.check_output(
            [OBJD, "--config", os.devnull, "--print-config"], text=True,
            env=os.environ | {"HOME": str(home), "XDG_STATE_HOME": ""})
        self.assertIn("/.local/state/objd/", shown)
        self.assertNotIn(str(home), shown)

    def test_a_segment_that_another_user_may_have_planted_is_not_served(self):
        node = self.cluster.prepare(has_storage=True).start()
        node.run("put", "--durable", "--name", "x", "-", data=b"data")
        node.stop()
        for segment in (node.folder / "spill").glob("*.seg"):
            os.chown(segment, self.USER, -1)
        self.assertEqual(node.start().get("x"), 4)  # as on a file server that maps its users
        node.stop()
        (node.folder / "spill").chmod(0o1777)
        self.assertNotEqual(node.start(waits=False).process.wait(60), 0)
        self.assertIn("a segment in it belongs to another user", node.log())

    def test_decisions_that_another_user_may_have_planted_are_not_taken(self):
        self.cluster.reserve_directories()
        node = self.cluster.add(has_storage=True)
        node.run("scope", "create", "planted", "--lasting")
        state = node.status()["config"]["state_directory"]["value"]
        node.stop()
        os.rename(f"{state}/objd.decisions", planted := node.folder / "spill/objd.decisions")
        os.chown(planted, self.USER, -1)
        planted.parent.chmod(0o2775)
        node.start(waits=False).wait_for_log("objd.decisions.*it belongs to another user")
        self.assertTrue(planted.exists())


if __name__ == "__main__":
    unittest.main()
