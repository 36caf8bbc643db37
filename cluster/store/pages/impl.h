/* SPDX-License-Identifier: Apache-2.0 */
/*
 * impl.h - what the files of the page store share. Private.
 *
 * The page store's rows in the table store:
 *
 *   key of a value, 0x00                    its map (map.h)
 *   STORE_KEYS_END 'b' file be64, n be32    keys of values that got pages in that file; some have
 *                                           none there any more
 *   STORE_KEYS_END 'd' key of a value       its struct page_set (damage.h)
 *   STORE_KEYS_END 'f' file be64            le32 live, le32 length, le32 n_lists (struct page_file)
 *   STORE_KEYS_END 'r' key of a value       empty: its plain row was repaired, so a blob file may have
 *                                           a bad copy. Written only when the 'd' rows are
 *
 * A key has a map or a plain row. It has both only while the plain row is the map's base. Once the
 * store has maps, an editable key gets no new large plain row, so a base never changes.
 *
 * Locks are taken in this order:
 *
 *   write_lock   held through a batch, from its first read to its write
 *   disk_lock    held while the appender's buffer is written to the files
 *   lock         never held while waiting for the disk
 *
 * What is marked (both) is changed with write_lock and lock held, so either one allows reading it.
 */
#pragma once

#include <pthread.h>
#include "cluster/base/lack.h"
#include "cluster/store/pages/map.h"
#include "cluster/store/state/collector.h"

#define ROW_LIST     'b'
#define ROW_DAMAGE   'd'
#define ROW_FILE     'f'
#define ROW_REPAIRED 'r'
#define OWN_KEY_HEAD (sizeof(STORE_KEYS_END)) /* with the letter */

/* As stored in the file's row. */
struct file_counts {
    uint32_t live;    /* how often maps refer to its pages */
    uint32_t length;  /* in pages: no map has ever referred to one behind */
    uint32_t n_lists; /* its ROW_LIST rows */
};

/* What files count in a survey of the collector, in pages. */
struct file_sums {
    uint64_t all, garbage; /* of files with live pages, unless something else keeps them */
    uint64_t held;         /* garbage that cannot be freed for now */
};

static inline void file_sums_add(struct file_sums *to, struct file_sums more)
{
    to->all += more.all;
    to->garbage += more.garbage;
    to->held += more.held;
}

struct page_file {
    uint64_t id;
    /* (both) */
    struct file_counts counts;
    uint64_t first_batch, last_batch; /* that changed its counts; 0: before the opening */
    /* lock: */
    uint32_t size;    /* in pages, with garbage and with what is still in the buffer */
    uint32_t holes;   /* pages of its garbage that take no space */
    uint32_t written; /* the pages before this one are in the file */
    bool is_open;     /* it may get more pages, or is not synced yet */
    /* It is an offered file itself, so it may take more of that file's pages. One that was there at the
     * opening may be a shorter copy, which a transfer has brought. False once it is being removed. */
    bool is_linked;
    /* file_check.h. A short file had only `on_disk` pages when it was last listed. */
    bool is_suspect, is_short, is_counted; /* the last: in file_check.n_short */
    uint32_t on_disk;
    bool is_adopted;           /* by pages_adopt, since the opening */
    GList link;                /* in pages.in_order */
    struct store_file *reader; /* NULL: it has no descriptor */
    unsigned n_reading;
    GList reader_link; /* in pages.readers */
    GQueue *queue;     /* of pages.ranking */
    GList queue_link;
    struct file_sums sums; /* its part of ranking.sums */
    /* write_lock, during a batch: */
    struct file_change *change;
    /* The collector's: it could not be emptied, and waits for another count or this n_collects. */
    uint32_t stuck_live;
    uint64_t stuck_until;
    /* It had another link, so copying it frees nothing. That is believed until this n_collects. */
    uint64_t shared_until;
    uint8_t shared_for;  /* the length of that wait */
    uint32_t copied;     /* pages, to empty it */
    bool is_kept;        /* it could not be removed, and stays until the store is opened again */
    uint32_t punched;    /* its garbage when it was last punched, since the opening */
    uint64_t next_punch; /* not before this n_collects */
};

static inline uint32_t file_garbage(const struct page_file *f)
{
    return f->size - MIN(f->counts.live, f->size);
}

/* Of a store that has arrived: it needs pages of this file, which is not there (yet). */
static inline bool file_is_missing(const struct page_file *f)
{
    return f->is_short && f->counts.live > 0;
}

/* Keeps page files from being removed. A view needs those that had live pages when it was opened.
 * Any other reader may also meet newer ones. */
