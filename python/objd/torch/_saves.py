# SPDX-License-Identifier: Apache-2.0
"""Decides which checkpoints a name has, and in which order.

A save has a scope of its own, which owns its shards and then its *commit*. The scope becomes
lasting only after the commit, so objd itself frees what a failed save leaves. The save then enters
the name's *record* by a compare-and-set. The record has a second copy, so it tells of a checkpoint
that has gone with its node. A commit that is not in the record counts too: its writer has died
just then, or has kept no record.

A checkpoint beyond `keep` is *retired*: it leaves the record's list, and its scope is then ended. A
reader is a member of the scope while it loads. Such a scope only stops being lasting, so objd frees
it when the last reader has finished.

Each membership belongs to a copy of the store. The copies of a process count their memberships in
one session, so threads do not end each other's, and a copy that Ctrl-C drops leaves its scopes.
"""
import contextlib
import copy
import dataclasses
import datetime
import json
import logging
import os
import re
import shlex
import time
import uuid
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from objd import _reports
from objd._calls import _updates
from objd._errors import (
    DamagedError, Error, ExistsError, LostError, NotFoundError, StoreFullError, TimedOutError,
    UnavailableError)
from objd._files import Files
from objd._reads import _lookup
from objd._reads._listing import Entry, is_gone
from objd._replicas import Replicas
from objd._store import Store
from objd.torch import _commits

_FORMAT = 1
_SCOPE = "checkpoint-[0-9a-f]{32}"
_UNKNOWN_SCOPE = "checkpoint-" + "0" * 32
_PROCESS = uuid.uuid4().hex
# A load checks its checkpoint first. A larger one is checked by samples.
_CHECKED_KEYS_MAX = 4096
_LOOKUP_SECONDS = 1.0  # a lookup of a silent node's object takes its whole timeout
_SECOND_COPY_SECONDS = 2.0  # a record's second copy must not hold a save up for long
UNNUMBERED = -1

_log = logging.getLogger("objd")


@dataclasses.dataclass(frozen=True, slots=True)
class Checkpoint:
    """A checkpoint in the list of its name.

    It has `step`, the `time` of its start, `size` in bytes, and the `copies` of the object that has
    the fewest. That is 0 if one is lost or out of reach.
    """

    step: int | None  # as passed to the writer
    time: datetime.datetime  # at which the save began
    size: int  # of all shards, in bytes
    copies: int  # of the object that has the fewest; 0 if one is lost or out of reach


@dataclasses.dataclass(frozen=True, slots=True)
class Save:
    """One save, as the record and its commit describe it."""

    scope: str
    number: int = 0  # above that of each save that was committed when this one began
    time_ns: int = 0  # of its start
    process: str = ""  # that started it
    monotonic_ns: int = 0  # of its start, by that process's clock
    step: int | None = None
    size: int = 0
    objects: list[int] = dataclasses.field(default_factory=list)  # how many each rank has put

    @staticmethod
    def start() -> "Save":
        return Save(f"checkpoint-{uuid.uuid4().hex}", UNNUMBERED, time.time_ns(),
                    f"{_PROCESS}-{os.getpid()}", time.monotonic_ns())

    def began_after(self, other: "Save") -> bool:
        """The wall clock decides only between overlapping saves of two processes."""
        if self.process and self.process == other.process:
            return (self.monotonic_ns, self.number) > (other.monotonic_ns, other.number)
        return (self.number, self.time_ns) > (other.number, other.time_ns)

    def follows(self, other: "Save") -> bool:
        """Returns whether it began after `other`, or a save as young, had ended."""
        return self.number > other.number and self.began_after(other)

    def is_newer(self, other: "Save") -> bool:
        """Steps order only saves that overlap."""
        if self.step is None or other.step is None or self.step == other.step:
            return self.began_after(other)
        return self.follows(other) or self.step > other.step


@dataclasses.dataclass
class _View:
    saves: list[Save]  # the oldest first; lost ones too
    retired: list[Save]  # whose objects may still exist
    version: int  # of the record; 0 if there is none
    unfinished: list[Save]  # those of `saves` whose writer has not got from commit to record
    recorded: frozenset[str] = frozenset()  # the scopes that the record has
    highest_step: int | None = None  # that the name has had; above the newest if a run went back
    is_record_lost: bool = False

    def add(self, save: Save, is_ending: bool = False) -> None:
        """Only a save that is ending now is known to overlap those that have begun after it."""
        place = len(self.saves)
        for other in reversed(self.saves):
            if save.is_newer(other) and (is_ending or not other.follows(save)):
                break
            place -= 1
        self.saves.insert(place, save)

    def scopes(self) -> set[str]:
        return {each.scope for each in self.saves + self.retired}

    def next_number(self) -> int:
        return 1 + max((each.number for each in self.saves + self.retired), default=-1)


