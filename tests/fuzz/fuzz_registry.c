/* The registry: any records and any changes, one on each line as VERB TAB SUBJECT TAB BODY. The verb is a
 * digit for an enum registry_verb, `a` for associations, or `r` for a record, whose key stands in place
 * of the subject.
 *
 * What a change writes can be replayed and makes its answer true, a new id is above all earlier ones, and a
 * snapshot does not change. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "data/formats/tags.h"
#include "fuzz.h"
#include "kafka/record/record.h"
#include "data/subjects/association.h"
#include "data/subjects/records.h"
#include "data/subjects/subject.h"

enum { VALUES_MAX = 1000 };

static int replay(struct registry *r, const char *key, const char *value) {
    return registry_replay(r, &(struct record){.key = (const uint8_t *)key,
                                               .key_len = (int32_t)strlen(key),
                                               .value = (const uint8_t *)value,
                                               .value_len = value ? (int32_t)strlen(value) : -1});
}

/* Also checks that each version is in the indexes. */
static uint64_t summary(const struct registry *r) {
    const struct registry_version *const *all;
    uint64_t sum = 0;
    size_t n;
    const char **names = registry_names(r, NAMES_SUBJECTS, NULL, &n);
    for (size_t i = 0; i < n; i++) {
        for (size_t k = registry_versions(r, names[i], &all); k--;) {
            ASSERT(registry_by_id(r, all[k]->id, names[i]) && all[k]->id <= registry_max_id(r, names[i]));
            ASSERT(registry_by_guid(r, all[k]->schema->guid, NULL));
            sum = 31 * sum + (uint64_t)all[k]->id + (uint64_t)all[k]->version + all[k]->deleted;
        }
    }
    free(names);
    const struct association **list = registry_associations(r, BY_NOTHING, "");
    for (size_t i = 0; list[i]; i++) {
        ASSERT(registry_association_count(r, BY_SUBJECT, list[i]->subject));
        sum = 31 * sum + 1 + list[i]->is_strong;
    }
    free(list);
    return sum;
}

static void walk_tags(const struct registry *r, const struct registry_version *v, struct arena *memory) {
    struct schema_problem why;
    struct schema_tags *tags;
    struct schema *parsed;
    struct strbuf text;
    strbuf_init(&text, SCHEMA_TEXT_MAX);
    if (!registry_parse(r, v, &parsed, &why) && !schema_find_tags(parsed, false, memory, &tags, &why))
        schema_retag(parsed, tags, &text, &why);
    schema_release(parsed);
    strbuf_free(&text);
}

static void change(struct registry *r, struct registry_change *c) {
    struct registry *before = registry_snapshot(r);
    uint64_t sum = summary(before);
    struct registry_answer a;
    registry_answer_init(&a);
    registry_decide(before, c, &a);
    ASSERT(!a.code || (a.message && !a.records));
    for (const struct registry_record *x = a.records; x; x = x->next) ASSERT(!replay(r, x->key, x->value));
    if (!a.code && c->verb == CHANGE_REGISTER) {
        const struct registry_version *v = registry_version(r, c->subject, a.version, false);
        const char *context = arena_strndup(&a.arena, c->subject, subject_context_len(c->subject));
        ASSERT(v && v->id == a.id);
        walk_tags(r, v, &a.arena);
        ASSERT(c->draft->has_id || registry_by_id(before, a.id, context) ||
               a.id > registry_max_id(before, context));
    }
    ASSERT(summary(before) == sum);
    registry_answer_free(&a);
    registry_release(before);
}

static void associate(struct registry *r, const struct jvalue *body, struct registry_answer *a) {
    struct association_request q = {.is_dry_run = records_flag_at(body, "flag")};
    if (!association_request_read(&q, body, ASSOCIATION_VERBS, &a->arena, a)) return;
    for (struct association_step *s = q.steps; s < q.steps + q.count; s++)
        s->subject = s->subject ? subject_qualify(&a->arena, s->subject, NULL)
                                : association_usual_subject(r, &q, s, &a->arena);
    change(r, &(struct registry_change){CHANGE_ASSOCIATE, .associations = &q});
}

static void step(struct registry *r, char verb, const char *subject, const char *text) {
    struct registry_draft d;
    struct registry_answer a;
    const struct jvalue *body;
    registry_answer_init(&a);
    records_load(text, strlen(text), VALUES_MAX, &a.arena, &body);
    if (body && verb == 'a') {
        associate(r, body, &a);
    } else if (body && registry_draft_read(&d, body, &a.arena, &a)) {
        bool flag = records_flag_at(body, "flag");
        d.normalize = flag;
        subject = subject_qualify(&a.arena, subject, NULL);
        registry_look_up(r, subject, &d, flag, &a);
        change(r, &(struct registry_change){(enum registry_verb)(verb & 7), subject, &d, d.version, flag,
                                            body, records_text_at(body, "mode"), flag, flag});
    }
    registry_answer_free(&a);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct registry *r = registry_create();
    char *text = xstrndup((const char *)data, size), *rest = text;
    for (char *line; (line = strsep(&rest, "\n"));) {
        const char *verb = strsep(&line, "\t"), *subject = strsep(&line, "\t");
        if (subject && *verb == 'r')
            replay(r, subject, line);
        else if (line)
            step(r, *verb, subject, line);
    }
    summary(r);
    free(text);
    registry_release(r);
    return 0;
}
