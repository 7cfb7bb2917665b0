/* The files of the agent's folder:
 *
 *   state.0, state.1   the states with even and odd numbers
 *   committed          the tag of the last state that is known to be committed
 *   receiving          exists while an agent may have syslog messages that are only in its memory
 *   lock, status.json
 *
 * A state is text:
 *
 *   CRC LENGTH ottla-collect-1 NUMBER NONCE     the CRC covers all that follows it
 *   ID
 *   TOPIC
 *   INPUT LENGTH                                for each input, followed by its bytes and a LF
 *
 *   1. State n + 1 is synced before its transaction begins, and overwrites n - 1. So a torn write can only
 *      hit a state that does not count.
 *   2. A state is written in place, and only the blocks that differ. With thousands of quiet files a commit
 *      writes little, and a full disk mostly does not stop it.
 *   3. `committed` is not synced. It is only asked if the cluster has forgotten the tag, and an old one
 *      repeats a batch at worst. */
#include "services/collect/store.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/crc32c.h"
#include "base/err.h"
#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/io/fs/file.h"
#include "base/io/fs/file_owner.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/number.h"
#include "base/vec.h"

#define FORMAT "ottla-collect-1"

enum {
    STATE_MAX = 1 << 30,
    BLOCK = 4096,
    CRC_DIGITS = 8,
    LENGTH_DIGITS = 10,
    NUMBER_DIGITS = 18,
    TAG_BYTES = NUMBER_DIGITS + 1 + STATE_NONCE_DIGITS + 1,
    TAG_AT = CRC_DIGITS + 1 + LENGTH_DIGITS + 1 + sizeof FORMAT,
    HEADER_BYTES = TAG_AT + TAG_BYTES,
    LOCK_WAIT_MS = 1000, /* `ottla collect --status` takes the lock for a moment */
    LOCK_PAUSE_MS = 20,
};

struct slot {
    char *path;
    struct file *file;    /* NULL until it is written */
    VEC(uint64_t) blocks; /* hashes of what this run has written there */

    /* as it was found; freed when a state is chosen */
    bool exists;
    struct state_tag tag; /* number -1: it is missing or damaged */
    char *text;
    size_t len;
};

struct agent_store {
    char *folder, *topic, *id;
    struct file *lock, *mark;
    struct slot slots[2];
    struct slot *chosen;     /* until the first save after the choice; NULL: none */
    struct state_tag marked; /* as `committed` was found */
    struct state_tag committed, written;
    bool is_new, has_chosen;
    struct strbuf text;   /* the state that was saved last */
    struct strbuf absent; /* the sections of inputs that this run does not have */
};

static const struct state_tag no_tag = {.number = -1};

/* ---- the text ---- */

/* Takes the bytes up to a separator, and that, off the text. Null: there is none. */
static struct kstr take_until(struct kstr *text, char separator) {
    const char *end = text->len > 0 ? memchr(text->s, separator, (size_t)text->len) : NULL;
    if (!end) return KSTR_NULL;

    struct kstr taken = {text->s, (int32_t)(end - text->s)};
    *text = (struct kstr){end + 1, text->len - taken.len - 1};
    return taken;
}

static struct state_tag parse_tag(const char *text, size_t len) {
    struct state_tag tag = no_tag;
    if (len < TAG_BYTES || number_parse((struct kstr){text, NUMBER_DIGITS}, 0, INT64_MAX, &tag.number))
        return tag;

    memcpy(tag.nonce, text + NUMBER_DIGITS + 1, STATE_NONCE_DIGITS);
    return strspn(tag.nonce, "0123456789abcdef") == STATE_NONCE_DIGITS ? tag : no_tag;
}

/* Writes TAG_BYTES bytes, and no NUL. */
static void put_tag(char *to, const struct state_tag *tag) {
    char text[TAG_BYTES + 8];
    snprintf(text, sizeof text, "%0*" PRId64 " %s\n", NUMBER_DIGITS, tag->number, tag->nonce);
    memcpy(to, text, TAG_BYTES);
}

