# SPDX-License-Identifier: Apache-2.0
"""`--load-format objd` in a real vLLM with two tensor ranks. All tests share that engine.

The functions that take a `worker` run in each rank.
"""
import contextlib
import os
import signal
import sys
from unittest import mock

import cloudpickle
import plain_cpu  # noqa: F401 (before vLLM)
import pytest
import safetensors.torch
import torch
import torch.distributed.checkpoint as dcp
import vllm

import models
import objd
import support
from objd.torch import CheckpointWriter
from objd.vllm import _weights
from support import private_nodes

PROMPT = models.prompt(0, 20)
KEYS = "model.layers.1.self_attn.k_proj.weight"


def save(store, step, state=None, **options):
    """The weights of a step are those of its seed."""
    dcp.save(state or models.make(step).state_dict(), no_dist=True,
             storage_writer=CheckpointWriter(store, "policy", step=step, replicas=1, **options))


def without(name):
    return {key: each for key, each in models.make(2).state_dict().items() if key != name}


def call(engine, function, *arguments):
    return engine.collective_rpc(lambda worker: function(worker, *arguments), 4 * support.DEADLINE)


def configure(engine, **options):
    engine.collective_rpc("update_config",
                          args=({"load_config": {"model_loader_extra_config": options}},))


def identity(engine):
    first, second = call(engine, lambda _: _weights.identity())
    assert first == second
    return first


def assert_serves(engine, step):
    [output] = engine.generate({"prompt_token_ids": PROMPT},
                               vllm.SamplingParams(temperature=0, max_tokens=4), use_tqdm=False)
    assert list(output.outputs[0].token_ids) == models.expected(models.make(step), PROMPT, 4)


def reload(worker):
    worker.reload_weights()


def start_again(worker):
    from vllm.model_executor.model_loader import get_model_loader
    config = worker.vllm_config
    with mock.patch.dict(config.compilation_config.static_forward_context, clear=True):
        get_model_loader(worker.model_runner.load_config).load_model(
            vllm_config=config, model_config=config.model_config)


def error_of_start(worker):
    with pytest.raises(RuntimeError) as raised:
        start_again(worker)
    return str(raised.value)


def reload_with(worker, event):
    """Calls `event` in the first rank, in the middle of the tensors."""
    model = worker.get_model()

    def interrupted(tensors):
        with contextlib.closing(tensors):
            for name, tensor in tensors:
                if name == KEYS and worker.rank == 0:
                    event()
                yield name, tensor

    load = model.load_weights
    with mock.patch.object(model, "load_weights", lambda tensors: load(interrupted(tensors))):
        with contextlib.suppress(ZeroDivisionError):
            reload(worker)


@pytest.fixture(scope="module")
def nodes():
    with private_nodes({}, {"memory": "256M"}) as both:
        yield both


@pytest.fixture(scope="module")
def started(nodes, tmp_path_factory):
    cloudpickle.register_pickle_by_value(sys.modules[__name__])
    save(nodes[1], 0)
    with mock.patch.dict(os.environ, OBJD_SOCKET=nodes[0].socket,
                         VLLM_ENABLE_V1_MULTIPROCESSING="0"):
        engine = vllm.LLM(models.save(models.make(), tmp_path_factory.mktemp("model"), False),
                          load_format="objd", model_loader_extra_config={"checkpoint": "policy"},
                          tensor_parallel_size=2, dtype="float32", enforce_eager=True,
                          enable_prefix_caching=False, max_model_len=64)
        try:
            assert_serves(engine, 0)
            yield engine
        finally:
            engine.llm_engine.engine_core.shutdown()


@pytest.fixture
def trainer(nodes):
    return nodes[1]


@pytest.fixture
def engine(started, trainer):
    CheckpointWriter(trainer, "policy").delete()
    save(trainer, 1)
    configure(started, checkpoint="policy")
    call(started, reload)
    return started


def test_the_identity_follows_the_weights(engine, trainer):
    first = identity(engine)
    save(trainer, 2)
    call(engine, reload)
    assert_serves(engine, 2)
    assert identity(engine) != first
    configure(engine, checkpoint="policy", step=1)
    call(engine, reload)
    assert_serves(engine, 1)
    assert identity(engine) == first
    save(trainer, 1, models.make(3).state_dict())
    call(engine, reload)
    assert identity(engine) != first


def test_loads_a_folder_and_its_replacement(engine, trainer, tmp_path):
    configure(engine, folder="objd://models/tiny/")
    seen = {identity(engine)}
    for step in 2, 3:
        models.make(step).save_pretrained(tmp_path, max_shard_size="1MB")
        support.objctl(trainer, "put", tmp_path, "--name", "models/tiny", "--replace")
        call(engine, reload)
        assert_serves(engine, step)
        seen.add(identity(engine))
    assert len(seen) == 3


