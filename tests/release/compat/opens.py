#!/usr/bin/env -S python3 -B
"""opens.py KVSERVER RELEASE: does this binary open, whole, what that release has stored?

Each fixture of the release is unpacked to a temporary folder and its nodes are started. Once the
cluster version has risen, every node must show exactly the expected keys, values, ETags,
versions and pins, remember the sessions, and take one more write. Tokens, an eviction order, a
split, a refused write, claims, small locks and the synced end of a log, where the fixture has them,
must act as the writer expects.
Each backup is restored into the other store than it came from and checked likewise.
The nodes' ports are part of the stored membership, so they are fixed; README.md lists them.

Exit code 0: whole. 1: not. 2: the check could not be made. The last line says which.
"""
import base64
import concurrent.futures
import hashlib
import json
import os
import re
import signal
import sys
import tempfile

from releases import FIXTURES, VERSIONS, unpack
from rig.checks import Wrong, expect, wait_for
from rig.node import Node, bearer, path_of, wait_ready
from rig.ports import is_free
from rig.process import end_processes, scratch

SECONDS_MAX = 400


def check_keys(node, expected):
    where = f"node {node.number}: "
    page = node.ask("GET", "/v1/kv?keys=true&limit=10000")
    expect(page.status == 200, where + f"the list is {page.status}")
    listed = [
        item["key"].encode() if "key" in item else base64.b64decode(item["key_base64"])
        for item in page.json()["items"]
    ]
    keys = [base64.b64decode(item["key"]) for item in expected["keys"]]
    expect(
        listed == keys,
        where + f"{len(set(keys) - set(listed))} of {len(keys)} keys are missing, "
        f"{len(set(listed) - set(keys))} are too many",
    )
    for key, item in zip(keys, expected["keys"]):
        # As of the list at least, and this node's own.
        reply = node.ask("GET", path_of(key) + "?consistency=stale")
        digest = (
            item.get("value_sha256") or hashlib.sha256(base64.b64decode(item["value"])).hexdigest()
        )
        for what, got, wanted in [
            ("status", reply.status, 200),
            ("value's SHA-256", hashlib.sha256(reply.body).hexdigest(), digest),
            ("ETag", reply.headers["ETag"], item["etag"]),
            ("create index", reply.headers["X-KV-Create-Index"], str(item["create_index"])),
            ("version", reply.headers["X-KV-Version"], str(item["version"])),
            ("having a ttl", "X-KV-TTL" in reply.headers, item["expires"]),
            ("pin", "X-KV-Pin" in reply.headers, item.get("pin", False)),
        ]:
            expect(got == wanted, where + f"{what} of {key[:30]!r} is {got}, not {wanted}")
    for key in map(base64.b64decode, expected["absent"]):
        expect(
            node.ask("GET", path_of(key)).status == 404, where + f"the deleted key {key!r} is back"
        )


def is_remembered(once):
    """Since 0.14.0 a write runs again if it had an opaque key and a token of several prefixes, and
    was first sent below cluster version 3. The fixtures with tokens have one such write."""
    return (once["idempotency_key"], once.get("token")) != ("f3a9c1", "ci".ljust(32, "0"))


def is_overtaken(once, sessions):
    """Whether this is number 1 of a client that has also sent number 2."""
    name, _, number = once["idempotency_key"].rpartition(":")
    return number == "1" and any(each["idempotency_key"] == f"{name}:2" for each in sessions)


def check_session(node, once, has_fingerprint, is_refused):
    """A repeated request gets its first answer. The keys show later that it changes nothing."""
    where = f"node {node.number}: the session {once['idempotency_key']} "
    headers = {"Idempotency-Key": once["idempotency_key"], **bearer(once.get("token"))}
    path = once.get("target") or path_of(base64.b64decode(once["key"]))
    reply = node.ask(
        once.get("method", "PUT"),
        path + "?timeout=50s" + once.get("query", ""),
        base64.b64decode(once["value"]),
        headers,
    )
    if is_refused:
        return expect(reply.status == 409, where + f"is answered with {reply.status}, not 409")
    expect(
        (reply.status, reply.headers["ETag"]) == (once["status"], once["etag"]),
        where + f"is answered with {reply.status} {reply.headers['ETag']}, "
        f"not {once['status']} {once['etag']}",
    )
    if "body" in once:
        expect(reply.body == base64.b64decode(once["body"]), where + f"answers {reply.body[:200]}")
    if has_fingerprint:
        path = path if path.startswith("/v1/kv/") else "/v1/kv/other"
        status = node.ask("PUT", path + "?timeout=50s", b"another request", headers).status
        expect(status == 422, where + f"answers another request with {status}")


