"""What a program may give as a name, and the text that the voters get for it."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterable
from typing import Union
from uuid import UUID

from ._waiting import texts
from .errors import SettingError

#: 42, "42" and b"42" are one name.
Name = Union[str, int, UUID, bytes]

#: Not `str.isprintable`, which differs with the version of Python: all programs must make the same text of a name.
_NO_TEXT = re.compile(r"[\x00-\x1f\x7f-\x9f]|^ | $")


def text_of(name: object) -> str:
    """The name as the voters have it. Bytes that are not a line of UTF-8, such as a hash, become hexadecimal digits."""
    if isinstance(name, str):
        # Not `str()`, which gives the name of an enum's member.
        text = str.__str__(name)
    elif isinstance(name, int) and not isinstance(name, bool):
        text = str(int(name))
    elif isinstance(name, UUID):
        text = str(name)
    elif isinstance(name, bytes):
        text = _decoded(name)
    else:
        raise SettingError(f"name must be a str, an int, a UUID or bytes, not {type(name).__name__}")
    if text.isascii():
        return text
    texts(name=text)
    return unicodedata.normalize("NFC", text)


def _decoded(name: bytes) -> str:
    try:
        text = name.decode()
    except UnicodeDecodeError:
        return name.hex()
    return name.hex() if _NO_TEXT.search(text) else text


def texts_of(names: Iterable[Name]) -> list[str]:
    """Refuses one str, whose letters would be the names."""
    if isinstance(names, (str, bytes, bytearray)) or not isinstance(names, Iterable):
        raise SettingError(f'names must be several, such as ["orders-0", "orders-1"], not {type(names).__name__}')
    return [text_of(name) for name in names]
