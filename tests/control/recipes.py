"""recipes.py RAFTCTL PROGRAM [CASE...]: follows docs/library/operating.md on real nodes."""
import fcntl
import os
import pty
import re
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import threading
from pathlib import Path

from operated_nodes import RAFTCTL, Node, advice_in, exits, must, raftctl, start_three, until
from rig.checks import expect, run_cases, skip
from rig.process import scratch
from rig.tls import tls_flags

PAGE = Path(__file__).resolve().parents[2] / "docs/library/operating.md"


def contents(folder):
    return {path: path.is_file() and path.read_bytes() for path in folder.rglob("*")
            if path.name != "reserve"}


def transfer(node, *words):
    """A leader hands over only to a node that keeps pace, which a busy host can delay."""
    until(lambda: raftctl("transfer", node.directory, *words).returncode == 0, "a transfer")


def members_are_drained_moved_replaced_and_added(folder):
    one, two, three = nodes = start_three(folder)
    one.answers("count", "1")
    transfer(one, 2)
    two.shows(r"^  3 .* 0 entries behind")
    transfer(two)
    one.shows(r"^  [13] .* voter, leader")
    exits(1, "node 9 is not among the members 1 2 3", "remove", one.directory, 9)
    exits(1, "does not use TLS", "reload-tls", one.directory)
    must("snapshot", one.directory)

    # A changed address.
    three.stop()
    three.move()
    three.run()
    one.shows(rf"^  3  {three.address} ")

    # A lost disk. The node is started before the operator notices.
    three.lose_disk()
    three.run()
    removal = advice_in(three.shows("another data directory", 1), "remove", DIRECTORY=one.directory)
    three.stop()
    exits(0, "raftctl remove DIRECTORY 3", "inspect", three.directory)
    one.shows("leader", 0)
    must(*advice_in(must(*removal), "join", DIRECTORY=three.directory))
    three.run()
    three.has_voters(3)
    three.answers("count", "2")

    # A dead host, whose replacement gets a mistyped cluster at first.
    two.lose_disk()
    two.move()
    removal = advice_in(one.shows("node 2 is not connected(.|\n)*remove", 0), "remove")
    join = advice_in(must(*removal), "join", DIRECTORY=two.directory)
    must(*[re.sub("--cluster=.*", "--cluster=" + "1" * 32, word) for word in join])
    two.run()
    two.shows(f"{'1' * 32}.*{one.cluster()}|{one.cluster()}.*{'1' * 32}", 1)
    two.stop()
    exits(1, "move it away", *join)
    two.lose_disk()
    must("remove", one.directory, 2)
    must(*join)
    two.run()
    two.has_voters(3)

    # Growth, by both ways, and the removal of the leader through itself.
    four, five = Node(folder, 4, nodes), Node(folder, 5, nodes, WAITS="1")
    nodes += [four, five]
    must("join", four.directory, "--id=4", f"--cluster={one.cluster()}", f"--through={one.address}")
    four.run()
    five.run()
    must(*advice_in(five.shows("raftctl add", 1), "add", DIRECTORY=two.directory))
    one.has_voters(5)
    transfer(one, 5)
    must("remove", five.directory, 5)
    five.shows("was removed(.|\n)*raftctl join", 1)
    four.has_voters(4)
    four.answers("count", "3")


