/* Kafka by REST, with the paths, fields and codes of Confluent's REST API v2. What its routes have in common:
 * media types, and bodies in which an unknown field is an error. Where a function returns false or NULL, an
 * error answer is set. */
#ifndef OTTLA_SERVICES_REST_V2_V2_H
#define OTTLA_SERVICES_REST_V2_V2_H

#include "services/rest/serde.h"

#define V2_TYPE "application/vnd.kafka.v2+json"

enum { V2_ILLEGAL_STATE = 40903 };

/* "application/vnd.kafka.avro.v2+json" */
const char *v2_media_type(enum web_format f);
/* Every route begins with this: checks Accept and Content-Type, and sets the answer's type. */
bool v2_begin(struct web_request *q);
/* The format that Content-Type names; FORMAT_NONE: it names none. */
int v2_body_format(const struct web_request *q);
/* Does Accept allow records in this format? If it names no format, it asks for binary. */
bool v2_accepts(const struct web_request *q, enum web_format f);

/* The body, which must be an object with no other members than these: "topics topic_pattern". An absent body
 * counts as {} if that is allowed. */
const struct jvalue *v2_body(struct web_request *q, const char *members, bool may_be_absent);
/* The same check for an item of a list. */
bool v2_object(struct web_request *q, const struct jvalue *object, const char *members);
/* As web_member_int, but the number may stand in quotes, and one out of range is a 422. */
bool v2_number(struct web_request *q, const struct jvalue *object, const char *name, int64_t min, int64_t max,
               int64_t *v);
/* Answers with 422 that the field is needed. Returns false. */
bool v2_missing(struct web_request *q, const char *name);

/* The partition that the route's second argument names; NULL if the topic has no such one. */
const struct metadata_response_metadata_response_partition *v2_partition(struct web_request *q,
                                                                         const struct metadata_response *r);

#endif
