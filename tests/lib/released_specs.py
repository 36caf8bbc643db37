# SPDX-License-Identifier: Apache-2.0
"""released_specs.py SEED COUNT RELEASED PRESENT - runs the same jobs on a mount of the last release, and on one of this tree.

It runs all written cases, and COUNT generated ones. The present program must give what a case expects. The release may
give something else only if the case has a reason. Prints each such difference.
"""
import collections
import concurrent.futures
import csv
import gzip
import io
import os
import pathlib
import random
import shutil
import sys
import tarfile

FAILS = 'an error'
ANY = 'the same as the release'

# In `spec`, " / " ends a line and % is the directory of the files. `says` is in the error, or in a warning.
# The directory %.home has mode 700. `then` takes the job's directory once the job has ended, and returns the outcome.
# `differs` says why the last release gives something else; each release removes these reasons.
Case = collections.namedtuple('Case', 'files spec want says then differs', defaults=(None,) * 3)

CSV = 'format: csv / header: yes'
NEXT = f'then: / {CSV}'
SALES = {'a': 'city,amount\nRome,1\nOslo,2\nRome,3\n', '.names': 'city,amount\n'}
SWAPPED = {'a': 'id,price\n1,10\n', 'b': 'price,id\n20,2\n'}
SEMICOLONS = {'a': 'Rome;ann;1\nRome;ann;2\nOslo;bob;3\n'}
NESTED = ''.join(f'{row}\1k\3l\5m\4n\5o\2p\n' for row in '123')
PRIVATE = 'map: cat / output: %.home/out'
PAIRS = 'sep: ; / map: @select 1 2 / then:'
ONE = 'x\t1\n'

# The reasons, each an item of "Changes of jobs at level 11" in raftfs-upgrade(7). sh/810 shows
# confinement, and sh/554 inputs that change.
PRIVACY = 'a result is as private as its input'
PIPELINES = 'a pipeline fails with any of its commands'
ERRORS = 'warnings of wrong results are errors'
ONE_REDUCE = 'a reduce command runs once'
CONTENTS = 'a resume compares contents'
LISTING = 'a job reads each file once, or says what it cannot read'
UNICODE = '@words and @grep know Unicode'
SPREADSHEETS = 'what spreadsheets add is no row'
FORMULAS = 'text stays text in a report'
EXPANSION = 'the expansion of input has a limit'


def archive():
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode='w') as tar:
        member = tarfile.TarInfo('log')
        member.size = 6
        tar.addfile(member, io.BytesIO(b'ERROR\n'))
    return {'a': packed.getvalue()}


def where(condition, rows, want, **named):
    return Case({'a': 'k\n' + rows}, f'{CSV} / where: {condition} / map: @select k', want, **named)


def items(files, spec, want, **named):
    return Case(files, 'each: ' + spec, want, **named)


def unchanged(data):
    return Case({'a': data}, 'map: wc -c', f'{len(data)}\n')


def read_by_next_job(job):
    return submit(job.with_name(job.name + '-next'), f'after: {job.name} / input: /jobs/{job.name}/out / map: cat')


def storage(job):
    published = job.parents[1] / f'{job.name}.home/out/part-00000'
    return 'linked' if published.samefile(job / 'out/part-00000') else 'copied', ''


def seen_by_others(job):
    return 'open' if (job / 'out').stat().st_mode & 0o077 else 'closed', ''


def again(change, spec):
    """Changes the input directory after a first job, and gives the outcome of a second one."""
    def run_again(job):
        change(job.parents[1] / job.name)
        return submit(job.with_name(job.name + '-next'), spec.replace('%', '/' + job.name))
    return run_again


def listed(change, want, pattern='%', **named):
    return Case({'a': ONE}, 'reduce: @sum', want, then=again(change, f'input: {pattern} / reduce: @sum'), differs=LISTING, **named)


def copy_into(name):
    return lambda inputs: shutil.copytree(inputs, inputs / name, ignore=lambda *_: [name])


def seen_once_input_is_closed(job):
    def close(inputs):
        shutil.chown(inputs / 'a', os.geteuid() or 'nobody')
        (inputs / 'a').chmod(0o600)
    again(close, 'input: % / map: cat')(job)
    return seen_by_others(job.with_name(job.name + '-next'))


