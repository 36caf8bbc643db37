# SPDX-License-Identifier: Apache-2.0
"""random_queries.py DIR SEED COUNT [RAFTFS_RUN] - random queries on random tables, beside a reference.

A seed gives a small table and a query of one to three steps, which is evaluated here on lists of strings. The query then
runs as three jobs: on CSV, TSV and JSON Lines. Each has its own way to save the table, to name columns, to divide steps
into stages and files into splits. All must succeed with the reference's rows. DIR is a mount, unless RAFTFS_RUN is given.
"""
import bz2
import collections
import csv
import dataclasses
import decimal
import glob
import gzip
import io
import json
import operator
import os
import random
import re
import shutil
import subprocess
import sys

TEXTS = ["", "", "a", "b", "A", "a b", " a", "a ", " ", '"', '"a"', 'say "hi"', ' "a"', "it's", ",", "a,b", "1;2", "a|b",
         "\\", "a\\tb", '\\"', "#", "# a", "é", "😀", "-", "null", "07", "long " * 30]
CONTROLS = ["\t", "a\tb", "\n", "a\n\nb", "a\r\n", "\n#"]  # TSV cannot have them
NUMBERS = ["", "0", "1", "2", "-3", "10", "0.5", "-2.25", "12345678901234567890"]
NAMES = ["id", "Name", "unit price", "x,y", "x;y", "2024", "größe", 'the "q"', "o'clock", "x.y", "#n", "x=y", "*", "@at",
         "x\\y", "-v", "t:1-2", "ok?"]
LEADING_BLANKS = [0, 0, 0, 0, 1, 3, 3200]  # the last fills a split
COMPARE = {"=": operator.eq, "!=": operator.ne, "<": operator.lt, ">=": operator.ge}
ENGINE = """
    python3 -S -X utf8 -c '
    import csv, glob, sys
    tables = [list(csv.reader(open(f, newline=""), delimiter="%s")) for f in glob.glob("in/*.csv")]
    rows = tables[0][:1] + [row for table in tables for row in table[1:] if row]
    csv.writer(sys.stdout, delimiter="%s").writerows(rows)'"""
decimal.getcontext().prec = 100

# --- the reference -------------------------------------------------------------------------------

Table = collections.namedtuple("Table", "names numeric rows")


@dataclasses.dataclass
class Step:
    """Columns are indexes into the step's input."""
    kind: str  # select, uniq, sort, aggregate or join
    columns: list  # of an aggregate or a join: its keys
    where: list  # of (column, operator, constant)
    cut: bool = False  # only two characters of the first column
    aggregates: tuple = ()  # of (function, column or None)
    top: int = 0  # only so many rows, with the largest first aggregate
    other: Table = None  # side 2 of a join, whose key is its first column
    outer: bool = False


def holds(field, numeric, op, constant):
    if not numeric:
        return COMPARE[op](field.encode(), constant.encode())
    return field != "" and COMPARE[op](decimal.Decimal(field), decimal.Decimal(constant))


def average(numbers):
    """With the places of the sum, and up to six more."""
    total = sum(numbers)
    units = [decimal.Decimal(1).scaleb(total.as_tuple().exponent - more) for more in range(7)]
    mean = (total / len(numbers)).quantize(units[-1], decimal.ROUND_HALF_UP)
    return next(mean.quantize(unit) for unit in units if mean % unit == 0)


def rank(step, row):
    return decimal.Decimal(row[len(step.columns)] or "-inf")


def aggregate(function, column, rows):
    fields = rows if column is None else [row[column] for row in rows if row[column]]
    if function in ("count", "distinct"):
        return str(len(fields if function == "count" else set(fields)))
    # Of equal numbers, the one with most places is the minimum and the maximum.
    numbers = [decimal.Decimal(field) for field in sorted(fields, key=len, reverse=True)]
    return f"{dict(sum=sum, min=min, max=max, avg=average)[function](numbers):f}" if numbers else ""


def join(step, table):
    left = step.columns + [c for c in range(len(table.names)) if c not in step.columns]
    missing = [[""] * len(step.other.names)] if step.outer else []
    rows = [[row[c] for c in left] + partner[1:] for row in table.rows
            for partner in [p for p in step.other.rows if p[0] == row[left[0]] != ""] or missing]
    return Table([table.names[c] for c in left] + step.other.names[1:],
                 [table.numeric[c] for c in left] + step.other.numeric[1:], rows)


