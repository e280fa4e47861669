# SPDX-License-Identifier: Apache-2.0
"""Damage to stored files, and the checksum that hides it."""


def crc32c(data):
    """As storage/format/format.c has it: begun with all ones, and not inverted at the end."""
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc


def overwrite(path, offset, data):
    with open(path, "r+b") as file:
        file.seek(offset)
        file.write(data)


def flip(path, offset, bits=1):
    """Changes these bits of one byte. A checksum can locate one bit, and never two."""
    with open(path, "r+b") as file:
        file.seek(offset)
        byte = file.read(1)[0]
        file.seek(offset)
        file.write(bytes([byte ^ bits]))


def remove_seal(segment, behind):
    """Makes the batch that has the place `behind` the last one, as if the power had been cut right after it."""
    content = segment.read_bytes()
    if (end := content.find(b"TKBA", behind)) > 0:
        overwrite(segment, end, bytes(len(content) - end))
    (segment.parent / "newest-batch").unlink(missing_ok=True)