def resumed(spec, want, change=lambda file: None, limits='', **named):
    """A batch of three files with a bad second one. `change` gets the first one before the resume."""
    def resume(job):
        try:
            (job / 'ctl').write_text(f'resume {limits}\n')
        except OSError:
            return FAILS, job.with_name('last-error').read_text('utf-8')
        return outcome(job)

    def change_and_resume(job):
        # An incremental job lists its inputs again after its first result, and 0.7.0 may give that listing to a resume.
        if 'every:' in spec:
            resume(job)
        change(job.parents[1] / job.name / 'a')
        return resume(job)
    return items({'a': '1\n', 'b': 'x\n', 'c': '3\n'}, spec + ' / tries: 1', want, then=change_and_resume, **named)


WRITTEN = [
    Case({'a': 'to be or not to be\n'}, 'map: @words / reduce: @top 2', 'be\t2\nto\t2\n'),
    Case({'a': gzip.compress(b'x\n')}, 'map: zcat | sort', 'x\n'),
    Case({'a.gz': gzip.compress(b'x\n')}, 'map: zcat | wc -l', FAILS),
    Case({'a.gz': gzip.compress(b'x\n')}, 'files: %/a.gz / map: zcat a.gz; cat', 'x\nx\n'),
    Case({'a': 'x\n', 's': '#!/bin/sh\ntr x y\n'}, 'input: %/a / map: %/s', 'y\n'),
    Case({'a': 'x\n'}, 'map: cat # no MR_OUT / then: / map: cat', 'x\n'),
    Case({'a': 'x\n'}, 'feed: files / map: cat i?/*', 'x\n'),
    Case({'a': '{"k":1}\n'}, 'format: jsonl / feed: files / map: @select .k / reduce: cat in/*', '1\n'),
    Case(archive(), 'map: grep -ac ERROR', FAILS, says='not text', differs=ERRORS),
    Case(archive(), 'split: file / map: grep -ac ERROR', '1\n'),
    Case(archive(), 'map: @grep ^ERROR', FAILS),
    # Headers between stages.
    Case(SALES, f'{CSV} / files: %/.names / reduce: cat ".names" - / {NEXT} / reduce: @count', 'Oslo,1\nRome,2\n'),
    Case(SALES, f'{CSV} / map: cat / {NEXT} / reduce: @count', FAILS, says='out-columns'),
    Case(SALES, f'{CSV} / map: tr a-z A-Z / {NEXT} / map: cat', FAILS, says='out-columns', differs=ERRORS),
    Case({'a': 'x,y\nk,v\na,1\n'}, f'{CSV} / map: cat / {NEXT} / map: @select v', '1\n'),
    Case({'a': '# GDP\nland,2025\nDE,4\n'}, 'format: csv / header: 2 / map: @select 2', '4\n', says='a row'),
    # The order of columns.
    Case(SWAPPED, f'{CSV} / map: awk \'BEGIN {{ FS = "," }} {{ print $1 }}\'', '1\n2\n', says='column order'),
    Case({'a': 'x,y\n5,0\n0,5\n', 'b': 'y,x\n7,0\n0,7\n'},
         f'{CSV} / split: file / map: awk \'BEGIN {{ FS = "," }} {{ print $NR }}\'', '5\n5\n0\n0\n', says='skip-lines'),
    Case(SWAPPED, f'{CSV} / reduce: cat', '1,10\n2,20\n'),
    Case(SWAPPED, f'{CSV} / map: case $MR_INPUT in */a) cut -d, -f1;; *) cut -d, -f2;; esac', '1\n20\n', says='skip-lines'),
    Case(SWAPPED, 'input: %/a %/b / sep: , / header: yes / map: cat / reduce: @join -v 2', '20,2\n'),
    Case({**SWAPPED, 'b': 'tax,id,price\n0,2,20\n'}, f'{CSV} / map: cut -d, -f1', FAILS, says='is column 2 here', differs=ERRORS),
    Case(SWAPPED, f'{CSV} / map: @select 1', FAILS),
    # Later stages without sep.
    Case(SEMICOLONS, f'{PAIRS} / reduce: @top 1', 'Rome;ann\t2\n'),
    Case(SEMICOLONS, f'{PAIRS} / where: 1 = "Oslo;bob" / map: @select 1', 'Oslo;bob\n'),
    Case(SEMICOLONS, f'{PAIRS} / reduce: @sort -u -k1,1', 'Oslo;bob\nRome;ann\n'),
    Case(SEMICOLONS, f'{PAIRS} / reduce: @sort -k2,2r', FAILS, says='set sep'),
    Case(SEMICOLONS, f'{PAIRS} / reduce: @distinct', FAILS, says='set sep'),
    Case(SEMICOLONS, f'{PAIRS} / sep: ; / reduce: @sort -u -k1,1 -k3,3', 'Oslo;bob\nRome;ann\n', says='no field'),
    Case({'a': 'x\t1\n', 'b': 'no data\n'}, 'split: file / map: cat / then: / split: file / reduce: @sort -k2,2',
         'no data\nx\t1\n'),
    # Constants.
    where('k = "a\u00a0b"', 'a b\na\u00a0b\n', 'a\u00a0b\n'),
    where('k != "1\u20132"', '1-2\n', '1-2\n'),
    where('k >= "a\u00a0b"', 'a\nb\n', 'b\n'),
    where('k = a\u00a0b', 'c\na\u00a0b\n', 'a\u00a0b\n'),
    where('k = 1\u20132', '1-2\n1\u20132\n', FAILS, says='in quotes'),
    where('k=>50K', '<=50K\n>50K\n', '>50K\n'),
    where('k = >2', '3\n>2\n', '>2\n'),
    where('k ~ a&&b', 'a\na&&b\n', 'a&&b\n'),
    where('k=>5', '4\n6\n', FAILS, says='is not one of'),
    Case({'a': 'k\tn\u00a0a\n'}, 'null: n\u00a0a / map: @select 1 2', 'k\t\n', says='U+00A0'),
    where('k=>50K', 'a\n', FAILS, says='in quotes'),
    where('k > "2026-09-01 12:00+02"', '2026-09-01 11:00Z\n', '2026-09-01 11:00Z\n'),
    # Tables.
    Case({'a': 'k\na\n\n'}, f'{CSV} / map: @select - / reduce: @count', '2\n'),
    Case({'a': 'k, n\n"a", "b"\n'}, f'{CSV} / map: @select n', 'b\n'),
    Case({'a': 'not set\n'}, 'null: "not set" / map: @select 1', FAILS),
    Case({'a': '"a \\"b\\"",1\n'}, 'format: csv / reduce: @count', FAILS, says='backslash'),
    Case({'a': 'USER PID CMD\nann 1 sh\nbob 2 ls -l\n'}, 'sep: BLANKS / header: yes / map: @select PID', '1\n2\n',
         says='number of fields'),
    Case({'a': 'x y\n1 4 10\n'}, 'sep: BLANKS / header: yes / map: @select x', FAILS),
    Case({'a': '1, "a"\n'}, 'format: csv / map: @select 2', FAILS, says='trim: no'),
    Case({'a': 'k\t1\n', 'b': 'k\t2\n'}, 'input: %/* %/b / reduce: @join', FAILS),
    Case({'a.gz': gzip.compress((b'x' * 999 + b'\n') * 1500)}, 'disk: 1M / tries: 1 / map: @identity', FAILS),
    # Text and binary files.
    Case({'a': NESTED}, "skip-bad: 1 / map: awk '/^2/ { exit 1 } { print substr($0, 1, 1) }'", '1\n3\n'),
    Case({'a': NESTED[:-1]}, 'map: wc -l', '3\n'),
    unchanged(b'\xff\xd8\xff\xe0\0\x10JFIF\0\1'),
    unchanged(b'\n\5alice\x12\4Rome'),
    unchanged(b'\n\3ann\x12\3Ulm'),
    unchanged(b'\x82\xa2id\1\xa1n\4'),
    Case({'a.gz': gzip.compress(b'\n\5alice\x12\4Rome')}, 'map: wc -c', '13\n'),
    # Private jobs.
    Case({'a': 'x\n'}, PRIVATE, 'closed', then=seen_by_others),
    Case({'a': 'x\n'}, PRIVATE, 'linked', then=storage),
    Case({'a': 'x\n'}, PRIVATE, 'x\n', then=read_by_next_job),
    Case({'a': 'x\n'}, 'map: cat', 'closed', then=seen_once_input_is_closed, differs=PRIVACY),
    # Items.
    items({'a': 'x', 'b': '', 'c.gz': 'xyz'}, 'file / map: wc -c <"$1"', '1\n0\n3\n'),
    items({'a': 'x\n', 'part-1': 'y\n'}, 'file / map: tr xy XY <"$1" >"$2"', 'Y\na: X\n'),
    items({'a': 'x\n', 'b': 'y\n'}, 'file / skip-bad: 1 / tries: 1 / map: grep y "$1" >"$2.txt"', 'b.txt: y\n'),
    items({'a': 'x\n', 'b': 'y\n'}, 'file / ok-exit: 0 1 / map: grep y "$1"', 'y\n'),
    items({'a': 'x\n', 'b': 'x\n'}, 'file / map: cat "$1" / reduce: @count', 'x\t2\n'),
    items({'a': 'a b\n$c\n'}, 'line / map: echo "<$1>"', '<a b>\n<$c>\n'),
    items({'a': '2\n1\n'}, 'line / map: seq "$1" / then: / reduce: @count', '1\t2\n2\t1\n'),
    items({'a': '6\nx\n'}, 'line / skip-bad: 1 / tries: 2 / map: factor "$1"', '6: 2 3\n'),
    items({'a': 'x y\n', 'b': 'z\n'}, 'file / skip-bad: 3 / map: wc -w <"$1" / then: / reduce: @sort -n / output: %.home/out',
          '1\n2\n'),
    # Resumed batches.
    resumed('file / skip-bad: 1 / map: grep -v x "$1" >"$2"', 'a: 1\nc: 3\n', os.unlink),
    resumed('file / skip-bad: 1 / map: grep -v x "$1" >"$2"', 'c: 3\nd: 1\n', lambda a: a.rename(a.with_name('d'))),
    resumed('file / skip-bad: 1 / every: 1h / map: grep -v x "$1"', '3\n', os.unlink),
    resumed('line / skip-bad: 1 / map: factor "$1"', '3: 3\n', os.unlink),
    resumed('file / map: grep -v x "$1"', '1\n3\n', limits='skip-bad: 1'),
    resumed('file / skip-bad: 1 / map: grep -v x "$1"', '3\n1\n', lambda a: (shutil.copy(a, a.with_name('d')), a.unlink()),
            differs=CONTENTS),
    # Pipelines and reduces.
    Case({'a': 'a\n'}, "tries: 1 / map: sh -c 'cat; exit 3' | cat", FAILS, differs=PIPELINES),
    Case({'a': 'a\n'}, "pipefail: no / map: sh -c 'cat; exit 3' | cat", 'a\n'),
    Case({'a': 'a\n'}, 'map: grep x | sort; yes | head -n 1', 'y\n'),
    Case({'a': 'a b c d e f g h\n'}, 'feed: files / map: @words / reduce: cat in/* | wc -l', '8\n', differs=ONE_REDUCE),
    # Which files are read.
    listed(copy_into('old'), FAILS, says='/**'),
    listed(copy_into('_temporary'), ONE, '%/**'),
    listed(lambda inputs: (inputs / 'b').symlink_to('gone'), FAILS),
    listed(lambda inputs: (inputs / 'current').symlink_to('a'), ONE),
    Case({'a': ONE}, 'input: %/** / reduce: @sum / output: %/total', ONE, differs=LISTING,
         then=again(lambda _: None, 'input: %/** / reduce: @sum / output: %/total / overwrite: yes')),
    Case({'a.gz': gzip.compress(b'x\n')}, 'expansion: any / map: cat', 'x\n', differs=EXPANSION),
    # Text as people save it.
    Case({'a': 'GRÜN grün\n'}, 'map: @words -i / reduce: @count', 'grün\t2\n', differs=UNICODE),
    Case({'a': 'a\nb\n'.encode('utf-16')}, 'map: @grep b', 'b\n', differs=UNICODE),
    Case({'a': 'grün\n'.encode('latin-1')}, 'map: @words', FAILS, says='encoding', differs=UNICODE),
    Case({'a': 'one\rtwo\r'}, 'map: @grep two', 'two\n', differs=UNICODE),
    Case({'a': 'grün\n'}, 'env: LC_ALL=C.UTF-8 / map: wc -m', '5\n', differs='env replaces the default of a variable'),
    Case({'a.gz': gzip.compress(b'x\n')}, 'split: file / map: wc -l', FAILS, says='stays compressed', differs=ERRORS),
    Case({'a': 'sep=,\r\n1,2\r\n,\r\n'}, 'format: csv / map: @select 1 2', '1,2\n', differs=SPREADSHEETS),
    Case({'a': 'k\n=1\n'}, f'{CSV} / map: @select k / out-header: yes', "k\n'=1\n", says='out-formulas', differs=FORMULAS),
    # Incremental jobs with their output inside their input.
    items({'a': 'x\n'}, 'file / map: tr x y <"$1" >"$2.txt" / every: 1h / output: %/made', 'a.txt: y\n'),
    Case({'a': 'x\nx\n'}, 'reduce: @count / every: 1h / output: %/counts', 'x\t2\n'),
]


