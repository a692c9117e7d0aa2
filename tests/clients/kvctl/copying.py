#!/usr/bin/env python3
"""copying.py KVSERVER KVCTL [CASE...]: moves keys between two clusters with list and import."""
import http.server
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import threading

from kvctl import Kvctl, fake_node, same
from rig.checks import PATIENCE, expect, run_cases, skip
from rig.cluster import Cluster
from rig.node import path_of
from rig.ports import HOST
from rig.process import scratch

MANUAL = pathlib.Path(__file__).resolve().parents[3] / "docs/server"
IMPORT = f"import --timeout={PATIENCE}"
VALUE_MAX, TTL_MAX = 4 << 20, 100 * 365 * 86400


def line(key, value="v", **more):
    return json.dumps({"key": key, "value": value, **more}).encode() + b"\n"


def lines(prefix, count, value="v"):
    return b"".join(line(f"{prefix}{number:04}", value) for number in range(count))


def stored(kvctl, prefix):
    return {each["key"]: each["value"] for each in kvctl.json("list", prefix)}


def block_with(page, text):
    return next(block for block in (MANUAL / page).read_text().split("```")[1::2] if text in block)


def run_manual(kvctl, block, code=0, source=None):
    block = block.replace("10.0.0.1:6001", source or kvctl.source.http)
    block = block.replace("10.0.1.1:6001", kvctl.target.http)
    patient = f'kvctl() {{ "$0" "$@" --timeout={PATIENCE}; }}; '
    done = subprocess.run(["bash", "-c", patient + block, kvctl.program], cwd=kvctl.folder,
                          env=kvctl.variables, stdout=subprocess.PIPE, timeout=PATIENCE)
    same(done.returncode, code)
    return done.stdout


COPY = block_with("kvctl.md", "kvctl list shop/")


def the_manual_names_the_largest_keys(kvctl):
    kvctl(IMPORT, data=b"".join(line(f'a "ttl": "size":{n}', "v" * 100 * n) +
                                line(f"b:{n}", "v" * 100 * n, ttl=3600) +
                                line(f"c:{n}", "v" * 100 * n, ttl=3600, pin=True)
                                for n in range(12)))
    largest = block_with("troubleshooting.md", "kvctl list --keys")
    run_manual(kvctl, "kvctl() { return 4; }" + largest, code=4)
    shown = run_manual(kvctl, largest).decode().splitlines()
    same([(row.split()[0], json.loads(row.split(" ", 2)[2])["key"]) for row in shown],
         [(kind, f"{name}:{n}") for kind, name in (("expiring", "b"),
                                                   ("permanent", 'a "ttl": "size"'),
                                                   ("pinned", "c"))
          for n in range(11, 1, -1)])
    same(sum(each["size"] for each in kvctl.json("list --keys")), kvctl.target.status()["bytes"])


def a_prefix_arrives_equal(kvctl):
    keys = {b"shop/\xff\0": (bytes(range(256)), 7200), b"shop/empty": (b"", 0),
            "shop/K\u00f6ln\n/../\u202e".encode(): (b"\r\n\x7f", TTL_MAX),
            b"shop/controls": (b"\1" * VALUE_MAX, 0),
            b"shop/".ljust(4096, b"\xfe"): (os.urandom(VALUE_MAX), 7200)}
    for key, (value, ttl) in keys.items():
        same(kvctl.source.ask("PUT", f"{path_of(key)}?ttl={ttl}&timeout=1m", value).status, 201)
    kvctl(f"{IMPORT} --urls={kvctl.source.http}", data=lines("shop/n", 1100) + line("other"))
    same(run_manual(kvctl, COPY), b"1105\n")
    for key, (value, ttl) in keys.items():
        reply = kvctl.target.ask("GET", path_of(key))
        expect(reply.body == value, f"{key!r:.50} has another value")
        left = int(reply.headers.get("X-KV-TTL", 0))
        expect(ttl - 600 < left <= ttl + 1, f"{key!r:.50} has the ttl {left} instead of {ttl}")
    same(stored(kvctl, "shop/n"), {f"shop/n{number:04}": "v" for number in range(1100)})
    same(kvctl("delete shop/ --prefix"), b"1105\n")


def pins_are_set_shown_kept_and_copied(kvctl):
    def pinned():
        return [each["key"][5:] for each in kvctl.json("list shop/ --keys") if each.get("pin")]

    for words in ("put shop/a v --pin --ttl=1h", "incr --pin shop/b --ttl=1h", "put shop/c v",
                  "touch shop/c 1h --pin=yes", "put shop/d v --cas=0 --ttl=1m",
                  "put shop/no v --cas=0 --ttl=1m --pin=false", "put shop/e v --ttl=1h",
                  "incr shop/none --ttl=1m --pin=false", "touch shop/e keep --pin",
                  "put shop/a w --ttl=keep", "incr shop/b --ttl=keep"):
        kvctl(words)
    same(pinned(), list("abcde"))
    kept = kvctl.json("get shop/a")[0]
    same((kept["value"], kept["pin"], 3000 < kept["ttl"] <= 3600), ("w", True, True))
    expect("pin" not in kvctl.json("get shop/no")[0], "get shows a pin that the key lacks")
    kvctl.fails(3, "precondition_failed", "put shop/absent v --ttl=keep")
    kvctl.fails(2, "--pin is true or false", "put shop/a v --pin=maybe")
    listed = kvctl("list shop/ --json").splitlines(keepends=True)
    kvctl("delete shop/ --prefix")
    for part in (listed[:1], listed[1:]):  # One key travels in a PUT, and several in a batch.
        kvctl(IMPORT, data=b"".join(part))
    same([pinned(), kvctl("delete shop/ --prefix")], [list("abcde"), b"7\n"])


