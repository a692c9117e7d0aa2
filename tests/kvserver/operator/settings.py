"""Catches what an operator wrote being ignored or misread in silence."""
from cases import ADMIN, expect_in, output_of, run, wait_logged, write
from rig.checks import PATIENCE, expect
from rig.node import Node, wait_ready
from rig.ports import take_ports


def check(node: Node, text: str, *flags: str, code: int = 0, **variables: str) -> str:
    write(node, "conf", text)
    words = "--check-config", "--node=1", "--config=conf", *flags
    return output_of(node, *words, code=code, **variables)


def expect_calm(output: str) -> None:
    expect("warning" not in output, output)


def test_an_overridden_setting_gets_a_warning(node: Node) -> None:
    expect_in(check(node, "data = /fast\n", "--data=/slow"),
              "data = '/fast' in conf is ignored, since the command line gives '/slow'")
    expect_in(check(node, "data = /fast\n", KVSERVER_DATA="/data"),
              "'/fast' in conf is ignored, since the environment gives '/data'")
    expect_in(check(node, "", "--data=/slow", KVSERVER_DATA="/fast"),
              "'/fast' in the environment is ignored")
    expect_in(check(node, "insecure = no\n", "--insecure"), "insecure = 'no' in conf is ignored")
    expect_in(check(node, "config = other\n"), "'other' in conf is ignored")
    expect_in(check(node, "data = /fast\n", "--dev"), "'/fast' is ignored, since --dev")
    expect_calm(check(node, "node = 1\ninsecure = yes\ndata =\n", "--insecure", "--data=/slow"))


def test_a_comment_within_a_word_gets_a_warning(node: Node) -> None:
    expect_in(check(node, "\ndata = /srv/kv#1\n"), "conf:2: the # in /srv/kv#1", "is /srv/kv;")
    for line in ("data = /srv/kv #1", "data = '/srv/kv#1'", "data = '/srv/kv'#1", "data = #1"):
        expect_calm(check(node, line))


def test_a_list_may_have_lines_and_a_last_comma(node: Node) -> None:
    one, two = "1=127.0.0.1:7000", "2=127.0.0.1:7001"
    for text in (f"{one}, {two},", f"{one},\n{two}", f"\n  {one}  # own\n  # next\n  {two}",
                 f"{one},\n\t{two},"):
        expect_calm(check(node, f"members = {text}\n  priority = 7\n"))
        printed = output_of(node, "--config=conf", "--print-config")
        expect_in(printed, one, two, "priority = 7")
        check(node, printed)
    expect_calm(check(node, "", KVSERVER_MEMBERS=f"{one}\n{two}\n"))
    expect_in(check(node, f"members = {one},,{two}\n", code=2), "'' is not ID=HOST:PORT")
    expect_in(check(node, f"members = {one}\n{two}\n", code=2), "conf:2: there is no setting '2'")
    for name, value in (("members", one), ("join", "a:1"), ("allow-host", "a"), ("data", "a")):
        check(node, f"{name} = {value}\n  max_dta=1\n", code=2)


def test_a_placeholder_is_no_token(node: Node) -> None:
    for word in ("null", "None", "undefined", "<nil>", "(null)", "<Your-Admin-Token-1>"):
        write(node, "tokens", f"admin {word}\n")
        expect_in(check(node, "token-file = tokens", code=2), "line 1", "placeholder")
    write(node, "tokens", f"admin {ADMIN}\nread guessable\n")
    output = check(node, "token-file = tokens")
    expect_in(output, "line 2 of tokens has fewer than 16 bytes")
    expect("line 1" not in output and "guessable" not in output, output)
    write(node, "tokens", "admin YOUR_ADMIN_TOKEN_HERE\n")
    expect_in(check(node, "token-file = tokens"), "line 1 of tokens looks like that of an example")


def test_a_name_that_leads_to_loopback_gets_a_warning(node: Node) -> None:
    def log_with(host: str) -> str:
        return check(node, "", "--insecure", f"--http={host}:0", f"--raft={host}:0")

    # Only the resolver takes this name for 127.0.0.1, and it needs no hosts file for that.
    expect_in(log_with("0x7f000001"), *(
        f"--{flag}=0x7f000001:0 listens on the loopback address 127.0.0.1:0"
        for flag in ("raft", "http")))
    expect("loopback" not in log_with("localhost"), "localhost gets a warning")


def test_nodes_that_were_tried_alone_do_not_run_as_two_clusters(one: Node) -> None:
    two = Node(one.binary, one.folder, 2, take_ports(2)[0])
    wait_ready([node.start("--bootstrap") for node in (one, two)], PATIENCE)
    for node in (one, two):
        node.stop()
    members = f"--members=1={one.raft},2={two.raft}"
    join = f"--join={one.http}", f"--join-timeout={PATIENCE}s"
    wait_logged(one.start(members), "--members is ignored")
    wait_ready([one], PATIENCE)
    expect(two.exit_code_of_start(members) == 78, two.last_words())
    expect_in(two.logged(), "--members leads to cluster", "this node without --members")
    expect(two.exit_code_of_start(members, *join) == 78, two.last_words())
    expect_in(two.logged(), "an empty directory", "without --join and --members")
    # The operator follows each advice.
    wait_ready([two.start()], PATIENCE)
    two.stop()
    two.data.rename(two.folder / "trial")
    two.log.unlink()
    wait_ready([two.start(members, *join)], PATIENCE)
    clusters = {node.ask("GET", "/v1/cluster").json()["cluster"] for node in (one, two)}
    expect(len(clusters) == 1 and "--members is ignored" not in two.logged(), two.logged())


run(globals())
