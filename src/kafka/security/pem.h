/* PEM texts: blocks of base64 between lines that name them. Also on one line, as in a properties file. */
#ifndef OTTLA_KAFKA_SECURITY_PEM_H
#define OTTLA_KAFKA_SECURITY_PEM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct pem_block {
    char name[32]; /* "CERTIFICATE" */
    uint8_t *der;  /* the caller wipes and frees it (OPENSSL_clear_free) */
    size_t n;
};

/* The next block at *at, which moves past it. 0; OE_NOTFOUND: no more blocks; OE_MALFORMED: invalid PEM. */
int pem_next(const char **at, struct pem_block *b);

#endif
