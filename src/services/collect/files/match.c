/* The steps of a plan, in their order:
 *
 *   1. A generation stays with the file that has its identity, if the content still matches.
 *   2. If no member has that identity, the file may be held open, or have a name outside of the family.
 *   3. Otherwise the generation takes the oldest member with its content: a copy, perhaps compressed. Those
 *      with more content choose first, because logs may begin alike.
 *   4. Otherwise it takes a copy that ends before its position: lines were read that came after the copy.
 *   5. A truncated file may have grown to the same beginning again. Its copy shows that by continuing
 *      differently.
 *   6. A member that is left is a copy if it repeats the beginning of the base. All others are new
 *      generations.
 *   7. A new one waits a few seconds if it looks like a copy that rotation is making of another log, as in
 *      old/app.log.1. That log claims the file once the original is gone (layout.h).
 *
 * If two generations have equal content it does not matter which takes which file. */
#include "services/collect/files/match.h"

#include <errno.h>
#include <stdio.h>

#include "base/err.h"
#include "base/io/fs/real_path.h"
#include "base/log.h"
#include "base/mem.h"
#include "services/collect/files/order.h"
#include "services/collect/files/probe.h"
#include "services/collect/files/template.h"

enum { NS_PER_MS = 1000000, NS_PER_SECOND = 1000000000, SHREDDING_MS = 10000, COPYING_MS = 5000 };

static bool is_compressed(const struct member *member) {
    return member->parsed.compression != NAME_UNCOMPRESSED;
}

/* Does it belong to the family by a layout (layout.h)? */
static bool needs_layout(const struct member *member) {
    return member->has_inner_stamp || member->is_in_olddir || member->has_own_form;
}

static bool has_flag(const struct fate *fate, unsigned flag) { return fate->generation->flags & flag; }

static struct member *base_of(struct plan *plan) {
    struct member *last = plan->members.n ? &plan->members.at[plan->members.n - 1] : NULL;
    return last && name_is_base(&last->parsed) ? last : NULL;
}

/* ---- reading ---- */

/* false: the plan is stale, or the member has its reason. Call close_content after true. */
static bool open_member(struct plan *plan, struct member *member, struct content *content) {
    if (member->reason || member->obstacle) return false;

    int fd = follower_open(plan->follower, member->path, &member->stat.identity);
    if (fd == OE_NOTFOUND) plan->is_stale = true;
    if (fd == OE_IO) member->reason = errno;
    if (fd < 0) return false;

    content_init(content, fd, member->parsed.compression);
    if (member->parsed.compression == NAME_GZIP) member->end = content_stated_size(content);
    return true;
}

/* result: of the last read. Returns whether that is positive. */
static bool close_content(struct member *member, struct content *content, int result) {
    if (result < 0) member->reason = errno;
    foreign_close(content->fd);
    content_free(content);
    return result > 0;
}

/* fingerprint_matches, which may leave the work to a probe. */
static int match_in_steps(struct plan *plan, const struct member *member, struct content *content,
                          const struct fingerprint *print) {
    struct fingerprint found = *print;
    int result = fingerprint_head_matches(print, content);
    if (result > 0) result = probe_fingerprint(plan, member, content, print->position, &found);
    return result > 0 ? found.position == print->position && found.tail == print->tail : result;
}

bool plan_member_matches(struct plan *plan, struct member *member, const struct fingerprint *print) {
    struct content content;
    if (!open_member(plan, member, &content)) return false;

    int result = content_is_large_gzip_of(&content, print->position)
                     ? fingerprint_begins_alike(print, &content)
                     : match_in_steps(plan, member, &content, print);
    return close_content(member, &content, result);
}

static bool take_print(struct plan *plan, struct member *member, int64_t position,
                       struct fingerprint *print) {
    struct content content;
    if (!open_member(plan, member, &content)) return false;

    int err = fingerprint_take(print, &content, position);
    return close_content(member, &content, err ? err : 1);
}

static bool descriptor_matches(int fd, const struct fingerprint *print) {
    struct content content;
    content_init(&content, fd, NAME_UNCOMPRESSED);
    int result = fingerprint_matches(print, &content);
    content_free(&content);
    return result > 0;
}

