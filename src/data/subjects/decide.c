/* Hands each change to its decision, and decides the deletions. A version is first deleted softly: it leaves
 * the listings, but its id still resolves, because old messages live on. Only then may it go for good. */
#include "data/subjects/decide.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "data/subjects/association.h"
#include "data/subjects/records.h"
#include "data/subjects/state.h"
#include "data/subjects/subject.h"

static void refuse_missing(const struct registry *r, const char *subject, int32_t version, bool deleted,
                           struct registry_answer *a) {
    if (registry_has(r, subject, deleted))
        registry_refuse_version(a, version);
    else
        registry_refuse_subject(a, subject);
}

const struct registry_version *registry_find(const struct registry *r, const char *subject, int32_t version,
                                             bool deleted, struct registry_answer *a) {
    const struct registry_version *v = registry_version(r, subject, version, deleted);
    if (v) return v;
    size_t n;
    const char **names = registry_namesakes(r, subject, &n);
    for (size_t i = 0; i < n && !v; i++) v = registry_version(r, names[i], version, deleted);
    free(names);
    if (!v) refuse_missing(r, subject, version, deleted, a);
    return v;
}

/* ---- references ---- */

struct referrers {
    bool deleted;
    const char *except;
};

static bool does_not_count(void *context, const struct registry_version *v) {
    const struct referrers *which = context;
    if (v->deleted && !which->deleted) return true;
    if (!which->except) return false;
    return subject_is_context(which->except) ? subject_has_prefix(v->subject, which->except)
                                             : !strcmp(v->subject, which->except);
}

bool decide_is_referenced(const struct registry *r, const struct registry_version *v, bool deleted,
                          const char *except) {
    return !registry_each_referrer(r, v, does_not_count, &(struct referrers){deleted, except});
}

void decide_refuse_referenced(const struct registry_version *v, struct registry_answer *a) {
    registry_refuse(
        a, REGISTRY_REFERENCED,
        "One or more references exist to the schema {magic=1,keytype=SCHEMA,subject=%s,version=%d}.",
        v->subject, v->version);
}

/* ---- deletions ---- */

void decide_drop(const struct registry *r, const struct registry_version *v, struct registry_answer *a) {
    if (v->id == registry_max_id(r, v->subject)) records_put_max_id(a, r, v->subject);
    records_drop_version(a, v);
}

static void drop_settings(const struct registry *r, const char *subject, struct registry_answer *a) {
    if (subject_is_context(subject)) return;
    if (registry_own_mode(r, subject)) records_drop_setting(a, "MODE", subject);
    if (registry_own_config(r, subject)) records_drop_setting(a, "CONFIG", subject);
}

/* Whether it is the last version that an association has. */
static bool is_needed(const struct registry *r, const struct registry_version *v) {
    const struct registry_version *const *all;
    if (!registry_association_count(r, BY_SUBJECT, v->subject)) return false;
    for (size_t i = registry_versions(r, v->subject, &all); i--;)
        if (all[i] != v && !all[i]->deleted) return false;
    return true;
}

static void delete_version(const struct registry *r, const struct registry_change *c,
                           struct registry_answer *a) {
    const struct registry_version *const *all, *v = registry_version(r, c->subject, c->version, true);
    if (!v) {
        refuse_missing(r, c->subject, c->version, true, a);
    } else if (v->deleted && !c->permanent) {
        registry_refuse(a, REGISTRY_VERSION_DELETED,
                        "Subject '%s' Version %d was soft deleted.Set permanent=true to delete permanently",
                        c->subject, v->version);
    } else if (!settings_allow_change(r, c->subject, a)) {
        return;
    } else if (decide_is_referenced(r, v, c->permanent, NULL)) {
        decide_refuse_referenced(v, a);
    } else if (!v->deleted && c->permanent) {
        registry_refuse(a, REGISTRY_VERSION_NOT_DELETED,
                        "Subject '%s' Version %d was not deleted first before being permanently deleted",
                        c->subject, v->version);
    } else if (!c->permanent && is_needed(r, v)) {
        association_refuse_no_version(a, c->subject);
    } else if (c->permanent) {
        decide_drop(r, v, a);
        if (registry_versions(r, c->subject, &all) == 1) drop_settings(r, c->subject, a);
    } else {
        struct registry_version deleted = *v;
        deleted.deleted = true;
        records_put_version(a, &deleted);
    }
    if (v) json_int(&a->body, NULL, a->version = v->version);
}

