#include "services/collect/files/template.h"

#include <errno.h>

#include "base/err.h"
#include "base/io/fs/foreign_file.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "base/vec.h"
#include "services/collect/files/names.h"

enum { TEMPLATE_MAX = 1 << 20, ABBREVIATION = 3, YEAR_DIGITS = 4 };

static bool is_digit(char c) { return c >= '0' && c <= '9'; }

/* The length of the number, month or weekday with which the text begins; 0: there is none. */
static size_t field_length(const char *text) {
    static const char *const words[] = {"January",  "February", "March",    "April",     "May",
                                        "June",     "July",     "August",   "September", "October",
                                        "November", "December", "Monday",   "Tuesday",   "Wednesday",
                                        "Thursday", "Friday",   "Saturday", "Sunday"};
    if (*text < 'A' || *text > 'Z') return strspn(text, "0123456789");

    size_t len = 1 + strspn(text + 1, "abcdefghijklmnopqrstuvwxyz");
    for (size_t i = 0; i < sizeof words / sizeof *words && len >= ABBREVIATION; i++)
        if (!strncmp(text, words[i], len)) return len;
    return 0;
}

bool template_name_varies(const char *name) {
    while (*name && !field_length(name)) name++;
    return *name != '\0';
}

/* ---- deriving ---- */

/* The bytes with which both texts begin. That never ends within a field. */
static size_t common_start(const char *a, const char *b) {
    size_t at = 0;
    while (a[at] && field_length(a + at) == field_length(b + at)) {
        size_t len = field_length(a + at) ? field_length(a + at) : 1;
        if (strncmp(a + at, b + at, len) != 0) break;
        at += len;
    }
    return at;
}

/* The bytes with which both texts end. That never begins within a number. */
static size_t common_end(const char *a, size_t a_len, const char *b, size_t b_len) {
    size_t common = 0;
    for (size_t n = 1; n <= a_len && n <= b_len && a[a_len - n] == b[b_len - n]; n++)
        if (!is_digit(a[a_len - n])) common = n;
    return common;
}

/* Appends len bytes, with a placeholder for each field that begins in [from, to). Returns their number. */
static int add_text(struct strbuf *template, const char *text, size_t len, size_t from, size_t to) {
    int placeholders = 0;
    for (size_t at = 0; at < len;) {
        size_t field = at >= from && at < to ? field_length(text + at) : 0;
        if (field) {
            strbuf_adds(template, "%n");
            placeholders++;
            at += field;
        } else {
            if (text[at] == '%') strbuf_adds(template, "%");
            strbuf_add(template, text + at++, 1);
        }
    }
    return placeholders;
}

static char *finish_template(struct strbuf *template, int placeholders) {
    ASSERT(strbuf_ok(template));
    if (placeholders > 0) return strbuf_detach(template);
    strbuf_free(template);
    return NULL;
}

static bool is_year(const char *text) {
    size_t len = field_length(text);
    return len >= YEAR_DIGITS && len % 2 == 0 && !strncmp(text, "20", 2);
}

/* Where a date begins in a name: a row of fields with a year, a month's name, or the form 26-01. Without one,
 * the result is len. */
static size_t find_date(const char *name, size_t len) {
    for (size_t at = 0, row = len; at < len;) {
        size_t field = field_length(name + at);
        bool follows_letter = at > 0 && !strchr("-_.", name[at - 1]);
        bool is_pair =
            field == 2 && !follows_letter && name[at + 2] == '-' && field_length(name + at + 3) == 2;
        if (field && (is_pair || is_year(name + at) || !is_digit(name[at]))) return row < at ? row : at;

        if (field && !follows_letter && row == len) row = at;
        if (!field && !strchr("-_.", name[at])) row = len;
        at += field ? field : 1;
    }
    return len;
}

/* Appends the example's folders, in which only dates vary: web1 and web2 may belong to different logs. */
static int add_folders(struct strbuf *template, const char *log, const char *example) {
    int placeholders = 0;
    strbuf_adds(template, "/");

    for (const char *name = example + 1, *slash; (slash = strchr(name, '/')); name = slash + 1) {
        size_t len = (size_t)(slash - name), from = len;
        if (!memmem(log, strlen(log), name - 1, len + 2))
            from = placeholders > 0 && field_length(name) ? 0 : find_date(name, len);
        placeholders += add_text(template, name, len + 1, from, len);
    }
    return placeholders;
}

