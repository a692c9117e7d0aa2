"""How a test fails, skips, waits, and runs its cases."""
import contextlib
import http.client
import time
import traceback

PATIENCE = 240  # Seconds. Only a cluster that hangs may take so long, on any machine.
SKIPPED = 77  # The exit code of a test that cannot run.
BROKEN_CONNECTION = (OSError, http.client.HTTPException)


class Wrong(Exception):
    """The server did not do what was promised."""


def expect(holds, what):
    if not holds:
        raise Wrong(what)


def skip(reason):
    """Says why a test cannot run, and returns its exit code."""
    print(f"skipped: {reason}", flush=True)
    return SKIPPED


def wait_for(nodes, condition, what, seconds):
    """Waits until the condition holds. Fails with a node's last error if that node exits first."""
    until = time.monotonic() + seconds
    while True:
        for node in nodes:
            if node.process.poll() is not None:
                raise Wrong(node.ending())
        with contextlib.suppress(*BROKEN_CONNECTION):
            if condition():
                return
        expect(time.monotonic() < until, f"not within {seconds} s: {what}")
        time.sleep(0.02)


def run_cases(cases, subject, only=None):
    """Runs each case, also after a failure, and returns the argument for `sys.exit`."""
    if unknown := set(only or ()) - {case.__name__ for case in cases}:
        return f"there is no case {', '.join(sorted(unknown))}"
    failed = []
    for case in cases:
        if only and case.__name__ not in only:
            continue
        begun = time.monotonic()
        try:
            case(subject)
            print(f"{case.__name__}: passed in {time.monotonic() - begun:.1f} s", flush=True)
        except Exception:
            print(f"{case.__name__}: FAILED\n{traceback.format_exc()}", flush=True)
            failed.append(case.__name__)
    return f"failed: {', '.join(failed)}" if failed else 0