static bool may_delete_subject(const struct registry *r, const struct registry_change *c,
                               struct registry_answer *a) {
    const struct registry_version *const *all;
    size_t n = registry_versions(r, c->subject, &all);
    if (!n) return registry_refuse_subject(a, c->subject);
    if (!c->permanent && !registry_version(r, c->subject, VERSION_LATEST, false))
        return registry_refuse(a, REGISTRY_SUBJECT_DELETED,
                               "Subject '%s' was soft deleted.Set permanent=true to delete permanently",
                               c->subject);
    if (!settings_allow_change(r, c->subject, a)) return false;
    if (registry_association_count(r, BY_SUBJECT, c->subject))
        return association_refuse_subject(a, c->subject);
    for (size_t i = 0; i < n && !a->code; i++) {
        if (all[i]->deleted && !c->permanent) continue;
        if (decide_is_referenced(r, all[i], c->permanent, c->subject))
            decide_refuse_referenced(all[i], a);
        else if (c->permanent && !all[i]->deleted)
            registry_refuse(a, REGISTRY_SUBJECT_NOT_DELETED,
                            "Subject '%s' was not deleted first before being permanently deleted",
                            c->subject);
    }
    return !a->code;
}

static void delete_subject(const struct registry *r, const struct registry_change *c,
                           struct registry_answer *a) {
    const struct registry_version *const *all;
    size_t n = registry_versions(r, c->subject, &all);
    if (!may_delete_subject(r, c, a)) return;
    json_open(&a->body, '[');
    for (size_t i = 0; i < n; i++)
        if (c->permanent || !all[i]->deleted) json_int(&a->body, NULL, a->version = all[i]->version);
    json_close(&a->body, ']');
    if (c->permanent) {
        while (n--) decide_drop(r, all[n], a); /* a version may refer to an earlier one */
        drop_settings(r, c->subject, a);
    } else {
        /* compaction removes the subject's previous record of this kind, so this one covers no less */
        int32_t before = registry_deleted_up_to(r, c->subject);
        struct record_writer w;
        records_begin_of_subject(&w, "DELETE_SUBJECT", c->subject);
        json_int(&w.value, "version", a->version > before ? a->version : before);
        records_put(a, &w, false);
    }
}

static void delete_context(const struct registry *r, const char *context, struct registry_answer *a) {
    if (registry_has(r, context, true))
        registry_refuse(a, REGISTRY_CONTEXT_NOT_EMPTY,
                        "The specified context '%s' is not empty; delete its subjects permanently first",
                        context);
    else if (registry_lists_context(r, context))
        records_put_context(a, context, false);
}

void registry_decide(const struct registry *r, const struct registry_change *c, struct registry_answer *a) {
    switch (c->verb) {
    case CHANGE_REGISTER: decide_register(r, c->subject, c->draft, a); break;
    case CHANGE_DELETE_VERSION: delete_version(r, c, a); break;
    case CHANGE_DELETE_SUBJECT: delete_subject(r, c, a); break;
    case CHANGE_SET_CONFIG: decide_set_config(r, c, a); break;
    case CHANGE_DELETE_CONFIG: decide_delete_config(r, c, a); break;
    case CHANGE_SET_MODE: decide_set_mode(r, c, a); break;
    case CHANGE_DELETE_MODE: decide_delete_mode(r, c, a); break;
    case CHANGE_DELETE_CONTEXT: delete_context(r, c->subject, a); break;
    case CHANGE_ASSOCIATE: decide_associate(r, c->associations, a); break;
    }
    if (!a->code && !strbuf_ok(&a->body.out)) registry_refuse_memory(a);

    /* A change that is refused says why, and writes nothing. */
    ASSERT(!a->code || (a->message && !a->records));
    ASSERT(!a->records == !a->last_record);
}
