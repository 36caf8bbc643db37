# SPDX-License-Identifier: Apache-2.0
"""SQLite, PostgreSQL and Redis. Their caches are smaller than their data, or they restart, so they read what they wrote."""
import contextlib
import fcntl
import glob
import os
import re
import socket
import sqlite3
import struct
import tempfile

from program import BRANCHES, WRITERS, Busy, Error, Program, Wrong, balances, expect, overwrite, run, transfer

HISTORY = 16  # commits after which the history is emptied, so that files both grow and shrink


class Bank(Program):
    """The SQL that both databases run. A subclass has `sql`, which returns rows, and the number of accounts `per_branch`."""

    def schema(self):
        return ["create table accounts(id int primary key, balance int, padding text)",
                "create index by_balance on accounts(balance)",
                "create table commits(writer int primary key, number int)",
                "create table history(writer int, number int, padding text, primary key(writer, number))",
                "insert into commits values (0, 0), (1, 0)",
                f"with recursive n(i) as (select 1 union all select i + 1 from n where i < {self.per_branch * BRANCHES}) "
                f"insert into accounts select i, 0, '{'x' * 700}' from n"]

    def read_tables(self):
        numbers = [number for number, in self.sql("select number from commits order by writer")]
        expect(len(numbers), len(WRITERS), "the rows of the table `commits`")
        expect(self.sql(f"select id % {BRANCHES}, balance, count(padding) from accounts group by 1, 2 order by 1, 2"),
               [(branch, balance, self.per_branch) for branch, balance in enumerate(balances(numbers))],
               f"(branch, balance, accounts) after commits {numbers}")
        expect(self.sql("select writer, number from history order by 1, 2"),
               [(writer, n) for writer, last in enumerate(numbers) for n in range(max(1, last - last % HISTORY), last + 1)],
               f"the history after commits {numbers}")
        return numbers

    def read(self):
        self.sql("begin")
        numbers = self.read_tables()
        self.sql("commit")
        return numbers

    def transact(self, begin, number):
        source, target = transfer(number)
        self.sql(begin)
        expect(self.sql(f"update commits set number = number + 1 where writer = {self.writer} returning number"),
               [(number,)], "the number of the next commit")
        self.exposed("after the first change of a transaction", 0.2)
        self.sql(f"update accounts set balance = balance - {number} where id % {BRANCHES} = {source}")
        self.exposed("in the middle of a transfer", 0.3)
        self.sql(f"update accounts set balance = balance + {number} where id % {BRANCHES} = {target}")
        self.sql(f"delete from history where writer = {self.writer} and number < {number - number % HISTORY}")
        self.sql(f"insert into history values ({self.writer}, {number}, '{self.random.randbytes(3000).hex()}')")
        self.exposed("before a commit", 0.4)
        if self.random.random() < 0.3:
            expect(self.read_tables()[self.writer], number, "the transaction's own commit number")
        self.sql("commit")


class Sqlite(Bank):
    # In the mode DELETE, only EXTRA makes a commit survive a power loss.
    MODES = {"sqlite-delete": ("delete", "extra"), "sqlite-truncate": ("truncate", "full"),
             "sqlite-persist": ("persist", "full"), "sqlite-wal": ("wal", "full"), "sqlite-wal-normal": ("wal", "normal")}
    per_branch = 16
    connection = None

    def sql(self, statement):
        try:
            self.connection = self.connection or sqlite3.connect(f"{self.data}/db", isolation_level=None, timeout=1)
            return self.connection.execute(statement).fetchall()
        except sqlite3.IntegrityError as e:
            raise Wrong(f"{statement:.40}: {e}") from e
        except sqlite3.DatabaseError as e:  # "malformed" proves nothing, because SQLite also says so after EIO
            raise (Busy if "lock" in str(e) else Error)(f"{statement:.40}: {e}") from e

    def create(self):
        self.start()
        for statement in self.schema():
            self.sql(statement)
        self.connection.close()

    def start(self):
        self.journal, self.synchronous = self.MODES[self.name]
        for setting in (f"synchronous = {self.synchronous}", f"journal_mode = {self.journal}", "cache_size = 8",
                        "wal_autocheckpoint = 100", "temp_store = memory"):
            self.sql(f"pragma {setting}")

    def commit(self, number):
        self.transact("begin immediate", number)
        if self.journal == "wal":
            self.exposed("after a commit")
            if self.random.random() < 0.2:
                (is_busy, _, _), = self.sql(f"pragma wal_checkpoint({self.random.choice(('full', 'truncate'))})")
                return not is_busy
        return self.synchronous != "normal"

    def audit(self):
        verdict = " ".join(line for line, in self.sql("pragma integrity_check"))
        if re.search("unable to get the page|failed to (get|read)", verdict, re.I):
            raise Error(f"integrity_check: {verdict}")
        expect(verdict, "ok", "integrity_check")

    def damage(self):
        """An index forgets how many entries it has."""
        (offset,), = self.sql("select (rootpage - 1) * page_size from sqlite_master, pragma_page_size where name = 'by_balance'")
        self.connection.close()
        self.connection = None
        overwrite(f"{self.data}/db", offset + 3, b"\0\1")

    def after_error(self):
        if self.connection and self.connection.in_transaction:
            self.sql("rollback")


