/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/fs/guest/guest_t.h"

#include "fs/data/data_impl.h"

struct kernel kernel_of(struct node *n, const char *directory, uint64_t mount)
{
    return (struct kernel){
        .guests = n->guests, .key = 7, .mount = mount, .rights.directory = directory};
}

void kernel_end(struct kernel *k)
{
    enc_finish(&k->out);
}

static fs_ino make_home(struct volume *v, fs_ino dir, const char *name, uint32_t uid)
{
    const struct volume_attr to = {.uid = uid, .gid = uid};
    struct volume_attr a;
    fs_ino ino = make_dir(v, dir, name);
    T_OK(volume_setattr(v, ino, &root, VOLUME_UID | VOLUME_GID, &to, &a));
    return ino;
}

struct node node_begin(void)
{
    struct node n = {.cluster = fake_cluster_create()};
    n.m = mount_on(n.cluster);
    n.m.v->data->no_marks = true; /* as in raftfsd */
    T_OK(guests_create(n.m.v, &n.guests));
    n.home = make_dir(n.m.v, FS_ROOT, "home");
    n.ann_ino = make_home(n.m.v, n.home, "ann", 1000);
    n.bob_ino = make_home(n.m.v, n.home, "bob", 1001);
    n.ann = kernel_of(&n, "/home/ann", 1);
    n.ann.rights.one_user = true;
    n.ann.rights.uid = n.ann.rights.gid = 1000;
    n.lab = kernel_of(&n, "/home", 2);
    return n;
}

void node_end(struct node *n)
{
    kernel_end(&n->ann);
    kernel_end(&n->lab);
    guests_destroy(n->guests);
    mount_end(&n->m);
    fake_cluster_destroy(n->cluster);
}

struct bytes answer_of(const struct kernel *k)
{
    const size_t head = sizeof(struct fuse_out_header);
    return k->out.n > head ? bytes_of(k->out.p + head, k->out.n - head) : BYTES_NONE;
}

int ask_raw(struct kernel *k, struct bytes request, struct bytes *ret)
{
    struct fuse_out_header out;
    int rc = 0;
    enc_reset(&k->out);
    if (k->relay)
        rc = k->relay(request, &k->out);
    else
        guests_serve(k->guests, k->key, k->mount, &k->rights, request, &k->out);
    if (k->out.n == 0)
        return rc;
    assert_true(k->out.n >= sizeof(out));
    memcpy(&out, k->out.p, sizeof(out));
    assert_int_equal(out.len, k->out.n);
    assert_true(out.error <= 0 && out.error > -512);
    assert_true(out.error == 0 || out.error == -GUEST_NOT_OWNER || out.len == sizeof(out));
    if (ret)
        *ret = answer_of(k);
    return out.error;
}

int ask(struct kernel *k, uint32_t opcode, uint64_t node, const void *fixed, size_t n,
        struct texts more)
{
    struct enc e CLEANUP(enc_finish) = {0};
    struct fuse_in_header h = {.opcode = opcode,
                               .unique = ++k->unique,
                               .nodeid = node,
                               .uid = k->uid,
                               .gid = k->gid,
                               .pid = 42};
    enc_raw(&e, &h, sizeof(h));
    enc_raw(&e, fixed, n);
    if (more.name)
        enc_raw(&e, more.name, strlen(more.name) + 1);
    if (more.other)
        enc_raw(&e, more.other, strlen(more.other) + 1);
    enc_raw(&e, more.data.p, more.data.n);
    h.len = (uint32_t)e.n;
    guest_set_generation(&h, k->generation);
    memcpy(e.p, &h, sizeof(h));
    return ask_raw(k, enc_view(&e), NULL);
}

static const void *answer_at(const struct kernel *k, size_t at, size_t n, void *ret)
{
    struct bytes b = answer_of(k);
    assert_true(b.n >= at + n);
    return memcpy(ret, b.p + at, n);
}

static int64_t entry_of(const struct kernel *k, int rc)
{
    struct fuse_entry_out e;
    if (rc < 0)
        return rc;
    (void)answer_at(k, 0, sizeof(e), &e);
    assert_int_equal(e.entry_valid + e.entry_valid_nsec + e.attr_valid + e.attr_valid_nsec, 0);
    return (int64_t)e.nodeid;
}

int64_t k_lookup(struct kernel *k, uint64_t dir, const char *name)
{
    return entry_of(k, ASK_OF(k, FUSE_LOOKUP, dir, name));
}

int64_t k_mkdir(struct kernel *k, uint64_t dir, const char *name, uint32_t mode)
{
    const struct fuse_mkdir_in in = {.mode = mode};
    return entry_of(k, ASK(k, FUSE_MKDIR, dir, &in, name));
}

int64_t k_create(struct kernel *k, uint64_t dir, const char *name, uint32_t mode, uint64_t *ret_fh)
{
    const struct fuse_create_in in = {.flags = O_RDWR | O_CREAT, .mode = S_IFREG | mode};
    struct fuse_open_out out;
    int rc = ASK(k, FUSE_CREATE, dir, &in, name);
    if (rc == 0) {
        (void)answer_at(k, sizeof(struct fuse_entry_out), sizeof(out), &out);
        *ret_fh = out.fh;
    }
    return entry_of(k, rc);
}

