#!/usr/bin/env -S python3 -B
"""library_programs.py PREFIX COMPILER: do the last release's programs work with today's libraft?

Takes the examples and the C++ of the library's manual from git, builds them against the
installation in PREFIX, and runs them. A block that quotes an example is checked by that example.
Only ports are changed, and only the programs that breaks.py lists may fail.
"""
import os
import re
import shutil
import socket
import subprocess
import sys

from breaks import Trial
from releases import LAST, ROOT, blocks, export, has_history
from rig.checks import PATIENCE, expect, skip, wait_for
from rig.ports import HOST, take_ports
from rig.process import Console, Process, scratch
from rig.tls import tls_flags

# What the fragments of groups.md, healing.md and operating.md leave to the reader.
AROUND_FRAGMENTS = """
#include <boost/asio/io_context.hpp>
#include <boost/asio/use_future.hpp>
#include <libraft/raft.hpp>
#include "counter.hpp"
namespace asio = boost::asio;
using namespace std::chrono_literals;
using Store = Counter;
Counter folder_of(raft::GroupId) {{ return {{}}; }}
int main() {{
  {{ asio::io_context context; {start} if (!group) return 1; }}
  {healing}
  options.founding = raft::bootstrap_alone();
  raft::ServerOptions alone{{.id = 1, .data_dir = "alone", .group = options}};
  alone.node.listen = "127.0.0.1:0";
  {{ auto& options = alone; {operating} }}
  Counter counter;
  raft::Server server(alone, counter);
  server.execute("up");
  raft::Group& group = server.group();
  const std::string path = "saved";
  {backup}
}}
"""


def write_manual(top, port):
    """Makes programs of the manual's blocks. Its ports from 7000 on move to `port`."""
    def cpp(page):
        return blocks(f"docs/library/{page}.md", "cpp")

    readme, its_test = blocks("README.md", "cpp")
    counter, alone, *_ = cpp("tutorial")
    start, backup = cpp("groups")
    files = {
        "manual/readme.cpp": readme.replace(":7101", f":{port}"),
        "manual/readme_test.cpp": readme.partition("int main")[0] + its_test,
        "manual/counter.hpp": counter,
        "manual/alone.cpp": alone,
        "manual/groups.cpp": AROUND_FRAGMENTS.format(
            start=re.sub(r":700(\d)", lambda found: f":{port + int(found[1])}", start),
            backup=backup, healing=cpp("healing")[0], operating=cpp("operating")[0]),
        "tests/release/package/readme_coroutines.inc": "".join(cpp("asio")),
    }
    main = "libraft/examples/tutorial/main.cpp"
    files[main] = (top / main).read_text().replace("7000", str(port))
    (top / "manual").mkdir()
    for name, text in files.items():
        (top / name).write_text(text)


def run(folder, *words, text=""):
    ended = subprocess.run(words, cwd=folder, input=text, capture_output=True, text=True,
                           timeout=3 * PATIENCE)
    expect(ended.returncode == 0, f"exit code {ended.returncode}: {ended.stdout}{ended.stderr}")
    return ended.stdout


def prints(*runs, words=()):
    """Each run is an input and a pattern for the output. All runs have the same folder."""
    def check(program, folder):
        for text, pattern in runs:
            printed = run(folder, program, *words, text=text)
            expect(re.fullmatch(pattern, printed, re.S), f"{text!r} gets {printed!r}")
    return check


def simulates(seeds):
    return prints(("", ".*seeds passed.*"), words=[seeds])


def tutorial(program, folder):
    one, two, _ = (Console(folder, f"node-{n}", PATIENCE).start(program, n) for n in "123")
    answers = one.ask("up"), two.ask("get")
    expect(answers == ("1", "1"), f"the nodes answer {answers}")


def groups(program, folder):
    run(folder, program)
    expect((folder / "saved").read_bytes().startswith(b"RAFTSNAP"), "there is no backup")


