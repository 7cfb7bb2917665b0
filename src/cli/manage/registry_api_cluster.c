/* Answers a command's requests from the topic `_schemas`, as a web process would. Changes go through the same
 * store as a web process's, so they need no web process, and are safe beside any number of them. */
#include <stdlib.h>

#include "cli/manage/registry_api.h"
#include "client/schemas/schema_store.h"
#include "data/subjects/records.h"
#include "data/subjects/settings.h"
#include "data/subjects/subject.h"

/* Each of these writes its result into a->body, or refuses. */

static void list_subjects(const struct registry *r, bool deleted, struct registry_answer *a) {
    size_t count;
    const char **names = registry_names(r, NAMES_SUBJECTS, NULL, &count);
    json_open(&a->body, '[');
    for (size_t i = 0; i < count; i++)
        if (registry_has(r, names[i], deleted)) json_text(&a->body, NULL, names[i]);
    json_close(&a->body, ']');
    free(names);
}

static void list_versions(const struct registry *r, const char *subject, bool deleted,
                          struct registry_answer *a) {
    if (subject_is_context(subject) || !registry_has(r, subject, deleted)) {
        registry_refuse_subject(a, subject);
        return;
    }

    const struct registry_version *const *all;
    json_open(&a->body, '[');
    for (size_t i = 0, count = registry_versions(r, subject, &all); i < count; i++)
        if (deleted || !all[i]->deleted) json_int(&a->body, NULL, all[i]->version);
    json_close(&a->body, ']');
}

static void describe(const struct registry_version *v, struct registry_answer *a) {
    if (!v) {
        if (!a->code) registry_refuse(a, REGISTRY_NO_SCHEMA, "Schema not found");
        return;
    }

    struct json *j = &a->body;
    char guid[GUID_TEXT];
    json_open(j, '{');
    json_text(j, "subject", v->subject);
    json_int(j, "version", v->version);
    json_int(j, "id", v->id);
    json_text(j, "guid", guid_format(v->schema->guid, guid));
    records_write_schema(j, v->schema);
    json_int(j, "ts", v->timestamp);
    json_bool(j, "deleted", v->deleted);
    json_close(j, '}');
}

static void check(const struct registry *r, const char *subject, int32_t version,
                  const struct registry_draft *d, struct registry_answer *a) {
    bool ok = registry_check(r, subject, version, d, a);
    if (!ok && a->code != REGISTRY_INCOMPATIBLE) return;

    a->code = 0;
    json_open(&a->body, '{');
    json_bool(&a->body, "is_compatible", ok);
    json_raw(&a->body, "messages", ok ? "[]" : a->details);
    json_close(&a->body, '}');
}

static void answer(struct registry_api *l, const struct registry *r, const struct schema_request *q) {
    struct registry_answer *a = &l->answer;
    /* Not in the answer's arena, which a change may clear. */
    const char *subject = q->subject ? subject_qualify(&l->results, q->subject, NULL) : NULL;
    if (subject) subject = registry_unalias(r, subject, &l->results);
    if (q->subject && !subject) {
        registry_refuse_memory(a);
        return;
    }

    struct registry_draft draft = {.normalize = q->normalize};
    if (q->draft) draft.schema = *q->draft;
    struct registry_change c = {CHANGE_REGISTER, subject, &draft, q->number, q->permanent};
    switch (q->question) {
    case ASK_SUBJECTS: list_subjects(r, q->deleted, a); return;
    case ASK_VERSIONS: list_versions(r, subject, q->deleted, a); return;
    case ASK_VERSION: describe(registry_find(r, subject, q->number, q->deleted, a), a); return;
    case ASK_ID: describe(registry_by_id(r, q->number, subject), a); return;
    case ASK_GUID: describe(registry_by_guid(r, q->guid, NULL), a); return;
    case ASK_CHECK: check(r, subject, q->number, &draft, a); return;
    case ASK_REGISTER: break;
    case ASK_DELETE_VERSION: c.verb = CHANGE_DELETE_VERSION; break;
    case ASK_DELETE_SUBJECT: c.verb = CHANGE_DELETE_SUBJECT; break;
    }
    schema_store_change(l->store, &c, NULL, a);
}

const struct jvalue *registry_api_ask_cluster(struct registry_api *l, const struct schema_request *q) {
    struct registry *r = schema_store_read(l->store, &l->answer);
    if (!l->answer.code) answer(l, r, q);
    registry_release(r);

    const struct strbuf *body = &l->answer.body.out;
    const struct jvalue *result = NULL;
    if (!l->answer.code && strbuf_ok(body))
        result = jvalue_load(body->s, body->len, (struct jvalue_rules){0}, &l->results, NULL);

    /* An id stands for one schema whatever else is lost; any other answer may be wrong. */
    bool is_sure = result && (q->question == ASK_ID || q->question == ASK_GUID);
    return is_sure || schema_store_check_whole(l->store, &l->answer) ? result : NULL;
}
