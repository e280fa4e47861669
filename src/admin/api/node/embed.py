#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""embed.py NAME FILE prints a C file that defines the string NAME with the text of FILE."""
import sys
from pathlib import Path

name, data = sys.argv[1], Path(sys.argv[2]).read_bytes()
print(f"extern const char {name}[];\nconst char {name}[] = {{{', '.join(map(str, data))}, 0}};")
