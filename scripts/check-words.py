#!/usr/bin/env python3
"""Refuses the words of scripts/words.txt, and `let (a, b) = (x, y);` unless it is a swap.

Reads the files that git tracks. Prints each finding with what to write instead, and exits with 1 if there is any.
"""

from __future__ import annotations

import re
import subprocess
import sys
from bisect import bisect
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import accumulate
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
WORD_LIST = "scripts/words.txt"
UNCHECKED = re.compile(
    # These name the words.
    r"^(scripts/(words\.txt|check-words\.py)|tests/tooling/words\.rs)$"
    # What released programs have logged.
    r"|^tests/documents/\w+_log\.txt$"
    # An upgrade restarts the voters if a byte of their scripts changes.
    r"|^charts/quorate/files/voter-.*\.sh$"
    # Generated, or written by others.
    r"|^deploy/manifests/|^LICENSE$|\.(lock|sum|svg|png|snap)$"
)
WORD_BOUNDARY = re.compile(r"_|(?<=[a-z])(?=[A-Z])")
VARIABLE = re.compile(r"(?<![.\w])[a-z_]\w*")
RUST_TEXT = re.compile(r"""//[^\n]*|\br(#*)".*?"\1|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])'""", re.DOTALL)
TUPLE_LET = re.compile(r"\blet \(([^=;]*?)\)(?:: [^=;]+)? =\s*\(")


@dataclass
class Rule:
    """A line of the word list, with its exceptions as patterns for the path and the line."""

    pattern: str
    replacement: str
    exceptions: list[tuple[str, str]] = field(default_factory=list)

    def is_case_sensitive(self) -> bool:
        return self.pattern != self.pattern.lower()

    def allows(self, path: str, line: str) -> bool:
        return any(re.search(in_path, path) and re.search(in_line, line) for in_path, in_line in self.exceptions)


def read_rules() -> list[Rule]:
    rules: list[Rule] = []
    for line in map(str.strip, (ROOT / WORD_LIST).read_text(encoding="utf-8").splitlines()):
        if line.startswith("except "):
            in_path, _, in_line = line.removeprefix("except ").partition(" ")
            rules[-1].exceptions.append((in_path, in_line))
        elif line and not line.startswith("#"):
            pattern, replacement = line.split(" => ")
            rules.append(Rule(pattern, replacement))
    return rules


def word_findings(path: str, text: str, rules: list[Rule]) -> Iterator[tuple[int, str]]:
    """The listed words in a text, each with the number of its line."""
    lines = text.split("\n")
    for is_case_sensitive, searched in (True, lines), (False, [as_words(line) for line in lines]):
        chosen = [rule for rule in rules if rule.is_case_sensitive() == is_case_sensitive]
        any_word = "|".join(rule.pattern for rule in chosen)
        line_starts = [0, *accumulate(len(line) + 1 for line in searched)]
        # Joined by blanks, so that a phrase is also found across the end of a line.
        joined = " ".join(searched)
        for found in re.finditer(rf"\b(?=\w)(?:{any_word})\b", joined):
            rule = next(rule for rule in chosen if re.compile(rf"(?:{rule.pattern})\b").match(joined, found.start()))
            number = bisect(line_starts, found.start())
            if not rule.allows(path, lines[number - 1]):
                yield number, f'"{found.group()}": write {rule.replacement}'


def as_words(line: str) -> str:
    """The line in lower case, without the mark of a comment, and with names split into their words."""
    return WORD_BOUNDARY.sub(" ", line.strip(" \t/!#\\").removeprefix("-- ")).lower()


def tuple_findings(text: str) -> Iterator[tuple[int, str]]:
    """Each `let` of Rust that takes a tuple apart where it is written."""
    code = RUST_TEXT.sub(lambda found: '""' + "\n" * found.group().count("\n"), text)
    for found in TUPLE_LET.finditer(code):
        values, end = elements(code, found.end())
        patterns, _ = elements(code, found.start(1))
        if len(values) > 1 and code.startswith(";", end) and not is_swap(patterns, values):
            yield code.count("\n", 0, found.start()) + 1, "let (a, b) = (x, y): write one `let` for each"


def elements(code: str, start: int) -> tuple[list[str], int]:
    """The elements of the tuple whose opening parenthesis is before `start`, and the index after its closing one."""
    parts = [""]
    depth = 0
    for index in range(start, len(code)):
        depth += (code[index] in "([{") - (code[index] in ")]}")
        if depth < 0:
            return [part for part in parts if part.strip()], index + 1
        if depth == 0 and code[index] == ",":
            parts.append("")
        else:
            parts[-1] += code[index]
    return [], len(code)


def is_swap(patterns: list[str], values: list[str]) -> bool:
    """Whether each value reads a variable that another pattern shadows, so that no `let` could come first."""
    names = [set(VARIABLE.findall(pattern)) - {"mut"} for pattern in patterns]
    return all(
        any(bound & set(VARIABLE.findall(value)) for other, bound in enumerate(names) if other != index)
        for index, value in enumerate(values)
    )


def main() -> int:
    rules = read_rules()
    tracked = subprocess.run(["git", "ls-files", "-z"], cwd=ROOT, check=True, capture_output=True, text=True).stdout
    exit_code = 0
    for path in tracked.split("\0"):
        if UNCHECKED.search(path) or not (ROOT / path).is_file():
            continue
        text = (ROOT / path).read_text(encoding="utf-8", errors="replace")
        findings = [(number, f"in the file's name, {what}") for number, what in word_findings(path, path, rules)]
        findings += word_findings(path, text, rules)
        if path.endswith(".rs"):
            findings += tuple_findings(text)
        for number, what in sorted(findings):
            sys.stderr.write(f"{path}:{number}: {what}\n")
            exit_code = 1
    if exit_code:
        sys.stderr.write(f"^ {WORD_LIST} has the words, and the exceptions for released names\n")
    return exit_code


if __name__ == "__main__":
    sys.exit(main())
