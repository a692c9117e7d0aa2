"""The earlier releases, and what they have stored."""
import pathlib
import tarfile

# The releases, the oldest first, and the newest cluster version that each can run.
VERSIONS = {"aa8bf2e": 0, "c412ef1": 1, "b8cf9d4": 2, "9ee54bd": 3, "8814f5e": 4, "c03c8b7": 4,
            "8d9fa19": 4, "c28e5aa": 4, "c80228f": 4, "42ea69a": 4, "9a52b7e": 4, "9ecf749": 4,
            "78ad507": 4, "19022d5": 4}
RELEASES = list(VERSIONS)
LAST = RELEASES[-1]
LIBRARY_PORTS = dict(zip(RELEASES, (24656, 24661, 24666, 24671, 24680, 24685, 24695, 24685)))
FIXTURES = pathlib.Path(__file__).resolve().parent / "fixtures"


def since(release):
    """That release and all later ones."""
    return tuple(RELEASES[RELEASES.index(release):])


def library_port(release):
    return LIBRARY_PORTS[release]


def unpack(release, name, folder):
    with tarfile.open(FIXTURES / release / f"{name}.tar.xz") as tar:
        tar.extractall(folder, **({"filter": "tar"} if hasattr(tarfile, "tar_filter") else {}))
