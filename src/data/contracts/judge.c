/* The order of the checks for a key or value that is not null:
 *   1. Which schema does it claim? The last header __key_schema_id or __value_schema_id says it, or else the
 *      data's prefix: 0 and an id, or 1 and a guid. Without either it may be JSON for the newest schema.
 *   2. Is that schema registered under the strategy's subject? Softly deleted versions count.
 *   3. Does the data fit the schema?
 *   4. Do the schema's conditions hold?
 *
 * A producer chooses the schema that it claims, and the reason for a refusal may quote that schema: its
 * record's name, its fields, its rules. So a producer that could not read the schema in the registry is told
 * only the cause.
 *
 * The records of a batch mostly claim the same few schemas, so step 2 is remembered until the batch ends.
 * If steps 3 and 4 are off or have a shortcut, a key or value with the previous one's id skips the judge. */
#include "data/contracts/judge.h"

#include <string.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "data/contracts/conditions.h"
#include "data/formats/format.h"
#include "data/formats/framing.h"
#include "data/subjects/settings.h"
#include "data/subjects/subject.h"
#include "kafka/record/record.h"

enum {
    CLAIM_GUID = -1,
    CLAIM_NEWEST = -2,
    GUID_PREFIX = 1 + GUID_BYTES,
    FINDINGS_MAX = 100000,
    RECORD_MAX = 64 << 20,
    HURRIED_TURN_NS = 4000000,
    TURN_NS = 100000000,
    /* Work is counted in bytes of Avro. */
    WORK_OF_A_VALUE = 32,
    WORK_OF_A_RIGHT = 256,         /* one question to the authorizer */
    WORK_OF_JSON = 16,             /* for each byte, also where rules apply */
    WORK_BETWEEN_LOOKS = 32 << 10, /* at the clock */
    HURRIED_WORK_MAX = 1 << 20,    /* the most work for one value while the judge hurries */
    HURRIED_TREE_MAX = 2 << 20,    /* bytes of its fields for rules; values of no bytes can make very many */
    INVALID = 1,                   /* returned beside 0 and errors */
};

/* A key or a value under examination. */
struct part {
    enum record_part which;
    const uint8_t *bytes; /* with its prefix, if it has one */
    size_t len;
    const uint8_t *prefix; /* in `bytes` or in a header; NULL: there is none */
    size_t prefix_len;     /* to the end of either */
    int64_t claim;
    struct message_indexes message;
    struct schema_data data;
    enum cause cause;
    struct schema_problem why;
    const struct registry_version *quoted; /* the schema that `why` may quote; NULL: none */
};

_Static_assert((int)USUAL_PREFIX == FRAMING_ID_BYTES, "what is usual is known by its id");

static const char part_names[RECORD_PARTS][6] = {"key", "value"};

#define FAIL(p, the_cause, ...) ((p)->cause = (the_cause), schema_refuse(&(p)->why, INVALID, __VA_ARGS__))

/* ---- the claim ---- */

/* false: the record has no such header. */
static bool find_header(const struct raw_record *r, struct part *p) {
    static const char names[RECORD_PARTS][18] = {"__key_schema_id", "__value_schema_id"};
    const char *name = names[p->which];
    size_t len = strlen(name);
    const uint8_t *at = r->headers;
    struct record_header h;
    p->prefix = NULL;
    for (int32_t left = r->header_count; record_next_header(&at, r->end, &left, &h);) {
        if ((size_t)h.key_len != len || memcmp(h.key, name, len) != 0) continue;
        p->prefix = h.value;
        p->prefix_len = (size_t)h.value_len;
    }
    return p->prefix;
}