def table(rows, sep=',', **dialect):
    text = io.StringIO()
    csv.writer(text, delimiter=sep, **{'lineterminator': '\n', **dialect}).writerows(rows)
    return text.getvalue()


def sales(rng, cities=('Rome', 'Oslo', 'New York', 'Köln')):
    return [(rng.choice(cities), rng.choice(['ann', 'bob']), rng.randrange(1, 99)) for _ in range(rng.choice([3, 9, 120]))]


def shuffled_columns(rng):
    """A command prints the amounts. It finds them by their position, or by the header."""
    sep, keys = rng.choice([(',', 'format: csv'), (';', 'format: csv / sep: ;'), ('|', 'sep: |')])
    by_header = (f'python3 -Sc \'import csv, os, sys; names, = csv.reader([os.environ["MR_HEADER"]], delimiter="{sep}"); '
                 f'[print(r["amount"]) for r in csv.DictReader(sys.stdin, names, delimiter="{sep}")]\'')
    command = rng.choice([
        f"cut -d'{sep}' -f3",
        f"awk -v 'FS={sep}' '{{ print $NF }}'",
        f"while IFS='{sep}' read a b c; do echo $c; done",
        f"echo n; awk -F'{sep}' 'FNR == 1 {{ for (i = 1; $i != \"amount\"; i++); next }} {{ print $i }}' in/* / feed: files",
        by_header,
        by_header])
    files, want, order, reordered = {}, '', [0, 1, 2], False
    for name in 'abc':
        rows = sales(rng, [f'a{sep}b', 'a "b"', '', 'a\nb' if 'csv' in keys else 'c']) if command == by_header else sales(rng)
        want += ''.join(f'{row[2]}\n' for row in rows)
        files[name] = table([[row[i] for i in order] for row in [('city', 'user', 'amount'), *rows]], sep,
                            lineterminator=rng.choice(['\n', '\r\n']))
        reordered |= order != sorted(order)
        rng.shuffle(order)
    split = rng.choice(['1K', '1M', 'file'])
    return Case(files, f'{keys} / header: yes / split: {split} / map: {command}', want,
                'column order' if reordered and (command != by_header or split == 'file') else None)


