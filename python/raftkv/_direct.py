"""Runs a get in the calling thread. That avoids two switches between threads, and is about twice as fast.

The calling thread borrows the library's client, but only while the driver has no handles, so that no callback
can run. Ctrl-C cannot interrupt raftkv_call(), so the attempt has a short timeout. If it fails, the get is
repeated in the driver's thread.
"""

import ctypes
import time
from functools import partial
from itertools import starmap

from . import _calls
from ._driver import finish
from ._drivers import Drivers
from ._errors import NotFound
from ._library import argument, blocking_call, lib
from ._thread_driver import ThreadDriver
from ._values import Data, Item, encode, item_of

ATTEMPT_MS = 100
# After a get that took longer than this, a direct attempt would save little, and might time out.
QUICK_SECONDS = 0.01


class Getter:
    def __init__(self, drivers: Drivers[ThreadDriver]) -> None:
        self.drivers = drivers
        self.was_quick = False

    def get(self, key: Data) -> Item | None:
        driver, started, is_answered = self.drivers.current(), time.monotonic(), False
        if self.was_quick and driver.had_contact and not driver.handles:
            is_answered, item = self.attempt(encode(key, "key"))
        if not is_answered:
            self.was_quick = False
            item = finish(_calls.get(driver, key))
        self.was_quick = time.monotonic() - started < QUICK_SECONDS
        return item

    def attempt(self, key: bytes) -> tuple[bool, Item | None]:
        driver, answer = self.drivers.current(), ctypes.c_void_p()
        codes: list[int] = []
        driver.check()
        request = lib.raftkv_get(argument(key))
        try:
            lib.raftkv_request_set_timeout(request, min(ATTEMPT_MS, driver.timeout_ms))
            driver.lend(partial(codes.extend, starmap(blocking_call, [(driver.client, request, answer)])))
            if answer:
                return True, item_of(lib.raftkv_answer_item(answer, 0))
            return codes == [NotFound.code], None
        finally:
            if codes:
                lib.raftkv_answer_free(answer)
            else:
                lib.raftkv_request_free(request)
