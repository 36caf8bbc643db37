/* SPDX-License-Identifier: Apache-2.0 */
/*
 * replan.h - plans an update of an incremental job so that little is read again. Pure.
 *
 * A finished map task is retained if its output is still right: each of its splits lies in a file
 * that is unchanged, renamed, or proved to have only grown behind the split's last record. The new
 * tasks are those of a fresh plan, minus what the retained ones cover.
 *
 * Two invariants hold for every plan:
 * - The splits of a file follow each other without gap or overlap, in ascending tasks. So the
 *   records of a file reach the reduces, or the output, in their order.
 * - A command or a library gets exactly the splits of a fresh run, because its output may depend on
 *   where they begin. Only built-in maps get other cuts.
 *
 * Each update adds tasks. When there are too many, it goes back to those of the fresh plan.
 *
 * The items of `each` are independent, and costly. So any cut between them is right, and their tasks are merged
 * only when a job could not have more. If tasks take over finished items (inherit.h), one is retained even if it is
 * unfinished, or if some of its files have changed or gone. It then runs again in its place.
 */
#pragma once

#include "mr/service/coord/plan.h"

#define REPLAN_NONE UINT32_MAX

/* What a task has mapped; n is 0 if it has not finished, unless tasks take over items. */
struct replan_task {
    const struct split_record *splits;
    uint32_t n;
};

struct replan {
    const struct spec *spec;
    const struct glob_file *files;
    size_t n_files;
    const struct replan_task *old;
    uint32_t n_old;
    bool complete;   /* all old tasks have finished */
    bool takes_over; /* finished items */
    /* Where the last complete record ends within the first `size` bytes of a file; 0: unknown. */
    uint64_t (*record_end)(void *ctx, const struct glob_file *f, uint64_t size);
    void *ctx;
};

/* fresh: of plan_stable_maps. *ret begins with the retained tasks, whose splits keep their pins and get
 * the present paths; plan_task.retained names the old task. */
void replan(const struct replan *r, const struct plan *fresh, struct plan *ret);

/* True if the tasks with these numbers have their splits in the order of the listing. */
bool replan_is_in_order(const struct plan *p, const uint32_t *numbers,
                        const struct glob_file *files, size_t n_files);

/* Gives a task number to each task of the plan. On entry numbers[i] is the old task that has already
 * mapped task i, or REPLAN_NONE; that number is kept if the order of the file's splits allows it. The
 * others get the lowest numbers that are free and keep that order. */
void replan_number(const struct plan *p, uint32_t n_old, uint32_t *numbers);
