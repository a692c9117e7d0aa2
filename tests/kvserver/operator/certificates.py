"""Catches certificates that a node or a strict client rejects, a CA that is overwritten, and
changed files that take no effect."""
import base64
import os
import re
import shutil
import ssl
import struct
import subprocess
import textwrap
import time
from pathlib import Path

from cases import ADMIN, expect_in, output_of, run, wait_logged, write
from rig.checks import PATIENCE, expect, wait_for
from rig.cluster import Cluster
from rig.node import Node, bearer, wait_ready, wait_voters
from rig.ports import HOST, take_ports


def make(node: Node, *words: str, code: int = 0) -> str:
    return output_of(node, "certificates", *words, code=code)


def files_in(folder: Path) -> dict[str, bytes]:
    return {file.name: file.read_bytes() for file in folder.iterdir()}


def token_in(folder: Path) -> str:
    return (folder / "tokens").read_text().split()[1]


def tls_flags(folder: Path | str, number: int) -> list[str]:
    return [f"--tls-cert={folder}/node-{number}.pem", f"--tls-key={folder}/node-{number}.key",
            f"--tls-ca={folder}/ca.pem", f"--token-file={folder}/tokens"]


def test_one_command_equips_a_cluster(node: Node) -> None:
    make(node, "--dir=secret", "10.0.0.1", "kv2.example,*.kv.example,fd00::2")
    secret = node.folder / "secret"
    for name in ("ca.key", "node-1.key", "tokens"):
        expect((secret / name).stat().st_mode & 0o077 == 0, f"others can read {name}")
    for number, *name in ((1, "-verify_ip", "10.0.0.1"), (2, "-verify_ip", "fd00::2"),
                          (2, "-verify_hostname", "a.kv.example"),
                          (2, "-verify_hostname", "localhost")):
        subprocess.run(["openssl", "verify", "-x509_strict", "-CAfile", "ca.pem", *name,
                        f"node-{number}.pem"], cwd=secret, check=True)
    make(node, "--dir=secret", "3=10.0.0.3")
    with Cluster(node.binary, node.folder, [f"--join-token-file={secret}/tokens"]) as cluster:
        for each in cluster.nodes:
            each.flags += tls_flags(secret, each.number)
            each.token = token_in(secret)
        cluster.found()


def test_no_file_is_replaced_unless_it_is_renewed(node: Node) -> None:
    make(node, "a", "b")
    before = files_in(node.folder)
    expect_in(make(node, "3=c", "1=a", code=2), "node 1 has its files", "--renew")
    for words in ([], ["5=a:6001"], ["5=a,,b"], ["0=a"], ["5=a", "5=b"], ["5=10.0.0.256"],
                  ["5=0.0.0.0"], ["5=a,6=b"], ["5=a..b"], ["5="], ["--days=0", "5=a"],
                  ["--dir=~/a", "a"]):
        make(node, *words, code=2)
    for host in ("b", "10.0.0.2"):
        expect_in(make(node, "--renew", host, code=2), f"node-1.pem is not for {host}", "ID=")
    expect(files_in(node.folder) == before, "a refused command has changed files")
    make(node, "--renew", "2=b")
    changed = {name for name, text in files_in(node.folder).items() if before.get(name) != text}
    expect(changed == {"node-2.pem", "node-2.key"}, f"a renewal changes {changed}")
    expect_in(make(node, "--renew", "--dir=elsewhere", "a", code=1), "needs the cluster's ca.pem")
    expect(not (node.folder / "elsewhere").exists(), "a refused command has made a directory")
    for ids in (("1=", "2="), ("", "")):
        make(node, "--renew", f"{ids[0]}*.kv.example,a", f"{ids[1]}fd00::2")
    shutil.copy(node.folder / "node-1.key", node.folder / "ca.key")
    expect_in(make(node, "5=e", code=1), "does not belong")
    (node.folder / "ca.key").unlink()
    expect_in(make(node, "5=e", code=1), "ca.key", "No such file")
    expect((node.folder / "ca.pem").read_bytes() == before["ca.pem"], "the CA was replaced")


