"""Prometheus's CPU time for one evaluation of the alert rules, with many healthy singletons of two pods.

Each pod has six hours of the series of a real candidate. The rule files take turns on the same data.
"""

import argparse
import contextlib
import functools
import json
import re
import statistics
import struct
import tempfile
import time
import urllib.parse
import urllib.request
from pathlib import Path
from typing import Any

from processes import Candidate, Installation, wait_until

NOW = int(time.time())
HISTORY_SECONDS = 6 * 3600
SCRAPE_SECONDS = 15
# The default of the Prometheus operator.
EVALUATION_SECONDS = 30
ROUNDS = 5

Series = tuple[dict[str, str], float]


def varint(number: int) -> bytes:
    rest, low = divmod(number, 128)
    return bytes([low | 128]) + varint(rest) if rest else bytes([low])


def field(number: int, content: bytes) -> bytes:
    """A protobuf field that has a length."""
    return bytes([number << 3 | 2]) + varint(len(content)) + content


@functools.cache
def samples(value: float, step: int) -> bytes:
    times = range(NOW - HISTORY_SECONDS, NOW + 1, step)
    return b"".join(field(2, b"\x09" + struct.pack("<d", value) + b"\x10" + varint(at * 1000)) for at in times)


class Prometheus(Candidate):
    def __init__(self, stack: contextlib.ExitStack, files: list[Path]) -> None:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        # Prometheus only parses the rules. This script evaluates them.
        settings = {"global": {"evaluation_interval": "1y"}, "rule_files": [str(file) for file in files]}
        (folder / "config").write_text(json.dumps(settings))
        storage = [f"--storage.tsdb.path={folder}/data", "--storage.tsdb.min-block-duration=1d"]
        web = ["--web.listen-address=127.0.0.1:PORT", "--web.enable-remote-write-receiver"]
        super().__init__(stack, [".tools/chart/bin/prometheus", f"--config.file={folder}/config", *storage, *web])
        wait_until("Prometheus is ready", lambda: self.get("/-/ready"))

    def store(self, series: list[Series], step: int) -> None:
        """Writes each series with a constant value for the whole history."""
        body = b""
        for labels, value in series:
            pairs = [field(1, name.encode()) + field(2, text.encode()) for name, text in sorted(labels.items())]
            body += field(1, b"".join(field(1, pair) for pair in pairs) + samples(value, step))
        if body:
            # Snappy's format, with a single uncompressed literal.
            block = varint(len(body)) + b"\xfc" + struct.pack("<I", len(body) - 1) + body
            headers = {"Content-Type": "application/x-protobuf"}
            urllib.request.urlopen(urllib.request.Request(f"http://127.0.0.1:{self.port}/api/v1/write", block, headers)).close()

    def query(self, expression: str) -> list[Series]:
        response = self.get("/api/v1/query?" + urllib.parse.urlencode({"query": expression, "time": NOW}))
        return [(one["metric"], float(one["value"][1])) for one in json.loads(response)["data"]["result"]]

    def rules(self, file: Path, number: int) -> list[dict[str, Any]]:
        """The rules of a file, with `number` in the names of their recorded series."""
        groups = json.loads(self.get("/api/v1/rules").replace("quorate:", f"quorate{number}:"))["data"]["groups"]
        return [rule for group in groups if group["file"] == str(file) for rule in group["rules"]]

    def cost(self, rules: list[dict[str, Any]]) -> float:
        before = self.seconds()
        for rule in rules:
            self.query(rule["query"])
        return self.seconds() - before


def scrapes(program: str) -> list[str]:
    """The metrics of a leader and of its standby."""
    with contextlib.ExitStack() as stack:
        installation = Installation(stack, program)
        pods = [installation.start("run", "--election=orders") for _ in range(2)]
        wait_until("both see a leader", lambda: all(pod.total("observed_leader") for pod in pods))
        return [pod.get("/metrics") for pod in pods]


def series_of(pod: int, scrape: str, names: set[str]) -> list[Series]:
    service = f"work{pod // 2}"
    target = {"job": "quorate", "namespace": "shop", "service": service, "pod": f"{service}-5d4f6b7c8d-{pod:05}"}
    series = [(target | {"__name__": "up"}, 1.0)]
    for name, labels, value in re.findall(r"^(\w+)\{(.*)\} (\S+)$", scrape, re.MULTILINE):
        if name in names:
            own = dict(re.findall(r'(\w+)="([^"]+)"', labels))
            series.append((own | target | {"__name__": name, "election": service}, float(value)))
    return series


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("pods", type=int)
    parser.add_argument("program")
    parser.add_argument("files", nargs="+", type=lambda name: Path(name).resolve(), help="plain rule files")
    parser.add_argument("--each", action="store_true", help="also print the time of each rule")
    arguments = parser.parse_args()
    names = {name for file in arguments.files for name in re.findall(r"quorate_\w+", file.read_text())}
    pair = scrapes(arguments.program)
    with contextlib.ExitStack() as stack:
        server = Prometheus(stack, arguments.files)
        for pod in range(arguments.pods):
            server.store(series_of(pod, pair[pod % 2], names), SCRAPE_SECONDS)
        files = [server.rules(file, number) for number, file in enumerate(arguments.files)]
        for rule in (rule for rules in files for rule in rules if rule["type"] == "recording"):
            own = rule.get("labels", {}) | {"__name__": rule["name"]}
            server.store([(labels | own, value) for labels, value in server.query(rule["query"])], EVALUATION_SECONDS)
        rounds = [[server.cost(rules) for rules in files] for _ in range(ROUNDS)]
        medians = [statistics.median(costs[index] for costs in rounds) for index in range(len(files))]
        for index, median in enumerate(medians):
            print(f"{arguments.files[index]}: {median:.3f} s, {median / medians[0]:.2f} of the first")
            for rule in files[index] if arguments.each else []:
                print(f"  {min(server.cost([rule]) for _ in range(ROUNDS)):.4f} s  {rule['name']}")


if __name__ == "__main__":
    main()
