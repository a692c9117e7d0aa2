"""recipes.py RAFTCTL PROGRAM [CASE...]: follows docs/library/operating.md on real nodes."""
import fcntl
import json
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
import time
from pathlib import Path

from operated_nodes import PAGE, RAFTCTL, Node, advice_in, exits, must, raftctl, start_three, until
from rig.checks import PATIENCE, expect, run_cases, skip
from rig.process import scratch
from rig.tls import tls_flags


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
    three.shows("another data directory(.|\n)*Replace a lost disk", 1)
    three.stop()
    exits(0, "Replace a lost disk", "inspect", three.directory)
    one.shows("leader", 0)
    must(*advice_in(must("remove", one.directory, 3), "join", DIRECTORY=three.directory))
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
    (four.directory / ".gitkeep").touch()
    (four.directory / "store").mkdir()
    join = ["join", four.directory, "--id=4", f"--cluster={one.cluster()}",
            f"--through={one.address}"]
    (four.directory / ".store/table").mkdir(parents=True)
    exits(1, "it has .store", *join)
    (four.directory / ".store").rename(four.directory / "store/.tables")
    exits(1, "it has store", *join)
    (four.directory / "store/.tables").rename(four.directory / ".snapshot")
    must(*join)
    four.run()
    five.run()
    must(*advice_in(five.shows("raftctl add", 1), "add", DIRECTORY=two.directory))
    one.has_voters(5)
    transfer(one, 5)
    must("remove", five.directory, 5)
    five.shows("was removed(.|\n)*Replace a lost disk", 1)
    exits(1, "was removed", "status", five.directory, "--wait=0s")
    exits(1, "was removed", "status", five.directory, "--wait=0s", "--healthy")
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
        for name in (".snapshot/daily", "log/lost+found", "store"):
            (node.directory / name).mkdir(parents=True)
        exits(0, "must have this backup", "restore", node.directory, backup)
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
    status = three.shows("the majority is lost(.|\n)*Recover from a lost majority", 1)
    # Between the two failures, a new leader may have committed its first entry.
    applied = int(re.search(r"applied (\d+)", status)[1])
    expect(applied >= last_index, status)
    exits(0, f"up to index {applied}\n", "backup", three.directory, backup, "--stale")
    exits(1, "has not caught up", "status", three.directory, "--wait=0s")
    recovery = ["recover", three.directory, "--id=3"]
    exits(1, "is in use", *recovery, "--yes")
    three.stop(kill=True)
    before = contents(three.directory)
    for warning in ("highest term", "must stay stopped", "not listed here is lost"):
        exits(2, warning, *recovery)
    exits(1, "belongs to node 3", "recover", three.directory, "--id=2", "--yes")
    expect(contents(three.directory) == before, "a refused recovery has changed the directory")
    exits(0, "only member", *recovery, "--yes")
    three.run()
    three.has_voters(1)
    expect(int(three.ask("index")) > last_index + 1000, "the recovery skips no indexes")

    # A member of the old cluster comes back. A second recovery would make a second cluster.
    two.run()
    status = two.shows("another cluster(.|\n)*End a second cluster", 1)
    expect("recover" not in status.lower(), status)
    two.lose_disk()

    # A restore on only one node.
    must("backup", three.directory, backup)
    three.lose_disk()
    must("restore", one.directory, backup)
    for node in nodes:
        node.run()
    two.answers("count", "3")
    expect(int(two.ask("index")) > last_index + 1000, "the indexes have not jumped")


