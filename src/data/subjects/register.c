/* A registration, in this order, after its tags are changed if it asks for that:
 *
 *   1. The subject has the schema already: its id is the answer, in any mode.
 *   2. The mode must allow it: READWRITE without an id, IMPORT with one.
 *   3. Unless it is imported, it inherits metadata and rules, and 1 is tried again.
 *   4. Unless it is imported, it must be compatible.
 *   5. It gets the id that the same schema has in another subject of the context, or else the next one. */

#include "base/assert.h"
#include "data/subjects/records.h"
#include "data/subjects/state.h"
#include "data/subjects/subject.h"

static void answer_with(struct registry_answer *a, const struct registry_version *v) {
    char guid[GUID_TEXT];
    a->id = v->id;
    a->version = v->version;
    /* Without the text: Confluent's Python client would keep it in place of its own, and then fail to read
     * its Protobuf messages. */
    json_open(&a->body, '{');
    json_int(&a->body, "id", v->id);
    json_int(&a->body, "version", v->version);
    json_text(&a->body, "guid", guid_format(v->schema->guid, guid));
    json_close(&a->body, '}');
}

static bool has_defaults(const struct registry_config *config) {
    return config->of[SETTING_DEFAULT_METADATA] || config->of[SETTING_OVERRIDE_METADATA] ||
           config->of[SETTING_DEFAULT_RULES] || config->of[SETTING_OVERRIDE_RULES];
}

/* The version that makes the registration needless, or NULL. */
static const struct registry_version *find_existing(struct candidate *c, const struct registry_draft *d) {
    const struct registry_version *v = candidate_find(c, false, d->version == VERSION_LATEST);
    if (!v || (d->has_id && d->id != v->id)) return NULL;
    if (d->version <= 0) return v;
    v = d->has_id ? registry_version(c->registry, c->subject, d->version, false) : NULL;
    return v && v->id == d->id ? v : NULL;
}

static bool check_mode(const struct candidate *c, const struct registry_draft *d) {
    if (!settings_allow_change(c->registry, c->subject, c->answer)) return false;
    if (d->has_id == c->imports) return true;
    return registry_refuse(c->answer, REGISTRY_NOT_PERMITTED,
                           d->has_id
                               ? "Subject %s is not in import mode, so a schema may not bring its id"
                               : "Subject %s is not in read-write mode; in import mode a schema needs an id",
                           c->subject);
}

/* A request without a text changes only metadata or rules. */
static void take_previous_text(struct candidate *c) {
    const struct registry_version *latest = registry_version(c->registry, c->subject, VERSION_LATEST, false);
    if (!latest || !candidate_is_empty(c)) return;
    struct registry_schema s = *latest->schema;
    s.metadata = c->schema.metadata;
    s.rule_set = c->schema.rule_set;
    c->schema = s;
}

static bool choose_id(struct candidate *c, const struct registry_draft *d, struct registry_version *v) {
    const struct registry *r = c->registry;
    if (d->has_id) {
        const char *context = arena_strndup(&c->answer->arena, c->subject, subject_context_len(c->subject));
        if (!context) return registry_refuse_memory(c->answer);
        const struct registry_version *holder = registry_by_id(r, v->id = d->id, context);
        return !holder || records_same_schema(holder->schema, &c->schema) ||
               registry_refuse(c->answer, REGISTRY_NOT_PERMITTED,
                               "Overwrite new schema with id %d is not permitted: another schema has that id",
                               d->id);
    }
    const struct registry_version *twin = registry_by_schema(r, c->subject, &c->schema);
    int64_t next = registry_next_id(r, c->subject);
    if (!twin && next > INT32_MAX)
        return registry_refuse(c->answer, REGISTRY_STORE_FAILED,
                               "The context has no ids left; use another context");
    v->id = twin ? twin->id : (int32_t)next;
    return true;
}

static bool is_not_named(void *candidate, const struct registry_version *v) {
    const struct candidate *c = candidate;
    for (size_t i = 0; i < c->schema.reference_count; i++)
        if (registry_referenced(c->registry, c->subject, &c->schema.references[i]) == v) return false;
    return true;
}

