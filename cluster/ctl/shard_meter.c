/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/shard_meter.h"

#include <stdio.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "cluster/base/text/key_text.h"
#include "cluster/base/text/size.h"
#include "cluster/ctl/ctl.h"
#include "cluster/ctl/placement/progress.h"
#include "cluster/survey/health/age.h"

#define SHOW_NS UINT64_C(200000000)

void shard_meter_begin(struct shard_meter *m)
{
    *m = (struct shard_meter){.shown = isatty(STDERR_FILENO), .began_ns = clock_mono_ns()};
}

void shard_meter_speed(const struct shard_meter *m, uint64_t bytes, GString *out)
{
    char size[SIZE_TEXT], speed[SIZE_TEXT];
    double s = (double)(clock_mono_ns() - m->began_ns) / 1e9;
    g_string_append_printf(out, "%s in %.1f s, %s/s", size_text(bytes, size), s,
                           size_text((uint64_t)((double)bytes / MAX(s, 0.001)), speed));
}

/* Large files are striped over all shards, so these are about equally large. The present one counts as half done. */
static void append_time_left(const struct shard_meter *m, unsigned shard, unsigned shards,
                             uint64_t now_ns, GString *out)
{
    char text[AGE_TEXT_MAX];
    if (m->first_ns == 0 || shard <= m->first_shard || shard >= shards)
        return;
    const double shard_s = (double)(now_ns - m->first_ns) / 1e9 / (shard - m->first_shard + 0.5);
    const uint64_t left_s = (uint64_t)(shard_s * (shards - shard - 0.5)) + 1;
    g_string_append_printf(out, ", %s left", age_text(left_s, text));
}

void shard_meter_show(struct shard_meter *m, unsigned shard, unsigned shards, uint64_t bytes,
                      const char *note)
{
    uint64_t now = clock_mono_ns();
    if (bytes > 0 && m->first_ns == 0) {
        m->first_ns = now;
        m->first_shard = shard;
    }
    if (!m->shown || now - m->told_ns < SHOW_NS)
        return;
    g_autoptr(GString) s = g_string_new(NULL);
    const struct progress p = {.done = shard, .total = shards};
    progress_bar(&p, s);
    g_string_append_c(s, ' ');
    if (note)
        g_string_append(s, note);
    else
        shard_meter_speed(m, bytes, s);
    append_time_left(m, shard, shards, now, s);
    fprintf(stderr, "\r%s\033[K", s->str);
    m->told_ns = now;
}

void shard_meter_end(const struct shard_meter *m)
{
    if (m->shown && m->told_ns)
        fputs("\r\033[K", stderr);
}

bool shard_meter_parse_rate(const char *text, uint64_t *ret)
{
    uint64_t n = 0;
    if (text && (size_parse(bytes_str(text), UINT64_MAX, &n) < 0 || n == 0)) {
        (void)ctl_usage("--rate %s: expected bytes per second, e.g. 500K or 50M", text);
        return false;
    }
    *ret = n;
    return true;
}
