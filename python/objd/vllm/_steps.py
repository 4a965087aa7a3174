# SPDX-License-Identifier: Apache-2.0
"""The messages between the connector's scheduler and its workers.

The scheduler sends numbered jobs with each step. The answers return in a set of request ids, of
which vLLM passes on each once all ranks have sent it. So a rank answers a job with a subset of
range(size), as one such id for each member, and the scheduler gets the intersection. When the job
is released, each rank sends the rest, so that vLLM forgets its counts.
"""
from collections.abc import Iterable
from dataclasses import dataclass, field

from vllm.distributed.kv_transfer.kv_connector.v1.base import KVConnectorMetadata

DONE = -1  # the member that ends an answer
_PREFIX = "\0objd "


@dataclass
class Pages:
    epoch: int  # a worker ignores pages of any epoch but its current one
    keys: list[str]
    blocks: list[int] = field(default_factory=list)


@dataclass
class Step(KVConnectorMetadata):
    # Starts an epoch, a time without a change of weights. The first job asks for the bits of all
    # ranks' fingerprints. The second is the epoch itself, and is answered when that ends.
    identify: tuple[int, int] | None = None
    holds: dict[int, Pages] = field(default_factory=dict)  # answer: the indexes of the held pages
    loads: dict[int, Pages] = field(default_factory=dict)  # answer: {0} for a success
    saves: list[Pages] = field(default_factory=list)
    released: list[int] = field(default_factory=list)
    overwritten: set[int] = field(default_factory=set)  # blocks that have a new owner
    is_idle: bool = False


def encode(job: int, members: Iterable[int]) -> set[str]:
    return {f"{_PREFIX}{job} {member}" for member in members}


def take_answers(ids: set[str]) -> dict[int, set[int]]:
    """Removes what encode() has made from `ids`, and returns the members for each job."""
    answers: dict[int, set[int]] = {}
    for each in [each for each in ids if each.startswith(_PREFIX)]:
        ids.remove(each)
        job, member = map(int, each.removeprefix(_PREFIX).split())
        answers.setdefault(job, set()).add(member)
    return answers
