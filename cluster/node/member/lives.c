/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/member/lives.h"
#include "cluster/base/level.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/link/request.h"
#include "cluster/node/member/membership.h"
#include "cluster/node/replica/group.h"
#include "cluster/node/replica/rewound.h"

#define MAGIC      "RFSLIVE" VERSION
#define VERSION    "1"
#define MAGIC_LEN  8
#define HEARD_WORD " heard="

#define OWN_MAX     64              /* a peer that has missed more starts can show nothing */
#define HEARD_MAX   (2 * NODES_MAX) /* members and guests */
#define FILE_MAX    KIB(16)
#define AWAIT_TICKS TICKS(2000)  /* by so much a dead node delays the first election */
#define SAVE_TICKS  TICKS(10000) /* between two writes for nothing but higher counts */

/* A life's low bits are random, so that two starts from one image differ. */
#define TAG_BITS 24
/* More starts than a node can have had in its lost time. */
#define LOST_LIVES_MAX (UINT64_C(1) << 16)

struct life {
    uint64_t id, count;
};

struct heard {
    uint32_t node;
    uint64_t incarnation;
    struct life life;
    bool is_unsaved;
};

/* In `term`, this entry was known to be committed. */
struct commit {
    uint32_t gid;
    raft_term term;
    raft_index index;
    raft_term index_term;
};

struct commits {
    unsigned n;
    struct commit all[GROUPS_MAX + 1];
};

struct lives {
    struct node *node;
    struct life own[OWN_MAX]; /* the last one is the present one */
    unsigned n_own;
    struct heard heard[HEARD_MAX];
    unsigned n_heard;
    struct rewound_marks marks;
    struct commits commits;

    bool noticed_late;
    bool has_lived;      /* the start found the file */
    uint64_t saved_life; /* the last own one in the file */
    uint64_t saved_at;   /* tick */
    bool is_urgent;      /* something has changed that should not wait for SAVE_TICKS */
    bool has_failed;     /* the last write */

    /* The write that is under way. Other threads use these meanwhile. */
    char *path, *new_path;
    struct disk_file *file;
    struct enc bytes;
    struct iovec iov;
    uint64_t saving_life; /* 0: there is none */
};

static_assert(MAGIC_LEN + 21 + OWN_MAX * 16 + HEARD_MAX * 28 + (GROUPS_MAX + 1) * 32 <= FILE_MAX,
              "the file can be read");

static struct life *present(struct lives *l)
{
    return &l->own[l->n_own - 1];
}

static struct heard *heard_of(struct lives *l, uint32_t node)
{
    for (unsigned i = 0; i < l->n_heard; i++)
        if (l->heard[i].node == node)
            return &l->heard[i];
    return NULL;
}

/* --- commits ---------------------------------------------------------------------------------- */

static struct commit commit_of(const struct lives *l, uint32_t gid)
{
    for (unsigned i = 0; i < l->commits.n; i++)
        if (l->commits.all[i].gid == gid)
            return l->commits.all[i];
    return (struct commit){.gid = gid};
}

/* A replica that has had no leader yet knows less than the file. */
static void note_commits(struct lives *l)
{
    const GPtrArray *groups = l->node->groups;
    struct commits now = {0};
    while (now.n < MIN(groups->len, ARRAY_LEN(now.all))) {
        const struct group *g = g_ptr_array_index(groups, now.n);
        struct commit c = commit_of(l, g->gid);
        struct raft_status s;
        raft_get_status(g->raft, &s);
        if (s.commit > c.index)
            c = (struct commit){g->gid, s.term, s.commit, raft_term_at(g->raft, s.commit)};
        now.all[now.n++] = c;
    }
    l->commits = now;
}

void lives_recall_commit(struct group *g)
{
    const struct commit c = commit_of(g->node->lives, g->gid);
    raft_learn_commit(g->raft, c.term, c.index, c.index_term);
}

/* --- the file's bytes ------------------------------------------------------------------------- */

static void put_life(struct enc *e, struct life life)
{
    enc_u64(e, life.id);
    enc_u64(e, life.count);
}

static struct life get_life(struct dec *d)
{
    const uint64_t id = dec_u64(d);
    return (struct life){id, dec_u64(d)};
}