struct pin {
    uint64_t batch;
    bool is_view;
    uint64_t since_collect; /* pages.n_collects when it was taken */
    GList link;
};

struct appender {
    struct store_barrier barrier;
    /* lock: */
    GQueue chunks;       /* of the buffer, oldest first */
    struct chunk *tail;  /* (both) the last of them, while it takes pages; or NULL */
    struct chunk *spare; /* saves the page faults of a new one */
    uint64_t unwritten;  /* pages */
    pthread_cond_t has_work;
    bool has_thread, is_stopped;
    pthread_t thread;
    /* disk_lock: */
    struct store_file *out;
    bool needs_sync;

    _Atomic bool needs_dir_sync;
    _Atomic bool has_format; /* store_ops.require_pages has succeeded */
    _Atomic int err;         /* stays: a second sync could succeed without the data */
};

/* With `lock`. In pages. */
struct pace {
    int64_t debt;         /* negative: a credit */
    uint64_t unreplaced;  /* the owner has freed them of late, and not written as many since */
    uint64_t unannounced; /* replaced since the collector was last woken */
    uint64_t held;        /* garbage that the last survey found out of the collector's reach */
    uint64_t works_until; /* the debt counts before this n_collects */
};

#define RANKS 33 /* a step for each 1/32 */

/* With `lock`. Each file is in one of the queues. */
struct ranking {
    GQueue due;               /* the next survey looks at these */
    GQueue by_garbage[RANKS]; /* by its share of the file */
    GQueue waiting;           /* they could not be emptied or removed */
    struct file_sums sums;    /* of all that are not due */
};

struct file_check {
    /* lock: */
    GQueue suspects; /* uint64_t ids; their files may have been removed since */
    unsigned n_short;
    /* The job's, for the first suspect: */
    GArray *keys; /* NULL: its check has not begun */
    guint next;
    struct page_place end;
};

struct pages {
    struct store store;
    struct store *tables;
    struct pages_config config; /* with a copy of `dir` */
    pthread_mutex_t write_lock, disk_lock, lock;
    _Atomic bool has_maps;    /* false: it has never had any, so none is looked for */
    _Atomic bool stores_list; /* pages_store_list */
    _Atomic int err;          /* of a write or flush: nothing more is written */

    /* (both) */
    uint64_t batch;    /* the number of the last one that changed a map */
    GHashTable *files; /* &id -> struct page_file */
    uint64_t next_id;
    /* lock: */
    uint64_t durable_batch;
    uint64_t all_pages, live_pages; /* sums over the files; the second is (both) */
    uint64_t hole_pages;            /* also such a sum */
    GQueue in_order;                /* the files, for a walk during which others may be added */
    GQueue pins;
    GQueue readers;            /* files with a descriptor, the one used last at the tail */
    uint64_t n_collects, room; /* calls of store_ops.collect; what the last one offered */
    GTree *damaged;            /* (both, but for is_lost) struct damaged_value by key */
    _Atomic size_t n_damaged;
    struct damage_counts damage; /* but for `damaged` */
    bool has_unflushed_damage;   /* the list has changed, which no entry of the log brings back */

    struct file_check check;
    struct appender appender;
    struct pace pace;
    struct ranking ranking;
    struct {         /* write_lock */
        GArray *all; /* struct page_offer */
        struct arena arena;
        guint next;
        uint64_t unlinkable; /* the last file that could not be linked */
        uint64_t taken;      /* lock: pages so far */
    } offers;
    struct arena batch_arena;         /* write_lock */
    _Atomic uint64_t unflushed_bytes; /* of rows, since a flush began */

    /* The callers' puts of large plain rows, which tell a view whether such a row may have changed. */
    uint64_t n_large_puts;                /* write_lock */
    _Atomic uint64_t last_large_put[512]; /* its number, by a hash of the key */

    /* The owner's flush. */
    uint64_t flushing_batch;
    store_done_fn *flush_done;
    void *flush_arg;

    /* collect.c */
    struct collector *collector;
    struct {
        bool is_collecting, is_joining; /* between the thresholds */
        bool owes_flush;                /* it has emptied a file since its last flush */
        uint64_t seen_collect, seen_batch;
        bool is_calm;            /* no map has changed for a second */
        unsigned n_shared;       /* victims in a row that had another link */
        uint64_t punches_until;  /* this n_collects */
        bool has_flushed;        /* since the last call of collect */
        bool cannot_punch;       /* the file system has no holes */
        _Atomic bool is_starved; /* pages_collector_is_starved */
    } pass;
};

