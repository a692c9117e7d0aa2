"""cache_user.py NODE DEAD GUARDED TOKEN: uses all that cache.py of release 9ee54bd offers."""
import http.client
import json
import sys
import threading
import time

from cache import ANSWERS, RETRYABLE, Cache, Response, as_bytes

NODE, DEAD, GUARDED, TOKEN = sys.argv[1:]


def raised(kind, call, *words, **named):
    try:
        call(*words, **named)
    except kind as error:
        return str(error)
    raise AssertionError(f"{call} raised no {kind}")


def ttl_of(key):
    return float(Cache(NODE).send("GET", "kv/" + key).headers.get("X-KV-TTL", 0))


def names_of_the_module():
    assert ANSWERS == (404, 410, 412) and RETRYABLE == (500, 503, 504)
    assert as_bytes("é") == b"\xc3\xa9" and as_bytes(value=b"\xff") == b"\xff"
    headers = http.client.HTTPMessage()
    assert Response(200, headers, b"v") == Response(status=200, headers=headers, value=b"v")


def values():
    cache = Cache(NODE)
    assert cache.get("py/absent") is None
    for key, value in [("py/text", "Köln"), ("py/a b+?#%&/../é", bytes(range(256))), ("py/0", "")]:
        assert cache.set(key, value) is None
        assert cache.get(key) == as_bytes(value) and ttl_of(key) == 0
    cache.set("py/buffer", bytearray(b"mutable"))
    assert cache.get("py/buffer") == b"mutable"
    for ttl in (3600, 3599.5, "1h"):
        cache.set("py/brief", "x", ttl)
        assert 3000 < ttl_of("py/brief") <= 3600
    cache.set(key="py/brief", value="x", ttl=None)
    assert ttl_of("py/brief") == 0
    assert cache.delete("py/brief") is None and cache.get(key="py/brief") is None
    cache.delete(key="py/brief")


def counters():
    cache = Cache(NODE)
    assert [cache.incr("py/n"), cache.incr("py/n", 5), cache.incr(key="py/n", by=-7)] == [1, 6, -1]
    assert cache.incr("py/m", 2**62, 3600) == 2**62 and 3000 < ttl_of("py/m") <= 3600
    assert cache.incr("py/o", ttl="1h") == 1 and 3000 < ttl_of("py/o") <= 3600
    cache.set("py/word", "word")
    assert "precondition_failed" in raised(ValueError, cache.incr, "py/word")


def filling():
    cache = Cache(NODE)
    assert cache.fill_once("py/page", lambda: "<p>") == b"<p>" and 0 < ttl_of("py/page") <= 300
    assert cache.fill_once("py/page", lambda: 1 / 0) == b"<p>"
    raised(ZeroDivisionError, cache.fill_once, "py/other", lambda: 1 / 0, 60)
    assert cache.get("fill/py/other") is None
    # Clients of different releases share the lock.
    lock = cache.fill_once(key="py/other", compute=lambda: Cache(NODE).get("fill/py/other"),
                           ttl="1h")
    assert lock == b"1" and 3000 < ttl_of("py/other") <= 3600
    cache.incr("fill/py/shared", ttl=600)
    threading.Timer(0.2, Cache(NODE).set, ["py/shared", "theirs"]).start()
    assert cache.fill_once("py/shared", lambda: "ours") == b"theirs"


def requests():
    cache = Cache(NODE)
    created = cache.send("PUT", "kv/py/raw", "1", cas=0, ttl=None)
    assert isinstance(created, Response) and created.status == 201
    status, headers, value = cache.send(method="GET", path="kv/py/raw", consistency="stale")
    assert (status, headers["etag"], value) == (200, created.headers["ETag"], b"1")
    assert isinstance(headers, http.client.HTTPMessage)
    assert cache.send("PUT", "kv/py/raw", body=b"2", cas=0).status == 412
    assert cache.send("DELETE", "kv/py/absent", strict=True).status == 404
    assert cache.send("GET", "no/such/route").status == 404
    assert cache.send("POST", "kv/py/raw", op="touch", ttl=600).value == b"1"
    batch = cache.send("POST", "batch", json.dumps([{"op": "get", "key": "py/raw"}]))
    assert json.loads(batch.value)["results"][0]["value"] == "1"
    assert json.loads(cache.send("GET", "kv", prefix="py/raw", keys=True).value)["count"] == 1
    assert json.loads(cache.send("GET", "status").value)["role"] == "leader"
    assert "bad_request" in raised(OSError, cache.send, "GET", "kv/py/raw", unknown=1)
    assert "bad_request" in raised(OSError, cache.set, "py/raw", "x", "soon")


def nodes():
    cache = Cache(DEAD, NODE)
    assert (cache.nodes, cache.patience, cache.connection) == ((DEAD, NODE), 10, None)
    assert cache.incr("py/moved") == 1 and cache.nodes == (NODE, DEAD)
    assert isinstance(cache.connection, http.client.HTTPConnection)
    cache.use_next_node()
    assert (cache.nodes, cache.connection) == ((DEAD, NODE), None)
    cache = Cache(DEAD, patience=0.1)
    assert cache.patience == 0.1 and DEAD in raised(OSError, cache.get, "py/moved")
    cache.nodes, cache.patience = (NODE,), 20
    assert cache.get("py/moved") == b"1"
    cache.connection.close()
    assert cache.get("py/moved") == b"1"


def names():
    cache = Cache(NODE)
    assert cache.name_expires == 0
    assert cache.next_idempotency_key() == f"{cache.name}:1"
    assert cache.next_idempotency_key() == f"{cache.name}:2" and cache.sequence == 2
    assert cache.name_expires > time.monotonic()
    first, cache.name_expires = cache.name, 0
    cache.set("py/named", "x")
    assert cache.name != first and cache.sequence == 1


def subclasses():
    connected, attempts = [], []

    class Logged(Cache):
        def __init__(self):
            super().__init__(NODE, patience=30)

        def connect(self, node, timeout=3):
            connected.append(node)
            return super().connect(node, timeout=timeout)

        def attempt(self, method, target, body, headers):
            attempts.append((method, headers.get("Idempotency-Key")))
            response = super().attempt(method, target, body, headers)
            if len(attempts) == 1:
                raise ConnectionResetError("the response is lost")
            return response

    assert Logged().incr("py/once") == 1
    assert set(connected) == {NODE} and attempts[0] == attempts[1] and attempts[0][1]
    cache = Cache(NODE)
    assert (cache.connect(NODE).timeout, cache.connect(node=NODE, timeout=20).timeout) == (3, 20)
    assert cache.attempt("GET", "/v1/kv/py/once", b"", {}).value == b"1"


def tokens():
    header = {"Authorization": f"Bearer {TOKEN}"}

    class Admitted(Cache):
        headers = header

    cache = Cache(GUARDED)
    assert Cache.headers == {} and "unauthorized" in raised(OSError, cache.get, "py/secret")
    cache.headers = header
    cache.set("py/secret", "1")
    assert Admitted(GUARDED).get("py/secret") == b"1"
    Cache.headers.update(header)
    assert Cache(GUARDED).get("py/secret") == b"1"


for part in (names_of_the_module, values, counters, filling, requests, nodes, names, subclasses,
             tokens):
    part()
print("done")