def printed_header(rng):
    """A command prints a header for the next stage."""
    rows, names = sales(rng), rng.choice(['city,user,amount', 'town,who,total', 'town,2025,2026'])
    command = rng.choice([
        'cat .names -', "cat '.names' -", 'cat -- .names -', 'head -n 1 .names; cat', 'cat <.names; sort', 'awk 1 .names -',
        'sed "" .names -', 'grep -h . .names -', 'sh .s', f'echo {names}; cat', f"sed '1i{names}'",
        f"awk -v h={names} 'FNR <= 1 {{ print h }} 1'", f'echo "$H"; cat / env: H={names}'])
    reads = rng.choice([f'@select {names[:4]}', '@select 1', 'cut -d, -f1', '@identity'])
    files = {'a': table([('city', 'user', 'amount'), *rows]), '.names': names + '\n', '.s': 'cat .names -'}
    spec = f'{CSV} / files: %/.names %/.s / {rng.choice(["map", "reduce"])}: {command} / {NEXT} / map: {reads} / reduce: @count'
    return Case(files, spec, table(sorted(collections.Counter(row[0] for row in rows).items())))


def ordinary(rng):
    """Any combination of everyday keys, on files that are alike."""
    sep, keys = rng.choice([('\t', 'format: line'), ('\t', 'format: tsv'), (',', 'format: csv'), (';', 'sep: ;')])
    header = rng.choice([[], [('city', 'user', 'amount')]])
    lines = [keys, f'header: {"yes" if header else "no"}', rng.choice(['', '', 'where: 3 > 9', 'where: 1 != "New York"']),
             'map: ' + rng.choice(['@select 1 3', '@select 2 3', f"cut -d'{sep}' -f1,3", f"awk -F'{sep}' '{{ print $2 FS $3 }}'"]),
             'reduce: ' + rng.choice(['none', '@count', '@sum', '@max', '@avg', '@distinct', '@uniq', '@top 2', '@sort -k2,2n', 'uniq'])]
    later = rng.choice([None, 'reduce: @count', 'reduce: @uniq', 'reduce: @sort -r', 'map: wc -l', 'map: @grep o', 'map: @select 1'])
    whole_lines = later and sep == ';' and rng.random() < 0.5
    if later:
        lines += ['then:', '' if whole_lines else keys, later]
    files = {name: table(header + sales(rng), sep) for name in 'ab'}
    return Case(files, ' / '.join(lines), ANY)