def openssl(node: Node, line: str) -> str:
    return subprocess.run(["openssl", *line.split()], cwd=node.folder, check=True, text=True,
                          capture_output=True).stdout


def terms_of(node: Node, number: int) -> tuple[set[str], int]:
    """The names beyond the two that every certificate has, and the days that it lasts from now."""
    start, end, _, names = openssl(
        node, f"x509 -in node-{number}.pem -noout -dates -ext subjectAltName").splitlines()
    first, last = (ssl.cert_time_to_seconds(each.partition("=")[2]) for each in (start, end))
    hosts = {name.partition(":")[2] for name in names.split(", ")}
    return hosts - {"127.0.0.1", "localhost"}, round((last - first) / 86400) - 1


def test_a_renewal_keeps_names_and_lifetime(node: Node) -> None:
    make(node, "--days=1000", "10.0.0.1,kv1.example,*.kv.example")
    make(node, "--days=90", "7=fd00::7,b")
    first, seventh = terms_of(node, 1), terms_of(node, 7)
    expect(first == ({"10.0.0.1", "kv1.example", "*.kv.example"}, 1000), first)
    for words, renewed in ((["10.0.0.1"], [1]), ([], [1, 7]), (["7"], [7])):
        before = files_in(node.folder)
        expect("no longer" not in make(node, "--renew", *words), f"{words} drops a name")
        changed = {name for name, text in files_in(node.folder).items() if before[name] != text}
        expect(changed == {f"node-{n}.{kind}" for n in renewed for kind in ("pem", "key")}, changed)
        expect((terms_of(node, 1), terms_of(node, 7)) == (first, seventh), f"{words} changes terms")
    make(node, "--renew", "--days=365", "10.0.0.1,more")
    expect(terms_of(node, 1) == (first[0] | {"more"}, 365), terms_of(node, 1))
    expect_in(make(node, "--renew", "1=10.0.0.9,more"),
              "; no longer for 10.0.0.1 kv1.example *.kv.example\n")
    expect(terms_of(node, 1) == ({"10.0.0.9", "more"}, 365), terms_of(node, 1))

    write(node, "node-7.pem", "damaged")
    before = files_in(node.folder)
    for words in ([], ["7"], ["8"]):
        expect_in(make(node, "--renew", *words, code=2), "is missing or no certificate", "=HOSTS")
    expect_in(make(node, "--renew", "--dir=elsewhere", code=2), "no node-ID.pem to renew")
    expect(files_in(node.folder) == before, "a refused command has changed files")
    make(node, "--renew", "7=b")


def test_a_renewal_keeps_who_may_read_the_files(node: Node) -> None:
    make(node, "a", "b")
    files = [node.folder / name for name in ("node-1.key", "node-1.pem", "node-2.key")]
    for file, mode in zip(files, (0o640, 0o400)):
        file.chmod(mode)
        if os.geteuid() == 0:
            os.chown(file, 999, 998)
    # As from `setfacl -m u:ID:r`: the owner, that user, the group, the mask and all others.
    acl, none = "system.posix_acl_access", 0xFFFFFFFF
    entries = (1, 6, none), (2, 4, os.getuid()), (4, 0, none), (16, 4, none), (32, 0, none)
    try:
        os.setxattr(files[2], acl, b"\2\0\0\0" + b"".join(struct.pack("<HHI", *e) for e in entries))
    except OSError as error:
        print(f"this file system has no access control lists: {error}")

    def access() -> list[tuple[object, ...]]:
        return [(file.stat().st_uid, file.stat().st_gid, file.stat().st_mode,
                 acl in os.listxattr(file) and os.getxattr(file, acl)) for file in files]

    before = access()
    make(node, "--renew", "a", "b")
    expect(access() == before, f"{before} became {access()}")

    if os.geteuid() == 0:  # Only root can give its files to a group that it is not in.
        make(node, "3=c")
        for kind in ("pem", "key"):
            os.chown(node.folder / f"node-3.{kind}", 0, 998)
        subprocess.run(["setpriv", "--bounding-set=-chown", node.binary, "certificates", "--renew",
                        "3=c"], cwd=node.folder, check=True)