def a_restore_into_the_parent_stops_the_node(folder):
    node = Node(folder, 1, [])
    node.members.append(node)
    node.run()
    node.answers("count", "1")
    must("backup", node.directory, folder / "backup")
    node.lose_disk()
    parent, node.directory = node.directory, node.directory / "raft"
    node.directory.mkdir()
    must("restore", parent, folder / "backup")
    node.run("sh", "-c", 'exec "$0" "$@" 2>errors')
    expect(node.ask("get") == "" and node.process.wait(PATIENCE) == 1, "the node starts empty")
    errors = (folder / "errors").read_text()
    advice = re.search(r"(/.*) is a backup outside .* move it to (.*);", errors)
    expect(advice, errors)
    os.rename(*advice.groups())
    node.run()
    node.answers("count", "2")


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

    # New certificates. Those of the tests last 30 days.
    one.shows("the certificate of this node expires in (29|30) days", 0)
    key = (folder / "node.key").rename(folder / "old.key")
    exits(1, "node.key", "reload-tls", one.directory)
    (folder / "node.key").write_text("  " + key.read_text())
    exits(1, "its lines are indented", "reload-tls", one.directory)
    key.replace(folder / "node.key")
    with (folder / "ca.pem").open("a") as authority:
        authority.write("  " + (folder / "node.pem").read_text())
    exits(0, "ca.pem is ignored", "reload-tls", one.directory)
    for spelling in ("60", "1m30s", "1.5m", "2min"):
        must("status", one.directory, f"--wait={spelling}")
    renew_certificate(folder)
    for node in nodes:
        must("reload-tls", node.directory)
        until(lambda: certificate_of(node) == (folder / "node.pem").read_text(), "a reload")

    # A CA that expires before the node's certificate.
    def openssl(words):
        subprocess.run(["openssl", *words.split()], cwd=folder, check=True, capture_output=True)
    for days, warning in ((10, r"the CA /CN=ca10 expires in (9|10) days"), (400, r"\A.*\ngroup")):
        openssl(f"req -x509 -key node.key -subj /CN=ca{days} -days {days} -out ca.pem")
        openssl("req -key node.key -subj /CN=node -days 99 -CA ca.pem -CAkey node.key "
                "-out node.pem")
        for node in nodes:
            must("reload-tls", node.directory)
        one.shows(warning, 0)
        end = re.search(r"\nraft_certificate_end_seconds (\d+)", must("metrics", one.directory))
        expect(round((int(end[1]) - time.time()) / 86400) == min(days, 99), end[0])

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
    steps = exits(0, "only member", "recover", three.directory, "--id=3", "--yes", "--durable")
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
    one.run("env", "IMPORTS=1")
    expect(one.process.wait(PATIENCE) == 1, "from_store goes before the restore")
    for node in nodes:
        node.run()
    two.answers("list", "n=3")
    two.has_voters(3, groups=2)
    must("remove", one.directory, 2, "--group=7")
    two.shows("Keep the directory", 1)
    must("status", two.directory, "--wait=2m")
    must("status", two.directory, "--wait=2m", "--healthy")
    two.stop(kill=True)
    exits(2, "--group", "log", two.directory)
    exits(2, "--group", "log", two.directory, "--group=8")
    exits(0, "index 1, term 1, membership 1 2 3", "log", two.directory, "--group=7")
    exits(0, "nothing is wrong", "inspect", two.directory, "--durable")


def a_restart_is_awaited_and_a_fatal_command_passed(folder):
    one, two, three = nodes = start_three(folder)
    three.stop()
    one.answers("count", "1")
    index = int(one.ask("index"))
    exits(4, "still starting", "status", three.directory, "--wait=300ms")
    gate = subprocess.Popen([RAFTCTL, "status", folder / "later", "--wait=2m"], text=True,
                            stdout=subprocess.PIPE)
    exits(4, "No such file", "status", folder / "later", "--wait=300ms")
    (folder / "later").symlink_to(three.directory)
    three.run()
    shown = gate.communicate()[0]
    expect(gate.returncode == 0 and int(re.search(r"applied (\d+)", shown)[1]) >= index, shown)

    three.answers("hang", "ok")
    one.answers("count", "2")
    exits(1, "has not caught up", "status", three.directory, "--wait=1s")
    (folder / "release").touch()
    must("status", three.directory, "--wait=2562047h")
    exits(1, "is in use", "log", three.directory)

    one.process.stdin.write(b'poison \x1b\xff\\x41"\n')
    until(lambda: any(node.has_crashed() for node in nodes), "a crash")
    for node in nodes:
        node.stop(kill=True)
    before = contents(folder)
    logs = {node: exits(0, "can hold secrets", "log", node.directory) for node in nodes}
    expect(contents(folder) == before, "log has changed a file")
    witness = next(node for node in nodes if "poison" in logs[node])
    line = re.search(r"index (\d+), term \d+, command (.*poison.*)\n", logs[witness])
    expect(line[2] == r'"poison \x1b\xff\\x41\""' and "may be committed too" in logs[one], logs)

    def listed(*flags):
        return re.findall(r"^index (\d+)", must("log", witness.directory, *flags), re.M)
    expect(listed("--from=2", "--count=2") == ["2", "3"], "another range is listed")
    expect(listed("--count=1") == listed()[-1:] and not listed("--from=999"), "the end is wrong")
    expect(listed("--from=0", f"--count={2 ** 64 - 1}") == listed("--count=999"), "an overflow")

    damaged = shutil.copytree(witness.directory / "log", folder / "damaged/log",
                              ignore=shutil.ignore_patterns("reserve"))
    for file in damaged.glob("*.log"):
        file.write_bytes(file.read_bytes().replace(b"count", b"mount"))
    shown = exits(1, "the log is damaged", "log", damaged.parent)
    expect("wrong: " in shown and "index 1, " in shown and "mount" not in shown, shown)

    for node in nodes:
        node.run("env", f"MENDED={line[1]}")
    two.answers("count", "3")
    until(lambda: raftctl("compare", one.directory).returncode == 0, "equal replicas")


