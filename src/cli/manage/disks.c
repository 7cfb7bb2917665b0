/* ottla cluster disks: how full the log directories of a broker are, and which topics fill them. */
#include <stdio.h>

#include "base/sort.h"
#include "cli/admin.h"
#include "cli/cli.h"
#include "cli/manage/cluster.h"
#include "cli/output.h"
#include "cli/terminal.h"
#include "client/admin/brokers.h"
#include "kafka/wire/kerr.h"

enum { TOPICS_SHOWN = 20, BYTES_TEXT = 24 };

typedef struct describe_log_dirs_response_describe_log_dirs_result log_directory;

struct topic_size {
    struct kstr name;
    int32_t partitions;
    int64_t bytes;
};

struct usage {
    const log_directory *directory;
    struct topic_size *topics; /* as many as the directory has, the smallest first */
    int64_t bytes;             /* the total size of these topics */
};

static int64_t add_size(int64_t sum, int64_t size) {
    if (size < 0) return sum;
    return size > INT64_MAX - sum ? INT64_MAX : sum + size;
}

static int measure_directory(struct admin *a, const log_directory *d, struct usage *out) {
    *out = (struct usage){d, arena_calloc(&a->arena, (size_t)d->topics_n + 1, sizeof *out->topics)};
    if (!out->topics) return admin_fail(a, "too many topics");

    for (int32_t i = 0; i < d->topics_n; i++) {
        struct topic_size *t = &out->topics[i];
        *t = (struct topic_size){d->topics[i].name, d->topics[i].partitions_n};
        for (int32_t p = 0; p < t->partitions; p++)
            t->bytes = add_size(t->bytes, d->topics[i].partitions[p].partition_size);
        out->bytes = add_size(out->bytes, t->bytes);
    }

    sort_by_two(out->topics, d->topics_n, bytes, name);
    return 0;
}

static void print_usage(struct admin *a, const struct usage *u) {
    static const char *const headings[] = {"TOPIC", "-PARTITIONS", "-SIZE"};
    const log_directory *d = u->directory;
    char size[BYTES_TEXT], total[BYTES_TEXT];

    print_escaped("%s: ", admin_cstr(a, d->log_dir));
    if (d->error_code) {
        bool hangs = d->error_code == KERR_REQUEST_TIMED_OUT;
        printf("%s (%s)\n", hangs ? "hangs" : "offline", kerr_name(d->error_code));
        return;
    }

    /* Before 3.3, Apache Kafka does not report the size of the disk. */
    if (d->total_bytes > 0)
        printf("%s of %s free; ", format_bytes(size, (double)d->usable_bytes),
               format_bytes(total, (double)d->total_bytes));
    printf("topics use %s\n", format_bytes(size, (double)u->bytes));
    if (!d->topics_n) return;

    struct table table;
    int32_t hidden = d->topics_n > TOPICS_SHOWN ? d->topics_n - TOPICS_SHOWN : 0;
    table_init(&table, headings, 3);
    for (int32_t i = d->topics_n - 1; i >= hidden; i--) {
        table_adds(&table, u->topics[i].name);
        table_add(&table, "%d", u->topics[i].partitions);
        table_add(&table, "%s", format_bytes(size, (double)u->topics[i].bytes));
    }
    table_print(&table);
    if (hidden) printf("and %d more; --json lists them\n", hidden);
}

static void write_usage(struct json *j, const struct usage *u) {
    const log_directory *d = u->directory;
    json_open(j, '{');
    json_str(j, "directory", d->log_dir);
    json_text(j, "error", d->error_code ? kerr_name(d->error_code) : NULL);
    json_int_or_nil(j, "total", d->error_code ? -1 : d->total_bytes);
    json_int_or_nil(j, "free", d->error_code ? -1 : d->usable_bytes);

    json_open_member(j, "topics", '[');
    for (int32_t i = d->topics_n - 1; i >= 0; i--) {
        json_open(j, '{');
        json_str(j, "name", u->topics[i].name);
        json_int(j, "partitions", u->topics[i].partitions);
        json_int(j, "size", u->topics[i].bytes);
        json_close(j, '}');
    }
    json_close(j, ']');
    json_close(j, '}');
}

int cluster_disks(struct cli *c, struct admin *a) {
    int64_t id;
    if (cli_parse_number(c->args[0], 0, INT32_MAX, &id))
        return cli_wrong_usage("cluster disks: '%s' is not a broker id", c->args[0]);

    struct describe_log_dirs_response r;
    int status = admin_done(a, broker_try_logs(a, (int32_t)id, NULL, -1, a->timeout_ms, &r));
    if (status) return status;
    if (r.error_code) return admin_reject(a, "cluster disks", r.error_code, KSTR_NULL);

    struct json j;
    json_init(&j);
    json_open(&j, '[');
    for (int32_t i = 0; i < r.results_n; i++) {
        struct usage usage;
        status = measure_directory(a, &r.results[i], &usage);
        if (status) break;

        if (c->json) {
            write_usage(&j, &usage);
        } else {
            if (i) putchar('\n');
            print_usage(a, &usage);
        }
    }
    json_close(&j, ']');
    json_print_if(c->json && !status, &j);
    return status;
}
