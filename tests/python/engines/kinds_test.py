# SPDX-License-Identifier: Apache-2.0
"""The guide's one flag serves each kind of model on two nodes, with the tokens of transformers."""
import json
import re
import sys

import pytest
import safetensors.torch
import torch
import transformers

import models
import pairs
from pairs import PREFIX, new_prompt, nodes, serving  # noqa: F401
from servers import Server

WINDOWS = dict(kind="qwen2", num_hidden_layers=6, use_sliding_window=True, sliding_window=128,
               max_window_layers=1)


def drafting(method, **more):
    return "--speculative-config", json.dumps(dict(method=method, num_speculative_tokens=1, **more))


def requests_in_cache(server):
    return float(re.search(r"per request: ([\d.]+)x", server.log())[1])


@pytest.fixture
def pair(nodes):  # noqa: F811
    nodes[0].store.delete_prefix("kv/")
    return nodes[1:]


class TestKinds:
    def test_sliding_windows_keep_their_room(self, pair, tmp_path):
        options = "--max-num-batched-tokens", "256"
        with serving(tmp_path, pairs.SERVE, pair, models.make(**WINDOWS), *options) as (one, two):
            with Server(tmp_path / "plain", 'vllm serve "$MODEL"', options,
                        MODEL=str(tmp_path / "model")) as plain:
                plain.wait_until_ready()
                assert requests_in_cache(one) == requests_in_cache(plain)
            assert two.reused(one.compute()) == PREFIX
            pairs.assert_a_full_store_keeps_a_used_prefix(one, two)

    def test_state_layers(self, pair, tmp_path):
        with serving(tmp_path, pairs.SERVE, pair, models.make(**models.STATES)) as (one, two):
            prompt = one.compute(new_prompt(200))
            prompt = two.compute(prompt + new_prompt(100), reused=192)
            assert one.reused(prompt + new_prompt(9)) == 288
            pairs.assert_a_full_store_keeps_a_used_prefix(one, two)

    def test_eagle_reuses_a_page_only_with_the_token_after_it(self, pair, tmp_path):
        head = models.make(seed=1, num_hidden_layers=1)
        models.save(head, tmp_path / "eagle", weights=False)
        tensors = {name: each for name, each in head.model.state_dict().items()
                   if name not in ("norm.weight", "layers.0.input_layernorm.weight")}
        safetensors.torch.save_file({**tensors, "fc.weight": torch.randn(128, 256) / 16},
                                    tmp_path / "eagle/model.safetensors")
        with serving(tmp_path, pairs.SERVE, pair, models.make(),
                     *drafting("eagle", model=str(tmp_path / "eagle"))) as (one, two):
            prompt = one.compute()
            assert two.reused(prompt[:PREFIX] + [1, 1]) == 256
            two.forget()
            assert two.reused(prompt) == PREFIX
            assert two.metric("spec_decode_num_drafts_total") > 0

    def test_mtp_beside_the_loader(self, pair, nodes, tmp_path):  # noqa: F811
        """MiMo is Qwen2 with a further layer, which drafts."""
        model, new = models.make(kind="qwen2"), models.make(seed=1, kind="qwen2")
        files = tmp_path / "model"
        models.save(model, files)
        config = json.loads((files / "config.json").read_text())
        config.update(architectures=["MiMoForCausalLM"], num_nextn_predict_layers=1)
        del config["layer_types"]
        (files / "config.json").write_text(json.dumps(config))
        head = {**new.model.layers[0].state_dict(), "input_proj.weight": torch.randn(128, 256) / 16,
                **{f"{name}_layernorm.weight": torch.ones(128)
                   for name in ("token", "hidden", "final")}}
        safetensors.torch.save_file(
            {**model.state_dict(), **{f"model.mtp_layers.0.{name}": head[name] for name in head}},
            files / "model.safetensors")
        nodes[0].publish(model, 1)
        command = pairs.SERVE_CHECKPOINT.replace("--tensor-parallel-size 2", "")
        with serving(tmp_path, command, pair, model, *drafting("mtp"), files=str(files)) as engines:
            one, two = engines
            assert two.reused(one.compute()) == PREFIX
            # The draft shares the embedding, which a step of other shapes must not reach.
            nodes[0].publish(models.make(seed=2, kind="qwen2", intermediate_size=64), 2)
            with pytest.raises(AssertionError, match="has changed none"):
                one.call("POST", "/collective_rpc", {"method": "reload_weights"})
            assert two.reused(one.compute()) == PREFIX
            nodes[0].publish(new, 3)
            for engine in engines:
                engine.take_step(new)
            assert two.reused(one.compute()) == PREFIX
            assert two.metric("spec_decode_num_drafts_total") > 0

    def test_a_pipeline(self, pair, tmp_path):
        with serving(tmp_path, pairs.SERVE, pair, models.make(num_hidden_layers=3),
                     "--pipeline-parallel-size", "2") as (one, two):
            assert two.reused(one.compute()) == PREFIX

    def test_beside_nixl_a_rolling_update_spreads_no_page(self, pair, tmp_path):
        def hand_over(prompt):
            prefill.answer(prefill.submit(prompt, 1, kv_transfer_params={"do_remote_decode": True}))
            return decode.submit(prompt, pairs.TOKENS,
                                 kv_transfer_params=prefill.last_answer["kv_transfer_params"])

        with serving(tmp_path, pairs.SERVE_BESIDE_NIXL, pair, models.make(), UCX_TLS="tcp,self",
                     UCX_NET_DEVICES="lo", VLLM_NIXL_SIDE_CHANNEL_HOST="127.0.0.1",
                     each=[{"ROLE": "kv_producer"}, {"ROLE": "kv_consumer"}]) as (prefill, decode):
            prompt = new_prompt()
            decode.check(hand_over(prompt), prompt)
            assert decode.metric("nixl_bytes_transferred_sum") > 0
            assert prefill.reused(decode.compute()) == PREFIX

            path = models.save(new := models.make(seed=1), tmp_path / "new")
            decode.load(path, new)
            decode.answer(hand_over(prompt := new_prompt()))  # its blocks are of the old weights
            decode.finish_saves()
            prefill.load(path, new)
            prefill.compute(prompt)
            decode.call("POST", "/reset_prefix_cache")
            decode.check(hand_over(prompt), prompt)


