"""A program that uses all long-lived objects of the Python package, and prints what happens to them.

When it reads a line, it releases one lock and closes one registration."""

import sys
import threading

import raftkv


def say(*words):
    sys.stdout.write(" ".join(words) + "\n")


def watch():
    for event in store.watch("events/", from_revision=1):
        say("watch", event.key)


def mirror():
    copy = store.mirror("events/")
    while True:
        say("mirror", *copy)
        copy.wait()


def wait_for_lock():
    with store.lock("python-waiting", on_lost=raftkv.FINISH_BLOCK):
        say("acquired")


def release_lock():
    with store.lock("released", ttl=600, on_lost=raftkv.FINISH_BLOCK):
        is_released.wait()


def close_registration():
    with store.register("services/closed", "", ttl=600):
        is_released.wait()


store, is_released = raftkv.Client(), threading.Event()
registration = store.register("services/open", "")
for work in watch, mirror, wait_for_lock, release_lock, close_registration:
    threading.Thread(target=work).start()
sys.stdin.readline()
is_released.set()
sys.stdin.read()
