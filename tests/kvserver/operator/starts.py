"""No start founds a second cluster. Each case follows the step that a refusal names."""
import shutil
import subprocess
import time

from cases import ADMIN, expect_in, output_of, run, wait_logged, write
from rig.checks import PATIENCE, expect, wait_for
from rig.node import Node, wait_ready, wait_voters
from rig.ports import take_ports

PATIENT = f"--join-timeout={PATIENCE}s"


def with_others(one: Node, count: int) -> list[Node]:
    others = range(2, count + 1)
    return [one, *(Node(one.binary, one.folder, number, take_ports(2)[0]) for number in others)]


def members(*nodes: Node) -> str:
    return "--members=" + ",".join(f"{node.number}={node.raft}" for node in nodes)


def join(*nodes: Node) -> str:
    return "--join=" + ",".join(node.http for node in nodes)


def ask_until(node: Node, statuses: tuple[int, ...], *request: str) -> None:
    """An election or another change may be under way."""
    wait_for([node], lambda: node.ask(*request).status in statuses, f"{request}", PATIENCE)


def fill(nodes: list[Node]) -> None:
    wait_voters(nodes, PATIENCE)
    ask_until(nodes[0], (200, 201), "PUT", "/v1/kv/kept", "x")


def remove(member: Node, through: Node) -> None:
    ask_until(through, (204, 404), "DELETE", f"/v1/cluster/members/{member.number}")


def wipe(*nodes: Node) -> None:
    for node in nodes:
        node.stop(kill=True)
    for node in nodes:
        shutil.rmtree(node.data)
        node.log.unlink()


def expect_refused(node: Node, code: int, flags: list[str], *words: str) -> None:
    expect(node.exit_code_of_start(*flags) == code, node.ending())
    expect_in(node.last_words(), *words)
    expect("created group" not in node.logged(), node.logged())


def expect_data(*nodes: Node) -> None:
    wait_ready(nodes, PATIENCE)
    for node in nodes:
        ask_until(node, (200, 404), "GET", "/v1/kv/kept")
        expect(node.ask("GET", "/v1/kv/kept?consistency=stale").body == b"x", f"{node} lacks data")


def test_listed_nodes_that_lost_their_disks_leave_the_others_alone(one: Node) -> None:
    nodes = with_others(one, 5)
    listed, others = nodes[:2], nodes[2:]
    flags = [members(*listed), join(*listed), PATIENT]
    fill([node.start(*flags) for node in nodes])
    wipe(*listed)
    for node in reversed(listed):
        expect_refused(node, 78, flags, "remove that member", "add HOST:PORT to --join")
    for node in listed:
        remove(node, through=others[0])
        wait_ready([node.start(members(*listed), join(*listed, others[0]), PATIENT)], PATIENCE)
    expect_data(*nodes)


def test_a_bootstrapped_node_that_lost_its_disk_is_told_to_drop_the_flag(one: Node) -> None:
    _, two, three = nodes = with_others(one, 3)
    fill([one.start("--bootstrap"), *(node.start(join(one), PATIENT) for node in (two, three))])
    wipe(one)
    expect(one.exit_code_of_start("--bootstrap") == 78, one.ending())
    expect_in(one.last_words(), "remove that member", "replace --bootstrap by --join")
    remove(one, through=two)
    one.start(join(two), PATIENT)
    expect_data(*nodes)


def test_a_node_that_an_old_cluster_has_called_passes_its_id_to_no_founder(one: Node) -> None:
    _, two = nodes = with_others(one, 2)
    flags = members(*nodes)
    fill([node.start(flags) for node in nodes])
    old = one.status()["cluster"]
    wipe(two)
    two.start("--join=wait")
    wait_for([two], lambda: two.status().get("cluster") == old, "node 2 is called", PATIENCE)
    wipe(one)
    wait_logged(one.start(flags), "if that cluster is lost for good, empty the directory of node 2")
    wipe(two)
    wait_ready([one, two.start(flags)], PATIENCE)
    expect(one.status()["cluster"] != old, "the new cluster has the id of the old one")


def test_a_removed_node_waits_for_a_late_join_address(one: Node) -> None:
    _, two, three = nodes = with_others(one, 3)
    flags = members(*nodes)
    fill([node.start(flags) for node in nodes])
    wipe(three)
    remove(three, through=one)
    two.stop()
    wait_logged(three.start(flags, join(two), PATIENT), "cannot join yet")
    two.start(flags)
    expect_data(*nodes)