def test_smollm2_has_the_log_probabilities_of_a_server_without_objd(tmp_path):
    """The last server starts as that of a user does, without a fork."""
    folder = f"{sys.prefix}/model"
    text = " ".join(f"Box {number} holds {number * 7 % 31} apples." for number in range(32))
    prompt = transformers.AutoTokenizer.from_pretrained(folder).encode(text + " Box 3 holds")
    options = "--max-model-len", "512", "--max-num-batched-tokens", "512"

    def ask(server):
        tokens, reused = server.answer(server.submit(prompt, pairs.TOKENS, logprobs=0))
        return tokens, server.last_answer["choices"][0]["logprobs"]["token_logprobs"], reused

    with pairs.three_nodes("512M") as started:
        pairs.shell(pairs.PUT_FOLDER, MODEL=folder, OBJD_SOCKET=started[0].socket)
        with Server(tmp_path / "plain", 'vllm serve "$MODEL"', options, MODEL=folder) as plain:
            plain.wait_until_ready()
            tokens, chances, _ = ask(plain)
        with serving(tmp_path, pairs.SERVE_FOLDER, started[1:], None, *options, files=folder,
                     each=[{}, {"forks": False}]) as (one, two):
            assert ask(one) == (tokens, pytest.approx(chances, abs=1e-4), 0)
            one.finish_saves()
            assert ask(two) == (tokens, pytest.approx(chances, abs=1e-4), 256)
