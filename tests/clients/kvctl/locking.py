#!/usr/bin/env python3
"""locking.py KVSERVER KVCTL SHIM [CASE...]: the processes of `kvctl lock`."""
import contextlib
import fcntl
import os
import pathlib
import pty
import select
import signal
import subprocess
import sys
import termios

from kvctl import Kvctl, same
from rig.checks import PATIENCE, expect, run_cases
from rig.cluster import Cluster
from rig.node import path_of
from rig.ports import HOST, take_ports
from rig.process import scratch

TAKEN, LOST = 75, 76
SHORT = "--ttl=6s"
# It prints its own id and those of two children. One of them leaves the session and is orphaned.
FAMILY = ("trap '' TERM; sleep 600 & "
          "echo $$ $! $(setsid sleep 600 >/dev/null 2>&1 & echo $!); wait")
# Its arguments are the ids of processes that must have ended.
SUCCESSOR = 'for id; do ! grep -qs "^State:.[^Z]" /proc/$id/status || exit 1; done'


class Trial:
    def __init__(self, kvctl, cluster, shim):
        self.kvctl, self.cluster, self.node, self.shim = kvctl, cluster, cluster.nodes[0], shim

    def start(self, line, script, *words, **options):
        options.setdefault("start_new_session", True)
        return self.kvctl.start(f"lock {line}", "--", "sh", "-c", script, "sh", *words, **options)

    def run(self, line, script, *words, **options):
        return self.kvctl.run(f"lock {line}", "--", "sh", "-c", script, "sh", *words, **options)

    def key(self, name):
        return self.node.ask("GET", path_of("lock/" + name))

    def await_waiters(self, name, count):
        self.cluster.wait(lambda: self.node.ask(
            "GET", path_of("lock/" + name), None, {"Prefer": "turn; last"}
        ).headers.get("X-KV-Ahead", "0") == str(count), f"{count} wait for {name}")

    def await_state(self, states, *ids):
        self.cluster.wait(lambda: all(state_of(each) in states for each in ids), f"state {states}")

    def start_family(self, line, **options):
        holder = self.start(line, FAMILY, **options)
        ids = holder.stdout.readline().decode().split()
        same(len(ids), 3)
        return holder, ids


def stat_of(process):
    return pathlib.Path(f"/proc/{process}/stat").read_text().rpartition(")")[2].split()


def state_of(process):
    """Z stands for any process that has ended."""
    with contextlib.suppress(OSError):
        return stat_of(process)[0]
    return "Z"


def outcome(process):
    """The output ends only when no child is left that could write."""
    output, errors = process.communicate(timeout=PATIENCE)
    return process.returncode, output, errors


def the_program_gets_its_input_and_the_number_and_gives_its_exit_code(t):
    script = 'cat; echo "$1" >&2; "$2" get lock/a --json | grep -c ":$KV_LOCK_NUMBER,"; exit 3'
    same(t.run("a", script, "--json", t.kvctl.program, data=b"\0in\n"),
         (3, b"\0in\n1\n", b"--json\n"))
    same([t.key("a").status, t.run("a", "kill -KILL $$")[0], t.run("a", "kill -TERM $$")[0]],
         [404, 128 + signal.SIGKILL, -signal.SIGTERM])
    inherited = "ls /proc/$$/fd; exec grep '^Sig[BI]' /proc/self/status"
    same(t.run("a", inherited, launcher="nohup")[1],
         subprocess.check_output(["nohup", "sh", "-c", inherited], input=b"", stderr=-1))


def a_job_on_three_hosts_runs_once(t):
    line = "nightly --wait=0 --min-hold=10m"
    hosts = [t.start(line, "echo ran") for _ in range(3)]
    same(sorted(map(outcome, hosts)), [(0, b"ran\n", b""), (TAKEN, b"", b""), (TAKEN, b"", b"")])
    same(t.run(line, "echo ran"), (TAKEN, b"", b""))  # This host's clock is late.
    expect(60 < int(t.key("nightly").headers["X-KV-TTL"]) <= 600, "the lock's time is wrong")


def a_least_time_outlasts_a_crash_but_no_failed_start(t):
    t.kvctl.fails(127, "cannot run ./absent", "lock least --min-hold=1h", "--", "./absent")
    holder, _ = t.start_family("least --min-hold=1h --wait=0")
    holder.kill()
    outcome(holder)
    expect(int(t.key("least").headers["X-KV-TTL"]) > 600, "the lock ends with its ttl")


