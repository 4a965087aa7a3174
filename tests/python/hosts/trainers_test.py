# SPDX-License-Identifier: Apache-2.0
"""Each recipe of the guide to trainers resumes a crashed run, on another node with an empty disk.

The run must do only the steps that were left, and end with the weights of a run without a crash.
"""
import os
import pathlib
import re

import fsspec
import lightning
import pytest
import torch

import objd.fsspec
from support import kill, private_nodes

GUIDE = (pathlib.Path(__file__).resolve().parents[3] / "docs/guide/trainers.md").read_text()
START, LIGHTNING, FOLDERS, TRAINER, ACCELERATE = re.findall(r"(?ms)^```python\n(.*?)^```$", GUIDE)
RECIPES = {"lightning": LIGHTNING, "trainer": FOLDERS + TRAINER, "accelerate": FOLDERS + ACCELERATE}
STEPS = 8  # four epochs of two batches


class Crash(Exception):
    pass


class Model(lightning.LightningModule):
    def __init__(self, start, steps_max):
        super().__init__()
        self.weight = torch.nn.Parameter(torch.full([3], start))
        self.steps, self.steps_max = 0, steps_max

    def forward(self, x):
        if self.steps == self.steps_max:
            raise Crash
        self.steps += 1
        return {"loss": (x @ self.weight - 1).square().mean()}

    def training_step(self, batch):
        return self(**batch)

    def configure_optimizers(self):
        return torch.optim.Adam(self.parameters(), lr=0.1)


def train_one_epoch(accelerator, model, optimizer, loader):
    for batch in loader:
        accelerator.backward(model(**batch)["loss"])
        optimizer.step()
        optimizer.zero_grad()


@pytest.fixture
def run(monkeypatch, tmp_path_factory):
    def run(code, node, start=0.0, steps_max=None):
        monkeypatch.chdir(tmp_path_factory.mktemp("disk"))
        monkeypatch.setenv("OBJD_SOCKET", str(node.socket))
        model = Model(start, steps_max)
        dataset = [{"x": row} for row in torch.arange(48.0).sin().view(16, 3)]
        exec(START + code, {
            "model": model, "dataset": dataset, "optimizer": model.configure_optimizers(),
            "loader": torch.utils.data.DataLoader(dataset, 8), "train_one_epoch": train_one_epoch})
        return model
    return run


@pytest.mark.parametrize("name", RECIPES)
def test_a_recipe_resumes_after_each_crash(nodes, run, name):
    whole = run(RECIPES[name], nodes[0])
    objd.fsspec.FileSystem(nodes[0]).rm("runs", recursive=True)
    for node, start in zip(nodes, (0.0, 5.0)):
        with pytest.raises(Crash):
            run(RECIPES[name], node, start, steps_max=3)
    resumed = run(RECIPES[name], nodes[0], 7.0)
    assert (whole.steps, resumed.steps) == (STEPS, STEPS - 4)
    assert whole.weight.all() and torch.equal(resumed.weight, whole.weight)
    assert len(objd.fsspec.FileSystem(nodes[1]).find("runs")) == 1 and not os.path.exists("objd:")


def test_lightning_still_misses_the_last_checkpoint(nodes, run):
    code = LIGHTNING.replace("url if is_saved(url) else None", "'last'")
    code = code.replace('filename="last"', "save_last=True")
    assert [run(code, node).steps for node in nodes] == [STEPS, STEPS]


@pytest.mark.parametrize("name", RECIPES)
def test_a_recipe_resumes_after_the_loss_of_its_node(run, name):
    with private_nodes({}, {}) as (survivor, victim):
        with pytest.raises(Crash):
            run(RECIPES[name], victim, steps_max=5)
        kill(victim)
        assert run(RECIPES[name], survivor).steps == STEPS - 4


def test_the_setting_for_replicas_reaches_lightning(nodes, run, monkeypatch):
    monkeypatch.setitem(fsspec.config.conf, "objd", {})
    exec(re.search(r"`(fsspec\.config.*?)`", GUIDE)[1])
    run(LIGHTNING, nodes[0])
    assert nodes[1].describe("runs/lightning/last.ckpt", cluster=True).replicas == 1


def test_a_failed_upload_leaves_the_previous_one(nodes, run):
    run(FOLDERS + "upload('.', 'objd://file')", nodes[0])
    before = nodes[0].describe("file").version
    with pytest.raises(FileNotFoundError):
        run(FOLDERS + "upload('missing', 'objd://file')", nodes[0])
    assert nodes[0].describe("file").version == before
