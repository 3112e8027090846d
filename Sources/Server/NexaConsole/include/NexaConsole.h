/* The files of the web console, which the compiler embeds from the folder Assets. */
#ifndef NEXA_CONSOLE_H
#define NEXA_CONSOLE_H

#include <stddef.h>

typedef struct {
    /* Relative to Assets, such as "index.html". */
    const char *_Nonnull path;
    const unsigned char *_Nonnull bytes;
    size_t byte_count;
} nexa_console_asset;

/* Returns all files, in static storage. */
const nexa_console_asset *_Nonnull nexa_console_assets(size_t *_Nonnull count);

#endif
