/* ottla feature describe|upgrade|downgrade|version-mapping|dependencies: the features that a cluster's nodes
 * agree on. */
#include <stdio.h>
#include <string.h>

#include "api/api_versions.h"
#include "api/update_features.h"
#include "base/sort.h"
#include "cli/admin.h"
#include "cli/cli.h"
#include "cli/manage/config.h"
#include "cli/output.h"
#include "client/text/suggest.h"
#include "kafka/features/version.h"

enum { UPGRADE = 1, SAFE_DOWNGRADE = 2, UNSAFE_DOWNGRADE = 3 };

/* ---- describe ---- */

static int16_t finalized(const struct api_versions_response *r, struct kstr name) {
    for (int32_t i = 0; i < r->finalized_features_n; i++)
        if (kstr_equal(r->finalized_features[i].name, name))
            return r->finalized_features[i].max_version_level;
    return 0;
}

static void show(const struct cli *c, const struct api_versions_response *r) {
    static const char *const headings[] = {"feature", "-finalized", "-least", "-most"};

    struct listing l;
    listing_init(&l, headings, 4);
    for (int32_t i = 0; i < r->supported_features_n; i++) {
        const struct api_versions_response_supported_feature_key *f = &r->supported_features[i];
        int16_t level = finalized(r, f->name);
        bool mv = kstr_is(f->name, METADATA_VERSION);
        listing_begin_row(&l);
        listing_str(&l, "feature", f->name);
        json_int(&l.json, "finalized", level);
        if (mv) json_text(&l.json, "version", metadata_version_name(level));
        if (mv && metadata_version_name(level))
            table_add(&l.table, "%d (%s)", level, metadata_version_name(level));
        else
            table_add(&l.table, "%d", level);
        listing_int(&l, "least", f->min_version);
        listing_int(&l, "most", f->max_version);
    }
    listing_print(&l, c->json);
}

static int ask_features(struct admin *a, struct api_versions_response *r) {
    struct api_versions_request q;
    api_versions_request_init(&q);
    q.client_software_name = KSTR("ottla");
    q.client_software_version = KSTR(OTTLA_VERSION);
    int status = admin_ask(a, API_API_VERSIONS, &q, r);
    if (!status && r->error_code) status = admin_refused("features", r->error_code, KSTR_NULL);
    return status;
}

static int feature_describe(struct cli *c, struct admin *a) {
    struct api_versions_response r = {0};
    int status = ask_features(a, &r);
    if (!status) {
        sort_by(r.supported_features, r.supported_features_n, name);
        show(c, &r);
    }
    return status;
}

/* ---- upgrade and downgrade ---- */

/* It is no error yet, because a newer cluster may have the feature. */
static void note_unknown_feature(struct kstr feature) {
    char name[100], note[500];
    snprintf(name, sizeof name, "%.*s", feature.len, feature.s);
    struct suggestion nearest = suggest_for_name(name);
    suggest_try(&nearest, METADATA_VERSION);
    for (int i = 0; i < features_n; i++) suggest_try(&nearest, features[i].name);

    snprintf(note, sizeof note, "feature '%s' is unknown%s", name, suggest_offer(&nearest));
    if (nearest.best) cli_note(note);
}

/* Parses "metadata.version=30", or with a release: "metadata.version=4.3". */
static int parse_update(const char *text, struct update_features_request_feature_update_key *u) {
    struct kstr value;
    int64_t level;
    if (config_split(text, &u->feature, &value)) return cli_wrong_usage("'%s' is not FEATURE=LEVEL", text);
    note_unknown_feature(u->feature);

    if (cli_parse_number(value.s, INT16_MIN, INT16_MAX, &level)) {
        level = kstr_is(u->feature, METADATA_VERSION) ? metadata_version_parse(value.s) : 0;
        if (level == 0)
            return cli_wrong_usage("'%s' is not a level of %.*s", value.s, u->feature.len, u->feature.s);
    }
    u->max_version_level = (int16_t)level;
    return 0;
}

