/* An association says which subject has the schemas of a topic's keys or values, so that serializers need not
 * derive it from the topic's name. Confluent calls the topic a resource. No I/O; any thread.
 *
 * Its rules differ in each of Confluent's releases. These are those of 8.2.0, which its clients' tests rely
 * on, with the defaults of later releases and their rule 4:
 *
 *   1. A resource's id has at most one association of each type, and that never changes its subject.
 *   2. A subject that has an association has a version that is not deleted.
 *   3. A strong association is the only one of its subject, and may take the subject along when it goes.
 *   4. A frozen one is strong and frozen from its creation on, and goes only with its subject. */
#ifndef OTTLA_DATA_SUBJECTS_ASSOCIATION_H
#define OTTLA_DATA_SUBJECTS_ASSOCIATION_H

#include "base/json/value.h"
#include "data/subjects/decide.h"

#define RESOURCE_TOPIC "topic" /* the only type of resource that a request may name */
#define ANY_RESOURCE "-"       /* for a name or a namespace that is looked for */

struct resource {
    const char *name, *space, *id, *type; /* space: the namespace, usually the cluster's id */
};

struct association {
    struct resource resource;
    const char *type; /* "key" or "value" */
    const char *subject, *guid;
    bool is_strong, is_frozen;
    int64_t created, updated; /* ms since 1970 */
};

enum association_index { BY_SUBJECT = 's', BY_RESOURCE_ID = 'i', BY_RESOURCE_NAME = 'n', BY_NOTHING = 'a' };

/* Sorted by resource, type and subject, in an array that ends with NULL and that the caller frees. They live
 * as long as the snapshot. BY_NOTHING has all of them under "". */
const struct association **registry_associations(const struct registry *r, enum association_index index,
                                                 const char *key);
size_t registry_association_count(const struct registry *r, enum association_index index, const char *key);
/* That of a topic's id, or NULL. */
const struct association *registry_association(const struct registry *r, const char *id, const char *type);

static inline const char *association_lifecycle(const struct association *x) {
    return x->is_strong ? "STRONG" : "WEAK";
}

/* ---- answers: {"resourceName":…,"associations":[…]} ---- */

/* Writes resourceName, resourceNamespace and resourceId unless they are NULL, and resourceType. */
void association_write_resource(struct json *j, const struct resource *resource);
/* Initializes j, and writes up to the list. */
void association_answer_begin(struct json *j, const struct resource *resource);
/* schema may be NULL. */
void association_answer_add(struct json *j, const struct association *x,
                            const struct registry_version *schema);
/* Its buffer becomes the body of `a`. */
void association_answer_end(struct json *j, struct registry_answer *a);

/* ---- changes ---- */

enum association_verb { ASSOCIATION_CREATE, ASSOCIATION_UPSERT, ASSOCIATION_DELETE, ASSOCIATION_VERBS };
enum association_flag { ASSOCIATION_UNSET, ASSOCIATION_NO, ASSOCIATION_YES };

struct association_step {
    enum association_verb verb;
    const char *type;
    /* The caller qualifies it, or fills it in, before the decision. So the decision touches no subject but
     * those whose rights were checked. A deletion without one does nothing. */
    const char *subject;
    enum association_flag strong, frozen;
    bool cascades; /* a deletion takes the subject of a strong association along */
    bool has_draft;
    struct registry_draft draft; /* is registered first */
    uint8_t guid[GUID_BYTES];    /* for a new association; the caller chooses it */
};

/* All of its steps are taken, or none. */
struct association_request {
    struct resource resource;
    struct association_step steps[2];
    size_t count;
    bool is_dry_run; /* it is only checked; the resource needs no id then */
};

/* Reads {"resourceName":…,"associations":[…]} into *q, of which only is_dry_run and perhaps the resource's id
 * are set. With ASSOCIATION_VERBS each step names its verb. *q borrows from the body and from `memory`.
 * false: refused. */
bool association_request_read(struct association_request *q, const struct jvalue *body,
                              enum association_verb verb, struct arena *memory, struct registry_answer *a);
/* The subject of a step that names none: that of the association as it is, else ":.namespace:topic-type" for
 * a new strong one, else NULL. */
const char *association_usual_subject(const struct registry *r, const struct association_request *q,
                                      const struct association_step *step, struct arena *memory);
/* With REGISTRY_BAD_ASSOCIATION. Returns false. */
bool association_refuse(struct registry_answer *a, const char *member, const char *why);

#endif