/* Is all of the member's content the beginning of the file with this descriptor? */
static bool repeats(struct plan *plan, struct member *member, int fd, int64_t size) {
    struct content content;
    struct fingerprint print;
    if (!open_member(plan, member, &content)) return false;

    int err = fingerprint_take(&print, &content, 0);
    if (!err && fingerprint_is_empty(&print)) member->was_compared_empty = true;
    bool is_same = !err && !fingerprint_is_empty(&print) && descriptor_matches(fd, &print);
    if (is_same && !content_is_large_gzip_of(&content, size)) {
        int result = probe_fingerprint(plan, member, &content, INT64_MAX, &print);
        if (result < 0) err = result;
        is_same = result > 0 && descriptor_matches(fd, &print);
        if (is_same) member->end = print.position;
    }
    return close_content(member, &content, err ? err : is_same);
}

/* The same for a file that is not open. One that has lost its name makes the plan stale. */
static bool repeats_file(struct plan *plan, struct member *member, const char *path,
                         const struct foreign_stat *stat) {
    int fd = follower_open(plan->follower, path, &stat->identity);
    if (fd == OE_NOTFOUND) plan->is_stale = true;
    if (fd == OE_IO) member->reason = errno; /* it cannot be judged now */
    if (fd < 0) return false;

    bool is_same = repeats(plan, member, fd, stat->size);
    foreign_close(fd);
    return is_same;
}

/* ---- the members ---- */

static void parse_name(const struct family *family, struct member *member) {
    if (!strcmp(member->path, family->name)) {
        member->parsed = (struct rotated_name){strlen(family->base), NAME_BARE, NAME_UNCOMPRESSED};
        return;
    }

    char base[NAME_BYTES];
    member->parsed = name_parse(member->name);
    member->has_own_form = !name_has_base(member->name, family->base) || !strcmp(member->name, family->base);
    if (member->has_own_form)
        member->parsed.suffix = NAME_DATED;
    else if (member->parsed.base_len != strlen(family->base))
        member->has_inner_stamp = name_parse_inner(member->name, &member->parsed, base);
}

static void add_members(struct plan *plan, struct listed_files *files, bool are_guesses) {
    const struct family *family = plan->family;

    vec_each (file, files) {
        if (file->family != family) continue;

        struct member member = {xstrdup(file->path), .is_guess = are_guesses};
        member.name = member.path + (file->name - file->path);
        member.is_in_olddir = !listed_file_is_in(file, family->folder);
        parse_name(family, &member);
        member.obstacle = decompressor_obstacle(member.parsed.compression);
        plan->is_ordered_by_time |=
            member.has_own_form || (family->template && template_has_varying_folder(family->template));
        vec_push(&plan->members, member);
    }
}

/* Sizes are measured newest first, as for any turn at reading. */
static void measure_members(struct plan *plan) {
    for (int i = plan->members.n - 1; i >= 0; i--) {
        struct member *member = &plan->members.at[i];
        int err = foreign_stat(member->path, &member->stat);
        if (err == OE_IO) member->reason = errno;
        if (err == OE_NOTFOUND || (!err && member->stat.kind != FOREIGN_REGULAR)) plan->is_stale = true;
        member->serial = ++plan->follower->last_serial;
    }
}

/* A compressor deletes its source when it is done. A younger file with that name is not its source. */
static bool is_being_compressed(struct plan *plan, const struct member *target) {
    size_t len = (size_t)(target->name - target->path) + name_plain_length(target->name);
    vec_each (source, &plan->members) {
        if (source == target || strlen(source->path) != len || memcmp(source->path, target->path, len) != 0)
            continue;

        /* app.log.tmp is the log on its way out, and no product of the base. */
        if (name_is_base(&source->parsed) && !is_compressed(target)) return false;
        return source->stat.identity.birth_ns <= target->stat.identity.birth_ns;
    }
    return false;
}

/* The name of a temporary source does not tell its target, so the content must. */
static bool is_made_of_temporary(struct plan *plan, struct member *target) {
    vec_each (source, &plan->members) {
        if (!source->parsed.is_temporary || is_compressed(source) || source->reason) continue;
        if (source->stat.mtime_ns > target->stat.mtime_ns) continue;
        if (repeats_file(plan, target, source->path, &source->stat)) return true;
    }
    return false;
}

/* Is another member being copied or compressed into it? Then the lines are read from that one. */
static bool is_in_the_making(struct plan *plan, struct member *member) {
    if (name_is_base(&member->parsed)) return false;
    if (member->parsed.is_temporary) return is_compressed(member) || is_being_compressed(plan, member);
    return is_being_compressed(plan, member) || is_made_of_temporary(plan, member);
}

