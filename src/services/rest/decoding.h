/* A codec (client/schemas/schema_codec.h) that asks the web process's registry, with the rights of a
 * request's user. It is used on the request's worker, and may be freed on any thread. */
#ifndef OTTLA_SERVICES_REST_DECODING_H
#define OTTLA_SERVICES_REST_DECODING_H

#include "client/schemas/schema_codec.h"
#include "services/registry/schemas.h"

struct decoding_options {
    enum json_style style;
    size_t limit; /* bytes of JSON for one key or value */
    /* Other bytes may look like an id, such as a small number in eight bytes, and each unknown id costs a
     * request to the cluster. So a search stops asking after many of them. */
    bool gives_up;
};

struct decoding {
    struct schema_codec codec;
    struct web_request *q;
    bool gives_up;
    int misses;
};

/* schema_codec_free ends it. */
void decoding_init(struct decoding *d, struct web_request *q, struct decoding_options o);

#endif
