#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""limits.py TABLE PAGE... - checks the limits that manuals state against the constants in the code.

TABLE says how its lines are written. Run it at the top of the tree. Each number in a section LIMITS must be checked.
"""
import re
import sys

from rendering import render

UNITS = {"KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "TiB": 1 << 40}
NUMBER = r"(\d+(?:,\d{3})*(?: [KMGT]iB)?)"
MACROS = {"UINT64_C": int, **{unit.upper(): lambda n, size=size: n * size for unit, size in UNITS.items()}}


def read(path):
    with open(path, encoding="utf-8") as file:
        return file.read()


def evaluate(expression, files):
    """The value of an integer expression of C, whose constants are defined in these files."""
    def constant(match):
        if match[0] == "UINT32_MAX":
            return str(2**32 - 1)
        for file in files:
            if definition := re.search(rf"^#define {match[0]} +(.*?) *(/\*.*)?$", read(file), re.MULTILINE):
                return str(evaluate(definition[1], files))
        sys.exit(f"{match[0]} is not defined in {' or '.join(files)}")

    arithmetic = re.sub(r"\b[A-Z][A-Z0-9_]*\b(?!\()", constant, expression)
    return eval(arithmetic.replace("/", "//"), {"__builtins__": {}}, MACROS)


def value_of(text):
    number, _, unit = text.partition(" ")
    return int(number.replace(",", "")) * UNITS.get(unit, 1)


def in_one_line(text):
    return " ".join(re.sub(r"(?<=\w-)\n *", "", text).split())


def problems(table, pages):
    texts = {page: in_one_line(read(page) if page.endswith(".md") else render(page)) for page in pages}
    checked = set()
    for line in read(table).splitlines():
        if not line or line.startswith("#"):
            continue
        files, expression, *phrases = (field.strip() for field in line.split("|"))
        value = evaluate(expression, files.split())
        for phrase in phrases:
            pattern = re.escape(phrase).replace(r"\#", r"(?<![\d,])" + NUMBER).replace(r"\*", r"[\d,]+(?: [KMGT]iB)?")
            statements = [(page, match) for page, text in texts.items() for match in re.finditer(pattern, text)]
            if not statements:
                yield f'{table}: no page says "{phrase}" any more'
            for page, match in statements:
                checked.add((page, match.start(1)))
                if value_of(match[1]) != value:
                    yield f'{page} says "{match[0]}", but {expression} is {value}'
    for page, text in texts.items():
        if section := re.search(r" LIMITS (.*?) (SECURITY|FILES|SEE ALSO) ", text):
            for number in re.compile(r"(?<![\w(,])" + NUMBER).finditer(text, *section.span(1)):
                if (page, number.start()) not in checked:
                    yield f'{page}: add to {table}: "{text[number.start() - 30:number.end() + 20]}"'


if __name__ == "__main__":
    sys.exit("\n".join(problems(sys.argv[1], sys.argv[2:])) or None)
