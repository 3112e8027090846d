/* Invariants of the C structures; see Invariant.swift. Bad input returns a status instead. */
#ifndef NEXA_ASSERT_H
#define NEXA_ASSERT_H

#include <stdio.h>

/* In every build. */
#define NEXA_INVARIANT(holds, statement)                                                                         \
    do {                                                                                                         \
        if (__builtin_expect(!(holds), 0)) {                                                                     \
            fprintf(stderr, "%s:%d: Fatal error: invariant violated: %s\n", __FILE_NAME__, __LINE__, statement); \
            __builtin_trap();                                                                                    \
        }                                                                                                        \
    } while (0)

#ifdef DEBUG
#define NEXA_IS_CHECKED 1
#else
#define NEXA_IS_CHECKED 0
#endif

/* In the checked build and the fuzzers. Elsewhere `holds` is compiled but not evaluated. */
#define NEXA_ASSERT(holds, statement) NEXA_INVARIANT(!NEXA_IS_CHECKED || (holds), statement)

#endif