static int read_claim(const struct judge *j, const struct raw_record *r, struct part *p) {
    bool in_header = r->header_count && find_header(r, p);
    int32_t id;
    if (!in_header) {
        p->prefix = p->bytes;
        p->prefix_len = p->len;
    }
    if (framing_id(p->prefix, p->prefix_len, &id)) {
        p->claim = (uint32_t)id;
    } else if (p->prefix_len >= GUID_PREFIX && p->prefix[0] == 1) {
        p->claim = CLAIM_GUID;
    } else if (in_header) {
        return FAIL(p, CAUSE_NO_ID, "the header __%s_schema_id has neither an id nor a guid",
                    part_names[p->which]);
    } else if (j->config.of[p->which].needs_id) {
        return FAIL(p, CAUSE_NO_ID, "it does not begin with the id of a schema");
    } else {
        p->claim = CLAIM_NEWEST;
        p->prefix = NULL;
    }
    return 0;
}

/* Finds the data behind the prefix, and which message of the schema it is. */
static int read_data(const struct schema *s, struct part *p) {
    bool in_header = p->prefix != p->bytes;
    size_t skipped = p->claim == CLAIM_GUID ? GUID_PREFIX - FRAMING_ID_BYTES : 0;
    p->cause = CAUSE_BAD_DATA;
    p->message.count = 1;
    p->message.at[0] = 0;
    if (p->prefix && !(in_header && p->prefix_len == skipped + FRAMING_ID_BYTES) &&
        framing_read(s, p->prefix + skipped, p->prefix_len - skipped, &p->message, &p->data, &p->why))
        return INVALID;
    if (in_header) p->data = (struct schema_data){&p->message, p->bytes, p->len};
    return 0;
}

/* ---- the registry ---- */

/* Called before a verdict that a newer snapshot could change. */
static bool is_sure(struct judge *j) {
    j->wants_current = j->freshness != SNAPSHOT_CURRENT;
    return !j->wants_current;
}

static const struct registry_version *in_subject(const struct judge *j, const char *subject, int64_t claim) {
    return claim == CLAIM_NEWEST ? registry_version(j->registry, subject, VERSION_LATEST, false)
                                 : registry_id_in_subject(j->registry, subject, (int32_t)claim);
}

/* claim: an id or CLAIM_NEWEST. */
static const struct registry_version *in_subject_or_alias(const struct judge *j, const char *subject,
                                                          int64_t claim) {
    /* Most settings name only a compatibility level, and parsing them for each batch would be slow. */
    const char *settings = registry_own_config(j->registry, subject);
    if (!settings || !strstr(settings, "alias")) return in_subject(j, subject, claim);
    struct arena memory;
    arena_init(&memory, SIZE_MAX);
    const char *real = registry_unalias(j->registry, subject, &memory);
    const struct registry_version *v = real ? in_subject(j, real, claim) : NULL;
    arena_free(&memory);
    return v;
}

static int take_contract(struct judge *j, struct part *p, struct admitted *a) {
    p->quoted = a->version;
    if (!a->contract) a->contract = contracts_find(j->contracts, a->version);
    if (!a->contract && j->hurries) return OE_AGAIN;
    if (!a->contract) a->contract = contracts_make(j->contracts, j->registry, a->version);
    if (!a->contract) return OE_NOMEM;
    if (a->contract->understood || (a->contract->schema && j->config.of[p->which].level < VALIDATE_RULES))
        return 0;
    return FAIL(p, CAUSE_UNUSABLE_SCHEMA, "schema %d cannot be used: %s", a->version->id,
                a->contract->why.text);
}

static int name_subject(struct judge *j, struct part *p, struct admitted *a, struct strbuf *subject) {
    enum subject_strategy strategy = j->config.of[p->which].strategy;
    if (strategy != SUBJECT_BY_RECORD) {
        strbuf_adds(subject, j->topic);
        strbuf_adds(subject, "-");
    }
    if (strategy == SUBJECT_BY_TOPIC) {
        strbuf_adds(subject, part_names[p->which]);
        return 0;
    }
    int err = take_contract(j, p, a);
    if (err || (err = read_data(a->contract->schema, p))) return err;
    a->by_message = a->contract->schema->type == SCHEMA_PROTOBUF;
    if (schema_name(a->contract->schema, &p->message, subject) && strbuf_ok(subject)) return 0;
    return FAIL(p, CAUSE_WRONG_SUBJECT, "schema %d has no record name for the topic's subject name strategy",
                a->version->id);
}