static bool has_newer_link(const struct plan *plan, const struct member *member) {
    if (member->stat.links < 2) return false;

    for (const struct member *other = member + 1; other < plan->members.at + plan->members.n; other++)
        if (file_identity_equal(&other->stat.identity, &member->stat.identity)) return true;
    return false;
}

static bool is_free(const struct member *member) {
    return member->role == MEMBER_UNDECIDED && !member->reason && !member->obstacle;
}

/* Is the member known to be a copy of this generation? */
static bool is_copy_of(const struct member *member, const struct fate *fate) {
    return member->fate && member->fate->generation->original == fate->generation->serial;
}

static void pair(struct fate *fate, struct member *member) {
    if (member->fate) { /* a copy gives way to its original */
        member->fate->member = NULL;
        member->fate->is_replaced = true;
    }
    member->role = MEMBER_KNOWN;
    member->fate = fate;
    fate->member = member;
    fate->has_moved = !file_identity_equal(&member->stat.identity, &fate->generation->stat.identity);
}

/* ---- step 1 ---- */

static bool is_unchanged(const struct generation *g, const struct foreign_stat *stat) {
    return g->flags & IS_VERIFIED && stat->size == g->stat.size && stat->mtime_ns == g->stat.mtime_ns;
}

static bool still_has_content(struct plan *plan, const struct fate *fate, struct member *member) {
    const struct generation *g = fate->generation;
    if (is_unchanged(g, &member->stat)) return true;

    /* Only the head is known of most closed ones. */
    if (has_flag(fate, IS_CLOSED) && member->stat.size != g->stat.size) return false;
    return plan_member_matches(plan, member, &g->print);
}

static void find_by_identity(struct plan *plan, struct fate *fate) {
    const struct generation *g = fate->generation;

    vec_each (member, &plan->members) {
        if (member->role != MEMBER_UNDECIDED) continue;
        if (!file_identity_equal(&member->stat.identity, &g->stat.identity)) continue;

        /* A copy that has grown was in the making, and is judged again. */
        if (fingerprint_is_empty(&g->print) || (g->original && member->stat.size != g->stat.size)) {
            fate->is_replaced = true;
            member->was_live = has_flag(fate, WAS_LIVE);
        } else if (still_has_content(plan, fate, member) || member->reason) {
            pair(fate, member);
        } else {
            fate->is_overwritten = true;
            fate->was_cut = has_flag(fate, IS_LIVE);
        }
        return;
    }
}

/* ---- step 2 ---- */

static bool is_lost(const struct fate *fate) {
    return !fate->member && !fate->is_replaced && !fate->is_held && !fate->stray_path;
}

/* Does the open file still have the generation's content? One that was empty has whatever is there now. */
static bool examine_stray(struct fate *fate, int fd) {
    if (foreign_stat_open(fd, &fate->stat)) return false;
    if (!fingerprint_is_empty(&fate->print)) return descriptor_matches(fd, &fate->print);

    struct content content;
    content_init(&content, fd, NAME_UNCOMPRESSED);
    int err = fingerprint_take(&fate->print, &content, 0);
    content_free(&content);
    return !err;
}

static void try_stray_path(struct plan *plan, struct fate *fate, const char *path) {
    const struct generation *g = fate->generation;
    int fd = follower_open(plan->follower, path, &g->stat.identity);
    if (fd < 0) return;

    if (examine_stray(fate, fd)) fate->stray_path = xstrdup(path);
    foreign_close(fd);
}

static void find_stray(struct plan *plan, struct fate *fate, struct listed_files *files) {
    const struct generation *g = fate->generation;
    if (!is_lost(fate) || fate->is_overwritten || has_flag(fate, IS_CLOSED | IS_GONE)) return;

    /* An empty file that no writer is known to have had may have been the start of a copy. */
    if (fingerprint_is_empty(&g->print) && !has_flag(fate, WAS_LIVE)) return;

    if (g->fd >= 0) {
        fate->is_held = examine_stray(fate, g->fd);

        /* The descriptor knows only the name by which it was opened, and that may be deleted. */
        char path[REAL_PATH_MAX];
        if (fate->is_held && fate->stat.links > 0 && !real_path_of_fd(g->fd, path))
            try_stray_path(plan, fate, path);
        return;
    }

    if (g->path) try_stray_path(plan, fate, g->path);
    vec_each (file, files) {
        if (fate->stray_path) return;
        if (file->inode == g->stat.identity.inode && file->family != plan->family)
            try_stray_path(plan, fate, file->path);
    }
}

