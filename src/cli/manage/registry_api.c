/* Chooses the way to the registry, and parses its schemas with all that they refer to. */
#include "cli/manage/registry_api.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/io/clock.h"
#include "base/io/net/http_client.h"
#include "base/mem.h"
#include "base/secret.h"
#include "cli/text.h"
#include "client/schemas/schema_store.h"
#include "data/subjects/records.h"
#include "data/subjects/subject.h"

enum { LEVELS_MAX = 100, REFERENCED_MAX = 10000, WHY_MAX = 2000 };
enum { HTTP_FORBIDDEN = 403, HTTP_CONFLICT = 409, HTTP_UNPROCESSABLE = 422 };

struct referenced {
    struct schema *schema;
    char place[]; /* "version subject" */
};

int registry_api_open(struct registry_api *l, struct cli *c) {
    const char *env = getenv("OTTLA_REGISTRY");
    *l = (struct registry_api){c, cli_get(c, "registry") ?: env && *env ? env : NULL};
    hashmap_init(&l->parsed, clock_entropy());
    registry_answer_init(&l->answer);
    arena_init(&l->results, SIZE_MAX / 2);
    int status = admin_begin(c, &l->admin);
    if (status) return status;
    if (l->url) return registry_api_open_http(l);
    l->store = schema_store_create(&(struct schema_store_options){admin_bootstrap(c), l->admin.security,
                                                                  l->admin.timeout_ms, .trusts_leader = true,
                                                                  .follows_clock = true});
    return 0;
}

void registry_api_close(struct registry_api *l) {
    struct hashmap_entry *e;
    for (size_t i = 0; (e = hashmap_next(&l->parsed, &i));) {
        schema_release(((struct referenced *)e->value)->schema);
        free(e->value);
    }
    hashmap_free(&l->parsed);
    registry_answer_free(&l->answer);
    arena_free(&l->results);
    schema_store_free(l->store);
    http_client_free(l->http);
    wipe_string(l->authorization);
    admin_end(&l->admin);
}

const struct jvalue *registry_api_ask(struct registry_api *l, const struct schema_request *q) {
    registry_answer_free(&l->answer);
    registry_answer_init(&l->answer);
    const struct jvalue *result = l->url ? registry_api_ask_http(l, q) : registry_api_ask_cluster(l, q);
    if (!result && !l->answer.code) registry_refuse_memory(&l->answer);
    return result;
}

int32_t registry_api_number(const struct jvalue *x) {
    int64_t number;
    return jvalue_integer(x, INT32_MIN, INT32_MAX, &number) ? (int32_t)number : 0;
}

bool registry_api_lacks(const struct registry_api *l) {
    return l->answer.code >= REGISTRY_NO_SUBJECT && l->answer.code <= REGISTRY_NO_SCHEMA;
}

const char *registry_api_why(struct registry_api *l) {
    struct strbuf why;
    strbuf_init(&why, SIZE_MAX / 2);
    add_printable(&why, l->answer.message, strnlen(l->answer.message, WHY_MAX), "");
    if (l->answer.lacks_acl) strbuf_adds(&why, "; with --registry URL you need no rights on " SCHEMAS_TOPIC);

    int status = registry_status(l->answer.code);
    if (status == HTTP_FORBIDDEN || status == HTTP_CONFLICT || status == HTTP_UNPROCESSABLE)
        strbuf_addf(&why, " (schema registry error %d)", l->answer.code);

    const char *kept = arena_printf(&l->answer.arena, "%s", strbuf_str(&why));
    strbuf_free(&why);
    return kept ?: "the registry rejected the request";
}

struct suggestion registry_api_nearest(struct registry_api *l, const char *subject) {
    struct suggestion nearest = suggest_for_name(subject);
    const struct jvalue *all = registry_api_ask(l, &(struct schema_request){ASK_SUBJECTS});

    for (size_t i = 0; i < jvalue_count(all); i++) {
        const char *other = records_text(jvalue_item(all, i));
        if (other && strcmp(other, subject) != 0) suggest_try(&nearest, other);
    }
    return nearest;
}

