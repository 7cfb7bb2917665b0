/* Reads and decides a request that changes associations. Its steps may register and delete schemas, and each
 * must see what the one before it has done. So their records are replayed into a fork of the snapshot. */
#include <stdlib.h>
#include <string.h>

#include "data/subjects/association.h"
#include "data/subjects/records.h"
#include "data/subjects/settings.h"
#include "data/subjects/state.h"
#include "data/subjects/subject.h"
#include "kafka/record/record.h"

enum {
    RESOURCE_TEXT_MAX = 256,
    ASSOCIATIONS_MAX = 100000,
    PER_NAME_MAX = 1000, /* so that the right on one topic is not enough to use them all up */
};

bool association_refuse(struct registry_answer *a, const char *member, const char *why) {
    return registry_refuse(a, REGISTRY_BAD_ASSOCIATION,
                           "The association specified an invalid value for property: '%s', detail: %s",
                           member, why);
}

/* ---- the request ---- */

/* NULL if it is missing or empty. */
static const char *text_of(const struct jvalue *x, const char *member, struct registry_answer *a) {
    const struct jvalue *value = jvalue_get(x, member);
    const char *text = jvalue_text(value);
    if (!text && !jvalue_is_absent(value)) association_refuse(a, member, "must be a string without NUL");
    return text && *text ? text : NULL;
}

/* Its place among the words, which end with NULL; -1 if it is missing. */
static int choice_of(const struct jvalue *x, const char *member, const char *const *words, const char *why,
                     struct registry_answer *a) {
    const char *text = text_of(x, member, a);
    for (int i = 0; text && words[i]; i++)
        if (!strcmp(text, words[i])) return i;
    if (text) association_refuse(a, member, why);
    return -1;
}