/* Such a file may have been compressed, or copied into the family. */
static void find_copy_of_stray(struct plan *plan, struct fate *fate) {
    if (!fate->is_held && !fate->stray_path) return;
    vec_each (member, &plan->members) {
        if (!is_copy_of(member, fate) || member->fate->generation->end != fate->stat.size) continue;

        /* The copy may have been complete while the file still had the base name. */
        fate->has_new_copy = has_flag(fate, IS_LIVE);
        return;
    }

    vec_each (member, &plan->members) {
        if (!is_free(member) || name_is_base(&member->parsed)) continue;
        if (member->stat.identity.birth_ns < fate->stat.identity.birth_ns) continue;

        bool is_copy = fate->is_held ? repeats(plan, member, fate->generation->fd, fate->stat.size)
                                     : repeats_file(plan, member, fate->stray_path, &fate->stat);
        if (!is_copy || !take_print(plan, member, 0, &member->print)) continue;
        member->role = MEMBER_COPY;
        member->original = fate->generation->serial;
        fate->has_new_copy = true;
        return;
    }
}

/* ---- steps 3 and 4 ---- */

typedef bool member_test(struct plan *plan, struct fate *fate, struct member *member);

static bool has_same_content(struct plan *plan, struct fate *fate, struct member *member) {
    /* Only the head is known of most closed ones. Compressors keep a file's time, at least its second. */
    const struct generation *g = fate->generation;
    int64_t unit_ns = member->stat.mtime_ns % NS_PER_SECOND ? NS_PER_MS : NS_PER_SECOND;
    bool has_same_time = member->stat.mtime_ns / unit_ns == g->stat.mtime_ns / unit_ns;
    return (has_same_time || !has_flag(fate, IS_CLOSED)) && plan_member_matches(plan, member, &g->print);
}

static bool is_shorter_copy(struct plan *plan, struct fate *fate, struct member *member) {
    const struct generation *g = fate->generation;
    if (has_flag(fate, IS_CLOSED) || name_is_base(&member->parsed)) return false;

    /* The beginning alone says little, so there must be a sign that a copy was made. */
    bool was_compressed_earlier = is_compressed(member) && member->stat.mtime_ns <= g->stat.mtime_ns;
    if (!fate->was_cut && !has_flag(fate, WAS_COPIED) && !was_compressed_earlier) return false;

    /* It was made before the lines that it lacks. A later one is of a later generation that begins alike. */
    int64_t made_ns = member->stat.mtime_ns, birth_ns = member->stat.identity.birth_ns;
    if (birth_ns && birth_ns < made_ns) made_ns = birth_ns;
    if (made_ns / NS_PER_SECOND > g->stat.mtime_ns / NS_PER_SECOND + 1) return false;

    struct content content;
    struct fingerprint print = {0};
    if (!open_member(plan, member, &content)) return false;
    int result = fingerprint_begins_alike(&g->print, &content);
    int err = result > 0 ? fingerprint_take(&print, &content, 0) : 0;
    if (result > 0 && !err) result = probe_fingerprint(plan, member, &content, g->print.position, &print);
    if (!close_content(member, &content, err ? err : result)) return false;

    if (print.position == g->print.position && print.head_len >= g->print.head_len) return false;
    fate->print = print;
    return true;
}

/* A generation's file is older than those of the generations after it. Returns the first that is not. */
static struct member *end_of_candidates(struct plan *plan, const struct fate *fate) {
    struct member *end = plan->members.at + plan->members.n;
    if (base_of(plan) && !has_flag(fate, IS_LIVE)) end--;
    if (plan->is_ordered_by_time) return end; /* times change, so that order rules nothing out */

    for (const struct fate *later = fate + 1; later < plan->fates.at + plan->fates.n; later++)
        if (later->member && later->member < end && !later->generation->original) end = later->member;
    return end;
}

/* It is most likely newer than those of the generations before it, but the order may be misjudged. */
static int first_of_candidates(struct plan *plan, const struct fate *fate) {
    int first = 0;
    for (const struct fate *earlier = plan->fates.at; earlier < fate; earlier++) {
        int after = earlier->member ? (int)(earlier->member - plan->members.at) + 1 : 0;
        if (after > first && !earlier->generation->original) first = after;
    }
    return first;
}

