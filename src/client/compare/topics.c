/* The facts about topics: which ones exist, their settings, and where their logs start and end. */
#include <inttypes.h>
#include <stdio.h>

#include "base/io/clock.h"
#include "base/java/regex.h"
#include "base/mem.h"
#include "base/prefix.h"
#include "base/sort.h"
#include "client/admin/configs.h"
#include "client/compare/comparison.h"
#include "client/text/alternatives.h"
#include "client/text/words.h"
#include "data/subjects/registry.h"
#include "kafka/config/leadership.h"
#include "kafka/link/copied_configs.h"
#include "kafka/link/state.h"
#include "kafka/wire/kerr.h"

enum { TOPICS_PER_REQUEST = 200, SOURCE_TOPIC = 1 };

typedef struct metadata_response_metadata_response_topic listed_topic;
typedef struct describe_configs_response_describe_configs_result topic_settings;
typedef struct describe_configs_response_describe_configs_resource_result topic_setting;

bool compare_matches(const struct cluster_comparison *comparison, const char *topic) {
    return !comparison->selected || regex_matches(comparison->selected, topic, strlen(topic));
}

/* Internal topics are compared by what they hold, as groups, schemas and services. */
static bool is_internal(const struct cluster_comparison *comparison, const char *topic) {
    for (int side = 0; side < COMPARE_SIDES; side++)
        if (!service_cluster_is_application_topic(&comparison->services[side], topic)) return true;
    return false;
}

/* Like a link, it takes other names with "__" only by a pattern: most belong to a vendor's tools. */
static bool is_compared(const struct cluster_comparison *comparison, const char *topic) {
    if (is_internal(comparison, topic)) return false;
    return comparison->selected ? compare_matches(comparison, topic) : strncmp(topic, "__", 2) != 0;
}

static void warn_if_left_out(struct cluster_comparison *comparison, const char *topic) {
    if (comparison->selected || is_internal(comparison, topic) || is_compared(comparison, topic)) return;
    comparison_warn(comparison,
                    "the topic '%s' is left out, because its name begins with __: compare it with --topics",
                    topic);
}

struct compared_topic *compare_find_topic(const struct cluster_comparison *comparison, const char *name) {
    return sorted_find(comparison->topics.at, comparison->topics.n, name, name);
}

/* ---- hidden topics ---- */

/* A list of topics silently lacks those that the user may not describe. Asking by name tells them apart. */
static bool is_hidden(struct cluster_comparison *comparison, int side, const char *name) {
    struct metadata_response response;
    return !admin_metadata(&comparison_client(comparison, side)->admin, (char **)&name, 1, &response) &&
           response.topics_n == 1 && response.topics->error_code == KERR_TOPIC_AUTHORIZATION_FAILED;
}

static void check_is_visible(struct cluster_comparison *comparison, int side, const char *name) {
    if (is_hidden(comparison, side, name))
        comparison_add_unchecked(comparison, &(struct compare_subject){COMPARE_TOPICS, name, -1}, side,
                                 "this user may not describe it");
}

/* Only a user who may describe any topic gets the answer that a topic with a random name does not exist. Any
 * other user can compare the topics that it names, as in "orders|payments". */
static void check_sees_all_topics(struct cluster_comparison *comparison, int side) {
    char name[32];
    snprintf(name, sizeof name, "%016" PRIx64, clock_entropy());
    if (!is_hidden(comparison, side, name)) return;

    const char *names = comparison->options->topics;
    if (!names || strpbrk(names, "*+?()[]{}^$\\")) {
        comparison_add_unchecked(comparison,
                                 &(struct compare_subject){COMPARE_TOPICS, NULL, -1, "hidden topics"}, side,
                                 "this user may not describe every topic: allow it to read the topic '*', or "
                                 "list the topics, as in --topics 'orders|payments'");
        return;
    }

    for (size_t len; *names; names += len + (names[len] == '|')) {
        len = strcspn(names, "|");
        char *listed = xstrndup(names, len);
        if (len) check_is_visible(comparison, side, listed);
        free(listed);
    }
}

