/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/join/units.h"

#include "cluster/base/text/shorten.h"
#include "cluster/ctl/join/subprocess.h"
#include "cluster/setup/cluster_files.h"

#define MOUNT_SECONDS "20"
#define UNIT_NAME_MAX 255

bool units_exist(void)
{
    return files_exist("/run/systemd/system");
}

static int explain(int status, const char *verb, const char *unit, struct errmsg *msg)
{
    if (status > 0 && unit)
        return errmsg_set(msg, -ERR_IO, "cannot %s %s: see `journalctl -u '%s'` on %s", verb,
                          shorten(unit, 100).text, shorten(unit, UNIT_NAME_MAX).text,
                          g_get_host_name());
    return status > 0 ? errmsg_set(msg, -ERR_IO, "systemctl %s has failed", verb) : status;
}

int units_run(const char *verb, const char *unit, struct errmsg *msg)
{
    const char *argv[] = {"systemctl", "-q", verb, unit, NULL};
    return explain(subprocess_run(argv, "", NULL, msg), verb, unit, msg);
}

char **units_show(const char *pattern, const char *property)
{
    g_autofree char *option = g_strconcat("--property=", property, NULL);
    const char *argv[] = {"systemctl", "show", option, "--value", pattern, NULL};
    g_autoptr(GString) output = g_string_new(NULL);
    char **words = NULL;
    if (units_exist() && subprocess_run(argv, "", output, NULL) == 0 &&
        g_shell_parse_argv(output->str, NULL, &words, NULL))
        return words;
    return g_new0(char *, 1);
}

/* Escapes the path as systemd-escape --path does. */
static char *unit_of(const char *prefix, const char *path, const char *suffix)
{
    GString *unit = g_string_new(prefix);
    for (const char *p = path + 1; *p; p++)
        if (g_ascii_isalnum(*p) || strchr(p > path + 1 ? "/:_." : ":_", *p))
            g_string_append_c(unit, *p == '/' ? '-' : *p);
        else
            g_string_append_printf(unit, "\\x%02x", (unsigned char)*p);
    return g_string_free(g_string_append(unit, suffix), FALSE);
}

/* systemd shortens a long name with a hash of its own, so it is asked for this `property` of the mount. */
static char *systemd_unit_of(const char *path, const char *suffix, const char *property)
{
    g_autofree char *unit = unit_of("", path, suffix);
    if (strlen(unit) <= UNIT_NAME_MAX)
        return TAKE(unit);
    char **names = units_show(path, property);
    char *name = names[0] && g_str_has_suffix(names[0], suffix) ? g_strdup(names[0]) : TAKE(unit);
    g_strfreev(names);
    return name;
}

static char *mount_unit_of(const char *path)
{
    return systemd_unit_of(path, ".mount", "Names");
}

static char *automount_unit_of(const char *path)
{
    return systemd_unit_of(path, ".automount", "TriggeredBy");
}

/* As cluster/install/generator.sh names it. */
static char *retries_unit_of(const char *path)
{
    g_autofree char *unit = unit_of("raftfs-mount@", path, ".service");
    if (strlen(unit) <= UNIT_NAME_MAX)
        return TAKE(unit);
    g_autofree char *hash = g_compute_checksum_for_string(G_CHECKSUM_SHA256, path, -1);
    return g_strdup_printf("raftfs-mount@%s.service", hash);
}

int units_start_automount(const char *path, struct errmsg *msg)
{
    g_autofree char *unit = automount_unit_of(path);
    return files_exist("/dev/autofs") ? units_run("start", unit, msg) : 0; /* systemd's own test */
}

int units_mount(const char *path, struct errmsg *msg)
{
    g_autofree char *unit = mount_unit_of(path);
    const char *argv[] = {"timeout", MOUNT_SECONDS, "systemctl", "-q", "start", unit, NULL};
    return explain(subprocess_run(argv, "", NULL, msg), "start", unit, msg);
}

int units_start_retries(const char *path, struct errmsg *msg)
{
    g_autofree char *unit = retries_unit_of(path);
    /* One that runs may be past the point where it would see a new line. */
    return units_run("restart", unit, msg);
}

/* The mount goes first, because the automount would detach it even if it is busy. */
int units_unmount(const char *path, struct errmsg *msg)
{
    g_autofree char *mount = mount_unit_of(path);
    g_autofree char *automount = automount_unit_of(path);
    g_autofree char *retries = retries_unit_of(path);
    /* The PartOf= of a unit with a hash names no mount. */
    int err = units_run("is-active", retries, NULL) == 0 ? units_run("stop", retries, msg) : 0;
    if (err == 0)
        err = units_run("stop", mount, msg);
    if (err == 0 && units_run("is-active", automount, NULL) == 0)
        err = units_run("stop", automount, msg);
    return err;
}
