/* The routes under /associations. An association is seen by those who may describe its topic; ask.c knows the
 * rights for a change. A batch is a row of requests, each with a snapshot and a result of its own. */
#include "services/registry/associations.h"

#include <stdlib.h>

#include "base/io/clock.h"
#include "base/mem.h"
#include "base/random.h"
#include "data/subjects/records.h"
#include "services/registry/rights.h"
#include "services/registry/routes.h"

enum { BATCH_MAX = 1000 };

/* ---- reading ---- */

/* What is looked for; NULL and empty arrays stand for anything. */
struct filter {
    struct resource resource;
    const char *subject;
    const struct jvalue *types, *lifecycles;
};

static bool is_among(const char *word, const struct jvalue *words) {
    for (size_t i = 0; i < jvalue_count(words); i++)
        if (!strcmp(word, records_text(jvalue_item(words, i)) ?: "")) return true;
    return !jvalue_count(words);
}

static bool is_any(const char *name) { return !name || !strcmp(name, ANY_RESOURCE); }

static bool fits(const struct association *x, const struct filter *f) {
    return (is_any(f->resource.space) || !strcmp(x->resource.space, f->resource.space)) &&
           !strcmp(x->resource.type, f->resource.type) && is_among(x->type, f->types) &&
           is_among(association_lifecycle(x), f->lifecycles);
}

/* NONE selects subjects without an association. */
static void check_lifecycles(struct ask *k, const struct jvalue *words) {
    for (size_t i = 0; i < jvalue_count(words); i++) {
        const char *word = records_text(jvalue_item(words, i));
        if (strcmp(word, "STRONG") != 0 && strcmp(word, "WEAK") != 0 && strcmp(word, "NONE") != 0)
            association_refuse(&k->answer, "lifecycle", "must be STRONG or WEAK");
    }
}

/* Those that fit and that the user may see, as registry_associations returns them. */
static const struct association **find(struct ask *k, const struct filter *f) {
    const struct resource *r = &f->resource;
    const struct association **list = f->subject ? registry_associations(k->snapshot, BY_SUBJECT, f->subject)
                                      : r->id    ? registry_associations(k->snapshot, BY_RESOURCE_ID, r->id)
                                      : is_any(r->name)
                                          ? registry_associations(k->snapshot, BY_NOTHING, "")
                                          : registry_associations(k->snapshot, BY_RESOURCE_NAME, r->name);
    size_t n = 0, kept = 0;
    check_lifecycles(k, f->lifecycles);
    for (size_t i = 0; list[i]; i++)
        if (fits(list[i], f)) list[n++] = list[i];
    const char **asked = xcalloc(2 * n + 1, sizeof *asked), **seen = asked + n;
    size_t allowed = n;
    for (size_t i = 0; i < n && !k->answer.code; i++)
        asked[i] = seen[i] = ask_topic_subject(k, list[i]->resource.name);
    if (k->answer.code || !rights_filter(k, seen, &allowed)) allowed = 0;
    for (size_t i = 0; kept < allowed; i++)
        if (asked[i] == seen[kept]) list[kept++] = list[i];
    list[kept] = NULL;
    free(asked);
    return list;
}

static void put_association(struct json *j, const struct association *x) {
    json_open(j, '{');
    json_text(j, "subject", x->subject);
    json_text(j, "guid", x->guid);
    association_write_resource(j, &x->resource);
    json_text(j, "associationType", x->type);
    json_text(j, "lifecycle", association_lifecycle(x));
    json_bool(j, "frozen", x->is_frozen);
    json_int(j, "createTs", x->created);
    json_int(j, "updateTs", x->updated);
    json_close(j, '}');
}

static const char *resource_type(const char *given) { return given && *given ? given : RESOURCE_TOPIC; }

/* The same with the query's conditions. */
static const struct association **find_as_asked(struct ask *k, struct filter f, bool by_lifecycle) {
    struct jvalue types = call_values(k, "associationType"), lifecycles = call_values(k, "lifecycle");
    f.resource.type = resource_type(call_text(k->q, "resourceType", NULL));
    f.types = &types;
    f.lifecycles = by_lifecycle ? &lifecycles : NULL;
    return find(k, &f);
}

