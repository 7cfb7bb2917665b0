#include "base/io/objects/lifecycle.h"

#include <stdlib.h>
#include <string.h>

#include "base/arena.h"
#include "base/io/objects/cloud_store.h"
#include "base/io/objects/xml.h"
#include "base/json/value.h"
#include "base/prefix.h"

enum { RULES_MAX = 2 << 20 }; /* bytes of an answer; S3 allows 1,000 rules */

static enum lifecycle_harm worse(enum lifecycle_harm a, enum lifecycle_harm b) { return a > b ? a : b; }

/* The harm of a rule that takes all objects with this prefix. */
static enum lifecycle_harm harm_under(const struct bucket *bucket, const char *prefix) {
    if (kstr_begins_with(kstr_of(bucket->prefix), prefix)) return HARMS_ALL;
    return kstr_begins_with(kstr_of(prefix), bucket->prefix) ? HARMS_SOME_NAMES : HARMS_NONE;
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

static enum lifecycle_harm s3_rule_harm(const struct bucket *bucket, struct kstr rule) {
    /* Only a connector gives its objects tags. */
    if (!kstr_is(xml_find(rule, "Status"), "Enabled") || xml_find(rule, "Tag").len >= 0) return HARMS_NONE;

    char *prefix = xml_text(rule, "Prefix");
    enum lifecycle_harm harm = harm_under(bucket, prefix ?: "");
    free(prefix);

    /* An expiration without a time removes only delete markers. */
    struct kstr expiration = xml_find(rule, "Expiration");
    bool deletes = xml_find(expiration, "Days").len > 0 || xml_find(expiration, "Date").len > 0;
    return deletes || s3_rule_archives(rule) ? harm : HARMS_NONE;
}

enum lifecycle_harm s3_ask_harm(struct object_store *store) {
    struct store_answer answer;
    enum lifecycle_harm harm = HARMS_NONE;

    if (ask_rules(bucket_of(store), "lifecycle=", &answer)) {
        struct kstr rules = xml_find(xml_of(&answer.http.body), "LifecycleConfiguration");
        for (struct kstr rule; xml_next(&rules, "Rule", &rule);)
            harm = worse(harm, s3_rule_harm(bucket_of(store), rule));
    }
    store_answer_free(&answer);
    return harm;
}

/* ---- Google ---- */

/* Objects of all its classes can be read at once, so only a deletion does harm. */
static enum lifecycle_harm google_rule_harm(const struct bucket *bucket, const struct jvalue *rule) {
    /* ottla sets no custom time, and the others hold only for noncurrent versions. */
    static const char *const sparing[] = {"customTimeBefore", "daysSinceCustomTime",
                                          "daysSinceNoncurrentTime", "noncurrentTimeBefore"};
    const struct jvalue *condition = jvalue_get(rule, "condition");
    const char *newer_versions = jvalue_text(jvalue_get(condition, "numNewerVersions"));

    if (!kstr_is(jvalue_kstr(jvalue_get(jvalue_get(rule, "action"), "type")), "Delete")) return HARMS_NONE;
    if (jvalue_is(jvalue_get(condition, "isLive"), J_FALSE)) return HARMS_NONE;
    if (newer_versions && strcmp(newer_versions, "0") != 0) return HARMS_NONE;
    for (size_t i = 0; i < sizeof sparing / sizeof *sparing; i++)
        if (jvalue_get(condition, sparing[i])) return HARMS_NONE;

    const struct jvalue *prefixes = jvalue_get(condition, "matchesPrefix");
    enum lifecycle_harm harm = jvalue_count(prefixes) ? HARMS_NONE : HARMS_ALL;
    for (uint32_t i = 0; i < jvalue_count(prefixes); i++)
        harm = worse(harm, harm_under(bucket, jvalue_text(jvalue_item(prefixes, i)) ?: ""));

    bool has_suffixes = jvalue_count(jvalue_get(condition, "matchesSuffix"));
    return harm == HARMS_ALL && has_suffixes ? HARMS_SOME_NAMES : harm;
}

enum lifecycle_harm google_ask_harm(struct object_store *store) {
    struct store_answer answer;
    enum lifecycle_harm harm = HARMS_NONE;

    if (ask_rules(bucket_of(store), "fields=lifecycle", &answer)) {
        struct arena arena;
        const struct jvalue *rules =
            jvalue_get(jvalue_get(google_parse_answer(&answer, &arena), "lifecycle"), "rule");
        for (uint32_t i = 0; i < jvalue_count(rules); i++)
            harm = worse(harm, google_rule_harm(bucket_of(store), jvalue_item(rules, i)));
        arena_free(&arena);
    }
    store_answer_free(&answer);
    return harm;
}
