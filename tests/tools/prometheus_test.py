#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A real Prometheus scrapes two busy nodes, and every query of the dashboard returns numbers.

promtool checks the metrics page and the alert rules, and runs the rules' unit tests.
"""
import contextlib
import http.client
import itertools
import json
import math
import pathlib
import re
import subprocess
import unittest
import urllib.parse

from support import ClusterCase, WaitedInVain, new_folder, spawn, start_exporter, wait_until

HERE = pathlib.Path(__file__).resolve().parent
MONITORING = HERE.parent.parent / "tools" / "monitoring"
RULES = MONITORING / "objd-alerts.yml"


def dashboard_queries():
    """As Grafana would send them, with all nodes selected."""
    dashboard = json.loads((MONITORING / "objd-dashboard.json").read_text())
    return [target["expr"].replace("$instance", ".*").replace("$__rate_interval", "10s")
            for panel in dashboard["panels"] if panel["type"] != "row"
            for target in panel["targets"]]


def listening_port(pid):
    """Prometheus does not tell which port it got for 0."""
    sockets = subprocess.check_output(["ss", "-Hltnp", "src", "127.0.0.1"], text=True)
    found = re.search(rf"127\.0\.0\.1:(\d+) .*pid={pid},", sockets)
    return found and int(found[1])


class Prometheus:
    def __init__(self, case, targets):
        folder = new_folder(case)
        (folder / "config.yml").write_text(json.dumps({
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
            "rule_files": [str(RULES)],
            "scrape_configs": [{"job_name": "objd", "static_configs": [{"targets": targets}]}]}))
        process = spawn(case, ["prometheus", f"--config.file={folder}/config.yml",
                               f"--storage.tsdb.path={folder}/data", "--log.level=warn",
                               "--web.listen-address=127.0.0.1:0"])
        self.port = wait_until(lambda: listening_port(process.pid))
        wait_until(lambda: self.fetch("/-/ready")[0] == 200)

    def fetch(self, path):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)
        with contextlib.closing(connection):
            connection.request("GET", path)
            response = connection.getresponse()
            return response.status, response.read()

    def values(self, query):
        status, body = self.fetch("/api/v1/query?" + urllib.parse.urlencode({"query": query}))
        assert status == 200, (query, body)
        return [float(series["value"][1]) for series in json.loads(body)["data"]["result"]]

    def has_data(self, query):
        values = self.values(query)
        return bool(values) and all(map(math.isfinite, values))


class Monitoring(ClusterCase):
    def test_promtool_accepts_the_rules_and_each_has_a_unit_test(self):
        subprocess.run(["promtool", "check", "rules", "--lint-fatal", RULES], check=True)
        subprocess.run(["promtool", "test", "rules", HERE / "alerts_test.yml"], check=True)
        self.assertEqual(set(re.findall(r"alert: (\w+)", RULES.read_text())),
                         set(re.findall(r"alertname: (\w+)",
                                        (HERE / "alerts_test.yml").read_text())))

    def test_promtool_accepts_the_configuration_in_the_guide(self):
        guide = (HERE.parent.parent / "docs" / "guide" / "admin.md").read_text()
        folder = new_folder(self)
        (folder / "prometheus.yml").write_text(re.search(r"```yaml\n(.*?)```", guide, re.DOTALL)[1])
        (folder / RULES.name).write_text(RULES.read_text())
        subprocess.run(["promtool", "check", "config", folder / "prometheus.yml"], check=True)

    def test_dashboard_and_alerts_work_on_two_nodes(self):
        reader = self.add_node("--etcd", self.cluster.add_etcd())
        holder = self.add_node()
        wait_until(lambda: holder.status()["cluster"]["has_leader"])
        ports = [start_exporter(self, node.objctl)[1] for node in (reader, holder)]
        prometheus = Prometheus(self, [f"127.0.0.1:{port}" for port in ports])
        wait_until(lambda: prometheus.values("objd_up") == [1, 1])

        empty = dashboard_queries()
        self.assertGreater(len(empty), 20)
        numbers = itertools.count()

        def work_and_query():
            # Two of these do not fit into the arena, so the first comes back from storage.
            names = [str(next(numbers)) for _ in range(2)]
            for name in names:
                holder.put(name, 9 << 20)
            reader.get(names[0])
            holder.run("lookup", f"name:{names[1]}")
            holder.run("get", "--range", "0:1", f"name:{names[1]}", "-")
            holder.run("rm", *(f"name:{name}" for name in names))
            empty[:] = [query for query in empty if not prometheus.has_data(query)]
            return not empty

        with contextlib.suppress(WaitedInVain):
            wait_until(work_and_query)
        self.assertEqual(empty, [])

        # A misspelled name would keep its alert silent for ever.
        for name in set(re.findall(r"\bobjd_\w+", RULES.read_text())):
            self.assertTrue(prometheus.has_data(name), name)
        subprocess.run(["promtool", "check", "metrics"], input=reader.run("metrics"), check=True)

        self.assertEqual(prometheus.values('objd_cluster_nodes{status="alive"}'), [2, 2])
        self.assertEqual(prometheus.values('ALERTS{alertname="ObjdDown"}'), [])
        holder.stop()
        wait_until(lambda: prometheus.values(
            f'ALERTS{{alertname="ObjdDown", instance="127.0.0.1:{ports[1]}"}}'))


if __name__ == "__main__":
    unittest.main()