/* ---- topics ---- */

static listed_topic *find_listed(const struct metadata_response *list, struct kstr name) {
    return sorted_find(list->topics, list->topics_n, name, name);
}

static void add_topic_facts(struct cluster_comparison *comparison, int side,
                            const struct metadata_response *lists) {
    struct compare_client *client = comparison_client(comparison, side);

    for (int32_t i = 0; i < lists[side].topics_n; i++) {
        const listed_topic *topic = &lists[side].topics[i];
        struct compare_subject subject = {COMPARE_TOPICS, admin_cstr(&client->admin, topic->name), -1};
        bool is_first_mention = side == COMPARE_A || !find_listed(&lists[COMPARE_A], topic->name);
        if (comparison->facts.round == 1 && is_first_mention) warn_if_left_out(comparison, subject.topic);
        if (!is_compared(comparison, subject.topic)) continue;

        if (topic->error_code) comparison_add_refusal(comparison, &subject, side, client, topic->error_code);
        if (comparison->facts.round == 1 && !find_listed(&lists[!side], topic->name))
            check_is_visible(comparison, !side, subject.topic);

        char text[COUNT_TEXT];
        comparison_add_fact(
            comparison, side,
            &(struct fact_reading){subject, format_count(text, topic->partitions_n, "partition"),
                                   .is_linked = compare_is_linked(comparison, subject.topic)});
    }
}

static void add_common_topic(struct cluster_comparison *comparison, listed_topic *listed[COMPARE_SIDES]) {
    struct compared_topic topic = {comparison_keep(comparison, listed[COMPARE_A]->name),
                                   .partitions_n = INT32_MAX};
    topic.is_linked = compare_is_linked(comparison, topic.name);
    for (int side = 0; side < COMPARE_SIDES; side++) {
        sort_by(listed[side]->partitions, listed[side]->partitions_n, partition_index);
        if (listed[side]->partitions_n < topic.partitions_n) topic.partitions_n = listed[side]->partitions_n;
    }

    for (int32_t index = 0; index < topic.partitions_n; index++) {
        struct compared_partition partition = {.index = index};
        for (int side = 0; side < COMPARE_SIDES; side++)
            partition.logs[side].leader =
                leader_described(kstr_of(topic.name), listed[side], &listed[side]->partitions[index]);
        vec_push(&comparison->partitions, partition);
    }
    vec_push(&comparison->topics, topic);
}

static void note_common_topics(struct cluster_comparison *comparison, const struct metadata_response *lists) {
    comparison->topics.n = comparison->partitions.n = 0;
    for (int32_t i = 0; i < lists[COMPARE_A].topics_n; i++) {
        listed_topic *a = &lists[COMPARE_A].topics[i], *b = find_listed(&lists[COMPARE_B], a->name);
        const char *name = admin_cstr(&comparison_client(comparison, COMPARE_A)->admin, a->name);
        if (b && !a->error_code && !b->error_code && is_compared(comparison, name))
            add_common_topic(comparison, (listed_topic *[]){a, b});
    }

    /* Only now have the two arrays stopped moving. */
    struct compared_partition *partition = comparison->partitions.at;
    vec_each (topic, &comparison->topics) {
        topic->partitions = partition;
        for (int32_t i = 0; i < topic->partitions_n; i++) partition++->topic = topic;
    }
}

