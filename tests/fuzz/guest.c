/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What the mounts of guests ask for. An input is a few requests: each has a byte for its kind, one for the
 * inode and one for the file handle, both of earlier answers, one for the length, and so many bytes. Those
 * are what follows the header; of kind 0 they are all. The handle's byte also puts the last ticket into a request that
 * takes one.
 */
#include "tests/fuzz/fuzz.h"
#include "tests/unit/fs/guest/guest_t.h"

#define REQUESTS_MAX     24
#define LOCKS_MAX        4 /* one that is refused may wait for a moment */
#define KNOWN            8
#define OWN_KINDS        240 /* from this byte on: the mount's own requests */
#define OWN_KIND(opcode) (OWN_KINDS - GUEST_WATCH + (opcode))

struct state {
    struct kernel *k;
    uint64_t nodes[KNOWN], handles[KNOWN];
    uint64_t ticket;
    unsigned n_nodes, n_handles, locks;
};

static void learn_node(struct state *s, struct bytes answer)
{
    if (answer.n >= sizeof(struct fuse_entry_out))
        memcpy(&s->nodes[s->n_nodes++ % KNOWN], answer.p, 8);
}

static void learn_handle(struct state *s, struct bytes answer, size_t at)
{
    if (answer.n >= at + sizeof(struct fuse_open_out))
        memcpy(&s->handles[s->n_handles++ % KNOWN], answer.p + at, 8);
}

static void learn_entry(struct state *s, struct bytes answer)
{
    if (answer.n < sizeof(struct guest_entry))
        return;
    s->nodes[s->n_nodes++ % KNOWN] = get_le64(answer.p + offsetof(struct guest_entry, attr.ino));
    learn_handle(s, answer, offsetof(struct guest_entry, opened));
}

static void learn(struct state *s, uint32_t opcode)
{
    struct bytes answer = answer_of(s->k);

    switch (opcode) {
    case FUSE_CREATE:
    case FUSE_TMPFILE:
        learn_handle(s, answer, sizeof(struct fuse_entry_out));
        learn_node(s, answer);
        break;
    case FUSE_LOOKUP:
    case FUSE_MKNOD:
    case FUSE_MKDIR:
    case FUSE_SYMLINK:
    case FUSE_LINK:
        learn_node(s, answer);
        break;
    case FUSE_OPEN:
    case FUSE_OPENDIR:
        learn_handle(s, answer, 0);
        break;
    case GUEST_WALK:
        learn_entry(s, answer);
        break;
    case GUEST_PARK:
        if (answer.n >= sizeof(struct guest_parking))
            s->ticket = get_le64(answer.p);
        break;
    default:
        break;
    }
}

static bool takes_ticket(uint32_t opcode)
{
    return opcode >= GUEST_RESUME && opcode <= GUEST_CONFIRM;
}

static void ask_one(struct state *s, uint32_t opcode, uint8_t node, uint8_t handle,
                    struct bytes body)
{
    uint8_t copy[UINT8_MAX];

    if (body.n)
        memcpy(copy, body.p, body.n);
    if (opcode >= OWN_KINDS)
        opcode += GUEST_WATCH - OWN_KINDS;
    const size_t handle_at =
        opcode == GUEST_WALK ? sizeof(struct guest_walk_in) + offsetof(struct guest_return, handle)
                             : 0;
    if (handle && body.n >= handle_at + 8)
        memcpy(copy + handle_at, &s->handles[handle % KNOWN], 8);
    if (takes_ticket(opcode) && handle && body.n >= 8)
        memcpy(copy, &s->ticket, 8);
    if (opcode == GUEST_LEASE && node && body.n >= sizeof(struct guest_lease_in) + 8)
        memcpy(copy + sizeof(struct guest_lease_in), &s->nodes[node % KNOWN], 8);
    if (opcode == FUSE_SETLKW)
        opcode = FUSE_SETLK; /* nobody would let go of it */
    s->locks += opcode == FUSE_SETLK || opcode == FUSE_GETLK;
    if (s->locks > LOCKS_MAX)
        return;
    if (opcode == 0)
        (void)ask_raw(s->k, body, NULL);
    else
        (void)ask(s->k, opcode, s->nodes[node % KNOWN], copy, body.n, (struct texts){0});
    learn(s, opcode);
}

/* Parked files can only come back to this node, whose id is 0. */
static int ask_no_node(void *ctx UNUSED, uint32_t node UNUSED, struct bytes request UNUSED,
                       unsigned ms UNUSED, struct enc *ret UNUSED)
{
    return -EHOSTUNREACH;
}

/* A walk leaves out the files that have just changed. */
static void plant_old_file(struct node *n)
{
    const fs_ino ino = make_file(n->m.v, n->ann_ino, "old");
    struct volume_file *file = open_file(n->m.v, ino, O_WRONLY);

    put(file, "text", 0);
    volume_file_close(file);
    plant_inode_field(n->m.v, ino, INODE_CTIME, 1);
    plant_inode_field(n->m.v, n->ann_ino, INODE_CTIME, 1);
}

