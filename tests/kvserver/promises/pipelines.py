"""A client that sends many requests on one connection before it reads the first response."""
import collections
import contextlib
import http.client
import itertools
import socket

import promises
from api import describe, new_key, on_key, unique
from rig.checks import BROKEN_CONNECTION, PATIENCE
from rig.ports import HOST
from upgrade import version_of

Response = collections.namedtuple("Response", "status headers body")


def on_the_wire(request):
    body = request.body or ""
    fields = {"Host": HOST, "Content-Length": len(body), **request.headers}
    head = "".join(f"{name}: {value}\r\n" for name, value in fields.items())
    return f"{request.method} {request.target} HTTP/1.1\r\n{head}\r\n{body}".encode()


def read_response(stream):
    """None if the connection has ended."""
    with contextlib.suppress(*BROKEN_CONNECTION):
        if (line := stream.readline()).endswith(b"\n"):
            headers = http.client.parse_headers(stream)
            if "Content-Length" in headers and "X-Request-Id" in headers:
                body = stream.read(length := int(headers["Content-Length"]))
                if len(body) == length:
                    return Response(int(line.split()[1]), headers, body)
    return None


class Register:
    """What a key may hold after some requests of one pipeline, whose writes count upwards."""

    def __init__(self):
        self.possible, self.index, self.history = [None], 0, []

    def follow(self, request, response):
        self.history.append(f"{request.method} {request.body or ''}: {describe(response)}")
        if request.method == "PUT":
            self.wrote(request.body.encode(), response)
        elif response and response.status in (200, 404):
            self.read(response.body if response.status == 200 else None)

    def wrote(self, value, response):
        if response and response.status < 300:
            index = int(response.headers["ETag"].strip('"'))
            promises.IN_ORDER.check(index > self.index, f"index {index} follows {self}")
            self.possible, self.index = [value], index
        elif not response or response.headers["X-KV-Applied"] != "no":
            self.possible.append(value)

    def read(self, value):
        promises.IN_ORDER.check(value in self.possible, f"{value} is read after {self}")
        del self.possible[:self.possible.index(value)]

    def __str__(self):
        return "\n  ".join([f"index {self.index} and one of {self.possible}:", *self.history])


class Pipeliner:
    pause = 0.4

    def __init__(self, api):
        self.api, self.random = api, api.random
        self.has_order = False

    def step(self):
        # Older releases may apply a write that has failed after a later one.
        with contextlib.suppress(*BROKEN_CONNECTION, KeyError, ValueError):
            self.has_order = self.has_order or version_of(self.api.any_node()) >= 3
        if self.has_order:
            self.random.choice((self.mix, self.mix, self.read_late))()

    def mix(self):
        """Writes and reads of one key, which each see the writes before them and no others."""
        key, register = f"pipeline/{unique()}", Register()
        share_of_reads = self.random.choice((0, 0.1, 0.5))
        requests = [
            on_key("GET", key, timeout=0.1) if self.random.random() < share_of_reads
            else on_key("PUT", key, str(number), timeout=self.random.choice((0.1, 1)),
                        once=new_key() if self.random.random() < 0.1 else None)
            for number in range(self.random.randint(2, 80))
        ]
        responses = []
        with contextlib.suppress(ConnectionError), self.connect() as link:
            link.sendall(b"".join(map(on_the_wire, requests)))
            with link.makefile("rb") as stream:
                while len(responses) < len(requests) and (response := read_response(stream)):
                    responses.append(response)
        for request, response in itertools.zip_longest(requests, responses):
            register.follow(request, response)
        last = on_key("GET", key)
        register.follow(last, self.api.insist(last))
        self.api.must(on_key("DELETE", key))

    def read_late(self):
        """A read is completed while others are under way, after a write through any node."""
        read = on_the_wire(on_key("GET", "pipeline/count", timeout=1))
        early, split = self.random.randint(1, 8), self.random.randrange(len(read))
        with contextlib.suppress(ConnectionError), self.connect() as link:
            link.sendall(early * read + read[:split])
            write = on_key("POST", "pipeline/count", op="incr", once=new_key(), timeout=1)
            count = int(self.api.must(write).body)
            link.sendall(read[split:])
            with link.makefile("rb") as stream:
                last = [read_response(stream) for _ in range(early + 1)][-1]
            if last and last.status < 500:
                is_fresh = last.status == 200 and int(last.body) >= count
                promises.FRESH_IN_PIPELINE.check(is_fresh, f"{describe(last)} after count {count}")

    def connect(self):
        return socket.create_connection((HOST, self.api.any_node().port), 2 * PATIENCE)