static int find_claimed(const struct judge *j, struct part *p, struct admitted *a) {
    char guid[GUID_TEXT];
    a->version = p->claim == CLAIM_GUID ? registry_by_guid(j->registry, p->prefix + 1, "")
                                        : registry_by_id(j->registry, (int32_t)p->claim, NULL);
    if (a->version) return 0;
    if (p->claim != CLAIM_GUID)
        return FAIL(p, CAUSE_UNKNOWN_ID, "no schema has the id %d", (int32_t)p->claim);
    return FAIL(p, CAUSE_UNKNOWN_ID, "no schema has the guid %s", guid_format(p->prefix + 1, guid));
}

static int find_newest(const struct judge *j, struct part *p, const char *subject, struct admitted *a) {
    a->version = in_subject_or_alias(j, subject, CLAIM_NEWEST);
    if (a->version && !strcmp(a->version->schema->type, "JSON")) return 0;
    return FAIL(p, CAUSE_NO_ID, "it does not begin with the id of a schema, and %s the subject %s%s",
                a->version ? "the newest schema of" : "there is no schema under", subject,
                a->version ? " is not a JSON schema" : "");
}

static int find_in_subject(const struct judge *j, struct part *p, const char *subject, struct admitted *a) {
    const struct registry_version *claimed = a->version;
    a->version = in_subject_or_alias(j, subject, claimed->id);
    /* An alias may lead into another context, where the id means something else. */
    if (a->version && !memcmp(a->version->schema->guid, claimed->schema->guid, GUID_BYTES)) return 0;
    return FAIL(p, CAUSE_WRONG_SUBJECT, "schema %d is not registered under the subject %s", claimed->id,
                subject);
}

/* The caller releases a->contract in any case. */
static int admit(struct judge *j, struct part *p, struct admitted *a) {
    bool newest = p->claim == CLAIM_NEWEST;
    struct strbuf subject;
    if (!j->registry || (newest && j->freshness == SNAPSHOT_OLD)) {
        j->wants_current = true;
        return OE_AGAIN;
    }
    strbuf_init(&subject, SUBJECT_MAX);
    int err = newest ? 0 : find_claimed(j, p, a);
    if (!err) err = name_subject(j, p, a, &subject);
    if (!err && !strbuf_ok(&subject)) err = OE_NOMEM;
    if (!err) err = (newest ? find_newest : find_in_subject)(j, p, strbuf_str(&subject), a);
    if (!err && j->config.of[p->which].level >= VALIDATE_SCHEMA) err = take_contract(j, p, a);
    strbuf_free(&subject);
    return err == INVALID && !is_sure(j) ? OE_AGAIN : err;
}

static bool is_claimed(const struct admitted *a, const struct part *p) {
    if (!a->version || a->claim != p->claim || a->by_message) return false;
    return p->claim != CLAIM_GUID || !memcmp(a->version->schema->guid, p->prefix + 1, GUID_BYTES);
}

/* Brings the part's schema to the first place of j->admitted. */
static int recall(struct judge *j, struct part *p) {
    struct admitted *all = j->admitted[p->which], found = {.claim = p->claim};
    int i = 0;
    while (i < JUDGE_REMEMBERS && !is_claimed(&all[i], p)) i++;
    if (i < JUDGE_REMEMBERS) {
        found = all[i];
    } else {
        int err = admit(j, p, &found);
        contract_release(err ? found.contract : all[--i].contract);
        if (err) return err;
        j->work += WORK_BETWEEN_LOOKS / 16;
    }
    memmove(all + 1, all, (size_t)i * sizeof *all);
    all[0] = found;
    return 0;
}

/* ---- the data ---- */

/* Is its turn over? */
static bool is_late(struct judge *j) {
    int64_t now = clock_mono_ns();
    j->work = 0;
    if (!*j->until) *j->until = now + (j->hurries ? HURRIED_TURN_NS : TURN_NS);
    return now > *j->until;
}

