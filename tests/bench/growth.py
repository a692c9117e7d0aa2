#!/usr/bin/env python3
"""Measures how cost grows with nodes, connections, values, keys and groups, and draws the curves.

    ninja -C build/bench raft-bench
    tests/bench/growth.py build/bench docs/growth.svg               # long: up to 10 million keys
    tests/bench/growth.py --only connections,groups build/bench x.svg

Each point is a fresh cluster on this machine under as much load as it takes. What was measured is
printed, too.
"""
import argparse
import math
import subprocess

from loaded import LoadedCluster

SECONDS = 4


def write_rate(server, nodes=3, **load):
    load = {"connections": 64, "seconds": SECONDS, **load}
    with LoadedCluster.running(server, size=nodes) as cluster:
        cluster.load(server, **{**load, "seconds": 1})  # Connections and memory are there then.
        return cluster.load(server, **load)["rate"]


def memory(server, keys, store):
    """MiB of a node that holds so many keys of 11 bytes with values of 100."""
    flags = [f"--store={store}", "--max-data=0"]
    with LoadedCluster.running(server, flags, size=1) as cluster:
        cluster.fill(keys, 100)
        return cluster.memory_mib()


def command_rate(build, groups):
    output = subprocess.run(
        [f"{build}/tests/bench/raft-bench", "--in-flight=1000", f"--groups={groups}",
         f"--seconds={SECONDS}"], stdout=subprocess.PIPE, text=True, check=True).stdout
    return float(output.splitlines()[-1].split()[2])


# name: title, what the axes say, where to measure, and the lines with their functions.
CURVES = {
    "nodes": ("Nodes", "voters", "writes a second", [1, 2, 3, 5, 7],
              {"": lambda given, x: write_rate(given.kvserver, nodes=x)}),
    "connections": ("Connections", "clients", "writes a second", [1, 4, 16, 64, 256, 1024, 4096],
                    {"": lambda given, x: write_rate(given.kvserver, connections=x)}),
    "values": ("Size of values", "bytes", "writes a second", [16, 128, 1024, 8192, 65536, 1 << 20],
               {"": lambda given, x: write_rate(given.kvserver, value_bytes=x, keys=200)}),
    "keys": ("Keys", "keys", "MiB a node", [1000, 10_000, 100_000, 1_000_000, 10_000_000],
             {"memory": lambda given, x: memory(given.kvserver, x, "memory"),
              "rocksdb": lambda given, x: memory(given.kvserver, x, "rocksdb")}),
    "groups": ("Raft groups in a process", "groups", "commands a second", [1, 10, 100, 1000],
               {"": lambda given, x: command_rate(given.build, x)}),
}

WIDTH, HEIGHT, MARGIN = 380, 250, 52
STYLE = """
text { font: 12px system-ui, sans-serif; fill: #57606a }
.title { font-weight: 600; font-size: 14px; fill: #1f2328 }
.grid { stroke: #d0d7de; stroke-width: 1 }
.line0 { stroke: #0969da; fill: #0969da } .line1 { stroke: #bf5700; fill: #bf5700 }
polyline { fill: none !important; stroke-width: 2 }
text.line0, text.line1 { stroke: none }
@media (prefers-color-scheme: dark) {
  text { fill: #9198a1 } .title { fill: #f0f6fc } .grid { stroke: #3d444d }
  .line0 { stroke: #4493f8; fill: #4493f8 } .line1 { stroke: #f0883e; fill: #f0883e }
}"""


def short(number):
    for size, unit in ((1e6, "M"), (1e3, "k")):
        if number >= size:
            return f"{number / size:.3g}{unit}"
    return f"{number:.3g}"


def in_bytes(number):
    for size, unit in ((1 << 20, "MiB"), (1 << 10, "KiB")):
        if number >= size:
            return f"{number / size:.3g} {unit}"
    return str(number)


