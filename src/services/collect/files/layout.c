/* A layout is learned by a trial:
 *
 *   1. Files that would belong to a family in another layout are gathered as guesses.
 *   2. A plan is computed as if they did belong to it. It is never applied.
 *   3. If that plan finds the live generation in one of them, the family takes on that file's layout.
 *
 * Other folders are searched only when a live generation has left: the one that its descriptor names, those
 * within the log's folder, and those beside it. If that finds nothing, a second trial has the guesses of a
 * wider search (search.h), and gives the family a template.
 *
 * A log that begins as it did before hides that a generation has left. Such a one is in doubt: its content is
 * in a new file under the base name, or little of it is read and its file has changed. That is common, so
 * only the folders are searched that have got a new name since the generation was last seen written. */
#include "services/collect/files/layout.h"

#include <errno.h>

#include "base/err.h"
#include "base/io/fs/real_path.h"
#include "base/log.h"
#include "base/mem.h"
#include "services/collect/files/search.h"
#include "services/collect/files/template.h"

enum { NS_PER_MS = 1000000, NS_PER_SECOND = 1000000000, NEIGHBOURS_MAX = 256, COPYING_MAX_SECONDS = 60 };

/* ---- names ---- */

static struct family *find_by_last_stamp(const struct folder *folder, const char *name) {
    return hashmap_get(&folder->families, name, name_parse(name).base_len);
}

/* Whatever its layout. */
static struct family *find_by_inner_stamp(const struct folder *folder, const char *name) {
    struct rotated_name parsed;
    char base[NAME_BYTES];
    if (!name_parse_inner(name, &parsed, base)) return NULL;

    struct family *family = hashmap_get(&folder->families, base, strlen(base));
    return family && family->has_base && !family->is_dormant ? family : NULL;
}

static struct family *find_by_stamp(const struct folder *folder, const char *name) {
    if (folder->families.count == 0) return NULL;

    struct family *family = find_by_inner_stamp(folder, name);
    if (family && family->has_inner_stamps) return family;

    /* A log's own name may end with .tmp. */
    family = hashmap_get(&folder->families, name, strlen(name));
    return family ? family : find_by_last_stamp(folder, name);
}

static bool fits_template(const struct family *family, const char *folder, const char *name) {
    return family->template && !family->is_dormant && template_matches(family->template, folder, name);
}

struct family *layout_find_family(const struct folder *folder, const char *name) {
    vec_each (family, &folder->follower->templated) {
        if (fits_template(*family, folder->path, name)) return *family;
    }
    return find_by_stamp(folder, name);
}

/* The same for any folder, followed or not. */
static struct family *find_in_folder(const struct follower *f, const char *path, const char *name) {
    const struct folder *followed = hashmap_get(&f->folders, path, strlen(path));
    return followed ? layout_find_family(followed, name) : NULL;
}

/* Not the base, and not a file that a pattern or a template has given to a family. */
static bool may_be_rotated_into(const struct family *family, const char *folder, const char *name) {
    return strcmp(name, family->base) != 0 && !fits_template(family, folder, name) &&
           !find_in_folder(family->folder->follower, folder, name);
}

static bool is_in_olddir(const struct family *family, const char *folder, const char *name) {
    return family->olddir && !strcmp(family->olddir, folder) &&
           find_by_stamp(family->folder, name) == family && may_be_rotated_into(family, folder, name);
}

bool layout_has_file(const struct family *family, const char *folder, const char *name) {
    return fits_template(family, folder, name) || is_in_olddir(family, folder, name) ||
           find_in_folder(family->folder->follower, folder, name) == family;
}

/* ---- other folders ---- */

struct paths {
    VEC_OF(char *);
};

/* Takes the path. */
static void add_path(struct paths *paths, char *path) {
    vec_each (known, paths) {
        if (strcmp(*known, path) != 0) continue;
        free(path);
        return;
    }
    vec_push(paths, path);
}

static void free_paths(struct paths *paths) {
    vec_each (path, paths) free(*path);
    vec_free(paths);
}

/* The listing of one folder, for the families of another. */
struct visit {
    struct follower *follower;
    struct folder *home;
    const char *path;
    struct listed_files *files;
};