def a_durable_leader_warns_while_a_peer_needs_its_snapshot(folder):
    one = Node(folder, 1, [], SHARDED="1", IMPORTS="1")  # So its log begins after a snapshot.
    one.members.append(one)
    one.run()
    one.answers("add", "1")
    until(lambda: not any((one.directory / "snapshots").iterdir()), "the first snapshot is removed")
    (one.directory / "snapshots").rmdir()
    two = Node(folder, 2, [one], SHARDED="1")
    two.members.append(two)
    must("join", two.directory, "--id=2", f"--cluster={one.cluster()}", f"--through={one.address}")
    two.run()
    one.shows("this node cannot write a snapshot", 0)
    two.stop(kill=True)
    must("remove", one.directory, 2, "--group=0")
    one.has_voters(1, groups=2)


def no_secret_is_printed(folder):
    """Puts each kind of secret into each place of each command that the help lists."""
    token = "q7ZkP2vXw9RtB4mYc8LdN3sH"
    key = f"-----BEGIN PRIVATE KEY-----\n{token}\n-----END PRIVATE KEY-----\n"
    secrets = [[token], [f"{token}/{token}=="], ["5eed" * 8], [key], ["\n" + key],
               ["https://me:hunter2@127.0.0.1:1/x"], ["me:hunter2@127.0.0.1:1"],
               ["--token=hunter2"], ["--token", "hunter2"], ["-phunter2"]]
    sound = {"DIRECTORY": ".", "DIRECTORY|FILE": ".", "FILE": "file", "ADDRESS": "127.0.0.1:1",
             "ADDRESS,...": "127.0.0.1:1", "CLUSTER": "1" * 32, "DURATION": "0s"}
    (folder / "in use").touch()
    syntaxes = re.findall(r"^  (\S+) (DIRECTORY.*)", must("--help"), re.M)
    expect(len(syntaxes) >= 15, syntaxes)
    tried = set()
    for verb, syntax in syntaxes:
        parts = re.findall(r"[^][ =]+", syntax)
        words = [verb] + [part if part.startswith("--") else sound.get(part, "1") for part in parts]
        for at, part in enumerate(["COMMAND", *parts, "SURPLUS"]):
            # Each command opens its paths itself, but one parser reads all other arguments.
            if part.startswith("--") or (part in tried and not re.match("DIRECTORY|FILE", part)):
                continue
            tried.add(part)
            for secret in secrets:
                done = raftctl(*words[:at], *secret, *words[at + 1:], cwd=folder)
                expect(done.returncode > 0 and done.stderr, f"{done}")
                expect(not re.search(f"hunter2|5eed|{token[:6]}", done.stdout + done.stderr), done)
    exits(2, "'--token=...'", "status", folder, "--token=hunter2")
    exits(2, "'--token'", "remove", folder, "--token", "hunter2")
    exits(4, "cannot open DIRECTORY", "status", token)
    for path in ("my-application-data/node-1", "backup-20270102T100000Z", "DAILY-BACKUP-EU.bin",
                 f"{folder}/{token}"):
        exits(1, path, "inspect", path, cwd=folder)


