#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""rendering.py PAGE... - checks that every word of a manual's text is rendered, in order, by mandoc and by groff.

mdoc takes some English words for macros, such as No, In, An, At, Do and So, and drops them without a warning. So only the
macros in MARKUP count as markup here, and No only where it ends one of them. All else is text. Write \\&No for the word.

It also refuses a quote or bracket that closes later than it seems to: Ql and Pq reach to the end of their line.
"""
import os
import re
import subprocess
import sys

ENCLOSURES = {"Aq", "Bq", "Brq", "Dq", "Op", "Pq", "Ql", "Qq", "Sq"}
MARKUP = ENCLOSURES | {"Ar", "Cm", "Dv", "Em", "Er", "Ev", "Fa", "Fl", "Fn", "Ic", "Li", "Nm", "Ns", "Oc", "Oo", "Pa",
                       "Pc", "Pf", "Po", "Sx", "Sy", "Ta", "Va", "Vt", "Xc", "Xo", "Xr"}
WITHOUT_TEXT = {"Bd", "Bk", "Bl", "Dd", "Dt", "Ex", "Os", "Sm"}
RENDERERS = {"mandoc": ["mandoc", "-T", "utf8"], "groff": ["groff", "-mandoc", "-T", "utf8", "-rcR=1", "-P-c"]}
GENERATED_MAX = 24  # letters that macros may add between two words, such as the name for Nm
ESCAPE = re.compile(r"\\(\*?\(..|\*?\[[^]]*]|.)")


def render(page, renderer="mandoc"):
    output = subprocess.run(RENDERERS[renderer] + [page], check=True, capture_output=True, encoding="utf-8",
                            env=os.environ | {"LC_ALL": "C.UTF-8"}).stdout
    return re.sub(".\b", "", output)


def letters(text):
    return re.sub("[^A-Za-z0-9]", "", text)


def split_macro(line):
    return re.findall(r'"(?:[^"]|"")*"|(?:\\.|\S)+', line[1:]) or [""]


def text_of(line):
    """The words that a line of source should put on the page."""
    if not line.startswith("."):
        return line.split()
    macro, *arguments = split_macro(line)
    if macro in WITHOUT_TEXT:
        return []
    words, in_markup = [], macro in MARKUP
    for argument in arguments:
        if argument in MARKUP:
            in_markup = argument != "Ta"
        elif argument == "No" and in_markup:
            in_markup = False
        else:
            words.append(argument)
    return words


def first_missing_word(lines, rendering):
    rendered = letters(rendering[rendering.index("NAME"):])
    position = 0
    for number, line in lines:
        for word in text_of(line):
            wanted = letters(ESCAPE.sub("", word))
            found = rendered.find(wanted, position, position + GENERATED_MAX + len(wanted))
            if found < 0:
                return number, word
            position = found + len(wanted)
    return None


def closes_late(line):
    words = split_macro(line) if line.startswith(".") else []
    return any(word in ENCLOSURES and "Ta" in words[i + 1:] or word == "Ql" and {"Ql", "No"} & set(words[i + 1:])
               for i, word in enumerate(words))


def problems(page):
    with open(page, encoding="utf-8") as source:
        lines = [(number, line.partition('\\"')[0].rstrip()) for number, line in enumerate(source, 1)]
    for renderer in RENDERERS:
        if missing := first_missing_word(lines, render(page, renderer)):
            yield f'{page}:{missing[0]}: {renderer} does not render "{missing[1]}", or a word just before it'
    for number, line in lines:
        if closes_late(line):
            yield f"{page}:{number}: a quote or bracket reaches to the end of the line: split it, or write the characters"


if __name__ == "__main__":
    sys.exit("\n".join(problem for page in sys.argv[1:] for problem in problems(page)) or None)
