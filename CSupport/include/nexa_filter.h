/* A filter as a compact program, evaluated over the bytes of documents. NexaDocumentModel/Filter compiles filters to
 * programs.
 *
 * Nodes stand in prefix order; `end` is the index behind a node's last descendant, so the children of node i are i + 1, then the
 * end of that one, and so on up to nodes[i].end:
 *
 *     {"age": {"$gte": 18}, "$or": [{"city": "Rome"}, {"vip": true}]}
 *
 *     0 AND   end 5
 *     1   GTE "age" 18      end 2
 *     2   OR                end 5
 *     3     EQ "city" "Rome"  end 4
 *     4     EQ "vip" true     end 5
 *
 * ELEM_MATCH is a leaf with children: the array at its path has an element that satisfies them all. Their paths begin at the
 * element, and a leaf without segments stands for the element itself:
 *
 *     {"runs": {"$elemMatch": {"$gte": 80, "$lt": 85}}}
 *
 *     0 AND   end 4
 *     1   ELEM_MATCH "runs"   end 4
 *     2     GTE 80              end 3
 *     3     LT 85               end 4
 *
 * Operands and path texts are runs of one pool of bytes. Evaluation allocates nothing and looks only at the paths that it
 * needs. */
#ifndef NEXA_FILTER_H
#define NEXA_FILTER_H

#include "nexa_collation.h"

typedef enum {
    NEXA_FILTER_AND = 0, /* all children; true without children */
    NEXA_FILTER_OR,      /* one of the children */
    NEXA_FILTER_NOR,     /* none of the children */
    NEXA_FILTER_NOT,     /* not all of the children */
    NEXA_FILTER_EQ,      /* the leaves below have a path and an operand */
    NEXA_FILTER_GT,
    NEXA_FILTER_GTE,
    NEXA_FILTER_LT,
    NEXA_FILTER_LTE,
    NEXA_FILTER_IN,        /* operand: members, sorted by nexa_mp_collate */
    NEXA_FILTER_EXISTS,    /* no operand */
    NEXA_FILTER_TYPE,      /* operand: a set of nexa_filter_type */
    NEXA_FILTER_MOD,       /* operand: a nexa_filter_mod in the pool */
    NEXA_FILTER_SIZE,      /* operand: the number of elements */
    NEXA_FILTER_REGEX,     /* operand: index of the expression */
    NEXA_FILTER_ELEM_MATCH, /* no operand, but children */
    NEXA_FILTER_TEXT,       /* no path and no operand: `text_matches` judges the whole document */
    NEXA_FILTER_EXPRESSION  /* no path; operand: the number that `expression_holds` gets */
} nexa_filter_op;

/* The types that $type distinguishes. */
typedef enum {
    NEXA_FILTER_TYPE_NULL = 1 << 0,
    NEXA_FILTER_TYPE_BOOL = 1 << 1,
    NEXA_FILTER_TYPE_INT = 1 << 2,  /* integers that fit 32 bits, however they are encoded */
    NEXA_FILTER_TYPE_LONG = 1 << 3, /* all other integers */
    NEXA_FILTER_TYPE_DOUBLE = 1 << 4,
    NEXA_FILTER_TYPE_STRING = 1 << 5,
    NEXA_FILTER_TYPE_BIN = 1 << 6,
    NEXA_FILTER_TYPE_ARRAY = 1 << 7,
    NEXA_FILTER_TYPE_MAP = 1 << 8,
    NEXA_FILTER_TYPE_DATE = 1 << 9,
    NEXA_FILTER_TYPE_EXT = 1 << 10, /* all but timestamps and decimals */
    NEXA_FILTER_TYPE_DECIMAL = 1 << 11,
    NEXA_FILTER_TYPE_UUID = 1 << 12,
    NEXA_FILTER_TYPE_OBJECT_ID = 1 << 13,
    NEXA_FILTER_TYPE_REGEX = 1 << 14,
    /* NEXA_EXT_BINARY. */
    NEXA_FILTER_TYPE_SUBTYPED = 1 << 15
} nexa_filter_type;

