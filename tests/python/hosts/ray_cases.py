# SPDX-License-Identifier: Apache-2.0
"""Ray Direct Transport through objd, on two nodes of each. Run it as a script."""
import os
import pathlib
import re
import runpy
import signal
import sys
import tempfile

import pytest

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parents[2] / "bench/peers"))
import isolation  # noqa: E402

if __name__ == "__main__":
    isolation.enter_namespaces()
    with tempfile.TemporaryDirectory(prefix="ray-", dir="/tmp") as folder:  # for short sockets
        os.environ.update(RAY_TMPDIR=folder, PYTHONPATH=f"{HERE}:{os.environ['PYTHONPATH']}")
        os.environ["RAY_worker_niceness"] = "0"  # or else a busy machine starves the actors
        sys.exit(pytest.main(["-q", "-p", "no:cacheprovider", __file__, *sys.argv[1:]]))

import ray  # noqa: E402
import torch  # noqa: E402

import objd.ray  # noqa: E402
import support  # noqa: E402
from support.fixtures import nodes  # noqa: E402, F401
from support import MIB, wait_until  # noqa: E402

SECONDS = 200  # an actor first imports PyTorch
objd.ray.register()


def weights():
    tied = torch.arange(MIB).to(torch.bfloat16)
    return {"in": tied, "out": tied.detach(), "turned": torch.arange(12.0).view(3, 4).t(),
            "fp8": torch.ones(5).to(torch.float8_e4m3fn), "none": torch.zeros(0, 2)}


def is_right(got):
    return all(got[name].dtype == each.dtype and torch.equal(got[name].float(), each.float())
               for name, each in weights().items())


@ray.remote(num_cpus=0, enable_tensor_transport=True)
class Actor:
    @ray.method(tensor_transport="objd")
    def make(self, function=weights):
        return function()

    def call(self, function, *arguments):
        return function(*arguments)


def actor_on(node, **options):
    return Actor.options(resources={f"node{node}": 0.01}, **options).remote()


@pytest.fixture(scope="module")
def actors(nodes):  # noqa: F811
    cluster = isolation.start_ray([{"OBJD_SOCKET": node.socket} for node in nodes], 80 * MIB)
    started = actor_on(0), actor_on(1)
    get([each.call.remote(os.getpid) for each in started])
    yield started
    ray.shutdown()
    cluster.shutdown()


@pytest.fixture
def results(nodes):  # noqa: F811
    """Lists the objects of Ray. None may stay after a test."""
    yield lambda: nodes[1].list("ray/")
    wait_until(lambda: not nodes[1].list("ray/"))


def get(reference):
    return ray.get(reference, timeout=SECONDS)


def make(source, function=weights):
    """Holds the actor up, as Ray 2.54 loses a result that is ready before remote() returns."""
    with tempfile.NamedTemporaryFile() as gate:
        source.call.remote(lambda path: wait_until(lambda: not os.path.exists(path)), gate.name)
        return source.make.remote(function)


def test_tensors_reach_an_actor_and_the_driver_and_go_with_the_reference(actors, results):
    source, user = actors
    reference = make(source)
    assert get(user.call.remote(is_right, reference))
    assert get(user.call.remote(lambda got: float(got["in"].zero_().sum()), reference)) == 0
    kept = get(reference)
    assert is_right(kept)
    wait_until(lambda: [entry.copies for entry in results()] == [2])
    assert 2 * MIB < results()[0].size < 3 * MIB
    del reference
    wait_until(lambda: not results())
    assert is_right(kept)


def test_a_result_without_tensors_and_a_put(actors, results):
    source, user = actors
    assert get(user.call.remote(str, make(source, lambda: 7))) == "7"
    inner = source.call.remote(lambda: [ray.put(weights(), _tensor_transport="objd")])
    assert get(user.call.remote(lambda held: is_right(ray.get(held[0])), inner))
    assert len(results()) == 1


def test_a_failed_put_reaches_the_receivers_and_the_actors_go_on(actors, results):
    source, user = actors
    reference = make(source, lambda: torch.zeros(10 * MIB))
    with pytest.raises(Exception, match="TooLargeError"):
        get(user.call.remote(len, reference))
    assert get(user.call.remote(is_right, make(source)))


def test_the_results_of_a_killed_actor_are_freed(actors, results):
    source = actor_on(0)
    pid = get(source.call.remote(os.getpid))
    reference = make(source)
    assert is_right(get(reference)) and results()
    os.kill(pid, signal.SIGKILL)
    wait_until(lambda: not results())


def test_the_transport_comes_back_with_its_daemon(tmp_path, monkeypatch):
    monkeypatch.setenv("OBJD_SOCKET", str(tmp_path / "objd.sock"))
    transport = objd.ray.Transport()

    def round_trip():
        stored = transport.extract_tensor_transport_metadata("id", [torch.ones(3)])
        return transport.recv_multiple_tensors("id", stored, None)[0].tolist()

    for _ in range(2):
        with pytest.raises(objd.DisconnectedError):
            round_trip()
        with support.start(socket=tmp_path / "objd.sock"):
            assert round_trip() == [1, 1, 1]


def test_the_interface_of_later_releases_and_a_named_daemon(nodes, monkeypatch):  # noqa: F811
    def register(transport_name, devices, transport_manager_class, data_type):
        registered.append((transport_manager_class, data_type))

    registered = []
    monkeypatch.setattr(ray.experimental, "register_tensor_transport", register)
    module = runpy.run_path(objd.ray.__file__)
    module["register"](nodes[0])
    [(kind, data_type)] = registered
    sender, receiver = kind(), module["Transport"](nodes[1].socket)
    stored = sender.extract_tensor_transport_metadata("id", [torch.ones(3)])
    targets = [torch.zeros(3)]
    assert (data_type, stored.tensor_device) == (torch.Tensor, "cpu") and nodes[0].list("ray/")
    assert receiver.recv_multiple_tensors("id", stored, None, None)[0].sum() == 3
    assert receiver.recv_multiple_tensors("id", stored, None, targets)[0] is targets[0]
    sender.garbage_collect("id", stored, [])
    assert targets[0].sum() == 3 and not nodes[0].list("ray/", cluster=False)


def test_the_code_of_the_guide_runs(actors):
    guide = (HERE.parents[2] / "docs/guide/serving.md").read_text()
    blocks = re.findall(r"^```python\n(.*?)^```$", guide, re.DOTALL | re.MULTILINE)
    [code] = [block for block in blocks if "objd.ray" in block]
    exec(code, {"__name__": "__main__"})
