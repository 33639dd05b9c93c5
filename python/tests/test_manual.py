"""The output that docs/libraries/python.md shows."""

from __future__ import annotations

import re
import socket
from collections.abc import Callable

from conftest import ROOT, Program, Servers


def is_shown(page: str, name: str, printed: str) -> bool:
    """Return whether `printed` matches the page's sample output. Terms may differ, and `…` matches any text."""
    text = (ROOT / "docs" / page).read_text()
    shown = text.split(f"<!-- output: {name} -->\n```console\n")[1].split("\n```")[0]
    pattern = re.sub(r"\d{13}", r"\\d{13}", re.escape(shown)).replace("…", ".*")
    return re.fullmatch(pattern, printed.strip(), re.DOTALL) is not None


def test_the_first_lock_prints_what_the_page_shows(run: Callable[..., Program], one: Servers) -> None:
    code = (ROOT / "docs/libraries/python.md").read_text().split("```python\n")[2].split("```")[0]
    # The holder is killed at the end, and other tests use the page's name on this server.
    code = code.replace("redis://localhost:6379", one[0].url).replace("invoice-42", "invoice-43")
    assert is_shown("libraries/python.md", "paying", run(code).line())
    _, refusal = run(code).ended()
    refusal = refusal.replace(f"by {socket.gethostname()}", "by host-1").replace("invoice-43", "invoice-42")
    assert is_shown("libraries/python.md", "taken", refusal), refusal
