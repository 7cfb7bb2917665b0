#include "services/collect/status.h"

#include "base/json/json.h"
#include "base/metrics/text.h"

enum { TEXTS_MAX = 256 << 20 };

void status_init(struct agent_status *s, const char *topic, const char *id) {
    *s = (struct agent_status){.topic = topic, .id = id};
    arena_init(&s->arena, TEXTS_MAX);
}

void status_free(struct agent_status *s) {
    vec_free(&s->rows);
    arena_free(&s->arena);
}

struct gathering {
    struct agent_status *status;
    const char *input;
};

static const char *copy_text(struct agent_status *s, const char *text) {
    const char *copy = text ? arena_strndup(&s->arena, text, strlen(text)) : NULL;
    return text && !copy ? "" : copy;
}

static void add_row(void *context, const struct collect_progress *progress) {
    struct gathering *gathering = context;
    struct agent_status *s = gathering->status;
    struct status_row row = {gathering->input, *progress};
    row.progress.name = copy_text(s, progress->name);
    row.progress.problem = copy_text(s, progress->problem);
    vec_push(&s->rows, row);

    if (progress->behind_bytes > 0) s->behind_bytes += progress->behind_bytes;
    s->problems += progress->problem != NULL;
}

static int compare_rows(const void *a, const void *b) {
    const struct status_row *x = a, *y = b;
    int order = strcmp(x->input, y->input);
    return order ? order : strcmp(x->progress.name, y->progress.name);
}

static void merge_row(struct collect_progress *to, const struct collect_progress *from) {
    to->records += from->records;
    to->lost += from->lost;
    if (to->behind_bytes < 0)
        to->behind_bytes = from->behind_bytes;
    else if (from->behind_bytes > 0)
        to->behind_bytes += from->behind_bytes;
    if (!to->problem) to->problem = from->problem;
}

void status_gather(struct agent_status *s, struct collect_input *const *inputs, int n) {
    arena_reset(&s->arena);
    s->rows.n = s->problems = 0;
    s->behind_bytes = 0;
    for (int i = 0; i < n; i++)
        inputs[i]->report(inputs[i], add_row, &(struct gathering){s, inputs[i]->name});
    if (s->rows.n == 0) return;

    /* A link that now leads elsewhere gives two logs one name, and Prometheus refuses equal labels. */
    qsort(s->rows.at, (size_t)s->rows.n, sizeof *s->rows.at, compare_rows);
    struct status_row *last = s->rows.at;
    for (int i = 1; i < s->rows.n; i++) {
        if (compare_rows(last, &s->rows.at[i]) == 0)
            merge_row(&last->progress, &s->rows.at[i].progress);
        else
            *++last = s->rows.at[i];
    }
    s->rows.n = (int)(last - s->rows.at) + 1;
}

void status_to_json(struct agent_status *s, struct strbuf *out) {
    struct json j = {*out};
    json_open(&j, '{');
    json_text(&j, "topic", s->topic);
    json_text(&j, "id", s->id);
    json_text(&j, "problem", s->problem);
    json_int(&j, "sent", s->sent);
    json_int(&j, "waiting", s->waiting);

    json_open_member(&j, "logs", '[');
    vec_each (row, &s->rows) {
        json_open(&j, '{');
        json_text(&j, "input", row->input);
        json_text(&j, "name", row->progress.name);
        json_int(&j, "records", row->progress.records);
        json_int(&j, "behind_bytes", row->progress.behind_bytes);
        json_int(&j, "lost", row->progress.lost);
        json_text(&j, "problem", row->progress.problem);
        json_close(&j, '}');
    }
    json_close(&j, ']');
    json_close(&j, '}');
    *out = j.out;
}

/* Negative: it is not known. */
static int64_t sample_of(const struct collect_progress *progress, enum metric_id id) {
    if (id == METRIC_COLLECT_READ) return progress->records;
    if (id == METRIC_COLLECT_BEHIND) return progress->behind_bytes;
    return id == METRIC_COLLECT_LOST ? progress->lost : progress->problem != NULL;
}

void status_to_metrics(struct agent_status *s, struct strbuf *out) {
    static const enum metric_id of_rows[] = {METRIC_COLLECT_READ, METRIC_COLLECT_BEHIND, METRIC_COLLECT_LOST,
                                             METRIC_COLLECT_FAILING};
    struct metric_text text = {*out};
    metric_one(&text, METRIC_COLLECT_DELIVERING, !s->problem);
    metric_one(&text, METRIC_COLLECT_SENT, (double)s->sent);
    metric_one(&text, METRIC_COLLECT_WAITING, (double)s->waiting);

    for (size_t i = 0; i < sizeof of_rows / sizeof *of_rows; i++) {
        metric_head(&text, of_rows[i]);
        vec_each (row, &s->rows) {
            struct metric_label labels[] = {
                {"input", kstr_of(row->input)}, {"name", kstr_of(row->progress.name)}, {0}};
            int64_t sample = sample_of(&row->progress, of_rows[i]);
            if (sample >= 0) metric_int(&text, of_rows[i], labels, sample);
        }
    }
    *out = text.text;
}
