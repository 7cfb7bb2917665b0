/* Floats and doubles as text, with the fewest digits that read back as the same number. Pure. */
#ifndef OTTLA_BASE_REAL_TEXT_H
#define OTTLA_BASE_REAL_TEXT_H

enum { REAL_TEXT = 32 }; /* bytes, with the NUL */

enum real_flags {
    REAL_DOUBLE = 0,
    REAL_FLOAT = 1,   /* the value is a float, which needs fewer digits */
    REAL_SPELLED = 2, /* in Java's notation: no exponent from 1e-7 to 1e21, where JavaScript has none */
    /* As PostgreSQL: no text that lies halfway between two values, so 1e23 is 9.999999999999999e+22. And in
     * C's notation an exponent from 1e15 (a float: 1e6), however many digits there are. */
    REAL_POSTGRES = 4,
    REAL_TERSE = 8, /* in C's notation: an exponent in place of zeros at the end, so 100 is 1e+02 */
};

/* As printf's %g with a precision of 15 (a float: 6), or of more if the value needs it: "100", "0.0001",
 * "1e+21". The value is finite: each format spells the others itself. Returns text. */
char *real_text_c(double value, unsigned flags, char text[REAL_TEXT]);

/* As Java's Double.toString and Float.toString: "100.0", "1.0E-4", "1.0E7", "-Infinity", "NaN". Returns
 * text. */
char *real_text_java(double value, unsigned flags, char text[REAL_TEXT]);

#endif