def evaluate(step, table):
    if step.kind == "join":
        return join(step, table)
    groups = collections.defaultdict(list)
    for row in table.rows:
        if all(holds(row[c], table.numeric[c], op, constant) for c, op, constant in step.where):
            groups[tuple(row[c][:2] if step.cut and i == 0 else row[c] for i, c in enumerate(step.columns))].append(row)
    if not step.columns and any(f in ("count", "distinct") for f, _ in step.aggregates):
        groups.setdefault((), [])
    rows = [list(key) + [aggregate(f, c, group) for f, c in step.aggregates]
            for key, group in groups.items() for _ in (group if step.kind in ("select", "sort") else group[:1] or [0])]
    if step.top:
        rows = sorted(rows, key=lambda row: rank(step, row), reverse=True)[:step.top]
    return Table([table.names[c] for c in step.columns] + [f if c is None else f"{f}_{table.names[c]}" for f, c in step.aggregates],
                 [table.numeric[c] for c in step.columns] + [True] * len(step.aggregates), rows)


# --- tables and queries --------------------------------------------------------------------------


def some(rng, items, least=1):
    return rng.sample(items, rng.randint(least, min(len(items), 3)))


def random_table(rng, names, texts, sizes):
    numeric = [rng.random() < 0.4 for _ in names]
    return Table(names, numeric, [[rng.choice(NUMBERS if n else texts) for n in numeric] for _ in range(rng.choice(sizes))])


def random_step(rng, table):
    columns = range(len(table.names))
    kind = rng.choice(["select", "uniq", "sort", "aggregate", "aggregate"])
    step = Step(kind, some(rng, columns, kind != "aggregate"), [])
    step.cut = bool(step.columns) and not table.numeric[step.columns[0]] and rng.random() < 0.2
    for c in rng.choices(columns, k=rng.choice([0, 0, 1, 2])):
        constant = rng.choice([row[c] for row in table.rows if row[c].isprintable()] or [""])
        step.where.append((c, rng.choice(list(COMPARE)), constant or ("1" if table.numeric[c] else "")))
    if kind == "aggregate":
        step.aggregates = some(rng, [("count", None)] + [
            (f, c) for c in columns for f in ["count", "distinct"] + ["sum", "min", "max", "avg"] * table.numeric[c]])
        if step.columns and rng.random() < 0.3:  # never between equal ranks, whose order is not specified
            ranks = sorted((rank(step, row) for row in evaluate(step, table).rows), reverse=True)
            step.top = rng.choice([n for n in range(1, len(ranks)) if ranks[n - 1] > ranks[n]] + [len(ranks) + 1])
    return step


def random_query(rng):
    texts = rng.sample(TEXTS + CONTROLS * (rng.random() < 0.3), rng.choice([1, 3, 8])) + [""] * rng.randrange(2)
    names = rng.sample(NAMES, 6)
    first = table = random_table(rng, names[:rng.choice([1, 1, 2, 3, 4])], texts, [1, 2, 5, 20, 150])
    if len(table.names) == 1:
        table.rows[:0] = [[""]] * rng.choice(LEADING_BLANKS)
    steps = []
    for i in range(rng.randint(1, 3)):
        if i == 0 and rng.random() < 0.15:
            steps.append(Step("join", [rng.randrange(len(table.names))], [], outer=rng.random() < 0.5,
                              other=random_table(rng, names[rng.choice([4, 5]):], texts, [1, 6])))
        else:
            steps.append(random_step(rng, table))
        table = evaluate(steps[-1], table)
    return first, steps, table


# --- jobs ----------------------------------------------------------------------------------------


def quoted(text):
    return "'" + text.replace("'", "''") + "'"


