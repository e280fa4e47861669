#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Packs the management page into a C file (src/admin/http/web_files.h).

usage: build.py OUTPUT.c DEPFILE ESBUILD|none
"""
import gzip
import json
import os
import subprocess
import sys
import tempfile

sys.dont_write_bytecode = True
import npm_library  # noqa: E402 (it must leave no bytecode in ui/)

HERE = os.path.dirname(os.path.abspath(__file__))
# Where Debian keeps preact and dygraphs.
LIBRARIES = "/usr/share/nodejs:/usr/share/javascript"
TYPES = {
    ".html": "text/html; charset=utf-8",
    ".js": "text/javascript; charset=utf-8",
    ".css": "text/css; charset=utf-8",
    ".svg": "image/svg+xml",
}


def bundle(esbuild, out_dir, library):
    """Returns esbuild's account of what it read and wrote. `library` is the file of npm_library, or None."""
    meta = os.path.join(out_dir, "meta.json")
    sign_on = f"--alias:{npm_library.NAME}={library}" if library else f"--external:{npm_library.NAME}"
    subprocess.run(
        [esbuild, "main.jsx", "page.css", "icon.svg", "--bundle", "--minify", "--splitting",
         "--format=esm", "--target=es2020", "--charset=utf8", "--jsx-factory=h", "--loader:.svg=copy",
         "--entry-names=[name]-[hash]", "--chunk-names=[name]-[hash]", "--asset-names=[name]-[hash]",
         sign_on, "--legal-comments=none", "--log-level=warning", f"--outdir={out_dir}", f"--metafile={meta}"],
        cwd=HERE, check=True, env={**os.environ, "NODE_PATH": LIBRARIES})
    with open(meta, encoding="utf8") as file:
        account = json.load(file)
    os.remove(meta)
    return account


def index_page(account):
    """index.html names its files without the hashes that they have now."""
    with open(os.path.join(HERE, "index.html"), encoding="utf8") as file:
        page = file.read()
    for path, output in account["outputs"].items():
        entry = output.get("entryPoint") or next(iter(output["inputs"]), "")
        name = os.path.splitext(os.path.basename(entry))[0] + os.path.splitext(path)[1]
        page = page.replace(f'"{name}"', f'"assets/{os.path.basename(path)}"')
    return page


def c_file(files, has_sign_on):
    """`files`: name -> bytes."""
    parts = ['/* Made by ui/build.py. */\n#include "admin/http/web_files.h"\n\n']
    rows = []
    for i, (name, content) in enumerate(sorted(files.items())):
        packed = gzip.compress(content, 9, mtime=0)
        kind = TYPES[os.path.splitext(name)[1]]
        parts.append(f"static const uint8_t file_{i}[] = {{{','.join(map(str, packed))}}};\n")
        rows.append(f'    {{"{name}", "{kind}", file_{i}, {len(packed)}, {len(content)}}},\n')
    # ISO C has no empty arrays.
    parts.append("\nconst struct web_file web_files[] = {\n" + ("".join(rows) or "    {0},\n") + "};\n")
    parts.append(f"const size_t web_file_count = {len(rows)};\n")
    parts.append(f"const bool web_files_have_sign_on = {int(has_sign_on)};\n")
    return "".join(parts)


def write_if_changed(path, text):
    """An output that stays as it is spares the compiler and the linker."""
    if os.path.exists(path):
        with open(path, encoding="utf8") as file:
            if file.read() == text:
                return
    with open(path, "w", encoding="utf8") as file:
        file.write(text)


def main():
    output, depfile, esbuild = sys.argv[1:4]
    files, inputs = {}, []
    library = npm_library.module_path(os.path.dirname(output))
    has_sign_on = esbuild != "none" and npm_library.fetch(library)
    if esbuild != "none":
        with tempfile.TemporaryDirectory() as out_dir:
            account = bundle(esbuild, out_dir, library if has_sign_on else None)
            for name in os.listdir(out_dir):
                with open(os.path.join(out_dir, name), "rb") as file:
                    files[name] = file.read()
        files["index.html"] = index_page(account).encode()
        inputs = [os.path.normpath(os.path.join(HERE, path)) for path in account["inputs"]]
        # While the library is missing, each build tries again.
        inputs += [os.path.join(HERE, "index.html"), npm_library.__file__, library]
    write_if_changed(output, c_file(files, has_sign_on))
    with open(depfile, "w", encoding="utf8") as file:
        file.write(f"{output}: " + " ".join(path.replace(" ", "\\ ") for path in inputs) + "\n")


main()
