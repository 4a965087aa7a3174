# SPDX-License-Identifier: Apache-2.0
"""The promises of docs/lifetimes.md, checked against the calls of real clients.

The methods named exception_N are the only exemptions, and are numbered as on that page. No test
here allows stale reads, stops a clock or wipes a directory's disk, so 1, 2 and 5 do not apply.

A busy machine cuts nodes off too. The planned faults therefore excuse nothing: a node counts as cut
off only from its last call that the leader answered before it lost a directory, to the next one.
"""
import bisect
import collections
import dataclasses
import math
from collections.abc import Iterator

NEVER = math.inf
NO_OBJECT = {"NotFoundError", "LostError"}


@dataclasses.dataclass(eq=False)
class Job:
    """One session's membership in a scope of its own."""
    scope: str
    node: int
    left_at: float = NEVER  # its session ended


@dataclasses.dataclass(eq=False)
class Call:
    kind: str  # put, replace, delete, end (of the job's scope), get, or audit: a get at the end
    # A step is a compare-and-set of a counter. Its options have the count that it wrote.
    node: int
    name: str = ""
    job: Job | None = None
    options: dict = dataclasses.field(default_factory=dict)
    number: int = 0
    begin: float = 0
    end: float = NEVER
    error: str = ""  # the name of the exception
    text: str = ""
    is_unknown: bool = False  # the error says that the call may have taken effect
    read: int | None = None  # the number of the put; -1: no put has these bytes

    @property
    def is_ok(self):
        return self.end != NEVER and not self.error

    @property
    def is_refused(self):
        """Other errors leave open what became of the call."""
        return not self.is_unknown and self.error in {"ExistsError", "UnavailableError",
                                                      "StoreFullError"}

    @property
    def replicas(self):
        return self.options.get("replicas", 1)

    def __str__(self):
        answer = self.error or ("ok" if self.read is None else f"read #{self.read}")
        return (f"{self.kind} #{self.number} of {self.name[:40] or self.job.scope} "
                f"on node {self.node} {self.options or ''}: {answer} "
                f"at {self.end % 1000:.3f} {self.text}")


@dataclasses.dataclass
class History:
    nodes: int
    loss_s: float
    grace_s: float
    calls: list = dataclasses.field(default_factory=list)
    kills: list = dataclasses.field(default_factory=list)  # (from, until it ran again, node)
    restarts: list = dataclasses.field(default_factory=list)  # the same, of `objctl restart`
    unreadable: list = dataclasses.field(default_factory=list)  # the same, of a disk's read errors
    disconnects: list = dataclasses.field(default_factory=list)  # (time, node), from a directory
    recoveries: list = dataclasses.field(default_factory=list)  # times
    faults: list = dataclasses.field(default_factory=list)  # (time, text)

    def text(self, name):
        """The writes of the name, each change in what a node read, and all faults."""
        lines = [*self.faults, *((time, f"  node {node} lost a directory")
                                 for time, node in self.disconnects)]
        last = {}
        for call in self.calls:
            if call.name != name and call.kind != "end":
                continue
            answer = call.kind, call.read, call.error
            if call.kind in {"put", "replace", "step"} or last.get(call.node) != answer:
                lines.append((call.begin, f"    {call}"))
            last[call.node] = answer
        return "\n".join(f"{time % 1000:.3f} {line}" for time, line in sorted(lines))


Violation = collections.namedtuple("Violation", "promise name what")

BYTES = "reads give the bytes of a put"
KEPT = "nothing is freed without a request"
DELETED = "nothing deleted is read again"
FOUND = "a put that has returned is found from every node"
ONE_WINNER = "at most one put of a name wins"
SOME_WINNER = "a put loses only to another put"
NO_LOSER = "a put that has lost is never read"
NO_LOST_STEP = "a counter loses no step"
ORDER = "calls are linearizable"
UNSEEN = "a failed replace is never seen"
NO_GAP = "a replaced name always has a value"
AGREED = "all nodes agree on the last replace"


