/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/fs/guest/parking_t.h"

struct node rival;
struct server servers[NODES + 1];
struct kernel ann;
uint64_t f, fh;
int (*on_network)(uint32_t opcode, bool is_reply);

static int carry(void *ctx UNUSED, uint32_t node, struct bytes request, unsigned ms UNUSED,
                 struct enc *ret)
{
    const uint32_t opcode = get_le32(request.p + offsetof(struct fuse_in_header, opcode));
    const int rc = node < 1 || node > NODES ? -EHOSTUNREACH
                   : on_network             ? on_network(opcode, false)
                                            : 0;

    if (rc)
        return rc;
    guests_serve_forwarded(servers[node].guests, request, ret);
    return on_network ? on_network(opcode, true) : 0;
}

int ask_as_node(uint32_t node, uint32_t opcode, struct move_request in, struct enc *ret)
{
    const struct {
        struct fuse_in_header head;
        struct move_request in;
    } request = {{.len = sizeof(request), .opcode = opcode}, in};
    struct enc unwanted CLEANUP(enc_finish) = {0};
    struct enc *answer = ret ?: &unwanted;

    guests_serve_forwarded(servers[node].guests, bytes_of(&request, sizeof(request)), answer);
    return (int)get_le32(answer->p + offsetof(struct fuse_out_header, error));
}

/* --- the mount --- */

struct luggage park(struct kernel *k)
{
    const struct guest_leave_in in = {.force = true};
    struct luggage l;

    T_OK(ASK(k, GUEST_PARK, TOP, &in, NULL));
    const struct bytes out = answer_of(k);
    assert_true(out.n >= sizeof(l.parking));
    memcpy(&l.parking, out.p, sizeof(l.parking));
    l.list = g_bytes_new(out.p + sizeof(l.parking), out.n - sizeof(l.parking));
    return l;
}

unsigned resume(struct kernel *k, struct luggage l, uint32_t node)
{
    const struct bytes list = bytes_of(g_bytes_get_data(l.list, NULL), g_bytes_get_size(l.list));

    k->guests = servers[node].guests;
    T_OK(ASK(k, GUEST_RESUME, TOP, &l.parking, NULL, NULL, list));
    g_bytes_unref(l.list);
    return (unsigned)(answer_of(k).n / sizeof(struct guest_resumed));
}

void unpark(struct kernel *k, struct luggage l)
{
    T_OK(ASK(k, GUEST_UNPARK, TOP, &l.parking, NULL));
    g_bytes_unref(l.list);
}

void tick_after(uint32_t node, unsigned ms)
{
    guests_tick(servers[node].guests, clock_deadline(ms));
}

unsigned move(struct kernel *k, uint32_t node)
{
    const struct luggage l = park(k);
    const unsigned n = resume(k, l, node);

    guests_tick(servers[l.parking.node].guests, 0);
    return n;
}

struct kernel other_mount(uint64_t mount)
{
    struct kernel k = rival.ann;

    k.guests = servers[1].guests;
    k.mount = mount;
    return k;
}

/* --- locks and orphans --- */

int lock_range(struct kernel *k, uint64_t ino, uint64_t handle, uint64_t owner, int type,
               uint64_t start, uint64_t end)
{
    const struct fuse_lk_in in = {
        .fh = handle, .owner = owner, .lk = {start, end, (uint32_t)type, .pid = 42}};

    return ASK(k, FUSE_SETLK, ino, &in, NULL);
}

void lock_file(void)
{
    T_OK(k_lock(&ann, FUSE_SETLK, f, fh, OWNER, F_WRLCK));
}

bool is_free(fs_ino ino, uint64_t byte)
{
    struct volume_lock lock = {.owner = 1, .start = byte, .end = byte, .type = F_WRLCK};
    int rc = volume_setlk(rival.m.v, ino, &lock, false);

    if (rc == -EAGAIN)
        return false;
    lock.type = F_UNLCK;
    if (rc == 0)
        rc = volume_setlk(rival.m.v, ino, &lock, false);
    if (rc != -ESTALE || exists(ino)) /* an unlinked file may be reclaimed at any moment */
        T_OK(rc);
    return true;
}

bool exists(fs_ino ino)
{
    struct txn t CLEANUP(txn_finish) = {0};

    txn_get(&t, KEY(key_inode(ino)));
    T_OK(volume_run_reads(rival.m.v, &t));
    return t.reply.reads[0].version != 0;
}

void finish_questions(void)
{
    const fs_ino ino = make_file(rival.m.v, FS_ROOT, "other");

    T_OK(volume_unlink(rival.m.v, FS_ROOT, "other", &root));
    T_EVENTUALLY(!exists(ino));
}

int set_up(void **state UNUSED)
{
    on_network = NULL;
    rival = node_begin();
    for (uint32_t i = 1; i <= NODES; i++) {
        servers[i].m = mount_on(rival.cluster);
        servers[i].m.v->data->no_marks = true; /* as in raftfsd */
        T_OK(guests_create(servers[i].m.v, &servers[i].guests));
        guests_set_peers(servers[i].guests, &(struct guest_peers){.id = i, .ask = carry});
    }
    ann = other_mount(1);
    f = (uint64_t)T_COUNT(k_create(&ann, TOP, "f", 0644, &fh));
    T_OK(k_write(&ann, f, fh, "text"));
    return 0;
}

int tear_down(void **state UNUSED)
{
    kernel_end(&ann);
    for (uint32_t i = 1; i <= NODES; i++) {
        guests_destroy(servers[i].guests);
        mount_end(&servers[i].m);
    }
    node_end(&rival);
    return 0;
}