int k_open(struct kernel *k, uint64_t node, int flags, uint64_t *ret_fh)
{
    const struct fuse_open_in in = {.flags = (uint32_t)flags};
    struct fuse_open_out out;
    int rc = ASK(k, flags & O_DIRECTORY ? FUSE_OPENDIR : FUSE_OPEN, node, &in, NULL);
    if (rc == 0) {
        (void)answer_at(k, 0, sizeof(out), &out);
        *ret_fh = out.fh;
    }
    return rc;
}

int k_release(struct kernel *k, uint64_t node, uint64_t fh)
{
    const struct fuse_release_in in = {.fh = fh};
    return ASK(k, FUSE_RELEASE, node, &in, NULL);
}

int k_write(struct kernel *k, uint64_t node, uint64_t fh, const char *text)
{
    const struct fuse_write_in in = {.fh = fh, .size = (uint32_t)strlen(text)};
    struct fuse_write_out out;
    int rc = ASK(k, FUSE_WRITE, node, &in, NULL, NULL, bytes_str(text));
    if (rc == 0) {
        (void)answer_at(k, 0, sizeof(out), &out);
        assert_int_equal(out.size, in.size);
    }
    return rc;
}

int k_flush(struct kernel *k, uint64_t node, uint64_t fh, uint64_t owner)
{
    const struct fuse_flush_in in = {.fh = fh, .lock_owner = owner};
    return ASK(k, FUSE_FLUSH, node, &in, NULL);
}

const char *k_read(struct kernel *k, uint64_t node, uint64_t fh)
{
    const struct fuse_read_in in = {.fh = fh, .size = 4096};
    T_OK(ASK(k, FUSE_READ, node, &in, NULL));
    enc_u8(&k->out, 0);
    return (const char *)k->out.p + sizeof(struct fuse_out_header);
}

int k_chmod(struct kernel *k, uint64_t node, uint32_t mode)
{
    const struct fuse_setattr_in in = {.valid = FATTR_MODE, .mode = mode};
    return ASK(k, FUSE_SETATTR, node, &in, NULL);
}

int k_getattr(struct kernel *k, uint64_t node, struct fuse_attr *ret)
{
    const struct fuse_getattr_in in = {0};
    struct fuse_attr_out out;
    int rc = ASK(k, FUSE_GETATTR, node, &in, NULL);
    if (rc == 0) {
        (void)answer_at(k, 0, sizeof(out), &out);
        *ret = out.attr;
    }
    return rc;
}

const char *k_list(struct kernel *k, uint64_t dir)
{
    uint64_t fh;
    T_OK(k_open(k, dir, O_DIRECTORY, &fh));
    struct fuse_read_in in = {.fh = fh, .size = 128}; /* a few at a time */
    GString *names = g_string_new(NULL);
    for (;;) {
        T_OK(ASK(k, FUSE_READDIR, dir, &in, NULL));
        struct bytes b = answer_of(k);
        if (b.n == 0)
            break;
        while (b.n > 0) {
            struct fuse_dirent e;
            memcpy(&e, b.p, FUSE_NAME_OFFSET);
            size_t n = FUSE_DIRENT_ALIGN(FUSE_NAME_OFFSET + e.namelen);
            assert_true(b.n >= n);
            g_string_append_printf(names, "%s%.*s", names->len ? " " : "", (int)e.namelen,
                                   (const char *)b.p + FUSE_NAME_OFFSET);
            in.offset = e.off;
            b = bytes_of(b.p + n, b.n - n);
        }
    }
    const struct fuse_release_in out = {.fh = fh};
    T_OK(ASK(k, FUSE_RELEASEDIR, dir, &out, NULL));
    enc_reset(&k->out);
    enc_raw(&k->out, names->str, names->len + 1);
    g_string_free(names, TRUE);
    return (const char *)k->out.p;
}

int k_lock(struct kernel *k, uint32_t opcode, uint64_t node, uint64_t fh, uint64_t owner, int type)
{
    const struct fuse_lk_in in = {
        .fh = fh, .owner = owner, .lk = {.end = INT64_MAX, .type = (uint32_t)type, .pid = 42}};
    return ASK(k, opcode, node, &in, NULL);
}

void serve_as_raftfsd(struct guests *guests, const struct kernel *k, uint64_t mount,
                      struct bytes request, struct enc *answer)
{
    struct fuse_in_header in;

    memcpy(&in, request.p, sizeof(in));
    if (in.opcode != GUEST_WATCH) {
        guests_serve(guests, k->key, mount, &k->rights, request, answer);
        return;
    }
    const struct guest_watch_out out = {.advice = GUEST_STAY, .wants_callers = 1};
    const struct fuse_out_header head = {.len = sizeof(head) + sizeof(out), .unique = in.unique};
    enc_raw(answer, &head, sizeof(head));
    enc_raw(answer, &out, sizeof(out));
}
