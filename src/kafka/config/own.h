/* The keys that ottla adds to a node and to `ottla web`. Their names, types, defaults and ranges come from
 * spec/configs/ottla, as does their documentation. Pure; any thread. All returned texts are static. */
#ifndef OTTLA_KAFKA_CONFIG_OWN_H
#define OTTLA_KAFKA_CONFIG_OWN_H

#include "config_own_ids.h"
#include "kafka/config/def.h"

struct config;

const struct config_def *own_def(enum own_id id);
/* The id of a key, or of the family that it belongs to, such as ottla.alerts.client.*; -1: there is none. */
int own_find(const char *name);
/* Whether the node itself reads the key from its configuration. */
bool own_is_for_node(enum own_id id);
/* Whether `ottla web` does. A node passes such a key on to its web process. */
bool own_is_for_web(const char *name);

/* Where a key is set. */
enum own_place {
    OWN_IN_NODE,         /* a node's file or command line */
    OWN_IN_WEB,          /* those of a separate `ottla web` */
    OWN_FOR_ONE_BROKER,  /* at run time, by AlterConfigs */
    OWN_FOR_ALL_BROKERS, /* the same */
};

/* Each key that begins with "ottla." takes effect or is reported. This is the rule: the key exists, is read
 * in that place, and has a value of its type. Any other key passes. 0, or OE_INVALID with one line in *error,
 * which quotes no value that may be a secret. */
int own_check(const char *name, const char *value, enum own_place place, struct strbuf *error);
/* Does the key have the prefix of a client's settings, and then one that ottla's client does not read, such
 * as ottla.connect.client.linger.ms? own_check refuses it, but it does no harm. */
bool own_is_unread_client_key(const char *name);
/* The keys that ottla's client reads, one by one. *at begins as 0. NULL after the last one. */
const char *own_next_client_key(int *at);

/* The default as text; NULL if the key has none, or if its reader computes it. */
const char *own_default(enum own_id id);
/* The default of an INT, LONG or BOOLEAN (0 or 1) key; 0 if own_default is NULL. */
int64_t own_default_number(enum own_id id);

/* These parse a value. text NULL: the key is not set, and *value gets own_default_number. They return 0, or
 * OE_INVALID with one line in *error that names the key. */
int own_parse_number(enum own_id id, const char *text, int64_t *value, struct strbuf *error);
int own_parse_bool(enum own_id id, const char *text, bool *value, struct strbuf *error);
/* Adds "NAME: unknown setting", with the place to look it up, to *error. Returns OE_INVALID. */
int own_reject_unknown(const char *name, struct strbuf *error);

/* The rack in which the node's own readers are; NULL or "": none. It lives as long as c. */
const char *config_client_rack(const struct config *c);
/* A number of the node, from its file or command line. config_load has checked it. */
int64_t config_own_number(const struct config *c, enum own_id id);

#endif
