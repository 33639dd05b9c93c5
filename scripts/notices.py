#!/usr/bin/env python3
"""Prints the licences and copyright notices of everything that is built into a package of this workspace.

Each notice is read where the part itself comes from: the sources of the crates, the Rust toolchain, and Debian's
packages. A part without a notice is an error. Equal texts are printed once, and the same sources give the same bytes.
cargo-about would do the crates alone, and would have to be compiled first.
"""

from __future__ import annotations

import argparse
import html
import json
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
NOTICE_NAME = re.compile(r"(UN)?LICEN[CS]E|COPYING|COPYRIGHT|NOTICE|AUTHORS", re.IGNORECASE)
COMMON = Path("/usr/share/common-licenses")

HEAD = """Quorate is under the Apache License 2.0. It contains the work of others that is listed here.
Each entry gives the numbers of its licences and notices. Their texts follow the list."""
RELINKING = """The program is linked statically with the GNU C Library, which is under the GNU Lesser General Public
License 2.1 or later. To link it with a changed library, run `make static` in Quorate's source."""


@dataclass
class Part:
    """Somebody else's work, with the texts that have to come with it."""

    title: str
    texts: list[str]


def output(*command: str) -> str:
    done = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, encoding="utf-8")
    if done.returncode:
        sys.exit(f"notices: {' '.join(command)} failed; its own words are above")
    return done.stdout.strip()


def read(path: Path) -> str:
    if not path.is_file():
        sys.exit(f"notices: {path} is missing, and has to be shipped: install its package again, with documentation")
    return path.read_text(encoding="utf-8", errors="replace")


def crates(package: str) -> Iterator[Part]:
    """The crates of the bill of materials. `cargo metadata` alone would add those of tests and of unused features."""
    tree = output("cargo", "tree", "--locked", "--package", package, "--edges=normal", "--prefix=none", "--format={p}")
    built = {tuple(line.split()[:2]) for line in tree.splitlines()}
    host = output("rustc", "--print", "host-tuple")
    known = json.loads(output("cargo", "metadata", "--locked", "--format-version=1", "--filter-platform", host))
    for crate in sorted(known["packages"], key=lambda crate: (crate["name"], crate["version"])):
        if crate["source"] is None or (crate["name"], "v" + crate["version"]) not in built:
            continue
        # Also in folders below: some crates bring code or tables of others.
        files = sorted(Path(crate["manifest_path"]).parent.rglob("*"))
        texts = [read(file) for file in files if NOTICE_NAME.match(file.name) and file.suffix != ".rs" and file.is_file()]
        # This licence names no copyright holder, so one copy serves all.
        if not texts and crate["license"] == "Apache-2.0":
            texts = [read(ROOT / "LICENSE")]
        title = f"{crate['name']} {crate['version']} ({crate['license']}) {crate['repository'] or ''}"
        yield Part(title.strip(), texts)


def plain(markup: str) -> str:
    lines = (line.strip() for line in html.unescape(re.sub(r"<[^>]*>", "", markup)).splitlines())
    return "\n".join(line for line in lines if line)


def standard_library() -> Iterator[Part]:
    """Rust's own notice, and those of the crates that the library for this machine is made of."""
    folder = Path(output("rustc", "--print", "sysroot")) / "share/doc/rust"
    own, *sections = read(folder / "COPYRIGHT-library.html").split("<h3>")
    licences = [read(folder / f"licenses/{name}.txt") for name in ("Apache-2.0", "MIT", "Unicode-3.0", "LLVM-exception")]
    version = output("rustc", "--version").split()[1]
    notice = plain(own[own.index('<h2 id="short-version"') : own.index('<h2 id="out-of-tree')])
    yield Part(f"The Rust Standard Library {version} (MIT OR Apache-2.0) https://www.rust-lang.org", [notice, *licences])

    libraries = Path(output("rustc", "--print", "target-libdir")).glob("lib*.rlib")
    wanted = {library.name.removeprefix("lib").split("-")[0] for library in libraries}
    # The crates that print backtraces are missing from the library's file. The toolchain's file has them.
    for listed in (sections, read(folder / "COPYRIGHT.html").split("<h3>")[1:]):
        found = set()
        for section in listed:
            crate = re.search(r"([\w-]+?)-(\d+\.\d[^<]*)</h3>", section)
            if crate and (name := crate[1].replace("-", "_")) in wanted:
                found.add(name)
                texts = [html.unescape(text) for text in re.findall(r"<pre>(.*?)</pre>", section, re.DOTALL)]
                yield Part(f"{crate[1]} {crate[2]}, of the Rust toolchain", texts)
        wanted -= found


def debian_package(title: str, package: str, licences: list[str]) -> Part:
    source = output("dpkg-query", "--show", "--showformat=${source:Package} ${source:Version}", package)
    notice = read(Path("/usr/share/doc", package.split(":")[0], "copyright"))
    system = output("sh", "-c", '. /etc/os-release && echo "$NAME"')
    return Part(f"{title}, from the source package {source} of {system}", [notice, *(read(COMMON / one) for one in licences)])


def c_libraries() -> Iterator[Part]:
    """What the C compiler links into a static program."""
    if named := os.environ.get("LIBC_NOTICES"):
        yield Part("The GNU C Library and the runtime library of GCC", [read(Path(named))])
        return
    if not Path("/etc/debian_version").exists():
        sys.exit("notices: this is not Debian or Ubuntu: name a file with the licences of glibc and libgcc in LIBC_NOTICES")
    libc = Path(output("cc", "-print-file-name=libc.a")).resolve()
    package = output("dpkg-query", "--search", str(libc)).split(": ")[0]
    yield debian_package("The GNU C Library (LGPL-2.1-or-later)", package, ["LGPL-2.1"])
    # The compiler may be newer than Debian's. Its runtime library has the same licence, and needs no source package named.
    texts = [read(Path("/usr/share/doc/libgcc-s1/copyright")), read(COMMON / "GPL-3")]
    yield Part("The runtime library of GCC (GPL-3.0-or-later WITH GCC-exception-3.1) https://gcc.gnu.org", texts)


def document(paragraphs: list[str], parts: list[Part]) -> str:
    texts: dict[str, tuple[int, str]] = {}
    entries = []
    for part in parts:
        if not part.texts:
            sys.exit(f"notices: {part.title} comes without the text of its licence: ask its authors for one, or do without it")
        numbers = {texts.setdefault(" ".join(text.split()), (len(texts) + 1, text))[0] for text in part.texts}
        entries.append(f"{part.title}\n    texts: {', '.join(map(str, sorted(numbers)))}")
    numbered = [f"======== text {number} ========\n\n" + text.rstrip().lstrip("\n") for number, text in texts.values()]
    return "\n\n".join([*paragraphs, "\n".join(entries), *numbered]) + "\n"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("package", help="quorate or quorate-python")
    parser.add_argument("--static", action="store_true", help="with the C libraries, as `make static` links them")
    parser.add_argument("--authorities", action="store_true", help="with Debian's ca-certificates, as the image has them")
    wanted = parser.parse_args()
    parts = [*(c_libraries() if wanted.static else ()), *standard_library(), *crates(wanted.package)]
    if wanted.authorities:
        parts.append(debian_package("Mozilla's certificate authorities (MPL-2.0)", "ca-certificates", ["MPL-2.0"]))
    sys.stdout.buffer.write(document([HEAD, RELINKING] if wanted.static else [HEAD], parts).encode())


if __name__ == "__main__":
    main()