static void answer_list(struct ask *k, struct filter f) {
    struct page page;
    if (!page_read(k, &page)) return;
    const struct association **list = find_as_asked(k, f, true);
    json_open(&k->q->json, '[');
    for (size_t i = 0; list[i]; i++)
        if (page_takes(&page)) put_association(&k->q->json, list[i]);
    json_close(&k->q->json, ']');
    free(list);
}

REGISTRY_ROUTE(sr_associations_of_subject) {
    const char *subject = ask_subject(k, q->args[0].s, true);
    if (subject && rights_need(k, subject, ACL_DESCRIBE)) answer_list(k, (struct filter){.subject = subject});
}

REGISTRY_ROUTE(sr_associations_of_name) { answer_list(k, (struct filter){{q->args[1].s, q->args[0].s}}); }

REGISTRY_ROUTE(sr_associations_of_id) { answer_list(k, (struct filter){{.id = q->args[0].s}}); }

static int by_address(const void *a, const void *b) {
    uintptr_t x = (uintptr_t) * (const void *const *)a, y = (uintptr_t) * (const void *const *)b;
    return (x > y) - (x < y);
}

void associations_ask(struct ask *k, struct association_query *query) {
    const struct web_request *q = k->q;
    *query = (struct association_query){0};
    if (!call_text(q, "resourceType", NULL) && !call_text(q, "associationType", NULL) &&
        !call_text(q, "lifecycle", NULL))
        return;

    query->lifecycles = call_values(k, "lifecycle");
    check_lifecycles(k, &query->lifecycles);
    query->seen = find_as_asked(k, (struct filter){0}, false);
    while (query->seen[query->count]) query->count++;
    qsort(query->seen, query->count, sizeof(void *), by_address);
}

bool associations_select(const struct ask *k, const struct association_query *query, const char *subject,
                         struct json *fitting) {
    if (!query->seen) return true;
    const struct association **list = registry_associations(k->snapshot, BY_SUBJECT, subject);
    bool has_any = false, is_wanted = false;
    for (size_t i = 0; list[i]; i++) {
        if (!bsearch(&list[i], query->seen, query->count, sizeof(void *), by_address)) continue;
        has_any = true;
        if (!is_among(association_lifecycle(list[i]), &query->lifecycles)) continue;
        if (!is_wanted) json_open(fitting, '[');
        put_association(fitting, list[i]);
        is_wanted = true;
    }
    if (is_wanted) json_close(fitting, ']');
    free(list);
    return has_any ? is_wanted : query->lifecycles.len && is_among("NONE", &query->lifecycles);
}

/* ---- changing ---- */

static void choose_guid(uint8_t guid[GUID_BYTES]) {
    struct random random;
    random_seed(&random, clock_entropy());
    random_bytes(&random, guid, GUID_BYTES);
    guid[6] = (guid[6] & 0x0f) | 0x40; /* a UUID of version 4 */
    guid[8] = (guid[8] & 0x3f) | 0x80;
}

/* Only then does a cascade need the right to delete. */
static bool is_strong(const struct ask *k, const struct association_request *r,
                      const struct association_step *s) {
    const struct association *x =
        r->resource.id ? registry_association(k->snapshot, r->resource.id, s->type) : NULL;
    return !x || x->is_strong;
}

/* The answer is then in k->answer. id may be NULL. */
static bool change(struct ask *k, const struct jvalue *body, enum association_verb verb, const char *id) {
    struct web_request *q = k->q;
    struct association_request r = {{.id = id}, .is_dry_run = call_flag(q, "dryRun")};
    if (!q->context) q->context = call_text(q, "context", NULL);
    if (!body || !association_request_read(&r, body, verb, &q->admin.arena, &k->answer)) return false;
    for (struct association_step *s = r.steps; s < r.steps + r.count; s++) {
        s->subject = s->subject ? ask_subject(k, s->subject, true)
                                : association_usual_subject(k->snapshot, &r, s, &q->admin.arena);
        choose_guid(s->guid);
        if (s->cascades) s->cascades = is_strong(k, &r, s);
    }
    return !k->answer.code && ask_change(k, &(struct registry_change){CHANGE_ASSOCIATE, .associations = &r});
}

REGISTRY_ROUTE(sr_associate) {
    if (change(k, call_body(k), ASSOCIATION_CREATE, NULL)) call_pass_on(k);
}

REGISTRY_ROUTE(sr_set_associations) {
    if (change(k, call_body(k), ASSOCIATION_UPSERT, q->args[0].s)) call_pass_on(k);
}

