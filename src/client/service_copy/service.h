/* What a backup or a link copies besides topics, groups and ACLs: connectors, continuous queries, the rules
 * and silences of alerts, SQL's views and declared columns, and the positions of share groups. Each is one
 * `struct service_copy`, which has no secret and nothing that is valid only in its own cluster. README.md has
 * the design. Pure; one owner. */
#ifndef OTTLA_CLIENT_SERVICE_COPY_SERVICE_H
#define OTTLA_CLIENT_SERVICE_COPY_SERVICE_H

#include "base/json/value.h"
#include "base/vec.h"

enum service_kind {
    SERVICE_CONNECTOR,
    SERVICE_QUERY,
    SERVICE_ALERT,      /* named by its key in the alerts' topic: rule/RULE/SETTING or silence/ID */
    SERVICE_DEFINITION, /* an SQL object: schema/NAME, view/SCHEMA.NAME or table/TOPIC (catalog.h) */
    SERVICE_SHARE,      /* a share group's positions in one topic, named TOPIC/GROUP */
    SERVICE_MISSING,    /* something that is not copied. Its name begins with one of the following */
    SERVICE_KINDS,
};

#define MISSING_USER "user/"           /* a SCRAM user */
#define MISSING_TOKENS "tokens/"       /* the owner of delegation tokens */
#define MISSING_RECEIVERS "receivers/" /* the setting that has them */
#define MISSING_QUOTAS "quotas/"       /* whom they limit */
#define MISSING_UNREAD "unread/"       /* state that could not be read; `text` is a whole sentence */
/* A link adds this one if it has read all of its source's state: a service that it lacks does not exist. */
#define MISSING_NO_SERVICE "no service"

#define DEFINITION_SCHEMA "schema/"
#define DEFINITION_TABLE "table/"
#define DEFINITION_VIEW "view/"

enum service_state { SERVICE_RUNNING, SERVICE_PAUSED, SERVICE_STOPPED };

/* Why a service must not start in this cluster yet. */
struct service_hold {
    bool is_held;     /* it is paused or stopped here, and the service's `state` is the one it had before */
    bool is_mirrored; /* its state topic has been copied as a whole */
    bool is_stopped;  /* a connector; a sink that is only paused stays in its group */
    const char *link; /* whose reversal has paused it; NULL: none */
};

struct service_pair {
    const char *name, *value;
};

struct service_offset {
    const char *topic;
    int32_t partition;
    int64_t offset;
    const char *metadata; /* a commit's metadata; never NULL */
};

/* These grow in the arena of their `struct service_list`, by services_append. */
struct service_pairs {
    VEC_OF(struct service_pair);
};
struct service_offsets {
    VEC_OF(struct service_offset);
};
struct service_names {
    VEC_OF(const char *);
};

struct service_copy {
    enum service_kind kind;
    const char *name;
    /* Distinguishes it from another one of that name: a query's id, or the id of the topic in which a
     * connector was created. Never NULL. */
    const char *origin;
    enum service_state state;
    const char *text; /* a query's body, a record's value, or why something is missing; never NULL */
    struct service_pairs settings; /* a connector's or share group's, by name. A secret's is NULL */
    bool is_sink;
    bool is_signed;              /* its owner has signed this query (services/sql/continuous/rights.h) */
    struct service_names topics; /* that it reads or writes. A query reads the first */
    /* A connector's three state topics, if its cluster's brokers did not know their names (renamed.h). */
    struct service_names state_topics;

    /* Its position. */
    struct service_pairs source_offsets; /* key and value in the connectors' topic of offsets */
    /* committed by a sink's or query's group; or a share group's start offsets */
    struct service_offsets commits;
    struct service_offsets ends; /* a source's or query's position is right only if the logs reach these */
    bool is_exact;               /* and it has written nothing below them after that position */
    bool has_lost_position;      /* because the copy does not reach them */

