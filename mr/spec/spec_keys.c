/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/spec/spec_keys.h"

#include "cluster/base/text/nearest.h"

char *spec_set_unsupported(struct spec *s UNUSED, const char *value UNUSED)
{
    return g_strdup("not supported by this version");
}

char *spec_set_native(struct spec *s UNUSED, const char *value)
{
    return g_strdup_printf("belongs after map: or reduce: (for example map: native: %s)",
                           *value ? value : "/lib/x.so");
}

#define OF_STAGE(name, set) {name, set, false},
#define OF_JOB(name, set)   {name, set, true},
static const struct spec_key keys[] = {SPEC_KEYS(OF_STAGE) SPEC_WHOLE_KEYS(OF_JOB)};

const struct spec_key *spec_find_key(const char *name, char **ret_why)
{
    const char *names[ARRAY_LEN(keys) + 1] = {NULL};
    for (unsigned i = 0; i < ARRAY_LEN(keys); i++) {
        if (g_ascii_strcasecmp(name, keys[i].name) == 0)
            return &keys[i];
        names[i] = keys[i].name;
    }
    const char *near = nearest_name(name, names);
    *ret_why = near ? g_strdup_printf("unknown key (did you mean \"%s\"?)", near)
                    : g_strdup("unknown key (see /jobs/README)");
    return NULL;
}