/* The bits of `nexa_filter_type` that describe the value [value, value + len). */
uint32_t nexa_filter_type_of(const void *value, size_t len);

/* What $mod compares: value % divisor == remainder, where the value is cut to an integer and the remainder has its sign. */
typedef struct {
    int64_t divisor; /* not 0 */
    int64_t remainder;
} nexa_filter_mod;

typedef struct {
    uint32_t op;
    uint32_t end;
    uint32_t segment;       /* first of the path's segments */
    uint32_t segment_count; /* leaves: 0 for the value itself that the filter is held against */
    uint32_t operand;       /* offset in the pool; IN: index of the first member; TYPE, SIZE: the operand itself */
    uint32_t operand_len;   /* bytes; IN: number of members */
} nexa_filter_node;

/* A member of $in: a value in the pool. */
typedef struct {
    uint32_t offset;
    uint32_t len;
} nexa_filter_member;

typedef struct {
    const nexa_filter_node *nodes;
    const nexa_segment *segments; /* offsets count from the pool */
    const nexa_filter_member *members;
    const uint8_t *pool;
    const void *const *regexes;
    /* Whether an expression matches a text. The caller supplies this function: this library has no engine for regular
     * expressions. */
    bool (*regex_matches)(const void *regex, const uint8_t *text, size_t len);
    /* The text query of the TEXT node and the function that evaluates it, which the caller supplies
     * too. */
    const void *text;
    bool (*text_matches)(const void *text, const uint8_t *doc, size_t len);
    /* Likewise for the EXPRESSION nodes. Unless `is_first`, the previous call was for the same
     * document, which has not changed since. */
    void *expressions;
    bool (*expression_holds)(void *expressions, uint32_t number, const uint8_t *doc, size_t len, bool is_first);
    uint32_t node_count;
    uint32_t segment_count;
    uint32_t member_count;
    uint32_t pool_len;
    uint32_t regex_count;
    nexa_collation collation;
} nexa_filter;

/* How deep ELEM_MATCH nodes may be nested. */
#define NEXA_FILTER_ELEM_MATCH_MAX 16

/* Whether the program is well formed: every index in bounds, children nested, at most 256 levels, operands whole values, members
 * in order, at most NEXA_PATH_INDEXES_MAX array indexes in a path and those of the ELEM_MATCH nodes around it. Only such programs
 * may be evaluated. */
bool nexa_filter_check(const nexa_filter *filter);

/* Whether the map [doc, doc + len) matches. Bytes that are no map match as the empty map does. */
bool nexa_filter_matches(const nexa_filter *filter, const void *doc, size_t len);

/* Whether the value [value, value + len) matches as if it stood in a field. Paths begin at the value, and an array also stands
 * for its elements: for filters on the elements of one array. */
bool nexa_filter_matches_field(const nexa_filter *filter, const void *value, size_t len);

typedef enum {
    NEXA_FILTER_NO = 0,
    NEXA_FILTER_YES,
    NEXA_FILTER_UNFINISHED
} nexa_filter_verdict;

/* Where an evaluation is continued. With leaf == 0 it starts anew, and `elements` is not read. */
typedef struct {
    uint32_t leaf;
    uint64_t elements[NEXA_FILTER_ELEM_MATCH_MAX]; /* judged elements of each ELEM_MATCH node around the leaf */
    /* NULL, or called with `context` after every 1,024 values of one leaf. True abandons the leaf: the verdict is then void. */
    bool (*is_interrupted)(void *context);
    void *context;
} nexa_filter_place;

/* As nexa_filter_matches, in pieces. Continues at *place until the verdict is known, or until the leaves evaluated in this call
 * may have read `work` bytes or the size of the document, whichever is more. In the second case *place is updated, and the next
 * call continues there with the same document. Every call evaluates at least one leaf, and a leaf reads the document about once,
 * so the time of a call is bounded by the size of the document and not by that of the filter.
 * A filter of many conditions finds fields through a nexa_field_cache in documents of up to 256 KiB,
 * and may then read the document 8 times more in one call. */
nexa_filter_verdict nexa_filter_resume(const nexa_filter *filter, const void *doc, size_t len, size_t work, nexa_filter_place *place);

#endif
