"""A certificate for the nodes of a test, and the clients' trust in it."""
import functools
import ssl
import subprocess

from .ports import HOST


def tls_flags(folder):
    """One certificate serves all nodes, and is its own CA."""
    certificate, key = f"{folder}/node.pem", f"{folder}/node.key"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                    "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=node", "-addext",
                    f"subjectAltName=IP:{HOST}", "-keyout", key, "-out", certificate],
                   check=True, capture_output=True)
    return [f"--tls-cert={certificate}", f"--tls-key={key}", f"--tls-ca={certificate}"]


@functools.cache
def trusting(certificate):
    return ssl.create_default_context(cafile=certificate)
