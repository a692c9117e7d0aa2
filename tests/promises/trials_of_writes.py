"""Trials of deadlines and of repeated writes."""
import promises
from api import describe, new_key, on_key, unique
from promises import Inconclusive
from trial import attempt

REMEMBERED_BYTES = 256 << 20
LARGE_VALUE = 4 << 20


def late_forward(api):
    """A follower's write is held up on its way to the leader until a later write is answered."""
    cluster, key = api.cluster, f"late/{unique()}"
    leader = cluster.leader()
    follower = api.random.choice(cluster.others(leader))
    once = api.random.choice((None, new_key()))
    with cluster.network.holding([(follower.number, leader.number)]):
        reply = api.send(on_key("PUT", key, "old", once=once, timeout=0.2), follower)
        if reply is None or reply.status != 504:
            raise Inconclusive(f"the held write got {describe(reply)}")
        api.must(on_key("PUT", key, "new", once=new_key()), cluster.others(follower))
    api.fence([follower])  # This follows the held write on its connection.
    found = api.must(on_key("GET", key)).body
    promises.DEADLINE.check_equal(found, b"new", "a write that had timed out came after the next")
    api.clear("late/")


def large_replies(api):
    """Other clients get more bytes of responses than the cluster remembers."""
    payment = on_key("POST", "large/paid", op="incr", once=new_key())
    first = api.must(payment).body
    leader = api.cluster.leader()
    attempt(api, on_key("PUT", "large/value", "x" * LARGE_VALUE, timeout=60), leader)
    for _ in range(REMEMBERED_BYTES // LARGE_VALUE + 1):
        touch = on_key("POST", "large/value", op="touch", ttl=0, once=new_key(), timeout=60)
        api.send(touch, leader)
    api.must(on_key("DELETE", "large/value", timeout=60))
    promises.ONCE.check_equal(api.must(payment).body, first, "the sum of a repeated increment")
    api.clear("large/")


ALL = [late_forward]
# Once in a run and at its end, since it leaves large sessions in every snapshot for an hour.
LAST = [large_replies]
