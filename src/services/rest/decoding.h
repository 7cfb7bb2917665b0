/* Keys and values that name a schema, as JSON. For one search or one poll, on its request's worker; it may
 * block. */
#ifndef OTTLA_SERVICES_REST_DECODING_H
#define OTTLA_SERVICES_REST_DECODING_H

#include "base/hashmap.h"
#include "kafka/record/record.h"
#include "services/registry/schemas.h"

struct decoding_options {
    enum json_style style;
    size_t limit;  /* bytes of JSON for one key or value */
    bool gives_up; /* after many unknown schemas it asks for no more */
};

struct decoding {
    struct web_request *q;
    struct decoding_options o;
    struct hashmap known;
    int misses;
    struct strbuf text[2]; /* of the value and the key */
};

/* Valid until the next call. */
struct decoded {
    struct kstr json;    /* null: it was not decoded. Valid until the next call for the same part */
    const char *subject; /* NULL: it names no schema, or one that cannot be had */
    int32_t id, version;
    const struct schema *parsed;    /* with the subject */
    struct message_indexes message; /* with the JSON */
    int refusal;                    /* why it cannot be had: an enum registry_code, or 0 */
    struct schema_problem why;      /* "" unless it names a schema and was not decoded */
};

void decoding_init(struct decoding *d, struct web_request *q, struct decoding_options o);
void decoding_free(struct decoding *d); /* on any thread */
void decoding_read(struct decoding *d, struct kstr topic, const struct record *r, bool is_key,
                   struct decoded *out);

#endif