static void warn_of_unmatched(struct cluster_comparison *comparison, const struct metadata_response *lists) {
    struct alternatives unmatched = alternatives_split(comparison->options->topics);
    alternatives_remove_matching(&unmatched,
                                 SCHEMAS_TOPIC); /* it selects the schemas, even if there are none */
    for (int side = 0; side < COMPARE_SIDES; side++) {
        struct admin *admin = &comparison_client(comparison, side)->admin;
        for (int32_t i = 0; i < lists[side].topics_n && unmatched.n; i++)
            alternatives_remove_matching(&unmatched, admin_cstr(admin, lists[side].topics[i].name));
    }

    struct arena *arena = &comparison_client(comparison, COMPARE_A)->admin.arena;
    vec_each (alternative, &unmatched)
        comparison_warn(comparison, "'%s' in --topics matches no topic of either cluster%s",
                        alternative->text,
                        alternatives_offer_topic(arena, alternative->text, lists, COMPARE_SIDES));
    alternatives_free(&unmatched);
}

void compare_read_topics(struct cluster_comparison *comparison) {
    struct metadata_response lists[COMPARE_SIDES];
    for (int side = 0; side < COMPARE_SIDES; side++) {
        struct compare_client *client = comparison_client(comparison, side);
        if (comparison->facts.round == 1) check_sees_all_topics(comparison, side);

        if (admin_metadata(&client->admin, NULL, 0, &lists[side])) {
            comparison_add_unchecked(comparison, COMPARE_WHOLE(COMPARE_TOPICS), side, "%s", client->error);
            return;
        }
        sort_by(lists[side].topics, lists[side].topics_n, name);
    }

    for (int side = 0; side < COMPARE_SIDES; side++) add_topic_facts(comparison, side, lists);
    note_common_topics(comparison, lists);
    if (comparison->facts.round == 1) warn_of_unmatched(comparison, lists);
}

/* ---- settings ---- */

/* These describe a cluster's brokers and disks, so a copy has its own. No reader sees a difference. */
static bool is_setting_of_the_brokers(struct kstr name) {
    static const char *const beginnings[] = {"file.delete.", "flush.",        "follower.replication.",
                                             "index.",       "internal.",     "leader.replication.",
                                             "local.",       "min.insync.",   MIRROR_KEY,
                                             "preallocate",  "remote.",       "segment.index.",
                                             "unclean.",     LEADER_RACKS_KEY};
    for (size_t i = 0; i < sizeof beginnings / sizeof *beginnings; i++)
        if (kstr_begins_with(name, beginnings[i])) return true;
    return false;
}

static const topic_setting *find_setting(const topic_settings *settings, struct kstr name) {
    for (int32_t i = 0; i < settings->configs_n; i++)
        if (kstr_equal(settings->configs[i].name, name)) return &settings->configs[i];
    return NULL;
}

/* The value in force counts if either topic sets it. So does a default that deletes or refuses records,
 * unless the other cluster is too old to know the setting. */
static bool is_setting_compared(const topic_setting *setting, const topic_setting *other) {
    if (setting->value.len < 0 || setting->is_sensitive || is_setting_of_the_brokers(setting->name))
        return false;
    if (setting->config_source == SOURCE_TOPIC) return true;
    return other && (other->config_source == SOURCE_TOPIC ||
                     config_copying_of(setting->name) == CONFIG_COPIED_IN_FORCE);
}

static void add_setting_facts(struct cluster_comparison *comparison, struct compared_topic *topic, int side,
                              const topic_settings *own, const topic_settings *others) {
    struct admin *admin = &comparison_client(comparison, side)->admin;

    for (int32_t i = 0; i < own->configs_n; i++) {
        const topic_setting *setting = &own->configs[i];
        const char *name = admin_cstr(admin, setting->name), *value = admin_cstr(admin, setting->value);
        if (!strcmp(name, "cleanup.policy") && strstr(value, "compact")) topic->is_compacted = true;

        if (comparison_has_part(comparison, COMPARE_SETTINGS) &&
            is_setting_compared(setting, find_setting(others, setting->name)))
            comparison_add_fact(comparison, side,
                                &(struct fact_reading){{COMPARE_SETTINGS, topic->name, -1, name},
                                                       value,
                                                       .is_linked = topic->is_linked});
    }
}

