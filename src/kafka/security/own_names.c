#include "kafka/security/own_names.h"

#include <string.h>

#define LEN(text) ((int32_t)sizeof(text) - 1)
#define TEXT(text) text, LEN(text)

#define SCHEMAS "_schemas"
#define ALERTS "__ottla_alerts"
#define QUERIES "__ottla_queries"
#define CONNECTORS "__ottla_connect_configs"

enum match {
    WHOLE,
    BEGINNING,
    BEGINNING_AND_DASH, /* the rest of the name has a dash too */
};

/* A topic that other programs have too, and that has no secrets. */
#define SHARED_TOPIC(text, kept_by, what)                                                                    \
    {                                                                                                        \
        ACL_TOPIC, WHOLE, TEXT(text), {                                                                      \
            LEN(text), .is_readable = true, .is_open_by_default = true, .keeper = (kept_by), .holds = (what) \
        }                                                                                                    \
    }

/* The first row that matches counts. */
static const struct row {
    enum acl_resource type;
    enum match match;
    const char *text;
    int32_t len;
    struct own_name name;
} rows[] = {
    SHARED_TOPIC(SCHEMAS, KEEPER_SERVICE,
                 "all schemas, without which records that name them by id cannot be read"),
    SHARED_TOPIC("__remote_log_metadata", KEEPER_TIERING,
                 "the list of all tiered segments, without which their records cannot be read"),

    /* The services' groups and transactions are stored in these, like everybody's. */
    SHARED_TOPIC("__consumer_offsets", KEEPER_KAFKA, "the committed offsets of all groups"),
    SHARED_TOPIC("__transaction_state", KEEPER_KAFKA, "the state of all transactions"),
    SHARED_TOPIC("__share_group_state", KEEPER_KAFKA, "the progress of all share groups"),

    /* The alerts watch these two. */
    {ACL_TOPIC,
     WHOLE,
     TEXT("__ottla_backups"),
     {LEN("__ottla"), ALERTS, .holds = "the time and the place of the last backup"}},
    {ACL_TOPIC,
     WHOLE,
     TEXT(QUERIES),
     {LEN("__ottla"), ALERTS, .holds = "the definitions of all continuous queries"}},

    {ACL_TOPIC,
     WHOLE,
     TEXT(ALERTS),
     {LEN("__ottla"), .holds = "the rules and silences of alerts, and what was sent to each receiver"}},
    {ACL_TOPIC,
     WHOLE,
     TEXT("__ottla_replays"),
     {LEN("__ottla"), .holds = "the list of the dead letters that have been replayed"}},
    {ACL_TOPIC,
     WHOLE,
     TEXT("__ottla_catalog"),
     {LEN("__ottla"), .is_readable = true, .holds = "the views and the declared columns of SQL"}},
    {ACL_TOPIC,
     BEGINNING,
     TEXT("__ottla_"),
     {LEN("__ottla"), .holds = "the state of one of ottla's services"}},

    /* REST servers find each other with the registry's login. */
    {ACL_GROUP, BEGINNING, TEXT("__ottla_"), {LEN("__ottla"), SCHEMAS}},
    {ACL_GROUP,
     WHOLE,
     TEXT("schema-registry"),
     {LEN("schema-registry"), SCHEMAS, .is_open_by_default = true}},
    {ACL_GROUP, WHOLE, TEXT("ottla-balance"), {LEN("ottla-balance")}},

    {ACL_GROUP, WHOLE, TEXT("ottla-connect"), {LEN("ottla-connect"), CONNECTORS}},
    {ACL_TRANSACTIONAL_ID, BEGINNING, TEXT("ottla-connect-"), {LEN("ottla-connect"), CONNECTORS}},

    /* A continuous query is ottla-sql-NAME-ID. A user's own transaction in SQL is ottla-sql-RANDOM. */
    {ACL_GROUP, BEGINNING_AND_DASH, TEXT("ottla-sql-"), {LEN("ottla-sql"), QUERIES}},
    {ACL_TRANSACTIONAL_ID, BEGINNING_AND_DASH, TEXT("ottla-sql-"), {LEN("ottla-sql"), QUERIES}},

    {ACL_GROUP, BEGINNING, TEXT("ottla-collect-"), {LEN("ottla-collect"), .is_open_by_default = true}},
    {ACL_TRANSACTIONAL_ID,
     BEGINNING,
     TEXT("ottla-collect-"),
     {LEN("ottla-collect"), .is_open_by_default = true}},
};

