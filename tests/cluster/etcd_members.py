# SPDX-License-Identifier: Apache-2.0
"""Hosts in network namespaces of a test's own, and members of a real etcd on them.

A test calls enter_namespaces() first, then makes Hosts, then EtcdMembers.
"""
import base64
import json
import os
import pathlib
import shutil
import ssl
import subprocess
import sys
import tempfile
import urllib.request

from support import wait_until

SKIPPED = 77


def enter_namespaces(needs_etcd=True):
    """Runs this program again with its own network and mounts, or ends it as skipped."""
    if "OBJ_TEST_IS_UNSHARED" in os.environ:
        return
    unshare = ["unshare", "--net", "--mount"]
    if needs_etcd and shutil.which("etcd") is None:
        print("needs etcd: ci/setup installs it")
        sys.exit(SKIPPED)
    if subprocess.run([*unshare, "true"], check=False, capture_output=True).returncode != 0:
        print("needs CAP_SYS_ADMIN, to make network namespaces")
        sys.exit(SKIPPED)
    os.execvpe("unshare", [*unshare, sys.executable, *sys.argv],
               {**os.environ, "OBJ_TEST_IS_UNSHARED": "1"})


class Hosts:
    """Namespaces on one bridge, numbered from 0. The test itself is on the bridge too."""

    def __init__(self, count):
        script = ["set -e", "mount -t tmpfs none /run", "ip link set lo up",
                  "ip link add br0 up type bridge", "ip address add 10.78.0.254/24 dev br0"]
        for host in range(count):
            script += [f"ip netns add h{host}",
                       f"ip link add p{host} up master br0 type veth peer name eth0 netns h{host}",
                       f"ip -n h{host} address add {self.address(host)}/24 dev eth0",
                       f"ip -n h{host} link set lo up", f"ip -n h{host} link set eth0 up"]
        subprocess.run("\n".join(script), shell=True, check=True)
        # UCX leaves out an interface until the kernel reports its carrier.
        for host in range(count):
            show = ["ip", "-n", f"h{host}", "link", "show", "eth0"]
            wait_until(lambda show=show: b"state UP" in subprocess.check_output(show))

    @staticmethod
    def address(host):
        return f"10.78.0.{host + 1}"

    @staticmethod
    def on(host):
        """The words that run a command on the host."""
        return ["ip", "netns", "exec", f"h{host}"]

    @staticmethod
    def cut(host):
        """Drops the host's packets, without telling it."""
        subprocess.run(["ip", "link", "set", f"p{host}", "nomaster"], check=True)

    @staticmethod
    def heal(host):
        subprocess.run(["ip", "link", "set", f"p{host}", "master", "br0"], check=True)
        subprocess.run(["ip", "neighbour", "flush", "all"], check=True)


class Certificate:
    """A self-signed certificate for the first hosts, which serves as CA, server and client."""

    def __init__(self, folder, name):
        self.file, self.key = (str(pathlib.Path(folder) / f"{name}.{x}") for x in ("pem", "key"))
        names = ",".join(f"IP:{Hosts.address(host)}" for host in range(8))
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                        "ec_paramgen_curve:P-256", "-nodes", "-subj", f"/CN={name}", "-addext",
                        f"subjectAltName={names}", "-out", self.file, "-keyout", self.key],
                       check=True, capture_output=True)


class EtcdMembers:
    """One etcd with a member on each of `hosts`. With a Certificate, clients must show it.

    As a context manager, it starts the members and kills them in the end.
    """

    def __init__(self, hosts, folder, port=2379, certificate=None, flags=()):
        self.flags = flags
        self.folder, self.port, self.certificate = pathlib.Path(folder), port, certificate
        scheme = "https" if certificate else "http"
        self.urls = {host: f"{scheme}://{Hosts.address(host)}:{port}" for host in hosts}
        self.setting = ",".join(self.urls.values())  # the value of --etcd
        self.processes = {}
        # In the tmpfs of Hosts: on a busy disk, etcd's syncs take longer than the tests allow.
        self.data = pathlib.Path(tempfile.mkdtemp(dir="/run"))

    def __enter__(self):
        try:
            self.start(*self.urls)
            self.wait_until_serving()
        except BaseException:
            self.kill(*self.processes)
            raise
        return self

    def __exit__(self, *_):
        self.kill(*self.processes)
        shutil.rmtree(self.data)

    def start(self, *hosts):
        peers = {host: f"http://{Hosts.address(host)}:{self.port + 1}" for host in self.urls}
        for host in hosts:
            name = f"etcd-{self.port}-{host}"
            command = [*Hosts.on(host), "etcd", "--name", f"m{host}",
                       "--data-dir", self.data / name,
                       "--listen-client-urls", self.urls[host],
                       "--advertise-client-urls", self.urls[host],
                       "--listen-peer-urls", peers[host],
                       "--initial-advertise-peer-urls", peers[host],
                       "--initial-cluster", ",".join(f"m{h}={url}" for h, url in peers.items()),
                       *self.flags]
            if self.certificate:
                command += ["--cert-file", self.certificate.file, "--key-file",
                            self.certificate.key, "--client-cert-auth", "--trusted-ca-file",
                            self.certificate.file]
            with (self.folder / f"{name}.log").open("ab") as log:
                self.processes[host] = subprocess.Popen(command, stdout=log, stderr=log)

    def kill(self, *hosts):
        for host in hosts:
            self.processes[host].kill()
        for host in hosts:
            self.processes.pop(host).wait()

    def wait_until_serving(self):
        def serves(host):
            try:
                return self.call("kv/range", {"key": encoded("any")}, host, seconds=1)
            except OSError:
                return False
        wait_until(lambda: all(serves(host) for host in self.processes))

    def call(self, path, request, host=None, seconds=20):
        """One request to the JSON gateway; by default, to that of the first running member."""
        handlers = [urllib.request.ProxyHandler({})]
        if self.certificate:
            context = ssl.create_default_context(cafile=self.certificate.file)
            context.load_cert_chain(self.certificate.file, self.certificate.key)
            handlers.append(urllib.request.HTTPSHandler(context=context))
        url = self.urls[min(self.processes) if host is None else host]
        opener = urllib.request.build_opener(*handlers)
        with opener.open(f"{url}/v3/{path}", json.dumps(request).encode(), seconds) as answer:
            return json.load(answer)

    def entries(self, prefix):
        """The keys that begin with `prefix`, each with its value and its `lease` if it has one."""
        end = prefix[:-1] + chr(ord(prefix[-1]) + 1)
        found = self.call("kv/range", {"key": encoded(prefix), "range_end": encoded(end)})
        return {base64.b64decode(each["key"]).decode():
                {**each, "value": base64.b64decode(each.get("value", ""))}
                for each in found.get("kvs", [])}

    def leading_directory(self, prefix="/objd/"):
        """The HOST:PORT of the directory that holds the lease, or None."""
        entry = self.entries(prefix + "leader").get(prefix + "leader")
        return entry and entry["value"].decode()


def encoded(text):
    return base64.b64encode(text.encode()).decode()