const char *registry_api_explain(struct registry_api *l, const struct schema_request *q) {
    struct arena *memory = &l->admin.arena;
    const char *why = arena_printf(memory, "%s", registry_api_why(l)) ?: "the registry rejected the request";
    if (l->answer.code != REGISTRY_NO_SUBJECT || !q->subject) return why;

    const char *advice = "`ottla schema list` shows the subjects.";
    const char *nearest = registry_api_nearest(l, q->subject).best;
    const char *with_nearest =
        nearest ? arena_printf(memory, "%s Did you mean '%s'?", advice, nearest) : NULL;
    if (with_nearest) advice = with_nearest;

    const struct jvalue *versions = registry_api_ask(
        l, &(struct schema_request){ASK_VERSIONS, arena_printf(memory, "%s-value", q->subject) ?: ""});
    if (versions)
        advice = "That is a topic's name; add -value for the subject of its values.";
    else if (!access(q->subject, R_OK) && strchr(q->subject, '.'))
        advice = "That is a file; `ottla schema register SUBJECT FILE` registers it.";
    return arena_printf(memory, "%s %s", why, advice) ?: why;
}

void registry_api_place(struct registry_api *l, const char *text, struct schema_request *q) {
    const char *at = strrchr(text, '@');
    int64_t version = VERSION_LATEST;
    bool has_version = at && (!strcmp(at, "@latest") || !cli_parse_number(at + 1, 1, INT32_MAX, &version));
    q->subject = has_version ? arena_strndup(&l->admin.arena, text, (size_t)(at - text)) : text;
    q->number = has_version ? (int32_t)version : VERSION_LATEST;
}

/* ---- parsing ---- */

static struct schema *parse(struct registry_api *l, const struct jvalue *version, int level);

/* Borrowed from the API client. */
static struct schema *parse_reference(struct registry_api *l, const char *subject, int32_t number,
                                      int level) {
    char *place = xasprintf("%d %s", number, subject);
    size_t len = strlen(place);
    struct referenced *r = hashmap_get(&l->parsed, place, len);
    if (!r && (level == LEVELS_MAX || l->parsed.count == REFERENCED_MAX)) {
        registry_refuse(&l->answer, REGISTRY_BAD_SCHEMA,
                        "the schema has too many references, or circular ones");
    } else if (!r) {
        const struct jvalue *version =
            registry_api_ask(l, &(struct schema_request){ASK_VERSION, subject, number, .deleted = true});
        struct schema *s = version ? parse(l, version, level + 1) : NULL;
        if (s && !(r = hashmap_get(&l->parsed, place, len))) {
            r = xmalloc(sizeof *r + len);
            r->schema = schema_hold(s);
            hashmap_put(&l->parsed, memcpy(r->place, place, len), len, r);
        }
        schema_release(s);
    }
    free(place);
    return r ? r->schema : NULL;
}

static struct schema *parse_read(struct registry_api *l, const struct registry_schema *s, const char *subject,
                                 int level) {
    struct schema_reference *references = xcalloc(s->reference_count + 1, sizeof *references);
    size_t count = 0;
    for (; count < s->reference_count; count++) {
        const struct registry_reference *r = &s->references[count];
        const char *full = subject_qualify(&l->admin.arena, r->subject, subject) ?: r->subject;
        references[count] = (struct schema_reference){r->name, parse_reference(l, full, r->version, level)};
        if (!references[count].schema) break;
    }
    struct schema_source source = {registry_type(s->type), s->text, s->len, references, count,
                                   .stored = true};
    struct schema_problem why;
    struct schema *parsed = NULL;
    if (count == s->reference_count && schema_parse(&source, &parsed, &why)) {
        parsed = NULL;
        registry_refuse(&l->answer, REGISTRY_BAD_SCHEMA, "the schema cannot be parsed: %s", why.text);
    }
    free(references);
    return parsed;
}

static struct schema *parse(struct registry_api *l, const struct jvalue *version, int level) {
    struct registry_schema s = {0};
    struct arena memory;
    struct schema *parsed = NULL;
    arena_init(&memory, SCHEMA_TEXT_MAX);
    if (records_read_schema(version, &memory, &s) || !s.text || registry_type(s.type) == SCHEMA_TYPES)
        registry_refuse(&l->answer, REGISTRY_BAD_SCHEMA,
                        "the registry's response has no schema of a known type");
    else
        parsed = parse_read(l, &s, records_text_at(version, "subject"), level);
    arena_free(&memory);
    return parsed;
}

struct schema *registry_api_parse(struct registry_api *l, const struct jvalue *version) {
    return parse(l, version, 0);
}
