/* SPDX-License-Identifier: Apache-2.0 */
/* replay.h - the groups of a log as recovery rebuilds them, record by record. */
#pragma once

#include "cluster/store/wal/record.h"
#include "cluster/store/wal/wal.h"

/* An entry with a valid head, whose data has a wrong checksum. */
struct bad_entry {
    uint64_t index;
    uint64_t seq;    /* of its segment */
    bool unreadable; /* the disk gave an error for it */
    char text[160];  /* where it is */
};

struct replay_group {
    struct wal_state state;
    uint64_t first; /* index of entries[0]; what lies before it was not found */
    GArray *
        entries; /* struct wal_entry, each holding a reference. Until replay_join, one with n_ranges set has
                        the data of its SPLIT record */
    GArray *bad; /* struct bad_entry, by index: those of `entries` that lack their data */
    bool damaged;
    bool partial; /* met in a log whose beginning is lost, before a GROUP record told its state */
};

/* Zero-initialised is not valid: replay_init. */
struct replay {
    GPtrArray *groups; /* struct replay_group *, by gid */
    bool all_damaged;  /* also those met from here on */
    uint64_t seq;      /* of the segment whose records come: the caller's to set */
    uint64_t lost_in;  /* some batch of this segment is lost, not known which; 0: none */
    bool partial;      /* the log's beginning is lost, and no GROUP record has come yet */
    bool keeps_early;  /* a group's log ends where entries are missing, instead of beginning after them */
    bool damaged;
    bool bad_data;
    uint64_t
        unreadable_in; /* after replay_check: a segment with needed, unreadable data; 0: none */
    char text[400];    /* of the first damage, or else of the first bad data */
    /* Each is told here, too, if somebody wants to know. */
    void (*on_damage)(void *ctx, const char *text);
    void *ctx;
};

void replay_init(struct replay *r);
void replay_finish(struct replay *r);

/* False: it does not follow from the records before it, so its group is damaged. */
bool replay_record(struct replay *r, const struct record *rec);
/* An ENTRY record without its data. That is damage only if replay_check finds the entry needed. */
void replay_bad_entry(struct replay *r, const struct record *rec, const struct bad_entry *bad);
/* Before the first record: what comes until the next GROUP records is only the end of something,
 * which they will tell. Nothing older can be taken for newer, for there is nothing older; entries
 * that are needed and lie in what was lost are missed by replay_check. */
void replay_partial(struct replay *r);
/* Records that cannot be read stand here. They may have changed anything, so all that came before is
 * forgotten, except damage, and the log goes on as after replay_partial. */
void replay_skip(struct replay *r);
/* Notes damage; the text of the first is kept. */
void replay_damage(struct replay *r, const char *fmt, ...) PRINTF_LIKE(2, 3);
/* Notes something bad that is damage only if it turns out to be needed. */
void replay_bad_data(struct replay *r, const char *text);
void replay_damaged(struct replay *r, uint32_t gid);
void replay_damaged_all(struct replay *r); /* by what should stand between the last record and the
                                              next */
/* By what should stand somewhere in segment seq. */
void replay_damaged_in(struct replay *r, uint64_t seq);

void replay_states(const struct replay *r, struct wal_states *ret);
/* After the last record: those that are not whole are damaged too. */
void replay_check(struct replay *r);
/* After replay_check: is the state of every group known, and has each all its entries? */
bool replay_is_whole(const struct replay *r);
bool replay_is_damaged(const struct replay *r, uint32_t gid);
/* After replay_check: reads the pages of the entries that are left from the side files in `dir`.
 * Bad or absent ones are bad data. An error is that of a failed read of needed pages. */
NODISCARD int replay_join(struct replay *r, struct disk *disk, const char *dir, struct errmsg *msg);
/* Moves everything to ret. */
void replay_result(struct replay *r, struct wal_recovery *ret);
