/* The routes under /schemas: schemas by id and by guid, and the list of all. */
#include <stdlib.h>

#include "base/io/clock.h"
#include "base/mem.h"
#include "base/sort.h"
#include "data/subjects/contract.h"
#include "data/subjects/settings.h"
#include "data/subjects/subject.h"
#include "services/registry/associations.h"
#include "services/registry/call.h"
#include "services/registry/rights.h"
#include "services/registry/routes.h"
#include "services/registry/service.h"

enum {
    PERIOD_MS = 100,
    EXACT = 10,             /* requests for ids in each period that go to a worker */
    AROUND = 256,           /* typical size of an answer without its schema */
    AT_ONCE_MAX = 64 << 10, /* bytes of a schema that the HTTP thread writes itself */
};

/* ---- by id ---- */

static const char *hint_of(struct ask *k) { return ask_subject(k, call_text(k->q, "subject", ""), true); }

static const struct registry_version *id_of(struct ask *k) {
    const char *hint = hint_of(k);
    int64_t id;
    if (!number_parse(k->q->args[0], INT32_MIN, INT32_MAX, &id))
        return hint ? ask_by_id(k, (int32_t)id, hint) : NULL;
    registry_refuse(&k->answer, REGISTRY_NO_ADDRESS, "HTTP 404 Not Found");
    return NULL;
}

static void answer_id(struct ask *k, const struct registry_version *v) {
    struct json *j = &k->q->json;
    json_open(j, '{');
    call_put_version(k, v, WITH_PLACE | WITH_FORMAT | WITH_TAGS);
    if (call_flag(k->q, "fetchMaxId")) json_int(j, "maxId", registry_max_id(k->snapshot, v->subject));
    json_close(j, '}');
}

REGISTRY_ROUTE(sr_by_id) {
    const struct registry_version *v = id_of(k);
    if (v) answer_id(k, v);
}

/* The first requests of each period go to a worker, which catches up and asks for the user's rights. So a
 * quiet web process is exact, and a busy one learns within a period that a schema was deleted for good. What
 * an id stands for never changes otherwise. */
static bool is_busy(struct web_registry *w) {
    int64_t period = clock_mono_ms() / PERIOD_MS;
    if (atomic_exchange(&w->period, period) != period) w->asked = 0;
    return w->asked++ >= EXACT;
}

bool registry_by_id_at_once(struct web_request *q) {
    const char *type = call_answer_type(q), *format = call_text(q, "format", "");
    struct ask k;
    int64_t id;
    if (!type || call_flag(q, "fetchMaxId") || call_text(q, "findTags", NULL) ||
        number_parse(q->args[0], 0, INT32_MAX, &id) || !is_busy(q->services->registry))
        return false;
    const char *hint = ask_begin_known(&k, q) ? hint_of(&k) : NULL;
    const struct registry_version *v = hint ? registry_by_id(k.snapshot, (int32_t)id, hint) : NULL;
    bool ok = v && v->schema->len <= AT_ONCE_MAX && call_form(v, format) == FORM_CANONICAL &&
              rights_remembered(&k, v->subject);
    if (ok) {
        q->type = type;
        strbuf_reserve(&q->json.out, 2 * v->schema->len + AROUND); /* it need not grow step by step */
        answer_id(&k, v);
    }
    ask_end(&k);
    return ok;
}

REGISTRY_ROUTE(sr_text_by_id) { call_answer_text(k, id_of(k)); }

static int by_place(const void *a, const void *b) {
    const struct registry_version *x = *(const struct registry_version *const *)a,
                                  *y = *(const struct registry_version *const *)b;
    int order = strcmp(x->subject, y->subject);
    return order ? order : (x->version < y->version) - (x->version > y->version);
}

/* Each subject of the id once, with its newest version. */
static void list_uses(struct ask *k, bool with_versions) {
    const struct registry_version *v = id_of(k);
    struct versions list = {.deleted = call_flag(k->q, "deleted")};
    struct json *j = &k->q->json;
    struct page page;
    size_t n = 0;
    if (!v || !page_read(k, &page)) return;
    registry_each_with_id(k->snapshot, v, versions_collect, &list);
    if (list.n) qsort(list.at, (size_t)list.n, sizeof(void *), by_place);
    const char **names = xcalloc((size_t)list.n + 1, sizeof *names);
    for (int i = 0; i < list.n; i++)
        if (!n || strcmp(names[n - 1], list.at[i]->subject) != 0) names[n++] = list.at[i]->subject;
    if (!rights_filter(k, names, &n)) n = 0;
    json_open(j, '[');
    for (size_t i = 0, at = 0; i < (size_t)list.n && at < n; i++) {
        if (list.at[i]->subject != names[at]) continue;
        at++;
        if (!page_takes(&page)) continue;
        if (with_versions) json_open(j, '{');
        json_text(j, with_versions ? "subject" : NULL, list.at[i]->subject);
        if (with_versions) json_int(j, "version", list.at[i]->version);
        if (with_versions) json_close(j, '}');
    }
    json_close(j, ']');
    free(names);
    vec_free(&list);
}

REGISTRY_ROUTE(sr_subjects_of_id) { list_uses(k, false); }

REGISTRY_ROUTE(sr_versions_of_id) { list_uses(k, true); }

/* ---- by guid ---- */

REGISTRY_ROUTE(sr_by_guid) {
    uint8_t guid[GUID_BYTES];
    if (guid_parse(q->args[0].s, guid))
        call_answer_version(k, ask_by_guid(k, guid), 0);
    else
        registry_refuse(&k->answer, REGISTRY_NO_SCHEMA, "Schema %.200s not found", q->args[0].s);
}

