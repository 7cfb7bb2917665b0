/* Many bytes only look like a prefix; every small 64-bit number does. So an id is asked for only while there
 * is credit, which each unknown id uses up and time restores. Keys and values have their own, because
 * numbers as keys often come with values that have a schema. A registry that is unreachable is not asked for
 * a while. */
#include "cli/records/record_schemas.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "base/container_of.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "cli/text.h"
#include "client/schemas/schema_store.h"

enum {
    KNOWN_MAX = 10000,
    MISSES_FREE = 100,
    MISS_MS = 100, /* earns the credit for one more */
    REST_MS = 30000,
    PART_MAX = 1 << 30,
    FIELDS_MAX = 1 << 16,
};

/* What there is for keys, and again for values. */
struct side {
    struct schema *schema; /* the schema that the options name, or NULL */
    /* the topic's latest schema, if record_schemas_outline has looked for it; or NULL */
    struct schema *latest;
    int32_t id;
    const char *message;
    struct strbuf bytes;
    struct decoded_part decoded;
};

struct record_schemas {
    struct cli *c;
    struct registry_api api;
    enum { LINK_CLOSED, LINK_OPEN, LINK_BROKEN } state;
    struct schema_codec codec;
    int64_t credit_ms[2]; /* by is_key: unknown ids have been paid for up to this time */
    int64_t resting_ms;   /* until when the registry is left alone; 0: it has never failed */
    bool has_reported_misfit;
    struct message_indexes message;
    struct side sides[2]; /* by is_key */
    struct strbuf why;
    struct arena outlines;
};

void record_schemas_free(struct record_schemas *s) {
    if (!s) return;
    schema_codec_free(&s->codec);
    if (s->state != LINK_CLOSED) registry_api_close(&s->api);
    for (int i = 0; i < 2; i++) {
        schema_release(s->sides[i].schema);
        schema_release(s->sides[i].latest);
        strbuf_free(&s->sides[i].bytes);
        strbuf_free(&s->sides[i].decoded.message);
    }
    strbuf_free(&s->why);
    arena_free(&s->outlines);
    free(s);
}

bool record_schemas_has_failed(const struct record_schemas *s) {
    return s->state == LINK_BROKEN || s->resting_ms;
}

/* ---- asking ---- */

static int open_link(struct record_schemas *s) {
    if (s->state != LINK_CLOSED) return s->state == LINK_BROKEN ? CLI_FAILED : 0;
    int status = registry_api_open(&s->api, s->c);
    s->state = status ? LINK_BROKEN : LINK_OPEN;
    return status;
}

static const char *name_of(bool is_key) { return is_key ? "key" : "value"; }

/* The caller releases it. NULL: the API client says why. */
static struct schema *fetch(struct record_schemas *s, const struct schema_request *q, int32_t *id) {
    const struct jvalue *version = registry_api_ask(&s->api, q);
    struct schema *schema = version ? registry_api_parse(&s->api, version) : NULL;
    *id = q->question == ASK_ID ? q->number : registry_api_number(jvalue_get(version, "id"));
    arena_reset(&s->api.results);
    return schema;
}

static bool may_ask(struct record_schemas *s, const struct schema_request *q, int64_t *credit_ms) {
    int64_t now = clock_mono_ms(), earliest = now - (int64_t)MISSES_FREE * MISS_MS;
    if (now < s->resting_ms || open_link(s)) return false;
    if (*credit_ms < earliest) *credit_ms = earliest;
    if (*credit_ms > now + MISS_MS) *credit_ms = now + MISS_MS;
    if (*credit_ms <= now) return true;
    /* Ids are given in order, so low ones are likely to be real, and need no credit. */
    struct registry *r = s->api.store ? schema_store_peek(s->api.store) : NULL;
    bool is_likely = q->number - (int64_t)(r ? registry_max_id(r, "") : 0) <= (r ? MISSES_FREE : KNOWN_MAX);
    registry_release(r);
    return is_likely;
}

static bool look_up_schema(struct schema_codec *codec, const struct schema_query *query,
                           struct known_schema *out, struct schema_problem *why) {
    struct record_schemas *s = container_of(codec, struct record_schemas, codec);
    struct schema_request q = {query->guid ? ASK_GUID : ASK_ID, query->subject, query->id,
                               .guid = query->guid};
    if (!may_ask(s, &q, &s->credit_ms[query->is_key])) return false;

    out->parsed = fetch(s, &q, &out->id);
    if (out->parsed) return true;

    if (registry_api_lacks(&s->api)) {
        s->credit_ms[query->is_key] += MISS_MS;
        return true;
    }
    if (s->api.answer.code == REGISTRY_BAD_SCHEMA) {
        cli_fail("schema %d cannot be used: %s", out->id, registry_api_why(&s->api));
        return true;
    }

    if (!s->resting_ms) cli_fail("schemas cannot be read: %s", registry_api_why(&s->api));
    s->resting_ms = clock_mono_ms() + REST_MS;
    return false;
}

struct record_schemas *record_schemas_create(struct cli *c) {
    struct record_schemas *s = xcalloc(1, sizeof *s);
    s->c = c;
    s->credit_ms[0] = s->credit_ms[1] = INT64_MIN;
    s->codec = (struct schema_codec){look_up_schema, JSON_PLAIN, PART_MAX, KNOWN_MAX};
    schema_codec_init(&s->codec);

    strbuf_init(&s->why, PART_MAX);
    arena_init(&s->outlines, PART_MAX);
    for (int i = 0; i < 2; i++) {
        strbuf_init(&s->sides[i].bytes, PART_MAX);
        strbuf_init(&s->sides[i].decoded.message, PART_MAX);
    }
    return s;
}

