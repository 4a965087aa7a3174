# SPDX-License-Identifier: Apache-2.0
"""Loss events, for poll(), selectors and asyncio."""
import select
import socket
from typing import NamedTuple

from objd import _core
from objd._errors import ClosedError


class Loss(NamedTuple):
    """The last copy of a kept object is gone.

    `key` is the object's name, or else its id, and `node` is its last holder.
    """

    key: str | _core.Id  # its name, or its id if it has none
    node: int  # its last holder


class Losses:
    """A subscription to the losses of one scope; Store.losses() returns one.

    While it is open, gets of the scope's lost objects wait for a new put. The events begin with
    what is lost already, and one may come twice. Reading raises DisconnectedError once the store or
    its daemon has ended. Under asyncio, read with `async for loss in losses`.
    """

    def __init__(self, descriptor: int, session: object) -> None:
        self._socket = socket.socket(fileno=descriptor)
        self._session: object = session  # the subscription ends with it

    def fileno(self) -> int:
        """Returns a descriptor for select and poll, which is readable while an event waits."""
        if self._socket.fileno() < 0:
            raise ClosedError("the subscription is closed")
        return self._socket.fileno()

    def read(self, timeout: float | None = 0) -> Loss | None:
        """Returns the next Loss, or None if there is none within `timeout` seconds."""
        if timeout != 0:
            poll = select.poll()
            poll.register(self.fileno(), select.POLLIN)
            poll.poll(None if timeout is None else max(timeout, 0) * 1000)
        event = _core.read_loss(self.fileno())
        return None if event is None else Loss(*event)

    def __aiter__(self) -> "Losses":
        return self

    async def __anext__(self) -> Loss:
        import asyncio  # slow to import, but the caller has already imported it

        loop = asyncio.get_running_loop()
        while (loss := self.read()) is None:
            descriptor, readable = self.fileno(), asyncio.Event()
            loop.add_reader(descriptor, readable.set)
            try:
                await readable.wait()
            finally:
                loop.remove_reader(descriptor)
        return loss

    def close(self) -> None:
        """Ends the subscription, as the end of a with block does."""
        self._socket.close()
        self._session = None

    def __enter__(self) -> "Losses":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
