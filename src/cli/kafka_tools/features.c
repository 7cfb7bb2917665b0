/* kafka-features: org.apache.kafka.tools.FeatureCommand. */
#include <stdio.h>

#include "api/api_versions.h"
#include "api/update_features.h"
#include "base/sort.h"
#include "base/split.h"
#include "cli/kafka_tools/dispatch.h"
#include "cli/kafka_tools/tool.h"
#include "kafka/features/version.h"

enum { CALL_MS = 60000, UPGRADE = 1, SAFE_DOWNGRADE = 2, UNSAFE_DOWNGRADE = 3, LEVEL_TEXT = 24 };

#define UPDATE struct update_features_request_feature_update_key

/* In the order in which the tool prints them. */
static const char *const in_order[] = {KRAFT_VERSION, TRANSACTION_VERSION, GROUP_VERSION,
                                       ELR_VERSION,   SHARE_VERSION,       STREAMS_VERSION};
enum { FEATURES = sizeof in_order / sizeof *in_order };

/* ---- describe ---- */

static const char *level_text(struct kstr feature, int16_t level, char text[LEVEL_TEXT]) {
    const char *name = metadata_version_name(level);
    if (!kstr_is(feature, METADATA_VERSION))
        snprintf(text, LEVEL_TEXT, "%d", level);
    else if (name)
        snprintf(text, LEVEL_TEXT, "%s", name);
    else
        snprintf(text, LEVEL_TEXT, "UNKNOWN %d", level);
    return text;
}

static bool describe(struct tool_run *r) {
    struct api_versions_response a;
    char least[LEVEL_TEXT], most[LEVEL_TEXT], now[LEVEL_TEXT], epoch[24] = "-";
    int64_t node = tool_number(r, "node-id", -1);
    if (tool_has(r, "node-id") && node < 0)
        return tool_fail(r, "Invalid node id %lld: must be non-negative.", (long long)node);
    if (!tool_ask_versions(r, (int32_t)node, &a) || !tool_check(r, a.error_code, KSTR_NULL)) return false;
    if (a.finalized_features_epoch >= 0)
        snprintf(epoch, sizeof epoch, "%lld", (long long)a.finalized_features_epoch);
    sort_by(a.supported_features, a.supported_features_n, name);
    for (int32_t i = 0; i < a.supported_features_n; i++) {
        const struct api_versions_response_supported_feature_key *f = &a.supported_features[i];
        int16_t level = 0;
        for (int32_t k = 0; k < a.finalized_features_n; k++)
            if (kstr_equal(a.finalized_features[k].name, f->name))
                level = a.finalized_features[k].max_version_level;
        printf("Feature: %-40.*s  SupportedMinVersion: %-15s  SupportedMaxVersion: %-15s  "
               "FinalizedVersionLevel: %-15s  Epoch: %s\n",
               f->name.len, f->name.s, level_text(f->name, f->min_version, least),
               level_text(f->name, f->max_version, most), level_text(f->name, level, now), epoch);
    }
    return true;
}

/* ---- upgrade, downgrade, disable ---- */

/* Sets a feature's level; false: it was already set. */
static bool put(struct update_features_request *q, struct kstr feature, int16_t level) {
    for (int32_t i = 0; i < q->feature_updates_n; i++)
        if (kstr_equal(q->feature_updates[i].feature, feature)) {
            q->feature_updates[i].max_version_level = level;
            return false;
        }
    q->feature_updates[q->feature_updates_n++] = (UPDATE){.feature = feature, .max_version_level = level};
    return true;
}

static struct kstr trimmed(const char *from, const char *to) {
    return kstr_strip((struct kstr){from, (int32_t)(to - from)}, " ");
}

