#!/usr/bin/env python3
"""Writes an OCI image archive with one layer for each directory. The same files give the same bytes.

The archive also has the manifest.json that `docker load` needs before Docker 25."""

import argparse
import gzip
import hashlib
import io
import json
import os
import tarfile
import time
from pathlib import Path
from typing import Any

MEDIA_TYPE = "application/vnd.oci.image."
EPOCH = int(os.environ.get("SOURCE_DATE_EPOCH", "0"))
CONFIG = json.loads(Path(__file__).with_name("image.json").read_text())
# Debian's names of architectures, where Go's differ.
ARCHITECTURES = {"ppc64el": "ppc64le", "i386": "386"}


def normalize(entry: tarfile.TarInfo) -> tarfile.TarInfo:
    """Everything belongs to root, except the volume."""
    owner = CONFIG["User"] if "/" + entry.name in CONFIG["Volumes"] else "0:0"
    entry.uid, entry.gid = map(int, owner.split(":"))
    entry.uname = entry.gname = ""
    entry.mtime = EPOCH
    return entry


def layer_of(directory: Path) -> bytes:
    content = io.BytesIO()
    with tarfile.open(fileobj=content, mode="w") as layer:
        for path in sorted(directory.iterdir()):
            layer.add(path, path.name, filter=normalize)
    return content.getvalue()


def digest_of(content: bytes) -> str:
    return "sha256:" + hashlib.sha256(content).hexdigest()


def path_of(descriptor: dict[str, Any]) -> str:
    return "blobs/" + str(descriptor["digest"]).replace(":", "/")


def image_files(layers: list[Path], version: str, commit: str, format_version: str, architecture: str, level: int) -> dict[str, bytes]:
    """The archive's files by name."""
    files: dict[str, bytes] = {}

    def add_blob(media_type: str, content: bytes) -> dict[str, Any]:
        descriptor = {"mediaType": MEDIA_TYPE + media_type, "digest": digest_of(content), "size": len(content)}
        files[path_of(descriptor)] = content
        return descriptor

    compressed, diff_ids = [], []
    for content in map(layer_of, layers):
        diff_ids.append(digest_of(content))
        compressed.append(add_blob("layer.v1.tar+gzip", gzip.compress(content, level, mtime=0)))
    platform = {"architecture": ARCHITECTURES.get(architecture, architecture), "os": "linux"}
    created = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(EPOCH))
    labels = {"title": "Coterie", "description": f"Format version {format_version}", "version": version, "revision": commit,
              "created": created}
    config = {
        **platform,
        "created": created,
        "config": {**CONFIG, "Labels": {f"org.opencontainers.image.{name}": value for name, value in labels.items()}},
        "rootfs": {"type": "layers", "diff_ids": diff_ids},
        "history": [{"created": created, "comment": layer.name} for layer in layers],
    }
    config_blob = add_blob("config.v1+json", json.dumps(config).encode())
    manifest = {"schemaVersion": 2, "mediaType": MEDIA_TYPE + "manifest.v1+json", "config": config_blob, "layers": compressed}
    names = {"org.opencontainers.image.ref.name": version, "io.containerd.image.name": f"coterie:{version}"}
    listed = {**add_blob("manifest.v1+json", json.dumps(manifest).encode()), "platform": platform, "annotations": names}
    documents = {
        "oci-layout": {"imageLayoutVersion": "1.0.0"},
        "index.json": {"schemaVersion": 2, "mediaType": MEDIA_TYPE + "index.v1+json", "manifests": [listed]},
        "manifest.json": [{"Config": path_of(config_blob), "RepoTags": [f"coterie:{version}"], "Layers": list(map(path_of, compressed))}],
    }
    return files | {name: json.dumps(document).encode() for name, document in documents.items()}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--version", required=True)
    parser.add_argument("--commit", required=True)
    parser.add_argument("--format-version", required=True)
    parser.add_argument("--architecture", required=True)
    parser.add_argument("--level", type=int, default=9, help="of gzip")
    parser.add_argument("--output", type=Path, required=True)
    parser.add_argument("layers", type=Path, nargs="+")
    arguments = parser.parse_args()
    files = image_files(arguments.layers, arguments.version, arguments.commit, arguments.format_version, arguments.architecture,
                        arguments.level)
    with tarfile.open(arguments.output, "w") as archive:
        for name in ("blobs", "blobs/sha256"):
            entry = tarfile.TarInfo(name)
            entry.type, entry.mode = tarfile.DIRTYPE, 0o755
            archive.addfile(normalize(entry))
        for name, content in sorted(files.items()):
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            archive.addfile(normalize(entry), io.BytesIO(content))


if __name__ == "__main__":
    main()
