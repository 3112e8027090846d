/* From a word to its term: stop words, Snowball, and a cache in front of both.
 *
 * Word frequencies follow Zipf's law, so a direct-mapped cache of the words as they are written
 * answers about nine lookups in ten. It takes 1 MiB of each thread that analyzes text. */
#include <libstemmer.h>
#include <pthread.h>

#include "nexa_text_internal.h"

#define CACHE_SLOTS 16384
#define CACHED_MAX 30

/* One cache line. The key is the word, zero-padded, with the language in its last byte. */
typedef struct {
    uint64_t key[4];
    uint8_t term[CACHED_MAX];
    uint8_t len;
    bool is_stop_word;
} cache_slot;

struct text_thread {
    cache_slot cache[CACHE_SLOTS];
    struct sb_stemmer *stemmers[LANGUAGE_COUNT];
};

static pthread_key_t thread_key;
static pthread_once_t thread_once = PTHREAD_ONCE_INIT;

static void free_thread(void *pointer) {
    text_thread *thread = pointer;
    for (size_t i = 0; i < LANGUAGE_COUNT; i++) sb_stemmer_delete(thread->stemmers[i]);
    free(thread);
}

static void create_key(void) {
    if (pthread_key_create(&thread_key, free_thread) != 0) abort();
}

text_thread *nexa_text_thread(void) {
    pthread_once(&thread_once, create_key);
    text_thread *thread = pthread_getspecific(thread_key);
    if (thread != NULL) return thread;
    thread = text_allocated(aligned_alloc(64, (sizeof *thread + 63) / 64 * 64));
    memset(thread, 0, sizeof *thread);
    if (pthread_setspecific(thread_key, thread) != 0) abort();
    return thread;
}

static size_t analyze(uint32_t language, const uint8_t *word, size_t len, bool is_plain, uint8_t *term, bool *is_stop_word) {
    const text_language *about = &nexa_text_languages[language];
    uint8_t normal[NORMAL_MAX];
    len = nexa_text_normalize(language, word, len, is_plain, normal);
    len = nexa_text_respell(language, normal, len, is_plain);
    *is_stop_word = nexa_text_is_stop_word(language, normal, len);
    if (language == LANGUAGE_NONE || *is_stop_word || len >= NEXA_TEXT_TERM_MAX) {
        return nexa_text_remove_accents(normal, len, is_plain, term);
    }
    len = nexa_text_restore_suffix(language, normal, len);
    struct sb_stemmer **stemmer = &nexa_text_thread()->stemmers[language];
    if (*stemmer == NULL) *stemmer = text_allocated(sb_stemmer_new(about->name, "UTF_8"));
    const uint8_t *stem = text_allocated((void *)sb_stemmer_stem(*stemmer, normal, (int)len));
    size_t term_len = nexa_text_remove_accents(stem, (size_t)sb_stemmer_length(*stemmer), is_plain, term);
    if (about->flags & LANGUAGE_DROPS_FINAL_I && term_len > 3 && term[term_len - 1] == 'i') term_len--;
    /* Some stemmers reduce a word that is only a suffix to nothing. */
    return term_len != 0 ? term_len : nexa_text_remove_accents(normal, len, is_plain, term);
}

size_t nexa_text_term_of(
    text_thread *thread, uint32_t language, const uint8_t *word, size_t len, const uint8_t *limit, uint8_t *term, bool *is_stop_word) {
    if (thread == NULL || len > CACHED_MAX) return analyze(language, word, len, thread == NULL, term, is_stop_word);
    uint64_t key[4] = {0};
    if (limit - word >= 32) { /* masks instead of branches on the length, which are unpredictable */
        static const uint64_t masks[8] = {UINT64_MAX, UINT64_MAX, UINT64_MAX, UINT64_MAX};
        uint64_t mask[4];
        memcpy(key, word, 32);
        memcpy(mask, (const uint8_t *)masks + 32 - len, 32);
        for (size_t i = 0; i < 4; i++) key[i] &= mask[i];
    } else {
        memcpy(key, word, len);
    }
    key[3] |= (uint64_t)language << 56;
    const uint64_t hash = text_mix(key[0] ^ key[2] ^ 0xA0761D6478BD642F, key[1] ^ key[3] ^ 0xE7037ED1A0B428DB);
    cache_slot *slot = &thread->cache[(hash ^ hash >> 32) % CACHE_SLOTS];
    if (((slot->key[0] ^ key[0]) | (slot->key[1] ^ key[1]) | (slot->key[2] ^ key[2]) | (slot->key[3] ^ key[3])) == 0) {
        memcpy(term, slot->term, CACHED_MAX);
        *is_stop_word = slot->is_stop_word;
        return slot->len;
    }
    const size_t term_len = analyze(language, word, len, false, term, is_stop_word);
    if (term_len <= CACHED_MAX) {
        memcpy(slot->key, key, sizeof key);
        memcpy(slot->term, term, term_len);
        slot->len = (uint8_t)term_len;
        slot->is_stop_word = *is_stop_word;
    }
    return term_len;
}
