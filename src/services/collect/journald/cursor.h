/* What a cursor says about its entry. libsystemd only says whether a cursor is that of the current entry,
 * which is not enough once that entry has been deleted or copied. Pure.
 *
 *   s=SERIES;i=NUMBER;b=BOOT;m=TIME SINCE THE BOOT;t=TIME;x=HASH
 *
 * journald counts the entries of a series in all its files together. A cursor of another form equals itself,
 * and has nothing in common with any other. */
#ifndef OTTLA_SERVICES_COLLECT_JOURNALD_CURSOR_H
#define OTTLA_SERVICES_COLLECT_JOURNALD_CURSOR_H

#include <stdbool.h>
#include <stdint.h>

/* Also true of a copy: soon after the boot, journald moves the entries of /run to /var, into another
 * series. */
bool cursor_is_same_entry(const char *a, const char *b);
bool cursor_is_same_time(const char *a, const char *b);
/* Are they of one series, or of one boot? */
bool cursor_is_same_journal(const char *a, const char *b);
/* How many entries were written between the two; 0 if that is not known. */
int64_t cursor_count_between(const char *earlier, const char *later);

#endif
