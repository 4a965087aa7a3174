# SPDX-License-Identifier: Apache-2.0
"""Real users against real daemons with access = owner. The users are numbers, so it needs root."""
import json
import os
import subprocess
import sys
import unittest

from support import ClusterCase

ALICE, BOB, CAROL, ADMINS = 61901, 61902, 61903, 61999
# The users may not be allowed into the folder of the build.
SEARCH = ["--inh-caps=+dac_read_search", "--ambient-caps=+dac_read_search"]


def await_refusal(node, user, action):
    node.wait_for_log(f"command_refused user={user} action={action}")


class Owners(ClusterCase):
    def start(self, access="owner"):
        return self.add_node("--access", access, "--admin-group", str(ADMINS),
                             "--socket-mode", "0666")

    def call(self, user, node, *words, data="x"):
        group = ADMINS if user == CAROL else user
        return subprocess.run(
            ["setpriv", f"--reuid={user}", f"--regid={user}", f"--groups={group}", *SEARCH,
             *node.objctl, "--timeout", "60000", *words], input=data, text=True,
            capture_output=True)

    def does(self, user, node, *words):
        done = self.call(user, node, *words)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def may_not(self, user, node, *words):
        done = self.call(user, node, *words)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn(f"user {user} may not", done.stderr)

    def test_another_user_is_refused_on_every_node_and_logged(self):
        one = self.start()
        two = self.start()
        self.does(ALICE, one, "put", "-", "--name", "a", "--scope", "train")
        self.does(ALICE, one, "pin", "name:a", "--owner", "job")
        self.may_not(BOB, one, "unpin", "name:a", "--owner", "job")
        for node in one, two:
            self.may_not(BOB, node, "rm", "name:a")
            self.may_not(BOB, node, "scope", "end", "train")
            self.may_not(BOB, node, "scope", "set", "train", "--lasting")
            self.may_not(BOB, node, "put", "-", "--name", "a", "--replace")
            self.may_not(BOB, node, "drain")
            self.may_not(BOB, node, "forget", "77")
            for action in "delete", "replace", "end", "change", "drain", "forget":
                await_refusal(node, BOB, action)
        self.assertEqual(self.does(BOB, two, "get", "name:a", "-"), "x")
        self.does(ALICE, two, "put", "-", "--name", "a", "--replace")
        self.does(CAROL, two, "rm", "name:a")
        self.does(ALICE, two, "scope", "end", "train")

    def test_a_delete_by_prefix_passes_over_another_users_objects(self):
        node = self.start()
        self.does(ALICE, node, "put", "-", "--name", "p/0")
        batch = "".join(f"name:p/{number} {node.config}\n" for number in range(1, 300))
        self.assertEqual(self.call(BOB, node, "put-many", "-", data=batch).returncode, 0)
        done = self.call(BOB, node, "rm", "--prefix", "p/")
        self.assertEqual((done.returncode, done.stdout), (1, "deleted 299 objects\n"))
        self.assertIn("objects of other users stay", done.stderr)
        self.assertEqual(json.loads(node.run("ls", "--json"))["name"], "p/0")

    def test_only_an_administrator_restarts_and_the_rule_outlives_that(self):
        node = self.start()
        longest = "p" * 31
        self.does(ALICE, node, "put", "-", "--name", "a", "--scope", "train")
        self.does(BOB, node, "pin", "name:a", "--owner", longest)
        self.assertIn("only an administrator", self.call(ALICE, node, "restart").stderr)
        await_refusal(node, ALICE, "restart")
        self.does(CAROL, node, "restart")
        self.may_not(BOB, node, "rm", "name:a")
        self.may_not(BOB, node, "scope", "end", "train")
        self.does(BOB, node, "unpin", "name:a", "--owner", longest)

    def test_a_stored_object_keeps_its_owner(self):
        node = self.start()
        self.does(ALICE, node, "put", "-", "--name", "a")
        node.stop()
        node.start()
        self.may_not(BOB, node, "rm", "name:a")
        self.does(ALICE, node, "rm", "name:a")

    def test_by_default_owners_are_shown_and_everybody_may_delete(self):
        one = self.start(access="all")
        two = self.start(access="all")
        self.does(ALICE, one, "put", "-", "--name", "a", "--scope", "train")
        for node, *words in (one, "ls", "--local"), (two, "ls"), (one, "stat", "name:a"):
            self.assertEqual(json.loads(node.run(*words, "--json"))["owner"], ALICE)
            self.assertIn(f"owner={ALICE}", node.run(*words).decode())
        self.assertEqual(json.loads(two.run("scopes", "--json"))["scopes"][0]["owner"], ALICE)
        self.assertIn(str(ALICE), two.run("scopes").decode())
        self.does(BOB, two, "rm", "name:a")


if __name__ == "__main__":
    if os.geteuid() != 0:
        print("only root can become another user")
        sys.exit(77)
    unittest.main()