static void put_length(char *to, size_t length) {
    for (int i = LENGTH_DIGITS - 1; i >= 0; i--, length /= 10) to[i] = (char)('0' + length % 10);
}

static void format_crc(char to[CRC_DIGITS + 1], const char *text, size_t len) {
    snprintf(to, CRC_DIGITS + 1, "%08" PRIx32, crc32c(0, text + CRC_DIGITS, len - CRC_DIGITS));
}

static void seal_text(char *text, size_t len, const struct state_tag *tag) {
    char crc[CRC_DIGITS + 1];
    put_length(text + CRC_DIGITS + 1, len);
    put_tag(text + TAG_AT, tag);
    format_crc(crc, text, len);
    memcpy(text, crc, CRC_DIGITS);
}

/* The file may have more bytes after the state, left over from a longer one. */
static void verify_slot(struct slot *slot) {
    char crc[CRC_DIGITS + 1];
    int64_t len = 0;
    if (slot->len < HEADER_BYTES) return;

    struct kstr length = {slot->text + CRC_DIGITS + 1, LENGTH_DIGITS};
    if (number_parse(length, HEADER_BYTES, (int64_t)slot->len, &len)) return;
    format_crc(crc, slot->text, (size_t)len);
    if (memcmp(crc, slot->text, CRC_DIGITS) != 0) return;
    if (memcmp(slot->text + TAG_AT - sizeof FORMAT, FORMAT " ", sizeof FORMAT) != 0) return;

    slot->len = (size_t)len;
    slot->tag = parse_tag(slot->text + TAG_AT, TAG_BYTES);
}

/* Returns the sections of an intact slot. */
static struct kstr read_identity(const struct slot *slot, struct kstr *id, struct kstr *topic) {
    struct kstr rest = {slot->text + HEADER_BYTES, (int32_t)(slot->len - HEADER_BYTES)};
    *id = take_until(&rest, '\n');
    *topic = take_until(&rest, '\n');
    return rest;
}

static bool take_section(struct kstr *rest, struct kstr *name, struct kstr *state) {
    int64_t len = 0;
    *name = take_until(rest, ' ');
    struct kstr length = take_until(rest, '\n');
    if (length.len <= 0 || number_parse(length, 0, rest->len - 1, &len)) return false;

    *state = (struct kstr){rest->s, (int32_t)len};
    *rest = (struct kstr){rest->s + len + 1, rest->len - (int32_t)len - 1};
    return true;
}

static struct state_tag make_tag(int64_t number) {
    struct state_tag tag = {number};
    snprintf(tag.nonce, sizeof tag.nonce, "%016" PRIx64, clock_entropy());
    return tag;
}

/* ---- opening ---- */

static int fail_file(const char *path, int err, struct strbuf *error) {
    if (err == OE_NOSPC)
        strbuf_addf(error, "%s cannot be written: the disk is full", path);
    else
        strbuf_addf(error, "%s cannot be used: %s", path, err == OE_IO ? strerror(errno) : oerr_text(err));
    return err == OE_NOSPC || err == OE_LIMIT ? err : OE_IO;
}

static int fail_damaged(const struct agent_store *s, const char *what, struct strbuf *error) {
    strbuf_addf(error, "the state in %s %s. Remove that folder to start over, which sends all lines again",
                s->folder, what);
    return OE_CORRUPT;
}

/* Also makes its parents, durably. */
static int make_folder(const char *path) {
    struct fs_stat st;
    int err = fs_stat(fs_real(), path, &st);
    if (err != OE_NOTFOUND) return err;

    const char *slash = strrchr(path, '/');
    char *parent = slash ? xstrndup(path, slash == path ? 1 : (size_t)(slash - path)) : xstrdup(".");
    err = slash && slash > path ? make_folder(parent) : 0;
    if (!err) err = fs_mkdir(fs_real(), path);
    if (!err) err = fs_sync_dir(fs_real(), parent);
    free(parent);
    return err == OE_EXISTS ? 0 : err;
}