def panel(at, title, x_name, y_name, lines):
    """Both axes are logarithmic. `lines`: name to points."""
    points = [point for line in lines.values() for point in line]
    x_low, x_high = (f(math.log(x) for x, _ in points) for f in (min, max))
    y_low = math.floor(min(math.log10(y) for _, y in points))
    y_high = math.ceil(max(math.log10(y) for _, y in points) + 0.25)  # With room for a label.
    left = at % 2 * WIDTH + MARGIN
    top = at // 2 * HEIGHT + 44
    wide, high = WIDTH - MARGIN - 24, HEIGHT - 44 - 46

    def place(x, y):
        return (left + wide * (math.log(x) - x_low) / (x_high - x_low),
                top + high * (y_high - math.log10(y)) / (y_high - y_low))

    yield f'<text class="title" x="{left}" y="{top - 24}">{title}</text>'
    yield f'<text x="{left}" y="{top - 8}">{y_name}</text>'
    for power in range(y_low, y_high + 1):
        y = place(math.exp(x_low), 10 ** power)[1]
        yield f'<line class="grid" x1="{left}" x2="{left + wide}" y1="{y:.1f}" y2="{y:.1f}"/>'
        yield f'<text x="{left - 6}" y="{y + 4:.1f}" text-anchor="end">{short(10 ** power)}</text>'
    for x in sorted({x for x, _ in points}):
        yield (f'<text x="{place(x, 1)[0]:.1f}" y="{top + high + 16}" text-anchor="middle">'
               f'{in_bytes(x) if x_name == "bytes" else short(x)}</text>')
    yield f'<text x="{left + wide}" y="{top + high + 32}" text-anchor="end">{x_name}</text>'
    for number, (name, line) in enumerate(lines.items()):
        places = [place(*point) for point in line]
        yield (f'<polyline class="line{number}" points="'
               + " ".join(f"{x:.1f},{y:.1f}" for x, y in places) + '"/>')
        for (x, y), (_, value) in zip(places, line):
            yield f'<circle class="line{number}" cx="{x:.1f}" cy="{y:.1f}" r="3"/>'
            if len(lines) == 1:
                anchor = "middle"
                if x == left:  # Clear of the axis's labels, and of a rising curve.
                    anchor, y = "start", min(y, (2 * y + places[1][1]) / 3)
                yield (f'<text x="{x:.1f}" y="{y - 8:.1f}" text-anchor="{anchor}">'
                       f'{short(value)}</text>')
        if name:
            yield (f'<text class="line{number}" x="{places[-1][0]:.1f}" y="{places[-1][1] - 8:.1f}"'
                   f' text-anchor="end">{name} {short(line[-1][1])}</text>')


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", help="the build tree")
    parser.add_argument("picture", help="where the curves go")
    parser.add_argument("--only", default=",".join(CURVES), help="some of: " + ", ".join(CURVES))
    parser.add_argument("--kvserver", help="another server than that of the build tree")
    arguments = parser.parse_args()
    arguments.kvserver = arguments.kvserver or f"{arguments.build}/kvserver/kvserver"

    chosen = arguments.only.split(",")
    drawn = []
    for at, name in enumerate(chosen):
        title, x_name, y_name, places, functions = CURVES[name]
        lines = {}
        for line, measure in functions.items():
            lines[line] = []
            for x in places:
                lines[line].append((x, measure(arguments, x)))
                print(f"{title} {line}: {x} {x_name}, {lines[line][-1][1]:.0f} {y_name}", flush=True)
        drawn += panel(at, title, x_name, y_name, lines)
    rows = (len(chosen) + 1) // 2
    with open(arguments.picture, "w") as file:
        file.write(f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {2 * WIDTH} '
                   f'{rows * HEIGHT}">\n<style>{STYLE}\n</style>\n' + "\n".join(drawn) + "\n</svg>\n")


if __name__ == "__main__":
    main()