def a_backup_is_restored_and_a_lost_majority_recovered(folder):
    one, two, three = nodes = start_three(folder)
    one.answers("count", "1")
    backup = folder / "backup"
    must("backup", two.directory, backup)
    one.answers("count", "2")
    last_index = int(one.ask("index"))
    for node in nodes:
        node.stop(kill=True)
        exits(1, "holds a replica", "restore", node.directory, backup)
        node.lose_disk()
        exits(0, "libraft 0.10.0 or later", "restore", node.directory, backup)
        exits(0, "prepared for a restore", "inspect", node.directory)
    for node in nodes:
        node.run()
    for node in nodes:
        node.answers("get", "1")
        until(lambda: not (node.directory / "restore").exists(), "the copy is removed")
    expect(len({node.cluster() for node in nodes}) == 1, "there is more than one cluster")
    expect(int(one.ask("index")) > last_index, "old indexes are given out again")

    three.answers("count", "2")
    last_index = int(three.ask("index"))
    one.lose_disk()
    two.stop(kill=True)
    recovery = advice_in(three.shows("the majority is lost", 1), "recover")
    exits(1, "is in use", *recovery, "--yes")
    three.stop(kill=True)
    before = contents(three.directory)
    exits(2, "highest term", *recovery)
    exits(1, "belongs to node 3", "recover", three.directory, "--id=2", "--yes")
    expect(contents(three.directory) == before, "a refused recovery has changed the directory")
    steps = exits(0, "fencing tokens", *recovery, "--yes")
    three.run()
    three.has_voters(1)

    # A member of the old cluster comes back. A second recovery would make a second cluster.
    two.run()
    status = two.shows("another cluster(.|\n)*raftctl join", 1)
    expect("raftctl recover" not in status, status)
    two.lose_disk()

    # The step for fencing tokens, with a restore on only one node.
    must(*advice_in(steps, "backup", FILE=backup))
    three.lose_disk()
    must("restore", one.directory, backup)
    for node in nodes:
        node.run()
    two.answers("count", "3")
    expect(int(two.ask("index")) > last_index + 1000, "the indexes have not jumped")


def certificate_of(node):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    host, port = node.address.split(":")
    with context.wrap_socket(socket.create_connection((host, int(port)))) as connection:
        return ssl.DER_cert_to_PEM_cert(connection.getpeercert(binary_form=True))


def renew_certificate(folder):
    tls_flags(folder)
    with open(folder / "ca.pem", "a") as authority:
        authority.write((folder / "node.pem").read_text())


def two_groups_with_tls_and_a_durable_machine(folder):
    renew_certificate(folder)
    one, two, three = nodes = start_three(folder, 2, SHARDED="1", TLS=str(folder))
    one.answers("add", "1")
    exits(2, "--group", "transfer", one.directory)
    transfer(one, 2, "--group=7")
    metrics = must("metrics", two.directory)
    expect('\nraft_leader_id{group="7"} ' in metrics, metrics)
    if shutil.which("promtool"):
        subprocess.run(["promtool", "check", "metrics"], input=metrics, text=True, check=True)
    else:
        skip("promtool is missing")

    # New certificates.
    key = (folder / "node.key").rename(folder / "old.key")
    exits(1, "node.key", "reload-tls", one.directory)
    key.unlink()
    renew_certificate(folder)
    for node in nodes:
        must("reload-tls", node.directory)
        until(lambda: certificate_of(node) == (folder / "node.pem").read_text(), "a reload")

    # A split.
    one.ask("differ")
    exits(1, "split", "compare", one.directory, "--group=7")
    must(*advice_in(two.shows("the replicas differ", 1), "trust", ID=2))
    for node in nodes:
        until(lambda: node.ask("get") == "200", f"{node} has the trusted state")
    until(lambda: raftctl("compare", one.directory, "--group=7").returncode == 0, "equal replicas")

    # A lost majority, after which each group is joined.
    three.answers("add", "2")
    three.answers("get", "200")
    one.lose_disk()
    two.lose_disk()
    three.stop(kill=True)
    steps = exits(0, "skip_indexes", "recover", three.directory, "--id=3", "--yes", "--durable")
    expect("raftctl restore" not in steps, "the advice would lose group 7")
    three.run()
    for node in (one, two):
        for line in re.findall(r"^  raftctl join .*", steps, re.M):
            must(*advice_in(line, "join", DIRECTORY=node.directory, ID=node.id))
        node.run()
    one.has_voters(3, groups=2)
    one.answers("add", "3")
    two.answers("get", "200")

    # A restore of the durable machine.
    must("backup", one.directory, folder / "backup", "--group=0")
    for node in nodes:
        node.lose_disk()
    must("restore", one.directory, folder / "backup")
    for node in nodes:
        node.run()
    two.answers("list", "n=3")
    two.stop(kill=True)
    exits(0, "nothing is wrong", "inspect", two.directory, "--durable")


