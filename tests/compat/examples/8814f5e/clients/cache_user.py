"""Uses all that the package kvserver_client of release 8814f5e added."""
import concurrent.futures
import importlib.metadata
import importlib.resources
import io
import os
import pathlib
import pickle
import socket

from kvserver_client import (Cache, CacheError, ConditionFailed, Entry, Event, Listing, Lock,
                             NearCache, RequestFailed, Response, Result, Watch, is_allowed)
from kvserver_client.cache import Key, Path, Ttl, Value, as_bytes
from kvserver_client.recipes import Lock as LockOfTheModule

URL, CA, TOKEN = (os.environ[name] for name in ("KV_URLS", "KV_CA", "KV_TOKEN"))


def raised(kind, call, *words, **named):
    try:
        call(*words, **named)
    except kind as error:
        return error
    raise AssertionError(f"{call} raised no {kind}")


def has_ttl(cache, key):
    response = cache.send("GET", "kv/" + key)
    assert isinstance(response, Response)
    return "X-KV-TTL" in response.headers


def package(cache):
    assert importlib.metadata.version("kvserver-client")
    assert importlib.resources.files("kvserver_client").joinpath("py.typed").is_file()
    assert Lock is LockOfTheModule and all((Key, Path, Ttl, Value))


def values(cache):
    for value in (io.BytesIO(b"ab"), io.StringIO("ab"), [b"a", b"b"], memoryview(b"ab")):
        cache.set(b"py/\xff", value)
        assert cache.get(b"py/\xff") == b"ab"
    assert as_bytes(iter([b"a", b"b"])) == b"ab"
    raised(TypeError, cache.set, "py/a", {"a": 1})
    assert cache.entry("py/a") is None and cache.touch("py/a", 60) is False
    index = cache.compare_and_swap("py/a", "1", 0)
    assert cache.entry(key="py/a") == Entry(key="py/a", value=b"1", index=index)
    assert cache.compare_and_swap("py/a", "2", 0) is None
    assert cache.compare_and_swap(key="py/a", value="2", index=index, ttl="1h") > index
    assert has_ttl(cache, "py/a")
    assert cache.touch(key="py/a", ttl=0) is True and not has_ttl(cache, "py/a")


def batches_lists_and_watches(cache):
    before = cache.list("py/l/")
    assert isinstance(before, Listing) and before.entries == [] and len(before) == 0
    results = cache.batch([{"op": "put", "key": "py/l/a", "value": b"a", "ttl": 600, "cas": 0},
                           {"op": "incr", "key": b"py/l/n", "by": 2},
                           {"op": "get", "key": "py/absent"}])
    index = results[0].index
    assert results[0] == Result(outcome="created", value=None, index=index)
    assert results[1].value == b"2" and results[2] == Result("not_found", None, 0)
    assert list(cache.list(prefix="py/l/")) == [Entry("py/l/a", b"a", index),
                                                Entry("py/l/n", b"2", index)]
    assert [entry.key for entry in cache.list("py/l/", keys_only=True)] == ["py/l/a", "py/l/n"]
    with cache.watch("py/l/", start=before.index + 1) as events:
        assert isinstance(events, Watch)
        assert next(events) == Event(type="put", index=index, key="py/l/a", value=b"a")
    events = cache.watch(prefix="py/l/", keys_only=True)
    cache.delete("py/l/a")
    event = next(iter(events))
    assert (event.type, event.key, event.value) == ("delete", "py/l/a", None)
    events.close()
    assert list(events) == []


def errors(cache):
    cache.set("py/word", "word")
    error = raised(ConditionFailed, cache.incr, "py/word")
    assert isinstance(error, CacheError) and isinstance(error, ValueError)
    assert (error.status, error.code, error.applied) == (412, "precondition_failed", "no")
    assert error.detail == error.problem["detail"]
    with socket.socket() as dead:
        dead.bind(("127.0.0.1", 0))
        unreachable = Cache(f"127.0.0.1:{dead.getsockname()[1]}", patience=0)
        error = raised(RequestFailed, unreachable.set, "py/a", "")
    assert isinstance(error, CacheError) and isinstance(error, OSError)
    assert (error.status, error.applied) == (0, "no")
    raised(ValueError, Cache, "ftp://host")
    raised(ValueError, Cache, ca="absent.pem")


def settings(cache):
    assert cache.patience == 240 and Cache().patience == 10 and cache.nodes == (URL,)
    named = Cache(f"https://{URL}", ca=pathlib.Path(CA), cert="client.pem", key="client.key",
                  token=TOKEN)
    assert named.incr("py/made") == 1
    named.close()
    assert named.incr("py/made") == 2
    assert pickle.loads(pickle.dumps(named)).incr("py/made") == 3
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        assert sorted(pool.map(cache.incr, ["py/made"] * 4)) == [4, 5, 6, 7]


def recipes(cache):
    shop = Cache(token_file="shop-token")
    assert raised(RequestFailed, shop.set, "py/a", "").status == 403
    # Clients of different releases share these keys.
    assert shop.fill_once("shop/py", lambda: cache.get("shop/py.fill-lock")) == b"1"
    allowed = [is_allowed(shop, "py", limit=1, seconds=600, prefix="shop/") for _ in range(2)]
    assert allowed == [True, False] and cache.get("shop/rate/py") == b"2"
    with Lock(shop, "py", 600, prefix="shop/") as lock:
        assert cache.entry("shop/lock/py").index == lock.number
    assert cache.get("shop/lock/py") is None
    with NearCache("shop/", token_file="shop-token") as near:
        assert near.get("shop/py") == b"1"
    near = NearCache("shop/", URL, age=1, ca=CA, token=TOKEN)
    near.close()
    assert near.get("shop/py") == b"1"


with Cache(patience=240) as shared:
    for part in (package, values, batches_lists_and_watches, errors, settings, recipes):
        part(shared)
print("done")
