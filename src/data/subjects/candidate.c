/* Turns a client's draft into what the registry would store, and finds the versions that mean the same. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "data/subjects/contract.h"
#include "data/subjects/records.h"
#include "data/subjects/settings.h"
#include "data/subjects/state.h"
#include "data/subjects/tagging.h"

enum { CONTRACT_MAX = 1 << 20 }; /* bytes; later versions inherit them */

bool registry_draft_read(struct registry_draft *d, const struct jvalue *body, struct arena *memory,
                         struct registry_answer *a) {
    *d = (struct registry_draft){.id = -1};
    const char *wrong = records_read_schema(body, memory, &d->schema);
    if (!wrong && !records_read_int(jvalue_get(body, "id"), &d->id)) wrong = "id";
    if (!wrong && !records_read_int(jvalue_get(body, "version"), &d->version)) wrong = "version";
    d->has_id = d->id >= 0;
    if (wrong) return registry_refuse_member(a, wrong);
    if (!tagging_read(d, body, "schemaTagsToAdd", "schemaTagsToRemove", memory, a)) return false;
    d->propagates_tags = records_flag_at(body, "propagateSchemaTags");
    d->is_always_new = d->tags && !d->has_id;
    if (d->is_always_new && !d->version) d->version = VERSION_LATEST;
    return true;
}

bool candidate_set_contract(struct candidate *c, const char *metadata, const char *rules) {
    c->schema.metadata = metadata;
    c->schema.rule_set = rules;
    if (strlen(metadata ?: "") + strlen(rules ?: "") > CONTRACT_MAX)
        return registry_refuse(c->answer, REGISTRY_TOO_LARGE,
                               "The schema is too large: its metadata and rules have more than %d bytes",
                               CONTRACT_MAX);

    c->metadata = contract_load(metadata, &c->answer->arena);
    return c->metadata || !metadata || registry_refuse_memory(c->answer);
}

/* Brings *text, which may be NULL, into the one form. */
static bool read_contract(struct candidate *c, enum contract_part part, const char **text) {
    if (!*text) return true;

    struct arena *memory = &c->answer->arena;
    return (contract_read(part, contract_load(*text, memory), memory, text) && *text) ||
           registry_refuse(c->answer, REGISTRY_BAD_REQUEST,
                           "The metadata or the rule set has the wrong form");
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
    *c = (struct candidate){r, subject, a, .mode = registry_mode(r, subject, true), .schema = d->schema};
    if (registry_config(r, subject, true, &a->arena, &c->config)) return registry_refuse_memory(a);

    c->imports = !strcmp(c->mode, "IMPORT") || !strcmp(c->mode, "FORWARD");
    c->normalize = !c->imports && (d->normalize || registry_config_is(&c->config, SETTING_NORMALIZE, "true"));
    if (!c->schema.type) c->schema.type = "AVRO";

    if (c->schema.len > SCHEMA_TEXT_MAX)
        return registry_refuse(a, REGISTRY_TOO_LARGE,
                               "The schema is too large: it has %zu bytes, and the limit is %d",
                               c->schema.len, SCHEMA_TEXT_MAX);

    const char *metadata = c->schema.metadata, *rules = c->schema.rule_set;
    return read_contract(c, CONTRACT_METADATA, &metadata) && read_contract(c, CONTRACT_RULES, &rules) &&
           candidate_set_contract(c, metadata, rules) && pin_references(c);
}

void candidate_end(struct candidate *c) { schema_release(c->parsed); }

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
                               "Invalid schema type %s; expected AVRO, JSON or PROTOBUF", c->schema.type);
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
    if (registry_config_is(&c->config, SETTING_VALIDATE_NEW_SCHEMAS, "false")) return true;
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

/* *out gets the configuration's default, over that `own`, and over that the configuration's override. */
static bool inherit(const struct candidate *c, enum contract_part part, const char *own, const char **out) {
    bool is_metadata = part == CONTRACT_METADATA;
    const char *override = c->config.of[is_metadata ? SETTING_OVERRIDE_METADATA : SETTING_OVERRIDE_RULES];
    *out = c->config.of[is_metadata ? SETTING_DEFAULT_METADATA : SETTING_DEFAULT_RULES];
    return contract_merge(part, out, own, &c->answer->arena) &&
           contract_merge(part, out, override, &c->answer->arena);
}

bool candidate_inherit(struct candidate *c, int32_t version, bool stamps) {
    const struct registry_version *latest = registry_version(c->registry, c->subject, VERSION_LATEST, false);
    const struct registry_schema *previous = latest ? latest->schema : &c->schema;
    struct arena *memory = &c->answer->arena;
    const char *metadata, *rules;
    if (!inherit(c, CONTRACT_METADATA, c->schema.metadata ?: previous->metadata, &metadata) ||
        !inherit(c, CONTRACT_RULES, c->schema.rule_set ?: previous->rule_set, &rules))
        return registry_refuse_memory(c->answer);

    if (version && (stamps || contract_property(contract_load(metadata, memory), PROPERTY_VERSION))) {
        char number[16];
        snprintf(number, sizeof number, "%d", version);
        if (!contract_set_property(&metadata, PROPERTY_VERSION, number, memory))
            return registry_refuse_memory(c->answer);
    }
    return candidate_set_contract(c, metadata, rules);
}

/* ---- the same schema ---- */

/* If only one side has PROPERTY_VERSION, the rest decides; the candidate's must then be the version's
 * number. */
static bool same_metadata(const struct candidate *c, const struct registry_version *v) {
    const char *mine = c->schema.metadata, *other = v->schema->metadata;
    if (!strcmp(mine ?: "", other ?: "")) return true;

    struct arena scratch;
    arena_init(&scratch, CONTRACT_TREE_MAX);
    const char *my_number = contract_property(c->metadata, PROPERTY_VERSION);
    const char *other_number = contract_property(contract_load(other, &scratch), PROPERTY_VERSION);
    bool may_be_same =
        !my_number != !other_number && (!my_number || strtol(my_number, NULL, 10) == v->version);

    bool same = may_be_same && contract_set_property(&mine, PROPERTY_VERSION, NULL, &scratch) &&
                contract_set_property(&other, PROPERTY_VERSION, NULL, &scratch) && !strcmp(mine, other);
    arena_free(&scratch);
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
        (c.schema.metadata || c.schema.rule_set))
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