static void on_file_of_olddir(void *context, const char *name, uint64_t inode, enum foreign_kind kind) {
    struct visit *visit = context;
    struct family *family = kind == FOREIGN_REGULAR ? find_by_stamp(visit->home, name) : NULL;
    if (family && is_in_olddir(family, visit->path, name))
        listed_files_add(visit->files, visit->path, name, inode, family);
}

struct template_lister {
    struct family *family;
    struct listed_files *files;
};

static void on_file_of_template(void *context, const char *folder, const char *name, uint64_t inode) {
    struct template_lister *lister = context;
    if (strcmp(folder, lister->family->folder->path) != 0)
        listed_files_add(lister->files, folder, name, inode, lister->family);
}

/* A folder that is closed to the agent must not hold up the logs themselves. failure: 0, or an errno. */
static void note_listing(const char *path, int failure, int *reason) {
    if (failure == EACCES)
        LOG_LIMITED(LOG_WARN, "collect", "%s has rotated logs, and may not be listed", path);
    else if (failure)
        *reason = failure;
}

int layout_list_olddirs(struct follower *f, struct folder *folder, struct listed_files *files) {
    struct paths olddirs = {0};
    int reason = 0;
    hashmap_each (struct family, family, &folder->families) {
        struct template_lister lister = {family, files};
        if (family->olddir) add_path(&olddirs, xstrdup(family->olddir));
        if (family->template)
            note_listing(family->template, template_list(family->template, on_file_of_template, &lister),
                         &reason);
    }

    vec_each (path, &olddirs) {
        if (foreign_list(*path, on_file_of_olddir, &(struct visit){f, folder, *path, files}) == OE_IO)
            note_listing(*path, errno, &reason);
    }
    free_paths(&olddirs);
    return reason;
}

/* ---- doubts ---- */

struct subfolder {
    char *path;
    int64_t mtime_ns;
};

/* A folder's time, and those of the folders in it that have no logs of their own. Many logs ask for them. */
struct survey {
    struct follower *follower;
    char *path;
    int64_t mtime_ns;
    VEC(struct subfolder) subfolders;
};

static void on_surveyed(void *context, const char *name, uint64_t inode, enum foreign_kind kind) {
    struct survey *survey = context;
    struct follower *f = survey->follower;
    if (kind != FOREIGN_FOLDER || survey->subfolders.n == NEIGHBOURS_MAX) return;

    struct foreign_stat stat;
    char *path = path_join(survey->path, name);
    const struct folder *followed = hashmap_get(&f->folders, path, strlen(path));
    bool is_ignored = f->ignored_folder && !strcmp(path, f->ignored_folder);
    if (is_ignored || (followed && followed->families.count > 0) || foreign_stat(path, &stat))
        free(path);
    else
        vec_push(&survey->subfolders, (struct subfolder){path, stat.mtime_ns});
}

static struct survey *survey_folder(struct follower *f, const char *path) {
    struct survey *survey = hashmap_get(&f->surveys, path, strlen(path));
    if (survey) return survey;

    struct foreign_stat stat = {0};
    foreign_stat(path, &stat);
    survey = xcalloc(1, sizeof *survey);
    *survey = (struct survey){f, xstrdup(path), stat.mtime_ns};
    hashmap_put(&f->surveys, survey->path, strlen(path), survey);

    /* A folder with two links has no folders in it. */
    if (stat.links != 2) foreign_list(path, on_surveyed, survey);
    return survey;
}

void layout_forget_surveys(struct follower *f) {
    hashmap_each (struct survey, survey, &f->surveys) {
        vec_each (subfolder, &survey->subfolders) free(subfolder->path);
        vec_free(&survey->subfolders);
        free(survey->path);
        free(survey);
    }
    hashmap_free(&f->surveys);
    hashmap_init(&f->surveys, f->folders.seed);
}

static void add_changed_subfolders(struct survey *survey, int64_t since_ns, struct paths *paths) {
    vec_each (subfolder, &survey->subfolders) {
        if (subfolder->mtime_ns >= since_ns) add_path(paths, xstrdup(subfolder->path));
    }
}

