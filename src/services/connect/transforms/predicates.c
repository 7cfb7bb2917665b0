/* Kafka's predicates: TopicNameMatches, HasHeaderKey and RecordIsTombstone. */
#include <stdlib.h>

#include "base/java/regex.h"
#include "base/mem.h"
#include "services/connect/interfaces/transform.h"

#define KAFKA_PREDICATES "org.apache.kafka.connect.transforms.predicates."

/* ---- TopicNameMatches ---- */

struct topic_matches {
    struct regex *regex;

    /* Records come in runs of one topic. */
    char *last_topic;
    bool last_matches;
};

static const struct connect_key topic_matches_keys[] = {
    {"pattern", CONNECT_KEY_STRING, CONNECT_REQUIRED, NULL,
     "A pattern in Java's syntax, for the whole name of a topic."},
    {0},
};

static int compile_pattern(const struct connect_config *config, struct regex **out,
                           struct connect_error *error) {
    const char *pattern = connect_config_text(config, "pattern");
    char why[REGEX_WHY] = "it is too long";

    if (!regex_compile(pattern, strlen(pattern), out, why)) return 0;
    return connect_fail(error, OE_INVALID, "This is no valid pattern: %s.", why);
}

static void validate_topic_matches(const struct connect_config *config, const struct connect_guards *guards,
                                   struct connect_problems *problems) {
    struct regex *regex = NULL;
    struct connect_error error;

    if (compile_pattern(config, &regex, &error))
        connect_problem_add(problems, "pattern", "%s", error.message);
    regex_free(regex);
}

static int start_topic_matches(const struct connect_config *config, void **instance,
                               struct connect_error *error) {
    struct regex *regex = NULL;
    int err = compile_pattern(config, &regex, error);
    if (err) return err;

    struct topic_matches *predicate = xcalloc(1, sizeof *predicate);
    predicate->regex = regex;
    *instance = predicate;
    return 0;
}

static bool test_topic_matches(void *instance, const struct connect_record *record) {
    struct topic_matches *predicate = instance;

    if (!predicate->last_topic || strcmp(predicate->last_topic, record->topic) != 0) {
        free(predicate->last_topic);
        predicate->last_topic = xstrdup(record->topic);
        predicate->last_matches = regex_matches(predicate->regex, record->topic, strlen(record->topic));
    }
    return predicate->last_matches;
}

static void stop_topic_matches(void *instance) {
    struct topic_matches *predicate = instance;

    regex_free(predicate->regex);
    free(predicate->last_topic);
    free(predicate);
}

const struct connect_predicate topic_matches_predicate = {
    {CONNECT_PREDICATE, KAFKA_PREDICATES "TopicNameMatches", "The topic matches a pattern",
     topic_matches_keys, validate_topic_matches},
    start_topic_matches,
    test_topic_matches,
    stop_topic_matches};

/* ---- HasHeaderKey; its instance is the name ---- */

static const struct connect_key has_header_keys[] = {
    {"name", CONNECT_KEY_STRING, CONNECT_REQUIRED, NULL, "The header's name."},
    {0},
};

static int start_has_header(const struct connect_config *config, void **instance,
                            struct connect_error *error) {
    *instance = xstrdup(connect_config_text(config, "name"));
    return 0;
}

static bool test_has_header(void *instance, const struct connect_record *record) {
    for (int i = 0; i < record->headers_n; i++)
        if (kstr_is(record->headers[i].name, instance)) return true;
    return false;
}

const struct connect_predicate has_header_predicate = {{CONNECT_PREDICATE, KAFKA_PREDICATES "HasHeaderKey",
                                                        "The record has a header of a name", has_header_keys},
                                                       start_has_header,
                                                       test_has_header,
                                                       free};

/* ---- RecordIsTombstone ---- */

static const struct connect_key tombstone_keys[] = {{0}};

static int start_tombstone(const struct connect_config *config, void **instance,
                           struct connect_error *error) {
    *instance = NULL;
    return 0;
}

static bool test_tombstone(void *instance, const struct connect_record *record) {
    return record->value.value.type == CONNECT_NULL;
}

const struct connect_predicate tombstone_predicate = {
    {CONNECT_PREDICATE, KAFKA_PREDICATES "RecordIsTombstone", "The value is null", tombstone_keys},
    start_tombstone,
    test_tombstone,
    free};
