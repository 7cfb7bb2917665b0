/* What a cluster remembers of its links: two configuration values, so that the metadata log holds only
 * records that Apache Kafka knows. This is the only code that parses or prints them. Pure; any thread.
 *
 *     ottla.link.NAME   a default of all brokers   struct link_config     has secrets: never show the value
 *     ottla.link        a key of a topic           struct mirror_config
 *
 * Only the controller writes them, for AlterMirrors (kafka/link/operations.h). Nodes read them from the
 * image with node/cluster/image/links.h. */
#ifndef OTTLA_KAFKA_LINK_STATE_H
#define OTTLA_KAFKA_LINK_STATE_H

#include "base/kstr.h"
#include "base/uuid.h"

#include <stdbool.h>
#include <stdint.h>

struct arena;
struct strbuf;

#define LINK_KEY_PREFIX "ottla.link."
#define MIRROR_KEY "ottla.link"
/* A node that knows these keys lists this among its features when it registers. It is never finalized:
 * Apache Kafka could not read the metadata log after that. */
#define LINKS_FEATURE "ottla.links"
/* The highest level of that feature says what a node can do. At 1, it copies ACLs without narrowing them, and
 * takes a reference to a secret for the secret. */
#define LINKS_LEVEL 2

enum {
    LINK_NAME_MAX = 100,
    LINK_VALUE_MAX = 32767, /* bytes: the longest string that Apache Kafka reads from a record */
    MIRROR_VALUE_MAX = 400, /* with the NUL */
    LINKS_MAX = 64,         /* per cluster */
};

/* Is it one of the two keys? No client may set, delete or see them. */
bool link_key_is_reserved(struct kstr key);
/* NULL, or a sentence that says why a link cannot have this name. */
const char *link_name_problem(struct kstr name);

/* ---- eras ---- */

/* Leader epochs are divided into eras. A mirror's batches keep the source's epochs. When it becomes a topic
 * of its own, its epoch goes to the start of the next era, so what it writes then cannot be taken for what
 * the source wrote later.
 *
 * The epoch that a mirror has in the metadata only fences its leaders, and never gets into its log. It is at
 * least the highest epoch in the log. Elections add to it; should they ever carry it over the end of an era,
 * nothing happens, except that the mirror ends one era later. So while a topic is a mirror, only the epochs
 * of batches say where an era begins. */
enum {
    ERA_BITS = 20,
    ERA_EPOCHS = 1 << ERA_BITS,
    ERA_LAST = INT32_MAX >> ERA_BITS, /* no mirror is raised into it: it could not be ended */
    ERA_HEADROOM = 64,                /* a raise covers this many further elections at the source */
};

/* The era of an epoch; "no epoch" (-1) is in the first. */
static inline int32_t era_of(int32_t epoch) { return epoch < 0 ? 0 : epoch >> ERA_BITS; }
/* The first epoch of the era after this epoch's; -1: there is none. */
static inline int32_t era_next(int32_t epoch) {
    return era_of(epoch) == ERA_LAST ? -1 : (era_of(epoch) + 1) << ERA_BITS;
}
/* The epoch that a mirror is raised to so that it can take batches of `source_epoch`. Same era. */
int32_t era_raised_epoch(int32_t source_epoch);

/* ---- a link ---- */

enum link_state {
    LINK_RUNNING,
    LINK_PAUSED,
    LINK_ENDING, /* a failover needs several batches and is not through yet; nothing is copied */
    LINK_ENDED,  /* it has no mirrors, and never will again */
};

/* No string is NULL after parsing; NULL is printed as "". */
struct link_config {
    const char *name;
    struct uuid id;   /* chosen by whoever creates it; distinguishes it from an earlier link of that name */
    int32_t revision; /* counts its changes, from 0; set by the controller, as are the two times */
    enum link_state state;
    int64_t created_ms, since_ms; /* since_ms: when it came into this state */
    struct uuid commit_fence;     /* each promotion sets a new one: commits read before that are refused */
    const char *source;           /* HOST:PORT[,HOST:PORT…] as the user gave it */
    const char *source_cluster_id;
    const char *brokers;         /* the source's brokers, as last seen: HOST:PORT,… */
    const char *topics, *groups; /* regular expressions for whole names; "": all but __* */
    bool acls;
    int64_t throttle;       /* bytes a second; 0: no limit */
    const char *properties; /* for the source's clients, as the text of a properties file; secret */
    const char *torn; /* the transactions that its failovers may have torn (node/server/links/missing.c) */
};

/* "running", "paused", "ending", "ended"; "unknown" for any other number. */
const char *link_state_name(enum link_state state);
/* Strings are copied into the arena, which should be one of base/secret.h. Returns 0, OE_MALFORMED or
 * OE_NOMEM. Fields that a later version has added are ignored. */