def the_alerts_of_the_page_fire(folder):
    if not shutil.which("promtool"):
        return skip("promtool is missing")
    rules = re.search(r"```promql\n(.*?)```", PAGE.read_text(), re.S)[1].splitlines()
    file = 'node_textfile_mtime_seconds{file="/var/lib/prometheus/node-exporter/raft.prom",'
    healthy = {file: "0+60x20", "raft_term{": "2+0x20", "raft_executor_stalled{": "0+0x20",
               "raft_member_apply_delay_seconds{": "0+0x20", "raft_groups_not_running{": "0+0x20",
               "raft_certificate_end_seconds{": "9000000+0x20"}
    troubles = [{}, {"raft_term{": "2 stale"}, {file: "0+0x20"},
                {"raft_executor_stalled{": "1+0x20"}, {"raft_certificate_end_seconds{": "900+0x20"},
                {"raft_member_apply_delay_seconds{": "0+60x20"},
                {"raft_groups_not_running{": "1+0x20"}]
    firing = "count by (instance) (" + " or ".join(f"({rule}\n)" for rule in rules) + ")"
    tests = [{"interval": "1m",
              "input_series": [{"series": f'{name}instance="{host}"}}', "values": values}
                               for host, series in (("a", healthy), ("b", healthy | trouble))
                               for name, values in series.items()],
              "promql_expr_test": [{"expr": firing, "eval_time": "20m", "exp_samples": [
                  {"labels": '{instance="b"}', "value": 1} for _ in trouble]}]}
             for trouble in troubles]
    (folder / "tests").write_text(json.dumps({"tests": tests}))
    subprocess.run(["promtool", "test", "rules", folder / "tests"], check=True)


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

    def exported():
        subprocess.run(["sh", "-ec", scrape, node.directory], cwd=folder, check=True,
                       env={"PATH": f"{os.path.dirname(RAFTCTL)}:{os.environ['PATH']}"})
        return (folder / "raft.prom").read_text()
    metrics = exported()
    expect('le="0.001024"' in metrics and not re.search(r"\d,\d", metrics), metrics)

    with open(node.directory / "filler", "wb") as filler:
        os.posix_fallocate(filler.fileno(), 0, 100 << 20)
    node.shows("df -h", 1)
    must("status", node.directory, "--wait=2m")
    exits(1, "raftctl: less than 256 MiB", "status", node.directory, "--wait=1s", "--healthy")
    (node.directory / "filler").unlink()
    node.has_voters(1)
    # The status shows the free space at once, but the leader takes commands from its next tick on.
    until(lambda: node.ask("count") == "2", "the node continues by itself")

    node.answers("hang", "ok")

    def see_the_hang():
        node.shows(r"an entry has waited \d+ s for the state machine", 1)
        (folder / "release").touch()
    expect(node.ask("count", see_the_hang) == "3", "the command is lost")
    node.has_voters(1)

    node.process.send_signal(signal.SIGSTOP)
    exits(4, "does not answer", "snapshot", node.directory)
    node.process.send_signal(signal.SIGCONT)
    expect("\nraft_snapshots_taken_total 0\n" in must("metrics", node.directory), "it ran late")
    node.stop(kill=True)
    expect(exported() == "", "a dead node is exported as healthy")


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
    older = backup.read_bytes()
    node.answers("count", "2")
    must("backup", node.directory, backup, "--stale")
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
    exits(1, "is missing", "log", empty)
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
    for verb, *rest in (("status", "--wait=1h"), ("backup", backup, "--stale")):
        MockNode(other, b"exit 2 it does not take that; usage: raftctl ...\n")
        exits(1, "release of libraft is too old", verb, other, *rest)
    MockNode(other, b"data %d\n%sexit 0 \n" % (len(older), older))
    exits(1, "is newer than this node's state", "backup", other, backup, "--stale")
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
         a_restore_into_the_parent_stops_the_node,
         two_groups_with_tls_and_a_durable_machine,
         one_node_is_monitored_through_its_troubles,
         a_restart_is_awaited_and_a_fatal_command_passed,
         a_durable_leader_warns_while_a_peer_needs_its_snapshot,
         no_secret_is_printed,
         the_alerts_of_the_page_fire,
         bad_input_changes_nothing]

if __name__ == "__main__":
    sys.exit(run_cases([in_scratch(case) for case in CASES], None, sys.argv[3:]))