static const char *name_of(const struct jvalue *x, const char *member, struct registry_answer *a) {
    static const char allowed[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-";
    const char *name = text_of(x, member, a);
    if (!name || strlen(name) > RESOURCE_TEXT_MAX || name[strspn(name, allowed)])
        association_refuse(a, member, "must have 1 to 256 letters, digits, '.', '_' or '-'");
    return name;
}

static bool read_step(struct association_step *s, const struct jvalue *x, enum association_verb verb,
                      struct arena *memory, struct registry_answer *a) {
    static const char *const verbs[] = {"CREATE", "UPSERT", "DELETE", NULL},
                             *const types[] = {"key", "value", NULL},
                             *const lifecycles[] = {"WEAK", "STRONG", NULL};
    const struct jvalue *schema = jvalue_get(x, "schema"), *frozen = jvalue_get(x, "frozen");
    int named = verb < ASSOCIATION_VERBS ? (int)verb : choice_of(x, "opType", verbs, "", a);
    if (!jvalue_is(x, J_OBJECT)) return association_refuse(a, "associations", "must be objects");
    if (named < 0) return association_refuse(a, "opType", "must be CREATE, UPSERT or DELETE");
    *s = (struct association_step){(enum association_verb)named};
    s->type = types[choice_of(x, "associationType", types, "must be either 'key' or 'value'", a) != 0];
    s->cascades = records_flag_at(x, "cascadeLifecycle");
    if (s->verb == ASSOCIATION_DELETE) return !a->code;
    s->subject = text_of(x, "subject", a);
    s->strong = (enum association_flag)(ASSOCIATION_NO +
                                        choice_of(x, "lifecycle", lifecycles, "must be STRONG or WEAK", a));
    if (jvalue_is_bool(frozen)) s->frozen = frozen->kind == J_TRUE ? ASSOCIATION_YES : ASSOCIATION_NO;
    if (!jvalue_is_absent(frozen) && !s->frozen) association_refuse(a, "frozen", "must be a boolean");
    s->has_draft = !jvalue_is_absent(schema);
    if (s->has_draft && !jvalue_is(schema, J_OBJECT)) association_refuse(a, "schema", "must be an object");
    if (a->code || (s->has_draft && !registry_draft_read(&s->draft, schema, memory, a))) return false;
    s->draft.normalize = records_flag_at(x, "normalize");
    return true;
}

bool association_request_read(struct association_request *q, const struct jvalue *body,
                              enum association_verb verb, struct arena *memory, struct registry_answer *a) {
    const struct jvalue *steps = jvalue_get(body, "associations");
    const char *id = text_of(body, "resourceId", a);
    if (id && q->resource.id && strcmp(id, q->resource.id) != 0)
        return association_refuse(a, "resourceId", "must be the same in the path and in the body");
    if (!id) id = q->resource.id;
    if (id ? strlen(id) > RESOURCE_TEXT_MAX || !subject_is_printable(id) : !q->is_dry_run)
        return association_refuse(a, "resourceId", "must be UTF-8 of 1 to 256 bytes");
    q->resource = (struct resource){.id = id, .type = RESOURCE_TOPIC};
    q->resource.space = name_of(body, "resourceNamespace", a);
    q->resource.name = name_of(body, "resourceName", a);
    choice_of(body, "resourceType", (const char *[]){RESOURCE_TOPIC, NULL}, "must be 'topic'", a);
    size_t n = jvalue_count(steps);
    if (!a->code && !n) association_refuse(a, "associations", "cannot be null or empty");
    for (q->count = 0; !a->code && q->count < n && q->count < 2; q->count++)
        read_step(&q->steps[q->count], jvalue_item(steps, q->count), verb, memory, a);
    if (!a->code && (n > 2 || (n == 2 && q->steps[0].type == q->steps[1].type)))
        association_refuse(a, "associationType", "may only appear once per request");
    return !a->code;
}

/* A dry run without an id may repeat a request that has succeeded, so it goes by the name. */
static const struct association *existing(const struct registry *r, const struct resource *resource,
                                          const char *type) {
    if (resource->id) return registry_association(r, resource->id, type);
    const struct association *found = NULL,
                             **list = registry_associations(r, BY_RESOURCE_NAME, resource->name);
    for (size_t i = 0; list[i]; i++)
        if (!strcmp(list[i]->resource.space, resource->space) && !strcmp(list[i]->type, type) &&
            (!found || found->updated < list[i]->updated))
            found = list[i];
    free(list);
    return found;
}

static bool is_strong(const struct association_step *s, const struct association *old) {
    return s->strong ? s->strong == ASSOCIATION_YES : old ? old->is_strong : s->has_draft;
}

static bool has_same_name(const struct resource *a, const struct resource *b) {
    return !strcmp(a->name, b->name) && !strcmp(a->space, b->space);
}

/* Not the subject of another topic's id, which a denial would then show. */
const char *association_usual_subject(const struct registry *r, const struct association_request *q,
                                      const struct association_step *step, struct arena *memory) {
    const struct association *old = existing(r, &q->resource, step->type);
    if (old && has_same_name(&old->resource, &q->resource)) return arena_printf(memory, "%s", old->subject);
    if (!is_strong(step, NULL)) return NULL;
    return arena_printf(memory, ":.%s:%s-%s", q->resource.space, q->resource.name, step->type);
}

/* ---- the decision ---- */

struct run {
    const struct association_request *request;
    struct registry *fork;
    struct registry_answer *answer;
    const struct registry_record *replayed; /* the last one */
    struct json result;
};

static bool catch_up(struct run *u) {
    const struct registry_record *x = u->replayed ? u->replayed->next : u->answer->records;
    for (; x && !u->answer->code; x = x->next) {
        u->replayed = x;
        if (registry_replay(u->fork,
                            &(struct record){.key = (const uint8_t *)x->key,
                                             .key_len = (int32_t)strlen(x->key),
                                             .value = (const uint8_t *)x->value,
                                             .value_len = x->value ? (int32_t)strlen(x->value) : -1}))
            registry_refuse_memory(u->answer);
    }
    return !u->answer->code;
}

static bool change(struct run *u, const struct registry_change *c) {
    registry_decide(u->fork, c, u->answer);
    return catch_up(u);
}

static bool refuse_frozen(struct run *u, const struct association *x) {
    return registry_refuse(u->answer, REGISTRY_FROZEN,
                           "The association of type '%s' is frozen for subject '%s'", x->type, x->subject);
}

bool association_refuse_subject(struct registry_answer *a, const char *subject) {
    return registry_refuse(a, REGISTRY_SUBJECT_ASSOCIATED, "An association already exists for subject '%s'",
                           subject);
}

static bool dissociate(struct run *u, const struct association_step *s, const struct association *old) {
    if (!old || !s->subject || strcmp(old->subject, s->subject) != 0) return true;
    if (!settings_allow_change(u->fork, s->subject, u->answer)) return false;
    if (old->is_frozen && !s->cascades) return refuse_frozen(u, old);
    bool cascades = s->cascades && old->is_strong && registry_has(u->fork, s->subject, false) &&
                    strcmp(registry_mode(u->fork, s->subject, true), "IMPORT") != 0;
    association_put(u->answer, old, false);
    if (!catch_up(u) || !cascades) return !u->answer->code;
    return change(u, &(struct registry_change){CHANGE_DELETE_SUBJECT, s->subject}) &&
           change(u, &(struct registry_change){CHANGE_DELETE_SUBJECT, s->subject, .permanent = true});
}

static bool has_draft_already(const struct run *u, const struct association_step *s) {
    struct registry_answer unheard;
    registry_answer_init(&unheard);
    const struct registry_version *v = registry_look_up(u->fork, s->subject, &s->draft, false, &unheard);
    registry_answer_free(&unheard);
    return v && !strcmp(v->subject, s->subject);
}

/* Whether `old` may become x. */
static bool may_replace(struct run *u, const struct association_step *s, const struct association *old,
                        const struct association *x) {
    bool same_subject = !strcmp(old->subject, x->subject);
    bool is_same = same_subject && old->is_strong == x->is_strong && old->is_frozen == x->is_frozen;
    if (is_same && (s->verb == ASSOCIATION_UPSERT || !s->has_draft || has_draft_already(u, s))) return true;
    if (s->verb == ASSOCIATION_CREATE)
        return registry_refuse(u->answer, REGISTRY_RESOURCE_ASSOCIATED,
                               "An association of type '%s' already exists for resource '%s'", x->type,
                               x->resource.name);
    if (!same_subject)
        return association_refuse(u->answer, "subject", "subject of association cannot be changed");
    if (old->is_frozen != x->is_frozen)
        return association_refuse(u->answer, "frozen", "frozen attribute of association cannot be changed");
    return !old->is_frozen || refuse_frozen(u, old);
}

static bool may_share(struct run *u, const struct association *old, const struct association *x) {
    size_t others = registry_association_count(u->fork, BY_SUBJECT, x->subject) - (old != NULL);
    if (others && x->is_strong) return association_refuse_subject(u->answer, x->subject);
    if (others != 1) return true; /* a strong one has no company */
    const struct association **list = registry_associations(u->fork, BY_SUBJECT, x->subject);
    bool is_taken = list[list[0] == old]->is_strong;
    free(list);
    return !is_taken || registry_refuse(u->answer, REGISTRY_SUBJECT_TAKEN,
                                        "A strong association already exists for subject '%s'", x->subject);
}

static bool has_room(struct run *u, const char *name) {
    if (registry_association_count(u->fork, BY_RESOURCE_NAME, name) >= PER_NAME_MAX)
        return registry_refuse(u->answer, REGISTRY_TOO_MANY_ASSOCIATIONS,
                               "A maximum of %d associations already exist for '%s'", PER_NAME_MAX, name);
    return registry_association_count(u->fork, BY_NOTHING, "") < ASSOCIATIONS_MAX ||
           registry_refuse(u->answer, REGISTRY_TOO_MANY_ASSOCIATIONS,
                           "A maximum of %d associations already exist", ASSOCIATIONS_MAX);
}

static bool associate(struct run *u, const struct association_step *s, const struct association *old) {
    struct registry_answer *a = u->answer;
    char guid[GUID_TEXT];
    struct association x = {
        u->request->resource, s->type,
        s->subject,           old ? old->guid : guid_format(s->guid, guid),
        is_strong(s, old),    s->frozen ? s->frozen == ASSOCIATION_YES : old && old->is_frozen};
    if (!x.resource.id) x.resource.id = old ? old->resource.id : "";
    if (!x.subject) return association_refuse(a, "subject", "must be provided for WEAK associations");
    if (!settings_check_subject(x.subject, false, a) || !settings_allow_change(u->fork, x.subject, a))
        return false;
    if (old && !may_replace(u, s, old, &x)) return false;
    if (x.is_frozen && !x.is_strong)
        return association_refuse(a, "frozen", "association with lifecycle of WEAK cannot be frozen");
    if (!may_share(u, old, &x) || (!old && !has_room(u, x.resource.name))) return false;
    if (s->has_draft && !change(u, &(struct registry_change){CHANGE_REGISTER, x.subject, &s->draft}))
        return false;
    if (!registry_has(u->fork, x.subject, false)) return association_refuse_no_version(a, x.subject);
    if (!u->request->is_dry_run)
        association_answer_add(&u->result, &x,
                               s->has_draft ? registry_version(u->fork, x.subject, a->version, false) : NULL);
    if (!old || old->is_strong != x.is_strong) association_put(a, &x, true);
    return catch_up(u);
}

bool association_refuse_no_version(struct registry_answer *a, const char *subject) {
    return registry_refuse(a, REGISTRY_NO_ACTIVE_VERSION,
                           "No active (non-deleted) version exists for subject '%s'", subject);
}

/* The rights were checked for the topic that the request names, so an id may not stand for another one. */
static bool is_of_resource(struct run *u) {
    const struct resource *r = &u->request->resource;
    const struct association **list = registry_associations(u->fork, BY_RESOURCE_ID, r->id ?: "");
    bool ok = true;
    for (size_t i = 0; list[i]; i++) ok &= has_same_name(&list[i]->resource, r);
    free(list);
    return ok || association_refuse(u->answer, "resourceId", "belongs to another name or namespace");
}

void decide_associate(const struct registry *r, const struct association_request *q,
                      struct registry_answer *a) {
    struct run u = {q, registry_fork(r), a};
    association_answer_begin(&u.result, &q->resource);

    bool ok = is_of_resource(&u);
    for (size_t i = 0; ok && i < q->count; i++) {
        const struct association_step *s = &q->steps[i];
        const struct association *old = existing(u.fork, &q->resource, s->type);
        ok = s->verb == ASSOCIATION_DELETE ? dissociate(&u, s, old) : associate(&u, s, old);
    }

    if (q->is_dry_run) a->records = a->last_record = NULL;
    association_answer_end(&u.result, a);
    registry_release(u.fork);
}
