/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/fs/fuse/kcache/fake_volume.h"

#include <errno.h>
#include <time.h>
#include <unistd.h>
#include "cluster/base/clock.h"

struct fake fake;
const struct promise fake_group = {.gid = 2, .term = 7};

struct kcache *fake_begin(void)
{
    fake = (struct fake){.cache = cache_create(MIB(1)), .now_ns = 1000 * MS};
    fake.valid = (struct valid_attr){.stamp = 1, .until_ns = fake.now_ns + LEASE};
    struct kcache *k = kcache_create(cache_changes(fake.cache));
    T_OK(kcache_attach(k, NULL, STDERR_FILENO));
    cache_lease(fake.cache, fake_group, fake.now_ns + LEASE);
    return k;
}

void fake_end(struct kcache *k)
{
    kcache_destroy(k);
    cache_destroy(fake.cache);
    assert_int_equal(fake.block_leases, 0);
}

void fake_publish(enum change_kind kind, fs_ino ino)
{
    change_publish(cache_changes(fake.cache),
                   (struct change){.kind = kind, .local = true, .ino = ino});
}

void fake_recall(struct bytes key)
{
    cache_listener(fake.cache)->recall(fake.cache, key);
}

void fake_forget_group(void)
{
    cache_listener(fake.cache)->forget(fake.cache, fake_group.gid);
}

/* --- the clock -------------------------------------------------------------------------------- */

uint64_t clock_mono_ns(void)
{
    return fake.now_ns;
}

uint64_t clock_boot_ns(void)
{
    return fake.now_ns + fake.suspended_ns;
}

uint64_t clock_wall_ns(void)
{
    return fake.now_ns;
}

int nanosleep(const struct timespec *t, struct timespec *left UNUSED) /* this is no wait */
{
    fake.now_ns += (uint64_t)t->tv_nsec;
    fake.slept_ns += (uint64_t)t->tv_nsec;
    if (fake.on_sleep)
        fake.on_sleep();
    return 0;
}

/* --- the kernel ------------------------------------------------------------------------------- */

int notify_inval_attr(int device UNUSED, uint64_t id UNUSED)
{
    if (fake.on_notify)
        fake.on_notify();
    if (fake.unknown == 0) {
        fake.notified++;
        return 0;
    }
    fake.unknown--;
    return -ENOENT;
}

void inval_process_await_raises(uint64_t ino UNUSED, uint64_t size UNUSED)
{
}

bool inval_process_drop_pages(struct fuse_session *session UNUSED, struct page_drop drop UNUSED)
{
    return true;
}

/* --- the volume ------------------------------------------------------------------------------- */

bool volume_get_valid_attr(struct volume *v UNUSED, fs_ino ino, struct valid_attr *ret)
{
    void (*then)(void) = fake.on_valid_attr;

    *ret = fake.valid;
    ret->attr.ino = ino;
    fake.on_valid_attr = NULL;
    if (then)
        then();
    return ret->until_ns > 0;
}

bool volume_is_referenced(struct volume *v UNUSED, fs_ino ino UNUSED)
{
    return !fake.forgotten;
}

bool volume_has_one_ref(struct volume *v UNUSED, fs_ino ino UNUSED)
{
    return fake.one_ref;
}

/* The first letter of a name is its hash. */
uint64_t volume_name_until(struct volume *v UNUSED, fs_ino dir, const char *name, fs_ino ino,
                           uint64_t *ret_hash)
{
    *ret_hash = (uint64_t)*name;
    return cache_name_until(fake.cache, fake.now_ns, dir, *ret_hash, name, ino);
}

bool volume_get_data(struct volume *v UNUSED, fs_ino ino UNUSED, struct volume_data *ret)
{
    *ret = (struct volume_data){.version = fake.valid.attr.data_version};
    return true;
}

void volume_revalidate(struct volume *v UNUSED, const fs_ino *inos UNUSED, size_t n UNUSED,
                       volume_revalidated_fn *done UNUSED, void *ctx UNUSED)
{
}

struct client_cancel *volume_cancel(void)
{
    return NULL;
}

struct block_lease {
    uint64_t blocks_version;
};

struct block_lease *block_lease_create(struct volume *v UNUSED, fs_ino ino UNUSED, uint64_t size)
{
    assert_in_range(size, FS_INODE_STRIPE + 1, FS_FILE_MAX);
    if (!fake.grants_block_leases)
        return NULL;
    fake.block_leases++;
    return g_memdup2(&(struct block_lease){fake.blocks_version}, sizeof(struct block_lease));
}

void block_lease_destroy(struct block_lease *lease)
{
    fake.block_leases -= lease != NULL;
    g_free(lease);
}

bool block_lease_is_valid(struct volume *v UNUSED, const struct block_lease *lease)
{
    return lease->blocks_version == fake.blocks_version;
}
