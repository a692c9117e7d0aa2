"""The rows of docs/server/guarantees.md, in their order, each named by words that only it contains.

Only a promise that is marked `OfTime` can be excused. Every other failed check ends the run.
"""
from rig.checks import Wrong

ALL = []


class Broken(Wrong):
    """The cluster has broken a promise."""


class Inconclusive(Exception):
    """An election or a stall of the machine has kept a trial from setting up its situation."""


class Missed(Inconclusive):
    """A promise about time was missed, and a measured stall or an election can explain that."""


class Promise:
    def __init__(self, words, unreachable=None, is_row=True):
        """`unreachable` says why no client of kvserver can check this promise."""
        self.words, self.unreachable, self.checks = words, unreachable, 0
        if is_row:
            ALL.append(self)

    def count(self):
        """Notes a wait that would have failed the run if the promise were broken."""
        self.checks += 1

    def check(self, holds, evidence):
        self.count()
        if not holds:
            raise Broken(f'"{self.words}" is broken: {evidence}')

    def check_equal(self, found, expected, what):
        holds = found == expected
        self.check(holds, holds or f"{what}\n  found    {found}\n  expected {expected}")


class OfTime(Promise):
    """A promise that holds only while the machine keeps up."""

    def check_timing(self, holds, evidence, excuse):
        """`excuse` is asked after a miss. It names the stall or the election, if there was one."""
        if not holds and (reason := excuse()):
            raise Missed(f"{evidence}, but {reason}")
        self.check(holds, evidence)


def never_checked(required):
    missed = (each for each in ALL if not (each.checks or each.unreachable))
    return [each.words for each in missed if each in required]


# Writes
DURABLE = Promise("An acknowledged write is on the disks of a majority")
NOT_APPLIED = Promise("`applied: no` never takes effect")
ONCE = Promise("is executed once")
KEY_REUSED = Promise("of a different request is refused")
ATOMIC = Promise("is atomic, and so is a batch")
AVAILABLE = Promise("Writes continue while a majority is up")
DEADLINE = Promise("no effect if it reaches the leader after the request's `timeout`")
NOT_LATE = Promise("times out while it is still queued")
MAJORITY = Promise("Without a majority, no write is acknowledged")
IN_ORDER = Promise("Pipelined requests take effect in the order")

# Reads
LINEARIZABLE = Promise("sees every write that was acknowledged before the read began")
FRESH_IN_PIPELINE = Promise("A pipelined read sees every write")
STALE = Promise("sees the writes that the answering node has applied")
ONE_STATE = Promise("sees one consistent state")

# Expiry and eviction
GONE = Promise("All nodes drop an expired or evicted key")
PUNCTUAL = OfTime("A key never expires early")
OUTAGE = Promise("keeps running in an outage")
HANDOVER = OfTime("does not delay the expiry of keys")
TOGETHER = Promise("All keys with the same deadline disappear at the same entry")
PROTECTED = Promise("are never evicted")
USED = Promise("A flood of evictable keys does not evict")
SAME_VICTIMS = Promise("All nodes evict keys in the same order")
BOUNDED = Promise("can exceed `--max-data`, but the excess is bounded")
ONLY_GROWTH = Promise("rejects only the writes that add data")
SHORT_DISK = Promise("On a nearly full disk, keys expire")

# Watches
EVERY_CHANGE = Promise("A watch reports every change")
NO_SILENT_GAP = Promise("misses events, it is always told so")
READABLE = Promise("the change is visible to reads on that node")
LONG_POLL = Promise("A long poll answers")

# Members
ONE_LEADER = Promise("only one leader at a time can commit")
WIPED = Promise("A node that has lost its data cannot resume")
RESUMES = Promise("resumes when it is restarted")
NEW_INDEXES = Promise("never reuses a log index")

# Slow members
SLOW_LINK = OfTime("A slow link deposes no leader", is_row=False)
SLOW_DISK = OfTime("does not set the group's speed", is_row=False)

# Damaged data
COMPARED = Promise("A comparison finds a node whose keys")
VERIFIED = Promise("a comparison verifies every table")
HEALS = Promise("A node whose store is damaged refuses requests")

# Upgrades
VERSION = Promise("only once every member supports them")
TOO_OLD = Promise("a release that is too old")

# The library
SAME_STATE = Promise("All replicas apply the same commands")
Promise("A lease read is linearizable", unreachable="kvserver makes no lease reads")
COMPLETES = Promise("Every operation reports its result or error exactly once")
CONTINUES = Promise("replays only the entries after the last synced one")