def a_copy_fails_if_its_list_ends_early(kvctl):
    class FailsAfterOnePage(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(409 if "after=" in self.path else 200)
            self.send_header("X-Raft-Node", "1")
            self.end_headers()
            self.wfile.write(b'{"items":[{"key":"shop/a","value":"v"}],"next":"61"}')

    with http.server.HTTPServer((HOST, 0), FailsAfterOnePage) as source:
        threading.Thread(target=source.serve_forever, daemon=True).start()
        run_manual(kvctl, COPY, code=7, source=f"{HOST}:{source.server_port}")
        source.shutdown()
    same((kvctl.folder / "keys").read_text().count("\n"), 1)
    kvctl(f"{IMPORT} --urls={kvctl.source.http}", data=lines("shop/n", 100))
    run_manual(kvctl, "trap '' XFSZ; ulimit -f 1" + COPY, code=9)  # The file cannot grow.
    same(stored(kvctl, "shop/"), {})


def a_copy_within_a_cluster_does_not_read_its_own_writes(kvctl):
    """The list has three pages, and the new names follow the old ones."""
    kvctl(IMPORT, data=lines("shop/n", 3000, "v" * 100))
    renaming = re.sub(r"--json \S+", r"\g<0> | sed s,shop/,shop/v2/,", COPY)
    same(run_manual(kvctl, renaming, source=kvctl.target.http), b"3000\n")
    same(kvctl("delete shop/ --prefix"), b"6000\n")


def exports_of_other_stores_are_converted(kvctl):
    if not shutil.which("jq"):
        return skip("jq is missing")
    exports = {
        "etcdctl": '{"header":{"revision":3},"kvs":[{"key":"c2hvcC9h","create_revision":2,'
                   '"value":"/wA="},{"key":"c2hvcC9l","create_revision":3},'
                   '{"key":"c2hvcC9s","create_revision":4,"value":"eA==","lease":7587}]}',
        "consul": json.dumps([{"key": "shop/a", "flags": 0, "value": "/wA="},
                              {"key": "shop/e", "flags": 0, "value": ""}], indent="\t")}
    for tool, export in exports.items():
        block = block_with("kvctl.md", tool)
        same(run_manual(kvctl, f"{tool}() {{ echo '{export}'; }}" + block), b"2\n")
        same([kvctl("get shop/a"), kvctl("get shop/e"), kvctl("delete shop/ --prefix")],
             [b"\xff\0", b"", b"2\n"])
        run_manual(kvctl, f"{tool}() {{ return 70; }}" + block, code=70)
        same(stored(kvctl, "shop/"), {})


def an_edited_file_is_read_and_can_be_read_again(kvctl):
    text = (b"\xef\xbb\xbf" + line("edit/a", "1") + b"\n \t\n" + line("edit/b", ttl=None) +
            line("edit/a", "2").strip())
    (kvctl.folder / "edited").write_bytes(text.replace(b"\n", b"\r\n"))
    same([kvctl("import edited"), kvctl("import -", data=text), kvctl.json("import edited")],
         [b"3\n", b"3\n", [{"imported": 3, "expired": 0}]])
    same([stored(kvctl, "edit/"), kvctl("import")], [{"edit/a": "2", "edit/b": "v"}, b"0\n"])
    shown = kvctl.on_terminal("import edited")
    expect(shown.startswith(b"\r\x1b[K2 keys written") and shown.endswith(b"\r\x1b[K3\n"), shown)


def ordinary_json_is_read_unless_it_is_cut_short(kvctl):
    rows = [{"key": "form/a", "value": '}],{"', "ttl": "1h"},
            {"key": "form/b", "value": "", "ttl": "3600"}]
    array = json.dumps(rows, indent=2)
    for text in (array, json.dumps(rows), "".join(json.dumps(row, indent="\t") for row in rows),
                 "[]" + "\n".join(json.dumps([row]) for row in rows)):
        same(kvctl(IMPORT, data=text.encode()), b"2\n")
        same([(each["key"], each["value"], 3000 < each["ttl"] <= 3600)
              for each in kvctl.json("list form/")], [(r["key"], r["value"], True) for r in rows])
        kvctl("delete form/ --prefix")
    for end in (1, 20, array.index("},\n") + 1, array.index("},\n") + 2, -3, -1):
        kvctl.fails(9, "cut short", IMPORT, data=array[:end].encode())
    for old, new in (("},\n", "}\n"), ("}\n]", "},\n]")):
        kvctl.fails(9, "expected JSON", IMPORT, data=array.replace(old, new).encode())
    kvctl.fails(9, "line 7, with 1 key written: ttl must be", IMPORT,
                data=array.replace("3600", "").encode())


def a_long_array_is_not_held_in_memory(kvctl):
    item = line("skipped", "v" * 1000, ttl=0).strip()
    process = kvctl.start(IMPORT)
    process.stdin.write(b"[")
    for _ in range(100):
        process.stdin.write((item + b",") * 1000)
    peak = re.search(r"VmHWM:\s+(\d+)", pathlib.Path(f"/proc/{process.pid}/status").read_text())
    same(process.communicate(item + b"]", PATIENCE)[0], b"0\n")
    expect(int(peak[1]) < 80_000, f"100 MB of input take {peak[1]} KiB")


def an_expired_key_never_becomes_permanent(kvctl):
    data = b"".join(line(f"late/{ttl}", ttl=ttl) for ttl in (0, -1, -0.0, "0s", 1e-9))
    code, output, errors = kvctl.run("import --json", data=data)
    same((code, json.loads(output), b"skipped" in errors), (0, {"imported": 1, "expired": 4}, True))
    same([each for each in kvctl.json("list late/") if each.get("ttl") != 1], [])


def a_bad_line_stops_the_import_after_the_lines_before_it(kvctl):
    kvctl("put bad/kept old")
    for number, (words, bad) in enumerate([
            ("the value is missing", kvctl("list bad/kept --keys --json")),
            ("the value is missing", line("bad/kept", None)), ("the key is missing", line("")),
            ("the value must be a string", line("bad/kept", 5)),
            ("give either", line("bad/kept", value_base64="")),
            *(("value_base64 is not Base64", line("bad/kept", None, value_base64=text))
              for text in ("ab!d", "abcde", "YQ==YQ==", "\u00e4")),
            ("pin must be true or false", line("bad/kept", pin="no")),
            *(("ttl must be", line("bad/kept", ttl=ttl)) for ttl in ("", "soon", "keep", True)),
            ("there is a field that is not one of key, key_base64, value, value_base64, index, "
             "size, ttl, pin;", line("a", tll=5)),
            *(("expected JSON objects", text + b"\n") for text in (
                b'{"key":"bad/kept","value":"cu', b"[[", b"[,", b"]", b",", b"{", b"\0", b"5",
                line("a", {"b": 1}), line("a").decode().encode("utf-16")))]):
        kvctl.fails(9, f"stopped at line 3, with 1 key written: {words}", "import",
                    data=line("bad/before", str(number)) + b"\n" + bad + line("bad/after"))
        same(stored(kvctl, "bad/"), {"bad/before": str(number), "bad/kept": "old"})
    for words, file in (("No such file", "absent"), ("a directory", "."), ("JSON", "/dev/zero")):
        kvctl.fails(9, words, "import", file)
    kvctl.fails(9, "too long", "import", data=b'{"key":"' + b"k" * 7 * VALUE_MAX)


def a_failed_write_names_its_line(kvctl):
    kvctl.fails(7, "line 132, with 130 keys written", IMPORT,
                data=lines("long/", 130) + b"\n" + line("k" * 4097) + line("long/after"))
    same(len(stored(kvctl, "long/")), 130)
    with fake_node(b"") as flags:
        kvctl.fails(5, "line 1, with 0 keys written", f"import {flags}", data=lines("lost/", 2))
    code, _, errors = kvctl.run(IMPORT, data=lines("full/", 150, "v" * 100_000))
    count = len(kvctl.json("list full/ --keys"))
    expect(code != 0 and b"line %d, with %d keys written" % (count + 1, count) in errors
           and b"memory_full" in errors, errors)


# The first case needs an empty target, and the last one fills it.
CASES = [the_manual_names_the_largest_keys, a_prefix_arrives_equal,
         a_copy_fails_if_its_list_ends_early, a_copy_within_a_cluster_does_not_read_its_own_writes,
         exports_of_other_stores_are_converted, pins_are_set_shown_kept_and_copied,
         ordinary_json_is_read_unless_it_is_cut_short, a_long_array_is_not_held_in_memory,
         an_edited_file_is_read_and_can_be_read_again, an_expired_key_never_becomes_permanent,
         a_bad_line_stops_the_import_after_the_lines_before_it, a_failed_write_names_its_line]


def main(server, program, *only):
    flags = ["--max-value=4MiB", "--max-data=10MiB", "--default-ttl=1h"]
    with scratch() as folder, Cluster(server, folder, flags, size=2) as pair:
        kvctl = Kvctl(program, folder)
        kvctl.source, kvctl.target = (node.start("--bootstrap") for node in pair.nodes)
        kvctl.variables["KV_URLS"] = kvctl.target.http
        pair.wait_ready()
        return run_cases(CASES, kvctl, only)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) > 2 else __doc__)
