/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/fs/guest/walk_t.h"

struct volume *elsewhere;
fs_ino dir;
GStrv listed;
fs_ino second;
uint64_t aged_ns, behind_ns;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
uint64_t __real_clock_wall_ns(void);
uint64_t __wrap_clock_wall_ns(void);

uint64_t __wrap_clock_wall_ns(void)
{
    return __real_clock_wall_ns() + aged_ns - behind_ns;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

void age_files(void)
{
    aged_ns += 10000 * MS;
}

void write_elsewhere(fs_ino ino, const char *text)
{
    struct volume_file *to = open_file(elsewhere, ino, O_WRONLY | O_TRUNC);

    put(to, text, 0);
    T_OK(volume_flush(to));
    volume_file_close(to);
}

void chmod_elsewhere(fs_ino ino, uint32_t mode)
{
    struct volume_attr now;

    T_OK(volume_setattr(elsewhere, ino, &root, VOLUME_MODE, &(struct volume_attr){.mode = mode},
                        &now));
}

void list(void)
{
    g_strfreev(listed);
    listed = g_strsplit(k_list(&program, dir) + strlen(". .. "), " ", -1);
}

int set_up_directory(void **state)
{
    (void)set_up(state);
    T_OK(k_release(&program, f, fh));
    elsewhere = observer.m.v;
    dir = make_dir(elsewhere, observer.home, "d");
    for (unsigned i = 0; i < FILES; i++) {
        g_autofree char *name = g_strdup_printf("f%u", i);
        write_elsewhere(make_file(elsewhere, dir, name), name);
    }
    age_files();
    assert_int_equal(k_lookup(&program, TOP, "d"), dir);
    list();
    second = find(elsewhere, dir, listed[1]);
    (void)take_slept_ns();
    return 0;
}

int tear_down_directory(void **state)
{
    g_strfreev(TAKE(listed));
    return tear_down(state);
}

struct fuse_attr stat_of(const char *name)
{
    struct fuse_attr attr;

    T_OK(k_getattr(&program, (uint64_t)T_COUNT(k_lookup(&program, dir, name)), &attr));
    return attr;
}

void assert_holds(const char *name, const char *text)
{
    const fs_ino ino = stat_of(name).ino;
    uint64_t handle;

    T_OK(k_open(&program, ino, O_RDONLY, &handle));
    assert_string_equal(k_read(&program, ino, handle), text);
    T_OK(k_flush(&program, ino, handle, 1));
    T_OK(k_release(&program, ino, handle));
}

void stat_file(const char *name)
{
    assert_int_equal(stat_of(name).size, strlen(name));
}

void read_file(const char *name)
{
    assert_holds(name, name);
}

uint64_t messages_of_walk(void (*visit)(const char *name))
{
    const uint64_t before = messages;

    for (unsigned i = 0; listed[i]; i++)
        visit(listed[i]);
    return messages - before;
}

void fetch_second(void)
{
    read_file(listed[0]);
    read_file(listed[2]);
    pass_time(LEASE_HOLD_NS);
    list();
    read_file(listed[0]);
    const uint64_t before = messages;
    stat_file(listed[1]);
    assert_int_equal(messages, before);
    assert_true(inode_is_open(servers[1].guests->mounts->pdata[0], second));
}

unsigned handles_on_node(void)
{
    return servers[1].guests->handles;
}

void return_unused(void)
{
    pass_time(LEASE_HOLD_NS);
    relay_cache_return_unused(relay_cache);
}

struct guest *mount_on_node(void)
{
    return servers[relay_nodes_current(nodes)].guests->mounts->pdata[0];
}

void tick_at(uint64_t then_ns)
{
    struct guest *g = mount_on_node();

    g->heard_ns = then_ns;
    guests_tick(g->all, then_ns);
}

void tick_in_a_minute(void)
{
    tick_at(clock_mono_ns() + GUEST_SILENCE_MS * MS);
}

void poll_second_for_a_minute(void)
{
    const uint64_t poll[] = {GUEST_BY_OTHERS, second};
    const uint64_t then_ns = clock_mono_ns() + GUEST_SILENCE_MS * MS;

    T_OK(ASK(&program, GUEST_STAMPS, TOP, &poll, NULL));
    tick_at(then_ns);
}
