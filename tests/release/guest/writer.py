"""writer.py MOMENT [KVCTL_OPTION...] runs in the guest, once for each boot.

It looks for all that /srv/acknowledged lists. Then it writes, and asks for a power cut at MOMENT.
The host limits the time of each wait.

  writes          in the middle of the writes
  backup=DISK,... as soon as kvctl has reported a backup on each of these file systems
  snapshot=NODE   as soon as that node has taken a snapshot and dropped the log before it
  ttl             as soon as each node has a key for a minute, and one for an hour
  outage          at once, and the time without power must have counted for those keys
  control         at once, and all nodes and backups must have lost something
"""
import http.client
import itertools
import json
import os
import pathlib
import random
import re
import subprocess
import sys
import threading
import time
import traceback

DISKS = ("ext4", "xfs")
ACKNOWLEDGED = [line.split() for line in pathlib.Path("/srv/acknowledged").read_text().splitlines()]
OUTPUT = threading.Lock()
MINUTE, HOUR = 60, 3600
CLOCK_ERROR = 3  # Seconds. A boot sets the date only to the second, and a ttl is rounded.


def say(text: str) -> None:
    with OUTPUT:
        print(text, flush=True)


def value_of(key: str) -> str:
    return key * random.Random(key).choice((1, 10, 300))


class Node:
    def __init__(self, store: str, disk: str, port: int) -> None:
        self.name, self.port, self.writes = f"{store}-{disk}", port, 0
        self.log = pathlib.Path(f"{self.name}.log")
        self.links = threading.local()
        self.process = subprocess.Popen(
            ["kvserver", "--node=1", "--bootstrap", f"--store={store}", "--snapshot-log-bytes=4MiB",
             f"--data=/mnt/{disk}/{store}", f"--http=127.0.0.1:{port}",
             f"--raft=127.0.0.1:{port + 1000}"], stderr=self.log.open("w"))

    def ask(self, method: str, path: str, body: str | None = None) -> bytes | None:
        """The body of a successful response."""
        if not hasattr(self.links, "link"):
            self.links.link = http.client.HTTPConnection("127.0.0.1", self.port)
        try:
            self.links.link.request(method, path, body)
            response = self.links.link.getresponse()
            text: bytes = response.read()
            return text if response.status < 300 else None
        except (OSError, http.client.HTTPException):
            self.links.link.close()
            return None

    def loss(self) -> str | None:
        found: dict[str, str] = {}
        page = {"next": ""}
        while "next" in page:
            if self.process.poll() is not None:
                return f"exit code {self.process.returncode}: {self.log.read_text()[-300:]}"
            after = f"&after={page['next']}" if page["next"] else ""
            if text := self.ask("GET", f"/v1/kv?prefix=key/{after}"):
                page = json.loads(text)
                found.update((item["key"], item["value"]) for item in json.loads(text)["items"])
            else:
                time.sleep(0.2)
        keys = [key for kind, name, key in ACKNOWLEDGED if (kind, name) == ("write", self.name)]
        lost = [key for key in keys if found.get(key) != value_of(key)]
        return f"{len(lost)} of {len(keys)} writes, such as {lost[0]}" if lost else None

    def write(self, stop: threading.Event) -> None:
        prefix = f"key/{os.urandom(4).hex()}/"
        for count in itertools.takewhile(lambda _: not stop.is_set(), itertools.count()):
            key = f"{prefix}{count}"
            if self.ask("PUT", f"/v1/kv/{key}", value_of(key)) is not None:
                say(f"acknowledged write {self.name} {key}")
                self.writes += 1
            if self.process.poll() is not None:
                raise RuntimeError(self.log.read_text())

    def await_snapshot(self) -> None:
        """Until the node drops its log, it could start without the snapshot or RocksDB's flush."""
        values: set[bytes] = set()
        while len(values) < 2:
            self.ask("PUT", "/v1/kv/filler", "x" * 100_000)  # The log grows, but not the data.
            metrics = self.ask("GET", "/metrics") or b""
            values.update(re.findall(rb"^raft_first_index\b.*", metrics, re.M))
        self.ask("PUT", "/v1/kv/filler", "")  # Its sync covers the log's new beginning.

    def write_expiring(self) -> None:
        earliest = time.time()
        for seconds in (HOUR, MINUTE):
            if self.ask("PUT", f"/v1/kv/expiring/{seconds}?ttl={seconds}", "x") is None:
                raise RuntimeError(self.log.read_text())
        say(f"acknowledged expiring {self.name} {earliest},{time.time()}")

    def check_expiry(self) -> None:
        """The minute's key is gone, and the hour's key has kept the date of its deadline."""
        (dates,) = (text for *head, text in ACKNOWLEDGED if head == ["expiring", self.name])
        earliest, latest = (float(date) + HOUR for date in dates.split(","))
        asked = time.time()
        while not (text := self.ask("GET", "/v1/kv?prefix=expiring/")):
            if self.process.poll() is not None:
                raise RuntimeError(self.log.read_text())
            time.sleep(0.2)
            asked = time.time()
        left = {item["key"]: item["ttl"] for item in json.loads(text)["items"]}
        if list(left) != [f"expiring/{HOUR}"]:
            sys.exit(f"after the outage, {self.name} has {left}")
        (seconds,) = left.values()
        if not earliest - time.time() - CLOCK_ERROR <= seconds <= latest - asked + CLOCK_ERROR:
            sys.exit(f"{self.name} gives a key {seconds} s, and not {latest - asked:.0f}")
        say(f"{self.name}: the minute's key is gone, and the hour's has {seconds} s left")

    def back_up(self, disk: str) -> None:
        path = f"/mnt/{disk}/backup"
        report = subprocess.check_output(["kvctl", "backup", path, "--json", *sys.argv[2:],
                                          f"--urls=127.0.0.1:{self.port}"])
        say(f"acknowledged backup {path} {json.loads(report)['bytes']}")