static void add_changed_neighbours(struct follower *f, const struct generation *g, struct paths *paths) {
    const char *home = g->family->folder->path;
    add_changed_subfolders(survey_folder(f, home), g->stat.mtime_ns, paths);
    if (f->options.judge) return; /* it might refuse a file beside the folder */

    char *parent = path_parent(home);
    add_changed_subfolders(survey_folder(f, parent), g->stat.mtime_ns, paths);
    free(parent);
}

static bool is_live(const struct generation *g) { return (g->flags & (IS_LIVE | IS_GONE)) == IS_LIVE; }

static bool is_at_beginning(const struct generation *g) {
    return is_live(g) && !fingerprint_is_empty(&g->print) &&
           g->print.position - g->print.start <= EQUAL_BEGINNING_MAX;
}

/* Does a rotated file show where the next one will be? */
static bool has_rotated_file(struct family *family) {
    vec_each (g, &family->generations) {
        if (!((*g)->flags & (IS_LIVE | IS_GONE)) && !(*g)->is_stray) return true;
    }
    return false;
}

bool layout_may_hide_copy(struct follower *f, const struct generation *g) {
    struct family *family = g->family;
    struct foreign_stat stat;
    if (!is_at_beginning(g)) return false;
    if (family->olddir) return !foreign_stat(family->olddir, &stat) && stat.mtime_ns >= g->stat.mtime_ns;
    if (has_rotated_file(family)) return false;
    if (survey_folder(f, family->folder->path)->mtime_ns >= g->stat.mtime_ns) return true;

    struct paths paths = {0};
    add_changed_neighbours(f, g, &paths);
    bool has_changed = paths.n > 0;
    free_paths(&paths);
    return has_changed;
}

static bool has_base_changed(const struct plan *plan, const struct generation *g) {
    const struct member *base = &plan->members.at[plan->members.n - 1];
    if (!name_is_base(&base->parsed)) return false;

    return !file_identity_equal(&base->stat.identity, &g->stat.identity) ||
           base->stat.mtime_ns != g->stat.mtime_ns || base->stat.size != g->stat.size;
}

/* The family's live generation, if its plan leaves it with the base but it is in doubt; or NULL. */
static const struct generation *find_doubt(struct family *family) {
    if (!family->plan || family->plan->is_stale || !family->has_base) return NULL;

    vec_each (fate, &family->plan->fates) {
        const struct generation *g = fate->generation;
        if (!is_live(g) || !fate->member || !name_is_base(&fate->member->parsed)) continue;
        if (fate->has_moved) return g;
        if (is_at_beginning(g) && has_base_changed(family->plan, g) && !has_rotated_file(family)) return g;
    }
    return NULL;
}

/* ---- step 1 ---- */

/* The fate of the family's live generation, if its plan has no file for that; or NULL. */
static const struct fate *find_departure(const struct family *family) {
    if (!family->plan || family->plan->is_stale || !family->has_base) return NULL;

    struct plan *plan = family->plan;
    vec_each (fate, &plan->fates) {
        const struct generation *g = fate->generation;
        if (fate->member || fate->has_new_copy || !is_live(g)) continue;
        if (!fate->is_replaced) return fate;

        /* It was empty. It may have been written, copied and truncated while the follower did not run. */
        if (!g->moved_ms && plan->members.at[plan->members.n - 1].stat.mtime_ns != g->stat.mtime_ns)
            return fate;
    }
    return NULL;
}

static void guess_inner_stamps(struct folder *folder, struct listed_files *files,
                               struct listed_files *guesses) {
    vec_each (file, files) {
        struct family *family = find_by_inner_stamp(folder, file->name);
        if (!family || family->has_inner_stamps || file->family == family ||
            !listed_file_is_in(file, family->folder))
            continue;

        /* A pattern may match the file. Then its own family would take a copy for a new log. */
        if (family->plan || (file->family && file->family->plan))
            listed_files_add(guesses, folder->path, file->name, file->inode, family);
    }
}