class Promises:
    def __init__(self, history):
        self.history = history
        self.puts = collections.defaultdict(list)  # by name
        self.removals = collections.defaultdict(list)  # by name, or by job
        self.replaces = collections.defaultdict(list)  # by name
        self.successors = {}
        self.by_number = {}
        self.decided = [[] for _ in range(history.nodes)]  # the calls that the leader answered
        for call in sorted(history.calls, key=lambda call: call.begin):
            if call.kind == "put":
                self.puts[call.name].append(call)
                self.by_number[call.number] = call
            elif call.kind == "replace":
                self.replaces[call.name].append(call)
                self.by_number[call.number] = call
            elif call.kind in {"delete", "end"}:
                self.removals[call.name or call.job].append(call)
            if call.is_ok and call.kind in {"put", "delete"}:
                self.decided[call.node].append(call)
        self.absences = [set() for _ in range(history.nodes)]
        # A node still answers for a moment after the time that is noted for its kill.
        for since, until, node in [*((t, t, node) for t, node in history.disconnects),
                                   *history.kills]:
            before = [call.begin for call in self.decided[node] if call.end < since]
            self.absences[node].add((max(before, default=0), self.contact_after(node, until)))
        for begin, end, node in history.restarts:
            self.absences[node].add((begin, self.contact_after(node, end)))

    def violations(self):
        found = []
        for call in self.history.calls:
            if call.kind == "put" and call.is_ok:
                found += self.check_one_winner(call)
            elif call.kind == "put" and call.error == "ExistsError":
                found += self.check_some_winner(call)
            elif call.kind in {"get", "audit"} and call.end != NEVER and call.name in self.replaces:
                found += self.check_bytes(call) or self.check_current(call)
            elif call.kind in {"get", "audit"} and call.end != NEVER:
                found += self.check_bytes(call) or [*self.check_kept(call),
                                                    *self.check_not_deleted(call),
                                                    *self.check_no_loser(call)]
        return found + [*self.check_order(), *self.check_steps(), *self.check_agreement()]

    # ---- the promises

    def check_order(self) -> Iterator[Violation]:
        """Each value is written once, so a write and its reads follow each other in any order that
        explains them. There is none if two such groups must each precede the other."""
        for name, groups in self.groups().items():
            spans = sorted(((min(map(self.acts_until, group)),
                             max(call.begin for call in group), group) for group in groups),
                           key=lambda span: span[0])
            lasting = []  # they have a call that begins after the first end of the next group
            for first_end, last_begin, group in spans:
                lasting = [span for span in lasting if span[1] > first_end]
                for other_end, _, other in lasting:
                    if other_end < last_begin and not (self.may_return(other[0], group[0])
                                                       or self.may_return(group[0], other[0])):
                        last = max(other, key=lambda call: call.begin)
                        yield Violation(ORDER, name,
                                        f"{last}\n    of {other[0]}\n    after {group[0]}")
                lasting.append((first_end, last_begin, group))

    def check_steps(self):
        steps = {}
        for step in self.history.calls:
            if step.kind == "step" and step.is_ok and step.options:
                other = steps.setdefault(step.options["count"], step)
                if other is not step:
                    yield Violation(NO_LOST_STEP, step.name, f"{step}\n    after {other}")

    def check_current(self, get):
        """A get of a name that is only ever replaced."""
        put = self.by_number.get(get.read)
        if put is None:
            yield from self.check_no_gap(get)
        elif put.error and not put.is_unknown:
            yield Violation(UNSEEN, get.name, f"{get}\n    of {put}")

    def check_no_gap(self, get):
        """A node that is cut off, or whose leader has lost the holders, knows no better."""
        if get.kind == "get" and (get.error not in NO_OBJECT or any(
                begin <= get.end and get.begin <= end
                for absences in self.absences for begin, end in absences)):
            return
        current = [put for put in self.replaces[get.name]
                   if put.begin < get.end and (put.is_ok or put.is_unknown)
                   and not ((later := self.successor(put)) and later.end < get.begin)]
        acknowledged = [put for put in current if put.is_ok and put.end < get.begin]
        if acknowledged and not any(self.may_have_died(put, get.end) for put in current):
            yield Violation(NO_GAP, get.name, f"{get}\n    missed {acknowledged[-1]}")

    def check_agreement(self):
        first = {}
        for audit in self.history.calls:
            if audit.kind == "audit" and audit.name in self.replaces:
                other = first.setdefault(audit.name, audit)
                if other.read != audit.read:
                    yield Violation(AGREED, audit.name, f"{audit}\n    after {other}")

    def check_bytes(self, get):
        put = self.by_number.get(get.read)
        is_right = get.read is None or (put and put.name == get.name)
        return [] if is_right else [Violation(BYTES, get.name, f"{get}")]

    def check_kept(self, get):
        """A failed put is no request, so this also shows that it removes nothing else."""
        if get.error in {"DisconnectedError", "TimedOutError"} and get.kind == "get":
            return
        if get.error and get.error not in NO_OBJECT and any(
                node == get.node and since < get.end and get.begin < until
                for since, until, node in self.history.unreadable):
            return  # the node cannot read its record now, and says so
        for put in self.puts[get.name]:
            if not put.is_ok or get.begin < put.end or get.read == put.number:
                continue
            if not self.must_exist(put, get.end):
                continue
            if get.kind == "audit" or self.is_on_node(put, get):
                yield Violation(KEPT, get.name, f"{get}\n    missed {put}")
            elif self.denies(get, put):
                yield Violation(FOUND, get.name, f"{get}\n    missed {put}")

    def check_not_deleted(self, get):
        put = self.by_number.get(get.read)
        if put and (removal := self.removal_before(put, get)):
            yield Violation(DELETED, get.name, f"{get}\n    after {removal}")

    def check_no_loser(self, get: Call) -> Iterator[Violation]:
        put = self.by_number.get(get.read)
        if put and put.is_refused:
            yield Violation(NO_LOSER, get.name, f"{get}\n    of {put}")

    def check_one_winner(self, later):
        def makes_room(first, second):
            return first.begin < second.end and (
                self.is_requested(first, second.end) or self.exception_4(first, second)
                or self.may_have_died(first, second.end))

        for earlier in self.puts[later.name]:
            if earlier.is_ok and earlier.end < later.end:
                if not makes_room(earlier, later) and not makes_room(later, earlier):
                    yield Violation(ONE_WINNER, later.name, f"{later}\n    after {earlier}")

    def check_some_winner(self, loser: Call) -> Iterator[Violation]:
        if not any(put is not loser and put.begin < loser.end and not put.is_refused
                   and not self.removal_before(put, loser) for put in self.puts[loser.name]):
            yield Violation(SOME_WINNER, loser.name, f"{loser}")

    # ---- the exceptions

    def exception_3(self, job, time):
        """The job's node was silent for the loss timeout and the grace period; others were not."""
        for begin, end in self.absences[job.node]:
            lost_at, last = begin + self.history.loss_s, min(end, time) - self.history.grace_s
            heard = sum(self.contact_after(node, begin) < last and node != job.node
                        and not any(b <= begin + 1 and last <= e for b, e in self.absences[node])
                        for node in range(self.history.nodes))
            if lost_at <= last and 2 * heard >= self.history.nodes:
                return True
        return False

    def exception_4(self, old, call):
        """All holders of `old` may have been lost or dead while `call` was decided."""
        lost = {node for node, absences in enumerate(self.absences) for begin, end in absences
                if begin + self.history.loss_s <= min(end, call.end) and call.begin <= end}
        if old.replicas == 1:
            return old.node in lost
        return len(lost) + self.kills(old, call.end) >= old.replicas

    # ---- facts

    def groups(self) -> dict[str, list[list[Call]]]:
        """By name: each write with its reads, and each read that has found nothing."""
        reads = collections.defaultdict(list)
        for call in self.history.calls:
            if call.is_ok and call.read is not None:
                reads[call.read].append(call)
        groups = collections.defaultdict(list)
        for call in self.history.calls:
            if call.kind in {"put", "replace", "delete"}:
                if call.is_ok or reads[call.number]:
                    groups[call.name].append([call, *reads[call.number]])
            elif call.error == "NotFoundError" and call.kind in {"get", "audit"}:
                groups[call.name].append([call])
        return groups

    def may_return(self, old: Call, call: Call) -> bool:
        """Whether the value of `old` may be read again after that call has taken effect."""
        if old.kind not in {"put", "replace"} or call.kind == "delete":
            return False
        if call.kind == "replace":
            return call.is_unknown and self.may_have_died(call, self.acts_until(call))
        return self.exception_4(old, call)

    def must_exist(self, put, time):
        return not (self.is_requested(put, time) or self.may_have_died(put, time) or any(
            other is not put and put.begin < other.end and other.begin < time
            and not other.is_refused and self.exception_4(put, other)
            for other in self.puts[put.name]))

    def successor(self, put):
        """Of the replaces that have certainly followed this one, the first to succeed."""
        if put not in self.successors:
            settled = self.acts_until(put)
            self.successors[put] = min(
                (each for each in self.replaces[put.name] if each.is_ok and settled < each.begin),
                key=lambda each: each.end, default=None)
        return self.successors[put]

    def removals_of(self, put):
        return self.removals[put.name] + self.removals[put.job]

    def is_requested(self, put, time):
        """Whether a delete, or the end of its scope, may have removed the put by then."""
        if put.job and (put.job.left_at < time or self.exception_3(put.job, time)
                        or put.node in self.killed(put.begin, time)):
            return True
        return any(removal.begin < time
                   and (removal.kind == "end" or put.begin < self.acts_until(removal))
                   for removal in self.removals_of(put))

    def acts_until(self, write):
        """A write without success may take effect until the cluster has recovered."""
        if write.is_ok or write.kind in {"get", "audit"}:
            return write.end
        return min((time for time in self.history.recoveries if time > write.end), default=NEVER)

    def removal_before(self, put: Call, call: Call) -> Call | None:
        """The delete or end of a scope after which `call` must not meet the put."""
        if not (put.is_ok or put.is_refused):
            return None
        return next((removal for removal in self.removals_of(put)
                     if removal.is_ok and put.end <= removal.begin and removal.end <= call.begin),
                    None)

    def is_on_node(self, put: Call, get: Call) -> bool:
        """Then the get needs no other node, and has no reason to fail. A replica may move."""
        return (put.node == get.node and put.replicas == 1 and not self.may_have_moved(put, get.end)
                and put.node not in self.killed(put.begin, get.end))

    def denies(self, get: Call, put: Call) -> bool:
        """Whether the get says that the name has no put or another one, without an exception."""
        return get.read is not None or (get.error in NO_OBJECT and not self.exception_4(put, get))

    def killed(self, begin, end):
        return {node for since, until, node in self.history.kills if since < end and begin < until}

    def kills(self, put, time):
        if put.options.get("durable"):
            return 0
        return sum(since < time and put.begin < until for since, until, _ in self.history.kills)

    def may_have_died(self, put, time):
        if put.replicas == 1:
            return self.kills(put, time) > 0 and put.node in self.killed(put.begin, time)
        return self.kills(put, time) >= put.replicas

    def may_have_moved(self, put, time):
        """A reader's copy stands in for that of an absent node, and one of the two is a surplus."""
        return put.options.get("durable") and any(
            begin < time and put.begin < end for begin, end in self.absences[put.node])

    def contact_after(self, node, time):
        """When the leader answered the node's first call after `time`."""
        calls = self.decided[node]
        at = bisect.bisect_right(calls, time, key=lambda call: call.begin)
        return calls[at].end if at < len(calls) else NEVER
