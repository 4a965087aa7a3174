#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The Helm chart in a real API server, and its pods under podman, as the guide describes them.

The tier "containers" builds the image, and runs this in the root of the source tree.
Usage: chart_test.py [TEST]...
"""
import http.server
import itertools
import json
import pathlib
import re
import socket
import subprocess
import sys
import tempfile
import threading
import unittest

from etcd_members import Certificate, EtcdMembers, Hosts, enter_namespaces
from kubernetes import (GroupedPod, Pod, memory_limit_bytes, output_of, pod_memory_limit_bytes,
                        resource, start_api_server)
from support import wait_until

GUIDE = pathlib.Path("docs/guide/kubernetes.md").read_text()
INSTALL = re.search(r"^    \$ (helm install .*)", GUIDE, re.MULTILINE)[1].split()
CLIENT = re.search(r"```yaml\n(.*?)```", GUIDE, re.DOTALL)[1]
LIMIT_MIB = 320
GATE_AWAITS_PROOF, GATE_OTHER_NETWORK = 0, 3
SMALL = {"memory": f"{LIMIT_MIB}Mi"}
THREE = {"replicas": 3, "etcd": {"urls": ["http://etcd.example:2379"]}}


def leaves(values, path=()):
    for key, value in values.items():
        if isinstance(value, dict) and value:
            yield from leaves(value, (*path, key))
        else:
            yield (*path, key), value


def gate_verdict(address, port):
    """The verdict of the answer to a greeting, or None if the port hangs up without one."""
    with socket.create_connection((address, port), timeout=10) as connection:
        try:
            connection.sendall(b"OBJGATE1")
            with connection.makefile("rb") as stream:
                answer = stream.read(8)
        except ConnectionError:
            return None
    return answer[7] if answer else None


def resource_list(version, *kinds):
    return {"kind": "APIResourceList", "groupVersion": version, "resources": [
        {"name": f"{kind.lower()}s", "kind": kind, "namespaced": True, "verbs": ["get", "list"]}
        for kind in kinds]}


class EmptyCluster(http.server.BaseHTTPRequestHandler):
    """As much of an API server as a dry run of helm needs. It has no resources."""

    GROUPS = {"apps": ["DaemonSet", "StatefulSet"], "networking.k8s.io": ["NetworkPolicy"]}
    ANSWERS = {
        "/version": {"major": "1", "minor": "30", "gitVersion": "v1.30.0"},
        "/api": {"kind": "APIVersions", "versions": ["v1"]},
        "/api/v1": resource_list("v1", "ConfigMap", "Secret", "Service"),
        "/api/v1/namespaces/default/secrets": {
            "kind": "SecretList", "apiVersion": "v1", "items": []},
        "/apis": {"kind": "APIGroupList", "groups": [
            {"name": name, "versions": [{"groupVersion": f"{name}/v1", "version": "v1"}]}
            for name in GROUPS]},
        **{f"/apis/{name}/v1": resource_list(f"{name}/v1", *kinds)
           for name, kinds in GROUPS.items()}}

    def do_GET(self):
        answer = self.ANSWERS.get(self.path.split("?")[0])
        self.send_response(200 if answer else 404)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(answer).encode() if answer else b"")

    def log_message(self, *_):
        pass


class Values(unittest.TestCase):
    def render(self, values, chart="deploy/chart", sees_cluster=False):
        command = ["helm", "template", chart, "--kube-version", "1.30", "--values", "-"]
        if sees_cluster:
            command += ["--dry-run=server", "--kubeconfig", "/dev/null", "--namespace", "default",
                        "--disable-openapi-validation",
                        "--kube-apiserver", self.start_empty_cluster()]
        else:
            values = {"existingSecret": "own", **values}
        return subprocess.run(command, input=json.dumps(values), text=True, capture_output=True,
                              check=False)

    def start_empty_cluster(self):
        server = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), EmptyCluster))
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        return f"http://127.0.0.1:{server.server_port}"

    def assert_refused(self, path, value, named=None):
        for key in reversed(path):
            value = {key: value}
        done = self.render(value)
        self.assertNotEqual(done.returncode, 0, value)
        self.assertRegex(done.stderr, named or "[./]".join(path))

    def parse(self, *documents):
        """The standard library reads no YAML, so a chart that prints it as JSON does."""
        chart = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (chart / "Chart.yaml").write_text(pathlib.Path("deploy/chart/Chart.yaml").read_text())
        (chart / "templates").mkdir()
        (chart / "templates/all.yaml").write_text(
            "{{ range .Values.documents }}\n---\n{{ fromYaml . | toJson }}{{ end }}")
        text = self.render({"documents": documents}, chart).stdout
        return [json.loads(line) for line in re.findall(r"^\{.*", text, re.MULTILINE)]

    def defaults(self):
        return self.parse(pathlib.Path("deploy/chart/values.yaml").read_text())[0]

    def rendered(self, sees_cluster=False, **values):
        """The resources by their kinds."""
        done = self.render(values, sees_cluster=sees_cluster)
        self.assertEqual(done.returncode, 0, done.stderr)
        return {each["kind"]: each for each in self.parse(*done.stdout.split("\n---\n")) if each}

    def node_spec(self, **node):
        return self.rendered(node=node)["DaemonSet"]["spec"]["template"]["spec"]

    def test_each_value_of_another_type_is_refused_by_its_name(self):
        output_of("helm", "lint", "--strict", "deploy/chart")
        found = dict(leaves(self.defaults()))
        self.assertGreater(len(found), 30)
        for path, default in found.items():
            with self.subTest(path):
                self.assert_refused(path, 1.5 if isinstance(default, str) else "many")

    def test_values_that_cannot_work_are_refused_by_their_names(self):
        self.assert_refused(["node", "memroy"], "1Gi", "memroy")
        self.assert_refused(["node", "memory"], "4 gigs")
        self.assert_refused(["allowedNetworks"], ["10.0.0.0"])
        self.assert_refused(["node", "settings"], {"stop_timeout_s": 600}, "stop_timeout_s")
        self.assert_refused(["directory", "replicas"], 3, "directory.etcd.urls")
        self.assert_refused(["hostNetwork"], True, "allowedNetworks")
        for size in "3Mi", "1G":
            self.assert_refused(["node", "hugePages2Mi"], size)
        for count in 0, "0%", "101%", "2":
            self.assert_refused(["node", "maxUnavailable"], count)

    def test_objd_has_a_memory_limit_and_its_pod_has_none(self):
        for volume, devices in itertools.product([{}, {"emptyDir": {}}], [{}, {"rdma/hca": 1}]):
            with self.subTest(volume=volume, devices=devices):
                spec = self.node_spec(spill={"volume": volume}, rdma={"resources": devices})
                self.assertEqual(memory_limit_bytes(spec["containers"][0]), 4 << 30)
                self.assertIsNone(pod_memory_limit_bytes(spec))
                self.assertNotIn("resources", spec)

    def test_keys_that_the_daemons_refuse_are_dropped(self):
        own = {"settings": {"old_peers": "refuse", "ucx_transports": "tcp", "log_level": "warn"}}
        for text in self.rendered(node=own, directory=own)["ConfigMap"]["data"].values():
            self.assertNotRegex(text, "old_peers|ucx_transports")
            self.assertIn('log_level = "warn"', text)

    def test_no_secret_is_drawn_without_a_cluster_that_keeps_it(self):
        self.assert_refused(["existingSecret"], "")
        self.assert_refused(["acceptedSecret"], "release-name-objd")

    def test_the_state_outlasts_the_pod(self):
        found = self.rendered(node={"spill": {"volume": {"hostPath": {"path": "/mnt/spill"}}}})
        self.assertIn('state_directory = "/var/lib/objd"', found["ConfigMap"]["data"]["objd.conf"])
        spec = found["DaemonSet"]["spec"]["template"]["spec"]
        mounts = {each["mountPath"]: each["name"] for each in spec["containers"][0]["volumeMounts"]}
        volumes = {each["name"]: each for each in spec["volumes"]}
        self.assertEqual(volumes[mounts["/var/lib/objd"]]["hostPath"]["path"], "/var/lib/objd")

    def test_all_daemons_get_the_secrets_of_each_round_of_a_change(self):
        made = self.rendered(sees_cluster=True)["Secret"]["metadata"]["name"]
        for own, accepted in (made, None), (made, "new"), ("new", made), ("new", ""):
            found = self.rendered(sees_cluster=True, existingSecret="" if own == made else own,
                                  acceptedSecret=accepted)
            self.assertEqual("Secret" in found, made in (own, accepted))
            for kind in "DaemonSet", "StatefulSet":
                spec = found[kind]["spec"]["template"]["spec"]
                names = {each["name"]: each["secret"]["secretName"]
                         for each in spec["volumes"] if "secret" in each}
                daemon = spec["containers"][0]
                files = {each["mountPath"] + "/secret": names[each["name"]]
                         for each in daemon["volumeMounts"] if each["name"] in names}
                flags = dict(each.split("=") for each in daemon["args"])
                self.assertRegex(flags["--listen"], r"^\$\(POD_IP\):746[12]$")
                self.assertEqual(files.pop("/etc/objd-secret/secret"), own)
                self.assertEqual(files,
                                 {flags["--accepted-secret-file"]: accepted} if accepted else {})
                self.assertEqual(len(flags), 1 + len(files))

    def test_a_rollout_may_pass_dead_hosts(self):
        # None removes the value, as `helm upgrade --reuse-values` from an older chart does.
        for value, expected in (None, 1), (3, 3), ("10%", "10%"):
            nodes = self.rendered(node={"maxUnavailable": value})["DaemonSet"]["spec"]
            self.assertEqual(nodes["updateStrategy"]["rollingUpdate"], {"maxUnavailable": expected})

    def test_the_autoscaler_is_asked_to_evict_nodes(self):
        annotations = self.rendered()["DaemonSet"]["spec"]["template"]["metadata"]["annotations"]
        self.assertEqual(annotations["cluster-autoscaler.kubernetes.io/enable-ds-eviction"], "true")

    def test_nodes_and_directories_have_their_own_priority_classes(self):
        found = self.rendered(node={"priorityClassName": "a"}, directory={"priorityClassName": "b"})
        for kind, name in ("DaemonSet", "a"), ("StatefulSet", "b"):
            self.assertEqual(found[kind]["spec"]["template"]["spec"]["priorityClassName"], name)

    def test_only_several_directories_have_a_disruption_budget(self):
        for directory in THREE, {**THREE, "disruptionBudget": None}:
            found = self.rendered(directory=directory)
            self.assertEqual(found["PodDisruptionBudget"]["spec"], {
                "maxUnavailable": 1, "selector": found["StatefulSet"]["spec"]["selector"]})
        for directory in {}, {**THREE, "disruptionBudget": {"enabled": False}}:
            self.assertNotIn("PodDisruptionBudget", self.rendered(directory=directory))

    def test_the_grace_periods_outlast_a_stop(self):
        for seconds in 0, 20, 86400:
            for volume, writing in ({}, 0), ({"emptyDir": {}}, 120):
                spec = self.node_spec(stopTimeoutSeconds=seconds, spill={"volume": volume})
                self.assertGreater(spec["terminationGracePeriodSeconds"], seconds + writing + 10)
                self.assertGreaterEqual(spec["terminationGracePeriodSeconds"], 3600)
        spec = self.rendered()["StatefulSet"]["spec"]["template"]["spec"]
        self.assertGreaterEqual(spec["terminationGracePeriodSeconds"], 3600)

    def test_annotations_and_claims_attach_cards(self):
        networks = {"k8s.v1.cni.cncf.io/networks": '[{"name": "roce"}]'}
        claims = [{"name": "cards", "resourceClaimTemplateName": "rdma"}]
        values = {"podAnnotations": networks,
                  "rdma": {"resourceClaims": claims, "resources": {"rdma/hca": 1}}}
        for owner, kind in ("node", "DaemonSet"), ("directory", "StatefulSet"):
            pod = self.rendered(**{owner: values})[kind]["spec"]["template"]
            self.assertLessEqual(networks.items(), pod["metadata"]["annotations"].items())
            self.assertEqual(pod["spec"]["resourceClaims"], claims)
            daemon = pod["spec"]["containers"][0]
            self.assertEqual(daemon["resources"]["claims"], [{"name": "cards"}])
            self.assertEqual(daemon["resources"]["limits"]["rdma/hca"], 1)
            self.assertIn("IPC_LOCK", daemon["securityContext"]["capabilities"]["add"])
        self.assertNotIn("resourceClaims", self.node_spec())

    def test_huge_pages_are_a_limit_beside_the_others(self):
        for size, added in (None, {}), ("", {}), ("3Gi", {"hugepages-2Mi": "3Gi"}):
            spec = self.node_spec(hugePages2Mi=size, rdma={"resources": {"rdma/hca": 1}})
            self.assertEqual(spec["containers"][0]["resources"]["limits"],
                             {"memory": "4Gi", "rdma/hca": 1, **added})
            self.assertIsNone(pod_memory_limit_bytes(spec))

    def test_objd_is_told_when_its_spill_volume_ends_with_the_pod(self):
        empty, host = {"emptyDir": {}}, {"hostPath": {"path": "/mnt/spill"}}
        claim = {"ephemeral": {"volumeClaimTemplate": {"spec": {}}}}
        ends, lasts = {"spill_is_ephemeral = true"}, {"drain_to_disk = true"}
        for volume, choice, expected in [
                (empty, "auto", ends), (claim, "auto", ends), (host, "auto", lasts),
                (empty, None, ends), (empty, False, lasts), (host, True, ends), ({}, True, set())]:
            with self.subTest(volume=volume, choice=choice):
                found = self.rendered(node={"spill": {"volume": volume, "ephemeral": choice}})
                lines = set(found["ConfigMap"]["data"]["objd.conf"].splitlines())
                self.assertEqual(lines & (ends | lasts), expected)


class Installed(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.names = cls.folder / "hosts"
        start_api_server(cls, cls.folder)

    def setUp(self):
        self.disks = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def install(self, values):
        output_of(*INSTALL, "--values", "-", data=json.dumps(values))
        self.addCleanup(output_of, "helm", "uninstall", "objd")
        output_of("kubectl", "apply", "--filename", "-", data=CLIENT)

    def pod(self, spec, host, disk, kind=Pod):
        return kind(self, spec, host, self.disks / disk, self.names)

    def start_directories(self, *hosts):
        directories = resource("statefulset", "objd-directory")["spec"]
        self.assertEqual(directories["replicas"], len(hosts))
        service = resource("service", directories["serviceName"])
        self.assertEqual(service["spec"]["clusterIP"], "None")
        self.assertLessEqual(service["spec"]["selector"].items(),
                             directories["template"]["metadata"]["labels"].items())
        self.names.write_text("".join(
            f"{Hosts.address(host)} objd-directory-{index}.{directories['serviceName']}"
            ".default.svc\n" for index, host in enumerate(hosts)))
        return [self.pod(directories["template"]["spec"], host, f"claim{index}").wait_until_ready()
                for index, host in enumerate(hosts)]

    def start_node(self, host, disk, kind=Pod):
        node = self.pod(resource("daemonset", "objd")["spec"]["template"]["spec"], host, disk, kind)
        node.wait_until_ready()
        wait_until(lambda: self.status(node)["cluster"]["has_leader"])
        return node

    def status(self, node):
        return json.loads(node.run("objctl", "status", "--json"))

    def start_client(self, disk, script=None):
        """The guide's pod, in a network of its own on the machine with this disk."""
        spec = resource("pod", "client")["spec"]
        if script:
            spec["containers"][0]["command"] = ["sh", "-e", "-c", script]
        return self.pod(spec, 5, disk)

    def run_client(self, disk, script=None):
        code, text = self.start_client(disk, script).wait()
        self.assertEqual(code, 0, text)
        return text

    def fill_cache(self, disk):
        self.run_client(disk, "for n in $(seq 8); do "
                              "seq $n 200000 | objctl put --cache --name page$n -; done")

    def assert_has_cache(self, disk):
        self.run_client(disk, "for n in $(seq 8); do [ \"$(objctl get name:page$n - | cksum)\" = "
                              "\"$(seq $n 200000 | cksum)\" ]; done")

    def listening_ports(self, pod):
        sockets = output_of(*Hosts.on(pod.host), "ss", "--no-header", "--listening", "--tcp",
                            "--numeric", "--processes")
        return {int(port) for port in re.findall(rf":(\d+) .*pid={pod.state()['Pid']},", sockets)}


