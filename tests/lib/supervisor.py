"""Receives the notifications that a node sends to systemd."""

import socket
import threading


class Supervisor:
    """Receives the notifications that a node sends to its service manager."""

    def __init__(self, directory):
        self.path = directory / "notify"
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(str(self.path))
        self.messages = []
        threading.Thread(target=self._listen, daemon=True).start()

    def _listen(self):
        while True:
            self.messages.append(self.socket.recv(4096).decode())

    def position(self, line):
        """The number of the first message with this line, or None."""
        for number, message in enumerate(self.messages):
            if line in message.splitlines():
                return number
        return None

    def last_status(self):
        lines = [line for message in self.messages for line in message.splitlines()]
        return [line for line in ["", *lines] if not line or line.startswith("STATUS=")][-1]