def run(mount, name, case):
    """Returns the result or FAILS, and the warnings or the error."""
    (mount / name).mkdir()
    (mount / f'{name}.home').mkdir(0o700)
    for file, data in case.files.items():
        (mount / name / file).write_bytes(data.encode() if isinstance(data, str) else data)
        (mount / name / file).chmod(0o755)
    spec = case.spec if case.spec.startswith('input') else 'input: % / ' + case.spec
    job = mount / 'jobs' / name
    first = submit(job, spec.replace('%', '/' + name))
    return case.then(job) if case.then else first


def submit(job, spec):
    try:
        job.with_suffix('.job').write_bytes((spec.replace(' / ', '\n') + '\n').encode())
    except OSError:
        return FAILS, job.with_name('last-error').read_text('utf-8')
    return outcome(job)


def outcome(job):
    if not (job / 'wait').read_text().startswith(('done', 'kept')):
        return FAILS, (job / 'error').read_text('utf-8')
    warnings = [line for line in (job / 'status').read_text('utf-8').splitlines() if line.startswith('warning')]
    parts = sorted(job.glob('out/part-*'))
    extra = ''.join(f'{file.name}: {file.read_text()}' for file in sorted(job.glob('out/[!.]*')) if file not in parts)
    return b''.join(part.read_bytes() for part in parts).decode() + extra, '\n'.join(warnings)


