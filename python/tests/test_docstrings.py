"""The examples of the docstrings."""

import doctest
import importlib

import pytest
import quorate
from conftest import Servers


@pytest.mark.parametrize(
    "name",
    [
        "quorate",
        *(
            f"quorate.{name}"
            for name in (
                "_decorator",
                "_election",
                "_elections",
                "_lease",
                "_lock",
                "_observing",
                "_voters",
                "compat",
                "testing",
            )
        ),
    ],
)
def test_docstring_examples_pass(name: str, one_server: Servers, capsys: pytest.CaptureFixture[str]) -> None:
    names = {
        "quorate": quorate,
        "url": one_server[0].url,
        "voters": one_server.voters(),
        "charge": lambda what, token: print(f"charged {what}"),
    }
    result = doctest.testmod(importlib.import_module(name), extraglobs=names)
    assert result.attempted > 0
    assert result.failed == 0, capsys.readouterr().out
