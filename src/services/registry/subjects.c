/* The routes under /subjects and /compatibility. */
#include <stdlib.h>

#include "base/sort.h"
#include "data/subjects/contract.h"
#include "data/subjects/subject.h"
#include "data/subjects/tagging.h"
#include "services/registry/call.h"
#include "services/registry/rights.h"
#include "services/registry/routes.h"

static const char *subject_of(struct ask *k) { return ask_subject(k, k->q->args[0].s, true); }

/* The subject, if the user may see it and it has versions. */
static const char *existing_subject(struct ask *k, bool deleted) {
    const char *subject = subject_of(k);
    if (!subject || !rights_need(k, subject, ACL_DESCRIBE)) return NULL;
    if (!subject_is_context(subject) && registry_has(k->snapshot, subject, deleted)) return subject;
    registry_refuse_subject(&k->answer, subject);
    return NULL;
}

/* Whether deleted and deletedOnly ask for it. */
static bool is_wanted(const struct web_request *q, bool is_deleted) {
    return call_flag(q, "deletedOnly") ? is_deleted : !is_deleted || call_flag(q, "deleted");
}

REGISTRY_ROUTE(sr_subjects) {
    const char *prefix = ask_subject(k, call_text(q, "subjectPrefix", q->context ? "" : ANY_CONTEXT), false);
    struct page page;
    size_t n, kept = 0;
    if (!prefix || !page_read(k, &page)) return;
    const char **names = registry_names(k->snapshot, NAMES_SUBJECTS, prefix, &n);
    for (size_t i = 0; i < n; i++)
        if (is_wanted(q, !registry_version(k->snapshot, names[i], VERSION_LATEST, false)))
            names[kept++] = names[i];
    if (rights_filter(k, names, &kept)) {
        json_open(&q->json, '[');
        for (size_t i = 0; i < kept; i++)
            if (page_takes(&page)) json_text(&q->json, NULL, names[i]);
        json_close(&q->json, ']');
    }
    free(names);
}

REGISTRY_ROUTE(sr_look_up) {
    const char *subject = subject_of(k);
    struct registry_draft d;
    if (subject && call_draft(k, &d))
        call_answer_version(k, ask_look_up(k, subject, &d, call_flag(q, "deleted")), WITH_PLACE | WITH_ID);
}

REGISTRY_ROUTE(sr_delete_subject) {
    call_change(k, &(struct registry_change){CHANGE_DELETE_SUBJECT, subject_of(k),
                                             .permanent = call_flag(q, "permanent")});
}

/* The next value of that name in the query, from *at on; NULL: there is none. */
static const char *next_value(const struct target *t, const char *name, int *at) {
    while (*at < t->query_n)
        if (kstr_is(t->query[(*at)++].name, name)) return t->query[*at - 1].value.s;
    return NULL;
}

static bool has_properties(const struct registry_version *v, const struct target *t) {
    struct arena scratch;
    arena_init(&scratch, CONTRACT_TREE_MAX);
    const struct jvalue *metadata = contract_load(v->schema->metadata, &scratch);

    bool has = metadata != NULL;
    const char *key, *value;
    for (int keys = 0, values = 0;
         has && (key = next_value(t, "key", &keys)) && (value = next_value(t, "value", &values));) {
        const char *found = contract_property(metadata, key);
        has = found && !strcmp(found, value);
    }

    arena_free(&scratch);
    return has;
}

REGISTRY_ROUTE(sr_with_metadata) {
    const struct registry_version *const *all;
    bool deleted = call_flag(q, "deleted");
    const char *subject = existing_subject(k, deleted);
    if (!subject) return;
    for (size_t i = registry_versions(k->snapshot, subject, &all); i--;) {
        if ((all[i]->deleted && !deleted) || !has_properties(all[i], &q->target)) continue;
        call_answer_version(k, all[i], WITH_PLACE | WITH_ID);
        return;
    }
    registry_refuse(&k->answer, REGISTRY_NO_SCHEMA, "Schema not found");
}