class Browser(Sqlite):
    """For all its life it keeps its database and its log locked, and two files without a name open."""

    MODES = {"browser": ("truncate", "full")}
    drafts = None  # the temporary files, with their texts

    def start(self):
        self.log = open(f"{self.data}/log", "ab", buffering=0)
        fcntl.flock(self.log, fcntl.LOCK_EX)
        self.sql("pragma locking_mode = exclusive")
        super().start()

    def commit(self, number):
        if not self.drafts:
            unlinked = tempfile.NamedTemporaryFile(dir=self.data, buffering=0, delete=False)
            os.unlink(unlinked.name)
            self.drafts = dict.fromkeys((unlinked, tempfile.TemporaryFile(dir=self.data, buffering=0)), b"")
        line = b"%09d\n" % number
        for draft, text in self.drafts.items():
            expect(os.pread(draft.fileno(), 100, 0), text, "a temporary file")
            os.pwrite(draft.fileno(), line, 0)
            self.drafts[draft] = line
        self.log.write(line)
        return super().commit(number)

    def after_error(self):
        drafts, self.drafts = self.drafts, None
        for draft in drafts or ():
            with contextlib.suppress(OSError):
                draft.close()
        super().after_error()


def connect_to(path):
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(path)
        return connection.makefile("rwb")


class Postgres(Bank):
    USER = {"user": 65534, "group": 65534, "extra_groups": ()}  # the server refuses to run as root
    SETTINGS = ("listen_addresses=", "shared_buffers=256kB", "max_connections=8", "dynamic_shared_memory_type=sysv",
                "checkpoint_timeout=30s", "min_wal_size=2MB", "max_wal_size=8MB", "autovacuum=off", "jit=off")
    CORRUPTION = "XX001", "XX002", "23505"  # of data, of an index, and a duplicate key
    BUSY = "57P03", "57014"  # the server recovers; the query was cancelled
    per_branch = 60
    stream = None

    def create(self):
        os.chown(self.data, self.USER["user"], self.USER["group"])
        run("initdb", "-D", self.data, "-U", "test", "-A", "trust", "--no-sync", "--no-locale", "--data-checksums",
            "--wal-segsize=1", **self.USER)
        # Each recovery syncs all files, and the templates have two thirds of them.
        statements = [*self.schema(), "create extension amcheck", "update pg_database set datistemplate = false",
                      "drop database template0", "drop database template1"]
        run("postgres", "--single", "-F", "-D", self.data, "-c", "exit_on_error=on", "postgres",
            input="\n".join([*statements, ""]).encode(), **self.USER)
        run("pg_resetwal", self.data, **self.USER)  # leaves one segment to copy
        for path in glob.glob(f"{self.data}/**/*_fsm", recursive=True):  # the server can do without them
            os.unlink(path)

    def start(self):
        os.chown(self.home, self.USER["user"], self.USER["group"])
        for lock in f"{self.data}/postmaster.pid", f"{self.home}/.s.PGSQL.5432.lock":  # a kill can leave them empty
            with contextlib.suppress(FileNotFoundError):
                os.unlink(lock)
        self.start_server(self.connect, "postgres", "-D", self.data, "-k", self.home, "-p", "5432",
                          *(f"--{setting}" for setting in self.SETTINGS), **self.USER)

    def connect(self):
        self.stream = connect_to(f"{self.home}/.s.PGSQL.5432")
        self.request(b"", b"\0\3\0\0user\0test\0database\0postgres\0\0")

    def request(self, kind, body):
        """Speaks the wire protocol, because a psql for each statement would cost more than all the rest."""
        stream, self.stream = self.stream, None  # until the server is ready again
        stream.write(kind + struct.pack("!i", len(body) + 4) + body)
        stream.flush()
        rows, error = [], {}
        while not self.stream and len(header := stream.read(5)) == 5:
            kind, size = struct.unpack("!ci", header)
            body = stream.read(size - 4)
            if kind == b"D":
                rows.append(tuple(self.columns(body[2:])))
            elif kind == b"E":
                error = {field[:1]: field[1:] for field in body.decode(errors="replace").split("\0")}
            elif kind == b"Z":
                self.stream = stream
        if error:
            raise (Wrong if error["C"] in self.CORRUPTION else Busy if error["C"] in self.BUSY else Error)(error["M"])
        if not self.stream:
            raise ConnectionError("the server has closed the connection")
        return rows

    @staticmethod
    def columns(row):
        while row:
            end = 4 + max(0, *struct.unpack_from("!i", row))
            text, row = row[4:end].decode(), row[end:]
            yield int(text) if text.lstrip("-").isdigit() else text

    def sql(self, statement):
        if not self.stream:
            self.await_server(self.connect)
        return self.request(b"Q", statement.encode() + b"\0")

    def commit(self, number):
        if self.random.random() < 0.3:
            self.sql(self.random.choice(("checkpoint", "vacuum accounts, commits, history")))
        self.transact("begin", number)
        self.exposed("after a commit")
        return True

    def audit(self):
        for table in "accounts", "commits", "history":
            expect(self.sql(f"select msg from verify_heapam('{table}')"), [], f"amcheck of {table}")
        for index in "accounts_pkey", "by_balance", "commits_pkey", "history_pkey":
            self.sql(f"select bt_index_parent_check('{index}', true)")

    def damage(self):
        (path,), = self.sql("select pg_relation_filepath('by_balance')")
        self.stream.close()
        self.server.terminate()
        self.server.wait()
        overwrite(f"{self.data}/{path}", 16000, b"damage")
        self.start()

    def after_error(self):
        self.sql("rollback")
        if self.random.random() < 0.3:  # stands for the timer, whose shortest period is 30 seconds
            self.sql("checkpoint")


