package io.nexadb;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.nexadb.errors.ConfigurationException;
import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import javax.net.ssl.SSLContext;

/**
 * The immutable configuration of a client: a parsed connection string, and overrides.
 *
 * <pre>{@code
 * ClientOptions.parse("nexadbs://db1,db2,db3/shop?w=majority").withCredentials("ann", password)
 * }</pre>
 */
public final class ClientOptions {
    private static final List<Setting> TLS_SETTINGS =
            List.of(Setting.TLS_CA_FILE, Setting.TLS_CERT_FILE, Setting.TLS_KEY_FILE, Setting.TLS_INSECURE);

    List<Address> hosts;
    String username;
    String password;
    String apiKey;
    String database;
    SSLContext sslContext;
    /** The options that were given. No field changes once the object is returned to the caller. */
    final Map<Setting, Object> given = new TreeMap<>();
    private boolean hasTlsScheme;

    private ClientOptions() {
    }

    /**
     * Parses {@code nexadb://[user[:password]@]host[:port][,...][/database][?option=value[&...]]},
     * or {@code nexadbs://} for TLS. Each TLS option turns TLS on too.
     *
     * @throws ConfigurationException if it is invalid
     */
    public static ClientOptions parse(String connectionString) {
        Matcher parts = Pattern.compile("(?is)nexadb(s?)://([^/?]*)/?([^?]*)\\??(.*)")
                .matcher(String.valueOf(connectionString).strip());
        require(parts.matches(), "a connection string must start with the scheme nexadb:// or nexadbs://");
        require(!connectionString.contains("#"), "a '#' in a connection string must be written %23");
        String authority = parts.group(2);
        String path = parts.group(3);
        require(authority.contains("@") || !(path + parts.group(4).split("=", 2)[0]).contains("@"),
                "a '/' or '?' in the user or password must be written %2F or %3F");
        ClientOptions options = new ClientOptions();
        options.hasTlsScheme = !parts.group(1).isEmpty();
        int at = authority.lastIndexOf('@');
        if (at >= 0) {
            options.parseCredentials(authority.substring(0, at));
        }
        String[] hosts = authority.substring(at + 1).split(",", -1);
        options.hosts = IntStream.range(0, hosts.length)
                .mapToObj(i -> Address.parse(hosts[i], "host " + (i + 1))).distinct().toList();
        if (!path.isEmpty()) {
            options.database = unescape(path, "the database");
            require(Arguments.isName(options.database), "the database name is invalid");
        }
        options.parseQuery(parts.group(4));
        options.validate();
        return options;
    }

    private void parseCredentials(String text) {
        String[] parts = text.split(":", -1);
        require(!parts[0].isEmpty(), "the user before '@' is empty");
        require(!text.contains("@"), "an '@' in the user or password must be written %40");
        require(parts.length <= 2, "a ':' in the password must be written %3A");
        username = unescape(parts[0], "the user");
        password = parts.length == 2 ? unescape(parts[1], "the password") : null;
    }

    private void parseQuery(String query) {
        for (String pair : query.split("&")) {
            if (!pair.isEmpty()) {
                String[] parts = pair.split("=", 2);
                Setting setting = Setting.named(parts[0]);
                Object value = setting.parse(parts.length == 2 ? unescape(parts[1], setting.key) : "");
                require(given.put(setting, value) == null, setting.key + " is given twice");
            }
        }
    }

    private static String unescape(String text, String what) {
        String[] parts = text.split("%", -1);
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        bytes.writeBytes(parts[0].getBytes(UTF_8));
        for (int i = 1; i < parts.length; i++) {
            require(parts[i].matches("(?s)\\p{XDigit}{2}.*"), what + " has an invalid escape; write '%' as %25");
            bytes.write(Integer.parseInt(parts[i], 0, 2, 16));
            bytes.writeBytes(parts[i].substring(2).getBytes(UTF_8));
        }
        try {
            return UTF_8.newDecoder().decode(ByteBuffer.wrap(bytes.toByteArray())).toString();
        } catch (CharacterCodingException e) {
            throw new ConfigurationException("the escapes in " + what + " are not UTF-8");
        }
    }

