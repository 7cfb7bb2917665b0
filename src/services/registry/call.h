/* What the registry's routes share: content types, queries, bodies, and the forms of their answers. A
 * function that returns false or NULL has refused the ask. */
#ifndef OTTLA_SERVICES_REGISTRY_CALL_H
#define OTTLA_SERVICES_REGISTRY_CALL_H

#include "base/json/value.h"
#include "base/vec.h"
#include "services/registry/ask.h"

/* Defines the function of a route. The block after it has `k`, an ask that has begun, and `q`. It writes the
 * answer into q->json, or refuses the ask. */
#define REGISTRY_ROUTE(name)                                                                                 \
    static void answer_##name(struct ask *k, struct web_request *q);                                         \
    void name(struct web_request *q) { call_run(q, answer_##name); }                                         \
    static void answer_##name(struct ask *k, struct web_request *q)

void call_run(struct web_request *q, void (*answer)(struct ask *k, struct web_request *q));
void call_put_refusal(struct json *j, const struct registry_answer *refusal);
/* The content type that Accept prefers; NULL: it takes none of the registry's. */
const char *call_answer_type(const struct web_request *q);
/* Sets the answer's type. false: the request is refused for its types. */
bool call_negotiate(struct web_request *q);

/* The value of the query, or `standard`. */
const char *call_text(const struct web_request *q, const char *name, const char *standard);
bool call_flag(const struct web_request *q, const char *name);
/* All values of that name, as an array that lives as long as the request. */
struct jvalue call_values(struct ask *k, const char *name);
/* A number or "latest". */
bool call_version(struct ask *k, struct kstr text, int32_t *version);
/* The body, which lives as long as the request. */
const struct jvalue *call_body(struct ask *k);
bool call_draft(struct ask *k, struct registry_draft *d);
/* Answers with the body of the ask's answer, or writes it as the next value. */
void call_pass_on(struct ask *k);
/* Makes the change, and answers with its result. */
void call_change(struct ask *k, const struct registry_change *c);

/* The part of a list that offset and limit ask for. */
struct page {
    int64_t skip, room;
};
bool page_read(struct ask *k, struct page *p);
/* Whether the next item is on the page. */
bool page_takes(struct page *p);

/* ".eu" of ":.eu:", and "." of "". */
struct kstr call_context_name(const char *context);
/* What `format` asks for. One that the schema's type lacks changes nothing. */
enum schema_form call_form(const struct registry_version *v, const char *format);

enum call_parts {
    WITH_PLACE = 1 /* subject and version */,
    WITH_ID = 2,
    WITH_FORMAT = 4 /* as the query asks */,
    WITH_TAGS = 8 /* those that findTags asks for */
};
/* Writes the members of a version into the object that is open. */
bool call_put_version(struct ask *k, const struct registry_version *v, unsigned parts);
/* Answers with these as an object. v may be NULL after a refusal. */
void call_answer_version(struct ask *k, const struct registry_version *v, unsigned parts);
/* Answers with its bare text. */
void call_answer_text(struct ask *k, const struct registry_version *v);

/* Versions in an array that grows; the caller frees it. */
struct versions {
    VEC_OF(const struct registry_version *);
    bool deleted; /* those are collected, too */
};
bool versions_collect(void *versions, const struct registry_version *v);

#endif