static void encode(const struct lives *l, struct enc *e)
{
    enc_raw(e, MAGIC, MAGIC_LEN);
    enc_u32(e, l->n_own);
    for (unsigned i = 0; i < l->n_own; i++)
        put_life(e, l->own[i]);
    enc_u32(e, l->n_heard);
    for (unsigned i = 0; i < l->n_heard; i++) {
        enc_u32(e, l->heard[i].node);
        enc_u64(e, l->heard[i].incarnation);
        put_life(e, l->heard[i].life);
    }
    enc_u8(e, l->marks.all);
    enc_u32(e, l->marks.n);
    for (unsigned i = 0; i < l->marks.n; i++)
        enc_u32(e, l->marks.gids[i]);
    enc_u32(e, l->commits.n);
    for (const struct commit *c = l->commits.all; c < l->commits.all + l->commits.n; c++) {
        enc_u32(e, c->gid);
        enc_u64(e, c->term);
        enc_u64(e, c->index);
        enc_u64(e, c->index_term);
    }
    enc_u32(e, crc32c(0, e->p, e->n));
}

static unsigned get_length(struct dec *d, unsigned max)
{
    const uint32_t n = dec_u32(d);
    d->bad |= n > max;
    return dec_ok(d) ? n : 0;
}

static int decode(struct lives *l, struct bytes in)
{
    if (in.n < MAGIC_LEN + 4 || memcmp(in.p, MAGIC, MAGIC_LEN - 1) != 0 ||
        crc32c(0, in.p, in.n - 4) != get_le32(in.p + in.n - 4))
        return -ERR_CORRUPT;
    if (in.p[MAGIC_LEN - 1] != VERSION[0])
        return -ERR_FORMAT;
    struct dec d = dec_of(bytes_of(in.p + MAGIC_LEN, in.n - MAGIC_LEN - 4));
    l->n_own = get_length(&d, OWN_MAX);
    for (unsigned i = 0; i < l->n_own; i++)
        l->own[i] = get_life(&d);
    l->n_heard = get_length(&d, HEARD_MAX);
    for (unsigned i = 0; i < l->n_heard; i++) {
        l->heard[i].node = dec_u32(&d);
        l->heard[i].incarnation = dec_u64(&d);
        l->heard[i].life = get_life(&d);
    }
    l->marks.all = dec_u8(&d);
    l->marks.n = get_length(&d, ARRAY_LEN(l->marks.gids));
    for (unsigned i = 0; i < l->marks.n; i++)
        l->marks.gids[i] = dec_u32(&d);
    l->commits.n = get_length(&d, ARRAY_LEN(l->commits.all));
    for (struct commit *c = l->commits.all; c < l->commits.all + l->commits.n; c++) {
        c->gid = dec_u32(&d);
        c->term = dec_u64(&d);
        c->index = dec_u64(&d);
        c->index_term = dec_u64(&d);
    }
    return dec_done(&d) ? 0 : -ERR_CORRUPT;
}

/* --- telling ---------------------------------------------------------------------------------- */

static void tell(struct lives *l, struct peer *p)
{
    struct node *n = l->node;
    const struct msg_life m = {present(l)->id, wal_count(n->wal)};
    if (!p->link || p->link->level < LEVEL_11 ||
        (p->link->told_life == m.life && p->link->told_count == m.count))
        return;
    enc_reset(&n->out);
    FRAME(&n->out, life, 0, &m);
    if (conn_send(p->link, enc_view(&n->out)) < 0)
        return;
    p->link->told_life = m.life;
    p->link->told_count = m.count;
}

static void tell_all(struct lives *l)
{
    struct node *n = l->node;
    for (unsigned i = 0; l->saved_life == present(l)->id && i < n->n_peers; i++)
        tell(l, n->peers[i]);
}

/* --- saving ----------------------------------------------------------------------------------- */

static void on_saved(void *arg, int err)
{
    struct lives *l = arg;
    if (err < 0 && !l->has_failed)
        node_log(l->node, LOG_WARN, "write %s: %s; it is tried again", l->path, err_text(err));
    l->has_failed = err < 0;
    l->is_urgent |= err < 0;
    if (err == 0)
        l->saved_life = l->saving_life;
    l->saving_life = 0;
    tell_all(l);
}

static int rename_file(void *arg)
{
    const struct lives *l = arg;
    struct disk *d = l->node->env.disk;
    const int err = d->ops->rename(d, l->new_path, l->path);
    return err < 0 ? err : d->ops->sync_dir(d, l->node->config.data_dir);
}

static void on_written(void *arg, int err)
{
    struct lives *l = arg;
    struct disk *d = l->node->env.disk;
    d->ops->close(TAKE(l->file));
    if (err < 0)
        on_saved(l, err);
    else
        disk_run(d, rename_file, on_saved, l);
}

static int create_file(void *arg)
{
    struct lives *l = arg;
    struct disk *d = l->node->env.disk;
    const int err = d->ops->remove(d, l->new_path);
    return err < 0 && err != -ERR_NOT_FOUND ? err
                                            : d->ops->open(d, l->new_path, DISK_CREATE, &l->file);
}

