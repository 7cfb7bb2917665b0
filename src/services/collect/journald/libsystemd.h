/* The part of libsystemd that reads journals. It is loaded on demand, so ottla builds and runs without it.
 * sd-journal(3) describes the functions: they return a negative errno. */
#ifndef OTTLA_SERVICES_COLLECT_JOURNALD_LIBSYSTEMD_H
#define OTTLA_SERVICES_COLLECT_JOURNALD_LIBSYSTEMD_H

#include "base/strbuf.h"

struct sd_journal;

enum { SD_JOURNAL_LOCAL_ONLY = 1, SD_JOURNAL_INVALIDATE = 2 };

/* clang-format off */
#define LIBSYSTEMD_FUNCTIONS(F) \
    F(int, open, (struct sd_journal **journal, int flags)) \
    F(int, open_directory, (struct sd_journal **journal, const char *path, int flags)) \
    F(void, close, (struct sd_journal *journal)) \
    F(int, get_fd, (struct sd_journal *journal)) \
    F(int, process, (struct sd_journal *journal)) \
    F(int, seek_head, (struct sd_journal *journal)) \
    F(int, seek_cursor, (struct sd_journal *journal, const char *cursor)) \
    F(int, next, (struct sd_journal *journal)) \
    F(int, previous, (struct sd_journal *journal)) \
    F(int, get_cursor, (struct sd_journal *journal, char **cursor)) \
    F(int, get_realtime_usec, (struct sd_journal *journal, uint64_t *us)) \
    F(int, set_data_threshold, (struct sd_journal *journal, size_t bytes)) \
    F(void, restart_data, (struct sd_journal *journal)) \
    F(int, enumerate_data, (struct sd_journal *journal, const void **data, size_t *n))
/* clang-format on */

struct libsystemd {
#define MEMBER(result, name, parameters) result(*name) parameters;
    LIBSYSTEMD_FUNCTIONS(MEMBER)
#undef MEMBER
    /* Steps over fields that cannot be read. NULL before systemd 246. */
    int (*enumerate_available_data)(struct sd_journal *journal, const void **data, size_t *n);
};

/* It stays loaded. 0, or OE_UNSUPPORTED with one line in *error. */
int libsystemd_load(struct libsystemd *sd, struct strbuf *error);

#endif
