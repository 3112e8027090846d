package io.nexadb;

import io.nexadb.options.Durability;
import io.nexadb.options.ReadConcern;
import io.nexadb.options.ReadPreference;
import io.nexadb.options.WriteConcern;
import java.time.Duration;

/** The settings that a database or collection handle can override. A timeout of 0 means none. */
record Settings(long timeoutMillis, ReadPreference readPreference, ReadConcern readConcern,
        WriteConcern writeConcern, String traceparent) {
    static Settings of(ClientOptions options) {
        Object w = options.get(Setting.W);
        WriteConcern concern = w == null ? WriteConcern.DEFAULT
                : w instanceof Integer count ? WriteConcern.nodes(count) : WriteConcern.MAJORITY;
        if (options.number(Setting.WTIMEOUT_MS) > 0) {
            concern = concern.withTimeout(Duration.ofMillis(options.number(Setting.WTIMEOUT_MS)));
        }
        if (options.get(Setting.DURABILITY) != null) {
            concern = concern.withDurability(options.constant(Setting.DURABILITY, Durability.class));
        }
        return new Settings(
                options.number(Setting.TIMEOUT_MS), options.constant(Setting.READ_PREFERENCE, ReadPreference.class),
                options.constant(Setting.READ_CONCERN, ReadConcern.class), concern, null);
    }

    Settings withTimeout(long millis) {
        return new Settings(millis, readPreference, readConcern, writeConcern, traceparent);
    }

    Settings with(ReadPreference preference) {
        return new Settings(timeoutMillis, preference, readConcern, writeConcern, traceparent);
    }

    Settings with(ReadConcern concern) {
        return new Settings(timeoutMillis, readPreference, concern, writeConcern, traceparent);
    }

    Settings with(WriteConcern concern) {
        return new Settings(timeoutMillis, readPreference, readConcern, concern, traceparent);
    }

    Settings withTraceparent(String context) {
        return new Settings(timeoutMillis, readPreference, readConcern, writeConcern, context);
    }
}