def check_eviction(node, prefix, cost_of_each, order, added=None):
    """Each permanent key of the same cost evicts the next key. Lists do not count as uses.

    `added` has the sizes of the values that are written first, for which there is room.
    """

    def left():
        page = node.ask("GET", f"/v1/kv?keys=true&timeout=50s&prefix={prefix}").json()
        return {item["key"] for item in page["items"]}

    for key, size in (added or {}).items():
        status = node.ask("PUT", f"/v1/kv/{key}?ttl=1000h&timeout=50s", bytes(size)).status
        expect(status == 201, f"{key} is written with {status}")
    expect(left() == set(order), f"the evictable keys are {sorted(left())}")
    for number, victim in enumerate(order):
        key, before = f"pushing/{number}", set(order[number:])
        reply = node.ask("PUT", f"/v1/kv/{key}?timeout=50s", bytes(cost_of_each - 128 - len(key)))
        expect(reply.status == 201, f"the write that should evict {victim} is {reply.status}")
        wait_for([node], lambda: left() != before, f"{victim} is evicted", 50)
        evicted = before - left()
        expect(evicted == {victim}, f"{sorted(evicted)} is evicted in place of {victim}")
    node.ask("DELETE", "/v1/kv?prefix=pushing/&timeout=50s")


def check_refusal(node, key, value):
    """The session still knows its refused write, and a new attempt runs now that there is room."""
    headers = {"Idempotency-Key": f"{key}:1"}
    for body, wanted in (("another request", 422), (value, 201)):
        status = node.ask("PUT", path_of(key) + "?timeout=50s", body, headers).status
        expect(status == wanted, f"the session of a refused write answers {status}, not {wanted}")


def check_effect(node, request, status, pin=None):
    method, target = request.split()
    reply = node.ask(method, target + ("&" if "?" in target else "?") + "timeout=50s")
    expect(reply.status == status, f"{request} is answered with {reply.status}, not {status}")
    expect(pin in (None, "X-KV-Pin" in reply.headers), f"the pin in {request} is not {pin}")


