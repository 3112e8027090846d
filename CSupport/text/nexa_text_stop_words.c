/* The stop words of all languages as respelled, in one hash table that is built at first use. */
#include <pthread.h>

#include "nexa_text_internal.h"

#define SLOT_COUNT 8192
#define POOL_SIZE 32768

typedef struct {
    uint16_t offset;
    uint8_t len; /* 0: the slot is free */
    uint8_t language;
} stop_word;

static stop_word slots[SLOT_COUNT];
static uint8_t pool[POOL_SIZE];
static pthread_once_t once = PTHREAD_ONCE_INIT;

/* The slot that has the word, or the free one where it belongs. */
static stop_word *find(uint32_t language, const uint8_t *word, size_t len) {
    for (uint64_t i = text_hash(word, len, language);; i++) {
        stop_word *slot = &slots[i % SLOT_COUNT];
        if (slot->len == 0 || (slot->len == len && slot->language == language && memcmp(pool + slot->offset, word, len) == 0)) return slot;
    }
}

static void build(void) {
    size_t used = 0, count = 0;
    for (uint32_t language = 0; language < LANGUAGE_COUNT; language++) {
        for (const char *p = nexa_text_languages[language].stop_words; *p != 0; p += *p == ' ') {
            uint8_t normal[NORMAL_MAX];
            const size_t written = strcspn(p, " ");
            size_t len = nexa_text_normalize(language, (const uint8_t *)p, written, false, normal);
            len = nexa_text_respell(language, normal, len, false);
            if (used + len > POOL_SIZE || ++count > SLOT_COUNT / 2) abort();
            memcpy(pool + used, normal, len);
            *find(language, normal, len) = (stop_word){(uint16_t)used, (uint8_t)len, (uint8_t)language};
            used += len;
            p += written;
        }
    }
}

bool nexa_text_is_stop_word(uint32_t language, const uint8_t *normal, size_t len) {
    if (*nexa_text_languages[language].stop_words == 0) return false;
    pthread_once(&once, build);
    return find(language, normal, len)->len != 0;
}

const char *nexa_text_stop_words(uint32_t language) { return nexa_text_languages[language].stop_words; }

uint32_t nexa_text_language(const char *name) {
    for (uint32_t language = 0; language < LANGUAGE_COUNT; language++) {
        if (strcmp(nexa_text_languages[language].name, name) == 0) return language;
    }
    return UINT32_MAX;
}
