"""recipes_user.py NODE DEAD GUARDED TOKEN: uses all that recipes.py of release 9ee54bd offers."""
import queue
import sys
import threading
import time

from cache import Cache
from recipes import Lock, NearCache, is_allowed

NODE, DEAD, GUARDED, TOKEN = sys.argv[1:]
cache = Cache(NODE)


def ttl_of(key):
    return float(cache.send("GET", "kv/" + key).headers["X-KV-TTL"])


def wait_until(condition):
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.01)


def rate_limit():
    assert [is_allowed(cache, "ann", 2, 600) for _ in range(3)] == [True, True, False]
    assert cache.get("rate/ann") == b"3" and 60 < ttl_of("rate/ann") <= 600
    assert not is_allowed(cache=cache, user="ann", limit=3, seconds=600)
    cache.set("rate/bob", "99")
    assert [is_allowed(cache, "bob") for _ in range(2)] == [True, False]


def locks():
    assert Lock(cache, "report").ttl == 30
    lock = Lock(cache, "report", 60)
    assert (lock.cache, lock.key, lock.ttl) == (cache, "lock/report", 60)
    numbers = queue.Queue()

    def contend():
        with Lock(cache=Cache(NODE), name="report", ttl=60) as later:
            numbers.put((later.number, later.cache.get("report")))

    contender = threading.Thread(target=contend)
    with lock as held:
        assert held is lock and 0 < ttl_of("lock/report") <= 60
        assert cache.send("GET", "kv/lock/report").headers["ETag"] == f'"{lock.number}"'
        contender.start()
        lock.set("report", "begun")
        lock.set(key="report", value="ended")
    contender.join()
    number, report = numbers.get_nowait()
    assert number > lock.number and report == b"ended" and cache.get("lock/report") is None

    try:
        with lock:
            cache.set("lock/report", "of another client")
            lock.set("report", "never")
    except RuntimeError:
        assert (cache.get("report"), cache.get("lock/report")) == (b"ended", b"of another client")
    else:
        raise AssertionError("a lost lock has written")


def near_cache():
    cache.set("near/a", "1")
    near = NearCache("near/", DEAD, NODE, age=600)
    assert isinstance(near.cache, Cache) and near.age == 600 and set(near.nodes) == {DEAD, NODE}
    wait_until(lambda: near.last_id)
    assert (near.get("near/a"), near.get(key="near/b")) == (b"1", None)
    with near.cache_lock, near.values_lock:
        assert near.values["near/a"][0] == b"1" and near.reading in (None, "near/b")
    cache.set("near/a", "2")
    wait_until(lambda: "near/a" not in near.values)
    assert near.get("near/a") == b"2"
    # No watch reports a key outside the prefix.
    for forgotten in ("far", None):
        cache.set("far", "old")
        near.forget(key="far")
        assert near.get("far") == b"old"
        cache.set("far", "new")
        assert near.get("far") == b"old"
        near.forget(forgotten)
        assert near.get("far") == b"new"


def near_cache_with_a_token():
    calls = []

    class Logged(NearCache):
        def watch(self, prefix):
            calls.append(prefix)
            super().watch(prefix)

        def watch_node(self, node, prefix):
            calls.append((node, prefix))
            super().watch_node(node, prefix)

    Cache.headers = {"Authorization": f"Bearer {TOKEN}"}
    near = Logged("near/", GUARDED)
    wait_until(lambda: near.last_id)
    assert near.age == 60 and calls[:2] == ["near/", (GUARDED, "near/")]
    assert near.get("near/a") is None


for part in (rate_limit, locks, near_cache, near_cache_with_a_token):
    part()
print("done")
