/* A group's verdict in words: what is so, and what to do. */
#include "api/describe_causes.h"
#include "client/admin/lag.h"
#include "client/admin/words.h"

static const char *or_nothing(const char *text) { return text ? text : ""; }

/* "orders:3" */
static const char *place(struct admin *a, const struct group_lag *l) {
    const struct group_partition *p = &l->view.partitions[l->verdict.worst];
    return or_nothing(arena_printf(&a->arena, "%s:%d", admin_cstr(a, p->topic), p->partition));
}

/* ", read by billing-1 at 10.0.0.7", or nothing */
static const char *reader(struct admin *a, const struct group_lag *l) {
    int32_t member = l->view.partitions[l->verdict.worst].member;
    if (member < 0) return "";
    const struct group_member *m = &l->view.members[member];
    return or_nothing(arena_printf(&a->arena, ", read by %s", format_client(&a->arena, m->client, m->host)));
}

static const char *rebalancing(struct admin *a, const struct group_lag *l) {
    if (!l->facts.rebalancing) return "it rebalances again and again, and reads little in between";
    if (kstr_is(l->view.state, "NotReady"))
        return "its topology is not ready: a topic is missing, or has the wrong number of partitions";
    if (!l->progress || l->progress->awaited_n < 1) return "it is rebalancing";
    const struct describe_causes_response_member *m = l->progress->awaited;
    return arena_printf(&a->arena, "it is rebalancing, and waits for %s%s",
                        format_client(&a->arena, m->client, m->host),
                        l->progress->awaited_n > 1 ? " and others" : "");
}

static const char *stuck(struct admin *a, const struct group_lag *l) {
    const struct partition_facts *f = &l->partitions[l->verdict.worst];
    char time[DURATION_TEXT];
    return arena_printf(&a->arena, "its offset has stayed at %lld of %s for %s%s%s",
                        (long long)l->view.partitions[l->verdict.worst].committed, place(a, l),
                        format_duration(time, f->still_ms), reader(a, l),
                        f->in_transaction ? "; a transaction is still open there" : "");
}

const char *lag_sentence(struct admin *a, const struct group_lag *l) {
    const char *text = NULL;
    switch (l->verdict.cause) {
    case LAG_CAUSES:
    case CAUSE_NONE:
        if (l->verdict.unknown && l->verdict.unknown == l->verdict.added) return "its lag is not known";
        return l->facts.members || l->verdict.worst >= 0 ? "it keeps up"
                                                         : "it has no members, and nothing to read";
    case CAUSE_UNSUBSCRIBED:
        text = arena_printf(&a->arena, "it keeps up, but has offsets of %s, which its members do not read",
                            admin_cstr(a, l->view.partitions[l->verdict.worst].topic));
        break;
    case CAUSE_BEHIND:
        text = arena_printf(&a->arena, "it is slow or stuck, most of all in %s%s", place(a, l), reader(a, l));
        break;
    case CAUSE_SLOW:
        text = arena_printf(&a->arena, "it makes progress, but is behind, most of all in %s%s", place(a, l),
                            reader(a, l));
        break;
    case CAUSE_NEVER_COMMITTED:
        return "it has members, but has never committed an offset, so its position is not known";
    case CAUSE_GONE: return "records are waiting, and it has no members";
    case CAUSE_STUCK: text = stuck(a, l); break;
    case CAUSE_REBALANCING: text = rebalancing(a, l); break;
    }
    return or_nothing(text);
}

static const char *unstick(struct admin *a, const struct group_lag *l, const char *group) {
    const struct group_partition *p = &l->view.partitions[l->verdict.worst];
    if (l->partitions[l->verdict.worst].in_transaction)
        return "consumers with read_committed wait until it ends; find it with `ottla txn find-hanging`";
    return arena_printf(
        &a->arena,
        "look at the consumer's log, and at the record: `ottla consume %s --partition %d --from %lld "
        "--count 1`; to skip it, stop the members and run `ottla group reset %s --topic %s --shift 1 "
        "--execute`",
        format_shell_word(&a->arena, p->topic), p->partition, (long long)p->committed, group,
        format_shell_word(&a->arena, kstr_of(place(a, l))));
}

const char *lag_mend(struct admin *a, const struct group_lag *l) {
    const char *group = format_shell_word(&a->arena, l->view.name), *text = NULL;
    switch (l->verdict.cause) {
    case LAG_CAUSES:
    case CAUSE_NONE: break;
    case CAUSE_UNSUBSCRIBED:
        text = arena_printf(&a->arena, "if it no longer needs them: `ottla %s delete %s --topic %s`",
                            kstr_is(l->view.type, "share") ? "share" : "group", group,
                            format_shell_word(&a->arena, l->view.partitions[l->verdict.worst].topic));
        break;
    case CAUSE_BEHIND:
        text = arena_printf(&a->arena, "to see whether its offsets move: `ottla why group %s --watch 30`",
                            group);
        break;
    case CAUSE_SLOW:
        return l->facts.members && l->facts.members < l->view.partitions_n
                   ? "if the lag does not shrink, add consumers, or make them faster"
                   : "if the lag does not shrink, make the consumers faster, or add partitions and consumers";
    case CAUSE_NEVER_COMMITTED:
        return "unless it keeps its offsets elsewhere, set enable.auto.commit=true, or commit in the "
               "application";
    case CAUSE_GONE:
        text = arena_printf(&a->arena,
                            "start its consumers; if it is no longer needed: `ottla group delete %s`", group);
        break;
    case CAUSE_STUCK: text = unstick(a, l, group); break;
    case CAUSE_REBALANCING:
        text = arena_printf(
            &a->arena,
            "`ottla why group %s` lists who came and left; a member must poll within max.poll.interval.ms",
            group);
        break;
    }
    return or_nothing(text);
}
