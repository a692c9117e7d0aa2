"""A client that writes keys with a short time to live, and reads them until they are gone."""
import time

import promises
from api import batch, duration, is_reply_gone, new_key, request
from rig.checks import PATIENCE


class Lessee:
    pause = 0.05

    def __init__(self, api):
        self.api, self.random = api, api.random
        self.keys = [f"lease/{number}" for number in range(3)]

    def step(self):
        # A write that asks for absent keys finds those of the step before gone.
        earliest, reply = self.write({"op": "put", "value": "held", "cas": 0})
        promises.GONE.check(reply.status == 200, f"a write finds expired keys: {reply.body}")
        if self.random.random() < 0.3:
            renewed, reply = self.write({"op": "touch"})
            if is_reply_gone(reply) or self.are_there(
                [each["outcome"] == "found" for each in reply.json()["results"]]
            ):
                earliest = renewed
            else:
                self.check_not_before(earliest)
        while self.read():
            late = time.monotonic() - earliest
            promises.PUNCTUAL.check(late < 2 * PATIENCE, f"keys outlive their ttl by {late:.0f} s")
            time.sleep(0.1)
        self.check_not_before(earliest)
        promises.GONE.check(not self.read(), "expired keys are back")

    def write(self, operation):
        """The time before which the keys must not expire, and the response."""
        ttl = self.random.choice((0.2, 0.5, 1))
        earliest = time.monotonic() + ttl
        operations = [{**operation, "key": key, "ttl": duration(ttl)} for key in self.keys]
        return earliest, self.api.insist(batch(operations, once=new_key(), timeout=1))

    def read(self):
        page = self.api.must(request("GET", "/v1/kv", key=self.keys, timeout=1)).json()
        return self.are_there([item is not None for item in page["items"]])

    def are_there(self, found):
        promises.TOGETHER.check(all(found) or not any(found), f"of {self.keys} there are {found}")
        return all(found)

    def check_not_before(self, earliest):
        early = earliest - time.monotonic()
        promises.PUNCTUAL.check(early <= 0, f"keys are gone {early:.3f} s early")
