/* The topics, groups and transactional ids on which ottla's services rely. A wildcard does not cover them;
 * authorizer.h has that rule. Pure. Any thread.
 *
 * Most of these names are fixed, and own_names.c lists them. Those of connectors are not: an operator may
 * choose the names of their topics, and a sink's group is connect-NAME, as in Kafka Connect. Such a name is
 * ottla's own while it has a *claim*. That is an ACL that allows Describe to the principal Ottla:TOPIC, where
 * TOPIC holds the connectors' configurations. Nobody can log in as that principal. An ACL reaches every node,
 * and only an administrator can add or remove one. */
#ifndef OTTLA_KAFKA_SECURITY_OWN_NAMES_H
#define OTTLA_KAFKA_SECURITY_OWN_NAMES_H

#include <stdbool.h>
#include <stdint.h>

#include "base/kstr.h"
#include "kafka/wire/acl.h"

#define CLAIM_PRINCIPAL "Ottla:" /* and a topic */

/* Continues a refusal, after the operation and the resource. */
#define OWN_NAME_ADVICE "by a rule that names it, because ottla's services rely on it: * is not enough"

/* Who writes a topic. */
enum keeper {
    KEEPER_SERVICE,
    KEEPER_TIERING,
    KEEPER_KAFKA, /* the coordinators; the wire protocol marks only these topics as internal */
};

struct own_name {
    int32_t naming_len; /* a prefix with at least this many bytes was written for the service */

    /* Whoever may write this topic by a rule that names it is part of the service. NULL: there is none. */
    const char *key_topic;

    bool is_readable;        /* a topic without secrets, which a wildcard lets a user read */
    bool is_open_by_default; /* other programs use it too, so allow.everyone.if.no.acl.found covers it */

    /* Only for topics with fixed names. */
    enum keeper keeper;
    const char *holds; /* what is lost with its records; it continues "NAME holds …" */
};

/* Is it one of the fixed names? out may be NULL. */
bool own_name_find(enum acl_resource type, struct kstr name, struct own_name *out);
/* The same for a topic that is to be created. Kafka does not let two topics differ only in dots and
 * underscores, so __ottla.alerts would keep __ottla_alerts from being created. */
bool own_name_find_colliding(struct kstr topic, struct own_name *out);
bool topic_names_are_alike(struct kstr a, struct kstr b);
/* Does one of the fixed names begin with this prefix? */
bool own_name_is_below(enum acl_resource type, struct kstr prefix);

/* The services' topics may be on Apache Kafka, so to the wire protocol they are ordinary ones. Whatever shows
 * topics to people must itself mark them as internal, and whatever changes topics for people must guard them.
 * In these three, a name needs no terminator, and len < 0 is a null name. */

/* Is it _schemas, or does it begin with __ottla_? */
bool topic_is_own(const char *name, int32_t len);
/* Those, and __remote_log_metadata. */
bool topic_is_guarded(const char *name, int32_t len);
/* `holds` for guarded topics and Kafka's internal ones. NULL for every other topic. */
const char *internal_topic_holds(const char *name, int32_t len);

/* What a broker reports about a name (DescribeCauses). */
enum ownership {
    OWNERSHIP_UNKNOWN = -1, /* by an older ottla */
    OWNERSHIP_NO_AUTHORIZER,
    OWNERSHIP_ORDINARY,
    OWNERSHIP_OWN,
};

bool acl_is_claim(const struct acl_rule *rule);
/* For the resource of a claim. */
struct own_name own_name_of_claim(enum acl_resource type, struct kstr claimed);

#endif