/* Parses "name=level". */
static bool parse_level(struct tool_run *r, const char *text, struct kstr *name, int16_t *level) {
    const char *equal = strchr(text, '='), *digits;
    int64_t v;
    if (!equal) return tool_fail(r, "Can't parse feature=level string %s: equals sign not found.", text);
    *name = trimmed(text, equal);
    digits = admin_cstr(&r->admin, trimmed(equal + 1, equal + strlen(equal)));
    if (cli_parse_number(digits, INT16_MIN, INT16_MAX, &v))
        return tool_fail(r, "Can't parse feature=level string %s: unable to parse %s as a short.", text,
                         digits);
    *level = (int16_t)v;
    return true;
}

static bool parse_release(struct tool_run *r, const char *text, int16_t *level) {
    *level = metadata_version_parse(text);
    return *level || tool_fail(r, "Unknown metadata.version '%s'. Supported metadata.version are: %s", text,
                               metadata_version_names());
}

/* Sets every feature to the level of a new cluster of the release. An upgrade skips features that the release
 * does not have. */
static bool put_release(struct tool_run *r, struct update_features_request *q, const char *release,
                        bool upgrade) {
    int16_t mv, level;
    if (!parse_release(r, release, &mv)) return false;
    put(q, KSTR(METADATA_VERSION), mv);
    for (int i = 0; i < FEATURES; i++)
        if ((level = feature_default(feature_find(in_order[i]), mv)) || !upgrade)
            put(q, kstr_of(in_order[i]), level);
    return true;
}

static bool put_named(struct tool_run *r, struct update_features_request *q, bool disable) {
    const char *text, *release = disable ? NULL : tool_get(r, "metadata");
    struct kstr name;
    int16_t level = 0;
    if (release) {
        puts(" `metadata` flag is deprecated and may be removed in a future release.");
        if (!parse_release(r, release, &level)) return false;
        put(q, KSTR(METADATA_VERSION), level);
    }
    for (int at = 0; (text = tool_next(r, "feature", &at));) {
        if (disable)
            name = kstr_of(text);
        else if (!parse_level(r, text, &name, &level))
            return false;
        if (!put(q, name, level))
            return tool_fail(r, "Feature %.*s was specified more than once.", name.len, name.s);
    }
    return true;
}

/* The result for one feature: the error of the whole response, or its own. */
static bool check_one(struct tool_run *r, const struct update_features_response *a, struct kstr feature) {
    for (int32_t i = 0; !a->error_code && i < a->results_n; i++)
        if (kstr_equal(a->results[i].feature, feature))
            return tool_check(r, a->results[i].error_code, a->results[i].error_message);
    return tool_check(r, a->error_code, a->error_message);
}

static bool report(struct tool_run *r, struct update_features_request *q,
                   const struct update_features_response *a) {
    bool disable = !strcmp(r->command, "disable");
    int failed = 0;
    sort_by(q->feature_updates, q->feature_updates_n, feature);
    for (int32_t i = 0; i < q->feature_updates_n; i++) {
        const UPDATE *u = &q->feature_updates[i];
        char to[24] = "";
        if (!disable) snprintf(to, sizeof to, " to %d", u->max_version_level);
        if (check_one(r, a, u->feature)) {
            printf("%.*s %s %sd%s.\n", u->feature.len, u->feature.s, q->validate_only ? "can be" : "was",
                   r->command, to);
            continue;
        }
        printf("%s not %s %.*s%s. %s\n", q->validate_only ? "Can" : "Could", r->command, u->feature.len,
               u->feature.s, to, r->why);
        failed++;
    }
    return !failed || tool_fail(r, "%d out of %d operation(s) failed.", failed, q->feature_updates_n);
}

