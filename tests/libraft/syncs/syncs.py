"""syncs.py SHIM DURABLE_PROCEDURE RAFTCTL KVSERVER KVCTL [ROW...]: each sync and rename fails once.

Each row of the table is a procedure that promises durability. It runs on real files, with its
n-th sync or rename failing, for each n until no call is left to fail. RocksDB's own calls never
fail here; tests/libraft/storage covers them.

* A failed call must end the procedure with an error that names the cause.
* A file or folder must be synced before it is renamed, also in a run that fails.
* At a successful end, a power cut must be unable to undo any change.
"""
import errno
import itertools
import os
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from rig.checks import PATIENCE, Wrong, expect, wait_for
from rig.cluster import Cluster
from rig.node import Node
from rig.ports import HOST, take_ports
from rig.process import Console, environment, scratch
from unsynced import Call, Unsynced, matches, read_trace

SHIM, PROCEDURE, RAFTCTL, KVSERVER, KVCTL = map(os.path.abspath, sys.argv[1:6])
PORT = take_ports(2)[0]

# The calls whose failure is ignored on purpose.
IGNORED = {
    "sync *log/synced": "stale synced ends only understate what is durable",
    "rename */.no-such-file *": "it probes for a mount point, and always fails",
    "rename */log/.birth *": "the former file stays, and is still true",
}

# The changes that no procedure needs to sync.
EXCUSED = {
    "* */LOCK": "a lock ends with its process",
    "removal */control": "it is a socket, which each start makes anew",
    "* */reserve": "it holds no data, and each start makes it anew",
    "* */.inodes": "without it, a start merely syncs all files again",
    "* */log/*birth": "without it, the directory merely counts as no copy",
    "* */kv.required": "each start makes it anew",
    "removal *.part": "it holds what was replaced, and the next restore removes it",
}

Outcome = tuple[int, str]  # The exit code and the output.
Run = Callable[[Path, dict[str, str]], Outcome]


def command(*words: str) -> Run:
    def run(folder: Path, variables: dict[str, str]) -> Outcome:
        done = subprocess.run(words, cwd=folder, env=environment(**variables), text=True,
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=PATIENCE)
        return done.returncode, done.stdout + done.stderr
    return run


def steps(*names: str) -> Run:
    """These are the steps of durable_procedure.cpp."""
    return command(PROCEDURE, *names)


def shell(script: str) -> Run:
    return command("sh", "-ec", script)


def start_and_stop(*flags: str) -> Run:
    def run(folder: Path, variables: dict[str, str]) -> Outcome:
        node = Node(KVSERVER, folder, 1, PORT, flags).start(must_run=False, **variables)
        wait_for([], lambda: node.process.poll() is not None
                 or node.ask("GET", "/readyz").status == 200
                 and not (node.data / "copied").exists(), "the node starts or exits", PATIENCE)
        return node.stop(), node.logged()
    return run


@dataclass
class Row:
    name: str
    run: Run
    prepare: Sequence[Run] = ()
    unsynced: Sequence[str] = ()  # What a killed process or the caller has left unsynced.
    barriers: Sequence[str] = ()  # The calls that rely on all changes before them.
    excused: dict[str, str] = field(default_factory=dict)
    optional: Sequence[str] = ()  # The syncs that a file system may lack (ENOTSUP).
    is_copy: bool = False  # Whether the node can tell that its prepared files were copied.


def snapshot_rows() -> Iterator[Row]:
    empty = [shell("mkdir snapshots peer")]
    written = [*empty, steps("write-snapshot")]
    sent = [*empty, steps("write-peers-snapshot")]
    renamed = ["name snapshots/*.snap"]
    yield Row("snapshot.write", steps("write-snapshot"), empty)
    yield Row("snapshot.rewrite", steps("rewrite-snapshot"), written)
    yield Row("snapshot.receive", steps("receive-snapshot"), sent)
    yield Row("snapshot.receive-copy", steps("receive-copy"), sent, barriers=["create *.tmp"])
    yield Row("snapshot.resume", steps("receive-snapshot"), [*sent, steps("receive-part")])
    yield Row("snapshot.receive-again", steps("receive-snapshot"), [*sent, steps("write-snapshot")],
              renamed)
    yield Row("snapshot.recover", steps("recover-snapshot"), written, renamed)
    yield Row("snapshot.set-aside", steps("set-snapshot-aside"), written)
    yield Row("mark.set", steps("set-mark"), empty)
    yield Row("mark.clear", steps("clear-mark"), [*empty, steps("set-mark")])


