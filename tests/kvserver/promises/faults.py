"""The faults that strike while the clients work. Each one ends with all nodes running again."""
import contextlib
import shutil
import signal
import time

import promises
from api import COMPARISON, describe, is_transient, on_key, request, unique
from rig.checks import PATIENCE, expect
from rig.network import LINKS
from rig.node import wait_voters

ID_TAKEN, DISK_FAILED = 78, 74
ROTTEN, ROTTEN_AT = b"rotten", 20


def choose_victim(api):
    return api.cluster.leader() if api.random.random() < 0.6 else api.any_node()


def dwell(api):
    time.sleep(api.random.uniform(0.3, 1.2))


def go_on_without(api, victim):
    api.fence(api.cluster.others(victim))
    promises.AVAILABLE.count()
    dwell(api)


@contextlib.contextmanager
def unnoticed_by_clients(api, victim):
    """After the block has ended the victim, the first write on a follower succeeds."""
    cluster = api.cluster
    leader, term = cluster.leadership()
    follower = next(node for node in cluster.others(victim) if node is not leader)
    yield
    reply = api.send(on_key("DELETE", "fence", timeout=PATIENCE), follower)
    if reply is None or reply.status != 204:
        # On a busy machine the follower may have won an election and lost the next one.
        api.fence(cluster.others(victim))
        elections = cluster.leadership(cluster.others(victim))[1] - term
        is_excused = is_transient(reply) and elections > 1
        promises.AVAILABLE.check(is_excused, f"{follower} answers {describe(reply)}")
    go_on_without(api, victim)


def check_no_write_succeeds(api):
    node = api.any_node()
    reply = api.send(on_key("DELETE", "fence", timeout=0.7), node)
    promises.MAJORITY.check(reply and reply.status >= 500, f"{node} answers {describe(reply)}")
    reply = api.send(on_key("GET", "fence", consistency="stale"), node)
    promises.STALE.check(reply and reply.status == 404, f"{node} answers {describe(reply)}")


def kill(api):
    victim = choose_victim(api)
    with unnoticed_by_clients(api, victim):
        victim.stop(kill=True)
    victim.start()
    time.sleep(api.random.uniform(0, 0.2))
    victim.stop(kill=True)
    victim.start()


def restart(api):
    victim = choose_victim(api)
    with unnoticed_by_clients(api, victim):
        code = victim.stop()
        promises.RESUMES.check(code == 0, f"{victim} exits with {code} on SIGTERM")
    victim.start()


def power_cut(api):
    """All nodes lose power. Before that, some are killed and start on what was not yet synced."""
    nodes = api.cluster.nodes
    killed = api.random.sample(nodes, api.random.randint(0, 3))
    for node in killed:
        node.stop(kill=True)
    for node in killed:
        node.start()
    time.sleep(api.random.uniform(0, 1.5))
    for node in nodes:
        node.process.send_signal(signal.SIGSTOP)
    for node in nodes:
        node.cut_power()
    for node in nodes:
        node.start()


def freeze(api):
    victim = choose_victim(api)
    victim.process.send_signal(signal.SIGSTOP)
    go_on_without(api, victim)
    victim.process.send_signal(signal.SIGCONT)


def hand_over(api):
    for _ in range(3):
        api.cluster.hand_over(api.any_node())
        time.sleep(api.random.uniform(0, 0.3))


def cut_off(api):
    """A node cannot send, or cannot receive, or neither."""
    victim, network = choose_victim(api), api.cluster.network
    sides = api.random.choice(([0], [1], [0, 1]))
    links = [link for link in LINKS if any(link[s] == victim.number for s in sides)]
    with network.holding(links):
        go_on_without(api, victim)
        if api.random.random() < 0.5:
            network.break_connections()


def split(api):
    with api.cluster.network.holding(LINKS):
        check_no_write_succeeds(api)
        dwell(api)


def delay(api):
    network = api.cluster.network
    with network.delaying({link: api.random.uniform(0, 0.3) for link in LINKS}):
        dwell(api)
        network.break_connections()
        dwell(api)


def bad_disk(api):
    victim = choose_victim(api)
    with victim.disk(api.random.choice(("slow", "stall"))):
        go_on_without(api, victim)


def full_disk(api):
    victim = choose_victim(api)
    with victim.disk("full"):
        go_on_without(api, victim)


def failed_disk(api):
    victim = choose_victim(api)
    victim.must_run = False
    with victim.disk("fail"):
        api.cluster.wait(lambda: api.fence() and victim.process.poll(), f"{victim} exits")
    expect(victim.process.returncode == DISK_FAILED, f"{victim}: {victim.last_words()}")
    victim.cut_power()
    go_on_without(api, victim)
    victim.start()


