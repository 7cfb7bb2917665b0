#include "services/registry/schemas.h"

#include "data/formats/format.h"
#include "services/registry/ask.h"
#include "services/registry/service.h"

enum { RECENT_MS = 100 };

/* An id can be deleted for good, and then imported with another schema. So what is known serves only for a
 * moment. */
static bool begin_recent(struct ask *k, struct web_request *q) {
    return ask_begin_known(k, q) && schema_store_is_recent(q->services->registry->store, RECENT_MS);
}

/* Ends the ask. */
static int deliver(struct ask *k, const struct registry_version *v, struct web_schema *out,
                   struct schema_problem *why) {
    struct schema *parsed = v ? ask_parse(k, v) : NULL;
    const struct registry_answer *refusal = ask_refusal(k);
    int code = refusal ? schema_refuse(why, refusal->code, "%s", refusal->message) : 0;
    *out = parsed ? (struct web_schema){v, parsed, registry_hold(k->snapshot)} : (struct web_schema){0};
    ask_end(k);
    return code;
}

static const struct registry_version *by_id(struct ask *k, int32_t id, const char *hint) {
    const char *subject = ask_subject(k, hint ? hint : "", true);
    return subject ? ask_by_id(k, id, subject) : NULL;
}

int web_schema_by_id(struct web_request *q, int32_t id, const char *hint, struct web_schema *out,
                     struct schema_problem *why) {
    struct ask k;
    const struct registry_version *v = begin_recent(&k, q) ? by_id(&k, id, hint) : NULL;
    if (!v) {
        ask_end(&k);
        if (ask_begin(&k, q)) v = by_id(&k, id, hint);
    }
    return deliver(&k, v, out, why);
}

int web_schema_by_guid(struct web_request *q, const uint8_t guid[GUID_BYTES], struct web_schema *out,
                       struct schema_problem *why) {
    struct ask k;
    const struct registry_version *v = begin_recent(&k, q) ? ask_by_guid(&k, guid) : NULL;
    if (!v) {
        ask_end(&k);
        if (ask_begin(&k, q)) v = ask_by_guid(&k, guid);
    }
    return deliver(&k, v, out, why);
}

static const char *begin_with(struct ask *k, struct web_request *q, const char *subject) {
    return ask_begin(k, q) ? ask_subject(k, subject, true) : NULL;
}

int web_schema_by_version(struct web_request *q, const char *subject, int32_t version, struct web_schema *out,
                          struct schema_problem *why) {
    struct ask k;
    subject = begin_with(&k, q, subject);
    return deliver(&k, subject ? ask_by_version(&k, subject, version, false) : NULL, out, why);
}

int web_schema_look_up(struct web_request *q, const char *subject, const struct registry_draft *d,
                       struct web_schema *out, struct schema_problem *why) {
    struct ask k;
    subject = begin_with(&k, q, subject);
    return deliver(&k, subject ? ask_look_up(&k, subject, d, false) : NULL, out, why);
}

int web_schema_register(struct web_request *q, const char *subject, const struct registry_draft *d,
                        struct web_schema *out, struct schema_problem *why) {
    const struct registry_version *v = NULL;
    struct ask k;
    subject = begin_with(&k, q, subject);
    if (subject && ask_change(&k, &(struct registry_change){CHANGE_REGISTER, subject, d})) {
        registry_release(k.snapshot);
        k.snapshot = schema_store_peek(q->services->registry->store);
        v = registry_id_in_subject(k.snapshot, subject, k.answer.id);
        if (!v)
            registry_refuse(&k.answer, REGISTRY_TIMED_OUT,
                            "The schema is registered, but cannot be read yet; try again");
    }
    return deliver(&k, v, out, why);
}

void web_schema_release(struct web_schema *s) {
    schema_release(s->parsed);
    registry_release(s->snapshot);
    *s = (struct web_schema){0};
}