/* Sets every feature to the level that a new cluster of the release has. */
static int release_updates(const char *release, struct update_features_request *q) {
    int16_t mv = metadata_version_parse(release);
    if (!mv)
        return cli_wrong_usage("'%s' is not a release; it must be one of %s", release,
                               metadata_version_names());
    q->feature_updates[q->feature_updates_n++] = (struct update_features_request_feature_update_key){
        .feature = KSTR(METADATA_VERSION), .max_version_level = mv};
    for (int i = 0; i < features_n; i++)
        if (strcmp(features[i].name, KRAFT_VERSION) != 0)
            q->feature_updates[q->feature_updates_n++] = (struct update_features_request_feature_update_key){
                .feature = kstr_of(features[i].name), .max_version_level = feature_default(&features[i], mv)};
    return 0;
}

/* An upgrade asks for at least a level, so that a script keeps working when new clusters start at a higher
 * one. FEATURE=0 can only mean a downgrade, which the cluster then refuses. */
static int keep_higher_levels(struct admin *a, struct update_features_request *q, bool is_release) {
    struct api_versions_response r = {0};
    int status = ask_features(a, &r);
    for (int32_t i = 0; !status && i < q->feature_updates_n; i++) {
        struct update_features_request_feature_update_key *u = &q->feature_updates[i];
        bool is_level = u->max_version_level >= (kstr_is(u->feature, METADATA_VERSION) ? MV_FIRST : 1);
        if (!is_release && !is_level) continue; /* the cluster refuses it */

        for (int32_t k = 0; k < r.finalized_features_n; k++) {
            int16_t level = r.finalized_features[k].max_version_level;
            if (!kstr_equal(r.finalized_features[k].name, u->feature) || level <= u->max_version_level)
                continue;
            fprintf(stderr, "note: %.*s is already above level %d, and stays at %d\n", u->feature.len,
                    u->feature.s, u->max_version_level, level);
            u->max_version_level = level;
        }
    }
    return status;
}

static void print_updates(const struct update_features_request *q) {
    for (int32_t i = 0; i < q->feature_updates_n; i++) {
        const struct update_features_request_feature_update_key *u = &q->feature_updates[i];
        printf("%.*s %s level %d\n", u->feature.len, u->feature.s,
               q->validate_only ? "can be set to" : "is at", u->max_version_level);
    }
    if (q->validate_only) puts("nothing was changed (--dry-run)");
}

static int change(struct cli *c, int8_t type) {
    struct admin a;
    struct update_features_request q;
    struct update_features_response r = {0};
    const char *release = cli_get(c, "release-version");
    int status = admin_begin(c, &a);
    update_features_request_init(&q);
    q.validate_only = cli_has(c, "dry-run");
    q.feature_updates =
        arena_calloc(&a.arena, (size_t)c->args_n + (size_t)features_n + 1, sizeof *q.feature_updates);
    if (!status && !q.feature_updates) status = cli_fail("too many features");
    if (!status && !release == !c->args_n)
        status = cli_wrong_usage("specify either --release-version or FEATURE=LEVEL, not both");
    if (!status && release) status = release_updates(release, &q);
    for (int i = 0; i < c->args_n && !status; i++)
        status = parse_update(c->args[i], &q.feature_updates[q.feature_updates_n++]);
    for (int32_t i = 0; i < q.feature_updates_n; i++) q.feature_updates[i].upgrade_type = type;
    if (!status && type == UPGRADE) status = keep_higher_levels(&a, &q, release != NULL);
    if (!status) status = admin_ask(&a, API_UPDATE_FEATURES, &q, &r);
    if (!status && r.error_code) status = admin_refused(c->path, r.error_code, r.error_message);
    if (!status && !c->json) print_updates(&q);
    if (!status && c->json) {
        struct json j;
        json_init(&j);
        json_open(&j, '{');
        json_bool(&j, "changed", !q.validate_only);
        for (int32_t i = 0; i < q.feature_updates_n; i++)
            json_int(&j, admin_cstr(&a, q.feature_updates[i].feature),
                     q.feature_updates[i].max_version_level);
        json_close(&j, '}');
        json_print(&j);
    }
    admin_end(&a);
    return status;
}

static int feature_upgrade(struct cli *c) { return change(c, UPGRADE); }
static int feature_downgrade(struct cli *c) {
    return change(c, cli_has(c, "unsafe") ? UNSAFE_DOWNGRADE : SAFE_DOWNGRADE);
}

/* ---- what this release knows; no cluster is asked ---- */

