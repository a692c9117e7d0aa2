"""Catches a key or token that reaches a log or the network in clear text, and a leaked key that
the manual's steps do not shut out."""
import base64
import re
import select
import signal
import socket

from cases import ADMIN, expect_in, output_of, run, wait_logged, write
from rig.checks import PATIENCE, expect, wait_for
from rig.cluster import Cluster
from rig.node import wait_ready
from rig.ports import HOST
from rig.tls import trusting

WARNING = "this node uses plain HTTP"


def test_a_node_without_tls_does_not_join_https_with_a_token(node):
    write(node, "token", ADMIN)
    with socket.create_server((HOST, 0)) as member:
        address = f"{HOST}:{member.getsockname()[1]}"
        node.flags += [f"--join=https://{address}", "--join-token-file=token", "--join-timeout=1s"]
        members = f"--members=1={node.raft},2={address}"
        for words in (["--check-config"], [], [members], ["replace"]):
            expect_in(output_of(node, *words, *node.all_flags(), code=2), "clear text")
        expect(not select.select([member], [], [], 0)[0], "the node has connected")


def test_a_member_starts_with_https_in_join_and_keeps_its_token(one):
    write(one, "token", ADMIN)
    with Cluster(one.binary, one.folder, size=2) as cluster:
        first, second = cluster.nodes
        wait_ready([first.start("--bootstrap")])
        wait_ready([second.start(f"--join=https://{first.http}")])
        # A node can be ready before it stores the end of its join, which drops this address.
        wait_for([second],
                 lambda: first.raft.encode() not in (second.data / "identity").read_bytes(),
                 "node 2 has finished joining", PATIENCE)
        warned = second.logged()
        second.stop()
        with socket.create_server((HOST, 0)) as member:
            member.settimeout(PATIENCE)
            second.flags += [f"--join=https://{HOST}:{member.getsockname()[1]}",
                             "--join-token-file=token"]
            output_of(second, "--check-config", *second.all_flags())
            wait_ready([second.start()])
            with member.accept()[0] as link:
                expect(ADMIN.encode() not in link.recv(65536), "the token is sent in clear text")
        expect_in(warned, WARNING)


def test_a_secret_in_place_of_its_path_is_not_printed(node):
    output_of(node, "certificates", HOST)
    key = (node.folder / "node-1.key").read_text()
    files = {f"KVSERVER_{port}_{kind}": f"node-1.{ending}" for port in ("TLS", "HTTP")
             for kind, ending in (("CERT", "pem"), ("KEY", "key"))} | {"KVSERVER_TLS_CA": "ca.pem"}

    def is_silent(*words, code=2, **variables):
        output = output_of(node, *words, code=code, **files | variables)
        expect(ADMIN not in output and key.splitlines()[1][:30] not in output, output)
        return output

    def expect_only(flag, output):
        hiding = "".join(line for line in output.splitlines() if "not shown" in line)
        expect(re.findall(r"--[a-z][a-z-]+", hiding.replace("--help", "")) == [f"--{flag}"], output)

    check = ["--check-config", *node.all_flags()]
    for flag, secret in [("tls-key", key), ("http-key", key), ("tls-cert", key),
                         ("http-cert", key), ("tls-ca", key), ("join-ca", key),
                         ("token-file", f"admin {ADMIN}"), ("token-file", f"~{ADMIN}"),
                         ("join-token-file", ADMIN), ("join-token-file", f"/{ADMIN}/b=")]:
        variable = {"KVSERVER_" + flag.upper().replace("-", "_"): secret}
        expect_only(flag, is_silent(*node.all_flags(), "--bootstrap", **variable))
        expect_only(flag, is_silent(*check, f"--{flag}", secret))
        is_silent(*check, f"--{flag}=absent", **variable)
        is_silent("--print-config", code=0, **variable)
    write(node, "config", f"token-file = {ADMIN}#1\n")
    expect_in(is_silent(*check, "--config=config"), "so token-file is (not shown")
    expect_only("token-file", is_silent(*check, "--token-file=admin", ADMIN))
    expect_only("token-file", is_silent("bench", node.http, f"--token-file={ADMIN}"))
    for path in ("mistyped", f"{node.folder}/no/such/file", "./a-long-and-mistyped-name"):
        for flag in ("token-file", "tls-key"):
            expect_in(output_of(node, *check, f"--{flag}={path}", code=2, **files), path)


def misplaced_secrets(node):
    """Returns pairs of a value and the part of it that must never be printed."""
    output_of(node, "certificates", HOST)
    key = (node.folder / "node-1.key").read_text()
    encoded = base64.b64encode(key.encode()).decode()
    return [(key, key.splitlines()[1][:12]), (encoded, encoded[40:52]), (ADMIN, ADMIN[:12]),
            (f"https://admin:sesame@{node.http}/?token=sesame", "sesame")]


def expect_hidden(node, secret, *words, **variables):
    done = node.command(*words, seconds=PATIENCE, **variables)
    output = done.stdout + done.stderr
    expect(done.returncode >= 0 and secret.lower() not in output.lower(), f"{variables} {done}")
    return output