def stalled_majority(api):
    first, second = api.random.sample(api.cluster.nodes, 2)
    with first.disk("stall"), second.disk("stall"):
        reply = api.send(on_key("DELETE", "fence", timeout=0.7))
        promises.DURABLE.check(reply and reply.status >= 500, f"one sync gives {describe(reply)}")


def has_rotten_table(node):
    tables = node.data.glob("kv/*.sst")
    return any(table.read_bytes().startswith(ROTTEN, ROTTEN_AT) for table in tables)


def has_snapshot_up_to(node, index):
    """A start must read such a file. It may discard a later one that was never installed."""
    return any(int(path.name.split("-")[2]) <= index for path in node.data.glob("snapshots/*.snap"))


def rot(api):
    """Bytes of a node's store change on its disk, until it notices that and heals."""
    cluster, victim = api.cluster, choose_victim(api)
    is_on_disk = (victim.data / "kv").exists()
    # A store in memory reads its files only when it starts.
    healings = victim.metric("raft_healings_total") if is_on_disk else 0

    def has_healed():
        return victim.metric("raft_healings_total") > healings

    def damage():
        """Returns whether it was noticed. There may be no file yet, or none that stays in use."""
        must_notice = False
        if not is_on_disk:
            api.must(on_key("PUT", "rot", "x" * (128 << 10)))  # Enough for a snapshot.
            api.clear("rot")
            applied = victim.status()["applied"]
            victim.stop(kill=True)
            must_notice = has_snapshot_up_to(victim, applied)
        for path in victim.data.glob("kv/*.sst" if is_on_disk else "snapshots/*.snap"):
            with contextlib.suppress(FileNotFoundError), path.open("r+b") as file:
                file.seek(ROTTEN_AT)
                file.write(ROTTEN)
        if not is_on_disk:
            victim.start()
        go_on_without(api, victim)
        cluster.wait_ready()
        index = api.fence()
        result = api.must(COMPARISON, [victim]).json()
        promises.COMPARED.check(set(result["differing"]) <= {victim.number}, f"it finds {result}")
        is_passed = result["index"] > index and victim.number not in result["absent"]
        if is_on_disk and is_passed and not has_healed():
            cluster.wait(lambda: has_healed() or not has_rotten_table(victim), "old tables go")
            promises.VERIFIED.check(not has_healed(), f"{victim} is corrupt, and passes {result}")
        if must_notice:
            promises.VERIFIED.check(has_healed(), f"{victim} has started on a corrupt snapshot")
        return has_healed()

    cluster.wait(damage, f"{victim} heals")
    promises.VERIFIED.count()
    kept = list(victim.data.glob("kv.damaged/*.sst" if is_on_disk else "snapshots/*.damaged"))
    promises.HEALS.check(kept, f"{victim} has not kept its damaged files")


def full_cache(api):
    """Keys without a time to live take all the room, and the clients' writes are rejected."""
    prefix = f"ballast/{unique()}/"
    for number in range(1000):
        reply = api.send(on_key("PUT", f"{prefix}{number}", "x" * (128 << 10), timeout=PATIENCE))
        if reply and reply.status == 507:
            break
    promises.BOUNDED.check(reply and reply.status == 507, "the cache never fills")
    dwell(api)
    api.clear("ballast/")


def lost_disk(api):
    cluster, victim = api.cluster, choose_victim(api)
    victim.stop(kill=True)
    shutil.rmtree(victim.data)
    code = victim.exit_code_of_start(*cluster.join_flags(victim))
    promises.WIPED.check(code == ID_TAKEN, f"{victim} exits with {code}: {victim.last_words()}")
    removal = request("DELETE", f"/v1/cluster/members/{victim.number}")

    def is_removed():
        reply = api.insist(removal, cluster.others(victim))
        expect(reply.status in (204, 404, 409), f"a removal gets {describe(reply)}")
        return reply.status != 409

    cluster.wait(is_removed, f"{victim} is removed")
    go_on_without(api, victim)
    shutil.rmtree(victim.data)
    victim.start(*cluster.join_flags(victim))
    wait_voters(cluster.nodes, PATIENCE)


# The faults that the release before withstands too.
MILD = [kill, restart, freeze, hand_over, cut_off, split, delay]
OF_DISKS = [power_cut, bad_disk, full_disk, failed_disk, stalled_majority]  # These need the shims.
ALL = [*MILD, *OF_DISKS, rot, full_cache, lost_disk]