static void on_created(void *arg, int err)
{
    struct lives *l = arg;
    if (err < 0)
        on_saved(l, err);
    else
        disk_write_synced(l->file, &l->iov, 1, 0, on_written, l);
}

/* While the node starts, the log's last write may be in the page cache only. A node that knows no
 * other has nobody to tell, and below level 11 nothing is written unless a peer is beyond that. */
static bool may_save(const struct lives *l)
{
    const struct node *n = l->node;
    return !l->saving_life && !n->starting && !n->removed && n->n_peers > 0 &&
           (node_level(n) >= LEVEL_11 || l->saved_life || l->marks.all || l->n_heard > 0);
}

static void save(struct lives *l)
{
    struct node *n = l->node;
    if (!may_save(l))
        return;
    for (unsigned i = l->n_heard; i-- > 0;) {
        l->heard[i].is_unsaved = false;
        if (membership_was_removed(n, l->heard[i].node))
            l->heard[i] = l->heard[--l->n_heard];
    }
    present(l)->count = wal_count(n->wal);
    note_commits(l);
    l->is_urgent = false;
    l->saved_at = n->now;
    l->saving_life = present(l)->id;
    enc_reset(&l->bytes);
    encode(l, &l->bytes);
    l->iov = (struct iovec){l->bytes.p, l->bytes.n};
    disk_run(n->env.disk, create_file, on_created, l);
}

/* The last word of a peer that has gone is stored at once: it is the one that may come back older. */
static bool is_due(const struct lives *l, bool is_ending)
{
    struct node *n = l->node;
    for (const struct heard *h = l->heard; h < l->heard + l->n_heard; h++) {
        const struct peer *p = peer_find(n, h->node);
        if (h->is_unsaved && (is_ending || !p || !p->link || n->now - l->saved_at >= SAVE_TICKS))
            return true;
    }
    return l->is_urgent;
}

void lives_house(struct node *n)
{
    if (is_due(n->lives, false))
        save(n->lives);
    tell_all(n->lives);
}

bool lives_flush(struct node *n)
{
    struct lives *l = n->lives;
    tell_all(l);
    if (!l->has_failed && is_due(l, true))
        save(l);
    return l->saving_life != 0;
}

struct rewound_marks *lives_marks(const struct node *n)
{
    return &n->lives->marks;
}

void lives_marks_changed(struct node *n)
{
    n->lives->is_urgent = true;
}

/* --- own lives -------------------------------------------------------------------------------- */

static uint64_t number_of(uint64_t life)
{
    return life >> TAG_BITS;
}

static void begin_life(struct lives *l, uint64_t number)
{
    if (l->n_own == OWN_MAX)
        memmove(l->own, l->own + 1, --l->n_own * sizeof(l->own[0]));
    const uint64_t tag = rng_below(l->node->env.rng, UINT64_C(1) << TAG_BITS);
    l->own[l->n_own++] = (struct life){.id = number << TAG_BITS | tag};
    l->is_urgent = true;
}

/* Whatever a peer has heard so far, up to `life` and well beyond, causes no alarm any more. */
static void forget_lives(struct lives *l, uint64_t life)
{
    const uint64_t last = number_of(MAX(life, present(l)->id));
    l->n_own = 0;
    begin_life(l, last + LOST_LIVES_MAX);
}

static bool is_lost(struct lives *l, struct life heard)
{
    present(l)->count = wal_count(l->node->wal);
    for (unsigned i = 0; i < l->n_own; i++)
        if (l->own[i].id == heard.id)
            return heard.count > l->own[i].count;
    return number_of(heard.id) >= number_of(l->own[0].id);
}

static void went_back(struct lives *l, uint64_t life, const char *evidence)
{
    node_log(l->node, LOG_ERROR,
             "went-back: %s, so %s is an old copy, or its disk has lost synced writes; this node "
             "counts for no majority until it has caught up",
             evidence, l->node->config.data_dir);
    forget_lives(l, life);
    rewound_begin(l->node);
    save(l);
}

static int read_file(struct lives *l)
{
    struct disk *d = l->node->env.disk;
    struct disk_file *f;
    uint8_t bytes[FILE_MAX];
    const int err = d->ops->open(d, l->path, DISK_READ, &f);
    if (err < 0)
        return err == -ERR_NOT_FOUND ? 0 : err;
    const int64_t got = d->ops->read(f, bytes, sizeof(bytes), 0);
    d->ops->close(f);
    return got < 0 ? (int)got : decode(l, bytes_of(bytes, (size_t)got));
}

