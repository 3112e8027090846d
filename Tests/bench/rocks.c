/* The workloads of `nexadb bench engine` on RocksDB: the same keys and values in the same order,
 * and the same output. conda-forge's RocksDB is a release build, but has no db_bench.
 *
 *     rocks WORKLOAD,... DIRECTORY KEYS MEMTABLE_MIB CACHE_MIB BLOCK_BYTES
 */
#include <endian.h>
#include <rocksdb/c.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "orders.h"

enum { KEY_BYTES = 16, VALUE_BYTES = 100, VALUE_COUNT = (1 << 20) / VALUE_BYTES + 2, SEED = 301 };

static rocksdb_t *db;
static rocksdb_readoptions_t *read_options;
static uint64_t key_count, operations, found;
static char *error, values[VALUE_COUNT][VALUE_BYTES];

static void check(void) {
    if (!error) return;
    fprintf(stderr, "rocks: %s\n", error);
    exit(1);
}

static const char *key(uint64_t number) {
    static uint64_t words[2] = {0, 0x3030303030303030};
    words[0] = htobe64(number);
    return (const char *)words;
}

static void fill(int is_random) {
    rocksdb_writeoptions_t *options = rocksdb_writeoptions_create();
    for (uint64_t random = SEED; operations < key_count; operations++) {
        uint64_t number = is_random ? random_below(&random, key_count) : operations;
        rocksdb_put(db, options, key(number), KEY_BYTES, values[operations % VALUE_COUNT], VALUE_BYTES, &error);
        check();
    }
    rocksdb_writeoptions_destroy(options);
}

static void read_random(void) {
    for (uint64_t random = SEED + 7; operations < key_count; operations++) {
        char value[VALUE_BYTES];
        size_t size;
        unsigned char exists = 0;
        rocksdb_get_into_buffer(db, read_options, key(random_below(&random, key_count)), KEY_BYTES, value, sizeof value, &size, &exists, &error);
        check();
        found += exists;
    }
}

static void iterate(int is_random) {
    rocksdb_iterator_t *iterator = rocksdb_create_iterator(db, read_options);
    size_t size;
    if (is_random) {
        for (uint64_t random = SEED + 13; operations < key_count; operations++) {
            const char *wanted = key(random_below(&random, key_count));
            rocksdb_iter_seek(iterator, wanted, KEY_BYTES);
            found += rocksdb_iter_valid(iterator) && memcmp(rocksdb_iter_key(iterator, &size), wanted, KEY_BYTES) == 0;
        }
    } else {
        for (rocksdb_iter_seek_to_first(iterator); rocksdb_iter_valid(iterator); rocksdb_iter_next(iterator), operations++) {
            rocksdb_iter_key(iterator, &size);
            rocksdb_iter_value(iterator, &size);
        }
    }
    rocksdb_iter_get_error(iterator, &error);
    rocksdb_iter_destroy(iterator);
}

static void settle(void) {
    rocksdb_wait_for_compact_options_t *options = rocksdb_wait_for_compact_options_create();
    rocksdb_wait_for_compact_options_set_flush(options, 1);
    rocksdb_wait_for_compact(db, options, &error);
    rocksdb_wait_for_compact_options_destroy(options);
    operations = 1;
}

static void open_store(const char *directory, size_t memtable_bytes, size_t cache_bytes, size_t block_bytes) {
    rocksdb_block_based_table_options_t *table = rocksdb_block_based_options_create();
    rocksdb_block_based_options_set_block_size(table, block_bytes);
    rocksdb_block_based_options_set_filter_policy(table, rocksdb_filterpolicy_create_bloom_full(10));
    rocksdb_block_based_options_set_block_cache(table, rocksdb_cache_create_hyper_clock(cache_bytes, 0));
    rocksdb_options_t *options = rocksdb_options_create();
    rocksdb_options_set_block_based_table_factory(options, table);
    rocksdb_options_set_create_if_missing(options, 1);
    rocksdb_options_set_compression(options, rocksdb_lz4_compression);
    rocksdb_options_set_write_buffer_size(options, memtable_bytes);
    db = rocksdb_open(options, directory, &error);
    check();
    read_options = rocksdb_readoptions_create();
}

static double now(void) {
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec * 1e-9;
}

int main(int count, char **arguments) {
    if (count != 7) {
        fprintf(stderr, "usage: rocks WORKLOAD,... DIRECTORY KEYS MEMTABLE_MIB CACHE_MIB BLOCK_BYTES\n");
        return 2;
    }
    key_count = strtoull(arguments[3], NULL, 10);
    /* 50 random characters twice: a value compresses to half its size. */
    uint64_t random = SEED;
    for (int i = 0; i < VALUE_COUNT; i++)
        for (int j = 0; j < VALUE_BYTES / 2; j++) values[i][j] = values[i][j + VALUE_BYTES / 2] = (char)(32 + random_below(&random, 95));
    open_store(arguments[2], (size_t)atol(arguments[4]) << 20, (size_t)atol(arguments[5]) << 20, (size_t)atol(arguments[6]));
    for (char *name = strtok(arguments[1], ","); name; name = strtok(NULL, ",")) {
        operations = found = 0;
        double start = now();
        if (strcmp(name, "fillseq") == 0) fill(0);
        else if (strcmp(name, "fillrandom") == 0 || strcmp(name, "overwrite") == 0) fill(1);
        else if (strcmp(name, "readrandom") == 0) read_random();
        else if (strcmp(name, "readseq") == 0) iterate(0);
        else if (strcmp(name, "seekrandom") == 0) iterate(1);
        else if (strcmp(name, "settle") == 0) settle();
        else error = "unknown workload";
        check();
        double rate = (double)operations / (now() - start);
        printf("%-16s : %.3f micros/op %.0f ops/s", name, 1e6 / rate, rate);
        if (found > 0) printf(" (%llu of %llu found)", (unsigned long long)found, (unsigned long long)operations);
        printf("\n");
    }
    rocksdb_close(db);
    return 0;
}
