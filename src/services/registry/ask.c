#include "services/registry/ask.h"

#include <stdlib.h>

#include "base/err.h"
#include "base/log.h"
#include "data/subjects/association.h"
#include "data/subjects/records.h"
#include "data/subjects/settings.h"
#include "data/subjects/subject.h"
#include "kafka/wire/acl.h"
#include "services/http/visitor.h"
#include "services/registry/rights.h"
#include "services/registry/service.h"

enum {
    BUSY_MS = 5000,                  /* for which rights are remembered by those who cannot wait, */
    UNREACHABLE_MS = 60 * 60 * 1000, /* and while the cluster is unreachable */
};

static void init(struct ask *k, struct web_request *q) {
    *k = (struct ask){q};
    registry_answer_init(&k->answer);
    registry_answer_init(&k->failure);
}

bool ask_begin(struct ask *k, struct web_request *q) {
    init(k, q);
    struct schema_store *store = web_registry_store(q, &k->failure);
    k->snapshot = store ? schema_store_read(store, &k->failure) : NULL;
    if (k->failure.code) k->remembers_ms = UNREACHABLE_MS;
    if (k->failure.code && k->snapshot)
        LOG_LIMITED(
            LOG_WARN, "schemas",
            "_schemas is unavailable, so reads are allowed by the rights of the last hour, including those "
            "that were revoked meanwhile");
    if (k->snapshot && k->failure.code != REGISTRY_STORE_FAILED) return true;
    return registry_refuse(&k->answer, (enum registry_code)k->failure.code, "%s", k->failure.message);
}

bool ask_begin_known(struct ask *k, struct web_request *q) {
    struct schema_store *store = q->services->registry->store;
    init(k, q);
    k->remembers_ms = BUSY_MS;
    k->snapshot = store ? schema_store_peek(store) : NULL;
    return k->snapshot != NULL;
}

const struct registry_answer *ask_refusal(const struct ask *k) {
    if (!k->answer.code) return NULL;
    return k->failure.code && registry_status(k->answer.code) == 404 ? &k->failure : &k->answer;
}

void ask_end(struct ask *k) {
    registry_release(k->snapshot);
    registry_answer_free(&k->answer);
    registry_answer_free(&k->failure);
}

/* The result is in the request's arena, because a change resets the answer. */
const char *ask_subject(struct ask *k, const char *name, bool unaliased) {
    struct arena *memory = &k->q->admin.arena;
    const char *given = k->q->context, *context = "";
    if (given) { /* "eu", ".eu" and ":.eu:" are the same */
        given += *given == ':';
        given += *given == '.';
        size_t len = strcspn(given, ":");
        if (given[len] && given[len + 1]) {
            registry_refuse(&k->answer, REGISTRY_BAD_REQUEST, "Context name '%.200s' cannot contain a colon",
                            given);
            return NULL;
        }
        if (len) context = arena_printf(memory, ":.%.*s:", (int)len, given);
    }
    const char *subject = context ? subject_qualify(memory, name, context) : NULL;
    if (subject && unaliased) subject = registry_unalias(k->snapshot, subject, memory);
    if (!subject) registry_refuse_memory(&k->answer);
    return subject;
}

const char *ask_topic_subject(struct ask *k, const char *topic) {
    const char *subject = arena_printf(&k->answer.arena, "%s-value", topic);
    if (!subject) registry_refuse_memory(&k->answer);
    return subject;
}

const struct registry_version *ask_by_id(struct ask *k, int32_t id, const char *hint) {
    const struct registry_version *v = registry_by_id(k->snapshot, id, hint);
    if (!v) registry_refuse(&k->answer, REGISTRY_NO_SCHEMA, "Schema %d not found", id);
    return v ? rights_see_id(k, v) : NULL;
}

/* A guid has an id in each context that has its schema, and the right to one of them is enough. */
static const struct registry_version *see_guid(struct ask *k, const struct registry_version *first) {
    const struct registry_version *seen = rights_see_id(k, first);
    size_t n;
    if (k->answer.code != REGISTRY_DENIED) return seen;
    const char **contexts = registry_names(k->snapshot, NAMES_CONTEXTS, NULL, &n);
    for (size_t i = 0; i < n && k->answer.code == REGISTRY_DENIED; i++) {
        const struct registry_version *v = registry_by_guid(k->snapshot, first->schema->guid, contexts[i]);
        if (!v || v == first) continue;
        k->answer.code = 0;
        seen = rights_see_id(k, v);
    }
    free(contexts);
    return seen;
}

const struct registry_version *ask_by_guid(struct ask *k, const uint8_t guid[GUID_BYTES]) {
    const struct registry_version *v = registry_by_guid(k->snapshot, guid, NULL);
    char text[GUID_TEXT];
    if (!v) registry_refuse(&k->answer, REGISTRY_NO_SCHEMA, "Schema %s not found", guid_format(guid, text));
    return v ? see_guid(k, v) : NULL;
}

/* Somebody without the right is not told whether it exists. */
static const struct registry_version *if_visible(struct ask *k, const char *subject,
                                                 const struct registry_version *v) {
    if (v) return rights_see_version(k, v) ? v : NULL;
    rights_need(k, subject, ACL_DESCRIBE);
    return NULL;
}

const struct registry_version *ask_by_version(struct ask *k, const char *subject, int32_t version,
                                              bool deleted) {
    return if_visible(k, subject, registry_find(k->snapshot, subject, version, deleted, &k->answer));
}