/* A layout that is being learned brings old files with it, which may begin alike. */
static bool is_history_for(const struct plan *plan, const struct fate *fate, const struct member *member) {
    if (!needs_layout(member)) return false;
    return member->stat.mtime_ns / NS_PER_MS <= plan->follower->since_ms &&
           member->stat.mtime_ns / NS_PER_SECOND < fate->generation->stat.mtime_ns / NS_PER_SECOND;
}

/* The best of the candidates that passes the test; or NULL. */
static struct member *choose_member(struct plan *plan, struct fate *fate, member_test *test) {
    int candidates = (int)(end_of_candidates(plan, fate) - plan->members.at);

    /* Among several copies, the newest has the most data. A misjudged order must not hide one. */
    for (int i = plan->members.n - 1; i >= 0; i--) {
        struct member *member = &plan->members.at[i];
        if (i >= candidates && name_is_base(&member->parsed)) continue;
        if (is_copy_of(member, fate) && test(plan, fate, member)) return member;
    }

    int first = first_of_candidates(plan, fate);
    for (int i = 0; i < candidates; i++) {
        struct member *member = &plan->members.at[(first + i) % candidates];
        if (has_flag(fate, IS_GONE) && !decompressor_needs_library(member->parsed.compression)) continue;
        if (is_free(member) && !is_history_for(plan, fate, member) && test(plan, fate, member)) return member;
    }
    return NULL;
}

static void find_by_content(struct plan *plan, struct fate *fate, member_test *test) {
    if (!is_lost(fate) || fingerprint_is_empty(&fate->print)) return;
    if (has_flag(fate, IS_GONE) && !has_flag(fate, AWAITS_LIBRARY)) return;

    struct member *member = choose_member(plan, fate, test);
    if (member) pair(fate, member);
}

/* The longer comes first, then one that is still read, then the older. */
static int compare_claims(const void *a, const void *b) {
    const struct fate *x = *(struct fate *const *)a, *y = *(struct fate *const *)b;
    int64_t x_len = x->print.position - x->print.start, y_len = y->print.position - y->print.start;

    if (x_len != y_len) return x_len > y_len ? -1 : 1;
    if (has_flag(x, IS_CLOSED) != has_flag(y, IS_CLOSED)) return has_flag(x, IS_CLOSED) ? 1 : -1;
    return (x > y) - (x < y);
}

static void find_lost_generations(struct plan *plan) {
    VEC(struct fate *) lost = {0};
    vec_each (fate, &plan->fates) {
        if (is_lost(fate)) vec_push(&lost, fate);
    }
    if (lost.n == 0 || plan->members.n == 0) goto out;

    qsort(lost.at, (size_t)lost.n, sizeof(struct fate *), compare_claims);
    vec_each (fate, &lost) find_by_content(plan, *fate, has_same_content);
    for (int i = plan->fates.n - 1; i >= 0; i--) find_by_content(plan, &plan->fates.at[i], is_shorter_copy);
out:
    vec_free(&lost);
}

/* ---- step 5 ---- */

static bool diverges_from_base(struct plan *plan, struct fate *fate, struct member *member) {
    const struct member *base = fate->member;
    if (member->fate && member->fate->generation->end < fate->print.position) return false;

    return plan_member_matches(plan, member, &fate->print) &&
           !repeats_file(plan, member, base->path, &base->stat) && !member->reason;
}

static void follow_diverging_copy(struct plan *plan) {
    struct member *base = base_of(plan);
    struct fate *fate = base && !base->reason ? base->fate : NULL;
    struct member *copy = fate ? choose_member(plan, fate, diverges_from_base) : NULL;
    if (!copy) return;

    base->role = MEMBER_UNDECIDED;
    base->fate = NULL;
    pair(fate, copy);
}

/* ---- step 6 ---- */

static bool is_born_after(const struct member *member, const struct foreign_stat *original) {
    return member->stat.identity.birth_ns > original->identity.birth_ns || !original->identity.birth_ns;
}

static bool is_copy_of_base(struct plan *plan, struct member *member) {
    /* The gzip of the previous generation is younger than the base too, but has that generation's time. */
    struct member *base = base_of(plan);
    if (!base || base->reason || !is_born_after(member, &base->stat)) return false;
    if (is_compressed(member) && member->stat.mtime_ns <= base->stat.identity.birth_ns) return false;
    if (!repeats_file(plan, member, base->path, &base->stat)) return false;

    member->original = base->fate ? base->fate->generation->serial : base->serial;
    if (base->fate) base->fate->has_new_copy = true;
    return true;
}