def check_lost_end(node, flags):
    """Only log/synced shows that a write-ahead log was cut short. The file is put back."""
    wal = max(node.data.glob("log/*.log"))
    whole = wal.read_bytes()
    wal.write_bytes(whole[: len(whole.rstrip(b"\0")) // 2])

    def has_ended():
        expect(node.process.poll() is not None or not node.status().get("term"), "a cut log opens")
        return node.process.poll() is not None

    node.start(*flags)
    wait_for([], has_ended, "a cut log is refused", 120)
    expect(node.process.returncode == 66, f"a cut log is refused thus: {node.last_words()}")
    wal.write_bytes(whole)


def settle_split(nodes, flags, key, values, copies, trusted):
    """Without the mark of the copy, the two wrong nodes would outvote the right one."""
    right = nodes[trusted - 1].start(*flags)
    wait_for([right], lambda: right.status().get("comparison"), "a split is remembered", 120)
    expect(right.status()["comparison"]["verdict"] == "split", "another verdict is remembered")
    wait_ready([node if node is right else node.start(*flags) for node in nodes])

    def is_compared():
        result = right.ask_when_calm("/v1/cluster/compare").json()
        expect(result.get("verdict") == "split", f"the comparison gives {result}")
        expect(result["absent"] or result.get("copies") == copies, f"the copies are {result}")
        return not result["absent"]

    def has_healed(node):
        reply = node.ask("GET", path_of(key) + "?consistency=stale")
        expect(reply.status == 503 or reply.body.decode() in values, f"it reads {reply.body}")
        return reply.body.decode() == values[trusted - 1]

    wait_for(nodes, is_compared, "all nodes give a digest", 120)
    found = [node.ask("GET", path_of(key) + "?timeout=50s").body.decode() for node in nodes]
    expect(found == values, f"during the split the values are {found}")
    trust = ("/v1/cluster/trust?timeout=50s", json.dumps({"id": trusted}))
    reply, allowed = right.ask("POST", *trust), [200]
    if reply.status in (503, 504):  # Digests were late. The others may have followed the request.
        reply, allowed = right.ask_when_calm(*trust), [200, 409]
    expect(reply.status in allowed, f"the trust is answered with {reply.body}")
    wait_for(nodes, lambda: all(map(has_healed, nodes)), "the wrong nodes heal", 120)


def is_raised(node):
    status = node.status()
    return status["cluster_version"] == status["max_version"]


def check(nodes, expected):
    wait_ready(nodes)
    wait_for(nodes, lambda: all(map(is_raised, nodes)), "the cluster version rises", 120)
    if "eviction" in expected:
        check_eviction(nodes[0], **expected["eviction"])
    for right in expected.get("rights", []):
        status = nodes[0].ask(*right["request"].split(), None, bearer(right["token"])).status
        expect(status == right["status"], f"{right} is answered with {status}")
    for node in nodes:
        for once in filter(is_remembered, expected["sessions"]):
            check_session(node, once, VERSIONS[expected["release"]] >= 2,
                          is_overtaken(once, expected["sessions"]))
    for node in nodes:
        check_keys(node, expected)
    # A list also hides an expired key that the index of deadlines has lost.
    wait_for(nodes, lambda: all(node.status()["keys"] == len(expected["keys"]) for node in nodes),
             "the expired keys are erased", 120)
    for effect in expected.get("effects", []):
        check_effect(nodes[0], **effect)
    if "refused" in expected:
        check_refusal(nodes[0], **expected["refused"])
    reply = nodes[-1].ask("PUT", "/v1/kv/one-more?timeout=50s", b"new")
    expect(reply.status == 201, f"one more write is {reply.status}")
    expect(
        int(reply.headers["ETag"].strip('"')) > expected["last_index_at_least"],
        "an ETag is given again",
    )
    for node in nodes:
        expect(
            node.ask("GET", "/v1/kv/one-more").body == b"new",
            f"node {node.number} lacks the new key",
        )


def backup_port(expected):
    return expected.get("backup_port", expected["nodes"][0]["http_port"] + 6)


def run(binary, top, expected, is_backup):
    name = expected["backup" if is_backup else "archive"]
    source, folder = FIXTURES / expected["release"] / name, tempfile.mkdtemp(dir=top)
    if is_backup:
        nodes = [Node(binary, folder, 1, backup_port(expected))]
        other = "rocksdb" if expected["store"] == "memory" else "memory"
        flags = ["--bootstrap", f"--restore={source}", f"--store={other}"]
    else:
        unpack(expected["release"], name.removesuffix(".tar.xz"), folder)
        nodes = [Node(binary, folder, n["id"], n["http_port"]) for n in expected["nodes"]]
        # A node that has begun to join must wait for its cluster as long as the check does.
        flags = [f"--join-timeout={SECONDS_MAX}s"]
    # Earlier releases took a small size without a unit.
    flags += [re.sub(r"^--max-data=\d+$", r"\g<0>B", flag) for flag in expected.get("flags", [])]
    if "token_file" in expected:
        flags.append(nodes[0].use_tokens(FIXTURES / expected["release"] / expected["token_file"]))
    try:
        if expected.get("knows_synced_end") and not is_backup:
            check_lost_end(nodes[0], flags)
        if "split" in expected:
            settle_split(nodes, flags, **expected["split"])
        else:
            for node in nodes:
                node.start(*flags)
        check(nodes, expected)
        expect(
            is_backup or all(n.status()["cluster"] == expected["cluster"] for n in nodes),
            "another cluster id",
        )
        return name, None
    except (Wrong, OSError, ValueError, KeyError) as error:
        return name, str(error) if isinstance(error, Wrong) else repr(error)
    finally:
        end_processes(folder)


def main(binary, release):
    paths = sorted((FIXTURES / release).glob("*.json"))
    if not paths or not os.access(binary, os.X_OK):
        return 2, f"not checked: {'no such binary' if paths else 'no fixtures of ' + release}"
    jobs = []
    for path in paths:
        expected = json.loads(path.read_text())
        firsts = [node["http_port"] for node in expected["nodes"]]
        firsts += [backup_port(expected)] * ("backup" in expected)
        for port in (first + step for first in firsts for step in (0, 1)):
            if not is_free(port):
                return 2, f"not checked: port {port} is in use"
        jobs += [(expected, False)] + [(expected, True)] * ("backup" in expected)
    with scratch() as top, concurrent.futures.ThreadPoolExecutor(len(jobs)) as pool:
        futures = [pool.submit(run, binary, top, *job) for job in jobs]
        try:
            late = concurrent.futures.wait(futures, SECONDS_MAX).not_done
        finally:
            end_processes(top)  # A thread that still waits for a node gets an error.
        results = [future.result() for future in futures]
    for future, (name, wrong) in zip(futures, results):
        print(f"{name}: {'too slow' if future in late else wrong or 'whole'}")
    bad = [(name, wrong) for name, wrong in results if wrong]
    if not bad:
        return (
            0,
            f"whole: {len(results)} of {len(results)} fixtures of {release} open, and take a write",
        )
    share = f"{len(results) - len(bad)} of {len(results)}"
    return 1, f"NOT whole: {share} fixtures of {release} open; {': '.join(bad[0])}"


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(2))
    code, line = (
        main(*sys.argv[1:]) if len(sys.argv) == 3 else (2, "usage: opens.py KVSERVER RELEASE")
    )
    print(line)
    sys.exit(code)
