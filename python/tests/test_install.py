"""Installs the package into an empty environment in each supported way, and runs a smoke test."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
from conftest import ROOT, Servers

MAIN_JOB = """
import sys
import quorate
voters = quorate.Voters(sys.argv[1])
with voters.lock("installed", wait=5) as lease:
    print(bool(lease))
for leadership in voters.election("installed"):
    print(bool(leadership), quorate.__file__.startswith(sys.prefix))
    break
"""


@pytest.mark.parametrize(
    "sources",
    [
        [str(*(ROOT / "target/python").glob("quorate-*.whl"))],
        # A checkout and a repository. One after the other, because both builds write the same wheel.
        [str(ROOT / "python"), f"git+file://{ROOT}#subdirectory=python"],
    ],
    ids=["wheel", "source"],
)
def test_package_installs_from(sources: list[str], one_server: Servers, tmp_path: Path) -> None:
    # Reuse the build artifacts of the tests.
    built = {"MATURIN_PEP517_ARGS": "--profile dev", "CARGO_TARGET_DIR": str(ROOT / "target")}
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"} | built
    for number, source in enumerate(sources):
        folder = tmp_path / str(number)
        # Installing pip into the environment would take longer than the rest of the test.
        subprocess.run([sys.executable, "-m", "venv", "--without-pip", folder], check=True)
        python = str(folder / "bin/python")
        pip = [sys.executable, "-m", "pip", "--python", python, "install", "--quiet", source]
        subprocess.run(pip, check=True, env=environment)
        job = [python, "-c", MAIN_JOB, one_server[0].url]
        done = subprocess.run(job, check=True, env=environment, cwd=tmp_path, capture_output=True, text=True)
        assert done.stdout == "True\nTrue True\n"
