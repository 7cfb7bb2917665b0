/* What a user may do with subjects: what the cluster lets that user do with their topics (subject_topic). A
 * function that returns false or NULL has refused the ask. On the request's worker, unless it says
 * otherwise. */
#ifndef OTTLA_SERVICES_REGISTRY_RIGHTS_H
#define OTTLA_SERVICES_REGISTRY_RIGHTS_H

#include "kafka/wire/acl.h"
#include "services/registry/ask.h"

struct web_registry;

/* For a context, ACL_DESCRIBE is everybody's, and all else needs that right on the cluster. */
bool rights_need(struct ask *k, const char *subject, enum acl_operation operation);
/* A user who may see a schema may see those that it refers to, whatever their subjects. */
bool rights_see_version(struct ask *k, const struct registry_version *v);
/* One right among all the subjects of an id is enough. Returns a version with v's id that the user may
 * see. */
const struct registry_version *rights_see_id(struct ask *k, const struct registry_version *v);
/* Keeps the subjects that the user may see, in their order. */
bool rights_filter(struct ask *k, const char **subjects, size_t *count);
/* Whether the web process remembers that the user may see the subject. Never waits or refuses; any thread. */
bool rights_remembered(struct ask *k, const char *subject);
void rights_forget(struct web_registry *w);

#endif
