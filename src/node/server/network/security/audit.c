/* Lines for the file are gathered in memory, and a worker appends them. When the disk is too slow, further
 * lines are dropped, and the next one that fits says how many. The file may be moved away at any time: the
 * next lines begin a new one. */
#include "node/server/network/security/audit.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/fs/file.h"
#include "base/io/thread.h"
#include "base/io/worker.h"
#include "base/json/json.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "kafka/config/config.h"
#include "kafka/security/authorizer.h"
#include "node/server/network/request.h"
#include "node/server/node.h"

enum { LINE_MAX = 128 << 10, WAITING_MAX = 4 << 20 };

struct audit {
    struct job job;
    struct node *node;
    const char *path; /* NULL: lines go to the node's log */
    struct mutex lock;
    /* with the lock */
    struct strbuf waiting; /* lines */
    int64_t dropped;
    bool writing; /* the job runs, or will */
};

/* ---- the file ---- */

/* Appends to the file that has the name now. */
static int append(const char *path, const struct strbuf *lines) {
    struct file *f;
    int err = fs_open(fs_real(), path, FS_WRITE | FS_CREATE, &f);
    if (err) return err;
    int64_t size = file_size(f);
    err = size < 0 ? (int)size : file_pwrite(f, lines->s, lines->len, size);
    file_unref(f);
    return err;
}

static void write_lines(struct job *j) {
    struct audit *a = (struct audit *)j;
    for (;;) {
        mutex_lock(&a->lock);
        struct strbuf lines = a->waiting;
        a->writing = lines.len > 0;
        strbuf_init(&a->waiting, WAITING_MAX);
        mutex_unlock(&a->lock);
        int err = lines.len ? append(a->path, &lines) : 0;
        bool over = !lines.len;
        strbuf_free(&lines);
        if (err) LOG_LIMITED(LOG_ERROR, "server", "ottla.authorizer.log: %s: %s", a->path, oerr_text(err));
        if (over) return;
    }
}

struct audit *audit_create(struct node *n) {
    struct audit *a = xcalloc(1, sizeof *a);
    const char *path = config_raw(n->config, "ottla.authorizer.log");
    a->node = n;
    a->job.work = write_lines;
    a->path = path && *path ? path : NULL;
    mutex_init(&a->lock);
    strbuf_init(&a->waiting, WAITING_MAX);
    return a;
}

void audit_free(struct audit *a) {
    strbuf_free(&a->waiting);
    mutex_destroy(&a->lock);
    free(a);
}

static void add_line(struct audit *a, const struct strbuf *line) {
    mutex_lock(&a->lock);
    if (a->dropped && a->waiting.len + line->len + 64 < WAITING_MAX) {
        struct json j = {a->waiting};
        json_open(&j, '{');
        json_int(&j, "dropped", a->dropped);
        json_close(&j, '}');
        a->waiting = j.out;
        strbuf_adds(&a->waiting, "\n");
        a->dropped = 0;
    }
    if (a->dropped || a->waiting.len + line->len >= WAITING_MAX)
        a->dropped++;
    else
        strbuf_add(&a->waiting, line->s, line->len);
    bool start = !a->writing;
    a->writing = true;
    mutex_unlock(&a->lock);
    if (start && a->node->workers)
        workers_submit(a->node->workers, &a->job);
    else if (start) /* the last requests of a node that stops */
        write_lines(&a->job);
}

/* ---- lines ---- */

/* What is missing is "", not null. */
static void add_field(struct json *j, const char *name, struct kstr value) {
    json_str(j, name, value.len < 0 ? kstr_of("") : value);
}

static void add_principal(struct json *j, struct principal who) {
    struct strbuf text;
    strbuf_init(&text, LINE_MAX);
    strbuf_add(&text, who.type.s, (size_t)who.type.len);
    strbuf_adds(&text, ":");
    strbuf_add(&text, who.name.s, (size_t)who.name.len);
    add_field(j, "principal", (struct kstr){strbuf_str(&text), (int32_t)text.len});
    strbuf_free(&text);
}

static void add_rule(struct json *j, const struct verdict *v) {
    const struct acl_rule *r = &v->rule;
    if (v->by != VERDICT_RULE) {
        json_text(j, "by", v->by == VERDICT_SUPER_USER ? "super.users" : "default");
        if (v->is_reserved) json_bool(j, "needs_named_rule", true);
        return;
    }

    json_text(j, "by", "rule");
    json_open_member(j, "rule", '{');
    json_text(j, "permission", acl_permission_name(r->permission));
    json_text(j, "operation", acl_operation_name(r->operation));
    add_field(j, "principal", kstr_of(r->principal));
    add_field(j, "host", kstr_of(r->host));
    add_field(j, "pattern", kstr_of(acl_pattern_name(r->pattern)));
    add_field(j, "resource", kstr_of(r->resource));
    json_close(j, '}');
}

static void write_json(struct strbuf *b, const struct request *r, const struct acl_question *q,
                       const struct verdict *v, int32_t uses) {
    struct json j = {*b};
    json_open(&j, '{');
    json_int(&j, "time_ms", clock_wall_ms());
    json_bool(&j, "allowed", v->allowed);
    add_principal(&j, q->who);
    add_field(&j, "host", q->host);
    add_field(&j, "client_id", r->client_id);
    add_field(&j, "request", kstr_of(r->handler->name));
    add_field(&j, "operation", kstr_of(acl_operation_name((int)q->operation)));
    add_field(&j, "type", kstr_of(acl_resource_name((int)q->type)));
    add_field(&j, "resource", q->name);
    json_int(&j, "uses", uses);
    add_rule(&j, v);
    json_close(&j, '}');

    *b = j.out;
    strbuf_adds(b, "\n");
}

/* SecurityUtils.resourceTypeName: TransactionalId */
static void pascal(const char *name, char to[32]) {
    size_t n = 0;
    for (bool begins = true; *name && n < 31; name++) {
        if (*name != '_') to[n++] = (char)(begins ? *name : tolower((unsigned char)*name));
        begins = *name == '_';
    }
    to[n] = 0;
}

static void write_text(struct strbuf *b, const struct request *r, const struct acl_question *q,
                       const struct verdict *v, int32_t uses) {
    char type[32];
    pascal(acl_resource_name((int)q->type), type);
    strbuf_addf(b,
                "Principal = %.*s:%.*s is %s operation = %s from host = %.*s on resource = %s:LITERAL:%.*s "
                "for request = %s with resourceRefCount = %d based on rule ",
                q->who.type.len, q->who.type.s, q->who.name.len, q->who.name.s,
                v->allowed ? "Allowed" : "Denied", acl_operation_name((int)q->operation), q->host.len,
                q->host.s, type, q->name.len, q->name.s, r->handler->name, uses);
    verdict_text(v, b);
}

void audit_add(struct audit *a, enum log_level level, const struct request *r, const struct acl_question *q,
               const struct verdict *v, int32_t uses) {
    struct strbuf line;
    strbuf_init(&line, LINE_MAX);
    if (a->path) {
        write_json(&line, r, q, v, uses);
        if (strbuf_ok(&line)) add_line(a, &line);
    } else {
        write_text(&line, r, q, v, uses);
        log_event(level, "authorizer", "%s", strbuf_str(&line));
    }
    strbuf_free(&line);
}
