#include "services/rest/decoding.h"

#include "base/container_of.h"
#include "base/mem.h"
#include "data/formats/format.h"

enum { MISSES_MAX = 100, KNOWN_MAX = 256 };

/* Asks in an arena of its own, because a live search has no end. */
static int ask_registry(struct web_request *q, const struct schema_query *query, struct web_schema *out,
                        struct schema_problem *why) {
    struct arena of_request = q->admin.arena;
    arena_init(&q->admin.arena, of_request.limit);

    int code = query->guid ? web_schema_by_guid(q, query->guid, out, why)
                           : web_schema_by_id(q, query->id, query->subject, out, why);

    arena_free(&q->admin.arena);
    q->admin.arena = of_request;
    return code;
}

static bool look_up_schema(struct schema_codec *codec, const struct schema_query *query,
                           struct known_schema *out, struct schema_problem *why) {
    struct decoding *d = container_of(codec, struct decoding, codec);
    if (d->gives_up && d->misses >= MISSES_MAX) {
        schema_refuse(why, 0, "this search has met too many unknown schemas");
        return false;
    }

    struct web_schema found;
    out->refusal = ask_registry(d->q, query, &found, why);
    if (out->refusal) {
        /* A registry that is unreachable makes each request wait. */
        d->misses += registry_status(out->refusal) >= 500 ? MISSES_MAX / 2 : 1;
        return true;
    }

    const struct registry_version *v = found.version;
    *out = (struct known_schema){schema_hold(found.parsed), xstrdup(v->subject), v->id, v->version};
    web_schema_release(&found);
    return true;
}

void decoding_init(struct decoding *d, struct web_request *q, struct decoding_options o) {
    *d = (struct decoding){{look_up_schema, o.style, o.limit, KNOWN_MAX}, q, o.gives_up};
    schema_codec_init(&d->codec);
}
