"""driver_kvctl.py KVCTL: the conformance suite's driver for kvctl, which it runs for each call."""
from __future__ import annotations

import base64
import json
import os
import re
import subprocess
import sys
from typing import Any

from driving import decoded, encoded

ABSENT, CONDITION_FAILED, UNKNOWN_OUTCOME = 1, 3, 5  # Exit codes.


class Failed(Exception):
    """The arguments are the exit code and the message."""


class Kvctl:
    def __init__(self, patience: Any, urls: Any, ca: Any, cert: Any, key: Any, token: Any,
                 timeout: Any) -> None:
        given = {"patience": patience, "urls": urls, "ca": ca, "cert": cert, "key": key,
                 "timeout": timeout}
        self.options = options_for(given)
        self.environment = {**os.environb, **({b"KV_TOKEN": token} if token else {})}

    def __call__(self, *words: Any, stdin: bytes = b"", **options: Any) -> list[dict[str, Any]]:
        line = [sys.argv[1], "--json", *self.options, *options_for(options), "--",
                *map(as_bytes, words)]
        done = subprocess.run(line, input=stdin, env=self.environment, capture_output=True)
        if done.returncode:
            raise Failed(done.returncode, done.stderr)
        return [json.loads(each) for each in done.stdout.splitlines()]


def as_bytes(word: Any) -> bytes:
    return word if isinstance(word, bytes) else str(word).encode()


def options_for(given: dict[str, Any]) -> list[bytes]:
    return [b"--" + name.encode() + (b"" if value is True else b"=" + as_bytes(value))
            for name, value in given.items() if value is not None]


def field(document: dict[str, Any], name: str) -> bytes | None:
    if name + "_base64" in document:
        return base64.b64decode(document[name + "_base64"])
    return document[name].encode() if name in document else None


def answer(kvctl: Kvctl, call: str, key: bytes, *words: Any) -> list[object]:
    if call in ("get", "entry"):
        (entry,) = kvctl("get", key)
        return [field(entry, "value"), entry["index"]][:1 if call == "get" else 2]
    if call == "set":
        kvctl("put", key, stdin=words[0], ttl=words[1])
        return []
    if call == "pin":
        kvctl("put", key, stdin=words[0], ttl=words[1], pin="true" if words[2] else "false")
        return []
    if call == "cas":
        return [kvctl("put", key, stdin=words[0], cas=words[1])[0]["index"]]
    if call in ("delete", "remove", "clear"):
        (result,) = kvctl("delete", key, prefix=call == "clear" or None)
        return [] if call == "delete" else [result["deleted"]]
    if call == "incr":
        return [kvctl("incr", key, words[0], ttl=words[1])[0]["value"]]
    if call == "touch":
        return [kvctl("touch", key, *words)[0]["touched"]]
    if call == "list":
        return [word for each in kvctl("list", key)
                for word in (field(each, "key"), field(each, "value"), each["index"])]
    return [word for each in kvctl("watch", key, **{"from": words[0], "count": words[1]})
            for word in (each["event"], each["index"], field(each, "key"), field(each, "value"))]


def answer_to_failure(call: str, exit_code: int, message: bytes) -> list[object]:
    if (call, exit_code) in (("get", ABSENT), ("entry", ABSENT), ("cas", CONDITION_FAILED)):
        return ["ok", None]
    if (call, exit_code) == ("touch", ABSENT):
        return ["ok", 0]
    found = re.search(r": (\d{3})(?: ([a-z_]+))?: ", message.decode(errors="replace"))
    status, code = found.groups() if found else (0, None)
    return ["error", status, code, "unknown" if exit_code == UNKNOWN_OUTCOME else "no", message]


def main() -> None:
    for line in sys.stdin:
        call, *words = map(decoded, line.split())
        try:
            if call == "open":
                kvctl, result = Kvctl(*words), ["ok"]
            else:
                result = ["ok", *answer(kvctl, call, *words)]
        except Failed as failure:
            result = answer_to_failure(call, *failure.args)
        print(*map(encoded, result), flush=True)


if __name__ == "__main__":
    main()
