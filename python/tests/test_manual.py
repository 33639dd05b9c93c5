"""The output that docs/libraries/python.md shows."""

from __future__ import annotations

import re
import socket
from collections.abc import Callable

from conftest import ROOT, Program, Servers


def matches_sample_output(page: str, name: str, printed: str) -> bool:
    """Return whether `printed` matches the page's sample output. Terms may differ, and `…` matches any text."""
    text = (ROOT / "docs" / page).read_text()
    shown = text.split(f"<!-- output: {name} -->\n```console\n")[1].split("\n```")[0]
    pattern = re.sub(r"\d{13}", r"\\d{13}", re.escape(shown)).replace("…", ".*")
    return re.fullmatch(pattern, printed.strip(), re.DOTALL) is not None


def test_first_lock_example_output_matches_manual(run_python: Callable[..., Program], one_server: Servers) -> None:
    code = (ROOT / "docs/libraries/python.md").read_text().split("```python\n")[2].split("```")[0]
    # The holder is killed at the end, and other tests use the page's name on this server.
    code = code.replace("redis://localhost:6379", one_server[0].url).replace("invoice-42", "invoice-43")
    assert matches_sample_output("libraries/python.md", "paying", run_python(code).read_line())
    _, refusal = run_python(code).wait_for_exit()
    refusal = refusal.replace(f"by {socket.gethostname()}", "by host-1").replace("invoice-43", "invoice-42")
    assert matches_sample_output("libraries/python.md", "taken", refusal), refusal