def loss_of_backup(path: str, size: int) -> str | None:
    done = subprocess.run(["kvserver", "inspect", path], capture_output=True, text=True)
    if done.returncode != 0:
        return done.stderr
    return None if os.path.getsize(path) == size else "the size differs"


def check(nodes: list[Node], must_lose: bool) -> None:
    losses = {node.name: node.loss() for node in nodes}
    losses |= {path: loss_of_backup(path, int(size))
               for kind, path, size in ACKNOWLEDGED if kind == "backup"}
    for name, loss in losses.items():
        if loss:
            say(f"lost by {name}: {loss.strip()}")
    if any(bool(loss) != must_lose for loss in losses.values()):
        sys.exit(f"wrong: {losses}")
    if must_lose and not any("writes, such as" in str(loss) for loss in losses.values()):
        sys.exit("no node has started, so the control has not tried the comparison of keys")


def write_until(moment: str, nodes: list[Node]) -> None:
    stop = threading.Event()
    writers = [threading.Thread(target=node.write, args=(stop,), daemon=True) for node in nodes * 2]
    for writer in writers:
        writer.start()
    while min(node.writes for node in nodes) < 100:
        time.sleep(0.1)
    if moment.startswith("backup="):
        # The syncs of further writes would also save the backup's name.
        stop.set()
        for writer in writers:
            writer.join()
        for node, disk in zip((nodes[0], nodes[-1]), DISKS):
            if disk in moment:
                node.back_up(disk)
    elif moment != "writes":
        (chosen,) = (node for node in nodes if moment == f"snapshot={node.name}")
        chosen.await_snapshot()


def end_on_error(error: threading.ExceptHookArgs) -> None:
    traceback.print_exception(error.exc_value)
    os._exit(1)


def main() -> None:
    threading.excepthook = end_on_error
    moment = sys.argv[1]
    nodes = [Node(store, disk, port) for port, (store, disk)
             in enumerate(itertools.product(("memory", "rocksdb"), DISKS), 6001)]
    if moment == "outage":
        for node in nodes:
            node.check_expiry()
    check(nodes, must_lose=moment == "control")
    if moment == "ttl":
        for node in nodes:
            node.write_expiring()
    elif moment not in ("outage", "control"):
        write_until(moment, nodes)
    say("agent: cut the power")
    threading.Event().wait()


main()