REGISTRY_ROUTE(sr_ids_of_guid) {
    uint8_t guid[GUID_BYTES];
    size_t n;
    bool is_known = guid_parse(q->args[0].s, guid) && registry_by_guid(k->snapshot, guid, NULL);
    if (is_known && !ask_by_guid(k, guid)) return;
    const char **contexts = registry_names(k->snapshot, NAMES_CONTEXTS, NULL, &n);
    json_open(&q->json, '[');
    for (size_t i = 0; is_known && i <= n; i++) {
        const char *context = i ? contexts[i - 1] : "";
        const struct registry_version *v = registry_by_guid(k->snapshot, guid, context);
        if (!v) continue;
        json_open(&q->json, '{');
        json_str(&q->json, "context", call_context_name(context));
        json_int(&q->json, "id", v->id);
        json_close(&q->json, '}');
    }
    json_close(&q->json, ']');
    free(contexts);
}

/* ---- all ---- */

void sr_types(struct web_request *q) {
    if (call_negotiate(q)) strbuf_adds(&q->json.out, "[\"JSON\",\"PROTOBUF\",\"AVRO\"]");
}

struct alias {
    const char *subject, *name;
};

/* Sorted by subject, then by name. */
struct aliases {
    VEC_OF(struct alias);
    int passed; /* how many belong to subjects that have been listed */
};

/* The visible ones with the prefix. */
static void find_aliases(struct ask *k, const char *prefix, struct aliases *aliases) {
    size_t n;
    const char **names = registry_names(k->snapshot, NAMES_WITH_CONFIG, prefix, &n);
    if (!rights_filter(k, names, &n)) n = 0;

    for (size_t i = 0; i < n; i++) {
        struct alias alias = {registry_unalias(k->snapshot, names[i], &k->answer.arena), names[i]};
        if (alias.subject && alias.subject != alias.name) vec_push(aliases, alias);
    }
    sort_by_two(aliases->at, aliases->n, subject, name);
    free(names);
}

/* Writes the member "aliases" if the subject has any. Subjects must come in their order. */
static void put_aliases(struct json *j, const char *subject, struct aliases *aliases) {
    while (aliases->passed < aliases->n && strcmp(aliases->at[aliases->passed].subject, subject) < 0)
        aliases->passed++;

    int at = aliases->passed;
    for (; at < aliases->n && !strcmp(aliases->at[at].subject, subject); at++) {
        if (at == aliases->passed) {
            json_open_member(j, "aliases", '[');
        }
        const char *name = aliases->at[at].name;
        json_quote(json_begin_value(j, NULL), name, strlen(name), ESCAPES_JACKSON_BYTES);
    }
    if (at > aliases->passed) json_close(j, ']');
}

/* Those with the prefix, and those that have such an alias. */
static const char **subjects_of(struct ask *k, const char *prefix, const struct aliases *aliases, size_t *n) {
    const char **names = registry_names(k->snapshot, NAMES_SUBJECTS, prefix, n);
    if (!aliases->n) return names;

    names = xrealloc(names, (*n + (size_t)aliases->n) * sizeof *names);
    for (int i = 0; i < aliases->n; i++) {
        const char *subject = aliases->at[i].subject;
        bool is_repeated = i && !strcmp(subject, aliases->at[i - 1].subject);
        if (!is_repeated && !subject_has_prefix(subject, prefix)) names[(*n)++] = subject;
    }
    sort_values(names, (int64_t)*n);
    return names;
}

static bool has_rule(const struct registry_version *v, const char *type) {
    return !*type || contract_has_rule_of_type(v->schema->rule_set, type);
}

static void list_subject(struct ask *k, const char *subject, struct aliases *aliases,
                         const struct association_query *query, struct page *page) {
    const struct registry_version *const *all;
    struct json *j = &k->q->json;
    bool deleted = call_flag(k->q, "deleted");
    size_t n = registry_versions(k->snapshot, subject, &all);
    struct json associations;
    json_init(&associations);
    if (!associations_select(k, query, subject, &associations)) n = 0;
    while (n && all[n - 1]->deleted && !deleted) n--;
    for (size_t i = n && call_flag(k->q, "latestOnly") ? n - 1 : 0; i < n; i++) {
        if ((all[i]->deleted && !deleted) || !has_rule(all[i], call_text(k->q, "ruleType", "")) ||
            !page_takes(page))
            continue;
        json_open(j, '{');
        call_put_version(k, all[i], WITH_PLACE | WITH_ID);
        put_aliases(j, subject, aliases);
        if (associations.out.len) json_raw(j, "associations", associations.out.s);
        json_close(j, '}');
    }
    j->out.failed |= !strbuf_ok(&associations.out);
    strbuf_free(&associations.out);
}

REGISTRY_ROUTE(sr_schemas) {
    const char *prefix = ask_subject(k, call_text(q, "subjectPrefix", ""), false);
    struct page page;
    size_t n;
    if (!prefix || !page_read(k, &page)) return;

    struct aliases aliases = {0};
    if (call_flag(q, "aliases")) find_aliases(k, prefix, &aliases);
    const char **names = subjects_of(k, prefix, &aliases, &n);
    if (!rights_filter(k, names, &n)) n = 0;
    struct association_query query;
    associations_ask(k, &query);
    json_open(&q->json, '[');
    for (size_t i = 0; i < n && page.room > 0 && !k->answer.code && strbuf_ok(&q->json.out); i++)
        list_subject(k, names[i], &aliases, &query, &page);
    json_close(&q->json, ']');

    free(query.seen);
    free(names);
    vec_free(&aliases);
}
