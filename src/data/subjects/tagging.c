#include "data/subjects/tagging.h"

#include <string.h>

#include "base/err.h"
#include "data/formats/tags.h"
#include "data/subjects/contract.h"
#include "data/subjects/records.h"
#include "data/subjects/state.h"

/* ---- requests ---- */

static bool is_list(const struct jvalue *x) { return jvalue_is_absent(x) || x->kind == J_ARRAY; }

/* Puts them before *all. false: the wrong form, or no memory. */
static bool read_changes(const struct jvalue *list, bool removes, struct arena *memory,
                         struct schema_tags **all) {
    for (size_t i = jvalue_count(list); i--;) {
        const struct jvalue *entity = jvalue_get(jvalue_item(list, i), "schemaEntity"),
                            *names = jvalue_get(jvalue_item(list, i), "tags");
        const char *path = records_text_at(entity, "entityPath"),
                   *type = records_text_at(entity, "entityType") ?: "";
        struct schema_tags *change = arena_calloc(memory, 1, sizeof *change);
        struct schema_tag *tags = arena_calloc(memory, jvalue_count(names) + 1, sizeof *tags);
        bool is_field = !strcasecmp(type, "sr_field");
        if (!change || !tags || !path || !is_list(names) || (!is_field && strcasecmp(type, "sr_record") != 0))
            return false;
        *change = (struct schema_tags){*all, path, is_field, removes};
        *all = change;
        for (size_t at = jvalue_count(names); at--; change->first = &tags[at]) {
            tags[at] = (struct schema_tag){change->first, records_text(jvalue_item(names, at))};
            if (!tags[at].name) return false;
        }
    }
    return is_list(list);
}

bool tagging_read(struct registry_draft *d, const struct jvalue *body, const char *to_add,
                  const char *to_remove, struct arena *memory, struct registry_answer *a) {
    struct schema_tags *all = NULL;
    if (!read_changes(jvalue_get(body, to_remove), true, memory, &all))
        return registry_refuse_member(a, to_remove);
    if (!read_changes(jvalue_get(body, to_add), false, memory, &all))
        return registry_refuse_member(a, to_add);
    d->tags = all;
    return true;
}

static const struct jvalue *given(const struct jvalue *body, const char *name) {
    const struct jvalue *x = jvalue_get(body, name);
    return jvalue_is(x, J_NULL) ? NULL : x;
}

bool tagging_draft(struct registry_draft *d, const struct registry_version *v, const struct jvalue *body,
                   struct arena *memory, struct registry_answer *a) {
    struct registry_schema s;
    const char *wrong = records_read_schema(body, memory, &s);
    *d = (struct registry_draft){*v->schema, .version = VERSION_LATEST,
                                 .rules_to_merge = given(body, "rulesToMerge"),
                                 .rules_to_remove = given(body, "rulesToRemove")};
    if (!records_read_int(jvalue_get(body, "newVersion"), &d->version)) wrong = "newVersion";
    if (!is_list(d->rules_to_remove)) wrong = "rulesToRemove";
    if (wrong) return registry_refuse_member(a, wrong);
    if (s.rule_set && (d->rules_to_merge || d->rules_to_remove))
        return registry_refuse(a, REGISTRY_BAD_RULES,
                               "ruleSet should be omitted if specifying rulesToMerge or rulesToRemove");
    if (d->version <= 0) d->version = VERSION_LATEST;
    if (s.metadata) d->schema.metadata = s.metadata;
    d->schema.rule_set = s.rule_set;
    d->is_always_new = true;
    return tagging_read(d, body, "tagsToAdd", "tagsToRemove", memory, a);
}

/* ---- a registration ---- */

static bool refuse_tags(struct registry_answer *a, int err, const struct schema_problem *why) {
    return err == OE_NOMEM ? registry_refuse_memory(a)
                           : registry_refuse(a, REGISTRY_BAD_SCHEMA, "Invalid tags: %s", why->text);
}

static bool retag(struct candidate *c, const struct schema_tags *changes) {
    struct schema_problem why;
    struct strbuf text;
    if (!changes) return true;
    if (!candidate_parse(c)) return false;
    strbuf_init(&text, SCHEMA_TEXT_MAX + 1);
    int err = schema_retag(c->parsed, changes, &text, &why);
    const char *copy = err ? NULL : arena_strndup(&c->answer->arena, strbuf_str(&text), text.len);
    if (copy) candidate_set_text(c, copy, text.len);
    strbuf_free(&text);
    return copy || refuse_tags(c->answer, err ? err : OE_NOMEM, &why);
}

static bool propagate(struct candidate *c, const struct registry_version *latest) {
    struct schema_problem why;
    struct schema_tags *tags = NULL;
    struct schema *parsed;
    int err = registry_parse(c->registry, latest, &parsed, &why);
    if (!err) err = schema_find_tags(parsed, false, &c->answer->arena, &tags, &why);
    schema_release(parsed);
    return err ? refuse_tags(c->answer, err, &why) : retag(c, tags);
}

static bool change_rules(struct candidate *c, const struct registry_draft *d,
                         const struct registry_version *latest) {
    struct registry_answer *a = c->answer;
    const char *more, *rules = latest ? latest->schema->rule_set : NULL;
    if (!contract_read(CONTRACT_RULES, d->rules_to_merge, &a->arena, &more))
        return registry_refuse_member(a, "rulesToMerge");
    if (!settings_check_rules(more, a)) return false;

    if (!contract_merge(CONTRACT_RULES, &rules, more, &a->arena) ||
        !contract_remove_rules(&rules, d->rules_to_remove, &a->arena))
        return registry_refuse_memory(a);
    return candidate_set_contract(c, c->schema.metadata, rules) && settings_check_rules(rules, a);
}

bool tagging_apply(struct candidate *c, const struct registry_draft *d) {
    const struct registry_version *latest = registry_version(c->registry, c->subject, VERSION_LATEST, false);
    if ((d->rules_to_merge || d->rules_to_remove) && !change_rules(c, d, latest)) return false;
    if (d->propagates_tags && latest && !c->imports && !propagate(c, latest)) return false;
    return retag(c, d->tags);
}

/* ---- answers ---- */

static bool is_wanted(const struct schema_tag *tag, const struct jvalue *wanted) {
    for (; tag; tag = tag->next) {
        for (size_t i = 0; i < jvalue_count(wanted); i++) {
            const char *name = records_text(jvalue_item(wanted, i));
            if (!strcmp(name, "*") || !strcmp(name, tag->name)) return true;
        }
    }
    return false;
}

bool tagging_put_found(struct json *j, const struct schema *s, const struct jvalue *wanted,
                       struct registry_answer *a) {
    struct schema_problem why;
    struct schema_tags *x;
    int err = schema_find_tags(s, true, &a->arena, &x, &why);
    if (err) return refuse_tags(a, err, &why);
    bool has_any = false;
    for (; x; x = x->next) {
        if (!is_wanted(x->first, wanted)) continue;
        if (!has_any) json_key(j, "schemaTags");
        if (!has_any) json_open(j, '[');
        has_any = true;
        json_open(j, '{');
        json_open_member(j, "schemaEntity", '{');
        json_text(j, "entityPath", x->path);
        json_text(j, "entityType", x->is_field ? "sr_field" : "sr_record");
        json_close(j, '}');
        json_open_member(j, "tags", '[');
        for (const struct schema_tag *tag = x->first; tag; tag = tag->next) json_text(j, NULL, tag->name);
        json_close(j, ']');
        json_close(j, '}');
    }
    if (has_any) json_close(j, ']');
    return true;
}