static inline struct pages *pages_of(struct store *s)
{
    return s->pages;
}

static inline _Atomic uint64_t *last_large_put(struct pages *p, struct bytes key)
{
    return &p->last_large_put[crc32c(0, key.p, key.n) % ARRAY_LEN(p->last_large_put)];
}

/* --- page_files.c: the table of files, pins, descriptors -------------------------------------- */

struct bytes own_key(struct arena *a, char kind, struct bytes rest);
struct bytes file_row_key(struct arena *a, char kind, uint64_t id);
struct bytes list_row_key(struct arena *a, uint64_t id, uint32_t n);
/* Calls `each` with the store's own rows whose keys begin with `prefix`, until it gives an error. */
typedef int own_row_fn(void *arg, struct bytes rest, struct bytes value);
NODISCARD int own_rows(struct pages *p, struct bytes prefix, own_row_fn *each, void *arg);

NODISCARD int files_load(struct pages *p, struct errmsg *msg);
void files_finish(struct pages *p);
char *file_path(const char *dir, uint64_t id);
bool file_name_parse(const char *name, uint64_t *ret_id);
const struct listed_file *file_in_list(const GArray *list, uint64_t id); /* NULL: it is not */
/* A struct page_place for each file with live pages: how far it must reach on the disk. */
GArray *files_in_use(struct pages *p);
uint32_t files_pages_each(const struct pages *p); /* of a new file */

/* With a lock that allows it: */
struct page_file *file_find(const struct pages *p, uint64_t id); /* NULL: there is none */
/* With both locks: */
struct page_file *file_add(struct pages *p, uint64_t id);
void file_set_counts(struct pages *p, struct page_file *f, struct file_counts counts);
/* With `lock`: */
void file_grow(struct pages *p, struct page_file *f, uint32_t size);
void file_set_holes(struct pages *p, struct page_file *f, uint32_t holes);
bool file_is_pinned(const struct pages *p, const struct page_file *f);
/* Of a file that nobody reads any more. Without a lock. */
void file_close_reader(struct pages *p, struct page_file *f);
/* With write_lock, after that. Frees it; nothing may refer to it. */
void file_forget(struct pages *p, struct page_file *f);

void pin_take(struct pages *p, struct pin *pin, bool is_view); /* a view's: with write_lock */
void pin_release(struct pages *p, struct pin *pin);
/* n pages from this place on, unverified. The caller has a pin or write_lock. As files.h's read_at. */
NODISCARD int file_read(struct pages *p, struct page_place at, unsigned n, uint8_t *to,
                        enum file_read how);

/* --- appender.c: the buffer, and the thread that writes it ------------------------------------ */

void appender_init(struct pages *p);
void appender_stop(struct pages *p); /* ends the thread; the barrier still works */
void appender_finish(struct pages *p);
/* With write_lock: */
struct page_place appender_add(struct pages *p, const uint8_t *contents);
void appender_close_file(struct pages *p); /* the next page begins another; is_open until synced */
/* With either lock: the next page would go to this file, or end it. */
bool appender_is_at(const struct pages *p, const struct page_file *f);
/* With `lock`. False: the page is not in the buffer. */
bool appender_read(const struct pages *p, struct page_place at, uint8_t *to);
void appender_kick(struct pages *p); /* after a batch: has the complete chunks written */
/* Makes all pages durable that were added before. */
NODISCARD int appender_sync(struct pages *p);
bool appender_is_behind(struct pages *p);

/* --- offers.c --------------------------------------------------------------------------------- */

/* With write_lock. False: these contents were not offered, or must be copied all the same. */
bool offer_take(struct pages *p, const uint8_t *contents, struct page_place *ret);

/* --- read.c ----------------------------------------------------------------------------------- */

struct store_view {
    struct store_view *tables;
    struct pin pin;
    uint64_t n_large_puts; /* when it was opened */
};

struct reading {
    struct pages *pages;
    struct store_view *view; /* NULL: the newest state */
    bool no_wait;
    struct arena *arena;
    struct store_view *snapshot; /* without `view`: of the table store, for reads that must agree */
};

struct bytes map_key(struct arena *a, struct bytes key);
static inline bool is_map_key(struct bytes key)
{
    return key.n == STORE_EDITABLE_SIZE + 1 && store_is_editable(bytes_of(key.p, key.n - 1));
}
NODISCARD int read_row(const struct reading *r, struct bytes key, struct bytes *ret);
NODISCARD int read_map(const struct reading *r, struct bytes key, struct page_map *ret);
/* Reads and verifies the pages [first, end) of a map into `to`, and adds the others to *bad. Those
 * that are known to be bad are not read. The caller has a pin or write_lock. 0, STORE_MISS, or an
 * error of lack.h. */