def test_listed_nodes_find_a_cluster_that_has_none_of_them(one: Node) -> None:
    _, two, three = nodes = with_others(one, 3)
    write(one, "tokens", f"admin {ADMIN}\n")
    write(one, "stale", f"admin {ADMIN[::-1]}\n")
    for node in nodes:
        node.flags, node.token = ["--token-file=tokens", "--store=rocksdb"], ADMIN
    fill([three.start("--bootstrap")])
    flags = [members(one, two), join(three)]
    two.start(members(one, two))  # It agrees to a founder.
    wrong = [*flags, "--join-token-file=stale", "--join-timeout=5s"]
    expect_refused(one, 69, wrong, "401", "--join-token-file")

    two.stop()
    three.stop()
    wait_logged(one.start(*flags, "--join-token-file=tokens", PATIENT), "waiting for node 2")
    three.start()
    expect_data(one, three)


def test_a_backup_on_the_wrong_node_yields_no_empty_cluster(one: Node) -> None:
    _, two = nodes = with_others(one, 2)
    flags = members(*nodes)
    fill([node.start(flags) for node in nodes])
    (one.folder / "backup").write_bytes(one.ask("GET", "/v1/snapshot").body)
    wipe(*nodes)
    two.start(flags, "--restore=backup")
    expect_refused(one, 2, [flags], "node 2 was given a backup", "give the backup to that node")
    one.start(flags, "--restore=backup")
    expect_data(*nodes)

    one.stop()
    wait_logged(one.start(flags, "--restore=backup"), "--restore is ignored")
    lines = [line for line in one.logged().splitlines() if "--restore is ignored" in line]
    expect_in(lines[-1], " warning ")


def test_a_restore_brings_back_expired_keys_only_on_request(one: Node) -> None:
    fill([one.start("--bootstrap")])
    ask_until(one, (201,), "PUT", "/v1/kv/brief?ttl=8s", "x")
    (one.folder / "backup").write_bytes(one.ask("GET", "/v1/snapshot").body)
    time.sleep(8)
    for flags, status in (([], 404), (["--keep-ttls"], 200)):
        wipe(one)
        expect_data(one.start("--bootstrap", "--restore=backup", *flags))
        expect(one.ask("GET", "/v1/kv/brief").status == status, f"{flags}: no {status}")


def test_data_at_another_level_yields_no_empty_cluster(one: Node) -> None:
    fill([one.start("--bootstrap")])
    one.stop()
    one.log.unlink()
    kept = one.data.rename(one.folder / "kept")
    for place in ("node-1", "kv", "var/lib/kvserver/node-1"):
        shutil.copytree(kept, one.data / place, ignore=shutil.ignore_patterns("reserve"))
        for flag in ("--bootstrap", "--check-config"):
            expect_refused(one, 2, [flag], f"--data=node-1/{place},")
        shutil.rmtree(one.data)
    expect_in(output_of(one, "--check-config", "--node=1", "--data=kept/new", code=2), str(kept))

    for name in (".snapshot", "replaced-1"):
        shutil.copytree(kept, one.data / name, ignore=shutil.ignore_patterns("reserve"))
    output_of(one, "--check-config", *one.all_flags())
    one.data.rename(kept / "copies")
    (kept / "copies/.snapshot").rename(kept / "copy")
    kept.rename(one.data)
    expect_data(one.start("--bootstrap"))


def test_a_member_starts_with_flags_that_a_new_node_may_not_have(one: Node) -> None:
    flags = ["--advertise-http=localhost:0", "--join=localhost:0"]
    expect(one.exit_code_of_start("--bootstrap", flags[0]) == 2, "a new node takes the port 0")
    wait_ready([one.start("--bootstrap")], PATIENCE)
    one.stop()
    wait_ready([one.start(*flags)], PATIENCE)
    wait_logged(one, "no other host can dial localhost:0")


def test_a_copy_gets_back_its_modes(one: Node) -> None:
    fill([one.start("--bootstrap", "--store=rocksdb")])
    one.stop()
    subprocess.run("mv node-1 old && cp -r old node-1 && chmod -R go+rX node-1",
                   shell=True, cwd=one.folder, check=True)
    expect_data(one.start())
    for path in one.data.iterdir():
        expect(path.stat().st_mode & 0o077 == 0, f"others can read {path}")


run(globals())
