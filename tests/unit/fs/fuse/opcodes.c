/* SPDX-License-Identifier: Apache-2.0 */
/* How mounts and nodes classify each request. The classes differ on purpose, so a change of one must show here. */
#include "fs/fuse/base/slots.c" /* NOLINT */
#include "fs/fuse/base/lock_fence.h"
#include "fs/fuse/relay/failover.h"
#include "fs/fuse/relay/kernel.h"
#include "fs/guest/impl.h"
#include "tests/lib/t.h"

enum variant { PLAIN, TRUNCATES, FOR_WRITING, UNLOCKS, OF_MAPPING, VARIANTS };

/* PLAIN also stands for the variants of an opcode that have no row. `classify` has the letters. */
static const struct row {
    uint32_t opcode;
    enum variant variant;
    const char *classes;
} rows[] = {
    {FUSE_LOOKUP, PLAIN, "krpaiN"},
    {FUSE_FORGET, PLAIN, "kmsaN"},
    {FUSE_GETATTR, PLAIN, "krpaN"},
    {FUSE_SETATTR, PLAIN, "kmcfpbelNC"},
    {FUSE_READLINK, PLAIN, "krpaN"},
    {FUSE_SYMLINK, PLAIN, "kmcfpbelNC"},
    {FUSE_MKNOD, PLAIN, "kmcfpbelNC"},
    {FUSE_MKDIR, PLAIN, "kmcfpbelNC"},
    {FUSE_UNLINK, PLAIN, "kmcfpbelNC"},
    {FUSE_RMDIR, PLAIN, "kmcfpbelNC"},
    {FUSE_RENAME, PLAIN, "kmcfpbelNC"},
    {FUSE_LINK, PLAIN, "kmcfpbeliNC"},
    {FUSE_OPEN, PLAIN, "krpaoN"},
    {FUSE_OPEN, TRUNCATES, "kmcfpbeloN"},
    {FUSE_OPEN, FOR_WRITING, "krpaloN"},
    {FUSE_READ, PLAIN, "krpahN"},
    {FUSE_WRITE, PLAIN, "kmcfpbehNC"},
    {FUSE_WRITE, OF_MAPPING, "krmcpbehNC"},
    {FUSE_STATFS, PLAIN, "krpaN"},
    {FUSE_RELEASE, PLAIN, "krmaehN"},
    {FUSE_FSYNC, PLAIN, "kmtpaehN"},
    {FUSE_SETXATTR, PLAIN, "kmcpbelNC"},
    {FUSE_GETXATTR, PLAIN, "krpaN"},
    {FUSE_LISTXATTR, PLAIN, "krpaN"},
    {FUSE_REMOVEXATTR, PLAIN, "kmcpbelNC"},
    {FUSE_FLUSH, PLAIN, "krmupaehN"},
    {FUSE_INIT, PLAIN, "kmpbe"},
    {FUSE_OPENDIR, PLAIN, "krpaN"},
    {FUSE_READDIR, PLAIN, "krpaN"},
    {FUSE_RELEASEDIR, PLAIN, "kraN"},
    {FUSE_FSYNCDIR, PLAIN, "krtpaN"},
    {FUSE_GETLK, PLAIN, "krpahN"},
    {FUSE_SETLK, PLAIN, "krcpehN"},
    {FUSE_SETLK, UNLOCKS, "krmtpaehN"},
    {FUSE_SETLKW, PLAIN, "krcpwehN"},
    {FUSE_SETLKW, UNLOCKS, "krmtpaehN"},
    {FUSE_ACCESS, PLAIN, "krpaN"},
    {FUSE_CREATE, PLAIN, "kmcfpbeloiNC"},
    {FUSE_INTERRUPT, PLAIN, "kmsaN"},
    {FUSE_BMAP, PLAIN, "kmpbe"},
    {FUSE_DESTROY, PLAIN, "kmbeN"},
    {FUSE_IOCTL, PLAIN, "krpe"},
    {FUSE_POLL, PLAIN, "krpe"},
    {FUSE_NOTIFY_REPLY, PLAIN, "kmpbe"},
    {FUSE_BATCH_FORGET, PLAIN, "kmsaN"},
    {FUSE_FALLOCATE, PLAIN, "kmcfpbehNC"},
    {FUSE_READDIRPLUS, PLAIN, "kmpbe"},
    {FUSE_RENAME2, PLAIN, "kmcfpbelNC"},
    {FUSE_LSEEK, PLAIN, "krpahN"},
    {FUSE_COPY_FILE_RANGE, PLAIN, "kmcfpbe"},
    {FUSE_SETUPMAPPING, PLAIN, "mpbe"},
    {FUSE_REMOVEMAPPING, PLAIN, "mpbe"},
    {FUSE_SYNCFS, PLAIN, "mpbe"},
    {FUSE_TMPFILE, PLAIN, "kmcpbeloiNC"},
    {STATX_OPCODE, PLAIN, "krpaN"},
    {GUEST_WATCH, PLAIN, "ma"},
    {GUEST_LEAVE, PLAIN, "mbeN"},
    {GUEST_REOPEN, PLAIN, "meN"},
    {GUEST_STAMPS, PLAIN, "maN"},
    {GUEST_RELINK, PLAIN, "mpbeliNC"},
    {GUEST_BIND, PLAIN, "maN"},
    {GUEST_SETTLE, PLAIN, "maN"},
    {GUEST_PROGRESS, PLAIN, "maN"},
    {GUEST_LEASE, PLAIN, "mpaN"},
    {GUEST_RENAMED, PLAIN, "maN"},
};