/* An import may take the place of a version, but not of one that it depends on. */
static bool replace(struct candidate *c, const struct registry_version *old) {
    if (!is_not_named(c, old) || !registry_each_dependent(c->registry, old, is_not_named, c))
        return registry_refuse(c->answer, REGISTRY_BAD_SCHEMA,
                               "Invalid schema of type %s, details: its references go in a circle through "
                               "version %d of subject '%s'",
                               c->schema.type, old->version, old->subject);
    if (old->id == registry_max_id(c->registry, c->subject))
        records_put_max_id(c->answer, c->registry, c->subject);
    return true;
}

static void write_version(struct candidate *c, const struct registry_version *v) {
    const struct registry *r = c->registry;
    const struct registry_version *const *all;
    ASSERT(v->version > 0);
    /* Only an import may take the place of a version. */
    ASSERT(c->imports || !registry_version(r, c->subject, v->version, true));

    if (subject_context_len(c->subject) && !registry_lists_context(r, c->subject))
        records_put_context(c->answer, c->subject, true);
    /* Or every new id would skip those of the lost records again. */
    if (registry_next_id(r, c->subject) - 1 > registry_max_id(r, c->subject))
        records_put_max_id(c->answer, r, c->subject);
    /* a schema that comes back replaces its deleted version */
    for (size_t i = 0, n = registry_versions(r, c->subject, &all); i < n && all[i]->version < v->version; i++)
        if (all[i]->deleted && all[i]->id == v->id && !decide_is_referenced(r, all[i], true, NULL) &&
            is_not_named(c, all[i]))
            records_drop_version(c->answer, all[i]);
    records_put_version(c->answer, v);
    answer_with(c->answer, v);
}

/* Returns the version that the subject has already, or NULL. */
static const struct registry_version *decide(struct candidate *c, const struct registry_draft *d) {
    struct registry_answer *a = c->answer;
    if ((d->tags || d->propagates_tags) && !c->imports) take_previous_text(c);
    if (!tagging_apply(c, d)) return NULL;
    const struct registry_version *const *all,
        *old = d->is_always_new || (has_defaults(&c->config) && !c->imports) ? NULL : find_existing(c, d);
    size_t n = registry_versions(c->registry, c->subject, &all);
    int32_t last = n ? all[n - 1]->version : 0, next = last < INT32_MAX ? last + 1 : 0;
    if (old || a->code) return old;
    if (!c->imports) {
        take_previous_text(c);
        if (!candidate_inherit(c, next, d->version != 0)) return NULL;
        if (!d->version && !d->has_id && ((old = candidate_find(c, false, false)) || a->code)) return old;
    }
    if (!check_mode(c, d) || !candidate_parse(c)) return NULL;
    if (!c->imports && (!candidate_check_new(c) || !compatibility_check(c, NULL))) return NULL;
    struct registry_version v = {c->subject, d->version > 0 ? d->version : next, .schema = &c->schema};
    if (!v.version)
        registry_refuse(a, REGISTRY_BAD_VERSION, "The subject has no version numbers left");
    else if (v.version != next && !c->imports)
        registry_refuse(a, REGISTRY_BAD_SCHEMA, "Version is not one more than previous version");
    else if (!records_guid(&c->schema, c->schema.guid))
        registry_refuse_memory(a);
    if (a->code || !choose_id(c, d, &v)) return NULL;
    old = registry_version(c->registry, c->subject, v.version, true);
    if (!old || old->id == v.id || replace(c, old)) write_version(c, &v);
    return NULL;
}

void decide_register(const struct registry *r, const char *subject, const struct registry_draft *d,
                     struct registry_answer *a) {
    struct candidate c;
    if (candidate_begin(&c, r, subject, d, a) && settings_check_rules(c.schema.rule_set, a) &&
        settings_check_subject(subject, false, a)) {
        const struct registry_version *existing = decide(&c, d);
        if (existing) answer_with(a, existing);
    }
    candidate_end(&c);
}