Choice = Callable[[list[Save]], Save | None]
_Presence = dict[str, set[bool | None]]  # for each scope, what the lookups of its objects say


@dataclasses.dataclass(frozen=True, slots=True)
class Saves:
    """The checkpoints of one name, and the options with which they are written."""

    store: Store
    name: str
    timeout: float | None
    keep: int = 2
    replicas: int | None = None  # as the user has given it; each save has its Replicas
    durable: bool = False
    grace: float = 30.0

    def record_key(self) -> str:
        return f"{self.name}/saves"

    def shard_key(self, save: Save, rank: int, number: int) -> str:
        return f"{self.name}/shards/{save.scope}/{rank}/{number}"

    def put_options(self, save: Save) -> dict[str, Any]:
        return {"scope": save.scope, "durable": self.durable}

    def start(self) -> Save:
        """Begins a save. If the record is out of reach now, plan() numbers it."""
        save = Save.start()
        try:
            text = self.store.read(self.record_key(), _LOOKUP_SECONDS, if_exists=True)
            number = self._parse(text.decode(errors="replace"), 0).next_number()
        except Error as error:
            number = 0 if type(error) is NotFoundError else UNNUMBERED
        return dataclasses.replace(save, number=number)

    def plan(self, save: Save) -> tuple[Save, Replicas]:
        """Completes what killed writers have left undone, and numbers the save above theirs."""
        _reports.warn_of_few_nodes(self.store, self.name, self.replicas or 1)
        view = self._view()
        replicas = Replicas(self.store, self.replicas)
        presence = self._presence(view.retired)
        self._free([each for each in view.retired if True in presence[each.scope]], presence)
        for each in view.unfinished:
            with copy.copy(self.store) as member:
                member.scope(each.scope)
                if all(found.exists for found in _look_up(member, self._keys(each))):
                    self._enter(each, member, replicas, is_own=False)
        number = view.next_number() if save.number == UNNUMBERED else save.number
        above = [each.number + 1 for each in view.saves if each.scope not in view.recorded]
        return dataclasses.replace(save, number=max([number, *above])), replicas

    @contextlib.contextmanager
    def writing(self, save: Save, is_in_background: bool = False) -> Iterator[Store]:
        """Yields a member of the save's scope. An exception frees what all ranks have written.

        In the background its puts start no threads, which would take the trainer's cores.
        """
        with copy.copy(self.store) as member:
            member._copies_alone = is_in_background
            try:
                member.scope(save.scope, grace=self.grace)
                yield member
            except BaseException:
                give_up(member, save)
                raise

    def commit(self, save: Save, metadata: object, replicas: Replicas) -> None:
        """Makes the save a checkpoint, and retires those beyond `keep`."""
        with copy.copy(self.store) as member:
            # From its commit on, another writer may complete the save, so nothing may end it.
            try:
                member.scope(save.scope, grace=self.grace)
                self._put_commit(save, metadata, replicas)
                self._enter(save, member, replicas)
            except (KeyboardInterrupt, SystemExit):
                with contextlib.suppress(Error):
                    if self.store.lookup([self._commit_key(save)])[0]:
                        self._enter(save, copy.copy(self.store), replicas)
                raise

    def is_leaving(self, own: Save) -> bool:
        """Returns whether other saves have shards that are no checkpoint, and so may soon go."""
        return bool(self._shard_scopes() - {each.scope for each in [own, *self._view().saves]})

    def delete(self) -> None:
        """The record goes last, so that a delete that is cut short hides nothing."""
        view = self._view()
        scopes = [each.scope for each in view.retired + view.saves]
        for scope in dict.fromkeys([*scopes, *self._shard_scopes()]):
            self.store._end_scope(scope)
        self.store.delete(self.record_key())

    def find(self, choose: Choice, member: Store | None = None, *,
             checks_shards: bool = True) -> Save | None:
        """Returns the chosen checkpoint, or raises if that is lost or out of reach.

        `member` joins its scope, and so keeps it from being freed until that store is closed.
        Without `checks_shards`, one rank of the load calls check().
        """
        view = self._view()
        while (save := choose(view.saves)) is not None:
            if member is not None:
                with contextlib.suppress(Error):  # a read-only store loads without that promise
                    member.scope(save.scope)
            try:
                self._check(self._sampled_keys(save) if checks_shards else [self._commit_key(save)])
                # A save that is still in the record was not retired before `member` joined.
                if self._version() == view.version or save in (view := self._view()).saves:
                    return save
            except (NotFoundError, LostError, TimedOutError, UnavailableError) as error:
                if save in (view := self._view()).saves:
                    raise self._explain(error, save, view) from None
            if member is not None:
                member._close_scope(save.scope)
        return None

    def check_absence(self) -> None:
        """Raises if a crash may have taken the record, which then only looks never written."""
        try:
            Files(self.store, timeout=self.timeout).find(self.record_key())
        except LostError:
            command = shlex.join(["objctl", "rm", "--prefix", self.name + "/"])
            raise LostError("its checkpoints may have been lost in a crash or restart: to begin "
                            f"afresh, run `{command}`", self.name) from None

    def check(self, save: Save) -> None:
        """Raises if the checkpoint is lost or out of reach."""
        with self.reading(save):
            self._check(self._sampled_keys(save))

    def record(self) -> _View:
        try:
            text, version = self.store.get_versioned(self.record_key(), self.timeout,
                                                     if_exists=True, default=None)
        except LostError:
            return _View([], [], 0, [], is_record_lost=True)
        return _View([], [], version, []) if text is None else self._parse(text, version)

    def probe(self, save: Save) -> None:
        """Raises unless each rank's node answers. The commit then has a copy on this node."""
        firsts = [self.shard_key(save, rank, 0) for rank, count in enumerate(save.objects) if count]
        with self.reading(save):
            self.store.get_buffer(self._commit_key(save), self.timeout, if_exists=True)
            self.store.read_ranges([(key, 0, 1) for key in firsts], self.timeout, if_exists=True,
                                   clip=True)

    def metadata(self, save: Save) -> Any:
        with self.reading(save):
            return _commits.read(self.store, self._commit_key(save), self.timeout).metadata

    @contextlib.contextmanager
    def reading(self, save: Save) -> Iterator[None]:
        """Adds the way back to the error of an object that cannot be read."""
        try:
            yield
        except (NotFoundError, LostError, DamagedError, TimedOutError, UnavailableError) as error:
            raise self._explain(error, save, self._view()) from None

    def describe(self) -> list[Checkpoint]:
        """Returns the checkpoints, the newest first."""
        saves = self._view().saves
        entries = {entry.name: entry for part in ("commits", "shards")
                   for entry in self.store.iter(f"{self.name}/{part}/", partial=True)
                   if not is_gone(entry)}
        found = []
        for save in reversed(saves):
            own = [entries.get(key) for key in self._keys(save)]
            began = datetime.datetime.fromtimestamp(save.time_ns / 1e9, datetime.timezone.utc)
            size = save.size or sum(entry.size for entry in own[1:] if entry)
            # Readers' copies are left out, since objd may evict them.
            copies = min(min(entry.copies, max(entry.replicas, 1)) if entry else 0 for entry in own)
            found.append(Checkpoint(save.step, began, size, copies))
        return found

    def _commit_key(self, save: Save) -> str:
        return f"{self.name}/commits/{save.number:012}-{save.scope}"

    def _keys(self, save: Save) -> list[str]:
        """Returns the key of the commit, and then those of the shards."""
        return [self._commit_key(save), *(self.shard_key(save, rank, number)
                                          for rank, count in enumerate(save.objects)
                                          for number in range(count))]

    def _sampled_keys(self, save: Save) -> list[str]:
        if sum(save.objects) <= _CHECKED_KEYS_MAX:
            return self._keys(save)
        return self._keys(dataclasses.replace(save, objects=[min(n, 1) for n in save.objects]))

    def _check(self, keys: list[str]) -> None:
        """Raises unless all objects exist. A read waits for a silent holder, and names it."""
        found = _look_up(self.store, keys)
        if doubtful := [(key, 0, 0) for key, each in zip(keys, found) if not each.exists]:
            self.store.read_ranges(doubtful, self.timeout, if_exists=True)

    def _presence(self, saves: list[Save]) -> _Presence:
        keys = {key: save.scope for save in saves for key in self._sampled_keys(save)}
        answers: _Presence = {save.scope: set() for save in saves}
        for scope, found in zip(keys.values(), _look_up(self.store, keys)):
            answers[scope].add(False if found.place == "lost" else found.exists)
        return answers

    def _explain(self, error: Error, save: Save, view: _View) -> Error:
        if save not in view.saves:
            return NotFoundError("the checkpoint was replaced or deleted during the load: load "
                                 f"again. {error}", self.name)
        newest_first, presence = view.saves[::-1], self._presence(view.saves)
        back = newest_first.index(save)
        whole = [number for number, each in enumerate(newest_first)
                 if number > back and presence[each.scope] == {True}]
        way = (f"CheckpointReader(back={whole[0]}) loads the newest whole one before it" if whole
               else "no older one is whole, so back= does not help; CheckpointWriter.delete() "
                    "lets the run start afresh")
        which = f"the checkpoint at back={back}" if back else "the newest checkpoint"
        step = "" if save.step is None else f" (step {save.step})"
        if isinstance(error, (TimedOutError, UnavailableError)):
            return UnavailableError(f"{which}{step} is out of reach; {way}. {error}", self.name)
        return LostError(f"{which}{step} is lost; {way}. {error}", self.name)

    def _version(self) -> int:
        return _look_up(self.store, [self.record_key()])[0].version

    def _view(self, own: Save | None = None, is_ending: bool = False) -> _View:
        """`own` has a commit, which need not be read."""
        view = self.record()
        if own is not None and own.scope not in view.scopes():
            view.add(own, is_ending)
        # A scope is lasting only after its commit, so the commits must be listed after this.
        lasting = self._lasting_shards() if view.version == 0 else {}
        known, prefix = view.scopes(), f"{self.name}/commits/"
        for entry in self.store.list(prefix, partial=True):
            match = re.fullmatch(rf"(\d+)-({_SCOPE})", str(entry.name).removeprefix(prefix))
            if match and match[2] not in known and entry.state in ("sealed", "spilled"):
                self._add_commit(view, entry, Save(match[2], int(match[1]), entry.version))
        for scope in lasting.keys() - view.scopes():  # their commits are lost
            before = [each.number for each in view.saves if each.time_ns < lasting[scope]]
            view.add(Save(scope, max(before, default=-1), lasting[scope]))
        if view.is_record_lost:
            # This stands for the newer saves that may have been lost with the record.
            others = [each.number for each in view.saves if each != own]
            view.add(Save(_UNKNOWN_SCOPE, 1 + max(others, default=-1)))
        return view

    def _parse(self, text: object, version: int) -> _View:
        with contextlib.suppress(ValueError, TypeError, KeyError):
            if isinstance(text, str) and (record := json.loads(text))["format"] == _FORMAT:
                saves, retired = ([Save(**each) for each in record[part]]
                                  for part in ("saves", "retired"))
                return _View(saves, retired, version, [],
                             frozenset(each.scope for each in saves + retired),
                             _highest_step(saves + retired, record.get("highest_step")))
        raise Error("this object is no record of checkpoints that this version of objd knows: "
                    "upgrade it, or use another name", self.record_key())

    def _add_commit(self, view: _View, entry: Entry, save: Save) -> None:
        with contextlib.suppress(NotFoundError, LostError):
            commit = _commits.read(self.store, entry.id, self.timeout)
            save = dataclasses.replace(save, **commit.save)
            if commit.awaits_record:
                if view.version and entry.copies < entry.replicas:
                    return  # its put may still fail
                view.unfinished.append(save)
        view.add(save)

    def _shard_scopes(self) -> set[str]:
        prefix = f"{self.name}/shards/"
        names = (str(entry.name).removeprefix(prefix)
                 for entry in self.store.iter(prefix, delimiter="/", partial=True))
        return {name[:-1] for name in names if re.fullmatch(_SCOPE + "/", name)}

    def _lasting_shards(self) -> dict[str, int]:
        """Returns the lasting scopes that have shards, each with the time of one shard's put."""
        scopes = self._shard_scopes()
        return {scope: entry.version
                for scope in scopes and scopes & _reports.lasting_scopes(self.store)
                for entry in self.store.list(f"{self.name}/shards/{scope}/", limit=1, partial=True)}

    def _put_commit(self, save: Save, metadata: object, replicas: Replicas) -> None:
        with self.writing(save):
            try:
                self._check(self._keys(save)[1:])
            except (NotFoundError, LostError) as error:
                raise LostError("this shard is gone, so the save was given up: its node failed, or "
                                "a rank was later than `grace`", error.key) from None

        def put(count: int, seconds: float) -> None:
            member.put(self._commit_key(save),
                       _commits.to_value(dataclasses.asdict(save), metadata), replicas=count,
                       timeout=seconds, **self.put_options(save))

        with copy.copy(self.store) as member:
            try:
                replicas.put(member, put, self.timeout)
            except Exception as error:
                if not getattr(error, "outcome_unknown", False):
                    give_up(member, save)
                raise

    def _enter(self, save: Save, member: Store, replicas: Replicas, is_own: bool = True) -> None:
        """Puts a committed save into the record, and closes `member`. It may be repeated."""
        member.scope(save.scope, lasting=True)
        attempts = _updates.Attempts(self.record_key(), self.timeout)
        while True:
            view = self._view(save, is_own)
            presence = self._presence(view.saves + view.retired)
            self._apply_keep(view, save, presence)
            try:
                self._put_record(view, replicas, attempts.seconds())
                break
            except (ExistsError, LostError) as conflict:  # the record has changed since the view
                time.sleep(attempts.pause_after(conflict))
        member.close()
        if view.saves and (newest := view.saves[-1]) != save and save.began_after(newest):
            _log.warning("%r: step %s was saved beside step %s, which stays the newest: let a save "
                         "end before the run goes back", self.name, save.step, newest.step)
        self._free(view.retired, presence)

    def _apply_keep(self, view: _View, save: Save, presence: _Presence) -> None:
        """A lost checkpoint does not count, and stays only until a save that began after it."""
        view.retired = [each for each in view.retired if presence[each.scope] != {False}]
        newest_first, view.saves, whole = view.saves[::-1], [], 0
        for each in newest_first:
            is_lost = False in presence[each.scope]
            if each in view.unfinished and not is_lost:
                continue  # its scope may not be lasting yet
            if whole < self.keep and not (is_lost and save.began_after(each)):
                view.saves.insert(0, each)
                whole += not is_lost
            else:
                view.retired.append(each)

    def _put_record(self, view: _View, replicas: Replicas, timeout: float) -> None:
        text = json.dumps({"format": _FORMAT, "saves": view.saves, "retired": view.retired,
                           "highest_step": _highest_step(view.saves, view.highest_step)},
                          default=dataclasses.asdict)

        # No version compares with a lost record, but only one of several puts takes its place.
        if_version = None if view.is_record_lost else view.version

        def put(count: int, seconds: float, durable: bool = self.durable) -> None:
            self.store.put(self.record_key(), text, scope="", if_version=if_version,
                           replicas=count, durable=durable, timeout=seconds)

        # The record should outlive its node: on a second node, or else in storage.
        if replicas.count == 1:
            with contextlib.suppress(StoreFullError, TimedOutError, UnavailableError):
                node, seconds = _reports.Node(self.store), min(timeout, _SECOND_COPY_SECONDS)
                if node.id is not None and _reports.count_nodes(self.store) > 1:
                    return put(2, seconds)
                if not self.durable and node.can_spill(len(text)):
                    return put(1, seconds, durable=True)
        replicas.put(self.store, put, timeout)

    def _free(self, retired: list[Save], presence: _Presence) -> None:
        """The next save repeats what fails here. A reader that joins later sees the new record."""
        if not retired:
            return
        with contextlib.suppress(Error), copy.copy(self.store) as member:
            in_use = _reports.scopes_in_use(member)
            for save in retired:
                if save.scope in in_use and False not in presence[save.scope]:
                    member.scope(save.scope, lasting=False, grace=0)
                else:
                    member._end_scope(save.scope)


def _look_up(store: Store, keys: Iterable[str]) -> list[_lookup.Presence]:
    """A lookup that counted as a use would connect this node to all holders."""
    return _lookup.lookup(store, tuple(keys), _LOOKUP_SECONDS, is_use=False)


def _highest_step(saves: list[Save], before: int | None) -> int | None:
    steps = [before, *(each.step for each in saves)]
    return max((step for step in steps if step is not None), default=None)


def give_up(store: Store, save: Save) -> None:
    """Frees what all ranks have written. REQUIRES: the save has no commit."""
    with contextlib.suppress(Error):
        store._end_scope(save.scope)
