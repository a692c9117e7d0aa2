"""django_user.py write|read: the options that release 8d9fa19 added to the backend for Django."""
import os
import socket
import sys

from django.conf import settings
from django.core.cache import caches

from kvserver_client import RequestFailed

YEAR = 365 * 86400
closed = socket.socket()  # It holds a port, and refuses connections.
closed.bind(("127.0.0.1", 0))
DOWN = f"http://127.0.0.1:{closed.getsockname()[1]}"


def backend(location, **options):
    return {"BACKEND": "kvserver_client.django.DjangoCache", "LOCATION": location,
            "TIMEOUT": None, "OPTIONS": options}


settings.configure(CACHES={
    "default": backend(os.environ["KV_URLS"], patience=240, timeout=30, evictable=True),
    "upper": backend(os.environ["KV_URLS"], PATIENCE=240, TIMEOUT=30, PREFIX="upper/",
                     EVICTABLE=False, ignore_exceptions=False, max_entries=9),
    "ignoring": backend(DOWN, patience=0.1, IGNORE_EXCEPTIONS=True),
    "raising": backend(DOWN, patience=0.1),
})
default, upper, ignoring, raising = (caches[name] for name in settings.CACHES)
SAMPLES = {"set": "a", "added": 1, "many": [2], "touched": 1.5}


def write():
    default.set("set", "a")
    assert default.add("added", 1) and default.set_many({"many": [2]}) == []
    default.set("touched", 1.5, timeout=600)
    assert default.client.ttl("django/:1:touched") <= 600 and default.touch("touched", None)
    for key in SAMPLES:
        assert default.client.ttl(f"django/:1:{key}") > 99 * YEAR, key
    upper.set("kept", "b")
    assert "X-KV-TTL" not in upper.client.send("GET", "kv/upper/:1:kept").headers


def fails(call, *arguments):
    try:
        call(*arguments)
    except RequestFailed:
        return True
    return False


def outage():
    assert ignoring.get("a", "absent") == "absent" and ignoring.get_many(["a"]) == {}
    assert not ignoring.has_key("a") and not ignoring.touch("a") and not ignoring.delete("a")
    assert ignoring.get_or_set("a", 1) == 1 and ignoring.set_many({"a": 1}) == ["a"]
    ignoring.set("a", 1)
    ignoring.delete_many(["a"])
    ignoring.clear()
    assert fails(ignoring.add, "a", 1) and fails(ignoring.incr, "a") and fails(ignoring.decr, "a")
    assert fails(raising.get, "a") and fails(raising.set, "a", 1)


if sys.argv[1] == "write":
    write()
else:
    assert default.get_many(SAMPLES) == SAMPLES and upper.get("kept") == "b"
    outage()