def file_rows() -> Iterator[Row]:
    tree = shell("mkdir -p in from/sub from/empty; echo 1 > from/a; echo 2 > from/sub/b")
    old_tree = shell("mkdir in/to; echo old > in/to/a")
    yield Row("folder.new", steps("open-folder"))
    yield Row("folder.empty", steps("open-folder"), [shell("mkdir -p a/b")], ["name a/b"])
    yield Row("folder.used", steps("open-folder"), [shell("mkdir -p a/b/c")], ["name a/b/c"])
    yield Row("identity", steps("write-identity"))
    yield Row("restore.file", steps("restore-file"), [shell("mkdir in; echo 1 > from")])
    yield Row("restore.large-file", steps("restore-file"), [shell("mkdir in; truncate -s 9M from")])
    yield Row("restore.folder", steps("restore-folder"), [tree])
    yield Row("restore.over-folder", steps("restore-folder"), [tree, old_tree])
    yield Row("replace-path", steps("replace-path"), [tree, shell("mv from in")],
              ["content in/from/a", "content in/from/sub/b", "name in/from/**/*"])


def database_rows() -> Iterator[Row]:
    linked = shell("mkdir disk; ln -s disk kv")
    # A record of 1536 bytes, of which only the header and the last byte have reached the disk.
    torn = shell(r"""wal=$(ls log/*.log); printf 'abcd\000\006\001' >> $wal
                     truncate -s +1535 $wal; printf x >> $wal""")
    yield Row("log.new", steps("write-log"))
    yield Row("log.torn", steps("write-log"), [steps("write-log"), torn],
              barriers=["write log/*.log"])
    yield Row("log.new-manifest", steps("change-manifest"), [shell("mkdir log; touch log/synced")])
    yield Row("map.new", steps("open-map"))
    yield Row("map.torn", steps("open-map"),
              [steps("open-map"), shell("printf abc >> kv/$(cat kv/CURRENT)")],
              ["content kv/MANIFEST-*"])
    yield Row("map.set-aside", steps("set-map-aside"), [steps("open-map")])
    yield Row("map.set-aside-within", steps("set-map-aside"), [linked, steps("open-map")],
              barriers=["rename disk/CURRENT *", "rename disk/damaged.tmp *"])
    yield Row("map.finish-setting-aside", steps("open-map"),
              [linked, steps("open-map"), shell("mkdir kv/damaged.tmp")], ["name disk/damaged.tmp"],
              barriers=["rename disk/CURRENT *", "rename disk/damaged.tmp *"])


def conversion_rows() -> Iterator[Row]:
    built = shell("""for folder in data/log data/kv; do
                         mkdir -p $folder/converted.tmp
                         touch $folder/CURRENT $folder/old
                         touch $folder/converted.tmp/CURRENT $folder/converted.tmp/new
                     done""")
    yield Row("conversion.decide", steps("decide-switch"), [built], barriers=["rename *"])
    yield Row("conversion.discard", steps("settle-switch"), [built])
    yield Row("conversion.settle", steps("settle-switch"), [built, steps("decide-switch")],
              ["name data/log/CURRENT.aa8bf2e"],
              ["remove data/kv/CURRENT", "rename */converted.tmp *", "rename */CURRENT *",
               "remove */converted.move"],
              {"removal */converted.move*": "if it returns, the next start moves its files again"})


def node_rows() -> Iterator[Row]:
    founded = [steps("bootstrap")]
    backed_up = [shell("mkdir in"), steps("back-up"), shell("rm -r data; mkdir data")]
    restore = command(RAFTCTL, "restore", "data", "in/backup")
    yield Row("node.new", steps("open-node"))
    yield Row("node.bootstrap", steps("bootstrap"))
    yield Row("node.back-up", steps("back-up"), [shell("mkdir in"), *founded])
    yield Row("node.restore", steps("bootstrap"), [*backed_up, restore],
              excused={"removal data/restore": "a member never takes that file"})
    yield Row("node.recover", steps("recover"), founded)
    yield Row("node.skip-indexes", steps("bootstrap"), [steps("bootstrap", "recover")])
    yield Row("node.recover-group", steps("recover-group"), founded)
    yield Row("node.erase-group", steps("erase-group"),
              [steps("bootstrap", "recover", "bootstrap")])
    yield Row("raftctl.restore", restore, backed_up)


def server_rows() -> Iterator[Row]:
    files = shell("mkdir -p data/log data/snapshots; touch data/identity data/log/CURRENT")
    certify = command(KVSERVER, "certificates", "--dir=new/tls", HOST)
    bootstrap = start_and_stop("--bootstrap", "--store=rocksdb")
    yield Row("kvserver.bootstrap", bootstrap)
    yield Row("kvserver.start-on-copy", start_and_stop(), [bootstrap],
              ["name node-1", "name node-1/*", "name node-1/kv/*", "content node-1/kv/*.sst",
               "content node-1/*/IDENTITY"], is_copy=True)
    yield Row("kvserver.recover",
              command(KVSERVER, "recover", "--data=node-1", "--keep=1", "--yes"), [bootstrap])
    yield Row("kvserver.replace", steps("move-node-files"), [files],
              barriers=["rename data/identity *"])
    yield Row("kvserver.replace-within-disk", steps("move-node-files"),
              [files, shell("mv data/log disk; ln -s ../disk data/log; mkdir disk/folder")],
              barriers=["remove disk/CURRENT", "rename data/identity *"])
    yield Row("kvserver.certificates", certify, optional=["sync .", "sync new", "sync new/tls"])
    yield Row("kvserver.renewal", command(KVSERVER, "certificates", "--dir=new/tls", "--renew"),
              [certify])