NODISCARD int read_pages(const struct reading *r, const struct page_map *m, unsigned first,
                         unsigned end, uint8_t *to, struct page_set *bad);
/* As store_ops.get_part, given the value's map. The caller has a pin and not write_lock. */
NODISCARD int read_mapped(const struct reading *r, struct bytes key, const struct page_map *m,
                          struct store_part part, struct bytes *ret);
/* As store_ops.get, of a plain row. The caller does not have write_lock. */
NODISCARD int read_plain(const struct reading *r, struct bytes key, struct bytes *ret);
/* As store_ops.get_part, of any key. */
NODISCARD int read_value(const struct reading *r, struct bytes key, struct store_part part,
                         struct bytes *ret);
#define WHOLE_VALUE ((struct store_part){0, UINT32_MAX})

/* Is the plain row of this key large, and how large? It is not read. With write_lock, a view or a
 * snapshot. */
bool plain_is_large(const struct reading *r, struct bytes key, size_t *ret_size);

/* Of the size of a plain value. */
static inline bool may_be_base(size_t size)
{
    return size >= STORE_LARGE && size <= VALUE_MAX;
}

static inline bool is_read_error(int err)
{
    return err == -ERR_CORRUPT || err == -ERR_IO;
}

/* --- iter.c ----------------------------------------------------------------------------------- */

struct store_iter *pages_iter_open(struct pages *p, struct store_view *view, struct bytes lo,
                                   struct bytes hi, bool names, bool no_wait);
bool pages_iter_next(struct store_iter *it, struct bytes *ret_key, struct bytes *ret_value);
bool pages_iter_skip(struct store_iter *it, bool any, struct bytes *ret_key, size_t *ret_size);
int pages_iter_close(struct store_iter *it);

/* --- batch.c: changes of maps, with all that follows from them -------------------------------- */

/* One value's change. */
struct draft {
    struct draft *next;
    struct bytes key;
    struct page_map old, map; /* before and after; size 0: it has no map */
    bool has_plain;           /* maybe; that row goes, unless it is the base of `map` */
    bool has_new_damage;      /* its bad pages may stand for other contents than those of `old` */
};

/* Has write_lock from its init to its finish. */
struct batch {
    struct pages *pages;
    struct reading reading; /* of the state before the batch */
    GArray *rows;           /* struct store_write */
    struct draft *drafts, **last_draft;
    struct file_change *files;
    struct damage_change *damage, **last_damage;
    uint64_t n_placed; /* new pages, after batch_write */
};

void batch_init(struct batch *b, struct pages *p);
void batch_finish(struct batch *b);
static inline UNUSED void batch_finish_p(struct batch *b)
{
    batch_finish(b);
}
/* All arguments must live until batch_write. */
void batch_add_row(struct batch *b, struct store_write w);
/* A draft that deletes the value unless its map is set. is_new: the key has none. */
NODISCARD int batch_add_draft(struct batch *b, struct bytes key, bool is_new, struct draft **ret);
/* A draft that keeps the value's map unless that is changed. -ERR_NOT_FOUND: it has none. */
NODISCARD int batch_change_map(struct batch *b, struct bytes key, struct draft **ret);
/* Puts a value on the list of damaged ones, or with `bad` NULL takes it off. Drafts do so by
 * themselves. */
void batch_set_damage(struct batch *b, struct bytes key, const struct page_set *bad);
/* Once. On an error no map and no count has changed. */
NODISCARD int batch_write(struct batch *b);

/* --- edit.c ----------------------------------------------------------------------------------- */

NODISCARD int batch_add_edit(struct batch *b, struct bytes key, const struct store_edit *edit);

/* --- damage.c --------------------------------------------------------------------------------- */

NODISCARD int damage_load(struct pages *p);
void damage_finish(struct pages *p);
bool damage_lists_pages(const struct pages *p); /* and not only plain values */
/* With a lock that allows it. NULL: it is not on the list. */
const struct damaged_value *damage_find(const struct pages *p, struct bytes key);
/* With both locks. As batch_set_damage, in memory. */
void damage_set(struct pages *p, struct bytes key, const struct page_set *bad);
/* STORE_DAMAGED or STORE_LOST, as the list says; 0: it is not on the list. */
int damage_status(struct pages *p, struct bytes key);
/* A read has found these pages of map `seen` bad. Marks those that the newest map still has.
 * Returns what the reader shall: STORE_DAMAGED, STORE_LOST, or an error of the table store.
 * 0: the value was repaired or replaced meanwhile. */