    /* These are about the cluster that it was read from, and are not printed. */
    struct service_hold hold;
    const char *resumed_on; /* only to write a connector's state: as in services/connect/store/configs.h */
    bool is_stored;         /* it waits in that cluster's store (store.h), and has come from another one */
};

/* Owns all texts and lists of its services. */
struct service_list {
    VEC_OF(struct service_copy);
    struct arena arena;
};

/* Like vec_each, also for the lists of a const service. */
#define service_each(item, v) for (typeof(&*(v)->at) item = (v)->at; item && item < (v)->at + (v)->n; item++)

#define services_append(services, list, ...)                                                                 \
    do {                                                                                                     \
        typeof(*(list)->at) added_ = (__VA_ARGS__);                                                          \
        (list)->at = services_grow(services, (list)->at, (list)->n, &(list)->cap, sizeof *(list)->at);       \
        (list)->at[(list)->n++] = added_;                                                                    \
    } while (0)

void services_init(struct service_list *services);
void services_free(struct service_list *services);
/* For services_append: the items, with room for one more. */
void *services_grow(struct service_list *services, void *items, int n, int *cap, size_t size);
/* Both return a text that lives as long as the services. Null gives "". */
const char *services_keep(struct service_list *services, struct kstr text);
const char *services_printf(struct service_list *services, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* A tree that lives as long as the services. NULL: the text is no JSON. */
const struct jvalue *services_parse_json(struct service_list *services, struct kstr text);

/* A running one without content. It is valid until the next one is added. The name is borrowed. */
struct service_copy *services_add(struct service_list *services, enum service_kind kind, const char *name);
void services_add_missing(struct service_list *services, const char *prefix, const char *name,
                          const char *why);
/* By kind and name. */
void services_sort(struct service_list *services);
/* In a sorted list. NULL: there is none. */
struct service_copy *services_find(const struct service_list *services, enum service_kind kind,
                                   const char *name);
int services_count(const struct service_list *services, enum service_kind kind);

/* ---- one service ---- */

const char *service_kind_name(enum service_kind kind);    /* "connector", "query", "alert", … */
const char *service_state_name(enum service_state state); /* "running", "paused", "stopped" */
/* The group with a sink's, a query's or a share group's position, in the services' arena. NULL: it has
 * none. */
const char *service_group(struct service_list *services, const struct service_copy *service);
/* NULL: it is not set, or secret. */
const char *service_setting(const struct service_copy *service, const char *name);
bool service_is_scheduler(const struct service_copy *service);
/* "a, b": the settings whose secrets are left out, in the services' arena. NULL: there is none. */
const char *service_secrets(struct service_list *services, const struct service_copy *service);
/* Does its position say how far it has written this topic? */
bool service_writes(const struct service_copy *service, const char *topic);

/* The end of a partition in the copy; -1: it is missing. */
typedef int64_t service_end_of(void *context, const char *topic, int32_t partition);
/* Does the copy have all records that its position counts as written? */
bool service_fits(const struct service_copy *service, service_end_of *end_of, void *context);
void service_drop_position(struct service_copy *service);

/* ---- a copy of some topics ---- */

struct service_selection {
    bool (*copies_topic)(void *context, const char *topic);
    void *context;
    bool has_all_topics; /* the copy is meant to have all topics */
};

/* A service needs all of its topics. One without topics belongs to the cluster as a whole. */
bool service_is_selected(const struct service_copy *service, const struct service_selection *selection);
/* Removes the others. A connector, query or view stays as a missing one, with the reason. Sorts. */
void services_select(struct service_list *services, const struct service_selection *selection);

/* ---- text ---- */

/* One object. Equal services have equal texts. */
void service_print(const struct service_copy *service, struct json *json);
/* The same, in the services' arena. */
const char *service_text(struct service_list *services, const struct service_copy *service);
/* Adds a service from a tree of services_parse_json. It trusts nothing. NULL: it is malformed, or of a kind
 * that a later version has added. */
struct service_copy *services_add_parsed(struct service_list *services, const struct jvalue *value);

#endif
