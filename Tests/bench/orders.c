/* Writes the durable batches that load a shop to standard output, as a file for replay.c.
 *
 *     orders nexa|mongo orders|customers COUNT
 */
#include <stdio.h>
#include <stdlib.h>

#include "orders.h"

enum { BATCH_SIZE = 1000, BATCH_WRITE = 0x08 };

static void put_customer(struct writer *w, const char *name, uint64_t number) {
    char text[TEXT_BYTES];
    uint8_t *customer = open_container(w, MAP, name, 2);
    put_string(w, "_id", customer_key(text, number));
    put_string(w, "name", numbered(text, "Customer ", number, 10, 1));
    close_container(w, customer);
}

static void put_batch(struct writer *w, const char *collection, uint64_t first, uint64_t total) {
    uint32_t count = total - first < BATCH_SIZE ? (uint32_t)(total - first) : BATCH_SIZE;
    int has_orders = strcmp(collection, "orders") == 0;
    uint8_t *request = open_request(w, BATCH_WRITE), *body = open_container(w, MAP, NULL, 2);
    put_string(w, w->is_bson ? "insert" : "collection", collection);
    uint8_t *documents = open_container(w, ARRAY, "documents", count);
    for (uint32_t i = 0; i < count; i++) {
        char name[TEXT_BYTES];
        uint64_t random = ~(first + i);
        numbered(name, "", i, 10, 1);
        if (has_orders) put_order(w, name, first + i, random_below(&random, (total + ORDERS_PER_CUSTOMER - 1) / ORDERS_PER_CUSTOMER));
        else put_customer(w, name, first + i);
    }
    close_container(w, documents);
    if (w->is_bson) {
        uint8_t *concern = open_container(w, MAP, "writeConcern", 2);
        put_integer(w, "w", 1);
        put_true(w, "j");
        close_container(w, concern);
        put_string(w, "$db", "shop");
    }
    close_container(w, body);
    close_request(w, request);
}

int main(int count, char **arguments) {
    if (count != 4) {
        fprintf(stderr, "usage: orders nexa|mongo orders|customers COUNT\n");
        return 2;
    }
    static uint8_t buffer[(BATCH_SIZE + 1) * ORDER_BYTES_MAX];
    uint64_t total = strtoull(arguments[3], NULL, 10);
    /* An empty greeting. */
    fwrite(buffer, 1, 8, stdout);
    for (uint64_t first = 0; first < total; first += BATCH_SIZE) {
        struct writer w = {buffer + 4, strcmp(arguments[1], "mongo") == 0};
        put_batch(&w, arguments[2], first, total);
        put_fixed(&(struct writer){buffer, 0}, (uint64_t)(w.at - buffer - 4), 4);
        fwrite(buffer, 1, (size_t)(w.at - buffer), stdout);
    }
    if (fflush(stdout) == 0 && !ferror(stdout)) return 0;
    perror("orders");
    return 1;
}