def comma_locale(folder):
    """Returns the variables that give a program a decimal comma."""
    (folder / "ascii").write_text("<escape_char> /\nCHARMAP\n" + "".join(
        f"<U{code:04X}> /x{code:02x}\n" for code in range(128)) + "END CHARMAP\n")
    (folder / "numbers").write_text(
        'LC_NUMERIC\ndecimal_point ","\nthousands_sep "."\ngrouping 3\nEND LC_NUMERIC\n')
    subprocess.run(["localedef", "-c", "-f", folder / "ascii", "-i", folder / "numbers",
                    folder / "comma"], capture_output=True)  # It complains of the other categories.
    return {"LOCPATH": str(folder), "LC_NUMERIC": "comma", "LC_ALL": ""}


def one_node_is_monitored_through_its_troubles(folder):
    """The node has a small disk in its own mount namespace, as in a container."""
    node = Node(folder, 1, [], **comma_locale(folder))
    node.members.append(node)
    node.run("unshare", "--map-root-user", "--mount", "sh", "-c",
             'mount -t tmpfs -o size=400m,mode=700 small "$2" && exec "$0" "$@"')
    node.answers("count", "1")
    node.answers("decimal", ",")
    node.directory = Path(f"/proc/{node.process.pid}/root{node.directory}")

    scrape = re.search(r"^raftctl metrics .*\nmv .*", PAGE.read_text(), re.M)[0]
    scrape = re.sub(r"/var/lib/prometheus\S*/", "", scrape).replace("/var/lib/app", '"$0"')
    subprocess.run(["sh", "-ec", scrape, node.directory], cwd=folder, check=True,
                   env={"PATH": f"{os.path.dirname(RAFTCTL)}:{os.environ['PATH']}"})
    metrics = (folder / "raft.prom").read_text()
    expect('le="0.001024"' in metrics and not re.search(r"\d,\d", metrics), metrics)

    with open(node.directory / "filler", "wb") as filler:
        os.posix_fallocate(filler.fileno(), 0, 100 << 20)
    node.shows("df -h", 1)
    (node.directory / "filler").unlink()
    node.has_voters(1)

    node.answers("hang", "ok")

    def see_the_hang():
        node.shows(r"an entry has waited \d+ s for the state machine", 1)
        (folder / "release").touch()
    expect(node.ask("count", see_the_hang) == "2", "the command is lost")
    node.has_voters(1)

    node.process.send_signal(signal.SIGSTOP)
    exits(4, "does not answer", "snapshot", node.directory)
    node.process.send_signal(signal.SIGCONT)
    expect("\nraft_snapshots_taken_total 0\n" in must("metrics", node.directory), "it ran late")


class MockNode:
    """Answers one connection with these bytes, and then waits for the tool's end if it `stalls`."""

    def __init__(self, directory, answer, stalls=False):
        (directory / "control").unlink(missing_ok=True)
        self.listener = socket.socket(socket.AF_UNIX)
        self.listener.bind(str(directory / "control"))
        self.listener.listen()
        threading.Thread(target=self.serve, args=(answer, stalls), daemon=True).start()

    def serve(self, answer, stalls):
        with self.listener, self.listener.accept()[0] as connection:
            connection.sendall(b"libraft-control 1\n")
            connection.recv(4096)
            connection.sendall(answer)
            if stalls:
                connection.recv(1)


