#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""browser.py PROFILE - drives one tab of Chromium over the DevTools pipe, for browser.sh.

Each line of the standard input is a command, and gets one line of answer:

    eval EXPRESSION     its value in the page: a string as it is, with blanks for line breaks; else JSON
    call METHOD JSON    any method of the DevTools protocol
    shot FILE           a picture of the whole page
"""
import base64
import fcntl
import json
import os
import subprocess
import sys

FLAGS = """--headless --disable-gpu --disable-quic --no-first-run --disable-background-networking --disable-component-update
    --disable-sync --disable-extensions --no-proxy-server --password-store=basic --remote-debugging-pipe""".split()


class Browser:
    def __init__(self, profile):
        commands, to_browser = os.pipe()
        from_browser, answers = os.pipe()

        def as_3_and_4():
            moved = [fcntl.fcntl(fd, fcntl.F_DUPFD_CLOEXEC, 10) for fd in (commands, answers)]
            os.dup2(moved[0], 3)
            os.dup2(moved[1], 4)

        flags = FLAGS + [f"--user-data-dir={profile}"] + (["--no-sandbox"] if os.geteuid() == 0 else [])
        self.process = subprocess.Popen(["chromium", *flags, "about:blank"], stdin=subprocess.DEVNULL, stdout=sys.stderr,
                                        close_fds=False, preexec_fn=as_3_and_4)
        os.close(commands)
        os.close(answers)
        self.to_browser, self.from_browser = open(to_browser, "wb"), open(from_browser, "rb", buffering=0)
        self.unread, self.number, self.session = b"", 0, None
        tab = self.call("Target.createTarget", {"url": "about:blank"})["targetId"]
        self.session = self.call("Target.attachToTarget", {"targetId": tab, "flatten": True})["sessionId"]

    def receive(self):
        while b"\0" not in self.unread:
            more = self.from_browser.read(1 << 16)
            if not more:
                sys.exit("the browser has ended")
            self.unread += more
        message, self.unread = self.unread.split(b"\0", 1)
        return json.loads(message)

    def call(self, method, params):
        self.number += 1
        session = {"sessionId": self.session} if self.session else {}
        self.to_browser.write(json.dumps({"id": self.number, "method": method, "params": params, **session}).encode() + b"\0")
        self.to_browser.flush()
        while (message := self.receive()).get("id") != self.number:
            pass
        return message.get("result", message)

    def evaluate(self, expression):
        answer = self.call("Runtime.evaluate", {"expression": expression, "returnByValue": True, "awaitPromise": True})
        result = answer.get("result", answer)
        return result.get("value", result.get("description"))

    def shoot(self, path):
        size = self.call("Page.getLayoutMetrics", {})["cssContentSize"]
        picture = self.call("Page.captureScreenshot", {"captureBeyondViewport": True, "clip": {**size, "scale": 1}})
        with open(path, "wb") as out:
            out.write(base64.b64decode(picture["data"]))


def main():
    browser = Browser(sys.argv[1])
    for line in sys.stdin:
        verb, rest = line.rstrip("\n").split(" ", 1)
        if verb == "call":
            method, params = rest.split(" ", 1)
            value = browser.call(method, json.loads(params))
        else:
            value = {"eval": browser.evaluate, "shot": browser.shoot}[verb](rest)
        print(" ".join(value.split()) if isinstance(value, str) else json.dumps(value), flush=True)
    browser.process.terminate()


main()
