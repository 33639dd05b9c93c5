#!/usr/bin/env python3
"""Writes an image as an archive, without a container engine: the same files give the same bytes.

The archive is an OCI layout, with the index that Docker and Podman read next to it. Programs come with the shared
libraries that they name, everything else as it is said: FILE=/PATH/IN/THE/IMAGE. SOURCE_DATE_EPOCH is the time that the
image says it was made at; without it, it says none.
"""

import argparse
import datetime
import hashlib
import io
import json
import os
import re
import shutil
import subprocess
import tarfile


def arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--name", required=True, help="registry/repository:tag")
    parser.add_argument("--out", required=True, help="the archive")
    parser.add_argument("--entry", help="the program that runs where a pod names none")
    parser.add_argument("--user", default="", help="uid:gid")
    parser.add_argument("--port", action="append", default=[], help="a port that it listens on: number/tcp")
    parser.add_argument("--program", action="append", default=[], help="a program of this machine, into /bin")
    parser.add_argument("files", nargs="*", metavar="FILE=PATH")
    return parser.parse_args()


def libraries(program):
    """Where a program finds what it is linked with, its loader included, and the loader's list of folders."""
    listed = subprocess.run(["ldd", program], capture_output=True, text=True, check=True).stdout
    return [*re.findall(r"(/\S+) \(0x", listed), "/etc/ld.so.cache"]


def contents(wanted):
    """What is where in the image: paths in it, and files of this machine."""
    there = {}
    for name in wanted.program:
        program = shutil.which(name)
        if program is None:
            raise SystemExit(f"image: there is no {name} here")
        there["/bin/" + name] = program
        there.update((path, path) for path in libraries(program))
    there.update(reversed(pair.split("=", 1)) for pair in wanted.files)
    return there


def entry(name, mode, kind=tarfile.REGTYPE, data=b""):
    info = tarfile.TarInfo(name.strip("/"))
    info.type, info.mode, info.size = kind, mode, len(data)
    return info, io.BytesIO(data)


def archive(entries):
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as tar:
        for info, data in entries:
            tar.addfile(info, data)
    return packed.getvalue()


def layer(there):
    folders = {"/tmp"}
    for path in there:
        while (path := os.path.dirname(path)) != "/":
            folders.add(path)
    entries = [entry(path, 0o1777 if path == "/tmp" else 0o755, tarfile.DIRTYPE) for path in sorted(folders)]
    for path, source in sorted(there.items()):
        with open(source, "rb") as file:
            entries.append(entry(path, 0o644 if path.startswith(("/etc/", "/usr/share/")) else 0o755, data=file.read()))
    return archive(entries)


def digest(blob):
    return "sha256:" + hashlib.sha256(blob).hexdigest()


def image(name, config, data):
    """The archive: a layer, what it says of itself, a manifest, and two indexes with the name: of OCI, and of Docker."""
    oci = "application/vnd.oci.image."
    blobs = {}

    def path(key):
        return "blobs/" + key.replace(":", "/")

    def kept(kind, blob):
        blobs[digest(blob)] = blob
        return {"mediaType": oci + kind, "digest": digest(blob), "size": len(blob)}

    def written(value):
        return json.dumps(value, sort_keys=True).encode()

    manifest = {
        "schemaVersion": 2,
        "mediaType": oci + "manifest.v1+json",
        "config": kept("config.v1+json", written(config)),
        "layers": [kept("layer.v1.tar", data)],
    }
    main = kept("manifest.v1+json", written(manifest))
    main["platform"] = {key: config[key] for key in ("architecture", "os")}
    main["annotations"] = {"io.containerd.image.name": name, "org.opencontainers.image.ref.name": name.split(":")[-1]}
    docker = {
        "Config": path(manifest["config"]["digest"]),
        "RepoTags": [name],
        "Layers": [path(one["digest"]) for one in manifest["layers"]],
    }
    entries = [
        entry("oci-layout", 0o644, data=written({"imageLayoutVersion": "1.0.0"})),
        entry("index.json", 0o644, data=written({"schemaVersion": 2, "manifests": [main]})),
        entry("manifest.json", 0o644, data=written([docker])),
    ]
    entries += [entry(path(key), 0o644, data=blob) for key, blob in blobs.items()]
    return archive(entries)


def main():
    wanted = arguments()
    data = layer(contents(wanted))
    run = {"Env": ["PATH=/bin"], "User": wanted.user, "WorkingDir": "/"}
    if wanted.entry:
        run["Entrypoint"] = [wanted.entry]
    if wanted.port:
        run["ExposedPorts"] = {port: {} for port in wanted.port}
    architecture = {"x86_64": "amd64", "aarch64": "arm64"}[os.uname().machine]
    config = {
        "architecture": architecture,
        "os": "linux",
        "config": run,
        "rootfs": {"type": "layers", "diff_ids": [digest(data)]},
    }
    if made := os.environ.get("SOURCE_DATE_EPOCH"):
        config["created"] = datetime.datetime.fromtimestamp(int(made), datetime.UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    with open(wanted.out + ".new", "wb") as file:
        file.write(image(wanted.name, config, data))
    os.replace(wanted.out + ".new", wanted.out)


main()