REGISTRY_ROUTE(sr_dissociate) {
    const struct association **list = find_as_asked(k, (struct filter){{.id = q->args[0].s}}, false);
    struct association_request r = {.is_dry_run = call_flag(q, "dryRun")};
    for (; list[r.count] && r.count < sizeof r.steps / sizeof *r.steps; r.count++) {
        r.resource = list[r.count]->resource;
        r.steps[r.count] = (struct association_step){
            ASSOCIATION_DELETE, list[r.count]->type, list[r.count]->subject,
            .cascades = list[r.count]->is_strong && call_flag(q, "cascadeLifecycle")};
    }
    free(list);
    if (r.count)
        ask_change(k, &(struct registry_change){CHANGE_ASSOCIATE, .associations = &r});
    else if (!k->answer.code)
        registry_refuse(&k->answer, REGISTRY_NO_ASSOCIATION, "Association for '%.300s' not found.",
                        q->args[0].s);
    q->status = 204;
}

/* ---- batches ---- */

/* `one` leaves its result in the answer of its ask. A failure of the cluster ends the whole batch, or each of
 * the other requests would wait for it, too. */
static void answer_batch(struct ask *k, void (*one)(struct ask *k, const struct jvalue *request)) {
    const struct jvalue *body = call_body(k), *requests = jvalue_get(body, "requests");
    struct json *j = &k->q->json;
    size_t n = jvalue_count(requests);
    if (body && (!n || n > BATCH_MAX)) association_refuse(&k->answer, "requests", "must be 1 to 1000");

    json_open(j, '{');
    json_open_member(j, "results", '[');
    for (size_t i = 0; i < n && !k->answer.code && strbuf_ok(&j->out); i++) {
        struct ask each;
        if (ask_begin(&each, k->q)) one(&each, jvalue_item(requests, i));
        const struct registry_answer *refusal = ask_refusal(&each);
        if (refusal && registry_status(refusal->code) == 500)
            registry_refuse(&k->answer, (enum registry_code)refusal->code, "%s", refusal->message);
        json_open(j, '{');
        json_key(j, refusal ? "error" : "result");
        if (refusal)
            call_put_refusal(j, refusal);
        else
            call_pass_on(&each);
        json_close(j, '}');
        ask_end(&each);
    }
    json_close(j, ']');
    json_close(j, '}');
    k->q->status = 207;
}

static const char *member(const struct jvalue *x, const char *name) {
    const char *text = records_text_at(x, name);
    return text && *text ? text : NULL;
}

static void get_one(struct ask *k, const struct jvalue *request) {
    struct resource r = {member(request, "resourceName"), member(request, "resourceNamespace"),
                         member(request, "resourceId"), resource_type(member(request, "resourceType"))};
    if (!r.id && (is_any(r.name) || !r.space)) {
        association_refuse(&k->answer, "resourceId", "is needed, or resourceName and resourceNamespace");
        return;
    }

    const char *lifecycle = member(request, "lifecycle");
    struct jvalue word = jvalue_string(lifecycle ?: ""),
                  lifecycles = {J_ARRAY, lifecycle != NULL, .items = &word};
    const struct association **list =
        find(k, &(struct filter){r, NULL, jvalue_get(request, "associationTypes"), &lifecycles});

    struct json result;
    association_answer_begin(&result, list[0] ? &list[0]->resource : &r);
    for (size_t i = 0; list[i] && !k->answer.code; i++) {
        const char *subject = list[i]->subject;
        if (strcmp(list[i]->resource.id, list[0]->resource.id) != 0)
            association_refuse(&k->answer, "resourceName", "several resources have it; ask by resourceId");
        else if (!call_flag(k->q, "includeSchemas"))
            association_answer_add(&result, list[i], NULL);
        else if (rights_need(k, subject, ACL_DESCRIBE))
            association_answer_add(&result, list[i],
                                   registry_version(k->snapshot, subject, VERSION_LATEST, false));
    }
    association_answer_end(&result, &k->answer);

    if (!strbuf_ok(&k->answer.body.out)) registry_refuse_memory(&k->answer);
    free(list);
}

static void change_one(struct ask *k, const struct jvalue *request) {
    change(k, request, ASSOCIATION_VERBS, NULL);
}

REGISTRY_ROUTE(sr_get_associations) { answer_batch(k, get_one); }

REGISTRY_ROUTE(sr_change_associations) { answer_batch(k, change_one); }
