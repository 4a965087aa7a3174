# SPDX-License-Identifier: Apache-2.0
"""A real kube-apiserver, and a stand-in for the kubelet that starts its pods with podman.

A real kubelet would change the settings of the machine's kernel. The stand-in applies a pod's
commands, environment, users, capabilities, memory limits, volumes, probes and grace period.
"""
import base64
import http.client
import json
import os
import pathlib
import re
import shutil
import subprocess
import uuid

from etcd_members import EtcdMembers, Hosts
from support import wait_until


def output_of(*command, data=None):
    return subprocess.run(command, input=data, stdout=subprocess.PIPE, text=True, check=True).stdout


def succeeds(*command):
    return subprocess.run(command, capture_output=True, check=False).returncode == 0


def resource(kind, name):
    return json.loads(output_of("kubectl", "get", kind, name, "--output", "json"))


def memory_limit_bytes(container):
    if limit := container["resources"].get("limits", {}).get("memory"):
        return int(limit[:-2]) << {"Mi": 20, "Gi": 30}[limit[-2:]]
    return None


def pod_memory_limit_bytes(spec):
    """What the kubelet's ResourceConfigForPod() gives the pod's control group, or None.

    An init container without a limit does not lift it here, since not every kubelet counts those.
    """
    limits = [memory_limit_bytes(each) for each in spec["containers"]]
    if None in limits:
        return None
    return max([sum(limits),
                *(memory_limit_bytes(each) or 0 for each in spec.get("initContainers", []))])