static int lock_folder(struct agent_store *s, struct strbuf *error) {
    char *path = xasprintf("%s/" STORE_LOCK_FILE, s->folder);
    file_owner_keep(s->folder, STORE_LOCK_FILE);
    int err = make_folder(s->folder);
    if (!err) err = fs_lock(fs_real(), path, &s->lock);

    for (int waited = 0; err == OE_AGAIN && waited < LOCK_WAIT_MS; waited += LOCK_PAUSE_MS) {
        clock_sleep_ms(LOCK_PAUSE_MS);
        err = fs_lock(fs_real(), path, &s->lock);
    }

    if (err == OE_AGAIN)
        strbuf_addf(error, "another agent is using %s; each needs a folder of its own (--state)", s->folder);
    else if (err)
        err = fail_file(s->folder, err, error);
    free(path);
    return err;
}

static int read_slot(struct slot *slot, struct strbuf *error) {
    uint8_t *bytes = NULL;
    int err = fs_read_all(fs_real(), slot->path, STATE_MAX, &bytes, &slot->len);
    if (err) return err == OE_NOTFOUND ? 0 : fail_file(slot->path, err, error);

    slot->exists = true;
    slot->text = (char *)bytes;
    verify_slot(slot);
    return 0;
}

static int open_mark(struct agent_store *s, struct strbuf *error) {
    char *path = xasprintf("%s/committed", s->folder), text[TAG_BYTES];
    int err = fs_open(fs_real(), path, FS_WRITE | FS_CREATE, &s->mark);
    int64_t n = err ? err : file_pread(s->mark, text, sizeof text, 0);

    if (n < 0)
        err = fail_file(path, (int)n, error);
    else
        s->marked = parse_tag(text, (size_t)n);
    free(path);
    return err;
}

static struct slot *newest_slot(struct agent_store *s) {
    return &s->slots[s->slots[1].tag.number > s->slots[0].tag.number];
}

static int take_identity(struct agent_store *s, const char *host, struct strbuf *error) {
    s->is_new = !s->slots[0].exists && !s->slots[1].exists && s->marked.number < 0;
    if (s->is_new) {
        s->id = xasprintf("ottla-collect-%s-%s", host, make_tag(0).nonce);
        return 0;
    }

    struct kstr id = KSTR_NULL, topic = KSTR_NULL;
    if (newest_slot(s)->tag.number >= 0) read_identity(newest_slot(s), &id, &topic);
    if (id.len <= 0 || topic.len <= 0) return fail_damaged(s, "is damaged", error);
    if (!kstr_is(topic, s->topic)) {
        strbuf_addf(error, "%s has the state for topic %.*s; topic %s needs another folder (--state)",
                    s->folder, topic.len, topic.s, s->topic);
        return OE_INVALID;
    }

    s->id = xstrndup(id.s, (size_t)id.len);
    s->chosen = newest_slot(s);
    return 0;
}

int agent_store_open(const char *folder, const char *topic, const char *host, struct agent_store **store,
                     struct strbuf *error) {
    struct agent_store *s = *store = xcalloc(1, sizeof *s);
    s->folder = xstrdup(folder);
    s->topic = xstrdup(topic);
    s->committed = s->written = s->marked = no_tag;
    strbuf_init(&s->text, STATE_MAX);
    strbuf_init(&s->absent, STATE_MAX);
    for (int i = 0; i < 2; i++)
        s->slots[i] = (struct slot){xasprintf("%s/state.%d", folder, i), .tag = no_tag};

    int err = lock_folder(s, error);
    for (int i = 0; i < 2 && !err; i++) err = read_slot(&s->slots[i], error);
    if (!err) err = open_mark(s, error);
    return err ? err : take_identity(s, host, error);
}

