# client.py NAME NODE...: works until the file "enough" is there. Each number that it counts must
# be one higher than the one before; a page is made once, whichever client needs it first.
import os, sys
from cache import Cache

name, nodes = sys.argv[1], sys.argv[2:]
cache, count = Cache(*nodes, patience=60), 0
# A value may be gone as soon as it is set.
assert cache.fill_once(f"brief/{name}", lambda: "made", ttl="0.000001") == b"made"
while not os.path.exists("enough"):
    count += 1
    number = cache.incr(f"count/{name}")
    assert number == count, f"{number} instead of {count}"
    cache.set(f"text/{name}", f"{count} &ä/", ttl=60)
    assert cache.get(f"text/{name}").decode() == f"{count} &ä/"
    page = cache.fill_once(f"page/python/{count}", lambda: str(cache.incr("made/python")))
    assert int(page) > 0
cache.delete(f"text/{name}")
assert cache.get(f"text/{name}") is None