int lives_load(struct node *n, bool is_log_lost, struct errmsg *msg)
{
    struct lives *l = n->lives = g_new0(struct lives, 1);
    l->node = n;
    l->path = g_strdup_printf("%s/lives", n->config.data_dir);
    l->new_path = g_strconcat(l->path, ".new", NULL);
    const int err = read_file(l);
    if (err == -ERR_FORMAT)
        return errmsg_set(msg, err, "%s has a later format: run the newer raftfsd", l->path);
    if (err == -ERR_CORRUPT)
        l->n_own = l->n_heard = l->marks.n = l->commits.n = 0;
    else if (err < 0)
        return errmsg_set(msg, err, "read %s: %s; if that lasts, empty the file", l->path,
                          err_text(err));
    const struct life last = l->n_own > 0 ? *present(l) : (struct life){0};
    if (l->n_own > 0)
        present(l)->count = wal_count(n->wal);
    l->saved_life = last.id;
    l->has_lived = l->n_own > 0;
    begin_life(l, number_of(last.id) + 1);
    if (err == -ERR_CORRUPT) /* it may have had marks */
        went_back(l, 0, "the file \"lives\" is damaged");
    else if (is_log_lost)
        forget_lives(l, 0);
    else if (wal_count(n->wal) < last.count)
        went_back(l, 0, "the log is older than the file \"lives\"");
    return 0;
}

void lives_finish(struct node *n)
{
    struct lives *l = TAKE(n->lives);
    if (!l)
        return;
    if (l->file)
        n->env.disk->ops->close(l->file);
    enc_finish(&l->bytes);
    g_free(l->path);
    g_free(l->new_path);
    g_free(l);
}

/* --- peers ------------------------------------------------------------------------------------ */

bool lives_miss_peer(const struct node *n)
{
    for (unsigned i = 0; n->lives->has_lived && i < n->n_peers; i++)
        if (n->peers[i]->started == 0)
            return true;
    return false;
}

bool lives_await_peers(const struct node *n)
{
    return n->now < AWAIT_TICKS && lives_miss_peer(n);
}

bool lives_noticed_late(const struct node *n)
{
    return n->lives->noticed_late;
}

static bool has_had_leader(const struct node *n)
{
    for (guint i = 0; i < n->groups->len; i++)
        if (((const struct group *)g_ptr_array_index(n->groups, i))->leader_seen)
            return true;
    return false;
}

void lives_say(const struct node *n, uint32_t peer, GString *software)
{
    const struct heard *h = heard_of(n->lives, peer);
    if (h)
        g_string_append_printf(
            software, HEARD_WORD "%" G_GUINT64_FORMAT ":%" G_GUINT64_FORMAT ":%" G_GUINT64_FORMAT,
            h->incarnation, h->life.id, h->life.count);
}

/* Moves *at behind the number and its colon. */
static uint64_t take_number(char **at)
{
    const uint64_t number = g_ascii_strtoull(*at, at, 10);
    *at += **at == ':';
    return number;
}

void lives_hear(struct conn *c, struct bytes software)
{
    struct node *n = c->node;
    g_autofree char *text = g_strndup((const char *)software.p, software.n);
    char *at = text ? strstr(text, HEARD_WORD) : NULL;
    if (!at)
        return;
    at += strlen(HEARD_WORD);
    const uint64_t incarnation = take_number(&at), life = take_number(&at);
    if (incarnation != n->config.incarnation ||
        !is_lost(n->lives, (struct life){life, take_number(&at)}))
        return;
    /* A process that was resumed with its memory had its leaders before it went back. */
    if (life != present(n->lives)->id && has_had_leader(n)) {
        n->lives->noticed_late = true;
        node_log(
            n, LOG_ERROR,
            "served-old: this node has served old data; synced writes that n%u had may be lost",
            c->peer->id);
    }
    went_back(n->lives, life,
              arena_printf(&n->scratch, "n%u has seen this node further ahead", c->peer->id));
}

int serve_life(struct conn *c, uint64_t id, struct bytes body)
{
    struct lives *l = c->node->lives;
    struct msg_life m;
    if (dec_life(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    struct heard *h = heard_of(l, c->peer->id);
    if (c != c->peer->link || (!h && l->n_heard == HEARD_MAX))
        return 0;
    if (!h)
        *(h = &l->heard[l->n_heard++]) = (struct heard){.node = c->peer->id};
    const bool is_new_life = h->life.id != m.life;
    if (!is_new_life && m.count <= h->life.count)
        return 0;
    *h = (struct heard){h->node, c->peer->incarnation, {m.life, m.count}, .is_unsaved = true};
    l->is_urgent |= is_new_life;
    return 0;
}
