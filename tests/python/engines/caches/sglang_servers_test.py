# SPDX-License-Identifier: Apache-2.0
"""Two SGLang servers with the guide's command run on two nodes, and a third runs without objd.

Each answer is compared with the third server's. The reused tokens are counted too, since a miss is
always right.
"""
import json
import pathlib
import re
import time
import types

import pytest

import support
from cache_guide import GUIDE, fill_twice, tokens, two_nodes, wait_for_reports
from cache_servers import PATIENT_EXTRA, SGLangServer, write_llama


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    folder = tmp_path_factory.mktemp("models")
    base, tuned = write_llama(folder / "base", 1), write_llama(folder / "tuned", 2)
    waiting = "--hicache-storage-prefetch-policy", "wait_complete"
    with two_nodes("16M") as (a, b), SGLangServer(a, base, *waiting) as first, \
            SGLangServer(b, base, "--enable-metrics") as second, \
            SGLangServer(a, base, has_objd=False) as plain:
        for server in first, second, plain:
            server.wait_until_ready()
        yield types.SimpleNamespace(a=a, b=b, first=first, second=second, plain=plain, tuned=tuned)


def publish(site, prompt):
    """The first server computes the prompt and saves it. Returns the right answer."""
    right = site.plain.answer(prompt)[0]
    assert site.first.answer(prompt) == (right, 0)
    site.first.flush()
    wait_for_reports(site.a, site.b)
    return right


def test_a_server_reuses_the_pages_of_another_node(site):
    right = publish(site, prompt := tokens(1, 330))
    assert site.second.answer(prompt) == (right, 320)
    assert site.second.answer(prompt, cache_salt="other") == (right, 0)
    assert support.status(site.b.store)["buffers"]["bytes"] > 0
    assert support.status(site.a.store)["buffers"]["bytes"] == 0  # its reads must be able to end
    longer = prompt[:300] + tokens(2, 200)
    site.second.flush()
    assert site.second.answer(longer) == (site.plain.answer(longer)[0], 256)


def test_a_full_node_keeps_the_prefix_that_every_request_uses(site):
    unused, prefix = tokens(3, 330), tokens(4, 320)
    right = publish(site, unused)
    # The ends are too short for a lookup, so only their writes tell of the prefix.
    fill_twice(site.a, lambda turn: site.first.answer(prefix + tokens(f"end {turn}", 70)))
    latest = prefix + tokens("end 7", 70)
    assert site.second.answer(latest) == (site.plain.answer(latest)[0], 384)
    assert site.second.answer(unused) == (right, 0)


def test_a_frozen_or_dead_daemon_is_a_miss_until_it_returns(site):
    def reuses():
        site.second.flush()
        answer, reused = site.second.answer(prompt)
        assert answer == right
        return reused

    right = publish(site, prompt := tokens(5, 330))
    with support.stopped(site.b):
        began = time.monotonic()
        assert site.second.answer(prompt) == (right, 0)
        assert time.monotonic() - began < 10  # the default of `timeout`
    support.wait_until(lambda: reuses() == 320)
    site.b.kill()
    assert reuses() == 0
    site.b.start()
    support.wait_until(lambda: reuses() == 320)


def test_new_weights_use_no_old_page_and_share_again_after_the_steps_of_the_guide(site):
    def send(server, method, path, body):
        body = body.replace("PATH", site.tuned)
        body = body.replace("EXTRA", json.dumps(PATIENT_EXTRA))
        server.call(method, path, json.loads(body) if body else None)

    update, *attach = re.findall(r"(?m)^\| `([A-Z]+) (/\S+)` \| (?:`(.*)`|none) \|$", GUIDE)
    old = publish(site, prompt := tokens(6, 330))
    site.second.flush()
    for server in site.first, site.second, site.plain:
        send(server, *update)
    right = site.plain.answer(prompt)[0]
    assert right != old and site.second.answer(prompt) == (right, 0)
    for server in site.first, site.second:
        server.flush()
        for step in attach:
            send(server, *step)
    assert publish(site, prompt) == right
    assert site.second.answer(prompt) == (right, 320)

    # The second server keeps its weights while the first loads new files under the same path.
    write_llama(pathlib.Path(site.tuned), 3)
    for server in site.first, site.plain:
        send(server, *update)
    for server in site.first, site.second:
        server.flush()
        for step in attach:
            send(server, *step)
    newest = publish(site, prompt)
    assert newest != right and site.first.answer(prompt) == (newest, 320)
    assert site.second.answer(prompt) == (right, 0)
