"""django_user.py write|read: the samples of the backend for Django of release c03c8b7.

After `read` it uses the backend's other calls on the samples.
"""
import asyncio
import datetime
import decimal
import os
import sys

from django.conf import settings
from django.core.cache import caches

from kvserver_client.django import DjangoCache


def backend(options=(), **more):
    return {"BACKEND": "kvserver_client.django.DjangoCache", "LOCATION": os.environ["KV_URLS"],
            "TIMEOUT": None, "OPTIONS": {"patience": 240, "timeout": 30, **dict(options)}, **more}


settings.configure(CACHES={
    "default": backend(),
    "shop": backend({"prefix": "shop/", "MAX_ENTRIES": 9}, KEY_PREFIX="site", VERSION=3),
    "custom": backend(KEY_FUNCTION=lambda key, prefix, version: f"{key}@{version}"),
})
default, shop, custom = (caches[name] for name in settings.CACHES)

# "django/:1:" has 10 bytes, and a key of more than 2,000 bytes is cut.
SAMPLES = {
    "text": "hello", "digits": "42", "bytes": b"\0\xff", "none": None, "true": True, "float": 1.5,
    "counter": 42, "least": -2**63, "beyond": 2**63, 7: "a number as the key",
    "objects": {"day": datetime.date(2020, 2, 29), "prices": [decimal.Decimal("0.10")]},
    "grüße/世界 %+?#&/../\0": "Köln", "\udcff": "a lone surrogate",
    "k" * 1990: "the longest whole key", "k" * 1991: "the shortest cut key",
    "k" + "ü" * 1000: "a key that is cut within a character",
}


def write():
    for key, value in SAMPLES.items():
        default.set(key, value)
    assert default.set_many({"many": [1], "count": 1}, version=2) == []
    assert default.incr("count", 4, version=2) == 5
    assert shop.add("text", "of the shop") and custom.get_or_set("text", "custom") == "custom"


def read():
    for key, value in SAMPLES.items():
        found = default.get(key, "absent")
        assert (type(found), found) == (type(value), value), (key, found)
    assert default.get_many([*SAMPLES, "absent"]) == SAMPLES
    assert default.get_many(["many", "count"], version=2) == {"many": [1], "count": 5}
    assert (shop.get("text"), custom.get("text")) == ("of the shop", "custom")


def change():
    assert isinstance(default, DjangoCache)
    assert (default.prefix, shop.prefix) == ("django/", "shop/")
    assert (default.incr("counter"), default.decr("beyond"), default.incr("float")) == (
        43, 2**63 - 1, 2.5)
    assert default.has_key("none") and not default.add("text", "other")
    assert default.touch("text", 600) and default.client.ttl("django/:1:text") <= 600
    assert default.incr_version("text") == 2 and default.get("text", version=2) == "hello"
    assert default.delete("k" * 1991) and not default.delete("k" * 1991)
    default.delete_many(["bytes"])
    default.set("true", False, timeout=0)
    assert default.get_many(["bytes", "true"]) == {}
    default.clear()
    default.close()
    assert default.get_many(SAMPLES) == {} and shop.has_key("text")


async def change_asynchronously():
    await shop.aset("n", 1)
    assert await shop.aset_many({"m": 2}) == [] and not await shop.aadd("n", 9)
    assert (await shop.aincr("n", 2), await shop.adecr("n"), await shop.aget("n")) == (3, 2, 2)
    assert await shop.aget_or_set("m", 9) == 2 and await shop.atouch("m", 600)
    assert await shop.aincr_version("m") == 4 and await shop.adecr_version("m", version=4) == 3
    assert await shop.adelete("n") and await shop.aget_many(["n", "m"]) == {"m": 2}
    await shop.adelete_many(["m"])
    await shop.aclear()
    await shop.aclose()
    assert not await shop.ahas_key("text")


if sys.argv[1] == "write":
    write()
else:
    read()
    change()
    asyncio.run(change_asynchronously())
