/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cluster_cert.h - the certificates in the directory of cluster_init.h: which there are, one for a
 * further client, and longer validity for those that end.
 */
#pragma once

#include "cluster/base/net/tlsgen.h"

struct cluster_cert {
    char *name; /* of the file, without ".crt" */
    struct tls_cert is;
};

/* All *.crt in dir but those of removed nodes, by name; g_array_unref frees them. -ERR_CONFIG: one is
 * none of ours, or there is none. */
NODISCARD int cluster_certs(const char *dir, GArray **ret, struct errmsg *msg);
/* Writes nID.crt.removed beside the node's certificate. That stays: a node that was down needs it to
 * learn of its removal. */
NODISCARD int cluster_cert_mark_removed(const char *dir, uint32_t node, struct errmsg *msg);
bool cluster_cert_is_removed(const char *dir, uint32_t node);

/* Makes name.crt, name.key and name.conf, which is client.conf with these; admin_conf for an administrator, or
 * if there is no client.conf. is: the role, and what it may do (tls.h); its name is taken from `name`.
 * -ERR_EXISTS, -ERR_CONFIG, -ERR_NOT_FOUND: ca.key is not there. */
NODISCARD int cluster_cert_add(const char *dir, const char *admin_conf, const char *name,
                               const struct tls_peer *is, struct errmsg *msg);
/* Its last step, which makes name.conf. */
NODISCARD int cluster_cert_add_conf(const char *dir, const char *admin_conf, const char *name,
                                    enum role role, struct errmsg *msg);

/* The text of the configuration file `from`, with the certificate and key of `name` in `dir`; g_free it. */
NODISCARD int cluster_conf_with_holder(const char *dir, const char *from, const char *name,
                                       char **ret, struct errmsg *msg);
/* The name of the certificate in a configuration's text, or in DIR/client.conf; g_free it. NULL: there is none. */
char *cluster_conf_holder(const char *text);
char *cluster_conf_mounter(const char *dir);

/* Gives a holder a new key, in two steps between which the old one is revoked. The first makes
 * name.crt.next, name.key.next and *ret_conf, which is admin_conf with these. The second puts them in place,
 * and keeps the old files as *.revoked. After an interruption, begin again with the first. */
NODISCARD int cluster_cert_prepare(const char *dir, const char *admin_conf, const char *name,
                                   const struct tls_peer *is, char **ret_conf, struct errmsg *msg);
NODISCARD int cluster_cert_commit(const char *dir, const char *name, struct errmsg *msg);

/* name "ca" is the authority's own. */
NODISCARD int cluster_cert_renew(const char *dir, const char *name, struct errmsg *msg);

/* The holder of a key that was prepared but not committed, or zeros. */
struct tls_peer cluster_cert_prepared(const char *dir, const char *name);
/* Puts the files of a revoked certificate aside, so that its name is free again. */
NODISCARD int cluster_cert_retire(const char *dir, const char *name, struct errmsg *msg);

/* Makes another authority; from now on that signs. ca.crt has both, so that everybody takes the
 * certificates of either. -ERR_EXISTS: that was begun already. */
NODISCARD int cluster_cert_rotate(const char *dir, struct errmsg *msg);
/* Takes the former one out of ca.crt. -ERR_BUSY: a certificate in dir is still signed by it. */
NODISCARD int cluster_cert_rotated(const char *dir, struct errmsg *msg);
