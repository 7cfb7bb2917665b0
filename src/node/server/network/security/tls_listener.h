/* TLS of a node's listeners, and of its connections to other nodes: opened with the configuration, and
 * replaced at run time when the configuration or a store file has changed. Invalid settings are refused with
 * a line in the log, and the old ones stay (DynamicBrokerConfig, SslFactory). */
#ifndef OTTLA_NODE_SERVER_NETWORK_SECURITY_TLS_LISTENER_H
#define OTTLA_NODE_SERVER_NETWORK_SECURITY_TLS_LISTENER_H

#include "kafka/security/tls_context.h"

struct config;
struct listener;
struct strbuf;
struct subject_rules;

struct tls_listener {
    struct tls_listener *next;
    char *name;
    bool sasl, inter_broker;
    struct tls_cell cell;
    struct subject_rules *rules; /* ssl.principal.mapping.rules */
    uint8_t refused[32];         /* digest of the last refused settings, so that they are logged once */
};

/* Before the listeners are opened, and when one is added at run time (control thread). The owner frees it
 * when no connection of it is left. 0 with *out (NULL: the listener has no TLS), or OE_INVALID with one line
 * in *error. */
int tls_listener_open(const struct config *c, const struct listener *l, struct tls_listener **out,
                      struct strbuf *error);
void tls_listener_free(struct tls_listener *l); /* NULL is allowed */
/* Control thread: applies what has changed. */
void tls_listener_follow(struct tls_listener *l, const struct config *c);
/* May the listener's settings become those of `next`? 0, or OE_INVALID with the reference's sentence. */
int tls_listener_check(const struct tls_listener *l, const struct config *next, struct strbuf *error);

#endif
