"""A reverse proxy on loopback, which shows a client's requests to a test and spoils answers."""
from __future__ import annotations

import contextlib
import copy
import http.client
import http.server
import json
import ssl
import threading
from typing import Any, Callable

from rig.checks import BROKEN_CONNECTION, PATIENCE
from rig.node import Node
from rig.ports import HOST, take_ports

IMPOSSIBLE_INDEX = b"9007199254740991"  # The condition of the write that opens a client's name.


class Exchange(http.server.BaseHTTPRequestHandler):
    """One request. The connection closes after it, unless `answer` keeps it open."""
    protocol_version = "HTTP/1.1"
    server: Front

    def do_GET(self) -> None:
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.close_connection = True
        self.is_opening = IMPOSSIBLE_INDEX in self.path.encode() + self.body
        seen = self.server.openings if self.is_opening else self.server.requests
        seen.append(copy.copy(self))  # The next request reuses this object.
        with contextlib.suppress(*BROKEN_CONNECTION), contextlib.ExitStack() as self.cleanup:
            if not self.path.startswith(self.server.path + "/"):
                self.refuse(404, "not_found", "no")
            elif self.is_opening and not self.server.serves_openings:
                self.relay()
            else:
                self.server.serve(self)

    do_HEAD = do_PUT = do_POST = do_DELETE = do_GET

    def log_message(self, *words: Any) -> None:
        """The test's output is for its results."""

    def forward(self) -> http.client.HTTPResponse:
        connection = self.server.node.connect(PATIENCE)
        self.cleanup.callback(connection.close)
        connection.request(self.command, self.path.removeprefix(self.server.path), self.body,
                           dict(self.headers))
        return connection.getresponse()

    def begin(self, status: int, headers: dict[str, str]) -> None:
        self.send_response_only(status)
        for name, value in {**headers, "Connection": "close"}.items():
            self.send_header(name, value)
        self.end_headers()

    def relay(self, cut_after: bytes | None = None) -> None:
        """Passes the node's answer on, up to the first `cut_after` in its body."""
        response = self.forward()
        self.begin(response.status, dict(response.headers))
        while part := response.readline():
            before, found, _ = part.partition(cut_after) if cut_after else (part, b"", b"")
            part = before + found
            self.wfile.write(b"%x\r\n%s\r\n" % (len(part), part) if response.chunked else part)
            if found:
                return
        self.wfile.write(b"0\r\n\r\n" if response.chunked else b"")

    def answer(self, status: int, body: bytes, keep_alive: bool = False) -> None:
        """Answers in place of the node."""
        head = f"HTTP/1.1 {status} Made up\r\nX-Raft-Node: 1\r\nContent-Length: {len(body)}\r\n"
        head += 'ETag: "1"\r\nX-Raft-Index: 1\r\n' + ("" if keep_alive else "Connection: close\r\n")
        self.close_connection = not keep_alive
        self.wfile.write(head.encode() + b"\r\n" + body)

    def bad_gateway(self) -> None:
        self.answer(502, b"<html><h1>502 Bad Gateway</h1></html>")

    def refuse(self, status: int, code: str, applied: str) -> None:
        body = json.dumps({"status": status, "code": code, "detail": "made up",
                           "applied": applied}).encode()
        self.begin(status, {"Content-Length": str(len(body)), "X-KV-Applied": applied,
                            "X-Raft-Node": "1"})
        self.wfile.write(body)


class Front(http.server.ThreadingHTTPServer):
    """With `tls` it can demand a client certificate, which kvserver itself never does.

    A request that opens a client's name goes to the node, unless `serves_openings` is set.
    """
    request_queue_size = 512

    def __init__(self, node: Node, serve: Callable[[Exchange], object] = Exchange.relay,
                 path: str = "", tls: ssl.SSLContext | None = None,
                 serves_openings: bool = False) -> None:
        super().__init__((HOST, take_ports(1)[0]), Exchange)
        self.node, self.serve, self.path = node, serve, path
        self.serves_openings = serves_openings
        self.requests: list[Exchange] = []
        self.openings: list[Exchange] = []
        self.url = f"{'https' if tls else 'http'}://{HOST}:{self.server_address[1]}{path}"
        if tls:
            self.socket = tls.wrap_socket(self.socket, True, do_handshake_on_connect=False)
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *error: object) -> None:
        self.shutdown()
        self.server_close()

    def handle_error(self, request: Any, address: Any) -> None:
        """Clients hang up and fail handshakes on purpose."""