class Redis(Program):
    def create(self):
        self.start()
        self.server.terminate()
        self.server.wait()

    def start(self):
        self.start_server(self.connect, "redis-server", "--port", "0", "--unixsocket", f"{self.home}/socket", "--dir",
                          self.data, "--appendonly", "yes", "--appendfsync", "always", "--save", "")

    def connect(self):
        self.stream = connect_to(f"{self.home}/socket")
        self.send("dbsize")
        self.receive()

    def send(self, *commands):
        self.stream.write("".join(f"{command}\r\n" for command in commands).encode())
        self.stream.flush()

    def receive(self):
        line = self.stream.readline().decode().strip()
        if not line:
            raise ConnectionError("the server has closed the connection")
        if line[0] == "-":
            raise (Busy if line.startswith("-LOADING") else Error)(line)
        if line[0] == "*":
            return [self.receive() for _ in range(int(line[1:]))]
        if line[0] == "$":
            return 0 if line == "$-1" else int(self.stream.readline())
        return line[1:]

    def read(self):
        self.send(f"mget number {' '.join(map(str, range(BRANCHES)))}")
        number, *got = self.receive()
        expect(got, balances([number]), f"the balances after commit {number}")
        return [number]

    def commit(self, number):
        if self.random.random() < 0.1:
            self.send("info persistence")
            if b"aof_rewrite_in_progress:0" in self.stream.read(int(self.stream.readline()[1:] or 0) + 2):
                self.send("bgrewriteaof")
                self.receive()
        source, target = transfer(number)
        commands = ("multi", f"decrby {source} {number}", f"set padding {'x' * self.random.randrange(1, 9000)}",
                    f"incrby {target} {number}", "incr number", "exec")
        self.send(*commands)
        self.exposed("while the server commits")
        for _ in commands:
            self.receive()
        return True

    def audit(self):
        """Redis reads its files only when it starts."""
        self.server.kill()
        self.server.wait()
        self.start()

    def damage(self):
        self.server.terminate()
        self.server.wait()
        for path in glob.glob(f"{self.data}/**/*.aof", recursive=True):
            overwrite(path, 0, b"damage\n")

    def after_error(self):
        self.await_server(self.connect)
