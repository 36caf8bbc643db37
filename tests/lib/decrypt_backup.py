# SPDX-License-Identifier: Apache-2.0
"""decrypt_backup.py KEY FILE - prints the rows of an encrypted backup, or the records of its settings, as they are encoded.

It follows cluster/backup/stream.h, settings_file.h, RFC 5869 and RFC 8439, and uses none of the product's code or ciphers.
"""
import hmac
import struct
import subprocess
import sys

QUARTERS = [(0, 4, 8, 12), (1, 5, 9, 13), (2, 6, 10, 14), (3, 7, 11, 15),
            (0, 5, 10, 15), (1, 6, 11, 12), (2, 7, 8, 13), (3, 4, 9, 14)]
WORD = 0xffffffff


def hkdf(secret, salt, info):
    return hmac.digest(hmac.digest(salt, secret, "sha256"), info + b"\1", "sha256")


def chacha_block(key, counter, nonce):
    start = [*struct.unpack("<12I", b"expand 32-byte k" + key), counter, nonce, 0, 0]
    x = start[:]
    for a, b, c, d in QUARTERS * 10:
        for total, term, mixed, bits in (a, b, d, 16), (c, d, b, 12), (a, b, d, 8), (c, d, b, 7):
            x[total] = (x[total] + x[term]) & WORD
            x[mixed] ^= x[total]
            x[mixed] = (x[mixed] << bits | x[mixed] >> 32 - bits) & WORD
    return struct.pack("<16I", *((p + q) & WORD for p, q in zip(x, start)))


def poly1305(key, message):
    r = int.from_bytes(key[:16], "little") & 0x0ffffffc0ffffffc0ffffffc0fffffff
    total = 0
    for at in range(0, len(message), 16):
        total = (total + int.from_bytes(message[at:at + 16] + b"\1", "little")) * r % (2**130 - 5)
    return ((total + int.from_bytes(key[16:32], "little")) % 2**128).to_bytes(16, "little")


def unseal(key, nonce, associated, sealed):
    text, tag = sealed[:-16], sealed[-16:]
    covered = b"".join(part + bytes(-len(part) % 16) for part in (associated, text))
    assert tag == poly1305(chacha_block(key, 0, nonce), covered + struct.pack("<2Q", len(associated), len(text)))
    stream = b"".join(chacha_block(key, 1 + i, nonce) for i in range(len(text) // 64 + 1))
    return bytes(p ^ q for p, q in zip(text, stream))


def unpack(header, contents):
    return subprocess.run(["zstd", "-d"], input=contents, stdout=subprocess.PIPE, check=True).stdout if header[1] else contents


def sections(data):
    while data:
        stored, _, number = struct.unpack_from("<3I", data, 4)
        yield number, data[:16], data[24:24 + stored]
        data = data[24 + stored:]


def rows(secret, key_id, data):
    (_, header, stored), *rest = sections(data)
    head = unpack(header, stored)
    assert head[:12] == b"raftfsBK\3\0\0\0" and head[-52:-48] == key_id[::-1]
    key = hkdf(secret, head[-48:-16], b"raftfs backup stream")
    unseal(key, 0, head[:-16], head[-16:])
    return b"".join([unpack(header, unseal(key, number, header, stored)) for number, header, stored in rest][:-1])


def main(key_text, path):
    number = bytes.fromhex(key_text)
    secret, key_id = number[:32], number[32:]
    assert key_id == hkdf(secret, bytes(32), b"raftfs backup key id")[:4]
    with open(path, "rb") as file:
        data = file.read()
    if data.startswith(b"raftfsSE"):
        return unseal(hkdf(secret, data[16:48], b"raftfs backup settings"), 0, data[:48], data[48:-4])
    return rows(secret, key_id, data)


sys.stdout.buffer.write(main(*sys.argv[1:]))
