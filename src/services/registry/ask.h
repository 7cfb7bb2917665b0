/* One question or change for the registry, on behalf of a request's user. The registry's routes and the
 * web process's other routes (services/registry/schemas.h) both go through these, so rights and aliases apply
 * to all alike. On the request's worker. A function that returns NULL or false has refused `answer`. */
#ifndef OTTLA_SERVICES_REGISTRY_ASK_H
#define OTTLA_SERVICES_REGISTRY_ASK_H

#include "data/subjects/decide.h"
#include "services/http/request.h"

struct ask {
    struct web_request *q;
    struct registry *snapshot;
    struct registry_answer answer;
    /* Has a code if the cluster is unreachable, and the snapshot an old one. */
    struct registry_answer failure;
    int remembers_ms; /* for how long rights that were granted are not asked again */
};

/* Reads the registry. Call ask_end in any case. */
bool ask_begin(struct ask *k, struct web_request *q);
/* The same with what the web process has read before, and with the rights that it remembers. Never waits.
 * false, and no refusal: it has read nothing yet. */
bool ask_begin_known(struct ask *k, struct web_request *q);
/* The refusal to pass on, or NULL. What is missing from an old snapshot may well exist. */
const struct registry_answer *ask_refusal(const struct ask *k);
void ask_end(struct ask *k);

/* Qualified, in the context that the request's path names. unaliased: and not an alias. */
const char *ask_subject(struct ask *k, const char *name, bool unaliased);
/* A subject that has the rights of this topic. */
const char *ask_topic_subject(struct ask *k, const char *topic);

const struct registry_version *ask_by_id(struct ask *k, int32_t id, const char *hint);
const struct registry_version *ask_by_guid(struct ask *k, const uint8_t guid[GUID_BYTES]);
const struct registry_version *ask_by_version(struct ask *k, const char *subject, int32_t version,
                                              bool deleted);
const struct registry_version *ask_look_up(struct ask *k, const char *subject, const struct registry_draft *d,
                                           bool deleted);
bool ask_check(struct ask *k, const char *subject, int32_t version, const struct registry_draft *d);
bool ask_change(struct ask *k, const struct registry_change *c);
/* The caller releases it. */
struct schema *ask_parse(struct ask *k, const struct registry_version *v);

#endif
