/* Private to links/: what a task knows of one link, and the steps that its driver and the verbs share. The
 * task's thread.
 *
 * A step returns false if it has not done all of its work. `problem` then says why, unless an earlier step
 * has left one there. Every step can be repeated. */
#ifndef OTTLA_NODE_SERVER_LINKS_WORK_H
#define OTTLA_NODE_SERVER_LINKS_WORK_H

#include "api/alter_mirrors.h"
#include "api/describe_links.h"
#include "api/metadata.h"
#include "base/hashmap.h"
#include "kafka/link/operations.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/links.h"
#include "node/server/links/brokers.h"

struct mirror_commits_request;
struct mirror_commits_response;
struct re2_pattern;
struct source_groups;

typedef struct metadata_response_metadata_response_topic source_topic;
typedef struct describe_links_response_partition partition_report;
typedef struct describe_links_response_topic topic_report;

enum { WORK_PROBLEM_MAX = 700 };

#define SOURCE_OFFSETS_TOPIC "__consumer_offsets"

/* A topic of the source with the state of connectors. */
struct connect_topic {
    const char *name;
    bool is_carried; /* the carrier copies what it holds */
};

struct work {
    struct task *task;
    const char *name;     /* the link's name; borrowed */
    int64_t deadline_ms;  /* monotonic: no step waits much longer */
    struct arena scratch; /* for requests and responses; the owner resets it between steps */
    int16_t error;        /* the Kafka error code that goes with `problem` */
    char problem[WORK_PROBLEM_MAX];

    /* This cluster, until the next work_refresh. */
    struct image *image;
    struct link_config link;
    struct linked_topic *topics; /* all that have the link's key, also the ended ones; by name */
    int32_t topics_n;
    struct arena view, secrets;
    struct link_brokers *own;

    /* What its brokers have reported, until the next progress_gather. */
    struct hashmap reports;                            /* a topic's name → topic_report */
    const struct describe_links_response_link *driven; /* the report of the link's driver, or NULL */
    VEC(int32_t) silent;                               /* brokers that have not answered */
    bool brokers_agree; /* the others know the same states of the link and of its topics */
    struct arena reports_arena;
    bool wants_acl_report; /* in `driven` */

    /* The source; its topics last until the next work_read_source. */
    struct link_brokers *source;
    struct re2_pattern *topic_pattern, *group_pattern; /* NULL: the default */
    char *topic_pattern_text;
    const struct metadata_response *metadata; /* NULL: not read */
    int64_t metadata_ms;                      /* when it was asked for; monotonic */
    struct hashmap source_topics;             /* name → source_topic */
    struct arena source_arena;
    /* The state topics of its separate workers (client/service_copy/renamed.h), or NULL. */
    char *worker_topics[3];
    uint64_t worker_topics_digest; /* a hash of the source's topic names when those were looked up */
    VEC(struct connect_topic) connect_topics; /* others that get no mirror (connect_topics.h) */
    struct hashmap config_scans;              /* private to config_scans.c */
    int64_t config_scans_ms;                  /* monotonic: when the oldest of those began */
    struct source_groups *groups;
    bool checks_commits; /* new ones are not written before holds.h has released them */
};

static inline struct kstr linked_name(const struct linked_topic *t) {
    return (struct kstr){t->topic->name, t->topic->name_len};
}

/* ---- work.c ---- */

void work_init(struct work *w, struct task *task, const char *name, int64_t deadline_ms);
void work_free(struct work *w);