    void validate() {
        String reason = reasonForTls();
        require(reason == null || !Boolean.FALSE.equals(given.get(Setting.TLS)), reason + " contradicts tls=false");
        require(given.containsKey(Setting.TLS_CERT_FILE) == given.containsKey(Setting.TLS_KEY_FILE),
                "tlsCertFile and tlsKeyFile must be given together");
    }

    static void require(boolean condition, String message) {
        if (!condition) {
            throw new ConfigurationException(message);
        }
    }

    /**
     * Overrides an option of the connection string: {@code with("timeoutMS", 500)}.
     *
     * @throws ConfigurationException if the name or the value is invalid
     */
    public ClientOptions with(String name, Object value) {
        Setting setting = Setting.named(String.valueOf(name));
        return copy(copy -> copy.given.put(setting, setting.parse(Objects.toString(value, ""))));
    }

    /** Logs in with a password, which needs no escapes here. */
    public ClientOptions withCredentials(String user, String secret) {
        require(user != null && !user.isEmpty() && secret != null, "the user or the password is missing");
        return copy(copy -> {
            copy.username = user;
            copy.password = secret;
            copy.apiKey = null;
        });
    }

    /** Logs in with an API key instead of a password. */
    public ClientOptions withApiKey(String key) {
        require(key != null && !key.isEmpty(), "the API key is missing");
        return copy(copy -> {
            copy.username = null;
            copy.password = null;
            copy.apiKey = key;
        });
    }

    /** Enables TLS with this context instead of PEM files. Host names are still verified. */
    public ClientOptions withSslContext(SSLContext context) {
        require(context != null, "the SSLContext is null");
        return copy(copy -> copy.sslContext = context);
    }

    private ClientOptions copy(Consumer<ClientOptions> change) {
        ClientOptions copy = new ClientOptions();
        copy.hosts = hosts;
        copy.username = username;
        copy.password = password;
        copy.apiKey = apiKey;
        copy.database = database;
        copy.sslContext = sslContext;
        copy.hasTlsScheme = hasTlsScheme;
        copy.given.putAll(given);
        change.accept(copy);
        return copy;
    }

    /** Returns the warnings about dangerous options. A client logs them when it is created. */
    public List<String> warnings() {
        return flag(Setting.TLS_INSECURE) ? List.of("tlsInsecure: certificates are not verified") : List.of();
    }

    Object get(Setting setting) {
        return given.getOrDefault(setting, setting.defaultValue);
    }

    int number(Setting setting) {
        return (Integer) get(setting);
    }

    boolean flag(Setting setting) {
        return (Boolean) get(setting);
    }

    /** Returns the constant for a value in camel case, or null if the option is not set. */
    <E extends Enum<E>> E constant(Setting setting, Class<E> type) {
        String value = (String) get(setting);
        return value == null ? null : Enum.valueOf(type, value.replaceAll("[A-Z]", "_$0").toUpperCase(Locale.ROOT));
    }

    boolean usesTls() {
        return flag(Setting.TLS) || reasonForTls() != null;
    }

    /** Returns what turns TLS on apart from the option {@code tls}, or null. */
    private String reasonForTls() {
        return hasTlsScheme ? "nexadbs://" : sslContext != null ? "an SSLContext"
                : TLS_SETTINGS.stream().filter(given::containsKey).map(each -> each.key).findFirst().orElse(null);
    }

    /** Whether a new connection may log in: a client certificate can be the login. */
    boolean hasCredentials() {
        return username != null || apiKey != null || get(Setting.TLS_CERT_FILE) != null || sslContext != null;
    }

    /** Returns the hosts and the database, without credentials. */
    @Override
    public String toString() {
        return hosts.stream().map(Address::toString).collect(Collectors.joining(
                ",", usesTls() ? "nexadbs://" : "nexadb://", "/" + Objects.toString(database, "")));
    }
}
