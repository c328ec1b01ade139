"""The application of the installation guide."""

import threading

from hosts import Failed

SHOP = "/etc/shop/raftkv"
AS_SHOP = ["raftkvctl", f"--config={SHOP}/client.conf", "--timeout=60"]


class Load:
    """The application, which opens a new connection for each write. Use it as a context manager."""

    def __init__(self, host, *options):
        self.command = [*AS_SHOP, *options]
        self.host, self.written, self.failures = host, 0, []
        self.ended = threading.Event()
        self.thread = threading.Thread(target=self.write)

    def write(self):
        while not self.ended.wait(0.05):
            try:
                self.host.run(*self.command, "put", "app/count", self.written + 1, user="www-data")
                self.written += 1
            except Failed as failure:
                self.failures.append(str(failure))

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.ended.set()
        self.thread.join()
