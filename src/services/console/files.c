#include "services/console/files.h"

#include <string.h>

#include "console_files.h" /* generated */
#include "kafka/record/compress.h"

/* Is the request's path this file's? */
static bool is_at(const struct target *t, const char *path) {
    const char *name = strrchr(path, '/') + 1;
    if (!*name) return !t->parts_n;
    return t->parts_n == 2 && kstr_is(t->parts[0], "ui") && kstr_is(t->parts[1], name);
}

/* Java's HttpURLConnection asks for HTML too, unless told otherwise. No browser has its bare "*". */
static bool is_browser(const struct web_request *q) {
    const char *html = q->accept ? strstr(q->accept, "text/html") : NULL;
    if (!html || strstr(q->accept, " *;")) return false;

    const char *json = strstr(q->accept, "application/json");
    return !json || html < json;
}

/* "/" is the console for a browser, and says for programs what this is. */
static const struct file_in_program *find(const struct web_request *q) {
    if (q->method != WEB_GET || (!q->target.parts_n && !is_browser(q))) return NULL;
    for (size_t i = 0; i < sizeof files / sizeof *files; i++)
        if (is_at(&q->target, files[i].path)) return &files[i];
    return NULL;
}

bool file_answer(struct web_request *q, const char *encodings, const char *seen) {
    const struct file_in_program *f = find(q);
    if (!f) return false;
    web_add_header(q, "ETag", f->etag);
    web_add_header(q, "Cache-Control", "no-cache");
    web_add_header(q, "Vary", "Accept-Encoding, Accept");
    q->type = f->type;
    if (seen && strstr(seen, f->etag)) {
        q->status = 304;
    } else if (encodings && strstr(encodings, "gzip")) {
        web_add_header(q, "Content-Encoding", "gzip");
        strbuf_add(&q->json.out, f->gzip, f->n);
    } else {
        struct codec *c = codec_create();
        if (decompress_all(c, COMPRESSION_GZIP, f->gzip, f->n, false, &q->json.out))
            web_refuse(q, 500, 0, "the file cannot be unpacked");
        codec_destroy(c);
    }
    return true;
}
