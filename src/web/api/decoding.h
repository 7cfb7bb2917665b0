/* Keys and values that name a schema, as JSON for people. For one search of one topic, on its request's
 * worker; it may block. */
#ifndef OTTLA_WEB_API_DECODING_H
#define OTTLA_WEB_API_DECODING_H

#include "base/hashmap.h"
#include "record/record.h"
#include "web/registry/schemas.h"

struct decoding {
    struct web_request *q;
    struct kstr topic;
    struct hashmap known;
    int misses;
    struct strbuf text[2]; /* of the value and the key */
};

/* Valid until the next call for the same part. */
struct decoded {
    struct kstr json;    /* null: it was not decoded */
    const char *subject; /* NULL: it names no schema, or one that cannot be had */
    int32_t id, version;
    struct schema_problem why; /* "" unless it names a schema and was not decoded */
};

/* limit: bytes of JSON for one key or value. The topic is borrowed. */
void decoding_init(struct decoding *d, struct web_request *q, struct kstr topic, size_t limit);
void decoding_free(struct decoding *d);
void decoding_read(struct decoding *d, const struct record *r, bool is_key, struct decoded *out);

#endif
