"""/openapi.json describes what a node does, where generated clients depend on it."""
import contextlib
import json

from cases import ADMIN, run, write
from rig.checks import PATIENCE, expect
from rig.node import Node, bearer, wait_ready


def start(node: Node) -> dict:
    """Returns the document's paths."""
    write(node, "tokens", f"admin {ADMIN}\n")
    node.token = ADMIN
    wait_ready([node.start("--bootstrap", "--token-file=tokens")], PATIENCE)
    return node.ask("GET", "/openapi.json").json()["paths"]


def test_each_get_answers_with_a_described_media_type(node: Node) -> None:
    paths = start(node)
    node.ask("PUT", "/v1/kv/name", "ann")
    targets = [path for path in paths if "get" in paths[path]] + ["/v1/watch?format=ndjson"]
    wrong = []
    for target in targets:
        responses = paths[target.partition("?")[0]]["get"]["responses"]
        for token in (ADMIN, None):
            with contextlib.closing(node.connect()) as link:
                link.request("GET", target.replace("{key}", "name"), headers=bearer(token))
                reply = link.getresponse()
            media = reply.headers.get_content_type()
            if media not in responses.get(str(reply.status), responses["default"])["content"]:
                wrong.append((target, reply.status, media))
    expect(not wrong, f"not described: {wrong}")


def test_bearer_is_the_last_scheme(node: Node) -> None:
    choices = start(node)["/v1/status"]["get"]["security"]
    expect([name for choice in choices for name in choice] == ["basic", "bearer"], choices)


def test_the_condition_on_the_members_is_described(node: Node) -> None:
    paths = start(node)
    expect("ETag" in paths["/v1/cluster"]["get"]["responses"]["200"]["headers"], "no ETag")
    names = [each["name"] for each in paths["/v1/cluster/members"]["put"]["parameters"]]
    expect("If-Match" in names, names)
    voters = json.dumps([{"id": 1, "raft": node.raft, "http": node.http}])
    for tag, status in (('"999"', 412), (node.ask("GET", "/v1/cluster").headers["ETag"], 204)):
        reply = node.ask("PUT", "/v1/cluster/members", voters, {"If-Match": tag})
        expect(reply.status == status, reply)


run(globals())