@pytest.mark.parametrize("kind", ["checkpoint", "folder"])
def test_the_ranks_share_one_copy_of_a_model_larger_than_their_node(engine, nodes, kind, tmp_path):
    def received():
        return sum(sum(each["received_from_bytes"].values())
                   for each in support.status(nodes[0])["cluster"]["traffic"].values())

    # vLLM skips tensors of this name.
    state = {f"model.layers.{number}.rotary_emb.inv_freq": torch.ones(1 << 20)
             for number in range(24)} | models.make(2).state_dict()
    if kind == "folder":
        safetensors.torch.save_file(state, tmp_path / "model.safetensors")
        support.objctl(nodes[1], "put", tmp_path, "--name", "policy")
    else:
        save(nodes[1], 2, state)
    before = received()
    configure(engine, **{kind: "policy"})
    call(engine, start_again)
    assert 1 <= (received() - before) / sum(each.nbytes for each in state.values()) < 1.1


def test_all_ranks_load_one_step_while_the_trainer_saves(engine, trainer):
    def reload_with_saves(worker, socket, state):
        from objd.vllm import _ranks

        def meet(value=None, meet=_ranks.meet):
            if worker.rank == 0:
                with objd.connect(socket) as store:
                    save(store, 3, state, keep=1)
            return meet(value)

        with mock.patch.object(_ranks, "meet", meet):
            worker.reload_weights()

    save(trainer, 2, {"actor": models.make(2).state_dict()})
    configure(engine, checkpoint="policy", prefix="actor.")
    call(engine, reload_with_saves, trainer.socket, {"actor": models.make(3).state_dict()})
    assert_serves(engine, 2)


@pytest.mark.parametrize("options, message", [
    ({}, "needs --model-loader-extra-config"),
    ({"checkpoint": "policy", "folder": "policy"}, "with either"),
    ({"name": "policy"}, "no option 'name'"),
    ({"checkpoint": "policy", "step": "1"}, "of the type int"),
    ({"checkpoint": "policy", "step": 7}, "of the steps [1]"),
    ({"checkpoint": "other"}, "0 checkpoints have this name"),
    ({"checkpoint": "policy", "prefix": "actor."}, "prefix 'actor.'"),
    ({"checkpoint": "policy", "prefix": "model.layers."}, "rejects 0.self_attn"),
    ({"folder": "other"}, "no file 'other/model.safetensors'")])
def test_a_start_names_the_wrong_option(engine, options, message):
    configure(engine, **options)
    for error in call(engine, error_of_start):
        assert message in error


@pytest.mark.parametrize("name", ["model.norm.weight", KEYS])
def test_a_start_names_a_missing_weight(engine, trainer, name):
    save(trainer, 2, without(name))
    for error in call(engine, error_of_start):
        assert f"such as {name.replace('k_proj', 'qkv_proj')}" in error


@pytest.mark.parametrize("fault, message", [
    ("lost", r"step 2\) is lost"), ("frozen", "TimedOut|Unavailable"),
    ("missing", f"{KEYS} is missing"), ("wider", r"is \(128, 512\)")])
def test_a_step_that_cannot_be_loaded_changes_nothing(engine, trainer, fault, message):
    before = identity(engine)
    save(trainer, 2, {"missing": without(KEYS),
                      "wider": models.make(2, intermediate_size=512).state_dict()}.get(fault))
    with contextlib.ExitStack() as stack:
        if fault == "lost":
            trainer.delete_prefix("policy/shards/")
        elif fault == "frozen":
            configure(engine, checkpoint="policy", timeout=1)
            pid = support.status(trainer)["pid"]
            stack.callback(os.kill, pid, signal.SIGCONT)
            support.stop(pid)
            if support.TRANSPORT == "verbs":  # the card of a stopped node goes on answering
                call(engine, reload)
                return assert_serves(engine, 2)
        with pytest.raises(RuntimeError, match=f"has changed none.*({message})"):
            call(engine, reload)
    assert identity(engine) == before
    assert_serves(engine, 1)


def test_a_reload_outlives_the_loss_of_its_step(engine, trainer):
    save(trainer, 2)
    call(engine, reload_with, lambda: CheckpointWriter("policy").delete())
    assert_serves(engine, 2)


def test_a_loaded_model_takes_new_weights_only_in_a_reload(engine):
    def load_again(worker):
        from vllm.model_executor.model_loader import get_model_loader
        with pytest.raises(ValueError, match="call vLLM's reload_weights"):
            get_model_loader(worker.load_config).load_weights(worker.get_model(), None)

    call(engine, load_again)


def test_no_rank_runs_mixed_weights(engine, trainer):
    """It is the last test, since the engine does not recover."""
    def refuses(worker):
        with pytest.raises(RuntimeError, match="weights are mixed"):
            worker.get_model().compute_logits(None)
        return _weights.identity()

    before = identity(engine)
    save(trainer, 2)
    with pytest.raises(RuntimeError, match="weights are mixed"):
        call(engine, reload_with, lambda: 1 / 0)
    assert len({before, *call(engine, refuses)}) == 3
    with pytest.raises(RuntimeError, match="has changed none.*restart the server"):
        call(engine, reload)