class OneDirectory(Installed):
    def test_from_the_installation_to_replaced_pods(self):
        self.install({"node": SMALL})
        (directory,) = self.start_directories(0)
        one, two = self.start_node(1, "one"), self.start_node(2, "two")
        self.assertIn("hello\n", self.run_client("one"))
        self.assertEqual(self.run_client("two", "objctl get name:greeting -"), "hello\n")
        self.assertIn("\nobjd_up 1\n", two.fetch(9461, "/metrics")[1])

        with self.subTest("no daemon is root, and the policy names all their ports"):
            peers, _ = resource("networkpolicy", "objd")["spec"]["ingress"]
            allowed = range(peers["ports"][0]["port"], peers["ports"][0]["endPort"] + 1)
            for pod in directory, one:
                self.assertEqual(pod.process_status()["Uid"].split(), ["7461"] * 4)
                self.assertEqual(int(pod.process_status()["CapEff"], 16), 0)
                self.assertGreater(len(self.listening_ports(pod)), 1)
                self.assertLessEqual(self.listening_ports(pod), set(allowed))
            self.assertEqual(gate_verdict(one.address, 7461), GATE_AWAITS_PROOF)

        with self.subTest("an upgrade keeps the secret, and the grace period follows the stop"):
            secret = resource("secret", "objd")["data"]
            output_of("helm", "upgrade", "objd", "deploy/chart", "--reuse-values",
                      "--set", "node.stopTimeoutSeconds=100")
            self.assertEqual(resource("secret", "objd")["data"], secret)
            spec = resource("daemonset", "objd")["spec"]["template"]["spec"]
            self.assertGreater(spec["terminationGracePeriodSeconds"], 100)

        with self.subTest("a node's cache and number outlive its pod and its address"):
            self.fill_cache("one")
            number = self.status(one)["cluster"]["node"]
            self.assertEqual(one.stop(), 0)
            one = self.start_node(3, "one")
            status = self.status(one)
            self.assertEqual(status["cluster"]["node"], number)
            self.assertEqual(status["config"]["stop_timeout_s"]["value"], "100")
            self.assert_has_cache("one")

        with self.subTest("the decisions outlive the directory's pod and its address"):
            before = self.status(two)["cluster"]["leader"]
            self.assertEqual(directory.stop(), 0)
            self.start_directories(4)
            after = wait_until(lambda: (leader := self.status(two)["cluster"]["leader"])
                               and leader["epoch"] > before["epoch"] and leader)
            self.assertEqual(after["store"], before["store"])

        with self.subTest("a node holds its memory limit"):
            self.run_client("one", f"for n in $(seq {3 * LIMIT_MIB // 32}); do head -c 32M "
                                   "/dev/zero | objctl put --cache --name big$n -; done")
            status = self.status(one)
            self.assertEqual(status["memory"]["limit_bytes"], LIMIT_MIB << 20)
            self.assertGreater(status["arena"]["capacity_bytes"], LIMIT_MIB << 19)
            self.assertGreater(status["counters"]["evicted_objects"], 0)
            self.assertFalse(one.state()["OOMKilled"])

    def test_objd_starts_again_after_a_crash_beside_an_idle_client(self):
        # A second arena of this size does not fit into the limit of a small container beside objd.
        # Pages of the kernel's pool would not be charged.
        self.install({"node": {"memory": "1Gi", "settings": {"huge_pages": "transparent"}}})
        self.start_directories(0)
        node = self.start_node(1, "one", GroupedPod)
        arena_bytes = self.status(node)["arena"]["capacity_bytes"]
        # The get stays connected and makes no further call, because nobody empties its pipe.
        client = self.start_client("one", "seq 200000 | objctl put --name lines -; objctl get "
                                          "name:lines - | { read n; touch /tmp/idle; sleep 1d; }")
        client.run("timeout", "60", "sh", "-c", "until [ -e /tmp/idle ]; do sleep 0.1; done")

        node.crash()
        objd = node.spec["containers"][0]
        node.start(objd)
        wait_until(lambda: node.passes(objd, objd["startupProbe"]) or not node.state()["Running"])
        self.assertTrue(node.state()["Running"], node.state())
        node.wait_until_ready()
        self.assertIn("hello\n", self.run_client("one"))
        status = self.status(node)
        self.assertEqual(status["memory"]["limit_bytes"], 1 << 30)
        self.assertEqual(status["arena"]["capacity_bytes"], arena_bytes)

        self.assertGreater(node.charged_bytes(), 2 * arena_bytes)
        client.remove()
        wait_until(lambda: node.charged_bytes() < 2 * arena_bytes)

    def test_a_rolling_update_keeps_the_kept_objects_of_an_empty_dir(self):
        self.install({"node": {**SMALL, "arena": "16M", "spill": {"volume": {"emptyDir": {}}},
                               "settings": {"local_fs_capacity_threshold": 1}}})
        self.start_directories(0)
        disks = {1: "one", 2: "two", 3: "three"}
        nodes = {host: self.start_node(host, disk) for host, disk in disks.items()}
        # They exceed the arena, so some are only on the volume, and the last are only in memory.
        self.run_client("one", "for n in $(seq 20); do "
                               "seq $n 200000 | objctl put --name kept$n -; "
                               "[ $n != 16 ] || objctl spill --all; done")
        self.assertTrue(nodes[1].run("objctl", "ls", "--local", "--quiet", "--state", "spilled"))

        output_of("helm", "upgrade", "objd", "deploy/chart", "--reuse-values",
                  "--set", "node.stopTimeoutSeconds=30")
        for host, disk in disks.items():
            self.assertEqual(nodes[host].stop(), 0)
            self.assertFalse((self.disks / disk / "spill").exists())
            self.start_node(host, disk)

        intact = self.run_client("three", "for n in $(seq 20); do "
                                          '[ "$(objctl get name:kept$n - | cksum)" != '
                                          '"$(seq $n 200000 | cksum)" ] || echo $n; done')
        self.assertEqual(intact.split(), [str(n) for n in range(1, 21)])


