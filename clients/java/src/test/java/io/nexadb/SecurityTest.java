package io.nexadb;

import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import io.nexadb.errors.AuthenticationException;
import io.nexadb.errors.ConfigurationException;
import io.nexadb.errors.PermissionException;
import io.nexadb.errors.ServerSelectionException;
import io.nexadb.errors.ValidationException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import javax.net.ssl.SSLContext;
import org.junit.BeforeClass;
import org.junit.Test;

/** A node that requires TLS with a client certificate, and a login. */
public class SecurityTest {
    private static TestNode node;
    private static ClientOptions anonymous;
    private static ClientOptions valid;

    @BeforeClass
    public static void start() throws Exception {
        node = TestNode.create();
        for (String name : List.of("own", "other")) {
            Support.run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1",
                    "-nodes", "-keyout", file(name + ".key"), "-out", file(name + ".pem"), "-subj", "/CN=" + name,
                    "-addext", "subjectAltName=IP:127.0.0.1", "-days", "2");
        }
        Files.writeString(file("password"), "s3cret/word\n").toFile().setReadable(false, false);
        file("password").toFile().setReadable(true, true);
        TestNode.launch("run", "user", "add", "ann", "--role", "admin", "--new-password-file", file("password"),
                "--data-dir", file("data"));
        node.start("--tls-cert", file("own.pem"), "--tls-key", file("own.key"), "--tls-ca", file("own.pem"));
        anonymous = options(node.address());
        valid = anonymous.withCredentials("ann", "s3cret/word");
    }

    private static Path file(String name) {
        return node.folder().resolve(name);
    }

    private static ClientOptions options(String authority) {
        return ClientOptions.parse("nexadbs://" + authority + "?tlsCAFile=" + file("own.pem")
                + "&tlsCertFile=" + file("own.pem") + "&tlsKeyFile=" + file("own.key"));
    }

    private static void write(ClientOptions options) {
        try (NexaClient client = NexaClient.create(options)) {
            NexaCollection<Document> c = client.database().collection("c");
            assertTrue(c.get(c.insert(Document.of("v", new byte[100_000]))).isPresent());
        }
    }

    /** Waits until a handshake has failed, however long that takes, and checks the reason. */
    private static void assertRejected(ClientOptions options, String reason) throws Exception {
        try (NexaClient client = NexaClient.create(options.with("serverSelectionTimeoutMS", 50))) {
            Support.eventually(reason, () ->
                    assertThrows(ServerSelectionException.class, client.database()::ping).getMessage()
                            .contains(reason));
        }
    }

    @Test
    public void logsInOverMutualTls() {
        write(options("ann:s3cret%2Fword@" + node.address()));
    }

    @Test
    public void tlsFilesTurnTlsOn() {
        write(ClientOptions.parse(node.uri()).with("tlsCAFile", file("own.pem")).with("tlsCertFile", file("own.pem"))
                .with("tlsKeyFile", file("own.key")).withCredentials("ann", "s3cret/word"));
    }

    @Test
    public void refusesAnEmptyMapOfGrants() {
        try (NexaClient admin = NexaClient.create(valid)) {
            Support.fails(ValidationException.class, "databases is empty", () -> admin.database().command(
                    RequestType.CREATE_USER, Map.of("username", "eve", "password", "secret", "databases", Map.of())));
        }
    }

    @Test
    public void verifiesTheCertificateAndTheHostName() throws Exception {
        ClientOptions untrusted = valid.with("tlsCAFile", file("other.pem"));
        assertRejected(untrusted, "PKIX");
        assertRejected(options("localhost:" + node.port()), "matching localhost");
        write(untrusted.with("tlsInsecure", true));
    }

    @Test
    public void reportsARefusedLoginWithoutThePassword() {
        AuthenticationException error =
                assertThrows(AuthenticationException.class, () -> write(valid.withCredentials("ann", "not-it")));
        assertFalse((error + " " + error.details()).contains("not-it"));
        assertThrows(AuthenticationException.class, () -> write(anonymous));
    }

    @Test
    public void anApiKeyHasTheRoleOfItsUser() {
        try (NexaClient admin = NexaClient.create(valid)) {
            Document user = (Document) admin.database()
                    .command(RequestType.CREATE_USER, Map.of("username", "bob", "password", "correct horse"));
            assertThrows(PermissionException.class, () -> write(anonymous.withApiKey((String) user.get("api_key"))));
        }
    }

    @Test
    public void rejectsTlsOptionsThatWouldHaveNoEffect() throws Exception {
        ClientOptions plaintext = ClientOptions.parse(node.uri() + "?tls=false");
        Support.fails(ConfigurationException.class, "tlsCAFile contradicts tls=false", () ->
                NexaClient.create(plaintext.with("tlsCAFile", file("own.pem"))));
        SSLContext context = SSLContext.getDefault();
        Support.fails(ConfigurationException.class, "SSLContext contradicts tls=false", () ->
                NexaClient.create(plaintext.withSslContext(context)));
        Support.fails(ConfigurationException.class, "absent.pem", () ->
                write(valid.with("tlsCAFile", file("absent.pem"))));
    }
}