def waiters_run_in_turn_and_may_leave(t):
    holder, waiters = t.start("turns", "echo; read line"), []
    holder.stdout.readline()
    t.kvctl.fails(TAKEN, "the lock lock/turns is taken", "lock turns --wait=50ms", "--", "true")
    for count in (1, 2, 3):
        waiters.append(t.start("turns", "echo $KV_LOCK_NUMBER"))
        t.await_waiters("turns", count)
    waiters[0].terminate()
    same(outcome(waiters[0]), (-signal.SIGTERM, b"", b""))
    outcome(holder)
    second, third = (int(outcome(each)[1]) for each in waiters[1:])
    expect(second < third, "a waiter has overtaken")
    same(t.key("turns").status, 404)


def a_nested_command_fails_at_once(t):
    code, _, errors = t.run("outer", '"$1" lock inner -- "$1" lock outer -- true', t.kvctl.program)
    same((code, errors), (2, b"kvctl: the lock lock/outer is nested in a command that holds it\n"))


def signals_reach_the_program_and_end_what_it_leaves(t):
    script = "trap 'echo usr1' USR1; trap 'exit 9' TERM; sleep 600 & echo; while :; do wait; done"
    holder = t.start("signals", script)
    holder.stdout.readline()
    holder.send_signal(signal.SIGUSR1)
    same(holder.stdout.readline(), b"usr1\n")
    holder.terminate()
    same([outcome(holder)[0], t.key("signals").status], [9, 404])


def the_lock_is_kept_for_the_children_of_a_program_that_has_ended(t):
    holder = t.start("children", "exec 3<&0; (read line <&3; echo $line) & exit 4")
    expect(b"until its children end" in holder.stderr.readline(), "kvctl gives no reason")
    same(t.key("children").status, 200)
    same([holder.communicate(b"late\n", PATIENCE)[0], holder.returncode], [b"late\n", 4])


@contextlib.contextmanager
def on_terminal(t, line, *words):
    """Yields kvctl, a function that types, and one that reads the screen up to a text."""
    master, slave = pty.openpty()
    process = t.kvctl.start(f"lock {line}", "--", *words, stdin=slave, stdout=slave, stderr=slave,
                            start_new_session=True,
                            preexec_fn=lambda: fcntl.ioctl(0, termios.TIOCSCTTY, 0))
    os.close(slave)

    def read_until(text):
        shown = b""
        while text not in shown:
            expect(select.select([master], [], [], PATIENCE)[0], f"{shown!r} lacks {text!r}")
            shown += os.read(master, 1)
        return shown

    with open(master, "wb", 0) as keyboard:
        yield process, keyboard, read_until


def the_program_has_the_terminal_and_gets_each_interrupt_once(t):
    program = """if True:
        import os, signal, sys
        signal.pthread_sigmask(signal.SIG_BLOCK, {2, 15})
        print("hello", open("/dev/tty").readline(), flush=True)
        if sys.argv[1] == "own group":
            os.setpgid(0, 0)
        print("ready", flush=True)
        while (number := signal.sigwait({2, 15})) == 2:
            print("interrupted", flush=True)
        print("ended", flush=True)"""
    for group in ("same group", "own group"):
        with on_terminal(t, "tty", sys.executable, "-c", program, group) as (holder, keys, read):
            keys.write(b"ann\n")
            expect(b"hello ann" in read(b"ready"), "the program cannot read the terminal")
            keys.write(b"\x03")
            read(b"interrupted")
            holder.terminate()
            expect(b"interrupted" not in read(b"ended"), "the interrupt comes twice")
            same(holder.wait(PATIENCE), 0)
    with on_terminal(t, "tty", "sh", "-c", "echo ready; sleep 600") as (holder, keys, read):
        read(b"ready")
    same([holder.wait(PATIENCE), t.key("tty").status], [-signal.SIGHUP, 404])


def no_process_outlives_a_killed_kvctl_or_guard(t):
    for number, kill in enumerate([lambda holder, _: holder.kill(),
                                   lambda holder, _: os.killpg(holder.pid, signal.SIGKILL),
                                   lambda _, guard: os.kill(guard, signal.SIGKILL)]):
        holder, ids = t.start_family(f"killed/{number} --ttl=1h")
        guard = int(stat_of(ids[0])[1])
        t.cluster.wait(lambda: os.getsid(guard) == guard, "the guard has a session of its own")
        kill(holder, guard)
        t.await_state("Z", *ids)
        same(outcome(holder)[0], LOST if number == 2 else -signal.SIGKILL)


