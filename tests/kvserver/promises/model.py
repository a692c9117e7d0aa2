"""What the keys of one writer must be: a dictionary, and the list of its states over time."""
import collections
import contextlib
import re
import threading

STATES_KEPT = 2000


class Item(collections.namedtuple("Item", "value create_index change_index version")):
    @classmethod
    def of(cls, fields):
        return cls(*(fields[name] for name in cls._fields))

    def __repr__(self):
        return f"{self.value[:12]!r}@{self.create_index}..{self.change_index}v{self.version}"


Result = collections.namedtuple("Result", "outcome change_index value", defaults=(0, None))
Refusal = collections.namedtuple("Refusal", "operation current_index")
# The state is in force at `index`, and the next one begins after it.
Moment = collections.namedtuple("Moment", "number index state")


def execute(state, operations, index):
    """The state after a batch at this log index, and its results or its refusal."""
    after, results = dict(state), []
    for position, operation in enumerate(operations):
        kind, key = operation["op"], operation["key"]
        old = state.get(key)
        last_change = old.change_index if old else 0
        is_no_number = kind == "incr" and old and not re.fullmatch(r"-?\d+", old.value)
        if operation.get("cas", last_change) != last_change or is_no_number:
            return state, Refusal(position, last_change)
        if kind == "put":
            after[key] = written(old, operation["value"], index)
            results.append(Result("replaced" if old else "created", index))
        elif kind == "incr":
            after[key] = written(old, str(int(old.value if old else 0) + operation["by"]), index)
            results.append(Result("found", index, after[key].value))
        elif not old:
            results.append(Result("not_found"))
        elif kind == "delete":
            del after[key]
            results.append(Result("deleted", index))
        else:
            results.append(Result("found", last_change, old.value))
    return after, results


def written(old, value, index):
    return Item(value, old.create_index if old else index, index, old.version + 1 if old else 1)


def changes(before, after):
    """What a watcher is told: the new item of each key that differs, or None."""
    return {key: after.get(key) for key in {*before, *after} if before.get(key) != after.get(key)}


class Timeline:
    """The latest states of the keys under `prefix`. One thread writes, and any may read.

    A reader may see a write before its writer has the response. So each question waits until the
    write that is under way has a known outcome, and every answer is exact.
    """

    def __init__(self, prefix):
        self.prefix = prefix
        self.now = Moment(0, 0, {})
        self.moments = collections.deque([self.now], STATES_KEPT)
        self.settled = threading.Condition()
        self.begun = self.ended = 0

    @contextlib.contextmanager
    def writing(self):
        with self.settled:
            self.begun += 1
        yield
        with self.settled:
            self.ended += 1
            self.settled.notify_all()

    def record(self, index, state):
        if state != self.now.state:
            with self.settled:
                self.now = Moment(self.now.number + 1, index, state)
                self.moments.append(self.now)

    def kept(self):
        with self.settled:
            under_way = self.begun
            self.settled.wait_for(lambda: self.ended >= under_way)
            return list(self.moments)

    def since(self, moment):
        """This moment and all later ones; none if it is no longer kept."""
        moments = self.kept()
        skipped = moment.number - moments[0].number
        return moments[skipped:] if skipped >= 0 else []

    def since_index(self, index):
        """The moments that a node may show once it has applied this index; none if forgotten."""
        moments = self.kept()
        reached = sum(moment.index <= index for moment in moments)
        return moments[reached - 1:] if reached else []