/* Reading the fields finds all that checking would. */
static int check_rules(const struct contract *c, struct part *p) {
    uint64_t memory[512]; /* enough for most records */
    struct arena arena;
    struct jvalue message;
    arena_init_with(&arena, memory, sizeof memory,
                    p->data.briefly ? HURRIED_TREE_MAX : CONDITIONS_MEMORY_MAX);

    int err =
        schema_read_fields(c->schema, &p->data, conditions_fields(c->conditions), &arena, &message, &p->why);
    if (!err) {
        p->cause = CAUSE_BROKEN_RULE;
        err = conditions_check(c->conditions, &message, p->data.briefly, &p->why);
    }
    arena_free(&arena);
    return err;
}

static int check_data(struct judge *j, const struct admitted *a, struct part *p) {
    const struct contract *c = a->contract;
    bool with_rules = c->conditions && j->config.of[p->which].level == VALIDATE_RULES;
    bool slow = with_rules || c->schema->type == SCHEMA_JSON;
    size_t work = (p->len + WORK_OF_A_VALUE) * (slow ? WORK_OF_JSON : 1);
    if (j->hurries && work > HURRIED_WORK_MAX) return OE_AGAIN;
    j->work += slow ? WORK_BETWEEN_LOOKS : work; /* what a pattern or a rule costs cannot be foreseen */
    int err = read_data(c->schema, p);
    p->data.briefly = j->hurries; /* what fails in a hurry is judged again */
    if (!err) err = with_rules ? check_rules(c, p) : schema_check(c->schema, &p->data, &p->why);
    if (!err || err == OE_NOMEM) return err;
    if (j->hurries || (p->claim == CLAIM_NEWEST && !is_sure(j))) return OE_AGAIN;
    struct schema_problem detail = p->why;
    p->quoted = a->version;
    return schema_refuse(&p->why, INVALID, "it does not fit schema %d: %s", a->version->id, detail.text);
}

/* ---- what the producer may learn ---- */

/* These two are visits of the registry, and end at a version that the producer may read. */
static bool is_unreadable(void *judge, const struct registry_version *v) {
    struct judge *j = judge;
    j->work += WORK_OF_A_RIGHT;
    return !j->may_read(j->producer, v->subject);
}

static bool is_unreadable_with_dependents(void *judge, const struct registry_version *v) {
    const struct judge *j = judge;
    return is_unreadable(judge, v) && registry_each_dependent(j->registry, v, is_unreadable, judge);
}

/* As in the registry, it is enough to read one subject that has the id, or that refers to it. */
static bool may_quote(struct judge *j, const struct registry_version *v) {
    if (!j->may_read) return true;

    if (v != j->last_quoted.version) {
        j->last_quoted.version = v;
        j->last_quoted.is_readable = !registry_each_with_id(j->registry, v, is_unreadable_with_dependents, j);
    }
    return j->last_quoted.is_readable;
}

/* Replaces the reason by one that says nothing about the schema. */
static void withhold_reason(struct part *p) {
    const char *fault = "it does not fit";
    if (p->cause == CAUSE_WRONG_SUBJECT) fault = "the topic's subject name strategy does not admit";
    if (p->cause == CAUSE_BROKEN_RULE) fault = "it breaks a rule of";
    if (p->cause == CAUSE_UNUSABLE_SCHEMA) fault = "the broker cannot use";

    schema_refuse(&p->why, INVALID, "%s schema %d; the details need the right to read that schema", fault,
                  p->quoted->id);
}

/* ---- records ---- */

static int note(struct judge *j, int32_t index, struct part *p) {
    int32_t n = j->finding_count;
    if (j->hurries) return OE_AGAIN;
    if (n == FINDINGS_MAX) return OE_LIMIT;
    if (!(n & (n - 1))) { /* the array grows at powers of two */
        struct finding *more = arena_calloc(j->arena, n ? 2 * (size_t)n : 1, sizeof *more);
        if (!more) return OE_LIMIT;
        if (n) memcpy(more, j->findings, (size_t)n * sizeof *more);
        j->findings = more;
    }

    if (p->quoted && !may_quote(j, p->quoted)) withhold_reason(p);
    const char *text = arena_printf(j->arena, "invalid %s: %s", part_names[p->which], p->why.text);
    if (!text) return OE_LIMIT;
    j->findings[j->finding_count++] = (struct finding){index, p->which, p->cause, text};
    return INVALID;
}