/* logrotate's `shred` overwrites a file with random bytes, and then empties it, before it deletes it. */
static bool is_noise(struct plan *plan, struct member *member) {
    struct content content;
    return open_member(plan, member, &content) &&
           close_content(member, &content, fingerprint_is_noise(&member->print, &content));
}

/* Its gzip is hidden until it is deleted, and may have lines that come before all newer ones. */
static bool is_being_shredded(struct plan *plan, const struct member *member) {
    if (plan->follower->wall_ms - member->stat.mtime_ns / NS_PER_MS > SHREDDING_MS) return false;
    return member > plan->members.at && is_compressed(member - 1) && member[-1].role == MEMBER_HIDDEN;
}

static void classify_base(struct plan *plan, struct member *base) {
    const struct family *family = plan->family;
    int64_t position =
        family->is_new && family->first_position <= base->stat.size ? family->first_position : 0;

    if (family->has_base && take_print(plan, base, position, &base->print)) base->role = MEMBER_NEW;
}

/* Was this archive created after that of the live generation? Compressions begin in the order of their logs,
 * but a short one may end before a long one. */
static bool was_begun_after_live(const struct plan *plan, const struct member *member) {
    for (int i = 0; i < plan->fates.n; i++) {
        const struct fate *fate = &plan->fates.at[i];
        if (has_flag(fate, IS_LIVE) && fate->member && is_compressed(fate->member))
            return member->stat.identity.birth_ns > fate->member->stat.identity.birth_ns;
    }
    return false;
}

/* Was it last written before the first start, or before the family has taken on its layout? */
static bool is_from_before(const struct plan *plan, const struct member *member) {
    int64_t written_ms = member->stat.mtime_ns / NS_PER_MS;
    if (needs_layout(member)) {
        if (written_ms <= plan->family->plain_history_ms) return true;
        return is_compressed(member) && written_ms <= plan->family->history_ms &&
               !was_begun_after_live(plan, member);
    }

    /* An archive gets no generation while its library is missing. */
    bool may_be_unseen = plan->family->is_new || !plan->family->has_base ||
                         decompressor_needs_library(member->parsed.compression);
    return may_be_unseen && written_ms <= plan->follower->since_ms;
}

/* A release that read only gzip sent the lines of other archives before they were compressed, and kept no
 * generation for them. */
static bool was_sent_before_upgrade(struct plan *plan, struct member *member) {
    if (!is_compressed(member) || member->parsed.compression == NAME_GZIP) return false;
    if (member->stat.mtime_ns / NS_PER_MS <= plan->follower->upgrade_ms) return true;
    if (!plan->family->is_upgraded) return false;

    vec_each (fate, &plan->fates) {
        if (fate->member && fate->member > member) return true;
        if (has_flag(fate, IS_GONE) && fate->print.position > 0 &&
            plan_member_matches(plan, member, &fate->print))
            return true;
    }
    return false;
}

/* Without a base, only matched files are read. One may have been compressed since the last walk. */
static bool is_matched_by_pattern(struct family *family, const struct member *member) {
    char plain[NAME_BYTES];
    snprintf(plain, sizeof plain, "%.*s", (int)name_plain_length(member->name), member->name);
    return family_match_of(family, member->name) || (!family->has_base && family_match_of(family, plain));
}

/* For an archive that has given no byte. It gets no turn at reading, which would report its damage. */
static void tell_if_unreadable(struct plan *plan, struct member *member) {
    struct content content;
    bool may_be_unfinished = llabs(plan->follower->wall_ms - member->stat.mtime_ns / NS_PER_MS) <= COPYING_MS;
    if (plan->is_trial || may_be_unfinished || member->stat.size == 0) return;
    if (!open_member(plan, member, &content)) return;

    if (content_reach(&content, 1) == 0 && content.is_damaged)
        LOG_LIMITED(LOG_WARN, "collect", "%s is left out: it is damaged, or is not one compressed file",
                    member->path);
    close_content(member, &content, 0);
}

static bool is_wanted_unmatched(const struct plan *plan, const struct member *member) {
    /* Any program may leave an app.log.tmp beside the log. */
    if (member->parsed.is_temporary && !member->parsed.has_nanoseconds) return false;
    return plan->family->has_base || plan->is_series;
}