def compare(case, released, present, allowed):
    """Yields what is wrong."""
    (theirs, why), (got, said) = released, present
    if got == FAILS if case.want == ANY else got != case.want:
        yield f'expected {case.want[:200]!r}, got {got[:200]!r} {said}'
    if case.says not in said if case.says else said and got != FAILS:
        yield f'expected the message {case.says!r}, got {said!r}'
    if theirs != got and case.differs:
        allowed[case.differs].append(case.spec)
    elif theirs != got:
        yield f'the release gives {theirs[:200]!r} {why}, not {got[:200]!r}'
    elif case.differs and case in WRITTEN:
        yield 'the release does not differ, so remove the reason'


def main():
    seed, count, *mounts = sys.argv[1:]
    rng = random.Random(seed)
    kinds = [shuffled_columns, printed_header, ordinary, ordinary]
    cases = WRITTEN + [kinds[i % len(kinds)](rng) for i in range(int(count))]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        outcomes = pool.map(lambda m: [run(pathlib.Path(m), f'j{i}', case) for i, case in enumerate(cases)], mounts)
    allowed = collections.defaultdict(list)
    faults = [f'{case.spec}\n    {fault}' for case, *both in zip(cases, *outcomes) for fault in compare(case, *both, allowed)]
    for reason, specs in sorted(allowed.items()):
        print(f'{reason}:', *specs, sep='\n    ')
    print(f'{len(cases)} specs, {len(faults)} faults', *faults, sep='\n')
    return bool(faults)


sys.exit(main())