def test_a_renewal_refuses_files_that_it_would_spoil(node: Node) -> None:
    make(node, "a", "b")
    right = files_in(node.folder)

    def expect_refused(*parts: str) -> None:
        before = files_in(node.folder)
        for words in ([], ["2"], ["1=a", "2=b"]):
            expect_in(make(node, "--renew", *words, code=2), *parts)
        expect(files_in(node.folder) == before, "a refused command has changed files")

    for name, other in (("node-2.pem", "PRIVATE KEY"), ("node-2.key", "CERTIFICATE")):
        file = node.folder / name
        file.write_bytes(right["node-2.pem"] + right["node-2.key"])
        expect_refused(f"{name} holds a {other}")
        file.write_bytes(right[name])
        file.replace(node.folder / "target")
        file.symlink_to("target")
        expect_refused(f"{name} is a symbolic link")
        (node.folder / "target").replace(file)
    make(node, "--renew")


def test_a_certificate_that_outlasts_its_ca_gets_a_warning(node: Node) -> None:
    openssl(node, "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=short "
                  "-days 10 -keyout ca.key -out ca.pem")
    expect("warning" not in make(node, "--days=9", "a"), "a short certificate gets a warning")
    output = make(node, "--renew", "--days=365")
    expect(re.search(r"node-1.pem is usable for only (9|10) days.*CN ?= ?short", output), output)


def test_the_alert_leaves_time_for_an_automatic_renewal(node: Node) -> None:
    """Such a renewal is usually due when fewer than 30 days are left."""
    rules = (Path(__file__).parents[3] / "kvserver/ops/alerts.yaml").read_text()
    (limit,) = re.findall(r"\(kv_certificate_end_seconds > 0\) - time\(\) < (\d+) \* 86400", rules)
    for days, fires in ((25, False), (13, True)):
        make(node, f"--dir={days}", f"--days={days}", HOST)
        node.flags = tls_flags(node.folder / str(days), 1)[:3]
        wait_ready([node.start("--bootstrap")], PATIENCE)
        left = node.metric("kv_certificate_end_seconds") - time.time()
        expect((left < int(limit) * 86400) is fires, f"the alert is wrong with {days} days left")
        node.stop()


def test_clients_may_trust_the_root_of_an_intermediate_ca(node: Node) -> None:
    new = ("req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "
           "-addext keyUsage=keyCertSign")
    openssl(node, f"{new} -subj /CN=root -keyout root.key -out root.pem")
    openssl(node, f"{new} -subj /CN=team -keyout ca.key -out ca.pem -CA root.pem -CAkey root.key")
    make(node, "--days=1", HOST, HOST)
    two = Node(node.binary, node.folder, 2, take_ports(2)[0])
    node.start("--bootstrap", *tls_flags(node.folder, 1)[:3])
    two.start(f"--join={node.http}", f"--join-timeout={PATIENCE}s", *tls_flags(node.folder, 2)[:3])
    for each in (node, two):
        wait_logged(each, "last index")
        each.flags = [f"--tls-ca={node.folder}/root.pem"]  # The rig trusts only this CA.
        each.ask("GET", "/livez")
    wait_voters([node, two], PATIENCE)


def test_a_file_that_would_stop_the_next_start_is_shown(node: Node) -> None:
    make(node, HOST, HOST)
    node.token = token_in(node.folder)
    write(node, "join", node.token)
    write(node, "conf", "join-token-file = join\n")
    node.flags = [*tls_flags(node.folder, 1), "--config=conf"]
    wait_ready([node.start("--bootstrap")], PATIENCE)

    def wait_shown(is_unusable: bool) -> None:
        wait_for([node], lambda: node.status()["files_unusable"] is is_unusable
                 and node.metric("kv_files_unusable") == is_unusable, "it is shown", PATIENCE)

    wait_shown(False)
    expect(node.status()["certificate"]["expires_at"] == node.metric("kv_certificate_end_seconds"),
           "the status and the metric differ")
    for name, wrong in (("node-1.key", (node.folder / "node-2.key").read_text()),
                        ("join", "null"), ("conf", "colour = blue\n")):
        right = (node.folder / name).read_text()
        write(node, name, wrong)
        wait_shown(True)
        wait_for([node], lambda: name in node.last_words(), f"the log names {name}", PATIENCE)
        write(node, name, right)
        wait_shown(False)


