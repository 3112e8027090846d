package io.nexadb;

import io.nexadb.errors.ConfigurationException;
import java.util.List;
import java.util.stream.Stream;

/** The options of a connection string, with their defaults and valid values. */
enum Setting {
    READ_PREFERENCE("readPreference", "primary", "primary|primaryPreferred|secondary|secondaryPreferred|nearest"),
    MAX_STALENESS_SECONDS("maxStalenessSeconds", 0, 0, Integer.MAX_VALUE),
    LOCAL_THRESHOLD_MS("localThresholdMS", 15, 0, Integer.MAX_VALUE),
    TIMEOUT_MS("timeoutMS", 30_000, 0, Integer.MAX_VALUE),
    SERVER_SELECTION_TIMEOUT_MS("serverSelectionTimeoutMS", 10_000, 0, Integer.MAX_VALUE),
    CONNECT_TIMEOUT_MS("connectTimeoutMS", 10_000, 0, Integer.MAX_VALUE),
    POOL_SIZE("poolSize", 1, 1, 1000),
    MAX_QUEUE("maxQueue", 10_000, 1, Integer.MAX_VALUE),
    RETRY_READS("retryReads", true, "true|false"),
    RETRY_WRITES("retryWrites", true, "true|false"),
    DURABILITY("durability", null, "disk|os"),
    W("w", null, "majority", 1, Integer.MAX_VALUE),
    WTIMEOUT_MS("wtimeoutMS", 0, 0, Integer.MAX_VALUE),
    READ_CONCERN("readConcern", null, "local|committed|linearizable"),
    VERBATIM("verbatim", false, "true|false"),
    COMPRESS("compress", "none", "lz4|none"),
    APP_NAME("appName", null, ".+"),
    TLS("tls", false, "true|false"),
    TLS_CA_FILE("tlsCAFile", null, ".+"),
    TLS_CERT_FILE("tlsCertFile", null, ".+"),
    TLS_KEY_FILE("tlsKeyFile", null, ".+"),
    TLS_INSECURE("tlsInsecure", false, "true|false");

    final String key;
    final Object defaultValue;
    /** A pattern for the valid words; empty if there are none. */
    private final String words;
    /** The range of valid numbers; {@code max} is -1 if there are none. */
    private final int min;
    private final int max;

    Setting(String key, Object defaultValue, String words, int min, int max) {
        this.key = key;
        this.defaultValue = defaultValue;
        this.words = words;
        this.min = min;
        this.max = max;
    }

    Setting(String key, Object defaultValue, String words) {
        this(key, defaultValue, words, 0, -1);
    }

    Setting(String key, int defaultValue, int min, int max) {
        this(key, defaultValue, "", min, max);
    }

    static Setting named(String key) {
        List<String> keys = Stream.of(values()).map(setting -> setting.key).toList();
        if (!keys.contains(key)) {
            throw new ConfigurationException("unknown option name '" + key + "'" + Arguments.suggestion(key, keys));
        }
        return values()[keys.indexOf(key)];
    }

    Object parse(String text) {
        if (text.isEmpty()) {
            throw new ConfigurationException(key + " has no value");
        } else if (text.matches("[0-9]{1,10}") && Long.parseLong(text) >= min && Long.parseLong(text) <= max) {
            return Integer.valueOf(text);
        } else if (text.matches(words)) {
            return defaultValue instanceof Boolean ? Boolean.valueOf(text) : text;
        }
        String numbers = max < 0 ? "" : (words.isEmpty() ? "" : " or ") + "an integer from " + min + " to " + max;
        throw new ConfigurationException(key + " must be " + words.replace("|", " or ") + numbers);
    }
}