class Job:
    """One way to save the tables and to write the spec. `format` and `header` describe what the next stage reads."""

    def __init__(self, rng, directory, form, table, steps):
        tables = [table] + [step.other for step in steps if step.other]
        fields = {field for t in tables for row in t.rows + [t.names] for field in row}
        self.rng, self.directory = rng, directory
        self.format = "csv" if form == "tsv" and fields & set(CONTROLS) else form
        self.sep = rng.choice(",,;|\t") if self.format == "csv" else "\t"
        self.comment = self.chance(0.2)
        self.header = self.format != "jsonl" and self.chance(0.7)
        self.shuffled = self.header and self.chance(0.3)
        self.escaped = self.no_command_ran = False
        self.backslash = self.format == "csv" and self.chance(0.25)
        self.padded = self.format == "csv" and self.chance(0.4) and all(f == f.strip(" ") for f in fields)
        self.quotes_little = self.chance(0.5)
        self.title = self.chance(0.15)
        self.lines = ["input: " + " ".join(self.save(t, f"side{i}") for i, t in enumerate(tables))]
        self.lines += ["escape: backslash"] * self.backslash + ["comment: //"] * self.comment + ["skip-lines: 1"] * self.title
        self.lines += ["trim: yes"] * (self.padded and (not self.header or self.chance(0.5)))
        self.must_name = self.shuffled or self.comment
        for step in steps:
            if step.kind != "join" and self.chance(0.3):  # the same in two stages
                early = Step("select", list(range(len(table.names))), step.where[:1])
                self.add_stage(early, table)
                table = evaluate(early, table)
                step = dataclasses.replace(step, where=step.where[1:])
            self.add_stage(step, table)
            table = evaluate(step, table)
        self.spec = "\n".join(self.lines[:-1]) + "\n"

    def chance(self, p):
        return self.rng.random() < p

    def csv_field(self, field):
        if not re.search(f'[{self.sep}"\r\n]', field) and (self.quotes_little or self.chance(0.7)):
            return field
        return '"' + (re.sub(r'["\\]', r"\\\g<0>", field) if self.backslash else field.replace('"', '""')) + '"'

    def record(self, table, row, order):
        if self.format == "jsonl":
            return "{" + ", ".join(json.dumps(table.names[c]) + ":" + (
                row[c] or "null" if table.numeric[c] else json.dumps(row[c], ensure_ascii=self.chance(0.5))) for c in order) + "}"
        return (self.sep + " " * self.padded).join(self.csv_field(row[c]) if self.format == "csv" else row[c] for c in order)

    def compress(self, data):
        if self.header or self.chance(0.3):
            return gzip.compress(data)
        return b"".join(bz2.compress(data[at:at + 60], 1) for at in range(0, len(data), 60))  # can be split

    def save(self, table, side):
        os.makedirs(f"{self.directory}/{side}")
        files, order = self.rng.randint(1, 3), list(range(len(table.names)))
        for i in range(files):
            lines = [self.record(table, row, order) for row in [table.names] * self.header + table.rows[i::files]]
            if self.header or (len(order) > 1 and lines):
                lines[:0] = [""] * self.rng.choice(LEADING_BLANKS)
            for extra in ['// a,"note'] * 3 * self.comment + [""] * (len(order) > 1 and bool(lines) and self.chance(0.3)):
                lines.insert(self.rng.randint(0, len(lines)), extra)
            end = self.rng.choice(["\n", "\r\n"])
            text = "\ufeff" * self.chance(0.1) + "".join(line + end for line in ['"A title'] * self.title + lines)
            data = (text[:-len(end)] if lines and lines[-1] and self.chance(0.2) else text).encode()
            with open(f"{self.directory}/{side}/{i}", "wb") as f:
                f.write(self.compress(data) if self.chance(0.2) else data)
            if self.shuffled:
                self.rng.shuffle(order)
        return f"/{os.path.basename(self.directory)}/{side}"

    def column(self, table, c):
        if self.format == "jsonl":
            return "." + quoted(table.names[c])
        named = self.header and table.names.count(table.names[c]) == 1 and (self.must_name or self.chance(0.6))
        return quoted(table.names[c]) if named else str(c + 1)

    def join_side(self, table, key):
        listed = self.format == "jsonl" or self.chance(0.5)
        return self.column(table, key) + " " + ",".join(self.column(table, c) for c in range(len(table.names)) if c != key and listed)

    def work(self, step, table):
        """The map and the reduce; either may be empty."""
        if step.kind == "join":
            return "", f"@join {'-a 1' * step.outer} {self.join_side(table, step.columns[0])} = {self.join_side(step.other, 0)}"
        keys = ",".join(self.column(table, c) + ":1-2" * (step.cut and i == 0) for i, c in enumerate(step.columns)) or "-"
        parts = [("@" + f, "" if c is None else self.column(table, c)) for f, c in step.aggregates]
        top = f"@top {step.top} " * bool(step.top)
        if len(parts) == 1 and parts[0][0] != "@count" and self.chance(0.7):
            return f"@select {keys} {parts[0][1]}", top + parts[0][0]
        reduces = {"select": "", "uniq": "@uniq", "aggregate": top + " ".join(map(" ".join, parts)),
                   "sort": f"@sort -k{len(step.columns)}" + "n" * table.numeric[(step.columns or [0])[-1]]}
        whole = step.columns == list(range(len(table.names))) and step.kind in ("select", "sort")
        by_first = step.columns == [0] and parts == [("@count", "")]
        if (whole or by_first) and not step.cut and not self.must_name and self.format != "jsonl" and self.chance(0.5):
            return "@identity", reduces[step.kind]
        return f"@select {keys}", reduces[step.kind]

    def add_stage(self, step, table):
        mapper, reducer = self.work(step, table)
        to = "csv" if self.format == "csv" else "line"
        if mapper != "@identity" and self.chance(0.3):
            to = self.rng.choice(["csv", "line"])
        named = self.header or self.format == "jsonl"
        engine = self.header and to == "csv" and not reducer and self.chance(0.3)
        # After a command that never ran, a total by column numbers has no names, and out-header fails.
        named &= not (self.no_command_ran and not step.columns)
        self.no_command_ran |= engine and not evaluate(step, table).rows
        where = [f"{self.column(table, c)} {op} {value if table.numeric[c] else quoted(value)}" for c, op, value in step.where]
        keys = {"format": f"{self.format} to {to}", "sep": self.sep.replace("\t", "TAB"), "header": "yes" * self.header,
                "where": " and ".join(where), "map": mapper, "reduce": ENGINE % (self.sep, self.sep) if engine else reducer,
                "feed": "files" * engine, "out-header": "yes" * (named and self.chance(0.6)),
                "split": self.rng.choice(["", "1K", "1500"] * (mapper != "@identity" or self.header) + ["file"]),
                "reduces": self.rng.choice(["", "3" * (not step.top)]), "combine": self.rng.choice(["", "", "none"])}
        self.lines += [f"{key}: {value}" for key, value in keys.items() if value] + ["then:"]
        self.escaped = to == "line" and (self.escaped or self.format in ("csv", "jsonl"))
        self.format, self.header, self.must_name = to, bool(keys["out-header"]), False

    def rows(self, output):
        if self.format == "csv":
            return [row or [""] for row in csv.reader(io.StringIO(output, newline=""), delimiter=self.sep)]
        escape = re.compile(r"\\(x..|.)" if self.escaped else "(?!)")
        return [[escape.sub(lambda m: m[0].encode().decode("unicode_escape"), field) for field in line.split(self.sep)]
                for line in output.split("\n")[:-1]]