def ledger(program, folder):
    tls_flags(folder)
    shutil.copy(folder / "node.pem", folder / "ca.pem")
    deposit = 'as till-7 1 deposit {"account":"ann","cents":50}\n'
    done = r'\d+ {"outcome":"done","receipt":%d}\n'
    prints(('open {"account":"ann"}\n' + deposit + "backup saved\n",
            done % 1 + done % 2 + r"saved up to \d+\n"),
           (deposit + "balance ann\nmetrics\n",
            done % 2 + r"50\nledger_is_leader 1\nledger_version 3\n.*"),
           words=["--id=1", "--data=node-1", f"--members={HOST}:{take_ports(1)[0]}", "--feed=feed",
                  "--priority=2", "--tls=."])(program, folder)


def existing_server(program, folder):
    """One node answers pipelined requests, and keeps its count over a restart."""
    port, raft = take_ports(2)
    node = Process(folder, "counters")

    def ask(requests):
        with socket.create_connection((HOST, port), PATIENCE) as connection:
            connection.sendall(requests.encode())
            connection.shutdown(socket.SHUT_WR)
            return connection.makefile().read()

    for wanted in ("2\n5\n5\n", "7\n10\n10\n"):
        node.launch([program, str(port), "1", f"{HOST}:{raft}"])
        wait_for([node], lambda: ask("role\n") == "leader\n", "it leads", PATIENCE)
        replies = ask("add a 2 3600000\nadd a 3 3600000\nget a\n")
        expect(replies == wanted, f"{node} answers {replies!r}, not {wanted!r}")
        expect(node.stop() == 0, f"{node} does not end cleanly")


def checks(address):
    """For each target of user_project, a function that gets its program and an empty folder."""
    counts, passes = prints(("", "1\n"), ("", "2\n")), prints(("", ".*"))
    adds = "add kept 5\nadd brief 1\ndel brief\n"
    totals = (adds, "5\n1\n1\n"), (adds, "10\n1\n1\n")
    return {
        "readme": counts,
        "readme_test": passes,
        "alone": counts,
        "main": tutorial,
        "simulate": simulates("1..3"),
        "partition": prints(("", "minority: unknown_outcome\nmajority: 1\n")),
        "coroutines": prints(("", "ok\n")),
        "groups": groups,
        "counter": counts,
        "change_feed": prints(("ann bob\n", "ann has ticket 1\nbob has ticket 2\n")),
        "drive_the_core": prints(("", "1: ab\n2: ab\n3: ab\n")),
        "map_node": prints(*totals, words=["1", address]),
        "rocksdb_node": prints(*totals, words=["1", address, "new"]),
        "shards": prints(("place users 1\nput users ada 36\ngroups\n", "ok\nok\n1\n"),
                         ("get users ada\ndrop users\nget users ada\n",
                          "= 36\nok\nno such shard\n"), words=["1", address]),
        "simulate_an_upgrade": simulates("1..3"),
        "simulate_map": simulates("1..2"),
        "simulate_rocksdb": simulates("1..2"),
        "with_catch2": passes,
        "with_googletest": passes,
        "ledger": ledger,
        "simulate_ledger": simulates("1..2"),
        "test_ledger": passes,
        "counters": existing_server,
        "test_counters": passes,
    }


def build_and_check(top, target, check):
    run(top, "cmake", "--build", "build", "--parallel=1", "--target", target)
    with scratch(top) as folder:
        check(top / "bin" / target, folder)


def main(top, prefix, compiler):
    if not has_history():
        return skip(f"this checkout has no commit {LAST}")
    port = take_ports(4)[0]
    export(top, "libraft/examples", "tests/release/package/coroutines.cpp",
           "tests/support/catch3")
    write_manual(top, port)
    shutil.copy(ROOT / "tests/release/compat/user_project/CMakeLists.txt", top)
    run(top, "cmake", "-G", "Ninja", "-B", "build", f"-DCMAKE_CXX_COMPILER={compiler}",
        f"-DCMAKE_PREFIX_PATH={os.path.abspath(prefix)}",
        f"-DCMAKE_RUNTIME_OUTPUT_DIRECTORY={top}/bin")
    trial = Trial("library")
    for target, check in checks(f"{HOST}:{port}").items():
        trial.check(target, build_and_check, top, target, check)
    return trial.verdict()


if __name__ == "__main__":
    with scratch() as temporary:
        sys.exit(main(temporary, *sys.argv[1:]) if len(sys.argv) == 3 else __doc__)