static void print_levels(const struct cli *c, const char *const *names, const int16_t *levels, int n) {
    static const char *const headings[] = {"feature", "-level"};
    struct json j;
    struct table t;
    json_init(&j);
    json_open(&j, '{');
    table_init(&t, headings, 2);
    for (int i = 0; i < n; i++) {
        json_int(&j, names[i], levels[i]);
        table_add(&t, "%s", names[i]);
        table_add(&t, "%d", levels[i]);
    }
    json_close(&j, '}');
    output_print(c->json, &j, &t);
}

enum { MOST = 16 };

static int feature_version_mapping(struct cli *c) {
    const char *names[MOST] = {METADATA_VERSION}, *release = cli_get(c, "release-version");
    int16_t levels[MOST] = {release ? metadata_version_parse(release) : MV_LATEST};
    if (!levels[0])
        return cli_wrong_usage("'%s' is not a release; it must be one of %s", release,
                               metadata_version_names());
    int n = 1;
    for (int i = 0; i < features_n && n < MOST; i++, n++) {
        names[n] = features[i].name;
        levels[n] = feature_default(&features[i], levels[0]);
    }
    print_levels(c, names, levels, n);
    return 0;
}

static int feature_dependencies(struct cli *c) {
    for (int i = 0; i < c->args_n; i++) {
        struct update_features_request_feature_update_key u;
        int status = parse_update(c->args[i], &u);
        if (status) return status;
        char name[64];
        snprintf(name, sizeof name, "%.*s", u.feature.len, u.feature.s);
        const struct feature *f = feature_find(name);
        bool mv = strcmp(name, METADATA_VERSION) == 0;
        if (!f && !mv) return cli_fail("there is no feature %s", name);
        if (u.max_version_level < 0 || (f && u.max_version_level > f->latest) ||
            (mv && !metadata_version_name(u.max_version_level)))
            return cli_fail("%s has no level %d", name, u.max_version_level);
        int16_t needs = f ? f->needs_mv[u.max_version_level] : 0;
        const char *one[] = {METADATA_VERSION};
        if (c->json)
            print_levels(c, one, &needs, needs ? 1 : 0);
        else if (needs)
            printf("%s=%d needs metadata.version=%d (%s)\n", name, u.max_version_level, needs,
                   metadata_version_name(needs));
        else
            printf("%s=%d has no dependencies\n", name, u.max_version_level);
    }
    return 0;
}

/* ---- tables ---- */

#define RELEASE                                                                                              \
    { 'r', "release-version", "RELEASE", "set all features to this release's defaults" }
#define DRY_RUN                                                                                              \
    { 0, "dry-run", NULL, "validate only; change nothing" }
static const struct cli_option upgrade_options[] = {RELEASE, DRY_RUN, {0}};
static const struct cli_option downgrade_options[] = {
    RELEASE, DRY_RUN, {0, "unsafe", NULL, "even if metadata would be lost"}, {0}};
static const struct cli_option mapping_options[] = {
    {'r', "release-version", "RELEASE", "the release (default: the newest)"}, {0}};
static const struct cli_example examples[] = {
    {"ottla feature describe", "show the current levels, and those that the node supports"},
    {"ottla feature upgrade metadata.version=4.4", "upgrade to the level of a release"},
    {"ottla feature downgrade share.version=0", "turn a feature off"},
    {"ottla feature version-mapping -r 4.2", "the levels of a new 4.2 cluster"},
    {"ottla feature dependencies transaction.version=2", "show which other levels it needs"},
    {0},
};
static const struct cli_command commands[] = {
    {"describe", "", "show features", admin_run, NULL, NULL, examples, NULL, CLI_CLIENT | CLI_JSON,
     .with_admin = feature_describe},
    {"upgrade", "[FEATURE=LEVEL...]", "raise levels", feature_upgrade, NULL, upgrade_options, examples, NULL,
     CLI_CLIENT | CLI_JSON, .most = -1},
    {"downgrade", "[FEATURE=LEVEL...]", "lower levels", feature_downgrade, NULL, downgrade_options, examples,
     NULL, CLI_CLIENT | CLI_JSON, .most = -1},
    {"version-mapping", "", "show a release's default levels", feature_version_mapping, NULL, mapping_options,
     examples, NULL, CLI_JSON},
    {"dependencies", "FEATURE=LEVEL...", "show what a level depends on", feature_dependencies, NULL, NULL,
     examples, NULL, CLI_JSON, .least = 1, .most = -1},
    {0},
};
const struct cli_command cli_feature_command = {
    "feature", .summary = "show and change the feature levels of a cluster", .commands = commands};
