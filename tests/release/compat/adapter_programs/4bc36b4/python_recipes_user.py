"""python_recipes_user.py write|read: the keys of the locks and rate limits of 4bc36b4."""
import math
import sys

from kvserver_client import Cache, Lock, count_request

cache = Cache(patience=240, timeout=30)
LIMITS = [{"limit": 5, "seconds": 3600}, {"limit": 1, "seconds": 3600},
          {"limit": math.inf, "seconds": 3600.5, "prefix": "shop/"}]
locks = [Lock(cache, "report", 3600), Lock(cache, "leader", 3600, prefix="shop/", value="host-1")]
quotas = [count_request(cache, "login/bob", **limit) for limit in LIMITS]
found = [(quota.is_allowed, quota.remaining) for quota in quotas]
taken = [lock.acquire(timeout=0) for lock in locks]

if sys.argv[1] == "write":
    assert found == [(True, 4), (True, 0), (True, math.inf)], found
    assert taken == [True, True], taken
else:
    assert found == [(True, 3), (False, 0), (True, math.inf)], found
    assert taken == [False, False], taken