char *template_of_rotation(const char *log, const char *example) {
    const char *base = strrchr(log, '/') + 1, *name = strrchr(example, '/') + 1;
    size_t len = name_plain_length(name);
    size_t start = common_start(base, name);
    if (start > len) start = len;
    const char *rest = base + start;

    /* A number before the date, as in web2-2026-01-31.log, names the log. */
    size_t date = find_date(name, len);
    if (date < len && date > start) start = date;
    size_t end = len - common_end(rest, strlen(rest), name + start, len - start);

    struct strbuf template;
    strbuf_init(&template, TEMPLATE_MAX);
    int placeholders = add_folders(&template, log, example);
    placeholders += add_text(&template, name, len, start, end);
    return finish_template(&template, placeholders);
}

char *template_of_series(const char *earlier, const char *later) {
    struct strbuf template;
    size_t len = strlen(later);
    strbuf_init(&template, TEMPLATE_MAX);
    return finish_template(&template, add_text(&template, later, len, common_start(earlier, later), len));
}

/* ---- matching ---- */

/* Returns the rest of the template if its beginning matches all len bytes; otherwise NULL. */
static const char *match_start(const char *template, const char *text, size_t len) {
    for (size_t at = 0; at < len; template ++) {
        bool is_escaped = *template == '%';
        template += is_escaped;

        size_t matched = is_escaped && *template == 'n' ? field_length(text + at) : *template == text[at];
        if (!matched) return NULL;
        at += matched;
    }
    return template;
}

static bool matches_name(const char *template, const char *name) {
    const char *rest = match_start(template, name, name_plain_length(name));
    return rest && !*rest;
}

bool template_matches(const char *template, const char *folder, const char *name) {
    const char *rest = match_start(template, folder, folder[1] ? strlen(folder) : 0);
    return rest && *rest == '/' && matches_name(rest + 1, name);
}

/* The first placeholder, or the end. */
static const char *find_placeholder(const char *template) {
    while (*template && strncmp(template, "%n", 2) != 0) template += strncmp(template, "%%", 2) ? 1 : 2;
    return template;
}

bool template_has_varying_folder(const char *template) { return strchr(find_placeholder(template), '/'); }

/* ---- listing ---- */

struct listing {
    const char *folder;
    const char *rest; /* the part of the template, after the folder and its slash */
    template_visit *visit;
    void *context;
    VEC(char *) subfolders;
};

static void on_name(void *context, const char *name, uint64_t inode, enum foreign_kind kind) {
    struct listing *listing = context;
    if (kind == FOREIGN_REGULAR && matches_name(listing->rest, name))
        listing->visit(listing->context, listing->folder, name, inode);

    const char *rest = kind == FOREIGN_FOLDER ? match_start(listing->rest, name, strlen(name)) : NULL;
    if (rest && *rest == '/')
        vec_push(&listing->subfolders, xasprintf("%s/%s", listing->folder[1] ? listing->folder : "", name));
}

static int list_below(const char *folder, const char *rest, template_visit *visit, void *context) {
    struct listing listing = {folder, rest, visit, context};
    int reason = foreign_list(folder, on_name, &listing) == OE_IO ? errno : 0;

    vec_each (subfolder, &listing.subfolders) {
        int inner = list_below(*subfolder, strchr(rest, '/') + 1, visit, context);
        if (!reason) reason = inner;
        free(*subfolder);
    }
    vec_free(&listing.subfolders);
    return reason;
}

int template_list(const char *template, template_visit *visit, void *context) {
    const char *slash = memrchr(template, '/', (size_t)(find_placeholder(template) - template));
    ASSERT(slash);

    char *folder = xcalloc(strlen(template) + 1, 1), *to = folder;
    for (const char *from = template; from < slash; from += *from == '%' ? 2 : 1) *to++ = *from;

    int reason = list_below(*folder ? folder : "/", slash + 1, visit, context);
    free(folder);
    return reason;
}