/* ---- decoding ---- */

static const char *misfit(struct record_schemas *s, bool is_key, int32_t id, const char *why) {
    strbuf_reset(&s->why);
    strbuf_addf(&s->why, "the %s does not match schema %d: ", name_of(is_key), id);
    add_printable(&s->why, why, strlen(why), "");
    return strbuf_str(&s->why);
}

const struct decoded_part *record_schemas_decode(struct record_schemas *s, const struct record_part *part) {
    struct decoded found;
    schema_codec_decode(&s->codec, part, &found);
    const struct schema *schema = found.schema.parsed;
    if (!schema) return NULL;

    if (found.json.len < 0) {
        if (!s->has_reported_misfit && !part->is_key)
            cli_fail("%s; such records are printed without decoding",
                     misfit(s, false, found.schema.id, found.why.text));
        s->has_reported_misfit |= !part->is_key;
        return NULL;
    }

    struct decoded_part *d = &s->sides[part->is_key].decoded;
    d->json = found.json;
    d->id = found.schema.id;
    strbuf_reset(&d->message);
    if (schema->type == SCHEMA_PROTOBUF) schema_name(schema, &found.message, &d->message);
    return d;
}

/* ---- encoding ---- */

int record_schemas_choose(struct record_schemas *s, const char *topic, bool is_key) {
    const char *option = is_key ? "key-schema" : "value-schema", *which = cli_get(s->c, option);
    struct side *side = &s->sides[is_key];
    side->message = cli_get(s->c, is_key ? "key-message" : "value-message");
    if (!which)
        return side->message ? cli_wrong_usage("--%s-message needs --%s", name_of(is_key), option) : 0;
    int status = open_link(s);
    if (status) return status;

    char *subject = xasprintf("%s-%s", topic, name_of(is_key));
    struct schema_request q = {ASK_VERSION, subject, VERSION_LATEST};
    int64_t id;
    if (!cli_parse_number(which, 1, INT32_MAX, &id))
        q = (struct schema_request){ASK_ID, subject, (int32_t)id};
    else if (strcmp(which, "latest") != 0)
        registry_api_place(&s->api, which, &q);

    side->schema = fetch(s, &q, &side->id);
    if (!side->schema) status = cli_fail("--%s %s: %s", option, which, registry_api_explain(&s->api, &q));
    free(subject);
    if (status) return status;
    if (schema_find_message(side->schema, side->message, &s->message)) return 0;
    return cli_fail("schema %d has no Protobuf message with the full name '%s'", side->id, side->message);
}

/* A registry that cannot be asked is an error: plain JSON would break the consumers of a topic with a
 * schema. */
static int find_latest(struct record_schemas *s, const char *topic, bool is_key, int32_t *id) {
    struct side *side = &s->sides[is_key];
    int status = open_link(s);
    if (status) return status;

    char *subject = xasprintf("%s-%s", topic, name_of(is_key));
    side->latest = fetch(s, &(struct schema_request){ASK_VERSION, subject, VERSION_LATEST}, id);
    if (!side->latest && (*id || !registry_api_lacks(&s->api)))
        status = cli_fail("cannot look up the schema of %s: %s; --no-schema sends plain JSON", subject,
                          registry_api_why(&s->api));
    free(subject);
    return status;
}

int record_schemas_outline(struct record_schemas *s, const char *topic, bool is_key, int32_t *id,
                           struct schema_outline *outline) {
    const struct side *side = &s->sides[is_key];
    *id = side->id;
    int status = side->schema || cli_has(s->c, "no-schema") ? 0 : find_latest(s, topic, is_key, id);
    const struct schema *schema = side->schema ?: side->latest;
    if (status || !schema) return status;

    if (!schema_find_message(schema, side->message, &s->message) ||
        schema_outline(schema, &s->message, FIELDS_MAX, &s->outlines, outline))
        return cli_fail("the fields of schema %d cannot be listed", *id);
    return 0;
}

const char *record_schemas_encode(struct record_schemas *s, const struct record_part *json, int32_t id,
                                  const char *message, const void **bytes, size_t *len) {
    struct side *side = &s->sides[json->is_key];
    const struct schema *schema = side->schema;
    if (schema) {
        id = side->id;
        if (side->message || schema->type != SCHEMA_PROTOBUF) message = side->message;
    } else if (id) {
        schema = schema_codec_find(&s->codec, json, id);
        if (!schema) {
            strbuf_reset(&s->why);
            strbuf_addf(&s->why, "the registry does not return schema %d; specify another with --%s-schema",
                        id, name_of(json->is_key));
            return strbuf_str(&s->why);
        }
    } else {
        return NULL;
    }

    if (!schema_find_message(schema, message, &s->message))
        return misfit(s, json->is_key, id, "it has no such message");

    struct schema_problem why;
    struct schema_data data = {&s->message, json->bytes, json->len, .plain = true};
    strbuf_reset(&side->bytes);
    if (schema_codec_encode(schema, id, &data, &side->bytes, &why)) {
        struct jvalue literal;
        bool is_bare = json->is_key && json->len && isalpha(*data.bytes) &&
                       jvalue_parse(json->bytes, json->len, &s->api.results, &literal, NULL);
        return misfit(s, json->is_key, id,
                      is_bare ? "expected JSON; put plain text in double quotes" : why.text);
    }

    *bytes = side->bytes.s;
    *len = side->bytes.len;
    return NULL;
}
