/* SPDX-License-Identifier: Apache-2.0 */
/*
 * body_edit.h - a change of a body, as patches that the store carries out (STORE_EDIT). It never
 * needs the body's bytes, so it costs what is written, and has the same result on a replica whose
 * copy is damaged. Pure; all is in the arena, and the data of patches is borrowed.
 */
#pragma once

#include "cluster/store/state/store.h"

struct body_edit {
    struct store_edit edit;
    struct store_patch **end;
    uint32_t old_size, size; /* before the first patch; after the last */
};

/* Of the body that has this key and size now. */
struct body_edit *body_edit_create(struct arena *a, struct bytes from, size_t size);
/* Of nothing, into these bytes. */
struct body_edit *body_edit_of(struct arena *a, struct bytes data);
/* The result must not exceed VALUE_MAX. */
void body_edit_add(struct body_edit *e, struct arena *a, struct store_patch patch);
/* The bytes that it makes of `old`. */
struct bytes body_edit_result(const struct body_edit *e, struct bytes old, struct arena *a);