static void add_settings_of_topic(struct cluster_comparison *comparison, struct compared_topic *topic,
                                  const topic_settings *results[COMPARE_SIDES]) {
    for (int side = 0; side < COMPARE_SIDES; side++) {
        int16_t code = results[side]->error_code;
        if (!code && !kstr_is(results[side]->resource_name, topic->name)) code = KERR_UNKNOWN_SERVER_ERROR;
        if (!code) continue;

        /* If settings are left out, the records are compared as if the topic were not compacted. */
        if (comparison_has_part(comparison, COMPARE_SETTINGS))
            comparison_add_refusal(comparison, &(struct compare_subject){COMPARE_SETTINGS, topic->name, -1},
                                   side, comparison_client(comparison, side), code);
        return;
    }

    for (int side = 0; side < COMPARE_SIDES; side++)
        add_setting_facts(comparison, topic, side, results[side], results[!side]);
}

/* False: a cluster does not answer. */
static bool read_some_settings(struct cluster_comparison *comparison, struct compared_topic *topics,
                               int count) {
    struct kstr names[TOPICS_PER_REQUEST];
    for (int i = 0; i < count; i++) names[i] = kstr_of(topics[i].name);

    struct describe_configs_response responses[COMPARE_SIDES];
    for (int side = 0; side < COMPARE_SIDES; side++) {
        struct compare_client *client = comparison_client(comparison, side);
        arena_reset(&client->admin.arena);
        int status = config_ask(&client->admin, CONFIG_TOPIC, names, count, false, &responses[side]);
        if (!status && responses[side].results_n != count)
            status = admin_fail(&client->admin, "the cluster does not describe all topics");
        if (status) {
            comparison_add_unchecked(comparison, COMPARE_WHOLE(COMPARE_SETTINGS), side, "%s", client->error);
            return false;
        }
        sort_by(responses[side].results, count, resource_name);
    }

    for (int i = 0; i < count; i++) {
        const topic_settings *results[] = {&responses[COMPARE_A].results[i],
                                           &responses[COMPARE_B].results[i]};
        add_settings_of_topic(comparison, &topics[i], results);
    }
    return true;
}

void compare_read_settings(struct cluster_comparison *comparison) {
    for (int first = 0, count; first < comparison->topics.n; first += count) {
        int left = comparison->topics.n - first;
        count = left < TOPICS_PER_REQUEST ? left : TOPICS_PER_REQUEST;
        if (!read_some_settings(comparison, &comparison->topics.at[first], count)) return;
    }
}

/* ---- where logs start and end ---- */

/* The partitions of one cluster that could be read so far. */
struct offset_survey {
    struct cluster_comparison *comparison;
    int side;
    VEC(struct compared_partition *) partitions;
    VEC(struct leader) leaders; /* one for each */
};

/* Reports the partitions whose query has failed, and takes them out of the survey and the queries. */
static void drop_unreadable(struct offset_survey *survey, struct offset_at *queries) {
    struct cluster_comparison *comparison = survey->comparison;
    int kept = 0;
    for (int i = 0; i < survey->partitions.n; i++) {
        struct compared_partition *partition = survey->partitions.at[i];
        if (!queries[i].error) {
            survey->partitions.at[kept] = partition;
            survey->leaders.at[kept] = survey->leaders.at[i];
            queries[kept++] = queries[i];
            continue;
        }

        struct compare_subject subject = {COMPARE_RECORDS, partition->topic->name, partition->index};
        partition->logs[survey->side].is_unreadable = true;
        if (comparison_has_part(comparison, COMPARE_RECORDS))
            comparison_add_refusal(comparison, &subject, survey->side,
                                   comparison_client(comparison, survey->side), queries[i].error);
    }
    survey->partitions.n = survey->leaders.n = kept;
}

static struct leaders leaders_of(struct offset_survey *survey) {
    struct admin *admin = &comparison_client(survey->comparison, survey->side)->admin;
    return (struct leaders){admin, survey->leaders.at, survey->leaders.n, .retry_ms = admin->timeout_ms};
}