/* The part was valid, and its schema is the first in j->admitted. */
static struct usual usual_after(struct judge *j, const struct part *p) {
    const struct admitted *a = j->admitted[p->which];
    enum validation_level level = j->config.of[p->which].level;
    struct usual u = {USUAL_PREFIXED};
    if (p->claim < 0 || p->prefix != p->bytes || a->by_message) return (struct usual){USUAL_NONE};
    memcpy(u.prefix, p->prefix, FRAMING_ID_BYTES);
    if (level < VALIDATE_SCHEMA) return u;
    struct schema_shortcut s = schema_shortcut(a->contract->schema);
    if (!s.accepts || (level == VALIDATE_RULES && a->contract->conditions)) return (struct usual){USUAL_NONE};
    u.which = USUAL_ACCEPTED;
    u.accepts = s.accepts;
    u.with = s.with;
    u.credit = WORK_BETWEEN_LOOKS;
    return u;
}

static int examine(struct judge *j, int32_t index, const struct raw_record *r, enum record_part which) {
    struct part p; /* large, and filled step by step */
    p.which = which;
    p.quoted = NULL;
    p.bytes = which == PART_KEY ? r->key : r->value;
    p.len = (size_t)(which == PART_KEY ? r->key_len : r->value_len);
    struct usual *usual = which == PART_KEY ? &j->inspector.key : &j->inspector.value;
    if (usual->which == USUAL_ACCEPTED) j->work += (size_t)(WORK_BETWEEN_LOOKS - usual->credit);
    usual->which = USUAL_NONE; /* recall may release its schema */
    if (j->work >= WORK_BETWEEN_LOOKS && is_late(j)) return OE_AGAIN;
    int err = read_claim(j, r, &p);
    if (!err && !is_claimed(j->admitted[which], &p)) err = recall(j, &p);
    if (!err && j->config.of[which].level >= VALIDATE_SCHEMA) err = check_data(j, j->admitted[which], &p);
    if (!err) *usual = usual_after(j, &p);
    return err == INVALID ? note(j, index, &p) : err;
}

static int look(struct inspector *inspector, int32_t index, const struct raw_record *r) {
    struct judge *j = (struct judge *)inspector;
    int err = 0;
    if (index < j->next) return 0;
    if (j->config.of[PART_KEY].level && r->key) err = examine(j, index, r, PART_KEY);
    if (!err && j->config.of[PART_VALUE].level && r->value) err = examine(j, index, r, PART_VALUE);
    if (err >= 0) return 0;
    j->next = index;
    return err;
}

int judge_batch(struct judge *j, struct validation *v) {
    j->inspector = (struct inspector){.look = look,
                                      .record_max = j->hurries ? HURRIED_WORK_MAX : RECORD_MAX,
                                      .key.which = j->config.of[PART_KEY].level ? USUAL_NONE : USUAL_ALL,
                                      .value.which = j->config.of[PART_VALUE].level ? USUAL_NONE : USUAL_ALL,
                                      .header_mark = '_'};
    j->wants_current = false;
    /* Many small batches add up. Ids alone cost less than reading the clock would. */
    bool decodes = j->config.of[PART_KEY].level > VALIDATE_ID || j->config.of[PART_VALUE].level > VALIDATE_ID;
    j->work = decodes ? WORK_BETWEEN_LOOKS : 0;
    int err = record_check(v, &j->inspector);
    for (int i = 0; i < RECORD_PARTS; i++)
        for (int k = 0; k < JUDGE_REMEMBERS; k++) contract_release(j->admitted[i][k].contract);
    memset(j->admitted, 0, sizeof j->admitted);
    j->last_quoted.version = NULL;
    return err == OE_LIMIT && j->hurries ? OE_AGAIN : err;
}
