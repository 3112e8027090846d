#include "nexa_regex.h"

#include <cstdio>
#include <cstring>
#include <memory>
#include <string>
#include <vector>

#include <re2/re2.h>

static const std::string multi_line = "(?m)";

namespace {
struct Regex : RE2 {
    using RE2::RE2;
    /* The pattern matches only its own bytes. Searching for them spares the lock and the set-up of
     * RE2's automaton, which cost more than a short text does. */
    bool is_literal = false;
};
} // namespace

static bool contains(const uint8_t *text, size_t len, const std::string &part) {
    if (len < part.size()) return false;
    const uint8_t *const last = text + (len - part.size());
    for (const uint8_t *p = text; p <= last; p++) {
        p = static_cast<const uint8_t *>(std::memchr(p, part[0], static_cast<size_t>(last - p) + 1));
        if (p == nullptr) return false;
        if (p[part.size() - 1] == static_cast<uint8_t>(part.back()) && std::memcmp(p, part.data(), part.size()) == 0) return true;
    }
    return false;
}

static void explain(const RE2 &regex, char *error, size_t capacity) {
    std::string part = regex.error_arg();
    if (part.compare(0, multi_line.size(), multi_line) == 0) part.erase(0, multi_line.size());
    std::string cause = regex.error();
    /* RE2 appends the part at fault to the cause, behind a colon. */
    const size_t colon = cause.find(": ");
    if (colon != std::string::npos) cause.erase(colon);
    std::snprintf(error, capacity, part.empty() ? "%s" : "%s in '%s'", cause.c_str(), part.c_str());
}

void *nexa_regex_compile(
    const char *pattern, size_t len, uint32_t options, size_t memory, size_t instructions_max, char *error, size_t error_capacity) {
    try {
        RE2::Options settings;
        settings.set_max_mem(static_cast<int64_t>(memory));
        settings.set_log_errors(false);
        settings.set_case_sensitive((options & NEXA_REGEX_IGNORE_CASE) == 0);
        settings.set_dot_nl((options & NEXA_REGEX_DOT_ALL) != 0);
        settings.set_never_capture((options & NEXA_REGEX_CAPTURE) == 0);
        const std::string text = ((options & NEXA_REGEX_MULTI_LINE) != 0 ? multi_line : "") + std::string(pattern, len);
        std::unique_ptr<Regex> regex(new Regex(text, settings));
        regex->is_literal = len > 0 && settings.case_sensitive() && text.find_first_of("\\^$.|?*+()[]{}") == std::string::npos;
        if (!regex->ok()) {
            explain(*regex, error, error_capacity);
        } else if (static_cast<size_t>(regex->ProgramSize()) > instructions_max) {
            std::snprintf(error, error_capacity, "pattern too large");
        } else {
            return regex.release();
        }
    } catch (...) {
        std::snprintf(error, error_capacity, "no memory for the pattern");
    }
    return nullptr;
}

bool nexa_regex_matches(const void *regex, const uint8_t *text, size_t len) {
    const Regex &compiled = *static_cast<const Regex *>(regex);
    /* In a long text with many false starts, the automaton is faster. */
    if (compiled.is_literal && len <= 256) return contains(text, len, compiled.pattern());
    const re2::StringPiece piece(reinterpret_cast<const char *>(text), len);
    return compiled.Match(piece, 0, len, RE2::UNANCHORED, nullptr, 0);
}

size_t nexa_regex_group_count(const void *regex) {
    return static_cast<size_t>(static_cast<const Regex *>(regex)->NumberOfCapturingGroups());
}

bool nexa_regex_find(const void *regex, const uint8_t *text, size_t len, size_t from, nexa_regex_span *spans, size_t span_count) {
    const re2::StringPiece piece(reinterpret_cast<const char *>(text), len);
    re2::StringPiece few[4];
    std::vector<re2::StringPiece> many(span_count > 4 ? span_count : 0);
    re2::StringPiece *const found = many.empty() ? few : many.data();
    if (!static_cast<const Regex *>(regex)->Match(piece, from, len, RE2::UNANCHORED, found, static_cast<int>(span_count))) {
        return false;
    }
    for (size_t i = 0; i < span_count; i++) spans[i] = {reinterpret_cast<const uint8_t *>(found[i].data()), found[i].size()};
    return true;
}

size_t nexa_regex_size(const void *regex) {
    return static_cast<size_t>(static_cast<const Regex *>(regex)->ProgramSize());
}

void nexa_regex_free(void *regex) {
    delete static_cast<Regex *>(regex);
}