void agent_store_close(struct agent_store *s) {
    if (!s) return;

    for (int i = 0; i < 2; i++) {
        file_unref(s->slots[i].file);
        vec_free(&s->slots[i].blocks);
        free(s->slots[i].path);
        free(s->slots[i].text);
    }
    file_unref(s->mark);
    file_unref(s->lock);
    strbuf_free(&s->text);
    strbuf_free(&s->absent);
    free(s->folder);
    free(s->topic);
    free(s->id);
    free(s);
}

const char *agent_store_id(const struct agent_store *s) { return s->id; }
bool agent_store_is_new(const struct agent_store *s) { return s->is_new; }
const struct state_tag *agent_store_committed_tag(const struct agent_store *s) { return &s->committed; }
const struct state_tag *agent_store_written_tag(const struct agent_store *s) { return &s->written; }

/* ---- writing ---- */

static int write_blocks(struct slot *slot, const char *text, size_t len) {
    int err = 0;
    for (size_t at = 0; at < len && !err; at += BLOCK) {
        size_t n = len - at < BLOCK ? len - at : BLOCK;
        uint64_t hash = hash_bytes(text + at, n, 0);
        int index = (int)(at / BLOCK);

        if (index < slot->blocks.n && slot->blocks.at[index] == hash) continue;
        if (index == slot->blocks.n) vec_push(&slot->blocks, 0);
        slot->blocks.at[index] = hash;
        err = file_pwrite(slot->file, text + at, n, (int64_t)at);
    }
    return err ? err : file_datasync(slot->file);
}

static int write_slot(struct agent_store *s, char *text, size_t len, const struct state_tag *tag,
                      struct strbuf *error) {
    struct slot *slot = &s->slots[tag->number % 2];
    int err = 0;
    seal_text(text, len, tag);

    /* The first state has no other to fall back on. */
    if (s->is_new) {
        err = fs_write_atomic(fs_real(), slot->path, text, len);
        return err ? fail_file(slot->path, err, error) : 0;
    }

    bool is_first_write = !slot->file;
    if (is_first_write) err = fs_open(fs_real(), slot->path, FS_WRITE | FS_CREATE, &slot->file);
    if (!err) err = write_blocks(slot, text, len);
    if (!err && is_first_write) err = fs_sync_dir(fs_real(), s->folder);
    if (!err) return 0;

    err = fail_file(slot->path, err, error);
    file_unref(slot->file);
    slot->file = NULL;
    slot->blocks.n = 0;
    return err;
}

/* Keeps what the chosen state has of inputs that are not there now, and frees the rest. */
static void keep_absent_sections(struct agent_store *s, struct collect_input *const *inputs, int n) {
    struct kstr id, topic, name, state, rest = read_identity(s->chosen, &id, &topic);

    for (const char *start = rest.s; take_section(&rest, &name, &state); start = rest.s) {
        bool is_there = false;
        for (int i = 0; i < n; i++) is_there |= inputs[i]->save && kstr_is(name, inputs[i]->name);
        if (!is_there) strbuf_add(&s->absent, start, (size_t)(rest.s - start));
    }

    for (int i = 0; i < 2; i++) {
        free(s->slots[i].text);
        s->slots[i].text = NULL;
    }
    s->chosen = NULL;
}

bool agent_store_save(struct agent_store *s, struct collect_input *const *inputs, int n) {
    struct strbuf *text = &s->text;
    bool has_changed = false;
    ASSERT(s->is_new || s->has_chosen);
    if (s->chosen) keep_absent_sections(s, inputs, n);

    strbuf_reset(text);
    strbuf_addf(text, "%*s %*s " FORMAT " %*s", CRC_DIGITS, "", LENGTH_DIGITS, "", TAG_BYTES, "");
    strbuf_addf(text, "%s\n%s\n", s->id, s->topic);
    strbuf_add(text, s->absent.s, s->absent.len);

    for (int i = 0; i < n; i++) {
        if (!inputs[i]->save) continue;
        strbuf_addf(text, "%s %*s\n", inputs[i]->name, LENGTH_DIGITS, "");
        size_t start = text->len;

        has_changed |= inputs[i]->save(inputs[i], text);
        if (strbuf_ok(text)) put_length(text->s + start - 1 - LENGTH_DIGITS, text->len - start);
        strbuf_add(text, "\n", 1);
    }
    return has_changed;
}

