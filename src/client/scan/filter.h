/* Which records a search wants. All conditions that are given must hold. Pure; one owner.
 *
 * `where` is a part of SQL's WHERE clause:
 *
 *   value.customer.name = 'Ada' AND NOT (value.items[0].price < 10 OR header."trace-id" IS NULL)
 *
 * Fields are key, value, partition, offset, timestamp and header.NAME; a path after key or value reads it as
 * JSON. They are compared with a literal by = != <> < <= > >=, [NOT] LIKE and IS [NOT] NULL. As in SQL, a
 * comparison with what is missing, null or of another type is neither true nor false. */
#ifndef OTTLA_CLIENT_SCAN_FILTER_H
#define OTTLA_CLIENT_SCAN_FILTER_H

#include "base/kstr.h"
#include "kafka/record/record.h"

struct where;

/* The texts are borrowed; null: no such condition. */
struct filter {
    struct kstr key;     /* is this */
    struct kstr value;   /* contains this */
    struct kstr header;  /* "NAME": has one of this name; "NAME=VALUE": with this value */
    struct kstr text;    /* the key, the value or a header contains this */
    struct where *where; /* NULL: none */
    bool ignores_case;   /* in `value` and `text` */
};
#define FILTER_NONE                                                                                          \
    (struct filter) { KSTR_NULL, KSTR_NULL, KSTR_NULL, KSTR_NULL, NULL }

bool filter_is_set(const struct filter *f);
bool filter_fits(const struct filter *f, int32_t partition, const struct record *r);

/* ---- where.c ---- */

enum { WHERE_WHY = 200 };
/* NULL: `why` says what is wrong, and where. now_ms: for times such as '15m'. */
struct where *where_parse(const char *text, int64_t now_ms, char why[WHERE_WHY]);
void where_free(struct where *w); /* NULL is allowed */
bool where_holds(const struct where *w, int32_t partition, const struct record *r);

#endif
