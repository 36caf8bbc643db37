# SPDX-License-Identifier: Apache-2.0
"""distant.py ROUND_TRIP_MS PORT,... COMMAND... - runs a command as if it were far from these ports of 127.0.0.1.

The command gets a network of its own, in which this process accepts connections and relays them with a delay.
It goes on relaying until it is killed. Needs root.
"""
import asyncio
import ctypes
import os
import socket
import subprocess
import sys

CLONE_NEWNET = 0x40000000
DELAY = float(sys.argv[1]) / 2000
libc = ctypes.CDLL(None)


async def relay(reader, writer):
    loop, queue = asyncio.get_running_loop(), asyncio.Queue(1000)

    async def receive():
        try:
            while data := await reader.read(1 << 20):
                await queue.put((loop.time() + DELAY, data))
        finally:
            await queue.put(None)

    async def deliver():
        while item := await queue.get():
            await asyncio.sleep(item[0] - loop.time())
            writer.write(item[1])
        writer.close()

    await asyncio.gather(receive(), deliver(), return_exceptions=True)


async def accept(reader, writer):
    writer.get_extra_info("socket").setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    try:
        answers, requests = await asyncio.open_connection(*writer.get_extra_info("sockname"))
        await asyncio.gather(relay(reader, requests), relay(answers, writer))
    except OSError:
        writer.close()


async def serve(listeners):
    servers = [await asyncio.start_server(accept, sock=listener) for listener in listeners]
    await asyncio.gather(*(server.serve_forever() for server in servers))


def main():
    home = os.open("/proc/self/ns/net", os.O_RDONLY)
    if libc.unshare(CLONE_NEWNET):
        sys.exit("cannot make a network namespace")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    listeners = [socket.create_server(("127.0.0.1", int(port))) for port in sys.argv[2].split(",")]
    subprocess.Popen(sys.argv[3:])
    if libc.setns(home, CLONE_NEWNET):
        sys.exit("cannot return to the first network namespace")
    asyncio.run(serve(listeners))


main()