REGISTRY_ROUTE(sr_versions) {
    const struct registry_version *const *all;
    const char *subject = existing_subject(k, is_wanted(q, true));
    bool negates = call_flag(q, "deletedAsNegative");
    struct page page;
    if (!subject || !page_read(k, &page)) return;
    json_open(&q->json, '[');
    for (size_t i = 0, n = registry_versions(k->snapshot, subject, &all); i < n; i++)
        if ((negates || is_wanted(q, all[i]->deleted)) && page_takes(&page))
            json_int(&q->json, NULL, negates && all[i]->deleted ? -all[i]->version : all[i]->version);
    json_close(&q->json, ']');
}

REGISTRY_ROUTE(sr_register) {
    struct registry_draft d;
    if (call_draft(k, &d)) call_change(k, &(struct registry_change){CHANGE_REGISTER, subject_of(k), &d});
}

static const struct registry_version *version_of(struct ask *k, bool deleted) {
    const char *subject = subject_of(k);
    int32_t version;
    return subject && call_version(k, k->q->args[1], &version) ? ask_by_version(k, subject, version, deleted)
                                                               : NULL;
}

REGISTRY_ROUTE(sr_version) {
    call_answer_version(k, version_of(k, call_flag(q, "deleted")), WITH_PLACE | WITH_ID | WITH_TAGS);
}

REGISTRY_ROUTE(sr_version_text) { call_answer_text(k, version_of(k, call_flag(q, "deleted"))); }

REGISTRY_ROUTE(sr_tag) {
    const struct registry_version *v = version_of(k, false);
    const struct jvalue *body = v ? call_body(k) : NULL;
    struct registry_draft d;
    if (body && tagging_draft(&d, v, body, &q->admin.arena, &k->answer))
        call_change(k, &(struct registry_change){CHANGE_REGISTER, v->subject, &d});
}

REGISTRY_ROUTE(sr_delete_version) {
    struct registry_change c = {CHANGE_DELETE_VERSION, subject_of(k), .permanent = call_flag(q, "permanent")};
    if (call_version(k, q->args[1], &c.version)) call_change(k, &c);
}

REGISTRY_ROUTE(sr_referenced_by) {
    const struct registry_version *v = version_of(k, true);
    struct versions list = {.deleted = call_flag(q, "deleted")};
    struct page page;
    if (!v || !page_read(k, &page)) return;
    registry_each_referrer(k->snapshot, v, versions_collect, &list);
    sort_pointers_by(list.at, list.n, id);
    json_open(&q->json, '[');
    for (int i = 0; i < list.n; i++)
        if ((!i || list.at[i]->id != list.at[i - 1]->id) && page_takes(&page))
            json_int(&q->json, NULL, list.at[i]->id);
    json_close(&q->json, ']');
    vec_free(&list);
}

/* ---- compatibility ---- */

static void check(struct ask *k, int32_t version) {
    struct registry_answer *a = &k->answer;
    struct json *j = &k->q->json;
    const char *subject = subject_of(k);
    bool is_verbose = call_flag(k->q, "verbose");
    struct registry_draft d;
    if (!subject || !call_draft(k, &d)) return;
    bool ok = ask_check(k, subject, version, &d);
    if (!ok && a->code != REGISTRY_INCOMPATIBLE && !(is_verbose && a->code == REGISTRY_BAD_SCHEMA)) return;
    json_open(j, '{');
    json_bool(j, "is_compatible", ok);
    if (is_verbose) json_key(j, "messages");
    if (is_verbose && a->code == REGISTRY_INCOMPATIBLE) {
        strbuf_adds(&j->out, a->details);
    } else if (is_verbose) {
        json_open(j, '[');
        if (!ok) json_text(j, NULL, a->message);
        json_close(j, ']');
    }
    json_close(j, '}');
    a->code = 0;
}

REGISTRY_ROUTE(sr_check_all) { check(k, 0); }

REGISTRY_ROUTE(sr_check) {
    int32_t version;
    if (call_version(k, q->args[1], &version)) check(k, version);
}
