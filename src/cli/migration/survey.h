/* Private to migration/: what has been found out about a cluster. Only requests that describe are sent. What
 * cannot be read becomes a note too, so that the report never takes silence for agreement. Texts are in the
 * admin's arena. Main thread. */
#ifndef OTTLA_CLI_MIGRATION_SURVEY_H
#define OTTLA_CLI_MIGRATION_SURVEY_H

#include "api/describe_configs.h"
#include "base/vec.h"
#include "client/admin/admin.h"
#include "client/diagnosis/finding.h"

/* Where the cluster keeps its metadata. If nodes differ, the last of these counts. */
enum metadata_mode { MODE_UNKNOWN, MODE_KRAFT, MODE_OTHER, MODE_ZOOKEEPER, MODE_MIGRATING };

enum { RESOURCE_TYPE_TOPIC = 2, RESOURCE_TYPE_BROKER = 4 }; /* in DescribeConfigs */
typedef struct describe_configs_response_describe_configs_result described_settings;
typedef struct describe_configs_response_describe_configs_resource_result described_setting;

/* One finding, with all the nodes or topics to which it applies. */
struct survey_note {
    enum health_severity severity;
    const char *cause, *text, *advice;
    const char *kind; /* "node" or "topic"; NULL: the whole cluster */
    VEC(const char *) names;
};

struct migration_survey {
    struct admin *admin;
    struct metadata_response metadata; /* with all topics that the user may see */
    const char *kind, *name;           /* what is being examined, and so the subject of new notes */

    enum metadata_mode mode;
    int16_t level;              /* the feature level of metadata.version; 0: none */
    bool has_unsupported_level; /* true if any feature has one */
    bool is_too_old_for_links;
    bool may_be_migrating; /* only the active controller knows, and it could not be asked */
    int32_t nodes_read, topics_read;
    VEC(struct survey_note) notes;
};

/* survey.c */
void survey_add_note(struct migration_survey *s, enum health_severity severity, const char *cause,
                     const char *advice, const char *format, ...) __attribute__((format(printf, 5, 6)));
#define SURVEY_ADD_UNCHECKED(s, ...) survey_add_note(s, HEALTH_ADVICE, FINDING_UNKNOWN, __VA_ARGS__)
/* The value of a setting; "" if it has none, or the node hides it. */
const char *survey_setting(struct migration_survey *s, const described_settings *all, const char *name);

#define ADVICE_CHECK_FILE "run `ottla storage info -c server.properties` on that machine"

/* nodes.c: the versions and settings of brokers and controllers. */
void survey_nodes(struct migration_survey *s);
/* settings.c: what ottla would refuse or ignore among the settings of one node in KRaft mode. */
void survey_node_settings(struct migration_survey *s, const described_settings *all);
/* topics.c */
void survey_topics(struct migration_survey *s);

#endif
