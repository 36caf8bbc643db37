/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/data/write_window.h"
#include "cluster/base/clock.h"
#include "cluster/base/net/delay_window.h"
#include "fs/data/data_impl.h"

#define WINDOW_FIRST MIB(12)
#define WINDOW_MOST  MIB(256)
/* The requests in flight must keep the links busy while their thread stores the size of a buffer. */
#define DELAY_NS   UINT64_C(300000000)
#define REQUESTS   24 /* that a window is cut into */
#define BLOCKS_MIN 4  /* the nodes would write a smaller request to their disks twice */

struct write_window {
    pthread_mutex_t lock;
    struct delay_window window;
    unsigned files;
};

struct write_window *write_window_create(void)
{
    struct write_window *w = g_new(struct write_window, 1);
    *w = (struct write_window){
        .lock = PTHREAD_MUTEX_INITIALIZER,
        .window = {.size = WINDOW_FIRST, .most = WINDOW_MOST, .target_ns = DELAY_NS},
    };
    return w;
}

void write_window_destroy(struct write_window *w)
{
    pthread_mutex_destroy(&w->lock);
    g_free(w);
}

void write_window_enter(struct write_window *w)
{
    pthread_mutex_lock(&w->lock);
    w->files++;
    pthread_mutex_unlock(&w->lock);
}

void write_window_leave(struct write_window *w)
{
    pthread_mutex_lock(&w->lock);
    w->files--;
    pthread_mutex_unlock(&w->lock);
}

bool write_window_is_open(struct write_window *w, uint64_t in_flight)
{
    pthread_mutex_lock(&w->lock);
    const bool is_open = delay_window_is_open(&w->window, in_flight * w->files);
    pthread_mutex_unlock(&w->lock);
    return is_open;
}

unsigned write_window_blocks(struct write_window *w)
{
    pthread_mutex_lock(&w->lock);
    const uint64_t blocks = w->window.size / REQUESTS / FS_BLOCK;
    pthread_mutex_unlock(&w->lock);
    return (unsigned)CLAMP(blocks, BLOCKS_MIN, BLOCKS_PER_TXN);
}

void write_window_stored(struct write_window *w, uint64_t bytes, uint64_t in_flight,
                         uint64_t sent_ns)
{
    if (bytes < FS_BLOCK) /* it has passed the leader's queue */
        return;
    pthread_mutex_lock(&w->lock);
    delay_window_sample(&w->window, bytes, in_flight * w->files, sent_ns, clock_mono_ns());
    if (in_flight == bytes)
        delay_window_raise_floor(&w->window);
    pthread_mutex_unlock(&w->lock);
}
