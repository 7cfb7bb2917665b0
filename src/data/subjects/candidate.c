/* Turns a client's draft into what the registry would store, and finds the versions that mean the same. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "data/subjects/contract.h"
#include "data/subjects/records.h"
#include "data/subjects/settings.h"
#include "data/subjects/state.h"
#include "data/subjects/subject.h"
#include "data/subjects/tagging.h"

enum { CONTRACT_MAX = 1 << 20 }; /* bytes; later versions inherit them */

bool registry_draft_read(struct registry_draft *d, const json_t *body, struct arena *memory,
                         struct registry_answer *a) {
    *d = (struct registry_draft){.id = -1};
    const char *wrong = records_read_schema(body, memory, &d->schema);
    if (!wrong && !records_read_int(json_object_get(body, "id"), &d->id)) wrong = "id";
    if (!wrong && !records_read_int(json_object_get(body, "version"), &d->version)) wrong = "version";
    d->has_id = d->id >= 0;
    if (wrong) return registry_refuse_member(a, wrong);
    if (!tagging_read(d, body, "schemaTagsToAdd", "schemaTagsToRemove", memory, a)) return false;
    d->propagates_tags = json_is_true(json_object_get(body, "propagateSchemaTags"));
    d->is_always_new = d->tags && !d->has_id;
    if (d->is_always_new && !d->version) d->version = VERSION_LATEST;
    return true;
}

bool candidate_set_contract(struct candidate *c, json_t *metadata, json_t *rules) {
    json_decref(c->metadata);
    json_decref(c->rules);
    c->schema.metadata = records_text(c->metadata = metadata, &c->answer->arena);
    c->schema.rule_set = records_text(c->rules = rules, &c->answer->arena);
    if (strlen(c->schema.metadata ?: "") + strlen(c->schema.rule_set ?: "") > CONTRACT_MAX)
        return registry_refuse(c->answer, REGISTRY_TOO_LARGE,
                               "The schema is too large: its metadata and rules have more than %d bytes",
                               CONTRACT_MAX);
    return (!metadata == !c->schema.metadata && !rules == !c->schema.rule_set) ||
           registry_refuse_memory(c->answer);
}

static bool read_contract(struct candidate *c) {
    json_t *given[] = {contract_load(c->schema.metadata), contract_load(c->schema.rule_set)}, *metadata,
           *rules;
    bool ok = contract_read(CONTRACT_METADATA, given[0], &metadata) && !metadata == !c->schema.metadata;
    ok &= contract_read(CONTRACT_RULES, given[1], &rules) && !rules == !c->schema.rule_set;
    json_decref(given[0]);
    json_decref(given[1]);
    return candidate_set_contract(c, metadata, rules) &&
           (ok || registry_refuse(c->answer, REGISTRY_BAD_REQUEST,
                                  "The metadata or the rule set has the wrong form"));
}

static int by_subject(const void *a, const void *b) {
    const struct registry_reference *x = a, *y = b;
    int order = strcmp(x->subject, y->subject);
    return order                      ? order
           : x->version != y->version ? (x->version < y->version ? -1 : 1)
                                      : strcmp(x->name, y->name);
}

/* What is stored names its versions by number. */
static bool pin_references(struct candidate *c) {
    size_t n = c->schema.reference_count, kept = 0;
    if (!n) return true;
    struct registry_reference *all = arena_memdup(&c->answer->arena, c->schema.references, n * sizeof *all);
    if (!all) return registry_refuse_memory(c->answer);
    for (size_t i = 0; i < n; i++) {
        if (!*all[i].name || !*all[i].subject || !all[i].version)
            return registry_refuse(c->answer, REGISTRY_BAD_SCHEMA,
                                   "Invalid reference: each needs a name, a subject and a version");
        const struct registry_version *v = registry_referenced(c->registry, c->subject, &all[i]);
        if (v) all[i].version = v->version;
    }
    if (c->normalize) qsort(all, n, sizeof *all, by_subject);
    for (size_t i = 0; i < n; i++)
        if (!kept || !c->normalize || by_subject(&all[kept - 1], &all[i])) all[kept++] = all[i];
    c->schema.references = all;
    c->schema.reference_count = kept;
    return true;
}

bool candidate_begin(struct candidate *c, const struct registry *r, const char *subject,
                     const struct registry_draft *d, struct registry_answer *a) {
    *c = (struct candidate){r,
                            subject,
                            a,
                            registry_config(r, subject, true),
                            registry_mode(r, subject, true),
                            .schema = d->schema};
    c->imports = !strcmp(c->mode, "IMPORT") || !strcmp(c->mode, "FORWARD");
    c->normalize = !c->imports && (d->normalize || json_is_true(json_object_get(c->config, "normalize")));
    if (!c->schema.type) c->schema.type = "AVRO";
    if (!c->config) return registry_refuse_memory(a);
    if (c->schema.len > SCHEMA_TEXT_MAX)
        return registry_refuse(a, REGISTRY_TOO_LARGE,
                               "The schema is too large: it has %zu bytes, and the limit is %d",
                               c->schema.len, SCHEMA_TEXT_MAX);
    return read_contract(c) && pin_references(c);
}

