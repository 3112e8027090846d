/* Text analysis for full-text search. Sources/Documents/NexaText is its Swift interface. */
#include "nexa_text.h"
#include "nexa_text_match.h"
#include "nexa_text_terms.h"