/* A reference would show what it names. A draft that has too many is refused anyway. is_change: it is decided
 * on a later snapshot, which may have a version that is missing from this one. */
static bool may_refer(struct ask *k, const char *subject, const struct registry_draft *d, bool is_change) {
    for (size_t i = 0; i < d->schema.reference_count && i < REFERENCES_MAX && !k->answer.code; i++) {
        const struct registry_reference *r = &d->schema.references[i];
        const struct registry_version *v = registry_referenced(k->snapshot, subject, r);
        if (v) rights_see_version(k, v);
        if (v || !is_change) continue;
        const char *missing = subject_qualify(&k->answer.arena, r->subject, subject);
        if (!missing) return registry_refuse_memory(&k->answer);
        rights_need(k, missing, ACL_DESCRIBE);
    }
    return !k->answer.code;
}

const struct registry_version *ask_look_up(struct ask *k, const char *subject, const struct registry_draft *d,
                                           bool deleted) {
    if (!may_refer(k, subject, d, false)) return NULL;
    return if_visible(k, subject, registry_look_up(k->snapshot, subject, d, deleted, &k->answer));
}

bool ask_check(struct ask *k, const char *subject, int32_t version, const struct registry_draft *d) {
    return rights_need(k, subject, ACL_DESCRIBE) && may_refer(k, subject, d, false) &&
           registry_check(k->snapshot, subject, version, d, &k->answer);
}

/* An association decides which schemas a topic's clients use, so it is a setting of that topic. A weak one
 * binds its subject no more than a reference does; a strong one keeps all other topics away from it. A frozen
 * one does so for good, so it is a setting of the subject, too. */
static bool may_associate(struct ask *k, const struct association_request *q) {
    const char *own = ask_topic_subject(k, q->resource.name);
    bool ok = own && rights_need(k, own, ACL_ALTER_CONFIGS);
    for (const struct association_step *s = q->steps; ok && s < q->steps + q->count; s++) {
        if (!s->subject || subject_is_context(s->subject)) continue; /* the decision refuses it */
        if (s->verb == ASSOCIATION_DELETE) {
            ok = !s->cascades || rights_need(k, s->subject, ACL_DELETE);
            continue;
        }
        ok = rights_need(k, s->subject,
                         s->has_draft || s->strong == ASSOCIATION_YES ? ACL_WRITE : ACL_DESCRIBE) &&
             (s->frozen != ASSOCIATION_YES || rights_need(k, s->subject, ACL_ALTER_CONFIGS)) &&
             may_refer(k, s->subject, &s->draft, true);
    }
    return ok;
}

/* An alias shows its target: a broker that validates the subject's topic judges by the target's schemas, and
 * its refusals quote them. */
static bool may_alias(struct ask *k, const struct registry_change *c) {
    const char *alias = records_text_at(c->config, "alias");
    if (!alias || !*alias) return true;

    const char *target = subject_qualify(&k->answer.arena, alias, c->subject);
    return target ? rights_need(k, target, ACL_DESCRIBE) : registry_refuse_memory(&k->answer);
}

static bool may_change(struct ask *k, const struct registry_change *c) {
    switch (c->verb) {
    case CHANGE_REGISTER:
        /* a name that is no subject is refused as such */
        return (subject_is_context(c->subject) || rights_need(k, c->subject, ACL_WRITE)) &&
               may_refer(k, c->subject, c->draft, true);
    case CHANGE_ASSOCIATE: return may_associate(k, c->associations);
    case CHANGE_DELETE_VERSION:
    case CHANGE_DELETE_SUBJECT: return rights_need(k, c->subject, ACL_DELETE);
    case CHANGE_SET_CONFIG: return rights_need(k, c->subject, ACL_ALTER_CONFIGS) && may_alias(k, c);
    case CHANGE_SET_MODE: /* an import can use up the ids of everybody */
        if (c->mode && !strcasecmp(c->mode, "IMPORT") && !rights_need(k, "", ACL_ALTER_CONFIGS)) return false;
        break;
    default: break;
    }
    return rights_need(k, c->subject, ACL_ALTER_CONFIGS);
}

/* Whether the snapshot has the schema already. Only then is there an answer. */
static bool is_registered(struct ask *k, const struct registry_change *c) {
    if (c->verb != CHANGE_REGISTER) return false;
    registry_decide(k->snapshot, c, &k->answer);
    if (!k->answer.code && !k->answer.records) return true;
    registry_answer_free(&k->answer);
    registry_answer_init(&k->answer);
    return false;
}

bool ask_change(struct ask *k, const struct registry_change *c) {
    struct schema_store *store = k->q->services->registry->store;
    if (!may_change(k, c)) return false;
    if (k->failure.code) { /* those rights may be an hour old, which is too old for a write */
        if (is_registered(k, c)) return true;
        if (!schema_store_wait(store, &k->answer)) return false;
        k->failure.code = k->remembers_ms = 0;
        if (!may_change(k, c)) return false;
    }
    return schema_store_change(store, c, web_visitor(k->q), &k->answer);
}

struct schema *ask_parse(struct ask *k, const struct registry_version *v) {
    struct schema_problem why;
    struct schema *parsed;
    int err = registry_parse(k->snapshot, v, &parsed, &why);
    if (err == OE_NOMEM)
        registry_refuse_memory(&k->answer);
    else if (err)
        registry_refuse(&k->answer, REGISTRY_BAD_SCHEMA, "Invalid schema with id %d, details: %s", v->id,
                        why.text);
    return parsed;
}
