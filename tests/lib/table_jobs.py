#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""table_jobs.py MOUNT SEED - runs built-in reduces on random tables, and compares their results with Python's.

The tables are written by the module csv, with each file's columns in another order. The expected results come from
exact decimal arithmetic, sets and nested loops.
"""
import collections
import csv
import datetime
import decimal
import glob
import io
import os
import random
import sys

MOUNT, SEED = sys.argv[1], int(sys.argv[2])
rng = random.Random(SEED)
decimal.getcontext().prec = 3000
TEXTS = ["", "a", "a b", "ab", "Doe, J", 'say "hi"', "two\nlines", "back\\slash", "é", "\x01", "a name of more than 16 bytes, too"]
checks = []


def fail(why):
    sys.exit(f"{why}\nreplay with RAFTFS_SEED={SEED}")


def write_table(directory, rows, files):
    """The first file has the columns in the order of the rows."""
    os.mkdir(f"{MOUNT}/{directory}")
    columns = list(rows[0])
    for i in range(files):
        with open(f"{MOUNT}/{directory}/{i}.csv", "w", newline="", encoding="utf-8") as f:
            out = csv.DictWriter(f, columns, quoting=rng.choice([csv.QUOTE_MINIMAL, csv.QUOTE_ALL]))
            out.writeheader()
            out.writerows(rows[i * len(rows) // files:(i + 1) * len(rows) // files])
        rng.shuffle(columns)


def submit(name, spec, header, want, **how):
    with open(f"{MOUNT}/jobs/{name}.job", "w") as f:
        f.write("format: csv\nheader: yes\n" + spec + ("" if "out-" in spec else "out-header: yes\n"))
    checks.append((name, header, want, how))


def check(name, header, want, ordered=False, shuffles=None, empty=None, first_only=False):
    with open(f"{MOUNT}/jobs/{name}/wait") as f:
        if not f.read().startswith("done"):
            fail(f"{name}: " + open(f"{MOUNT}/jobs/{name}/error").read())
    got = []
    for i, part in enumerate(sorted(glob.glob(f"{MOUNT}/jobs/{name}/out/part-*"))):
        rows = list(csv.reader(io.StringIO(open(part, newline="", encoding="utf-8").read(), newline="")))
        if (i == 0 or not first_only) and rows.pop(0) != header:
            fail(f"{part} does not begin with {header}")
        got += rows
    if (got if ordered else sorted(got)) != (want if ordered else sorted(want)):
        have, need = (collections.Counter(map(tuple, rows)) for rows in (got, want))
        fail(f"{name}: too many {list(have - need)[:3]}, too few {list(need - have)[:3]} (if none: the order)")
    counters = {line.split("\t")[1]: int(line.split("\t")[2]) for line in open(f"{MOUNT}/jobs/{name}/counters")}
    if shuffles is not None and ("shuffle-bytes" in counters) != shuffles:
        fail(f"{name} has {'no' if shuffles else 'a'} shuffle")
    if empty is not None and counters.get("skipped-empty-values", 0) != empty:
        fail(f"{name} has not counted {empty} empty values: {counters}")
    if counters["reduce-output-records" if "shuffle-bytes" in counters else "map-output-records"] != len(want):
        fail(f"{name} has not counted {len(want)} records: {counters}")


def groups(rows, keys):
    found = collections.defaultdict(list)
    for row in rows:
        found[tuple(row[k] for k in keys)].append(row)
    return found


# --- calculating ---------------------------------------------------------------------------------


def random_float():
    return repr(rng.uniform(-1, 1) * 10 ** rng.choice([0, 0, 0, 0, 6, -17, rng.randint(-300, 300)]))


def places(value):
    return max(0, -value.as_tuple().exponent)


def text(value, digits):
    return format(abs(value) if not value else value, f".{digits}f")


def calculate(builtin, fields):
    values = [decimal.Decimal(f) for f in fields if f]
    if builtin == "distinct":
        return str(len({f for f in fields if f}))
    if not values:
        return ""
    if builtin in ("min", "max"):
        best = (min if builtin == "min" else max)(values)
        return text(best, max(places(v) for v in values if v == best))
    digits = max(map(places, values))
    if builtin == "sum":
        return text(sum(values), digits)
    average = (sum(values) / len(values)).quantize(decimal.Decimal(10) ** -(digits + 6), decimal.ROUND_HALF_UP)
    return text(average, max(digits, places(average.normalize())))


def submit_calculations():
    rows = [{"city": rng.choice(TEXTS), "shop": rng.choice(TEXTS), "x": rng.choice(["", random_float()]),
             "price": f"{rng.randint(-500, 500) / 100:.{rng.randint(0, 2)}f}" if rng.random() < 0.1 else ""}
            for _ in range(3000)]
    write_table("values", rows, 3)
    by_key = sorted(groups(rows, ["city", "shop"]).items(), key=lambda item: [k.encode() for k in item[0]])
    empty = sum(not row[c] for row in rows for c in ("price", "x"))
    for builtin in ("sum", "min", "max", "avg", "distinct"):
        # An average of almost 38 digits has fewer than six more places.
        columns = ["price"] if builtin == "avg" else ["price", "x"]
        want = [list(key) + [calculate(builtin, [r[c] for r in group]) for c in columns] for key, group in by_key]
        for combine, partition in [("auto", "range"), ("none", "hash")] + [("auto", "hash")] * (builtin == "distinct"):
            submit(f"{builtin}-{combine}-{partition}",
                   f"input: /values\nsplit: 32K\nmap: @select city,shop {','.join(columns)}\nreduce: @{builtin}\n"
                   f"combine: {combine}\npartition: {partition}\nreduces: 2\n",
                   ["city", "shop"] + [f"{builtin}_{c}" for c in columns], want,
                   ordered=partition == "range", empty=empty if len(columns) == 2 else None)
    counts = [list(key) + [str(len(group))] for key, group in by_key]
    submit("count", "input: /values\nmap: @select city,shop\nreduce: @count\nsort: -k2,2r\npartition: range\n"
           "reduces: 3\nout-header: first\nout-columns: a,'b, c',n\n", ["a", "b, c", "n"],
           sorted(counts, key=lambda row: row[1].encode(), reverse=True), ordered=True, first_only=True)
    submit("stages", "input: /values\nmap: @select city,shop\nreduce: @count\nreduces: 3\nout-header: yes\nthen:\n"
           "format: csv\nheader: yes\nmap: @select city count\nreduce: @sum\nout-header: yes\n", ["city", "sum_count"],
           [[key[0], str(len(group))] for key, group in groups(rows, ["city"]).items()])
    submit("copy", "input: /values\nmap: @identity\nsplit: 32K\n", list(rows[0]), [list(r.values()) for r in rows])


def random_time():
    zone = datetime.timezone(datetime.timedelta(minutes=15 * rng.randint(-48, 56)))
    moment = datetime.datetime.fromtimestamp(1709164800 + rng.uniform(-2, 2) * 86400, zone)  # around a leap day
    return moment.isoformat(rng.choice("T "), rng.choice(["minutes", "seconds", "microseconds"]))


def aggregate(builtin, column, rows):
    fields = [row[column] for row in rows if row[column]] if column else rows
    if builtin == "count":
        return str(len(fields))
    if column != "time":
        return calculate(builtin, fields)
    choose = min if builtin == "min" else max
    return choose(sorted(fields, reverse=True), key=datetime.datetime.fromisoformat, default="")


def submit_aggregates():
    def number(digits):
        return text(decimal.Decimal(rng.randint(-10 ** digits, 10 ** digits)) / 1000, rng.randint(3, 5))

    rows = [{"city": rng.choice(TEXTS), "shop": rng.choice(TEXTS + [str(i)]), "time": rng.choice(["", random_time()]),
             "a": rng.choice(["", number(1), str(rng.randrange(3))]), "b": number(rng.choice([3] * 20 + [16, 17, 19]))}
            for i in range(3000)]
    write_table("mixed", rows, 3)
    choices = [(builtin, c) for builtin in ("sum", "min", "max", "avg", "count") for c in "ab"]
    choices += [("min", "time"), ("max", "time"), ("count", "")]
    for i, way in enumerate(["", "combine: none\n", "partition: range\n"] * 2):
        # The first job has only numbers, which are added in batches.
        chosen = rng.sample(choices, rng.randint(1, 6)) if i else [c for c in choices if c[1] != "time"]
        chosen += [("distinct", c) for c in "ab"[:i % 2 * rng.randint(1, 2)]]
        rng.shuffle(chosen)
        submit(f"aggregates{i}", f"input: /mixed\nsplit: 32K\nmap: @select city,shop {rng.choice(['', 'b,a', '*'])}\n"
               f"reduce: {' '.join(f'@{builtin} {c}' for builtin, c in chosen)}\nreduces: 2\n{way}",
               ["city", "shop"] + [f"{builtin}_{c}".rstrip("_") for builtin, c in chosen],
               [list(key) + [aggregate(*a, group) for a in chosen] for key, group in groups(rows, ["city", "shop"]).items()])


# --- joining -------------------------------------------------------------------------------------


def join(left, right, left_keys, right_keys, options):
    """The header and the rows. As in SQL, an empty key matches nothing."""
    sides = [(left, left_keys), (right, right_keys)]
    writes = ["-v" not in options or f"-v {i}" in options for i in (1, 2)]
    values = [[c for c in rows[0] if c not in keys and writes[i]] for i, (rows, keys) in enumerate(sides)]
    index = [groups(rows, keys) for rows, keys in sides]
    found = []
    for key in set(index[0]) | set(index[1]):
        both = [[[row[c] for c in values[i]] for row in index[i].get(key, [])] for i in (0, 1)]
        paired = all(both) and all(key)
        if paired and "-v" not in options:
            found += [list(key) + a + b for a in both[0] for b in both[1]]
        if not paired and " 1" in options:
            found += [list(key) + a + [""] * len(values[1]) for a in both[0]]
        if not paired and " 2" in options:
            found += [list(key) + [""] * len(values[0]) + b for b in both[1]]
    names = (left_keys if writes[0] else right_keys) + values[0]
    return names + [c + "_2" * (c in names) for c in values[1]], found


def submit_joins():
    def key():
        return rng.choice([str(rng.randrange(300))] * 9 + [rng.choice(TEXTS)])

    users = [{"name": rng.choice(TEXTS), "id": key(), "region": rng.choice(["n", "s", "s", ""]), "note": rng.choice(TEXTS)}
             for _ in range(200)]
    orders = [{"user": key(), "amount": str(rng.randint(-9, 99)), "note": rng.choice(TEXTS) + "." * 250,
               "region": rng.choice("ns")} for _ in range(4500)]
    write_table("users", users, 2)
    write_table("orders", orders, 2)
    for i, options in enumerate(["", "-a 2", "-v 2", "-a 1 -a 2", "-v 1"]):
        for way in ("", "reduces: 2\n")[:1 if " 1" in options else 2]:
            submit(f"join{i}-{len(way)}", f"input: /users /orders\nsplit: 400K\nreduce: @join {options} id=user\n{way}",
                   *join(users, orders, ["id"], ["user"], options), shuffles=bool(way) or " 1" in options)
    for way in ("", "reduces: 2\n"):
        for name, where, kept, options in (("right", "", users, "-a 1"),
                                           ("where", " and name != a", [u for u in users if u["name"] != "a"], "")):
            submit(f"join-{name}-{len(way)}", f"input: /orders /users\nwhere: amount > 0{where}\n"
                   f"reduce: @join user,region = id,region {options}\n{way}",
                   *join([o for o in orders if int(o["amount"]) > 0], kept,
                         ["user", "region"], ["id", "region"], options), shuffles=bool(way))
    submit("join-columns", "input: /users /orders\nreduce: @join id name = user amount\n",
           *join([{c: u[c] for c in ("id", "name")} for u in users], [{c: o[c] for c in ("user", "amount")} for o in orders],
                 ["id"], ["user"], ""), shuffles=False)


submit_calculations()
submit_aggregates()
submit_joins()
for job, names, result, options in checks:
    check(job, names, result, **options)