static void on_file_of_neighbour(void *context, const char *name, uint64_t inode, enum foreign_kind kind) {
    struct visit *visit = context;
    struct family *family = find_by_inner_stamp(visit->home, name);
    if (!family) family = find_by_last_stamp(visit->home, name);
    if (kind != FOREIGN_REGULAR || !family || (!find_departure(family) && !find_doubt(family))) return;

    /* In its olddir, only an inner stamp is new. */
    bool is_olddir = family->olddir && !strcmp(family->olddir, visit->path);
    if (is_olddir && layout_find_family(visit->home, name) == family) return;

    /* A folder with a log of the same name has that log's files. */
    struct foreign_stat stat;
    char *namesake = path_join(visit->path, family->base);
    if (may_be_rotated_into(family, visit->path, name) && foreign_stat(namesake, &stat) == OE_NOTFOUND)
        listed_files_add(visit->files, visit->path, name, inode, family);
    free(namesake);
}

struct neighbours {
    struct paths *paths;
    const char *parent;
};

static void on_neighbour(void *context, const char *name, uint64_t inode, enum foreign_kind kind) {
    struct neighbours *neighbours = context;
    if (kind == FOREIGN_FOLDER && neighbours->paths->n < NEIGHBOURS_MAX)
        add_path(neighbours->paths, path_join(neighbours->parent, name));
}

static void guess_olddirs(struct follower *f, struct folder *folder, struct listed_files *guesses) {
    struct paths paths = {0};
    bool has_departures = false;

    hashmap_each (struct family, family, &folder->families) {
        const struct fate *fate = find_departure(family);
        const struct generation *doubted = find_doubt(family);
        char path[REAL_PATH_MAX];
        has_departures |= fate != NULL;
        if (fate && fate->is_held && !real_path_of_fd(fate->generation->fd, path))
            add_path(&paths, path_parent(path));
        if (doubted && doubted->fd >= 0 && !real_path_of_fd(doubted->fd, path))
            add_path(&paths, path_parent(path));
        if (doubted) add_changed_neighbours(f, doubted, &paths);
    }

    if (has_departures) {
        /* A judge might refuse a file beside the folder, which would end the follower. */
        char *parent = path_parent(folder->path);
        foreign_list(folder->path, on_neighbour, &(struct neighbours){&paths, folder->path});
        if (!f->options.judge) foreign_list(parent, on_neighbour, &(struct neighbours){&paths, parent});
        free(parent);
    }

    vec_each (path, &paths) {
        if (strcmp(*path, folder->path) != 0)
            foreign_list(*path, on_file_of_neighbour, &(struct visit){f, folder, *path, guesses});
    }
    free_paths(&paths);
}

/* ---- step 3 ---- */

static bool is_file_of_other_log(struct plan *trial, const struct member *member) {
    const struct generation *owner =
        hashmap_get(&trial->follower->owners, &member->stat.identity, sizeof member->stat.identity);
    return owner && owner->family != trial->family && !fingerprint_is_empty(&owner->print);
}

/* copytruncate never gives its copy a name like worker-1.log. */
static bool has_name_of_copy(const struct member *member) {
    return member->parsed.suffix == NAME_DATED || member->name[member->parsed.base_len] == '.';
}

/* A copy is written after the log was seen empty, in one go, and before the cut. */
static bool has_times_of_copy(struct plan *trial, const struct generation *g, const struct member *member) {
    const struct member *base = &trial->members.at[trial->members.n - 1];
    int64_t birth_ns = member->stat.identity.birth_ns, written_ns = member->stat.mtime_ns;

    return name_is_base(&base->parsed) && birth_ns >= g->stat.mtime_ns && written_ns <= base->stat.mtime_ns &&
           (written_ns - birth_ns) / NS_PER_SECOND < COPYING_MAX_SECONDS;
}

/* Nothing is known of a generation that was empty, so a file's name and time must do. They do if the file is
 * compressed, or in a folder within the log's. Any other may be another log's, and must look like a copy. */