int agent_store_write(struct agent_store *s, struct strbuf *error) {
    if (!strbuf_ok(&s->text)) return fail_file(s->folder, OE_LIMIT, error);

    s->written = make_tag(s->committed.number + 1);
    int err = write_slot(s, s->text.s, s->text.len, &s->written, error);
    if (err || !s->is_new) return err;

    s->is_new = false;
    s->has_chosen = true;
    agent_store_confirm(s);
    return 0;
}

void agent_store_confirm(struct agent_store *s) {
    char text[TAG_BYTES];
    s->committed = s->written;
    put_tag(text, &s->committed);
    (void)file_pwrite(s->mark, text, sizeof text, 0); /* rule 3 */
}

/* ---- choosing ---- */

struct kstr agent_store_state_of(const struct agent_store *s, const char *input) {
    if (!s->chosen) return KSTR_NULL;

    struct kstr id, topic, name, state, rest = read_identity(s->chosen, &id, &topic);
    while (take_section(&rest, &name, &state))
        if (kstr_is(name, input)) return state;
    return KSTR_NULL;
}

/* The cluster has no tag: nothing was committed yet, the group's offsets have expired, or the topic was
 * deleted. Returns the newest tag that is certain. */
static struct state_tag recall_tag(struct agent_store *s) {
    const struct slot *newest = newest_slot(s), *other = &s->slots[newest == s->slots];
    struct state_tag tag = s->marked;
    if (tag.number < 0 || tag.number < newest->tag.number - 1)
        tag = other->tag.number >= 0 ? other->tag : newest->tag;

    if (tag.number > 0 && tag.number < newest->tag.number)
        LOG_WARN("collect",
                 "the cluster has no offset of group %s any more, and it is not known whether the last batch "
                 "was committed: it is sent again, so its lines may be there twice",
                 s->id);
    else if (tag.number > 0)
        LOG_INFO("collect", "the cluster has no offset of group %s any more; continuing from the state in %s",
                 s->id, s->folder);
    return tag;
}

int agent_store_choose(struct agent_store *s, const struct state_tag *committed, struct strbuf *error) {
    bool is_behind = committed->number >= 0 && committed->number < newest_slot(s)->tag.number - 1;
    if (is_behind)
        LOG_WARN("collect", STORE_LOST_COMMITS);
    else if (committed->number >= 0 && committed->number < s->marked.number)
        LOG_WARN("collect",
                 "the cluster does not know the last commit of this agent, so that batch is sent again");

    struct state_tag tag = committed->number >= 0 && !is_behind ? *committed : recall_tag(s);
    struct slot *slot = &s->slots[tag.number % 2], *other = &s->slots[slot == s->slots], *before = s->chosen;

    if (state_tag_equal(&slot->tag, &tag)) {
        s->chosen = slot;
    } else if (slot->tag.number >= 0) {
        return fail_damaged(s,
                            "is not the one that the cluster has committed: it is a copy of another agent's, "
                            "or an old backup",
                            error);
    } else if (other->tag.number != tag.number - 1) {
        return fail_damaged(s, "is damaged", error);
    } else {
        /* The older state takes the tag. Otherwise the next write would destroy the only one that is left. */
        LOG_WARN("collect",
                 "%s is damaged; continuing from the previous state, so the last batch is sent again",
                 slot->path);
        int err = write_slot(s, other->text, other->len, &tag, error);
        if (err) return err;
        s->chosen = other;
    }

    s->has_chosen = true;
    s->written = tag;
    agent_store_confirm(s);
    return s->chosen != before;
}
