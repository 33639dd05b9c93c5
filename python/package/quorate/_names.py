"""Converts the accepted types of lock and election names to the text that the voters store."""

import re
import unicodedata
from collections.abc import Iterable
from uuid import UUID

from ._waiting import require_strings
from .errors import SettingError

#: The name of a lock or an election. 42, "42" and b"42" are the same name.
Name = str | int | UUID | bytes

#: `str.isprintable` varies between Python versions, but all programs must convert a name to the same text.
_NEEDS_HEX = re.compile(r"[\x00-\x1f\x7f-\x9f]|^ | $")


def normalize_name(name: object) -> str:
    """Return the name as the voters store it. Bytes that are not a line of UTF-8, such as a hash, become hex."""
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
    require_strings(name=text)
    return unicodedata.normalize("NFC", text)


def _decoded(name: bytes) -> str:
    try:
        text = name.decode()
    except UnicodeDecodeError:
        return name.hex()
    return name.hex() if _NEEDS_HEX.search(text) else text


def normalize_names(names: Iterable[Name]) -> list[str]:
    """Normalize each name. Reject a single string, which would be split into its characters."""
    if isinstance(names, (str, bytes, bytearray)) or not isinstance(names, Iterable):
        raise SettingError(f'names must be a collection, such as ["orders-0", "orders-1"], not {type(names).__name__}')
    return [normalize_name(name) for name in names]
