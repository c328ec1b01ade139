"""Watches over TCP: one connection that follows changes."""

from collections.abc import Sequence
from typing import Any, Optional, Union

from lib.client import Client, Refused


class Ended(Refused):
    """A watch has ended."""

    def __init__(self, error: Any) -> None:
        super().__init__(error)
        self.resume_revision = error.resume_revision
        self.compacted_revision = error.compacted_revision


class Watch:
    """One watch, on a new connection to a port or on an existing client. All events up to `revision` have
    been received."""

    def __init__(
        self,
        node: Union[int, Client],
        keys: Sequence[bytes] = (),
        ranges: Sequence[Any] = (),
        **options: Any,
    ) -> None:
        self.client = Client(node) if isinstance(node, int) else node
        self.id = self.client.send("watch", keys=list(keys), ranges=list(ranges), **options)
        self.events: list[Any] = []
        self.revision: int = self.receive().revision

    def __enter__(self) -> "Watch":
        return self

    def __exit__(self, *_: object) -> None:
        self.client.close()

    def receive(self) -> Any:
        """Returns the next response and appends its events to `events`, or raises Ended."""
        response = self.client.receive()
        if response.HasField("error"):
            raise Ended(response.error)
        assert response.id == self.id
        self.events += response.watch.events
        self.revision = response.watch.revision
        return response.watch

    def until(self, revision: int) -> list[Any]:
        """Waits until the watch reaches this revision, and returns all events so far."""
        while self.revision < revision:
            self.receive()
        return self.events


def described(events: Sequence[Any]) -> list[tuple[int, bytes, Optional[bytes]]]:
    """(revision, key, value) of each event; the value of a delete is None."""
    return [
        (event.item.modify_revision, event.item.key, None if event.kind else event.item.value)
        for event in events
    ]
