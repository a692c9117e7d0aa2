"""The earlier releases, what they have stored, and the files of the last one."""
import pathlib
import re
import subprocess
import tarfile

# The releases, the oldest first, and the newest cluster version that each can run. 8b19e20 and
# 4bc36b4 are no releases: they have written the fixtures of the new formats of 0.14.0 and 0.15.0.
VERSIONS = {"aa8bf2e": 0, "c412ef1": 1, "b8cf9d4": 2, "9ee54bd": 3, "8814f5e": 4, "c03c8b7": 4,
            "8d9fa19": 4, "c28e5aa": 4, "c80228f": 4, "42ea69a": 4, "9a52b7e": 4, "9ecf749": 4,
            "78ad507": 4, "19022d5": 4, "8b19e20": 5, "5a9398a": 5, "4bc36b4": 6}
LAST = "5a9398a"
LIBRARY_PORTS = {"aa8bf2e": 24656, "c412ef1": 24661, "b8cf9d4": 24666, "9ee54bd": 24671,
                 "8814f5e": 24680, "c03c8b7": 24685, "8d9fa19": 24695, "c28e5aa": 24685,
                 "8b19e20": 24680, "4bc36b4": 24685}
ROOT = pathlib.Path(__file__).resolve().parents[3]
FIXTURES = ROOT / "tests/release/compat/fixtures"


def library_port(release):
    return LIBRARY_PORTS[release]


def unpack(release, name, folder):
    with tarfile.open(FIXTURES / release / f"{name}.tar.xz") as tar:
        tar.extractall(folder, **({"filter": "tar"} if hasattr(tarfile, "tar_filter") else {}))


def has_history():
    return subprocess.run(["git", "cat-file", "-e", LAST + "^{commit}"], cwd=ROOT).returncode == 0


def export(folder, *paths):
    """Writes these files and folders of the last release into the folder."""
    archive = subprocess.check_output(["git", "archive", LAST, *paths], cwd=ROOT)
    subprocess.run(["tar", "-x"], input=archive, cwd=folder, check=True)


def blocks(page, language):
    """The code in that language on a page of the last release's manual."""
    text = subprocess.check_output(["git", "show", f"{LAST}:{page}"], cwd=ROOT, text=True)
    return re.findall(rf"^```{language}\n(.*?)^```$", text, re.M | re.S)
