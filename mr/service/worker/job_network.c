/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/worker/job_network.h"

#include <pthread.h>
#include <string.h>
#include "cluster/base/fd.h"
#include "mr/base/net_counters.h"
#include "mr/service/worker/ask.h"

enum { NAMESPACE, SNMP, SNMP6 };

struct job_network {
    int fds[TASK_ANSWER_FDS_MAX];
    char *job;
    uint64_t epoch, submitted_ns; /* A removed job may have had the same name and epoch. */
};

struct job_networks {
    pthread_mutex_t creating; /* taken before `lock`; the worker's thread never waits for it */
    pthread_mutex_t lock;
    GPtrArray *networks;
};

/* --- one -------------------------------------------------------------------------------------- */

int job_network_create(struct fork_server *server, struct job_network **ret, struct errmsg *msg)
{
    struct question q CLEANUP(ask_finish);
    ask_init(&q, TASK_ASK_NETWORK);
    const int rc = ask(&q, server);
    if (rc < 0)
        return errmsg_set(msg, rc, "%s", q.text.text);
    struct job_network *n = g_atomic_rc_box_new0(struct job_network);
    for (size_t i = 0; i < ARRAY_LEN(n->fds); i++) {
        n->fds[i] = q.fds[i];
        q.fds[i] = -1;
    }
    *ret = n;
    return 0;
}

static void clear_network(void *network)
{
    struct job_network *n = network;
    for (size_t i = 0; i < ARRAY_LEN(n->fds); i++)
        close_fd(&n->fds[i]);
    g_free(n->job);
}

void job_network_unref(struct job_network *n)
{
    if (n)
        g_atomic_rc_box_release_full(n, clear_network);
}

int job_network_fd(const struct job_network *n)
{
    return n->fds[NAMESPACE];
}

bool job_network_was_missed(const struct job_network *n)
{
    return net_counters_show_attempt(n->fds[SNMP], n->fds[SNMP6]);
}

/* --- all -------------------------------------------------------------------------------------- */

static void unref_network(void *network)
{
    job_network_unref(network);
}

struct job_networks *job_networks_create(void)
{
    struct job_networks *all = g_new(struct job_networks, 1);
    pthread_mutex_init(&all->creating, NULL);
    pthread_mutex_init(&all->lock, NULL);
    all->networks = g_ptr_array_new_with_free_func(unref_network);
    return all;
}

void job_networks_destroy(struct job_networks *all)
{
    g_ptr_array_unref(all->networks);
    pthread_mutex_destroy(&all->creating);
    pthread_mutex_destroy(&all->lock);
    g_free(all);
}

static struct job_network *find_network(struct job_networks *all, const char *job,
                                        const struct job_record *run)
{
    struct job_network *found = NULL;
    pthread_mutex_lock(&all->lock);
    for (guint i = 0; i < all->networks->len && !found; i++) {
        struct job_network *n = all->networks->pdata[i];
        if (n->epoch == run->epoch && n->submitted_ns == run->submitted_ns &&
            strcmp(n->job, job) == 0)
            found = g_atomic_rc_box_acquire(n);
    }
    pthread_mutex_unlock(&all->lock);
    return found;
}

static void add_network(struct job_networks *all, struct job_network *n, const char *job,
                        const struct job_record *run)
{
    n->job = g_strdup(job);
    n->epoch = run->epoch;
    n->submitted_ns = run->submitted_ns;
    pthread_mutex_lock(&all->lock);
    g_ptr_array_add(all->networks, g_atomic_rc_box_acquire(n));
    pthread_mutex_unlock(&all->lock);
}

int job_networks_get(struct job_networks *all, struct fork_server *server, const char *job,
                     const struct job_record *run, struct job_network **ret, struct errmsg *msg)
{
    int rc = 0;
    pthread_mutex_lock(&all->creating);
    *ret = find_network(all, job, run);
    if (!*ret && (rc = job_network_create(server, ret, msg)) == 0)
        add_network(all, *ret, job, run);
    pthread_mutex_unlock(&all->creating);
    return rc;
}

static bool is_among(const struct job_network *n, const struct running_record *list, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        if (list[i].epoch == n->epoch && bytes_eq(list[i].job, bytes_str(n->job)))
            return true;
    return false;
}

void job_networks_sweep(struct job_networks *all, const struct inbox_record *inbox)
{
    pthread_mutex_lock(&all->lock);
    for (guint i = all->networks->len; i-- > 0;) {
        const struct job_network *n = all->networks->pdata[i];
        if (!is_among(n, inbox->jobs, inbox->n_jobs) &&
            !is_among(n, inbox->attempts, inbox->n_attempts))
            g_ptr_array_remove_index_fast(all->networks, i);
    }
    pthread_mutex_unlock(&all->lock);
}
