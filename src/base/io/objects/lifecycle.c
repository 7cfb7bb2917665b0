#include "base/io/objects/lifecycle.h"

#include <stdlib.h>
#include <string.h>

#include "base/arena.h"
#include "base/io/objects/cloud_store.h"
#include "base/io/objects/xml.h"
#include "base/json/value.h"

enum { RULES_MAX = 2 << 20 }; /* bytes of an answer; S3 allows 1,000 rules */

/* Can a key begin both with the store's prefix and with a rule's? */
static bool overlaps_store(const struct bucket *bucket, const char *prefix) {
    size_t own_len = strlen(bucket->prefix), len = strlen(prefix);
    return !strncmp(bucket->prefix, prefix, len < own_len ? len : own_len);
}

/* The caller frees *answer in any case. */
static bool ask_rules(struct bucket *bucket, const char *query, struct store_answer *answer) {
    struct bucket_request request = {
        "GET",           NULL, query, .answer_max = RULES_MAX, .is_parting = true, .is_about_bucket = true,
        .is_probe = true};
    struct strbuf unshown;
    strbuf_init(&unshown, SIZE_MAX);
    int err = bucket_ask(bucket, &request, answer, &unshown);
    strbuf_free(&unshown);
    return !err;
}

/* ---- S3 ---- */

/* Objects of the other classes, GLACIER_IR among them, can be read at once. */
static bool s3_rule_archives(struct kstr rule) {
    for (struct kstr transition; xml_next(&rule, "Transition", &transition);) {
        struct kstr class = xml_find(transition, "StorageClass");
        if (kstr_is(class, "GLACIER") || kstr_is(class, "DEEP_ARCHIVE")) return true;
    }
    return false;
}

static bool s3_rule_is_harmful(const struct bucket *bucket, struct kstr rule) {
    /* Only a connector gives its objects tags. */
    if (!kstr_is(xml_find(rule, "Status"), "Enabled") || xml_find(rule, "Tag").len >= 0) return false;

    char *prefix = xml_text(rule, "Prefix");
    bool applies = overlaps_store(bucket, prefix ?: "");
    free(prefix);

    /* An expiration without a time removes only delete markers. */
    struct kstr expiration = xml_find(rule, "Expiration");
    bool deletes = xml_find(expiration, "Days").len > 0 || xml_find(expiration, "Date").len > 0;
    return applies && (deletes || s3_rule_archives(rule));
}

bool s3_has_harmful_rule(struct object_store *store) {
    struct store_answer answer;
    bool is_harmful = false;

    if (ask_rules(bucket_of(store), "lifecycle=", &answer)) {
        struct kstr rules = xml_find(xml_of(&answer.http.body), "LifecycleConfiguration");
        for (struct kstr rule; !is_harmful && xml_next(&rules, "Rule", &rule);)
            is_harmful = s3_rule_is_harmful(bucket_of(store), rule);
    }
    store_answer_free(&answer);
    return is_harmful;
}

/* ---- Google ---- */

/* Objects of all its classes can be read at once, so only a deletion does harm. */
static bool google_rule_is_harmful(const struct bucket *bucket, const struct jvalue *rule) {
    /* ottla sets no custom time, and the others hold only for noncurrent versions. */
    static const char *const sparing[] = {"customTimeBefore", "daysSinceCustomTime",
                                          "daysSinceNoncurrentTime", "noncurrentTimeBefore"};
    const struct jvalue *condition = jvalue_get(rule, "condition");
    const char *newer_versions = jvalue_text(jvalue_get(condition, "numNewerVersions"));

    if (!kstr_is(jvalue_kstr(jvalue_get(jvalue_get(rule, "action"), "type")), "Delete")) return false;
    if (jvalue_is(jvalue_get(condition, "isLive"), J_FALSE)) return false;
    if (newer_versions && strcmp(newer_versions, "0") != 0) return false;
    for (size_t i = 0; i < sizeof sparing / sizeof *sparing; i++)
        if (jvalue_get(condition, sparing[i])) return false;

    const struct jvalue *prefixes = jvalue_get(condition, "matchesPrefix");
    for (uint32_t i = 0; i < jvalue_count(prefixes); i++)
        if (overlaps_store(bucket, jvalue_text(jvalue_item(prefixes, i)) ?: "")) return true;
    return !jvalue_count(prefixes);
}

bool google_has_harmful_rule(struct object_store *store) {
    struct store_answer answer;
    bool is_harmful = false;

    if (ask_rules(bucket_of(store), "fields=lifecycle", &answer)) {
        struct arena arena;
        const struct jvalue *rules =
            jvalue_get(jvalue_get(google_parse_answer(&answer, &arena), "lifecycle"), "rule");
        for (uint32_t i = 0; !is_harmful && i < jvalue_count(rules); i++)
            is_harmful = google_rule_is_harmful(bucket_of(store), jvalue_item(rules, i));
        arena_free(&arena);
    }
    store_answer_free(&answer);
    return is_harmful;
}
