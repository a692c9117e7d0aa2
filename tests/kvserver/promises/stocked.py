"""Fills a cluster and kills it. Returns its items, and the files of its first node to damage."""
import re

from api import batch, new_key
from rig.checks import expect

SMALL_FLAGS = ["--snapshot-log-bytes=128KiB", "--election-timeout=200ms"]
LARGE_FLAGS = ["--max-value=4MiB", "--snapshot-log-bytes=8MiB"]  # Eight flushes fill one table.
VALUE_BYTES = 24 << 10  # Small enough for a scan to step into the next table without a seek.
TABLES_MERGED = 8
FULL_TABLE = 64 << 20  # Where RocksDB ends a table and begins the next one of the level.

KINDS = {"identity", "log/CURRENT", "log/MANIFEST-N", "log/N.log", "log/N.sst", "log/N.blob"}
KINDS_OF_MEMORY = {"snapshots/snapshot-N-N-N.snap"}
KINDS_OF_ROCKSDB = {"kv/CURRENT", "kv/MANIFEST-N", "kv/N.sst"}


def put(api, numbers, size):
    """Each value begins with its number, which a search of a file finds."""
    values = {f"key/{number:06}": f"<{number:06}>".ljust(size, "x") for number in numbers}
    operations = [{"op": "put", "key": key, "value": value} for key, value in values.items()]
    api.must(batch(operations, once=new_key(), timeout=60))


def end(api):
    items = api.listing("", api.cluster.nodes[:1])
    for node in api.cluster.nodes:
        node.stop(kill=True)
    return items


def stock_small(api):
    """The largest and newest file of each kind. Each restart leaves a table in both databases."""
    node = api.cluster.nodes[0]
    for first in range(0, 400, 100):
        if first:
            node.stop()
            node.start()
            api.cluster.wait_ready()
        put(api, range(first, first + 100), 1000)
        api.fence([node])
    is_in_memory = not (node.data / "kv").exists()
    if is_in_memory:
        api.cluster.wait(lambda: any(node.data.glob("snapshots/*.snap")), "a snapshot is taken")
    items = end(api)
    paths = sorted(sorted(path for path in node.data.rglob("*") if path.is_file()), key=size_of)
    files = [path.relative_to(node.data) for path in paths]
    by_kind = {re.sub(r"\d+", "N", str(file)): file for file in files}
    missing = (KINDS | (KINDS_OF_MEMORY if is_in_memory else KINDS_OF_ROCKSDB)) - by_kind.keys()
    expect(not missing, f"the node has no file of the kinds {missing}")
    return items, sorted(by_kind.values())


def stock_large(api):
    """The table that follows a full one in its level. A scan opens it when it gets there."""
    node = api.cluster.nodes[0]

    def tables():
        return sorted(node.data.glob("kv/*.sst"), key=size_of)

    def has_full_table():
        return any(size_of(table) >= FULL_TABLE for table in tables())

    for first in range(0, 100 * 128, 128):
        put(api, range(first, first + 128), VALUE_BYTES)
        # Eight tables start a merge, and are removed when all of the new ones are complete.
        api.cluster.wait(lambda: len(tables()) < TABLES_MERGED, "the tables are merged")
        if has_full_table():
            break
    expect(has_full_table(), "no table has reached its full size")
    items = end(api)
    *others, full = tables()
    following = b"<%06d>" % (max(map(int, re.findall(rb"<(\d{6})>", full.read_bytes()))) + 1)
    second = next(table for table in others if following in table.read_bytes())
    return items, [second.relative_to(node.data)]


def size_of(path):
    try:
        return path.stat().st_size
    except FileNotFoundError:  # RocksDB has just removed it.
        return 0