def bad_input_changes_nothing(folder):
    node = Node(folder, 1, [])
    node.members.append(node)
    node.run()
    node.answers("count", "1")
    backup, empty, other = folder / "backup", folder / "empty", folder / "other"
    must("backup", node.directory, backup)
    for target in (folder, "/dev/null", node.directory / "identity", node.directory / "log/LOG"):
        exits(2, str(target), "backup", node.directory, target)
    exits(1, "No such file", "backup", node.directory, folder / "missing/backup")
    join = ["--id=2", f"--cluster={node.cluster()}", f"--through={node.address}"]
    exits(1, "is in use", "join", node.directory, *join)
    node.process.stdin.close()
    expect(node.process.wait() == 0, "the program fails at its end")

    for path in (empty, other, other / "restore"):
        path.mkdir()
    (folder / "cut").write_bytes(backup.read_bytes()[:-1])
    before = contents(folder)
    exits(4, "raftctl inspect", "status", node.directory)
    exits(4, "missing\\x1b", "status", folder / "missing\x1b")
    exits(2, "usage: raftctl remove", "remove", node.directory, "x")
    exits(1, "holds a replica", "join", node.directory, *join)
    exits(1, "needs an empty directory", "join", folder / "missing", *join)
    exits(1, "neither empty nor", "join", folder, *join)
    exits(1, "holds no replica", "recover", empty, "--id=1", "--yes")
    exits(1, "cut short", "restore", empty, folder / "cut")
    exits(1, "cut short", "inspect", folder / "cut")
    exits(1, "is not a regular file", "restore", empty, other)
    exits(1, "exists already", "restore", other, backup)
    if os.geteuid() == 0:
        os.chown(empty, 65534, 65534)
        exits(1, "run raftctl as that user", "join", empty, *join)
        exits(1, "run raftctl as that user", "restore", empty, backup)
    expect(contents(folder) == before, "a refused command has changed a file")

    # The signal is pending from the start, so it interrupts the copy.
    def with_pending_signal():
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
        signal.raise_signal(signal.SIGTERM)
    (folder / "new").mkdir()
    exits(-signal.SIGTERM, "", "restore", folder / "new", backup, preexec_fn=with_pending_signal)
    (folder / "new").rmdir()

    # A command for a running node must not take the lock, which a starting node needs.
    with open(node.directory / "LOCK") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        exits(4, "no node runs", "status", node.directory)

    MockNode(other, b"data 6\n\x1b[2J!\nexit 1 \x07\n")
    expect(exits(1, "raftctl: \\x07", "status", other) == "\\x1b[2J!\n", "an escape passes")
    MockNode(other, b"")
    exits(3, "whether the command took effect", "remove", other, 2)
    whole = b"data %d\n%s" % (len(before[backup]), before[backup])
    for answer in (whole, whole[:-1], whole + b"exit 1 failed\n", b"data 3\nabcexit 0 \n"):
        MockNode(other, answer)
        exits(1, "no backup was written", "backup", other, backup)

    # On a terminal the tool shows its progress, and a signal leaves no partial file.
    MockNode(other, b"data %d\n" % (3 << 20) + bytes(3 << 20), stalls=True)
    screen, terminal = pty.openpty()
    tool = subprocess.Popen([RAFTCTL, "backup", other, backup], stderr=terminal)
    os.close(terminal)
    shown = b""
    while b"received 3 MiB" not in shown:
        shown += os.read(screen, 4096)
    tool.terminate()
    expect(tool.wait() == -signal.SIGTERM, "the tool does not end by the signal")
    (other / "control").unlink()
    expect(contents(folder) == before, "a failed backup has changed a file")


def in_scratch(case):
    def run(_):
        with scratch() as folder:
            case(folder)
    run.__name__ = case.__name__
    return run


CASES = [members_are_drained_moved_replaced_and_added,
         a_backup_is_restored_and_a_lost_majority_recovered,
         two_groups_with_tls_and_a_durable_machine,
         one_node_is_monitored_through_its_troubles,
         bad_input_changes_nothing]

if __name__ == "__main__":
    sys.exit(run_cases([in_scratch(case) for case in CASES], None, sys.argv[3:]))