def test_a_ca_that_openssl_has_made_can_sign(node: Node) -> None:
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                    "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=kv cluster", "-keyout",
                    "ca.key", "-out", "ca.pem"], cwd=node.folder, check=True, capture_output=True)
    make(node, "a")
    output_of(node, "--check-config", "--node=1", *tls_flags(node.folder, 1)[:3])


def test_changed_files_take_effect_without_a_signal(node: Node) -> None:
    old, new, secret = (node.folder / name for name in ("old", "new", "secret"))
    make(node, "--dir=old", HOST)
    shutil.copytree(old, new)
    make(node, "--dir=new", "--renew", HOST)
    write(node, "new/tokens", f"admin {ADMIN}\n")
    secret.symlink_to(old)
    node.flags = tls_flags(secret, 1)
    wait_ready([node.start("--bootstrap")], PATIENCE)

    def status_with(token: str) -> int:
        return node.ask("GET", "/v1/status", headers=bearer(token)).status

    def is_served(folder: Path) -> bool:
        served = ssl.get_server_certificate((HOST, node.port))
        return served.split() == (folder / "node-1.pem").read_text().split()

    expect(is_served(old) and status_with(token_in(old)) == 200, "the first files are not in use")
    # Kubernetes updates a Secret in this way.
    (node.folder / "next").symlink_to(new)
    (node.folder / "next").replace(secret)
    wait_logged(node, "reloaded")
    wait_for([node], lambda: is_served(new), "the new certificate is served", PATIENCE)
    expect((status_with(token_in(old)), status_with(ADMIN)) == (401, 200), "old tokens are in use")

    write(node, "new/tokens", f"admin {ADMIN}\nadmin null\n")
    wait_logged(node, "the former files stay in use")
    expect((status_with("null"), status_with(ADMIN)) == (401, 200), "an invalid file is in use")
    (new / "tokens").write_text(f"admin {ADMIN[::-1]}\n")
    wait_logged(node, "reloaded", times=2)
    expect(status_with(ADMIN[::-1]) == 200, "the mended file is not in use")
    expect(node.stop() == 0, node.last_words())


def test_clients_may_get_a_certificate_of_another_ca(one: Node) -> None:
    make(one, "--dir=nodes", "a", "b")
    make(one, "--dir=public", "--days=10", "a")
    two = Node(one.binary, one.folder, 2, take_ports(2)[0])
    own = {node: tls_flags("nodes", node.number)[:3] for node in (one, two)}
    public = "--http-cert=public/node-1.pem", "--http-key=public/node-1.key"
    for flags, error in (((*own[one], public[0]), "both --http-cert and --http-key"),
                         ((*own[one][:2], *public), "(--tls-ca)"),
                         (("--join-ca=public/ca.pem",), "--join-ca needs")):
        expect_in(output_of(one, "--check-config", "--node=1", *flags, code=2), error)
    wait_logged(one.start("--bootstrap", *own[one], *public), "certificate for clients expires in")
    join = *own[two], *public, f"--join={one.http}"
    expect(two.exit_code_of_start(*join, "--join-timeout=1s") == 69, "an unknown CA is trusted")
    # This name of the same host is not in the certificate.
    expect(two.exit_code_of_start(*join[:-1], f"--join=0x7f000001:{one.port}", "--join-timeout=1s",
                                  "--join-ca=public/ca.pem") == 69, "a wrong name is accepted")
    expect(": 421" not in one.logged(), "a request was sent to a host with the wrong name")
    two.start(*join, "--join-ca=public/ca.pem", f"--join-timeout={PATIENCE}s")
    for node in (one, two):
        node.flags = [f"--tls-ca={one.folder}/public/ca.pem"]  # The rig trusts only this CA.
    wait_voters([one, two], PATIENCE)


