/* SPDX-License-Identifier: Apache-2.0 */
/*
 * http.h - a few pages that a program serves about itself: for monitoring, and for people.
 *
 *   http_create(&options, &h, &msg);      binds
 *   http_add(h, &page);                   each part of the program adds its own
 *   http_start(h, &msg);                  answers, on one thread of its own
 *   http_destroy(h);                      before what the pages tell of
 *
 * GET and HEAD only. Pages are answered one after the other, so none may wait for long; and none
 * may take a lock that the program's own work waits for.
 *
 * On a loopback address it speaks plain HTTP to everybody on this machine, but only under names of
 * this machine: a page of another site whose name suddenly means 127.0.0.1 reads nothing. On any
 * other address it speaks TLS 1.3, and answers holders of a certificate of the cluster that was not
 * revoked. With certificates it follows a name to a new address, except to loopback.
 *
 * Its own certificate and those that it takes count as the files are now. One server in a process speaks
 * TLS.
 *
 * Browsers are told to take nothing from elsewhere and to run no script within a page: a page's
 * script is a page of its own (`<script src="/status.js">`). So text that users chose stays text,
 * whether it is escaped or not. Styles may stand in the page.
 */
#pragma once

#include "cluster/base/net/addr.h"
#include "cluster/base/net/tls.h"
#include "cluster/base/buf.h"

struct http;

struct http_options {
    const char *address;         /* "host:port"; port 0: the kernel chooses */
    const char *cert, *key, *ca; /* PEM files of the cluster, checked by tls_ctx_create; or NULL */
    /* Whether a certificate was revoked or its node removed, asked at each request. NULL: this program does
     * not know. Runs on the server's thread until http_destroy. */
    bool (*is_revoked)(void *ctx, const struct tls_peer *who);
    void *ctx;
};

struct http_page {
    const char *path; /* "/metrics"; what follows a '?' is left out */
    const char *type; /* "text/html; charset=utf-8" */
    /* Writes the page, on the server's thread. NULL: the page is always `fixed`. */
    void (*fill)(void *ctx, GString *out);
    void *ctx;
    struct bytes fixed;
};

/* -ERR_CONFIG: the address is wrong, or is not loopback and there are no certificates; -ERR_IO: it
 * is in use. The strings of `o` are not needed any more. */
NODISCARD int http_create(const struct http_options *o, struct http **ret, struct errmsg *msg);
/* The checks of http_create, without binding. *ret: the address that it would bind. */
struct addr_sock;
NODISCARD int http_check(const struct http_options *o, struct addr_sock *ret, struct errmsg *msg);
/* Before the start. Keeps a copy of *page, not of what it points to. No two have one path. */
void http_add(struct http *h, const struct http_page *page);
NODISCARD int http_start(struct http *h, struct errmsg *msg);
/* When it returns, no `fill` runs or will. */
void http_destroy(struct http *h);
DEFINE_CLEANUP(struct http *, http_destroy)

uint16_t http_port(const struct http *h);