/* One for each partition that is left in the survey afterwards. The caller frees them. */
static struct offset_at *ask_offsets(struct offset_survey *survey, int64_t which, bool is_stable) {
    struct offset_at *queries = xcalloc((size_t)survey->leaders.n + 1, sizeof *queries);
    for (int i = 0; i < survey->leaders.n; i++) queries[i].timestamp = which;

    struct leaders leaders = leaders_of(survey);
    if (leaders.n && leaders_ask_offsets(&leaders, queries, is_stable)) drop_unreadable(survey, queries);
    return queries;
}

/* A follower that has just died keeps its leader unconfirmed until the controller has fenced it. */
static void confirm_leaders(struct offset_survey *survey) {
    struct leaders leaders = leaders_of(survey);
    leaders_confirm(&leaders);
    while (leaders_first_unconfirmed(&leaders) && !leaders_retry(&leaders, KERR_LEADER_NOT_AVAILABLE))
        continue;
}

static void add_offset_fact(struct offset_survey *survey, const struct compared_partition *partition,
                            const char *name, int64_t offset) {
    char text[32];
    snprintf(text, sizeof text, "offset %lld", (long long)offset);
    comparison_add_fact(
        survey->comparison, survey->side,
        &(struct fact_reading){{COMPARE_RECORDS, partition->topic->name, partition->index, name},
                               text,
                               .kind = FACT_OFFSET,
                               .number = offset,
                               .is_linked = partition->topic->is_linked});
}

static void note_log(struct offset_survey *survey, int index) {
    struct compared_partition *partition = survey->partitions.at[index];
    struct compared_log *log = &partition->logs[survey->side];
    log->leader = survey->leaders.at[index];
    if (!comparison_has_part(survey->comparison, COMPARE_RECORDS)) return;

    add_offset_fact(survey, partition, COMPARE_LOG_START, log->start);
    add_offset_fact(survey, partition, COMPARE_LOG_END, log->end);
    if (!log->leader.is_unconfirmed) return;

    log->is_unreadable = true;
    comparison_add_unchecked(
        survey->comparison,
        &(struct compare_subject){COMPARE_RECORDS, partition->topic->name, partition->index}, survey->side,
        LEADER_UNCONFIRMED, LEADER_UNCONFIRMED_ARGS(&log->leader));
}

static void read_offsets_of(struct cluster_comparison *comparison, int side) {
    struct offset_survey survey = {comparison, side};
    vec_each (partition, &comparison->partitions) {
        if (partition->logs[side].is_unreadable) continue;
        vec_push(&survey.partitions, partition);
        vec_push(&survey.leaders, partition->logs[side].leader);
    }
    confirm_leaders(&survey);

    /* In this order, so that start <= stable <= end however the log grows. */
    struct offset_at *starts = ask_offsets(&survey, OFFSET_EARLIEST, false);
    for (int i = 0; i < survey.partitions.n; i++)
        survey.partitions.at[i]->logs[side].start = starts[i].offset;
    struct offset_at *stable = ask_offsets(&survey, OFFSET_LATEST, true);
    for (int i = 0; i < survey.partitions.n; i++)
        survey.partitions.at[i]->logs[side].stable = stable[i].offset;
    struct offset_at *ends = ask_offsets(&survey, OFFSET_LATEST, false);
    for (int i = 0; i < survey.partitions.n; i++) survey.partitions.at[i]->logs[side].end = ends[i].offset;

    for (int i = 0; i < survey.partitions.n; i++) note_log(&survey, i);
    free(starts);
    free(stable);
    free(ends);
    vec_free(&survey.partitions);
    vec_free(&survey.leaders);
}

void compare_read_offsets(struct cluster_comparison *comparison) {
    for (int side = 0; side < COMPARE_SIDES; side++) read_offsets_of(comparison, side);
}