static bool may_have_been_empty(struct plan *trial, const struct fate *fate, const struct member *member) {
    const struct generation *g = fate->generation;
    const char *home = trial->family->folder->path;
    if (!fingerprint_is_empty(&g->print) || member->role != MEMBER_NEW || member->has_own_form) return false;
    if (plan_has_new_rotated_file(trial)) return false;
    if (member->stat.mtime_ns / NS_PER_SECOND < g->stat.mtime_ns / NS_PER_SECOND) return false;
    if (member->stat.mtime_ns / NS_PER_MS <= trial->follower->since_ms) return false;

    if (member->is_in_olddir) {
        if (!strncmp(member->path, home, strlen(home)) && member->path[strlen(home)] == '/') return true;
    } else if (member->parsed.compression != NAME_UNCOMPRESSED) {
        return true;
    } else if (layout_find_family(trial->family->folder, member->name)) {
        return false; /* a pattern matches it, so it is read as a log of its own */
    }
    if (!has_name_of_copy(member) || !has_times_of_copy(trial, g, member)) return false;

    LOG_INFO("collect", "%s is taken for a rotated file of %s, by its name and times", member->path,
             trial->family->path);
    return true;
}

/* The base and the member both have the generation's content. Was the member made of it since? */
static bool settles_doubt(struct plan *trial, const struct fate *fate, const struct member *member) {
    const struct generation *g = fate->generation;
    bool has_content = member->fate == fate || (fate->is_held && member->original == g->serial);
    if (!has_content || !has_base_changed(trial, g)) return false;
    if (member->stat.mtime_ns / NS_PER_SECOND < g->stat.mtime_ns / NS_PER_SECOND) return false;

    if (member->is_in_olddir || member->parsed.compression != NAME_UNCOMPRESSED) return true;
    return has_name_of_copy(member) && has_times_of_copy(trial, g, member);
}

/* Has the live generation's file, or its content, turned up in this member? */
static bool shows_rotation(struct plan *trial, const struct fate *fate, const struct member *member) {
    const struct generation *g = fate->generation;
    if (file_identity_equal(&member->stat.identity, &g->stat.identity))
        return member->fate == fate || member->was_live;
    if (is_file_of_other_log(trial, member)) return false;

    /* Logs may begin alike, so equal content counts only if it has left the base. */
    const struct fate *departure = find_departure(trial->family);
    if (fate->is_overwritten || (departure && departure->generation == g))
        return member->fate == fate || member->original == g->serial ||
               may_have_been_empty(trial, fate, member);
    if (settles_doubt(trial, fate, member)) return true;

    /* But copytruncate's copy must be known before the cut. */
    return member->role == MEMBER_COPY && !member->is_in_olddir && has_name_of_copy(member);
}

/* The oldest guess that shows it; or NULL. */
static const struct member *find_proof(struct plan *trial) {
    vec_each (member, &trial->members) {
        vec_each (fate, &trial->fates) {
            if (member->is_guess && is_live(fate->generation) && shows_rotation(trial, fate, member))
                return member;
        }
    }
    return NULL;
}

static void absorb_family_of(void *context, const char *folder, const char *name, uint64_t inode) {
    struct family *family = context;
    struct follower *f = family->folder->follower;
    struct family *other = find_in_folder(f, folder, name);
    if (!other || other == family) return;

    family_absorb(f, family, other);
    family_make_dirty(f, other);
}

/* The files that patterns match have been logs of their own so far. */
static void take_on_template(struct follower *f, struct family *family, const struct member *proof) {
    char *template = template_of_rotation(family->name, proof->path);
    ASSERT(template);
    template_list(template, absorb_family_of, family);
    family_set_template(f, family, template);
}

static void take_on_stamps(struct follower *f, struct family *family, const struct member *proof) {
    if (proof->is_in_olddir) {
        free(family->olddir);
        family->olddir = path_parent(proof->path);
    }

    family->has_inner_stamps |= proof->has_inner_stamp;
    hashmap_each (struct family, other, &family->folder->families) {
        if (proof->has_inner_stamp && find_by_inner_stamp(family->folder, other->base) == family)
            family_absorb(f, family, other);
    }
}

/* Is it in a folder like 2026-01, after which there will be others? */
static bool is_in_dated_folder(const struct family *family, const struct member *member) {
    char *template = template_of_rotation(family->name, member->path);
    bool is_dated = template && template_has_varying_folder(template);
    free(template);
    return is_dated;
}

/* Decides which files of a new layout are history. It looks at no file but the proof, because the others may
 * be rotated at any moment. */