void candidate_end(struct candidate *c) {
    json_decref(c->config);
    json_decref(c->metadata);
    json_decref(c->rules);
    schema_release(c->parsed);
}

bool candidate_is_empty(const struct candidate *c) {
    for (size_t i = 0; i < c->schema.len; i++)
        if ((unsigned char)c->schema.text[i] > ' ') return false;
    return true;
}

void candidate_set_text(struct candidate *c, const char *text, size_t len) {
    schema_release(c->parsed);
    c->parsed = NULL;
    c->has_meaning = false;
    c->schema.text = text;
    c->schema.len = len;
}

static bool refuse_text(struct candidate *c, const struct schema_problem *why) {
    return registry_refuse(c->answer, REGISTRY_BAD_SCHEMA, "Invalid schema of type %s, details: %s",
                           c->schema.type, why->text);
}

static bool parse_text(struct candidate *c) {
    struct schema_problem why;
    schema_release(c->parsed);
    int err = c->is_flawed ? OE_MALFORMED
                           : parsed_draft(c->registry, c->subject, &c->schema, true, &c->parsed, &c->flaw);
    c->is_flawed = err == OE_MALFORMED;
    why = c->flaw;
    if (c->is_flawed) err = parsed_draft(c->registry, c->subject, &c->schema, false, &c->parsed, &why);
    if (err == OE_NOMEM) return registry_refuse_memory(c->answer);
    /* The lenient parse passes over a missing import, and then names only what follows from it. */
    if (err && strcmp(why.text, c->flaw.text) != 0)
        return registry_refuse(c->answer, REGISTRY_BAD_SCHEMA, "Invalid schema of type %s, details: %s; %s",
                               c->schema.type, c->flaw.text, why.text);
    return !err || refuse_text(c, &why);
}

bool candidate_parse(struct candidate *c) {
    struct strbuf b;
    if (c->parsed) return true;
    if (registry_type(c->schema.type) == SCHEMA_TYPES)
        return registry_refuse(c->answer, REGISTRY_BAD_SCHEMA,
                               "Invalid schema type %s; write AVRO, JSON or PROTOBUF", c->schema.type);
    if (candidate_is_empty(c)) return registry_refuse(c->answer, REGISTRY_BAD_SCHEMA, "Empty schema");
    if (!parse_text(c)) return false;
    strbuf_init(&b, SCHEMA_TEXT_MAX + 1);
    schema_print(c->parsed, c->normalize ? FORM_NORMALIZED : FORM_CANONICAL, &b);
    bool ok =
        strbuf_ok(&b) || registry_refuse(c->answer, REGISTRY_TOO_LARGE,
                                         "The schema is too large: its canonical text has more than %d bytes",
                                         SCHEMA_TEXT_MAX);
    if (ok && (b.len != c->schema.len || memcmp(b.s, c->schema.text, b.len) != 0)) {
        c->schema.text = arena_strndup(&c->answer->arena, strbuf_str(&b), c->schema.len = b.len);
        /* what is compared is what would be stored, and that must be readable */
        ok = c->schema.text ? parse_text(c) : registry_refuse_memory(c->answer);
    }
    strbuf_free(&b);
    return ok;
}

bool candidate_check_new(struct candidate *c) {
    if (json_is_false(json_object_get(c->config, "validateNewSchemas"))) return true;
    if (c->is_flawed) return refuse_text(c, &c->flaw);
    for (size_t i = 0; i < c->schema.reference_count; i++) {
        const struct registry_version *v =
            registry_referenced(c->registry, c->subject, &c->schema.references[i]);
        if (v && v->deleted)
            return registry_refuse(c->answer, REGISTRY_BAD_SCHEMA,
                                   "Invalid schema of type %s, details: No schema reference found for "
                                   "subject \"%s\" and version %d, which is deleted",
                                   c->schema.type, v->subject, v->version);
    }
    return true;
}

static json_t *inherit(const struct candidate *c, enum contract_part part, const char *previous) {
    bool is_metadata = part == CONTRACT_METADATA;
    json_t *given = is_metadata ? c->metadata : c->rules,
           *own = given ? json_incref(given) : contract_load(previous);
    json_t *base = contract_merge(
        part, json_object_get(c->config, is_metadata ? "defaultMetadata" : "defaultRuleSet"), own);
    json_t *all = contract_merge(
        part, base, json_object_get(c->config, is_metadata ? "overrideMetadata" : "overrideRuleSet"));
    json_decref(own);
    json_decref(base);
    return all;
}