static void classify_rotated(struct plan *plan, struct member *member) {
    struct family *family = plan->family;
    bool is_matched = is_matched_by_pattern(family, member);
    if (!is_matched && !is_wanted_unmatched(plan, member)) return;

    bool is_history = (!is_matched && is_from_before(plan, member)) || was_sent_before_upgrade(plan, member);
    if (member->obstacle) {
        bool is_awaited = !is_history && decompressor_needs_library(member->parsed.compression);
        if (is_matched || is_awaited)
            LOG_LIMITED(LOG_WARN, "collect", "%s is left out: %s", member->path, member->obstacle);
        return;
    }
    if (!take_print(plan, member, 0, &member->print)) {
        bool is_old = member->stat.mtime_ns / NS_PER_MS <= plan->follower->since_ms;
        if (is_history || (is_old && !is_matched)) member->reason = 0; /* nobody has asked for it */
        return;
    }

    if (is_copy_of_base(plan, member)) {
        member->role = MEMBER_COPY;
    } else if (is_noise(plan, member)) {
        plan->is_stale |= is_being_shredded(plan, member);
        if (!plan->is_stale && !member->is_guess)
            LOG_LIMITED(LOG_WARN, "collect", "%s is left out: it has random bytes, not lines", member->path);
        member->role = MEMBER_HIDDEN;
    } else if (fingerprint_is_empty(&member->print) && is_being_shredded(plan, member)) {
        plan->is_stale = true;
    } else if (!is_history) {
        if (is_compressed(member) && fingerprint_is_empty(&member->print)) tell_if_unreadable(plan, member);
        bool has_position = family->is_new && is_matched && family->first_position <= member->stat.size;
        if (has_position) take_print(plan, member, family->first_position, &member->print);
        member->role = MEMBER_NEW;
    } else if (is_compressed(member)) {
        member->role = MEMBER_SKIPPED;
    } else if (take_print(plan, member, INT64_MAX, &member->print)) {
        member->role = MEMBER_NEW; /* at its end: its writer may not have been notified yet */
    }
    if (member->reason) member->role = MEMBER_UNDECIDED;
}

/* An editor, or rsync, replaces the file by one that has all of its content. If the name was seen to be
 * missing in between, the file is new. */
static void follow_replacement(struct plan *plan, struct member *base) {
    vec_each (fate, &plan->fates) {
        if (!fate->is_held || fate->stray_path || !has_flag(fate, IS_LIVE) || !fate->generation->path)
            continue;
        if (fate->has_new_copy || fingerprint_is_empty(&fate->generation->print)) continue;

        struct content content;
        struct fingerprint whole;
        content_init(&content, fate->generation->fd, NAME_UNCOMPRESSED);
        int err = fingerprint_take(&whole, &content, INT64_MAX);
        content_free(&content);
        if (err || !plan_member_matches(plan, base, &whole)) continue;

        fate->is_held = false;
        pair(fate, base);
        return;
    }
}

/* server.1 and server.2 may be two logs. But app.log.0 and app.log.1 are one. That shows if the newest known
 * file has left the name that a pattern matches, and a file that is younger than the first start has it. */
static bool shows_series(struct plan *plan) {
    if (plan->family->has_base || plan->fates.n == 0) return false;

    const struct generation *newest = plan->fates.at[plan->fates.n - 1].generation;
    bool has_left = false, has_successor = false;
    vec_each (member, &plan->members) {
        int64_t birth_ns = member->stat.identity.birth_ns;
        bool is_young = !birth_ns || birth_ns / NS_PER_MS >= plan->follower->since_ms;
        bool has_newest = file_identity_equal(&member->stat.identity, &newest->stat.identity) ||
                          member->original == newest->serial ||
                          (member->fate && member->fate->generation == newest);

        if (family_match_of(plan->family, member->name))
            has_successor |= is_free(member) && is_young;
        else
            has_left |= has_newest;
    }
    return has_left && has_successor;
}

/* An empty file repeats nothing. If its first bytes came after a comparison, it may be a copy after all.
 * Later growth must not hold up the plan, since a rotated file may be written without a pause. */
static bool was_compared_too_early(const struct member *member) {
    return member->role == MEMBER_NEW && member->was_compared_empty && !fingerprint_is_empty(&member->print);
}

static void classify_free_members(struct plan *plan) {
    struct member *base = base_of(plan);
    bool has_compared = false;
    if (base && is_free(base)) classify_base(plan, base);

    vec_each (member, &plan->members) {
        if (member == base || member->role != MEMBER_UNDECIDED) continue;
        classify_rotated(plan, member);
        if (was_compared_too_early(member)) plan->is_stale = true;
        has_compared = true;
    }
    if (!base || base->reason || base->role == MEMBER_UNDECIDED) return;

    /* If the base was truncated meanwhile, its copy has passed for a new generation. */
    const struct fingerprint *print = base->fate ? &base->fate->print : &base->print;
    if (has_compared && !plan_member_matches(plan, base, print) && !base->reason) plan->is_stale = true;
    if (base->role == MEMBER_NEW) follow_replacement(plan, base);
}