int link_config_parse(struct kstr name, struct kstr value, struct arena *a, struct link_config *link);
/* An ACL that a link has copied has an id that begins as the link's does. That is its only record. */
enum { LINK_MARK_BYTES = 8 };
static inline bool link_has_marked(const struct uuid *link_id, const struct uuid *acl_id) {
    return !memcmp(link_id->b, acl_id->b, LINK_MARK_BYTES);
}
/* Only that field; zero if the value has none. Allocates nothing. */
struct uuid link_config_commit_fence(struct kstr value);
/* Appends the value. The controller refuses one that is longer than LINK_VALUE_MAX. */
void link_config_print(const struct link_config *link, struct strbuf *to);

/* ---- a topic of a link ---- */

enum mirror_state {
    MIRROR_NONE,      /* the topic has no such key */
    MIRROR_FOLLOWING, /* copied while its link runs; if the source diverges, it is stopped */
    /* The user has agreed to lose records (`resume --yes`, `reverse`): leaders cut back to what the source
     * has, and wait. The driver makes it FOLLOWING once every partition agrees with the source. */
    MIRROR_REWINDING,
    MIRROR_STOPPED,   /* kept as it is, for `reason` */
    MIRROR_RESTORING, /* a restore feeds it; it has no link */
    MIRROR_READ_ONLY, /* no mirror: the source of a link that is being reversed. It leads as ever */
    MIRROR_ENDED,     /* promoted or failed over: an ordinary topic, which its link still lists */
};

enum mirror_reason {
    MIRROR_REASON_NONE,
    MIRROR_SOURCE_TRUNCATED,  /* the source lost its tail */
    MIRROR_SOURCE_DIFFERS,    /* it has other records at the same offsets, within one epoch */
    MIRROR_SOURCE_DELETED,    /* the topic is gone there */
    MIRROR_SOURCE_RECREATED,  /* it has another id there, or fewer partitions */
    MIRROR_MISSED_TOMBSTONES, /* not copied for longer than delete.retention.ms */
    MIRROR_OLD_FORMAT,        /* the source has records from before Kafka 0.11 */
    MIRROR_BAD_BATCH,         /* a batch from the source is damaged, or cannot be stored */
    MIRROR_EPOCH_TOO_HIGH,    /* the source is in the last era */
    MIRROR_REVERSED,          /* REWINDING only: it was the source, and may have gone on */
    MIRROR_UNKNOWN_REASON,    /* a reason from a later version; also a value that cannot be parsed */
};

struct mirror_config {
    enum mirror_state state;
    char link[LINK_NAME_MAX + 1]; /* "" for a restore */
    struct uuid link_id;          /* for a restore: an id that the command has chosen */
    struct uuid source_topic_id;  /* zero: the source has none (before Kafka 2.8) */
    int32_t revision;             /* counts the changes of this value, from 0 */
    int64_t since_ms;             /* when it came into this state */
    int64_t rewound_ms;           /* when its last rewind ended; 0: it has had none */
    enum mirror_reason reason;    /* why it was stopped; kept while REWINDING */
    int32_t partition;            /* where that was noticed, or -1 */
    int64_t offset;               /* the first offset there that the source lacks, or -1 */

    /* READ_ONLY only. A freeze is one unbroken stretch of that state (kafka/link/operations.h). */
    struct uuid freeze_id; /* zero: an earlier version has begun it */
    bool is_shared;        /* more than one try of `reverse` has asked for it */
};

/* Does its log consist of another cluster's batches, with no epoch of its own? */
static inline bool mirror_state_is_mirror(enum mirror_state state) {
    return state >= MIRROR_FOLLOWING && state <= MIRROR_RESTORING;
}
/* Does it refuse Produce, DeleteRecords and CreatePartitions? */
static inline bool mirror_state_refuses_writes(enum mirror_state state) {
    return state != MIRROR_NONE && state != MIRROR_ENDED;
}

/* "none", "following", "rewinding", "stopped", "restoring", "read-only", "ended"; else "unknown". */
const char *mirror_state_name(enum mirror_state state);
/* A word for programs, such as "source-truncated"; "" for none. */
const char *mirror_reason_name(enum mirror_reason reason);
/* Words for people, such as "the topic was deleted at the source"; "" for none. */
const char *mirror_reason_text(enum mirror_reason reason);
/* Has the source deleted the topic that was copied? It may have created another one of that name. */
bool mirror_reason_is_deletion(enum mirror_reason reason);

/* value NULL: MIRROR_NONE. A value that cannot be parsed gives a stopped mirror, which takes no records from
 * anybody. Allocates nothing. */
struct mirror_config mirror_config_parse(const char *value);
/* Returns `text`. */
char *mirror_config_print(const struct mirror_config *mirror, char text[MIRROR_VALUE_MAX]);

enum { MIRROR_REFUSAL_MAX = 320 };
/* The message that goes with POLICY_VIOLATION when the topic refuses a write. It names the link. Returns
 * `text`. */
char *mirror_refusal(const struct mirror_config *mirror, char text[MIRROR_REFUSAL_MAX]);

#endif
