# SPDX-License-Identifier: Apache-2.0
"""Each file here is a profile. It defines `program(random, level, length)`, `Player` and `KNOWN`."""
import importlib
import pkgutil

NAMES = [module.name for module in pkgutil.iter_modules(__path__)]


def load(name):
    return importlib.import_module(f"profiles.{name}")