bool candidate_inherit(struct candidate *c, int32_t version, bool stamps) {
    const struct registry_version *latest = registry_version(c->registry, c->subject, VERSION_LATEST, false);
    json_t *metadata = inherit(c, CONTRACT_METADATA, latest ? latest->schema->metadata : NULL);
    if (version && (stamps || contract_property(metadata, PROPERTY_VERSION))) {
        char number[16];
        snprintf(number, sizeof number, "%d", version);
        json_t *stamped = contract_with_property(metadata, PROPERTY_VERSION, number);
        json_decref(metadata);
        metadata = stamped;
    }
    return candidate_set_contract(c, metadata,
                                  inherit(c, CONTRACT_RULES, latest ? latest->schema->rule_set : NULL));
}

/* ---- the same schema ---- */

/* If only one side has PROPERTY_VERSION, the rest decides; the candidate's must then be the version's
 * number. */
static bool same_metadata(const struct candidate *c, const struct registry_version *v) {
    if (!c->metadata && !v->schema->metadata) return true;
    json_t *other = contract_load(v->schema->metadata);
    const char *mine = contract_property(c->metadata, PROPERTY_VERSION);
    bool same = json_equal(c->metadata, other);
    if (!mine != !contract_property(other, PROPERTY_VERSION) &&
        (!mine || strtol(mine, NULL, 10) == v->version)) {
        json_t *a = contract_with_property(c->metadata, PROPERTY_VERSION, NULL);
        json_t *b = contract_with_property(other, PROPERTY_VERSION, NULL);
        same = json_equal(a, b);
        json_decref(a);
        json_decref(b);
    }
    json_decref(other);
    return same;
}

static bool means_the_same(struct candidate *c, const struct registry_version *v) {
    const struct registry_schema *mine = &c->schema, *other = v->schema;
    uint8_t meaning[GUID_BYTES];
    /* a client may send a schema with its references resolved, and name none */
    if (strcmp(mine->type, other->type) != 0 ||
        (mine->reference_count && !records_same_references(mine, other)))
        return false;
    if (strcmp(mine->rule_set ?: "", other->rule_set ?: "") != 0 || !same_metadata(c, v)) return false;
    if (!c->has_meaning) c->has_meaning = parsed_meaning(c->parsed, c->meaning);
    return c->has_meaning && parsed_meaning_of(c->registry, v, meaning) &&
           !memcmp(meaning, c->meaning, GUID_BYTES);
}

static bool is_the_same(struct candidate *c, const struct registry_version *v) {
    return records_same_schema(&c->schema, v->schema);
}

static const struct registry_version *newest(struct candidate *c, bool deleted, bool latest_only,
                                             bool (*fits)(struct candidate *,
                                                          const struct registry_version *)) {
    const struct registry_version *const *all;
    for (size_t i = registry_versions(c->registry, c->subject, &all); i--;) {
        if (all[i]->deleted && !deleted) continue;
        if (fits(c, all[i])) return all[i];
        if (latest_only) break;
    }
    return NULL;
}

const struct registry_version *candidate_find(struct candidate *c, bool deleted, bool latest_only) {
    if (candidate_is_empty(c)) return NULL;
    /* A stored text is found without a parse, also one that only the registry before this one could read. */
    const struct registry_version *v =
        c->normalize || c->parsed ? NULL : newest(c, deleted, latest_only, is_the_same);
    if (v || !candidate_parse(c)) return v;
    v = newest(c, deleted, latest_only, is_the_same);
    return v ? v : newest(c, deleted, latest_only, means_the_same);
}

static const struct registry_version *look_up_in(const struct registry *r, const char *subject,
                                                 const struct registry_draft *d, bool deleted,
                                                 struct registry_answer *a) {
    struct candidate c;
    const struct registry_version *v =
        candidate_begin(&c, r, subject, d, a) ? candidate_find(&c, deleted, false) : NULL;
    /* a registration of the draft has inherited, too */
    if (!v && !a->code && registry_has(r, subject, false) && candidate_inherit(&c, 0, false) &&
        (c.metadata || c.rules))
        v = candidate_find(&c, deleted, false);
    candidate_end(&c);
    return v;
}

const struct registry_version *registry_look_up(const struct registry *r, const char *subject,
                                                const struct registry_draft *d, bool deleted,
                                                struct registry_answer *a) {
    const struct registry_version *v = look_up_in(r, subject, d, deleted, a);
    if (v) return v;
    size_t n;
    const char **names = registry_namesakes(r, subject, &n);
    for (size_t i = 0; i < n && !v; i++) {
        struct registry_answer elsewhere;
        registry_answer_init(&elsewhere);
        v = look_up_in(r, names[i], d, deleted, &elsewhere);
        registry_answer_free(&elsewhere);
    }
    free(names);
    if (v)
        a->code = 0; /* its references may exist only in that context */
    else if (!a->code && registry_has(r, subject, deleted))
        registry_refuse(a, REGISTRY_NO_SCHEMA, "Schema not found");
    else if (!a->code)
        registry_refuse_subject(a, subject);
    return v;
}