def start_api_server(case, folder):
    """Points helm and kubectl at a server that ends with the class `case`."""
    etcd = case.enterClassContext(EtcdMembers([0], folder, port=2579))
    output_of("openssl", "ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out",
              folder / "key")
    (folder / "tokens").write_text("token,admin,admin,system:masters\n")
    log = case.enterClassContext((folder / "apiserver.log").open("wb"))
    server = case.enterClassContext(subprocess.Popen(
        ["kube-apiserver", "--etcd-servers", etcd.setting, "--cert-dir", folder,
         "--bind-address", "127.0.0.1", "--advertise-address", "10.78.0.254",
         "--endpoint-reconciler-type", "none", "--token-auth-file", folder / "tokens",
         "--service-cluster-ip-range", "10.96.0.0/24", "--service-account-issuer", "test",
         "--service-account-key-file", folder / "key",
         "--service-account-signing-key-file", folder / "key"], stdout=log, stderr=log))
    case.addClassCleanup(server.kill)
    (folder / "kubeconfig").touch(0o600)
    (folder / "kubeconfig").write_text(json.dumps({
        "apiVersion": "v1", "kind": "Config", "current-context": "test",
        "clusters": [{"name": "test", "cluster": {"server": "https://127.0.0.1:6443",
                                                  "insecure-skip-tls-verify": True}}],
        "users": [{"name": "test", "user": {"token": "token"}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}))
    os.environ.update(KUBECONFIG=str(folder / "kubeconfig"), HOME=str(folder))
    wait_until(lambda: "Serving securely" in (folder / "apiserver.log").read_text(), 300)
    # No controller runs that would create it.
    wait_until(lambda: succeeds("kubectl", "create", "serviceaccount", "default"), 300)


class Pod:
    """The containers of `spec`, in the network of `host`. `disk` stands for the machine's root.

    The file `names` stands for the cluster's DNS.
    """

    # A relative parent keeps the containers within the limits of the test itself.
    cgroup_parent = "."

    def __init__(self, case, spec, host, disk, names):
        self.spec, self.host, self.disk, self.names = spec, host, disk, names
        self.address = Hosts.address(host)
        self.ids = {}
        self.empty_dirs = [self.volume(each["name"]) for each in spec["volumes"]
                           if "emptyDir" in each]
        case.addCleanup(self.remove)
        for container in spec.get("initContainers", []):
            output_of("podman", "run", "--rm", *self.arguments(container))
        for container in spec["containers"]:
            self.start(container)

    def start(self, container):
        self.ids[container["name"]] = output_of(
            "podman", "run", "--detach", *self.arguments(container)).strip()

    def arguments(self, container):
        security = {**self.spec["securityContext"], **container.get("securityContext", {})}
        words = ["--pull=never", f"--network=ns:/run/netns/h{self.host}", "--no-hosts",
                 f"--volume={self.names}:/etc/hosts:ro", "--log-driver=k8s-file",
                 "--ulimit=nofile=4096:4096", "--ulimit=nproc=4096:4096",
                 "--cgroups=no-conmon", f"--cgroup-parent={self.cgroup_parent}",
                 f"--user={security['runAsUser']}:{security['runAsGroup']}"]
        words += [f"--group-add={group}" for group in security.get("supplementalGroups", [])]
        for verb, capabilities in security.get("capabilities", {}).items():
            words += [f"--cap-{verb}={each}" for each in capabilities]
        if security.get("readOnlyRootFilesystem"):
            words += ["--read-only", "--read-only-tmpfs=false"]
        if not security.get("allowPrivilegeEscalation", True):
            words += ["--security-opt=no-new-privileges"]
        if limit := memory_limit_bytes(container):
            words += [f"--{flag}={limit}" for flag in ("memory", "memory-swap")]
        for mount in container["volumeMounts"]:
            mode = "ro" if mount.get("readOnly") else "rw"
            if folder := self.volume(mount["name"]):
                words += [f"--volume={folder}:{mount['mountPath']}:{mode}"]
        fields = {"status.podIP": self.address}
        variables = {each["name"]: each.get("value")
                     or fields[each["valueFrom"]["fieldRef"]["fieldPath"]]
                     for each in container.get("env", [])}
        words += [f"--env={name}={value}" for name, value in variables.items()]
        command = [re.sub(r"\$\((\w+)\)", lambda found: variables[found[1]], word)
                   for word in container["command"] + container.get("args", [])]
        # Podman gives the added capabilities to any user, and Kubernetes only to root.
        without_ambient = ["setpriv", "--inh-caps=-all", "--ambient-caps=-all"]
        return [*words, container["image"], *without_ambient, *command]

    def volume(self, name):
        """The volume's folder. One that the pod does not list is a claim of its StatefulSet."""
        source = next((each for each in self.spec["volumes"] if each["name"] == name), {})
        if "projected" in source:
            return None
        folder = self.disk / source.get("hostPath", {"path": name})["path"].lstrip("/")
        folder.mkdir(parents=True, exist_ok=True)
        group = self.spec["securityContext"].get("fsGroup", 0)
        files, mode = {}, 0o644
        if "configMap" in source:
            files = resource("configmap", source["configMap"]["name"])["data"]
        elif "secret" in source:
            encoded = resource("secret", source["secret"]["secretName"])["data"]
            files = {key: base64.b64decode(value).decode() for key, value in encoded.items()}
            mode = source["secret"]["defaultMode"]
        elif not source or "emptyDir" in source:
            os.chown(folder, 0, group)
            folder.chmod(0o2775)
        for key, text in files.items():
            (folder / key).write_text(text)
            os.chown(folder / key, 0, group)
            (folder / key).chmod(mode)
        return folder

    def wait_until_ready(self):
        for container in self.spec["containers"]:
            for kind in "startupProbe", "livenessProbe", "readinessProbe":
                if kind in container:
                    wait_until(lambda: self.passes(container, container[kind]))
        return self

    def passes(self, container, probe):
        if "exec" in probe:
            command = probe["exec"]["command"]
            return succeeds("podman", "exec", self.ids[container["name"]], *command)
        ports = {each["name"]: each["containerPort"] for each in container["ports"]}
        return self.fetch(ports[probe["httpGet"]["port"]], probe["httpGet"]["path"])[0] == 200

    def fetch(self, port, path):
        connection = http.client.HTTPConnection(self.address, port, timeout=60)
        try:
            connection.request("GET", path)
            response = connection.getresponse()
            return response.status, response.read().decode()
        except ConnectionError:
            return 0, ""
        finally:
            connection.close()

    def run(self, *command):
        """Runs it in the first container."""
        return output_of("podman", "exec", next(iter(self.ids.values())), *command)

    def state(self):
        """Of the first container."""
        return json.loads(output_of("podman", "inspect", next(iter(self.ids.values()))))[0]["State"]

    def process_status(self):
        text = pathlib.Path(f"/proc/{self.state()['Pid']}/status").read_text()
        return dict(line.partition(":\t")[::2] for line in text.splitlines())

    def wait(self):
        """The exit code and the output of the first container."""
        first = next(iter(self.ids.values()))
        return int(output_of("podman", "wait", first)), output_of("podman", "logs", first)

    def stop(self):
        """Returns the exit code of the first container."""
        seconds = self.spec["terminationGracePeriodSeconds"]
        output_of("podman", "stop", f"--time={seconds}", *self.ids.values())
        code = self.state()["ExitCode"]
        self.remove()
        return code

    def remove(self):
        while self.ids:
            _, container = self.ids.popitem()
            subprocess.run(["podman", "logs", "--tail=30", container], check=False)
            output_of("podman", "rm", "--force", "--time=0", container)
        while self.empty_dirs:
            shutil.rmtree(self.empty_dirs.pop())


class GroupedPod(Pod):
    """A pod with a control group above those of its containers, limited as by the kubelet."""

    def __init__(self, case, *rest):
        self.cgroup_parent = f"objd-pod-{uuid.uuid4().hex}"
        case.addCleanup(self.remove_groups)
        super().__init__(case, *rest)
        # runc has made the group, in each hierarchy if they are of version 1.
        self.usage_file, limit_file = next(
            (group / usage, group / limit) for group in self.groups()
            for usage, limit in [("memory.current", "memory.max"),
                                 ("memory.usage_in_bytes", "memory.limit_in_bytes")]
            if (group / limit).exists())
        if limit := pod_memory_limit_bytes(self.spec):
            limit_file.write_text(str(limit))

    def groups(self):
        return [pathlib.Path(parent, self.cgroup_parent)
                for parent, folders, _ in os.walk("/sys/fs/cgroup")
                if self.cgroup_parent in folders]

    def remove_groups(self):
        for group in self.groups():
            group.rmdir()

    def charged_bytes(self):
        return int(self.usage_file.read_text())

    def crash(self):
        """Kills the first container. Its control group ends, and the pod's stays."""
        first = next(iter(self.ids.values()))
        output_of("podman", "kill", "--signal=KILL", first)
        output_of("podman", "rm", "--force", "--time=0", first)