int damage_report_pages(struct pages *p, struct bytes key, const struct page_map *seen,
                        const struct page_set *bad);
/* The same for a large plain row. */
int damage_report_plain(struct pages *p, struct bytes key);

/* --- repair.c, salvage.c ---------------------------------------------------------------------- */

/* Fills `copy`, which has a key, with the bad pages that can be read again. `bases`: the store that the
 * map's base is read from. */
NODISCARD int reread_pages(const struct reading *r, struct pages *bases, struct value_copy *copy);

struct arrival;
/* Is this file of one directory a link to the file of that name in another? `other` may be NULL. */
bool file_is_shared(const GArray *other, const struct listed_file *f);
/* Repairs the values on the list from all local copies (arrival.h). */
NODISCARD int salvage(struct arrival *a);
/* Calls `each` with the readable ones among the first n pages of any file, until it gives an error. */
typedef int scan_fn(void *arg, uint32_t page, const uint8_t *contents);
NODISCARD int scan_file(const struct arrival *a, const char *path, uint32_t n, scan_fn *each,
                        void *arg);
/* What the result of a read of local files means to the search: only a lack ends it. */
static inline int only_lack(int err)
{
    return err_is_lack(err) ? err : 0;
}

/* --- file_check.c ----------------------------------------------------------------------------- */

/* With `lock`: */
void file_suspect(struct pages *p, struct page_file *f);
void file_note_short(struct pages *p, struct page_file *f, uint32_t on_disk); /* and suspects it */
void file_acquit(struct pages *p, struct page_file *f); /* it was checked, or is removed */
void file_check_finish(struct pages *p);

/* --- collect.c -------------------------------------------------------------------------------- */

bool collect_pass(void *pages);
/* The keys in the lists of this file, each STORE_EDITABLE_SIZE bytes, once each. They are in the
 * order of their first pages in it, which lets the kernel read ahead. */
NODISCARD int file_keys(struct pages *p, uint64_t id, GArray **ret);
static inline struct bytes file_key_at(const GArray *keys, guint i)
{
    return bytes_of(keys->data + (size_t)i * STORE_EDITABLE_SIZE, STORE_EDITABLE_SIZE);
}

/* Calls `each` with the maps of those keys. */
typedef void file_map_fn(void *arg, const struct page_map *m);
NODISCARD int file_maps(struct pages *p, uint64_t id, file_map_fn *each, void *arg);

/* The live pages of a file, according to those maps. The caller sets the first three fields. */
struct census {
    uint64_t file;
    uint32_t end;
    bool *is_live;       /* for each page before `end`; all false at first */
    uint32_t references; /* to any page of the file */
};
NODISCARD int file_census(struct pages *p, struct census *c);

/* With `lock`. Neither a reader nor a crash can bring back a map that needs its dead pages. */
bool file_garbage_is_free(const struct pages *p, const struct page_file *f);

/* --- ranking.c: which files a survey looks at; all with `lock` -------------------------------- */

void ranking_make_due(struct pages *p, struct page_file *f); /* it is new, or has changed */
void ranking_recall(struct pages *p, bool all);              /* before a survey */
/* Only the collector takes a file out of those that are due: */
void ranking_file_away(struct pages *p, struct page_file *f, struct file_sums sums, bool must_wait);
void ranking_remove(struct pages *p, struct page_file *f);

/* --- punch.c ---------------------------------------------------------------------------------- */

/* In a pass, without a lock. Punches holes for the dead pages, unless anything may still need them. */
void punch_file(struct pages *p, struct page_file *f);

/* --- pace.c: back pressure on overwrites; all in pages ---------------------------------------- */

uint64_t pace_limit(const struct pages *p); /* with `lock`: more garbage slows writers down */
/* Without it: */
void pace_count_write(struct pages *p, uint64_t added, uint64_t freed); /* the owner's batch */
bool pace_is_far_behind(struct pages *p);
/* The collector has done the work that frees so much garbage, and goes on. */
void pace_count_gain(struct pages *p, uint64_t gain);
void pace_rest(struct pages *p); /* it can do no more for now */
bool pace_must_hurry(struct pages *p);

/* --- store.c ---------------------------------------------------------------------------------- */

/* Makes all batches durable, and waits for that. Any thread, without a lock. */
NODISCARD int pages_flush_now(struct pages *p);
