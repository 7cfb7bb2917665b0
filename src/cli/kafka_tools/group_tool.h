/* Shared by the tools for consumer, share and streams groups. */
#ifndef OTTLA_CLI_KAFKA_TOOLS_GROUP_TOOL_H
#define OTTLA_CLI_KAFKA_TOOLS_GROUP_TOOL_H

#include "api/consumer_group_describe.h"
#include "cli/kafka_tools/tool.h"
#include "cli/manage/group.h"

/* The differences between these tools. */
struct group_kind {
    const char *word;               /* what messages call such groups: "consumer" */
    const char *type;               /* the type of the groups to list; NULL: consumer groups of both types */
    const char *states;             /* the states that --list --state accepts */
    const char *topic, *all_topics; /* the options that choose offsets */
    bool streams;                   /* StreamsGroupCommand prints some things in its own way */
    /* Leaves in g the partitions to reset, with their committed offsets. false: r->why. */
    bool (*choose)(struct tool_run *r, struct group_view *g);
    /* Commits to[i] for partition i of g. */
    bool (*commit)(struct tool_run *r, const struct group_view *g, const int64_t *to);
    /* Called after a group's offsets were reset; may be NULL. */
    bool (*after)(struct tool_run *r, struct kstr group);
};

/* Connects and runs `act`. As in Kafka's tools, errors are printed to stdout, and the exit status stays 0,
 * except for streams groups. */
bool group_tool_act(struct tool_run *r, const struct group_kind *k, bool (*act)(struct tool_run *r));
/* Rejects wrong command lines that all of the tools reject (tool_usage). */
bool group_tool_check(struct tool_run *r);
/* The order in which the tools iterate over a map of the partitions (tool_hash_order). */
const int32_t *group_tool_order(struct tool_run *r, const struct group_view *g, int32_t room);
/* Sets the target by the option for the new offsets; the earliest if there is none, and for --from-file. */
bool group_tool_target(struct tool_run *r, struct group_reset *reset);
/* Rejects more than one option for the new offsets. */
bool group_tool_check_scenarios(struct tool_run *r);
/* Prints a line to stdout that begins with " Error: ". */
void group_tool_error(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Changes r->why to the exception that the tool would print; returns false. */
bool group_tool_exception(struct tool_run *r);
/* Describes a group with the API of share or of streams groups. false: r->why. */
bool group_tool_describe(struct tool_run *r, int16_t key, struct kstr name,
                         struct group_describe_response_described_group *d);

/* Is the text one of the comma-separated words, ignoring case? Also true if there are no words. */
bool group_tool_is_among(struct kstr text, const char *words);
/* Are all comma-separated words among the valid ones? */
bool group_tool_words_are(const char *words, const char *valid);
/* The groups of this kind, sorted by name. If --state is given, only those in these states. */
struct list_groups_response_listed_group;
bool group_tool_ask_list(struct tool_run *r, const struct group_kind *k,
                         struct list_groups_response_listed_group **v, int32_t *n);
/* Runs --list for a kind with a type. */
bool group_tool_list(struct tool_run *r, const struct group_kind *k);
/* The groups of --group or --all-groups, from the arena. false: r->why, here and below. */
bool group_tool_named(struct tool_run *r, const struct group_kind *k, struct kstr **v, int32_t *n);
/* Adds the partitions of "topic" or "topic:0,1" to g. Sets r->status if the text is wrong, and r->code if the
 * topic does not exist. */
bool group_tool_partitions(struct tool_run *r, const char *text, struct group_view *g);
/* The member's partitions as "a:0,1;b:2", or "-" if it has none. g must be sorted. */
const char *group_tool_assignment(struct tool_run *r, const struct group_view *g, int32_t member);

/* --delete: finds the groups that cannot be deleted, deletes the others, and prints the result. */
struct group_removal {
    struct kstr name;
    const char *why; /* why it cannot be deleted; NULL: it can be, or is */
};
bool group_tool_removable(struct tool_run *r, const struct group_kind *k, struct group_removal **v,
                          int32_t *n);
bool group_tool_remove(struct tool_run *r, struct group_removal *v, int32_t n);
bool group_tool_report(struct tool_run *r, const struct group_kind *k, const struct group_removal *v,
                       int32_t n);
/* Does all of this in one call, for tools that need no steps in between. */
bool group_tool_delete(struct tool_run *r, const struct group_kind *k);
/* --delete-offsets, with OffsetDelete. g: the partitions; NULL: those that the kind's option `topic`
 * names. */
bool group_tool_forget(struct tool_run *r, const struct group_kind *k, struct group_view *g);
/* A kind's `commit`, with OffsetCommit. */
bool group_tool_commit(struct tool_run *r, const struct group_view *g, const int64_t *to);
/* Checks that every partition of g exists. g must be sorted. */
bool group_tool_check_exist(struct tool_run *r, const struct group_view *g);
bool group_tool_reset(struct tool_run *r, const struct group_kind *k);

#endif