bool topic_names_are_alike(struct kstr a, struct kstr b) {
    if (a.len != b.len) return false;

    for (int32_t i = 0; i < a.len; i++) {
        bool are_marks = (a.s[i] == '.' || a.s[i] == '_') && (b.s[i] == '.' || b.s[i] == '_');
        if (a.s[i] != b.s[i] && !are_marks) return false;
    }
    return true;
}

static bool row_matches(const struct row *row, struct kstr name, bool takes_alike) {
    struct kstr text = {row->text, row->len};
    if (name.len < text.len || (row->match == WHOLE && name.len > text.len)) return false;

    struct kstr beginning = {name.s, text.len};
    if (takes_alike ? !topic_names_are_alike(beginning, text) : !kstr_equal(beginning, text)) return false;
    return row->match != BEGINNING_AND_DASH || memchr(name.s + text.len, '-', (size_t)(name.len - text.len));
}

static bool find_row(enum acl_resource type, struct kstr name, bool takes_alike, struct own_name *out) {
    for (const struct row *row = rows; row < rows + sizeof rows / sizeof *rows; row++) {
        if (row->type != type || !row_matches(row, name, takes_alike)) continue;

        if (out) *out = row->name;
        return true;
    }
    return false;
}

bool own_name_find(enum acl_resource type, struct kstr name, struct own_name *out) {
    return find_row(type, name, false, out);
}

bool own_name_find_colliding(struct kstr topic, struct own_name *out) {
    return find_row(ACL_TOPIC, topic, true, out);
}

bool own_name_is_below(enum acl_resource type, struct kstr prefix) {
    for (const struct row *row = rows; row < rows + sizeof rows / sizeof *rows; row++) {
        struct kstr text = {row->text, row->len};
        if (row->type != type || (row->match == WHOLE && prefix.len > text.len)) continue;

        int32_t shorter = prefix.len < text.len ? prefix.len : text.len;
        if (kstr_equal((struct kstr){prefix.s, shorter}, (struct kstr){text.s, shorter})) return true;
    }
    return false;
}

/* ---- what people are shown, and are kept from changing ---- */

bool topic_is_own(const char *name, int32_t len) {
    struct own_name own;
    return own_name_find(ACL_TOPIC, (struct kstr){name, len}, &own) && own.keeper == KEEPER_SERVICE;
}

bool topic_is_guarded(const char *name, int32_t len) {
    struct own_name own;
    return own_name_find(ACL_TOPIC, (struct kstr){name, len}, &own) && own.keeper != KEEPER_KAFKA;
}

const char *internal_topic_holds(const char *name, int32_t len) {
    struct own_name own;
    return own_name_find(ACL_TOPIC, (struct kstr){name, len}, &own) ? own.holds : NULL;
}

/* ---- claims ---- */

bool acl_is_claim(const struct acl_rule *rule) {
    return rule->permission == ACL_ALLOW && !strncmp(rule->principal, CLAIM_PRINCIPAL, LEN(CLAIM_PRINCIPAL));
}

/* Workers are commonly granted their three topics by one prefix, such as connect-. */
struct own_name own_name_of_claim(enum acl_resource type, struct kstr claimed) {
    const char *word = NULL;
    if (type == ACL_TOPIC) word = memmem(claimed.s, (size_t)claimed.len, "connect", LEN("connect"));
    return (struct own_name){word ? (int32_t)(word - claimed.s) + LEN("connect") : claimed.len};
}