def backup_rows(folder: Path) -> Iterator[Row]:
    """Starts the nodes that these rows ask."""
    folder.mkdir()
    cluster = Cluster(KVSERVER, folder, size=1)
    cluster.found()
    expect(Console(folder, "program").start(PROCEDURE, "serve").ask("") == "ready", "no program")
    target = [shell("mkdir in")]
    url, data = f"http://{cluster.nodes[0].http}", str(folder / "data")
    yield Row("kvctl.backup", command(KVCTL, f"--urls={url}", "backup", "in/backup"), target)
    yield Row("raftctl.backup", command(RAFTCTL, "backup", data, "in/backup"), target)


def ends_mark_of_copy(failed: Call, calls: list[Call]) -> bool:
    """This sync's failure is ignored too: if the mark returns, the node merely catches up again."""
    removal = Call("own", "remove", f"{failed.path}/copied", "")
    return failed.verb == "sync" and removal in calls[:calls.index(failed)]


def attempt(row: Row, prepared: Path, **variables: str) -> Call | None:
    """Runs the row on a copy of its files, and checks the rules. Returns the call that failed."""
    folder, trace = prepared.with_suffix(".copy"), prepared.with_suffix(".trace")
    left_out = ["reserve"] if row.is_copy else ["reserve", "birth"]
    shutil.copytree(prepared, folder, symlinks=True, ignore=shutil.ignore_patterns(*left_out))
    trace.write_text("")
    code, output = row.run(folder, {"LD_PRELOAD": SHIM, "TRACE": str(trace), **variables})
    calls = read_trace(trace, folder)
    shutil.rmtree(folder)

    failed = next((call for call in calls if call.who == "failed"), None)
    is_lacking = variables["FAIL_WITH"] == str(errno.ENOTSUP)
    is_ignored = failed is not None and (is_lacking or matches(failed, IGNORED)
                                         or ends_mark_of_copy(failed, calls))
    faults = []
    if failed is None or is_ignored:
        if code != 0:
            faults.append(f"it exits with {code}")
        calls.append(Call("own", "promise", "", ""))
    elif code <= 0 or os.strerror(int(variables["FAIL_WITH"])) not in output:
        faults.append(f"it exits with {code}, and does not report: {failed}")
    elif failed.verb != "rename" and "may be tried again" in output:
        faults.append(f"a later sync could succeed although data was lost in: {failed}")
    if not is_ignored:
        left = [f"{kind} {path.relative_to(prepared)}"
                for kind, names in map(str.split, row.unsynced) for path in prepared.glob(names)]
        expect(len(left) >= len(row.unsynced), f"the files of {row.unsynced} do not exist")
        faults += Unsynced(left, EXCUSED | row.excused).faults(calls, row.barriers)
    if code == 0 and failed is None:
        faults += [f"no call is like: {barrier}" for barrier in row.barriers
                   if not any(matches(call, [barrier]) for call in calls)]
    story = [f"  {call.who} {call}" for call in calls if call.who != "rocksdb"]
    expect(not faults, "\n".join([*faults, f"with {variables}, in:", *story, output]))
    return failed


def check(row: Row, prepared: Path) -> int:
    """Returns how many calls have failed."""
    prepared.mkdir()
    for prepare in row.prepare:
        code, output = prepare(prepared, {})
        expect(code == 0, f"the preparation fails: {output}")
    for number in itertools.count(1):
        failed = attempt(row, prepared, FAIL_AT=str(number), FAIL_WITH=str(errno.EIO))
        if failed is None:
            break
        # Other calls may be repeated once there is space, but a sync may not.
        if failed.verb != "rename" and not matches(failed, IGNORED):
            attempt(row, prepared, FAIL_AT=str(number), FAIL_WITH=str(errno.ENOSPC))
        if matches(failed, row.optional):
            attempt(row, prepared, FAIL_AT=str(number), FAIL_WITH=str(errno.ENOTSUP))
    expect(number > 1, "the shim has seen no sync or rename")
    return number - 1


def main() -> int:
    failures = 0
    with scratch() as top:
        top = top.resolve()
        rows = [*snapshot_rows(), *file_rows(), *database_rows(), *conversion_rows(), *node_rows(),
                *server_rows(), *backup_rows(top / "running")]
        chosen = [row for row in rows if matches(row.name, sys.argv[6:] or "*")]
        expect(chosen, "no row has such a name")
        for at, row in enumerate(chosen):
            try:
                print(f"{row.name}: {check(row, top / str(at))} calls", flush=True)
            except Wrong as wrong:
                print(f"{row.name}: FAILED\n{wrong}", flush=True)
                failures += 1
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
