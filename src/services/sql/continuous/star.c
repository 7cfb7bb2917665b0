#include "services/sql/continuous/star.h"

#include "base/assert.h"
#include "base/err.h"
#include "services/sql/tables/bytes.h"
#include "services/sql/tables/plain_json.h"

#define BLANKS " \t\r\n"

bool sql_star_read(struct kstr value, bool has_envelopes, struct arena *arena, struct kstr *out) {
    if (!sql_bytes_of_text(value, arena, out)) return false;
    out->s = sql_copy_padded(arena, out->s, (size_t)out->len);
    if (!out->s) return false;

    struct sql_token whole;
    if (!sql_token_read(out->s, (size_t)out->len, &whole) && sql_json_repair(out, arena) == OE_LIMIT)
        return false;
    return !(has_envelopes || sql_begins_like_envelope(out->s)) ||
           sql_envelope_unwrap(out, arena) != OE_LIMIT;
}

struct merge {
    const struct hashmap *names;
    struct strbuf *out;
    const char *rest; /* the part of the record's text that has been neither copied nor left out */
};

/* Goes back from a member's value to the quote that opens its name. A quote within a name has a backslash. */
static const char *find_member_start(const char *value) {
    const char *at = value - 1;
    while (*at != '"') at--;
    for (at--; *at != '"' || at[-1] == '\\';) at--;
    return at;
}

static void skip_if_replaced(void *context, struct kstr name, const struct sql_token *value) {
    struct merge *merge = context;
    if (!hashmap_get(merge->names, name.s, (size_t)name.len)) return;

    strbuf_add(merge->out, merge->rest, (size_t)(find_member_start(value->text) - merge->rest));
    merge->rest = value->text + value->len;
    merge->rest += strspn(merge->rest, "," BLANKS);
}

bool sql_star_merge(struct kstr record, struct kstr added, const struct hashmap *names, struct strbuf *out) {
    ASSERT(added.len > 2 && added.s[0] == '{');
    struct merge merge = {names, out, record.s};
    if (!sql_members_each(record.s, (size_t)record.len, skip_if_replaced, &merge)) return false;

    strbuf_add(out, merge.rest, (size_t)(strrchr(merge.rest, '}') - merge.rest));
    if (!strbuf_ok(out)) return true;

    const char *last = out->s + out->len - 1;
    while (strchr(BLANKS, *last)) last--;
    if (*last != '{' && *last != ',') strbuf_adds(out, ",");
    strbuf_add(out, added.s + 1, (size_t)added.len - 1);
    return true;
}

struct search {
    const struct hashmap *names;
    struct strbuf *out;
    bool has_found;
};

static void check_member(void *context, struct kstr name, const struct sql_token *value) {
    struct search *search = context;
    if (search->has_found || value->kind == SQL_TOKEN_NULL ||
        hashmap_get(search->names, name.s, (size_t)name.len))
        return;

    strbuf_add(search->out, name.s, (size_t)name.len);
    search->has_found = true;
}

bool sql_star_find_other(struct kstr record, const struct hashmap *names, struct strbuf *out) {
    struct search search = {names, out};
    return sql_members_each(record.s, (size_t)record.len, check_member, &search) && search.has_found;
}