/* Keeps the first problem. Returns false. */
bool work_fail(struct work *w, int16_t error, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* A copy of a problem for a response, without a character that its buffer has cut in two. */
struct kstr work_sentence(struct arena *a, const char *text);
/* Forgets the problem. */
void work_clear(struct work *w);
/* After a step that failed: pauses and forgets the problem. False: the time is over, or the node stops. */
bool work_retry(struct work *w);
/* `most_ms`, or the time until the deadline if that is less. */
int work_timeout(const struct work *w, int most_ms);

/* Takes the newest metadata. False: it has no link of this name, or one with another id than before. */
bool work_refresh(struct work *w);
const struct linked_topic *work_topic(const struct work *w, struct kstr name); /* NULL: none */

/* A registered broker whose level of links is below this one's; -1: there is none. */
int32_t work_older_broker(const struct work *w);

/* Prepares the connections to the source, and the expressions, by these settings. Connects later. */
bool work_open_source(struct work *w, const struct link_config *link);
void work_close_source(struct work *w);
/* Fails if work_open_source could not use the properties of w->link now. */
bool work_check_properties(struct work *w);
/* Reads the source's brokers and all of its topics. */
bool work_read_source(struct work *w);
const source_topic *work_source_topic(const struct work *w, struct kstr name); /* NULL: none */
/* The same, but only if it is the topic that has been mirrored, as far as ids show. */
const source_topic *work_source_of(const struct work *w, const struct linked_topic *t);
/* Asks any broker of the source. NULL: none answers. The response is in `scratch`. */
void *work_ask_source(struct work *w, int16_t key, const void *request);
/* Asks all brokers of w->metadata at once. Returns their calls in that order, in `scratch`. */
const struct broker_call *work_ask_all(struct work *w, int16_t key, const void *request, int most_ms);
/* The source's brokers as for struct link_config, followed by some of the `earlier` ones; in `scratch`. NULL:
 * `earlier` has them all. */
const char *work_source_brokers(struct work *w, const char *earlier);
/* Does the link's expression choose this name? */
bool pattern_chooses(const struct re2_pattern *pattern, struct kstr name);

/* ---- changes.c: AlterMirrors ---- */

/* A request about w->link with room for so many topics, in `scratch`; -1: it is about all topics. */
struct alter_mirrors_request *change_begin(struct work *w, enum mirrors_operation operation, int32_t room);
/* Adds a topic of the link, in the state in which it is now. */
struct alter_mirrors_request_topic *change_add(struct alter_mirrors_request *q, const struct linked_topic *t);
struct alter_mirrors_request_topic *change_add_name(struct alter_mirrors_request *q, struct kstr name);
/* Sets the request's link, its id and its value. */
void change_set_link(struct work *w, struct alter_mirrors_request *q, const struct link_config *link);
/* Sends it to this cluster's controller, or to that of the source, until all is done. NULL: the request as a
 * whole has failed. The caller looks at the topics' errors. */
const struct alter_mirrors_response *change_send(struct work *w, const struct alter_mirrors_request *q);
const struct alter_mirrors_response *change_send_to_source(struct work *w,
                                                           const struct alter_mirrors_request *q);
/* Is there a response, and no error in it? */
bool change_succeeded(struct work *w, const struct alter_mirrors_response *r);
/* Waits a few seconds at most until node_image has a change that the controller has made. */
void change_await(struct work *w, const struct alter_mirrors_request *q);
/* Sends it unless it lists no topic, fails at any error, and awaits it. */
bool change_apply(struct work *w, const struct alter_mirrors_request *q);

/* ---- report.c, progress.c: DescribeLinks ---- */

/* Any thread that may wait for a log's lock. What this broker knows itself; in the arena. */
void report_own(struct node *n, const struct describe_links_request *in, struct arena *a,
                struct describe_links_response *out);
/* Asks all running brokers at once. What a silent one would have reported stays unknown. */
void progress_gather(struct work *w, bool with_epochs);
/* What the partition's leader has reported; never NULL. */
const partition_report *progress_of(const struct work *w, const struct linked_topic *t, int32_t partition);
/* A topic's state, and the sums over its partitions; in `scratch`. */
topic_report progress_sum(struct work *w, const struct linked_topic *t);
/* Above all producer ids in the mirrors; 0: there is none. */
int64_t progress_next_producer_id(const struct work *w);
bool progress_is_silent(const struct work *w, int32_t broker);

/* ---- topics.c ---- */

/* A topic that the link would copy but cannot. */
struct left_topic {
    const char *name, *reason;
    bool is_own;        /* no fault of the link: this cluster has a topic of that name, or it is not wanted */
    bool is_name_taken; /* the first of those */
};

struct left_topics {
    VEC_OF(struct left_topic);
};

/* Is it one that the link is to copy? */
bool topics_chooses(const struct work *w, const source_topic *source);
bool topics_chooses_name(const struct work *w, struct kstr name);
/* Has the source a schema registry that the link's pattern leaves out? False if the source is not read. */
bool topics_leave_out_schemas(const struct work *w);
/* Any thread. Sets topicDefaults, in the arena. */
void topics_report_defaults(struct node *n, struct arena *a, struct describe_links_response *out);
/* After work_read_source: creates mirrors, adds partitions and raises epochs, and with `configs` compares the
 * configurations of all mirrors. Adds to *left, whose texts are in `scratch`. Refreshes. */
bool topics_sync(struct work *w, bool configs, struct left_topics *left);

/* ---- groups.c, commits.c ---- */

/* After work_read_source: reads the commits at every broker of the source that is not still being read, and
 * waits at most this long. Later answers count when they come. With `stable`, it is a failure if a
 * transaction has commits pending. Returns the monotonic time before which all commits are known; 0: none
 * is. */
int64_t groups_read(struct work *w, int wait_ms, bool stable);
/* After the source's connections were closed. NULL is allowed. */
void groups_free(struct source_groups *groups);
/* Forgets when each commit that was read has last changed. NULL is allowed. */
void groups_forget_ages(struct source_groups *groups);
/* Has the last pass at some broker ended with an error? NULL is allowed. */
bool groups_have_failed(const struct source_groups *groups);

struct commits_outcome {
    int32_t busy_groups; /* left alone, because they have members here */
    const char *busy_example;
    bool held_back; /* a commit is beyond what its mirror has so far */
    bool outdated;  /* one was read before the link got its commit fence, and must be read again */
};

/* After progress_gather: writes the commits that have changed, or with `all` offers every one again. */
bool commits_write(struct work *w, bool all, struct commits_outcome *outcome);
/* After progress_gather: brings the commits of all groups here back to where these mirrors were cut.
 * is_reversal: they were the source before, and groups_read has just read all commits of the new one. */
bool commits_limit(struct work *w, const struct linked_topic *const *rewinding, int32_t n, bool is_reversal);
/* Sends MirrorCommits to this broker, and waits. Nothing else may use the arena meanwhile. */
const struct mirror_commits_response *commits_ask_own_coordinator(struct work *w,
                                                                  const struct mirror_commits_request *q,
                                                                  struct arena *a);

/* ---- coordinator.c ---- */

/* Any thread. Serves MirrorCommits for the groups that this broker coordinates, and calls `done` on any
 * thread. Until then the arena is not the caller's. out NULL: the arena is full. */
void coordinator_take_commits(struct node *n, const struct mirror_commits_request *in, struct arena *a,
                              void (*done)(void *arg, const struct mirror_commits_response *out), void *arg);

/* ---- driver.c; any thread ---- */

/* The broker that drives the link; -1: none runs. */
int32_t driver_of(const struct image *image, const struct link_config *link);
/* Starts the drivers that this broker lacks. Each ends by itself. */
void drivers_start(struct links *links, const struct image *image);
/* If this broker drives the link: sets syncedAgoMs and error, and appends the topics that are left alone.
 * with_acls: also what it knows of the ACLs. */
void driver_report(struct links *links, bool with_acls, struct arena *a,
                   struct describe_links_response_link *link);
/* If this broker drives the link: sets heldGroups and heldCommitsMs. These groups may commit in transactions,
 * and have here what the source had at that wall-clock time. */
void driver_report_holds(struct links *links, const struct uuid *link_id, struct arena *a,
                         struct mirror_commits_response *out);

#endif