void fuzz_one(struct bytes in)
{
    struct node n = node_begin();
    struct dec d = dec_of(in);
    uint8_t which = dec_u8(&d);
    struct state s = {.k = which & 1 ? &n.ann : &n.lab, .nodes[0] = FUSE_ROOT_ID};

    guests_set_peers(n.guests, &(struct guest_peers){.ask = ask_no_node});
    plant_old_file(&n);
    s.n_nodes = 1;
    s.k->rights.read_only = which & 2;
    for (unsigned i = 0; i < REQUESTS_MAX && d.n > 0; i++) {
        uint8_t opcode = dec_u8(&d), node = dec_u8(&d), handle = dec_u8(&d);
        size_t length = dec_u8(&d);
        ask_one(&s, opcode, node, handle, dec_raw(&d, MIN(length, d.n)));
    }
    node_end(&n);
}

/* --- seeds -------------------------------------------------------------------------------------- */

static void add(struct enc *e, uint8_t opcode, uint8_t node, const void *fixed, size_t n,
                const char *name)
{
    const bool has_ticket = takes_ticket(opcode + GUEST_WATCH - OWN_KINDS);
    const uint8_t head[] = {opcode, node,
                            has_ticket || (fixed && opcode != FUSE_CREATE && opcode < OWN_KINDS),
                            (uint8_t)(n + (name ? strlen(name) + 1 : 0))};

    enc_raw(e, head, sizeof(head));
    enc_raw(e, fixed, n);
    if (name)
        enc_raw(e, name, strlen(name) + 1);
}

void fuzz_seeds(void)
{
    const struct fuse_create_in create = {.flags = O_RDWR, .mode = S_IFREG | 0644};
    const struct fuse_read_in read = {.size = 100};
    const struct fuse_release_in release = {0};
    const struct fuse_lk_in lock = {.lk = {.end = 9, .type = F_WRLCK}};
    const struct fuse_setattr_in set = {.valid = FATTR_MODE | FATTR_SIZE, .mode = 0600, .size = 9};
    const struct fuse_getxattr_in list = {.size = 100};
    const struct guest_leave_in leave = {.force = true};
    const struct guest_parking parking = {0};
    const struct {
        struct guest_lease_in in;
        struct guest_lease_item item;
    } lease = {{.wants_leases = true}, {FUSE_ROOT_ID, FUSE_ROOT_ID}};
    const struct {
        struct guest_walk_in in;
        struct guest_return unused;
        char names[8];
    } walk = {{.n_returns = 1, .first_file = KIB(4), .contents = KIB(4), .directories = 2},
              {0},
              "old\0ann"};

    for (uint8_t which = 0; which < 4; which++) {
        struct enc e CLEANUP(enc_finish) = {0};
        enc_u8(&e, which);
        add(&e, FUSE_LOOKUP, 0, NULL, 0, "ann");
        add(&e, FUSE_CREATE, 0, &create, sizeof(create), "f");
        add(&e, FUSE_READ, 1, &read, sizeof(read), NULL);
        add(&e, OWN_KIND(GUEST_LEASE), 1, &lease, sizeof(lease), "ann");
        add(&e, FUSE_SETLK, 1, &lock, sizeof(lock), NULL);
        add(&e, FUSE_SETATTR, 1, &set, sizeof(set), NULL);
        add(&e, FUSE_LISTXATTR, 1, &list, sizeof(list), NULL);
        add(&e, FUSE_RELEASE, 1, &release, sizeof(release), NULL);
        add(&e, FUSE_SYMLINK, 0, "s\0to", 5, NULL);
        add(&e, FUSE_UNLINK, 0, NULL, 0, "f");
        fuzz_seed(enc_view(&e));

        enc_reset(&e);
        enc_u8(&e, which);
        add(&e, FUSE_CREATE, 0, &create, sizeof(create), "f");
        add(&e, FUSE_CREATE, 0, &create, sizeof(create), "g");
        add(&e, FUSE_SETLK, 2, &lock, sizeof(lock), NULL);
        add(&e, FUSE_UNLINK, 0, NULL, 0, "f");
        add(&e, OWN_KIND(GUEST_PARK), 0, &leave, sizeof(leave), NULL);
        add(&e, OWN_KIND(GUEST_RESUME), 0, &parking, sizeof(parking), NULL);
        add(&e, FUSE_READ, 2, &read, sizeof(read), NULL);
        add(&e, OWN_KIND(GUEST_PARK), 0, &leave, sizeof(leave), NULL);
        add(&e, OWN_KIND(GUEST_UNPARK), 0, &parking, sizeof(parking), NULL);
        fuzz_seed(enc_view(&e));

        enc_reset(&e);
        enc_u8(&e, which);
        add(&e, OWN_KIND(GUEST_WALK), 0, &walk, sizeof(walk), "f");
        add(&e, OWN_KIND(GUEST_WALK), 0, &walk, offsetof(typeof(walk), names), "ann");
        add(&e, FUSE_READ, 1, &read, sizeof(read), NULL);
        add(&e, OWN_KIND(GUEST_WALK), 0, &walk, sizeof(walk), "old");
        add(&e, FUSE_UNLINK, 0, NULL, 0, "old");
        fuzz_seed(enc_view(&e));
    }
}