def test_an_unusable_pem_file_is_explained(node: Node) -> None:
    make(node, "a", "b")
    pem = {name: text.decode() for name, text in files_in(node.folder).items()}

    def check(code: int = 2, **texts: str) -> str:
        files = {"cert": pem["node-1.pem"], "key": pem["node-1.key"], "ca": pem["ca.pem"], **texts}
        for name, text in files.items():
            write(node, name, text)
        flags = (f"--tls-{name}={name}" for name in files)
        return output_of(node, "--check-config", "--node=1", *flags, code=code)

    for name, file in (("cert", "node-1.pem"), ("key", "node-1.key"), ("ca", "ca.pem")):
        expect_in(check(**{name: textwrap.indent(pem[file], "  ")}), f"'{name}'", "indented")
    expect_in(check(cert=pem["ca.pem"] + pem["node-1.pem"]), "is not the first in 'cert'")
    expect_in(check(cert=pem["node-1.key"]), "it has a private key, and no certificate")
    expect_in(check(key=pem["node-1.pem"]), "it has a certificate, and no private key")
    expect_in(check(key=pem["node-2.key"]), "does not belong to the certificate 'cert'")
    expect_in(check(0, ca=pem["ca.pem"] + textwrap.indent(pem["ca.pem"], "  ")), "ca is ignored")


def ways_to_save(pem: str) -> list[tuple[bytes, str]]:
    """Returns each form of the file with the cause of its refusal, or "" if it is as good."""
    lines = pem.splitlines()
    texts = (("\ufeff" + pem.replace("\n", "\r\n"), ""),
             (pem.rstrip(), ""),
             (pem.replace("\n", " \n"), ""),
             (f"Bag Attributes\n    friendlyName: a\n\n{pem}\n\n", ""),
             ("", "it is empty"),
             (textwrap.indent(pem, "    "), "indented"),
             (pem.replace("\n", "\r"), "CR alone"),
             (" ".join(lines), "lost line ends"),
             ("\\n".join(lines), "lost line ends"),
             (pem.rstrip() + pem, "lost line ends"),
             (f'"{pem}"', "quotes"),
             (pem.replace("-----", "\u2014\u2013"), "hyphens"),
             ("\n".join(lines[:-1]), "cut short"),
             ("\n\n".join(lines), "empty lines"),
             ("\n".join(lines[:1] + lines[2:]), "damaged"))
    return [*((text.encode(), cause) for text, cause in texts),
            (pem.encode("utf-16"), "UTF-16"),
            (base64.b64encode(pem.encode()), "base64 -d"),
            (base64.b64decode("".join(lines[1:-1])), "convert DER")]


def kvctl_says(node: Node, code: int, *flags: str) -> str:
    done = subprocess.run([Path(node.binary).with_name("kvctl"), f"--urls=https://{node.http}",
                           "--patience=0", *flags, "put", "key", "value"], cwd=node.folder,
                          text=True, capture_output=True, stdin=subprocess.DEVNULL,
                          start_new_session=True, timeout=PATIENCE)
    expect(done.returncode == code, f"kvctl {flags} exits with {done.returncode}: {done.stderr}")
    return done.stderr


def test_each_program_reads_a_saved_file_or_names_the_cause(node: Node) -> None:
    make(node, HOST)
    clean = {"cert": "node-1.pem", "key": "node-1.key", "ca": "ca.pem"}
    node.flags += [f"--tls-{name}={node.folder / file}" for name, file in clean.items()]
    wait_ready([node.start("--bootstrap")], PATIENCE)
    locked = openssl(node, "pkey -in node-1.key -aes256 -passout pass:secret").encode()
    for name, file in clean.items():
        files = (clean | {name: "saved"}).items()
        for saved, cause in (*ways_to_save((node.folder / file).read_text()), (locked, "password")):
            (node.folder / "saved").write_bytes(saved)
            code = 2 if cause else 0
            for output in (output_of(node, "--check-config", "--node=1",
                                     *(f"--tls-{flag}={path}" for flag, path in files), code=code),
                           kvctl_says(node, code, *(f"--{flag}={path}" for flag, path in files))):
                expect_in(output, *(("'saved'", cause) if cause else ()))
                expect("warning" not in output, output)
    pipes = " ".join(f"--{name}=<(cat {file})" for name, file in clean.items())
    subprocess.run(["bash", "-c", f'"$0" --urls=https://{node.http} {pipes} put key value',
                    Path(node.binary).with_name("kvctl")],
                   cwd=node.folder, check=True, timeout=PATIENCE)
    write(node, "saved", openssl(node, "pkcs8 -topk8 -in node-1.key -passout pass:"))
    output_of(node, "--check-config", "--node=1", "--tls-cert=node-1.pem", "--tls-key=saved")
    authority = (node.folder / "ca.pem").read_text()
    write(node, "saved", authority + textwrap.indent(authority, "  "))
    expect_in(kvctl_says(node, 0, "--ca=saved"), "saved is ignored")


