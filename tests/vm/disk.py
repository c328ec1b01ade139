"""The disk of a virtual machine. It is in this process, where it can fail requests and lose its power.

qemu reaches it through a socket pair, with the old handshake of the NBD protocol. The disk has a volatile
write cache: a power cut keeps what was written before the last flush, and any part of the later writes."""

import errno
import socket
import struct
import threading
from collections import namedtuple

SIZE = 8 << 30
BLOCK, SECTOR = 4096, 512
ZEROS = bytes(BLOCK)
EXT4_MAGIC, EXT4_MAGIC_OFFSET = b"\x53\xef", 1080

HANDSHAKE, REQUEST, REPLY = struct.Struct(">8sQQI124x"), struct.Struct(">IHH8sQI"), struct.Struct(">II8s")
HANDSHAKE_MAGIC, REPLY_MAGIC = 0x420281861253, 0x67446698
HAS_FLAGS, CAN_FLUSH = 1, 4
READ, WRITE, FLUSH = 0, 1, 3

# The events in a disk's history. A note is what the test knew at that moment.
Write = namedtuple("Write", "offset data")
Flush = namedtuple("Flush", "")
Note = namedtuple("Note", "value")


class Image(dict):
    """The contents of a disk: the blocks that are not all zeros, by their numbers."""

    def read(self, offset, size):
        numbers = range(offset // BLOCK, (offset + size - 1) // BLOCK + 1)
        return b"".join(self.get(number, ZEROS) for number in numbers)[offset % BLOCK :][:size]

    def write(self, offset, data):
        first, end = offset // BLOCK, offset + len(data)
        data = self.read(first * BLOCK, offset % BLOCK) + data + self.read(end, -end % BLOCK)
        for number, start in enumerate(range(0, len(data), BLOCK), first):
            if data.startswith(ZEROS, start):
                self.pop(number, None)
            else:
                self[number] = data[start : start + BLOCK]


class History:
    """What has happened to a disk since it had the contents `start`. A moment is an index into `events`."""

    def __init__(self, start):
        self.start, self.events = start, []

    def note(self, value):
        self.events.append(Note(value))

    def now(self):
        return len(self.events)

    def flushes(self, begin, end):
        """The moments just before each flush. They have the most unflushed writes, and the latest notes."""
        return [moment for moment in range(begin, end) if isinstance(self.events[moment], Flush)]

    def note_at(self, moment):
        return next(event.value for event in reversed(self.events[:moment]) if isinstance(event, Note))

    def image_after_cut(self, moment, random=None):
        """What a power cut at this moment leaves. Without `random`, all unflushed writes are lost."""
        image = Image(self.start)
        flushed = max(self.flushes(0, moment), default=0)
        for write in self._writes(0, flushed):
            image.write(*write)
        if not random:
            return image
        kept_share, piece = random.choice([0, 0.3, 0.7, 0.95]), random.choice([SECTOR, BLOCK, SIZE])
        for offset, data in self._writes(flushed, moment):
            # ext4's superblock has two sectors and one checksum. If it is torn, only e2fsck can repair it.
            size = max(piece, BLOCK) if data.startswith(EXT4_MAGIC, EXT4_MAGIC_OFFSET) else piece
            for start in range(0, len(data), size):
                if random.random() < kept_share:
                    image.write(offset + start, data[start : start + size])
        return image

    def _writes(self, begin, end):
        return [event for event in self.events[begin:end] if isinstance(event, Write)]


class Disk:
    """`fails` is None, or a function that returns for each Write and Flush whether it ends with EIO."""

    def __init__(self):
        self.socket, self.socket_for_qemu = socket.socketpair()
        self.load(Image())
        threading.Thread(target=self._serve, daemon=True).start()

    def load(self, image):
        """Replaces the contents, and starts a new history. The guest must not have the disk open."""
        self.image, self.history, self.fails = Image(image), History(image), None

    def _change(self, event):
        fails = self.fails
        if fails and fails(event):
            return errno.EIO
        if isinstance(event, Write):
            self.image.write(*event)
        self.history.events.append(event)
        return 0

    def _serve(self):
        with self.socket, self.socket.makefile("rb") as requests:
            self.socket.sendall(HANDSHAKE.pack(b"NBDMAGIC", HANDSHAKE_MAGIC, SIZE, HAS_FLAGS | CAN_FLUSH))
            while request := requests.read(REQUEST.size):
                _, _, kind, cookie, offset, size = REQUEST.unpack(request)
                error, data = 0, b""
                if kind == READ:
                    data = self.image.read(offset, size)
                elif kind == WRITE:
                    error = self._change(Write(offset, requests.read(size)))
                elif kind == FLUSH:
                    error = self._change(Flush())
                else:  # qemu disconnects
                    return
                self.socket.sendall(REPLY.pack(REPLY_MAGIC, error, cookie) + data)
