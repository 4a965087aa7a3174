# SPDX-License-Identifier: Apache-2.0
"""The link between two RDMA devices, its faults, and what the devices have allocated."""
import json
import os
import subprocess


class SoftRoceLink:
    """The wire of `ci/rxe/run --two-devices`."""
    devices = "rxa", "rxb"
    # How each begins and ends.
    faults = {
        "down": ("ip link set va down",
                 "ip link set va up && ip route replace 10.77.0.2 dev va src 10.77.0.1"),
        "silent": ("tc qdisc add dev vb root netem loss 100%", "tc qdisc delete dev vb root"),
        "poor": ("tc qdisc add dev vb root netem loss 1%", "tc qdisc delete dev vb root"),
        # It outlasts the retries, so each queue pair that sends fails.
        "broken": ("tc qdisc add dev va root netem loss 100% && sleep 5",
                   "tc qdisc delete dev va root"),
        # The kernel removes the device when its last user has closed it.
        "removed": ("rdma link delete rxa &",
                    "timeout 60 sh -c 'while pgrep -x rdma; do sleep 0.1; done' > /dev/null && "
                    "rdma link add rxa type rxe netdev va")}

    def set_fault(self, kind, is_on):
        assert "OBJ_RXE_GUEST" in os.environ, "only a guest's interfaces may be changed"
        subprocess.run(self.faults[kind][not is_on], shell=True, check=True)

    @staticmethod
    def resources(_, lanes, directory_lanes):
        devices = json.loads(subprocess.check_output(["rdma", "--json", "resource"]))
        of_lanes = dict.fromkeys(["qp", "mr"], lanes + directory_lanes)  # with objdir's ends
        return {kind: sum(each[kind] for each in devices) - of_lanes.get(kind, 0)
                for kind in ("qp", "mr", "cq", "ctx")}


class MockLink:
    """Below `on-cards --cards 400,400`."""
    devices = "mock0", "mock1"
    faults = {"down": ("down", 0b01), "silent": ("silent", 0b10), "poor": ("delay_us", 20_000),
              "broken": ("broken_sends", 1), "removed": ("removed", 0b01)}

    def __init__(self):
        import mock_cards
        self.cards = mock_cards

    def set_fault(self, kind, is_on):
        name, value = self.faults[kind]
        self.cards.set_conditions(**{name: value * is_on})

    def resources(self, pids, lanes, _):
        return {kind: sum(self.cards.count(kind, pid) for pid in pids) - lanes * of_a_lane
                for kind, of_a_lane in [("pairs", 1), ("pinned_bytes", 128 << 10), ("devices", 0)]}
