/* Decides which of a family's files has which generation. The files may be rotated meanwhile, so this only
 * makes a plan and changes nothing. The caller lists the folder again, and applies the plan if no name has
 * changed. */
#ifndef OTTLA_SERVICES_COLLECT_FILES_MATCH_H
#define OTTLA_SERVICES_COLLECT_FILES_MATCH_H

#include "services/collect/files/follower.h"
#include "services/collect/files/names.h"

/* The regular files of a folder, and those of its families in other folders. */
struct listed_file {
    char *path;
    const char *name; /* the end of that */
    uint64_t inode;
    struct family *family; /* NULL: none that is followed */
};

struct listed_files {
    VEC_OF(struct listed_file);
};

/* These three are in folders.c. */
void listed_files_add(struct listed_files *files, const char *folder, const char *name, uint64_t inode,
                      struct family *family);
void listed_files_free(struct listed_files *files);
bool listed_file_is_in(const struct listed_file *file, const struct folder *folder);

enum member_role {
    MEMBER_UNDECIDED, /* at the end: it gets no generation */
    MEMBER_HIDDEN,    /* it may have a generation's content, but is left alone for now */
    MEMBER_KNOWN,     /* it has a generation of the family */
    MEMBER_NEW,       /* a new generation, which is read from `print` on */
    MEMBER_SKIPPED,   /* a compressed file from before the first start */
    MEMBER_COPY,
};

/* One of the family's files. */
struct member {
    char *path;
    const char *name; /* the end of that */
    struct rotated_name parsed;
    bool has_inner_stamp, is_in_olddir;
    bool has_own_form; /* only a template explains its name */
    bool is_reversed;  /* its series (order.h) */
    bool is_guess;     /* it may not be the family's (layout.c) */
    struct foreign_stat stat;
    int reason;           /* an errno: it cannot be read */
    const char *obstacle; /* decompressor.h */

    enum member_role role;
    bool was_live;            /* while it was empty */
    bool was_compared_empty;  /* it had no content yet when it was compared with a possible original */
    struct fate *fate;        /* MEMBER_KNOWN */
    struct fingerprint print; /* the last three roles */
    int64_t end;              /* length of a compressed file's content; 0: unknown */
    int64_t serial, original; /* copied from its generation, in the last three roles */
};

/* What has become of a generation. */
struct fate {
    struct generation *generation;
    struct member *member; /* NULL: none has its content */
    struct fingerprint print;
    bool has_moved;      /* to another file */
    bool is_replaced;    /* by a new generation, or by the one that it was a copy of */
    bool is_overwritten; /* its file is still there, and has other content */
    bool was_cut;        /* and that file had the base name */
    bool has_new_copy;

    /* without a member */
    bool is_held;     /* its descriptor still has its content */
    char *stray_path; /* or that file has */
    struct foreign_stat stat;
};

struct plan {
    struct follower *follower;
    struct family *family;
    VEC(struct member) members; /* oldest first */
    VEC(struct fate) fates;     /* in the order of the generations */
    unsigned reversed;          /* as a family's */
    bool is_series;             /* the same */
    bool is_ordered_by_time;    /* order.h */
    bool is_trial;              /* it has guesses */
    bool is_applied;            /* or is being so, and can no longer become stale */
    bool is_stale;              /* something has changed meanwhile, so it must not be applied */
};

/* Blocks, while it reads the files that have changed. guesses: more members, for a trial; or NULL. */
struct plan *plan_make(struct follower *f, struct family *family, struct listed_files *files,
                       struct listed_files *guesses);
void plan_free(struct plan *plan);
/* Is there a new generation beside the base? Guesses do not count. */
bool plan_has_new_rotated_file(struct plan *plan);
/* Does the member's content match this fingerprint? */
bool plan_member_matches(struct plan *plan, struct member *member, const struct fingerprint *print);

#endif
