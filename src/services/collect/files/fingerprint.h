/* A position in a log's content, with enough checksums to find that content again under any name and inode.
 *
 *   NULs   head               tail
 *   ......|======|-----------|======|------------
 *         start                     position
 *
 * Head and tail have up to 1 KiB each, and may overlap. The head may reach beyond the position. The NULs are
 * the hole that a writer without O_APPEND leaves after its file was truncated.
 *
 * Functions that read return OE_IO with the reason in errno. */
#ifndef OTTLA_SERVICES_COLLECT_FILES_FINGERPRINT_H
#define OTTLA_SERVICES_COLLECT_FILES_FINGERPRINT_H

#include "services/collect/files/content.h"

enum { FINGERPRINT_BYTES = CONTENT_KEPT };

struct fingerprint {
    int64_t start, position;
    int64_t head_len, line_len; /* the line is the head up to its first LF; 0: the content was empty */
    uint32_t head, line, tail;  /* CRC-32C */
};

static inline bool fingerprint_is_empty(const struct fingerprint *f) { return f->head_len == 0; }

/* Where the tail begins. */
static inline int64_t fingerprint_tail_start(const struct fingerprint *f) {
    return f->position - f->start > FINGERPRINT_BYTES ? f->position - FINGERPRINT_BYTES : f->start;
}

/* Takes it at a position, or at the nearer end of the content if that has no such position. */
int fingerprint_take(struct fingerprint *f, struct content *content, int64_t position);
/* The same, but it keeps the start and the head. */
int fingerprint_move(struct fingerprint *f, struct content *content, int64_t position);

/* These return 1 or 0. Does the content have the same head? */
int fingerprint_head_matches(const struct fingerprint *f, struct content *content);
/* And the same tail? */
int fingerprint_matches(const struct fingerprint *f, struct content *content);
/* Has it the same head? If it is too short for that: the same first line? */
int fingerprint_begins_alike(const struct fingerprint *f, struct content *content);

/* For a reader, which has n bytes from fingerprint_tail_start on. Are they of this content? If so, the head
 * grows with them. */
bool fingerprint_verify(struct fingerprint *f, const char *bytes, size_t n);
/* Moves on to a position within those bytes. */
void fingerprint_advance(struct fingerprint *f, const char *bytes, int64_t position);

/* Does the head look like random bytes, and not like text in any encoding? Returns 1 or 0. */
int fingerprint_is_noise(const struct fingerprint *f, struct content *content);

#endif
