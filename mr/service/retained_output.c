/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keeps map output across an orderly restart.
 *
 * Task records name map output by node and incarnation. So a service that stops leaves a note with its
 * incarnation, and the next one adopts it. The note is used once, and only if the files are exactly those
 * that it describes. After a crash there is none, and all output counts as lost.
 *
 * Nothing is synced. What a power failure or the disk damages in place fails the checksums of the spill
 * format when it is fetched, and its task runs again.
 */
#include "mr/service/service_impl.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>
#include "mr/base/hash.h"

#define NOTE_NAME ".retained"

/* Adds up the identities of a job's map outputs, and removes all else, such as cached side inputs. */
static uint64_t digest_job(const char *path)
{
    g_autoptr(GDir) dir = g_dir_open(path, 0, NULL);
    uint64_t sum = 0;
    for (const char *name; dir && (name = g_dir_read_name(dir));) {
        g_autofree char *file = g_build_filename(path, name, NULL);
        struct stat st;
        if (!g_str_has_prefix(name, "m-") || lstat(file, &st) < 0 || !S_ISREG(st.st_mode)) {
            remove_tree(file);
            continue;
        }
        g_autofree char *identity =
            g_strdup_printf("%s %ju %jd %jd.%ld", file, (uintmax_t)st.st_ino, (intmax_t)st.st_size,
                            (intmax_t)st.st_ctim.tv_sec, st.st_ctim.tv_nsec);
        sum += mr_hash((const uint8_t *)identity, strlen(identity));
    }
    return sum;
}

/* The note for the files as they are now; NULL: there is no map output. */
static char *make_note(const struct mr_service *s, const char *jobs, uint64_t incarnation)
{
    g_autoptr(GDir) dir = g_dir_open(jobs, 0, NULL);
    uint64_t sum = 0;
    for (const char *name; dir && (name = g_dir_read_name(dir));) {
        g_autofree char *path = g_build_filename(jobs, name, NULL);
        sum += digest_job(path);
    }
    if (sum == 0)
        return NULL;
    return g_strdup_printf("%016" PRIx64 " %016" PRIx64 "\n", incarnation,
                           sum ^ hash_mix(incarnation ^ MR_HASH_A, s->o.node ^ MR_HASH_B));
}

void retained_save(const struct mr_service *s)
{
    g_autofree char *jobs = g_build_filename(s->o.data, "jobs", NULL);
    g_autofree char *path = g_build_filename(jobs, NOTE_NAME, NULL);
    g_autofree char *note = make_note(s, jobs, s->incarnation);
    if (note) /* if this fails, the next service starts without map output */
        (void)g_file_set_contents_full(path, note, -1, G_FILE_SET_CONTENTS_NONE, 0600, NULL);
}

bool retained_adopt(struct mr_service *s)
{
    g_autofree char *jobs = g_build_filename(s->o.data, "jobs", NULL);
    g_autofree char *path = g_build_filename(jobs, NOTE_NAME, NULL), *note = NULL;
    if (!g_file_get_contents(path, &note, NULL, NULL) || unlink(path) < 0)
        return false;
    uint64_t incarnation = g_ascii_strtoull(note, NULL, 16);
    g_autofree char *now = make_note(s, jobs, incarnation);
    if (g_strcmp0(note, now) != 0)
        return false;
    s->incarnation = incarnation;
    return true;
}