static void set_history(struct follower *f, struct family *family, const struct member *proof,
                        bool needs_template) {
    /* Older files of that kind may have been read through their descriptors, without being known there. */
    int64_t history_ms =
        proof->is_in_olddir || needs_template ? proof->stat.mtime_ns / NS_PER_MS - 1 : f->since_ms;
    int64_t plain_ms = history_ms;

    vec_each (g, &family->generations) {
        if (!is_live(*g)) continue;

        /* The proof may have a later time than the files after it: that of its compression, or of a late
         * line. But those files were all written after the live generation's last known write. */
        int64_t seen_ms = (*g)->stat.mtime_ns / NS_PER_MS;
        if (seen_ms <= plain_ms) plain_ms = seen_ms - 1;

        /* Nothing was read after the log was left empty, and the proof may not be the first file since. */
        if ((*g)->moved_ms || !fingerprint_is_empty(&(*g)->print)) continue;
        if (seen_ms < history_ms) history_ms = seen_ms > f->since_ms ? seen_ms : f->since_ms;
    }

    /* What was written before the first start is history, unless a rotation was under way by then. */
    if (plain_ms < f->since_ms && history_ms >= f->since_ms) plain_ms = f->since_ms;
    if (plain_ms > history_ms) plain_ms = history_ms;
    if (history_ms > family->history_ms) family->history_ms = history_ms;
    if (plain_ms > family->plain_history_ms) family->plain_history_ms = plain_ms;
}

static void take_on_layout(struct plan *plan, const struct member *proof, bool needs_template) {
    struct follower *f = plan->follower;
    struct family *family = plan->family;

    set_history(f, family, proof, needs_template);
    if (needs_template || is_in_dated_folder(family, proof))
        take_on_template(f, family, proof);
    else
        take_on_stamps(f, family, proof);

    f->needs_walk = true;
    f->walk_due_ms = 0;
    family_note_change(f, family);
    family_make_dirty(f, family);
}

static bool has_guesses(const struct family *family, struct listed_files *guesses) {
    vec_each (guess, guesses) {
        if (guess->family == family) return true;
    }
    return false;
}

/* Steps 2 and 3. The result is layout_learn's. */
static bool run_trial(struct follower *f, struct family *family, struct listed_files *files,
                      struct listed_files *guesses, bool needs_template) {
    if (!has_guesses(family, guesses)) return false;

    struct plan *trial = plan_make(f, family, files, guesses);
    const struct member *proof = trial->is_stale ? NULL : find_proof(trial);
    if (proof) take_on_layout(trial, proof, needs_template);

    bool has_changed = proof || trial->is_stale || (family->plan && family->plan->is_stale);
    plan_free(trial);
    return has_changed;
}

/* A release without templates has taken one month's folder for the olddir. */
static bool widen_olddir(struct family *family) {
    if (!family->olddir || family->template || !family->plan) return false;

    vec_each (member, &family->plan->members) {
        if (!member->fate || !is_in_dated_folder(family, member)) continue;
        take_on_layout(family->plan, member, true);
        return true;
    }
    return false;
}

static bool learn_template(struct follower *f, struct family *family, struct listed_files *files,
                           struct search *search) {
    const struct fate *departure = find_departure(family);
    const struct generation *g = departure ? departure->generation : find_doubt(family);
    if (!g || family->folder->is_missing) return false;

    /* The search costs too much for a doubt about a file that has only grown. */
    const struct plan *plan = family->plan;
    if (!departure &&
        file_identity_equal(&plan->members.at[plan->members.n - 1].stat.identity, &g->stat.identity))
        return false;

    struct listed_files guesses = {0};
    search_rotated_files(search, g, &guesses);
    bool has_changed = run_trial(f, family, files, &guesses, true);
    listed_files_free(&guesses);
    return has_changed;
}

bool layout_learn(struct follower *f, struct folder *folder, struct listed_files *files) {
    struct listed_files guesses = {0};
    struct search search = {0};
    bool has_changed = false;
    guess_inner_stamps(folder, files, &guesses);
    guess_olddirs(f, folder, &guesses);

    hashmap_each (struct family, family, &folder->families) {
        if (family->is_new) continue;
        has_changed |= widen_olddir(family) || run_trial(f, family, files, &guesses, false) ||
                       learn_template(f, family, files, &search);
    }
    search_free(&search);
    listed_files_free(&guesses);
    return has_changed;
}
