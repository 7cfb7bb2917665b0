/* Each two neighbours in a series have a vote on its direction, if one of them is new or has just been
 * rotated. Others have none, since a copy of the folder may have given them any times. */
#include "services/collect/files/order.h"

enum { NS_PER_MS = 1000000, NS_PER_SECOND = 1000000000 };

/* A compressed file may have the time of its compression. But the oldest files are compressed first. */
static int compare_times(const struct member *x, const struct member *y) {
    int order = (x->parsed.compression == NAME_UNCOMPRESSED) - (y->parsed.compression == NAME_UNCOMPRESSED);
    if (order) return order;
    if (x->stat.mtime_ns != y->stat.mtime_ns) return x->stat.mtime_ns < y->stat.mtime_ns ? -1 : 1;

    int64_t x_birth_ns = x->stat.identity.birth_ns, y_birth_ns = y->stat.identity.birth_ns;
    return (x_birth_ns > y_birth_ns) - (x_birth_ns < y_birth_ns);
}

static int compare_names(const struct member *x, const struct member *y) {
    int order = name_compare_age(&x->parsed, &y->parsed);

    if (x->is_reversed && name_differs_in_count(&x->parsed, &y->parsed)) return -order;
    return order ? order : strverscmp(x->path, y->path);
}

static int compare_members(const void *a, const void *b, void *context) {
    const struct plan *plan = context;
    const struct member *x = a, *y = b;

    int order = name_is_base(&x->parsed) - name_is_base(&y->parsed);
    if (!order) order = x->parsed.is_temporary - y->parsed.is_temporary;
    if (!order && (plan->is_ordered_by_time || x->parsed.is_temporary)) order = compare_times(x, y);
    return order ? order : compare_names(x, y);
}

void order_sort_members(struct plan *plan) {
    vec_each (member, &plan->members) {
        member->is_reversed = plan->reversed & 1U << member->parsed.suffix;
        if (plan->is_ordered_by_time || member->parsed.is_temporary)
            foreign_stat(member->path, &member->stat);
    }
    if (plan->members.n > 1)
        qsort_r(plan->members.at, (size_t)plan->members.n, sizeof *plan->members.at, compare_members, plan);
}

static bool has_vote(const struct member *member) {
    if (member->parsed.is_temporary) return false;

    /* An archive counts as a copy while its deleted source is held open, and all older files may be such. */
    if (member->role == MEMBER_KNOWN)
        return !member->fate->generation->original || member->parsed.compression != NAME_UNCOMPRESSED;
    return member->role == MEMBER_NEW || member->role == MEMBER_SKIPPED;
}

static int is_just_rotated(const struct member *member) {
    return member->fate && member->fate->generation->flags & IS_LIVE;
}

/* A writer that has not been notified keeps writing to a renamed file, so that file counts with the time it
 * had before. */
static int64_t written_ns_of(const struct member *member) {
    const struct fate *fate = member->fate;
    return fate && !fate->has_moved ? fate->generation->stat.mtime_ns : member->stat.mtime_ns;
}

/* Is it a newly rotated file beside a compressed one? Then it is the newer of the two, even if the other's
 * compression has ended after its last line. */
static bool awaits_compression(const struct plan *plan, const struct member *member,
                               const struct member *other) {
    if (member->fate || member->stat.mtime_ns / NS_PER_MS <= plan->follower->since_ms) return false;
    return member->parsed.compression == NAME_UNCOMPRESSED && other->parsed.compression != NAME_UNCOMPRESSED;
}

/* -1: a is older; 1: b is; 0: unknown. */
static int compare_by_evidence(const struct plan *plan, const struct member *a, const struct member *b) {
    if (a->fate && b->fate) return is_just_rotated(a) - is_just_rotated(b);
    if (awaits_compression(plan, a, b)) return 1;
    if (awaits_compression(plan, b, a)) return -1;

    /* Some compressors keep only the second of a file's time. */
    int64_t x = written_ns_of(a), y = written_ns_of(b);
    int64_t unit_ns = x % NS_PER_SECOND && y % NS_PER_SECOND ? 1 : NS_PER_SECOND;
    if (x / unit_ns != y / unit_ns) return x < y ? -1 : 1;
    return is_just_rotated(b) - is_just_rotated(a);
}

unsigned order_judge(struct plan *plan) {
    int against[NAME_BARE + 1] = {0};
    const struct member *previous = NULL;
    if (plan->is_ordered_by_time) return plan->reversed;

    vec_each (member, &plan->members) {
        if (!has_vote(member)) continue;
        if (previous && name_differs_in_count(&previous->parsed, &member->parsed))
            against[member->parsed.suffix] += compare_by_evidence(plan, previous, member);
        previous = member;
    }

    unsigned reversed = plan->reversed;
    for (int suffix = 0; suffix < NAME_BARE; suffix++)
        if (against[suffix] > 0) reversed ^= 1U << suffix;
    return reversed;
}
