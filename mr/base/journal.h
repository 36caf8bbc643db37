/* SPDX-License-Identifier: Apache-2.0 */
/*
 * journal.h - what has become of the items of `each`, so that a later attempt need not run them again. Pure.
 *
 * A journal is a sequence of entries, each with a u32 length before it. An entry has the fields of
 * struct journal_entry in their order, little-endian, and text has a u32 length. It ends before the digest if it has
 * none; 0.7.0 cannot read the others.
 */
#pragma once

#include <glib.h>
#include "cluster/base/codec.h"
#include "mr/base/content_digest.h"

#define JOURNAL_BYTES_MAX MIB(64) /* of one attempt; further items are not recorded */

/* The part_version of an entry in a *checkpoint*, which an attempt stores while it runs. Its part is
 * unpublished, may have grown since, and may lack the end of its compressed stream. */
#define JOURNAL_PART_OPEN UINT64_MAX

/* Digests of the input's path, and of the line or the version of the file. Equal lines of a file share a key. */
struct item_key {
    uint8_t path[12], contents[12];
};
struct item_key item_key_of(struct bytes path, struct bytes contents);
/* For a GHashTable. */
guint item_key_hash(const void *key);
gboolean item_key_equal(const void *a, const void *b);

enum item_state { ITEM_FAILED = 1, ITEM_SKIPPED, ITEM_DONE };

struct journal_entry {
    struct item_key key;
    uint64_t
        id; /* It stays the same when another attempt or task takes the item over. 0: none yet. */
    enum item_state state;
    uint32_t runs;          /* that have failed and count against `tries` */
    struct bytes failed_on; /* the numbers of those nodes, each a u32 */
    /* Of ITEM_SKIPPED, for the file `skipped`: */
    struct bytes reason, message;
    /* Of ITEM_DONE: */
    uint64_t part, part_version; /* the file with its standard output, and its data version */
    uint64_t offset, printed;    /* where that is, after decompression, and its length */
    struct bytes counters;       /* lines for standard error */
    struct bytes files;          /* a sequence of struct journal_file */
    bool has_digest;
    struct content_digest digest; /* of the input, with `each: file` under the new rules */
};

/* A file of $MR_OUT. raftfs-task knows only its name. */
struct journal_file {
    struct bytes name;
    uint64_t ino, size;
};

void enc_journal_entry(struct enc *e, const struct journal_entry *x);
void enc_journal_file(struct enc *e, const struct journal_file *f);
/* Both borrow their text. False at the end, and at an incomplete or invalid element. */
bool dec_journal_entry(struct dec *d, struct journal_entry *ret);
bool dec_journal_file(struct dec *d, struct journal_file *ret);

/* Entries in memory, with distinct ids. */
struct journal {
    GPtrArray *entries; /* of struct journal_entry, in the order in which their ids came */
    /* Private: */
    GHashTable *by_id, *by_key;
};

struct journal *journal_create(void);
void journal_destroy(struct journal *j); /* accepts NULL */
DEFINE_CLEANUP(struct journal *, journal_destroy)
/* Borrows the entry's text. It replaces an entry with the same id. */
void journal_add(struct journal *j, const struct journal_entry *x);
void journal_add_encoded(struct journal *j, struct bytes entries);
/* The following return NULL if there is no such entry. */
const struct journal_entry *journal_find(const struct journal *j, uint64_t id);
/* The first entry with this key that was not claimed yet. So each of several equal lines has its own. */
const struct journal_entry *journal_claim(struct journal *j, const struct item_key *key);