# --- running -------------------------------------------------------------------------------------


class Failure(Exception):
    pass


def read(path):
    with open(path, encoding="utf-8", newline="") as f:
        return f.read()


def run(job, program):
    """Returns the parts of the result."""
    root, name = os.path.split(job.directory)
    path = f"{job.directory}/{name}" if program else f"{root}/jobs/{name}"
    try:
        with open(path + ".job", "w", encoding="utf-8") as f:
            f.write(job.spec)
    except OSError as e:
        raise Failure(read(f"{root}/jobs/last-error")) from e
    if program:
        done = subprocess.run([program, "-m", root, "-o", path, path + ".job"], capture_output=True, check=False)
        if done.returncode:
            raise Failure(done.stderr.decode())
        return [done.stdout.decode()]
    if not read(path + "/wait").startswith("done"):
        raise Failure(read(path + "/error"))
    return [read(part) for part in sorted(glob.glob(path + "/out/part-*"))]


def compare(job, parts, want, last):
    parts = [job.rows(part) for part in parts]
    if job.header and any(part[0] != want.names for part in parts if part):
        raise Failure(f"the header is not {want.names}: {[part[:1] for part in parts]}")
    rows = [row for part in parts for row in part if not job.header or row != want.names]
    got, need = (collections.Counter(map(tuple, x)) for x in (rows, want.rows))
    if got != need:
        raise Failure(f"too many: {(got - need).most_common(3)}, too few: {(need - got).most_common(3)}")
    if last.top and [rank(last, row) for row in rows] != [rank(last, row) for row in want.rows]:
        raise Failure(f"not ranked: {rows}")
    if last.kind == "sort" and (want.numeric[-1] or not job.escaped):
        keys = [decimal.Decimal(row[-1] or 0) if want.numeric[-1] else row[-1].encode() for row in rows]
        if keys != sorted(keys):
            raise Failure(f"not sorted: {keys}")


def main(root, first_seed, count, program=None):
    failed = False
    for seed in range(int(first_seed), int(first_seed) + int(count)):
        rng = random.Random(seed)
        table, steps, want = random_query(rng)
        for form in "csv", "tsv", "jsonl":
            job = Job(rng, f"{root}/{seed}-{form}", form, table, steps)
            try:
                compare(job, run(job, program), want, steps[-1])
                shutil.rmtree(job.directory)
            except Failure as e:
                print(f"FAILED {seed}-{form}: {e}\n{job.spec}replay with RAFTFS_SEED={seed}\n")
                failed = True
    return failed


sys.exit(main(*sys.argv[1:]))
