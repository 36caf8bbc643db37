/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/process/library.h"

#include <dlfcn.h>
#include <elf.h>
#include <errno.h>
#include <link.h>
#include <stdio.h>
#include <string.h>

/* Our own head, which the linker knows. */
/* NOLINTNEXTLINE(bugprone-reserved-identifier) */
extern const ElfW(Ehdr) __ehdr_start __attribute__((visibility("hidden")));

static const char *machine_name(unsigned machine, char number[24])
{
    (void)snprintf(number, 24, "machine %u", machine);
    return machine == EM_X86_64    ? "x86-64"
           : machine == EM_AARCH64 ? "arm64"
           : machine == EM_386     ? "32-bit x86"
           : machine == EM_ARM     ? "32-bit ARM"
           : machine == EM_RISCV   ? "RISC-V"
                                   : number;
}

/* What the loader says of these cases helps nobody. */
static int check_head(const char *file, const char *name, struct errmsg *msg)
{
    const ElfW(Ehdr) *own = &__ehdr_start;
    ElfW(Ehdr) h = {0};
    char theirs[24], ours[24];
    FILE *f = fopen(file, "re");
    if (!f)
        return errmsg_set(msg, -ERR_CONFIG, "%s: %s", name, strerror(errno));
    size_t n = fread(&h, 1, sizeof h, f);
    (void)fclose(f);
    if (n < sizeof h || memcmp(h.e_ident, ELFMAG, SELFMAG) != 0 || h.e_type != ET_DYN)
        return errmsg_set(msg, -ERR_CONFIG,
                          "%s is not a shared library (build it with cc -shared -fPIC)", name);
    if (h.e_machine != own->e_machine || h.e_ident[EI_CLASS] != own->e_ident[EI_CLASS])
        return errmsg_set(msg, -ERR_CONFIG,
                          "%s is for %s, and this node is %s (compile it for the nodes)", name,
                          machine_name(h.e_machine, theirs), machine_name(own->e_machine, ours));
    return 0;
}

static int check_version(const struct mr_functions *f, const char *name, struct errmsg *msg)
{
    if (f->version >= 1 && f->version <= MR_VERSION)
        return 0;
    return errmsg_set(msg, -ERR_CONFIG,
                      "%s is for version %u of <raftfs/mapreduce.h>, and this node has version %d "
                      "(compile it with the header of this release, or upgrade the node)",
                      name, f->version, MR_VERSION);
}

int library_load(const char *file, const char *name, const struct mr_functions **ret,
                 struct errmsg *msg)
{
    int rc = check_head(file, name, msg);
    if (rc < 0)
        return rc;
    void *library = dlopen(file, RTLD_NOW | RTLD_LOCAL);
    if (!library)
        return errmsg_set(msg, -ERR_CONFIG, "%s cannot be loaded: %s", name, dlerror());
    const struct mr_functions *f = dlsym(library, "raftfs_mapreduce");
    if (!f)
        return errmsg_set(msg, -ERR_CONFIG,
                          "%s has no raftfs_mapreduce (define it as <raftfs/mapreduce.h> says)",
                          name);
    rc = check_version(f, name, msg);
    if (rc == 0)
        *ret = f;
    return rc;
}