def all_processes_end_before_the_lease_of_a_stopped_kvctl(t):
    holder, ids = t.start_family(f"stopped {SHORT}")
    holder.send_signal(signal.SIGSTOP)
    same(t.run("stopped", SUCCESSOR, *ids)[0], 0)
    holder.send_signal(signal.SIGCONT)
    same(outcome(holder)[0], LOST)


def a_program_that_finishes_while_kvctl_is_stopped_keeps_its_exit_code(t):
    holder = t.start(f"finished {SHORT}", "kill -STOP $(cut -d' ' -f4 /proc/$PPID/stat); exit 3")
    t.await_state("T", holder.pid)
    same(t.run("finished", "true")[0], 0)
    holder.send_signal(signal.SIGCONT)
    same(outcome(holder), (3, b"", b""))


@contextlib.contextmanager
def silent_node(t):
    t.node.process.send_signal(signal.SIGSTOP)
    try:
        t.await_state("T", t.node.process.pid)
        yield
    finally:
        t.node.process.send_signal(signal.SIGCONT)


def in_a_partition_the_program_is_warned_and_then_killed(t):
    holder = t.start(f"cut {SHORT}", "trap 'echo term' TERM; echo; while :; do sleep 600; done")
    holder.stdout.readline()
    with silent_node(t):
        code, output, errors = outcome(holder)
    same([code, output, b"kvctl: the lock lock/cut is lost" in errors], [LOST, b"term\n", True])


def a_step_of_the_date_pauses_the_program_until_a_renewal(t):
    holder, ids = t.start_family("date --ttl=1h", env={**t.kvctl.variables, "LD_PRELOAD": t.shim})
    with silent_node(t):
        (t.kvctl.folder / "tomorrow").touch()
        t.await_state("T", *ids)
    t.await_state("S", *ids)
    holder.kill()
    outcome(holder)


def a_deleted_key_ends_the_program(t):
    holder, ids = t.start_family(f"deleted {SHORT}")
    t.node.ask("DELETE", path_of("lock/deleted"))
    same([outcome(holder)[0], *map(state_of, ids)], [LOST, "Z", "Z", "Z"])


def a_wrong_address_causes_no_silent_wait(t):
    line = f"a --urls={HOST}:{take_ports(1)[0]} --patience=0"
    t.kvctl.fails(4, "refused", f"lock {line} --wait=0", "--", "true")
    waiter = t.start(line, "true")
    expect(b"waiting for the cluster" in waiter.stderr.readline(), "kvctl gives no reason")
    waiter.terminate()
    same(outcome(waiter)[0], -signal.SIGTERM)


CASES = [the_program_gets_its_input_and_the_number_and_gives_its_exit_code,
         a_job_on_three_hosts_runs_once, a_least_time_outlasts_a_crash_but_no_failed_start,
         waiters_run_in_turn_and_may_leave, a_nested_command_fails_at_once,
         signals_reach_the_program_and_end_what_it_leaves,
         the_lock_is_kept_for_the_children_of_a_program_that_has_ended,
         the_program_has_the_terminal_and_gets_each_interrupt_once,
         no_process_outlives_a_killed_kvctl_or_guard,
         all_processes_end_before_the_lease_of_a_stopped_kvctl,
         a_program_that_finishes_while_kvctl_is_stopped_keeps_its_exit_code,
         in_a_partition_the_program_is_warned_and_then_killed,
         a_step_of_the_date_pauses_the_program_until_a_renewal, a_deleted_key_ends_the_program,
         a_wrong_address_causes_no_silent_wait]


def main(server, program, shim, *only):
    for number in (signal.SIGHUP, signal.SIGINT):  # kvctl must not inherit that they are ignored.
        signal.signal(number, signal.default_int_handler)
    with scratch() as folder, Cluster(server, folder, size=1) as cluster:
        cluster.found()
        kvctl = Kvctl(program, folder)
        kvctl.variables.update(KV_URLS=cluster.nodes[0].http)
        return run_cases(CASES, Trial(kvctl, cluster, os.path.abspath(shim)), only)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