/* ---- step 7 ---- */

static bool may_be_copy_from(struct plan *plan, struct member *member, struct generation *g) {
    if ((g->flags & (IS_LIVE | IS_GONE)) != IS_LIVE || !g->path || g->family->problem) return false;

    /* A copy of the base within its own folder is layout.c's case. */
    if (g->family->folder == plan->family->folder && !name_parse(g->path).is_temporary) return false;

    int fd = follower_open(plan->follower, g->path, &g->stat.identity);
    if (fd == OE_IO) return false;
    bool is_copy = fd >= 0 && repeats(plan, member, fd, g->stat.size);
    bool has_left = fd < 0 || !descriptor_matches(fd, &g->print);
    if (fd >= 0) foreign_close(fd);

    if (has_left && !g->family->is_dirty) family_make_dirty(plan->follower, g->family);
    return is_copy || has_left;
}

static bool may_be_claimed_soon(struct plan *plan, struct member *member) {
    struct follower *f = plan->follower;
    if (member->role != MEMBER_NEW || needs_layout(member)) return false;
    if (llabs(f->wall_ms - member->stat.mtime_ns / NS_PER_MS) > COPYING_MS) return false;

    struct rotated_name parsed;
    char inner[NAME_BYTES];
    bool has_inner_stamp = name_parse_inner(member->name, &parsed, inner);
    if (!has_inner_stamp && plan->family->has_base) return false;

    const char *base = has_inner_stamp ? inner : plan->family->base;
    hashmap_each (struct folder, folder, &f->folders) {
        struct family *other = hashmap_get(&folder->families, base, strlen(base));
        if (!other || other == plan->family || other->is_dormant) continue;
        vec_each (g, &other->generations) {
            if (may_be_copy_from(plan, member, *g)) return true;
        }
    }
    return false;
}

/* ---- plans ---- */

static struct plan *plan_in_order(struct follower *f, struct family *family, struct listed_files *files,
                                  struct listed_files *guesses, unsigned reversed) {
    struct plan *plan = xcalloc(1, sizeof *plan);
    *plan = (struct plan){f, family, .reversed = reversed, .is_trial = guesses != NULL};

    add_members(plan, files, false);
    if (guesses) add_members(plan, guesses, true);
    order_sort_members(plan);
    measure_members(plan);
    vec_each (member, &plan->members) {
        if (has_newer_link(plan, member)) member->role = MEMBER_HIDDEN;
    }
    vec_each (g, &family->generations) vec_push(&plan->fates, (struct fate){*g, .print = (*g)->print});
    if (plan->is_stale) return plan;

    vec_each (fate, &plan->fates) find_by_identity(plan, fate);
    vec_each (member, &plan->members) {
        if (is_free(member) && is_in_the_making(plan, member)) member->role = MEMBER_HIDDEN;
    }
    vec_each (fate, &plan->fates) {
        find_stray(plan, fate, files);
        find_copy_of_stray(plan, fate);
    }
    find_lost_generations(plan);
    follow_diverging_copy(plan);
    plan->is_series = family->is_series || shows_series(plan);
    classify_free_members(plan);
    vec_each (member, &plan->members) plan->is_stale = plan->is_stale || may_be_claimed_soon(plan, member);
    return plan;
}

struct plan *plan_make(struct follower *f, struct family *family, struct listed_files *files,
                       struct listed_files *guesses) {
    struct plan *plan = plan_in_order(f, family, files, guesses, family->reversed);
    unsigned reversed = order_judge(plan);
    if (plan->is_stale || reversed == plan->reversed) return plan;

    plan_free(plan);
    return plan_in_order(f, family, files, guesses, reversed);
}

bool plan_has_new_rotated_file(struct plan *plan) {
    vec_each (member, &plan->members) {
        if (member->role == MEMBER_NEW && !member->is_guess && !name_is_base(&member->parsed)) return true;
    }
    return false;
}

void plan_free(struct plan *plan) {
    vec_each (member, &plan->members) free(member->path);
    vec_each (fate, &plan->fates) free(fate->stray_path);
    vec_free(&plan->members);
    vec_free(&plan->fates);
    free(plan);
}
