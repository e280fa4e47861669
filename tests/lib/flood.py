# SPDX-License-Identifier: Apache-2.0
"""Publishers that send persistent messages as fast as the broker takes them."""

import contextlib
import socket
import threading

import codec


@contextlib.contextmanager
def flooding(open_channel, key, size, publishers=8, exchange=""):
    """Yields the channels of the publishers, each with a connection of its own."""
    channels = [open_channel() for _ in range(publishers)]
    frames = codec.method_frame(1, "basic.publish", exchange=exchange, routing_key=key)
    frames += codec.content_frames(1, bytes(size), {"delivery_mode": 2})

    def publish(ch):
        with contextlib.suppress(OSError):
            while True:
                ch.c.sock.sendall(frames)

    threads = [threading.Thread(target=publish, args=(ch,), daemon=True) for ch in channels]
    for thread in threads:
        thread.start()
    try:
        yield channels
    finally:
        for ch, thread in zip(channels, threads, strict=True):
            with contextlib.suppress(OSError):
                ch.c.sock.shutdown(socket.SHUT_RDWR)
            thread.join()