static void classify(uint32_t opcode, enum variant variant, GString *ret)
{
    struct {
        struct fuse_in_header h;
        union {
            struct fuse_open_in open;
            struct fuse_lk_in lock;
            struct fuse_write_in write;
        } in;
    } q = {.h = {.len = sizeof(q), .opcode = opcode}};
    struct op op = {0};

    memset(&q.in, 0, sizeof(q.in));
    q.in.open.flags = variant == TRUNCATES ? O_TRUNC : variant == FOR_WRITING ? O_WRONLY : 0;
    q.in.lock.lk.type = variant == UNLOCKS ? F_UNLCK : F_RDLCK;
    q.in.write.write_flags = variant == OF_MAPPING ? FUSE_WRITE_CACHE : 0;
    const bool has_handler = op_parse(&op, bytes_of(&q, sizeof(q))) != -ENOSYS;
    const enum request_kind kind = interrupt_classify(&q.h);
    const struct {
        char letter;
        bool applies;
    } classes[] = {{'k', is_known(&q.h)},
                   {'r', is_repeatable(&q.h)},
                   {'m', must_finish(&q.h)},
                   {'c', kind == REQUEST_CHANGES},
                   {'t', kind == REQUEST_COMPLETES},
                   {'u', kind == REQUEST_FLUSHES},
                   {'f', lock_fence_covers(opcode, &q.in)},
                   {'p', opcode_is_call(opcode)},
                   {'s', opcode_row(opcode).classes & OPCODE_SILENT},
                   {'a', kernel_may_repeat(&q.h)},
                   {'w', kernel_waits_for_lock(&q.h)},
                   {'b', relay_is_change((const uint8_t *)&q)},
                   {'e', guest_has_effect(opcode, &q.in)},
                   {'l', guest_ends_leases(opcode, &q.in)},
                   {'o', guest_opens_file(opcode)},
                   {'h', guest_names_handle(opcode)},
                   {'i', guest_finds_file(opcode)},
                   {'N', has_handler},
                   {'C', has_handler && (op.kind->flags & OP_CHANGES)}};

    for (size_t i = 0; i < ARRAY_LEN(classes); i++)
        if (classes[i].applies)
            g_string_append_c(ret, classes[i].letter);
}

static void expect_classes(uint32_t opcode, const char *without_row)
{
    for (enum variant variant = PLAIN; variant < VARIANTS; variant++) {
        g_autoptr(GString) found = g_string_new(NULL);
        const char *expected = without_row;
        for (const struct row *r = rows; r < rows + ARRAY_LEN(rows); r++)
            if (r->opcode == opcode && (r->variant == PLAIN || r->variant == variant))
                expected = r->classes;
        classify(opcode, variant, found);
        if (strcmp(found->str, expected) != 0)
            fail_msg("opcode %u, variant %d: %s, not %s", opcode, variant, found->str, expected);
    }
}

TEST(each_request_of_the_kernel_has_its_classes)
{
    for (uint32_t opcode = 0; opcode < 100; opcode++)
        expect_classes(opcode, opcode <= FUSE_COPY_FILE_RANGE ? "kmpbe" : "mpbe");
    expect_classes(CUSE_INIT, "mpbe");
    expect_classes(GUEST_WATCH - 1, "mpbe");
}

TEST(each_request_of_a_guest_has_its_classes)
{
    for (uint32_t opcode = GUEST_WATCH; opcode <= GUEST_RENAMED; opcode++)
        expect_classes(opcode, "");
    expect_classes(GUEST_WATCH + 100, "mbe");
    expect_classes(UINT32_MAX, "mbe");
}

TEST(a_mount_finds_a_name_where_a_node_does)
{
    for (uint32_t opcode = 0; opcode < 100; opcode++) {
        const struct fuse_in_header h = {.len = sizeof(h), .opcode = opcode};
        const struct opcode_row row = opcode_row(opcode);
        struct op op = {0};
        const bool has_name =
            op_parse(&op, bytes_of(&h, sizeof(h))) != -ENOSYS && op.kind->strings[0] == 'n';
        assert_int_equal(!!(row.classes & OPCODE_NAME), has_name);
        assert_int_equal(row.name_at, has_name ? op.kind->fixed : 0);
    }
}

T_MAIN()