static bool change(struct tool_run *r) {
    struct update_features_request q;
    struct update_features_response a;
    const char *release = tool_get(r, "release-version");
    bool upgrade = !strcmp(r->command, "upgrade"), disable = !strcmp(r->command, "disable");
    update_features_request_init(&q);
    q.timeout_ms = CALL_MS;
    q.validate_only = tool_has(r, "dry-run");
    q.feature_updates = tool_array(r, r->settings_n + FEATURES, sizeof *q.feature_updates);
    if (release && !disable && (tool_has(r, "metadata") || tool_has(r, "feature")))
        return tool_fail(r, "Can not specify `release-version` with other feature flags.");
    if (release && !disable ? !put_release(r, &q, release, upgrade) : !put_named(r, &q, disable))
        return false;
    if (!q.feature_updates_n) return tool_fail(r, "You must specify at least one feature to %s", r->command);
    for (int32_t i = 0; i < q.feature_updates_n; i++)
        q.feature_updates[i].upgrade_type = upgrade                 ? UPGRADE
                                            : tool_has(r, "unsafe") ? UNSAFE_DOWNGRADE
                                                                    : SAFE_DOWNGRADE;

    tool_sort_by(r, q.feature_updates, q.feature_updates_n, feature, 0);
    return tool_ask_controller(r, API_UPDATE_FEATURES, &q, &a) && report(r, &q, &a);
}

/* ---- what this release knows ---- */

static bool version_mapping(struct tool_run *r) {
    const char *release = tool_get(r, "release-version");
    int16_t mv;
    if (!release) release = metadata_version_name(MV_LATEST);
    if (!parse_release(r, release, &mv)) return false;
    printf("metadata.version=%d (%s)\n", mv, release);
    for (int i = 0; i < FEATURES; i++)
        printf("%s=%d\n", in_order[i], feature_default(feature_find(in_order[i]), mv));
    return true;
}

static bool dependencies(struct tool_run *r) {
    const char *text;
    struct kstr name;
    int16_t level;
    if (!tool_has(r, "feature")) return tool_usage(r, "argument --feature is required");
    for (int at = 0; (text = tool_next(r, "feature", &at));) {
        if (!parse_level(r, text, &name, &level)) return false;
        if (kstr_is(name, METADATA_VERSION)) {
            const char *release = metadata_version_name(level);
            if (!release) return tool_fail(r, "Unknown metadata.version %d", level);
            printf("%s=%d (%s) has no dependencies.\n", METADATA_VERSION, level, release);
            continue;
        }
        const struct feature *f = feature_find(admin_cstr(&r->admin, name));
        if (!f) return tool_fail(r, "Unknown feature: %.*s", name.len, name.s);
        if (level < 0 || level > f->latest)
            return tool_fail(r, "No feature:%s with feature level %d", f->name, level);
        if (f->needs_mv[level])
            printf("%s=%d requires:\n    %s=%d (%s)\n", f->name, level, METADATA_VERSION, f->needs_mv[level],
                   metadata_version_name(f->needs_mv[level]));
        else
            printf("%s=%d has no dependencies.\n", f->name, level);
    }
    return true;
}

/* ---- the tool ---- */

static const struct tool_option options[] = {
    TOOL_CONNECTION,
    {"bootstrap-controller", TOOL_TEXT, "host:port,...", "the controllers' addresses"},
    {"node-id", TOOL_INT, "id", "describe: the node that is asked"},
    {"metadata", TOOL_TEXT, "release", "upgrade, downgrade: the release whose metadata.version to use"},
    {"release-version", TOOL_TEXT, "release",
     "upgrade, downgrade, version-mapping: set all features to this release's defaults"},
    {"feature", TOOL_TEXT, "name=level", "the feature and its level; disable: its name. May be repeated"},
    {"unsafe", TOOL_FLAG, NULL, "downgrade, disable: even if metadata is lost"},
    {"dry-run", TOOL_FLAG, NULL, "only check"},
    {0},
};
static const struct tool tool = {
    "kafka-features", "This tool manages feature flags in Kafka.", options,
    .commands = "describe upgrade downgrade disable version-mapping feature-dependencies"};

static bool run(struct tool_run *r) {
    if (!strcmp(r->command, "version-mapping")) return version_mapping(r);
    if (!strcmp(r->command, "feature-dependencies")) return dependencies(r);
    return tool_connect_either(r, CALL_MS) && (!strcmp(r->command, "describe") ? describe(r) : change(r));
}

int kafka_features_main(int argc, char **argv) { return tool_main(&tool, argc, argv, run); }