def test_the_ca_for_joining_may_be_a_pipe(node: Node) -> None:
    make(node, "a")
    subprocess.run([node.binary, "--check-config", "--node=1", "--join-ca=/dev/stdin",
                    *tls_flags(".", 1)], input=(node.folder / "ca.pem").read_bytes(),
                   cwd=node.folder, check=True, capture_output=True, timeout=PATIENCE)


def test_a_badly_saved_ca_is_explained_when_it_signs(node: Node) -> None:
    make(node, "a")
    for file in (node.folder / "ca.pem", node.folder / "ca.key"):
        clean = file.read_text()
        for saved, cause in ((textwrap.indent(clean, "  ").encode(), "indented"),
                             (base64.b64decode("".join(clean.splitlines()[1:-1])), "convert DER")):
            file.write_bytes(saved)
            expect_in(make(node, "2=b", code=1), file.name, cause)
        file.write_text(clean)


def test_a_later_certificate_of_a_ca_file_is_read_or_explained(node: Node) -> None:
    make(node, "a")
    make(node, "--dir=other", "a")
    first, later = ((node.folder / name).read_text() for name in ("other/ca.pem", "ca.pem"))

    def check(folder: str, code: int) -> str:
        return output_of(node, "--check-config", "--node=1", "--tls-ca=both",
                         f"--tls-cert={folder}/node-1.pem", f"--tls-key={folder}/node-1.key",
                         code=code)

    for saved, cause in ((later.encode("utf-8-sig"), ""),
                         (b"\n# The next CA\n" + later.replace("\n", "\r\n").encode(), ""),
                         ((textwrap.indent(later, "# ") + later).encode(), ""),
                         (b"\n" + later.encode("utf-8-sig"), "byte order mark"),
                         (later.encode("utf-16"), "UTF-16"),
                         (later.encode("utf-16-be"), "UTF-16"),
                         (later.replace("\n", "\r").encode(), "CR alone"),
                         (b"next: " + later.encode(), "other text"),
                         (ssl.PEM_cert_to_DER_cert(later), "DER")):
        (node.folder / "both").write_bytes(first.encode() + saved)
        for output in (check("other", 0), check(".", 2 if cause else 0)):
            expect(cause in output and ("both is ignored" in output) == bool(cause), output)


def test_only_a_certificate_from_the_future_lets_systemd_try_again(node: Node) -> None:
    make(node, HOST)
    write(node, "ca.conf", "[ca]\ndefault_ca=own\n[own]\ndatabase=issued\nnew_certs_dir=.\n"
          "rand_serial=yes\ndefault_md=default\npolicy=any\n[any]\ncommonName=supplied\n")
    flags = tls_flags(node.folder, 1)
    for year, cause, code in ((2090, "is not yet valid", 1), (2020, "has expired", 2)):
        write(node, "issued", "")
        for line in ("req -new -key node-1.key -subj /CN=node -out request",
                     "ca -batch -notext -config ca.conf -cert ca.pem -keyfile ca.key -in request "
                     f"-out node-1.pem -startdate {year}0101000000Z -enddate {year}0201000000Z"):
            subprocess.run(["openssl", *line.split()], cwd=node.folder, check=True,
                           capture_output=True)
        expect_in(output_of(node, *node.all_flags(), "--bootstrap", *flags, code=code), cause)
        expect_in(output_of(node, "replace", *node.all_flags(), *flags, code=code), cause)
        expect_in(output_of(node, "--check-config", "--node=1", *flags, code=2), cause)
        expect(not node.data.exists(), "a failed start has made a data directory")


run(globals())