def test_no_setting_prints_a_secret(node):
    """Takes the settings from the server's own table, so that it covers a new one."""
    names = re.findall(r"^([a-z-]+) = ", output_of(node, "--print-config"), re.M)
    expect({"node", "join-ca", "config"} < set(names), names)
    usual = {"KVSERVER_NODE": "1", "KVSERVER_BOOTSTRAP": "true", "KVSERVER_TLS_CA": "ca.pem",
             "KVSERVER_TLS_CERT": "node-1.pem", "KVSERVER_TLS_KEY": "node-1.key",
             "KVSERVER_CONFIG": "config"}
    for value, secret in misplaced_secrets(node):
        for name in names:
            given = usual | {"KVSERVER_" + name.upper().replace("-", "_"): value}
            # The file is overridden, so a warning quotes both values.
            write(node, "config", f"{name} = {' '.join(value.split())}/\n")
            for action in ("--print-config", "--check-config"):
                output = expect_hidden(node, secret, action, **given)
                expect("not shown" not in output or name in output, f"{name} is unnamed: {output}")


def test_no_command_prints_a_secret(node):
    secrets = misplaced_secrets(node)
    for command in ("--check-config", "replace", "bench", "certificates", "inspect", "recover"):
        for flag in ("--password", "--join-token", "--t"):
            for words in ([f"{flag}=sesame"], [flag, "sesame"], [f"{flag} sesame"]):
                expect_in(expect_hidden(node, "sesame", command, *words), flag)
    for value, secret in secrets:
        for words in ([], ["--check-config"], ["inspect"], ["bench"], ["recover", "--keep"],
                      ["bench", node.http, "--tls-ca"], ["certificates", "--days"],
                      ["--node=1", "--data"]):
            expect_hidden(node, secret, *words, value)
    for line in (f"admin {ADMIN}==", f"token = {ADMIN}", f"join = {node.http},\n {ADMIN}@b:1"):
        write(node, "config", line)
        expect_in(expect_hidden(node, ADMIN, "--check-config", "--config=config"), "config:1")
    for url, secret in ((f"http://admin:sesame,1;@{node.http}", "sesame"),
                        (f"{node.http}?token=sesame", "sesame"), (f"kv-1:6000/{ADMIN}", ADMIN)):
        expect_in(expect_hidden(node, secret, "--check-config", f"--join={url}"), "--join")
    write(node, "config", output_of(node, "--print-config", "--node=1", f"--data={ADMIN}"))
    expect_in(output_of(node, "--check-config", "--config=config", code=2), "write it out")


def test_an_ordinary_value_is_printed(node):
    for path in ("certificates/cluster-ca.pem", "/nowhere/kvserver@1/authority",
                 "Backups/kv-2027-01-02T03h00m00Z", "kvData/k8sProd/node1", f"data/node-{ADMIN}",
                 f"{node.folder}/{ADMIN}"):
        for name in ("data", "restore", "tls-ca", "join-ca"):
            expect_in(output_of(node, "--print-config", f"--{name}={path}"), path)
        expect_in(output_of(node, f"--config={path}", code=2), path)
    for host in ("kvserver-7d9f8b6c5d-x2k4j", "ec2-k8s-Prod1-lb01", f"{ADMIN}.example",
                 "[2001:db8:85a3::8A2e:370:7334]"):
        for name, value in (("allow-host", host), ("join", f"https://{host}:6000/"),
                            ("members", f"1={host}:7000,2={host}:7001")):
            expect_in(output_of(node, "--print-config", f"--{name}={value}"), value)


def test_a_new_ca_shuts_out_a_node_that_is_left_behind(one):
    """Takes the steps of "Rotating certificates" in docs/server/security.md."""
    def install(node, **sources):
        for flag, names in sources.items():
            texts = [(one.folder / name.format(node.number)).read_text() for name in names.split()]
            write(node, f"{flag}-{node.number}", "".join(texts))
        trusting.cache_clear()

    def put(node, key):
        return node.ask("PUT", f"/v1/kv/{key}?timeout=2s", "1").status in (200, 201)

    for authority in ("old", "new"):
        output_of(one, "certificates", f"--dir={authority}", HOST, HOST, HOST)
    with Cluster(one.binary, one.folder) as cluster:
        *kept, left = cluster.nodes
        for node in cluster.nodes:
            install(node, ca="old/ca.pem", cert="old/node-{}.pem", key="old/node-{}.key")
            node.flags += [f"--tls-{flag}={one.folder}/{flag}-{node.number}"
                           for flag in ("ca", "cert", "key")]
        cluster.found()
        cluster.hand_over(left)
        for step, files in enumerate([{"ca": "old/ca.pem new/ca.pem"},
                                      {"cert": "new/node-{}.pem", "key": "new/node-{}.key"},
                                      {"ca": "new/ca.pem"}], 1):
            for node in kept:
                install(node, **files)
                node.process.send_signal(signal.SIGHUP)
                wait_logged(node, "SIGHUP: files of TLS and tokens reloaded", step)
        cluster.leadership(kept)
        wait_for(kept, lambda: put(kept[0], "later"), "the others serve", PATIENCE)
        expect(not put(left, "intruder"), "the old key still writes")
        expect(left.ask("GET", "/v1/kv/later?consistency=stale").status != 200, "it still reads")
        expect(kept[0].ask("GET", "/v1/kv/intruder?timeout=1m").status == 404, "its write arrived")


run(globals())
