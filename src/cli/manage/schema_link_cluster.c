/* Answers a command's requests from the topic `_schemas`, as a web process would. Changes go through the same
 * store as a web process's, so they need no web process, and are safe beside any number of them. */
#include <stdlib.h>
#include <string.h>

#include "cli/manage/schema_link.h"
#include "client/schemas/schema_store.h"
#include "data/subjects/settings.h"
#include "data/subjects/subject.h"

static json_t *list_subjects(const struct registry *r, bool deleted) {
    size_t count;
    const char **names = registry_names(r, NAMES_SUBJECTS, NULL, &count);
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++)
        if (registry_has(r, names[i], deleted)) json_array_append_new(list, json_string(names[i]));
    free(names);
    return list;
}

static json_t *list_versions(const struct registry *r, const char *subject, bool deleted,
                             struct registry_answer *a) {
    if (subject_is_context(subject) || !registry_has(r, subject, deleted)) {
        registry_refuse_subject(a, subject);
        return NULL;
    }
    const struct registry_version *const *all;
    json_t *list = json_array();
    for (size_t i = 0, count = registry_versions(r, subject, &all); i < count; i++)
        if (deleted || !all[i]->deleted) json_array_append_new(list, json_integer(all[i]->version));
    return list;
}

static json_t *describe(const struct registry_version *v, struct registry_answer *a) {
    if (!v) {
        if (!a->code) registry_refuse(a, REGISTRY_NO_SCHEMA, "Schema not found");
        return NULL;
    }
    const struct registry_schema *s = v->schema;
    char guid[GUID_TEXT];
    json_t *references = s->reference_count ? json_array() : NULL;
    for (const struct registry_reference *r = s->references;
         references && r < s->references + s->reference_count; r++)
        json_array_append_new(references, json_pack("{ss ss si}", "name", r->name, "subject", r->subject,
                                                    "version", r->version));
    return json_pack("{ss si si ss ss so* so* so* ss% sI sb}", "subject", v->subject, "version", v->version,
                     "id", v->id, "guid", guid_format(s->guid, guid), "schemaType", s->type, "references",
                     references, "metadata", s->metadata ? json_loads(s->metadata, 0, NULL) : NULL, "ruleSet",
                     s->rule_set ? json_loads(s->rule_set, 0, NULL) : NULL, "schema", s->text, s->len, "ts",
                     (json_int_t)v->timestamp, "deleted", v->deleted);
}

static json_t *check(const struct registry *r, const char *subject, int32_t version,
                     const struct registry_draft *d, struct registry_answer *a) {
    bool ok = registry_check(r, subject, version, d, a);
    if (!ok && a->code != REGISTRY_INCOMPATIBLE) return NULL;
    a->code = 0;
    return json_pack("{sb so}", "is_compatible", ok, "messages",
                     ok ? json_array() : json_loads(a->details, 0, NULL));
}

static json_t *change(struct schema_link *l, const struct registry_change *c) {
    if (!schema_store_change(l->store, c, &l->answer)) return NULL;
    return json_loads(strbuf_str(&l->answer.body.out), JSON_DECODE_ANY, NULL);
}

/* memory: outlives l->answer, which a change may clear. */
static json_t *answer(struct schema_link *l, const struct registry *r, const struct schema_request *q,
                      struct arena *memory) {
    struct registry_answer *a = &l->answer;
    struct registry_draft draft = {0};
    const char *subject = q->subject ? subject_qualify(memory, q->subject, NULL) : NULL;
    if (subject) subject = registry_unalias(r, subject, memory);
    if ((q->subject && !subject) || (q->draft && !registry_draft_read(&draft, q->draft, memory, a)))
        return NULL;
    draft.normalize = q->normalize;
    struct registry_change c = {CHANGE_REGISTER, subject, &draft, q->number, q->permanent};
    switch (q->question) {
    case ASK_SUBJECTS: return list_subjects(r, q->deleted);
    case ASK_VERSIONS: return list_versions(r, subject, q->deleted, a);
    case ASK_VERSION: return describe(registry_find(r, subject, q->number, q->deleted, a), a);
    case ASK_ID: return describe(registry_by_id(r, q->number, subject), a);
    case ASK_GUID: return describe(registry_by_guid(r, q->guid, NULL), a);
    case ASK_CHECK: return check(r, subject, q->number, &draft, a);
    case ASK_REGISTER: break;
    case ASK_DELETE_VERSION: c.verb = CHANGE_DELETE_VERSION; break;
    case ASK_DELETE_SUBJECT: c.verb = CHANGE_DELETE_SUBJECT; break;
    }
    return change(l, &c);
}

json_t *schema_link_ask_cluster(struct schema_link *l, const struct schema_request *q) {
    struct registry *r = schema_store_read(l->store, &l->answer);
    struct arena memory;
    arena_init(&memory, SCHEMA_TEXT_MAX);
    json_t *result = l->answer.code ? NULL : answer(l, r, q, &memory);

    /* An id stands for one schema whatever else is lost; any other answer may be wrong. */
    bool is_sure = result && (q->question == ASK_ID || q->question == ASK_GUID);
    if (!is_sure && !schema_store_check_whole(l->store, &l->answer)) {
        json_decref(result);
        result = NULL;
    }
    arena_free(&memory);
    registry_release(r);
    return result;
}