class DirectoriesOnEtcd(Installed):
    def define_pod_monitors(self):
        """The operator's own definition is in no package. This one accepts any fields."""
        group = "monitoring.coreos.com"
        schema = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
        output_of("kubectl", "apply", "--filename", "-", data=json.dumps({
            "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": {"name": f"podmonitors.{group}"},
            "spec": {"group": group, "scope": "Namespaced",
                     "names": {"kind": "PodMonitor", "plural": "podmonitors"},
                     "versions": [{"name": "v1", "served": True, "storage": True,
                                   "schema": {"openAPIV3Schema": schema}}]}}))
        output_of("kubectl", "wait", "--for=condition=Established", f"crd/podmonitors.{group}")

    def test_all_options_on_the_hosts_network(self):
        certificate = Certificate(self.folder, "etcd")
        etcd = self.enterContext(EtcdMembers([0], self.folder, certificate=certificate))
        output_of("kubectl", "create", "secret", "generic", "etcd",
                  f"--from-file=ca.crt={certificate.file}",
                  f"--from-file=tls.crt={certificate.file}",
                  f"--from-file=tls.key={certificate.key}")
        output_of("kubectl", "create", "secret", "generic", "own",
                  "--from-literal=secret=" + "of our own " * 3 + "making")
        self.define_pod_monitors()
        self.install({
            "existingSecret": "own", "hostNetwork": True, "allowedNetworks": ["10.78.0.0/25"],
            "podMonitor": {"enabled": True},
            "directory": {"replicas": 3, "etcd": {"urls": [etcd.setting], "tlsSecret": "etcd"}},
            "node": {**SMALL, "arena": "64M", "network": "10.78.0.0/24",
                     "rdma": {"resources": {"rdma/hca": 1}},
                     "hugePages2Mi": "128Mi", "maxUnavailable": "10%",
                     "spill": {"volume": {"hostPath": {"path": "/mnt/spill"}}},
                     "settings": {"objects_max": 1_048_576 // 16, "pool": "off",
                                  "local_fs_capacity_threshold": 1}}})
        directories = self.start_directories(0, 1, 2)
        one, _ = self.start_node(1, "one"), self.start_node(2, "two")

        with self.subTest("the devices come with the right to lock memory"):
            limits = one.spec["containers"][0]["resources"]["limits"]
            self.assertEqual(limits["rdma/hca"], "1")
            cap_ipc_lock = 1 << 14
            self.assertTrue(int(one.process_status()["CapEff"], 16) & cap_ipc_lock)

        with self.subTest("the monitor names the nodes and their port"):
            monitor = resource("podmonitor", "objd")["spec"]
            labels = resource("daemonset", "objd")["spec"]["template"]["metadata"]["labels"]
            self.assertLessEqual(monitor["selector"]["matchLabels"].items(), labels.items())
            self.assertEqual(labels[monitor["jobLabel"]], "objd")
            (port,) = (port["containerPort"] for container in one.spec["containers"]
                       for port in container["ports"]
                       if port["name"] == monitor["podMetricsEndpoints"][0]["port"])
            self.assertIn("\nobjd_cluster_etcd_members 1\n", one.fetch(port, "/metrics")[1])

        with self.subTest("the test itself is outside the allowed networks"):
            # A node's direct port hangs up without an answer.
            for pod, direct in (one, [None]), (directories[0], []):
                verdicts = [gate_verdict(pod.address, port) for port in self.listening_ports(pod)]
                self.assertIn(GATE_OTHER_NETWORK, verdicts)
                self.assertEqual([each for each in verdicts if each != GATE_OTHER_NETWORK], direct)

        with self.subTest("without the pool, the cache outlives the pod on its spill volume"):
            self.fill_cache("one")
            self.assertEqual(one.stop(), 0)
            one = self.start_node(1, "one")
            self.assert_has_cache("two")

        with self.subTest("another directory takes over"):
            leader = etcd.leading_directory("/objd/default/objd/")
            next(each for each in directories if f"{each.address}:7462" == leader).remove()
            one.run("objctl", "--timeout", "60000", "rm", "name:page1")


if __name__ == "__main__":
    enter_namespaces()
    Hosts(6)
    unittest.main(argv=[sys.argv[0], "-v", *sys.argv[1:]])
