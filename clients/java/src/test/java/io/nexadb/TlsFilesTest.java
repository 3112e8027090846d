package io.nexadb;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import io.nexadb.errors.AuthenticationException;
import io.nexadb.errors.ConfigurationException;
import io.nexadb.errors.ServerSelectionException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.logging.Filter;
import java.util.logging.Logger;
import java.util.stream.Stream;
import org.junit.After;
import org.junit.Before;
import org.junit.Test;

/** Certificates and CAs rotate under a running client, and a certificate can be the login. */
public class TlsFilesTest {
    private final Logger logger = Logger.getLogger("io.nexadb");
    private final Filter filter = logger.getFilter();
    private final TestNode node = TestNode.create();

    @Before
    public void makeFiles() throws Exception {
        Support.run("../conformance/tls_files.sh", node.folder());
    }

    @After
    public void stop() {
        logger.setFilter(filter);
        node.kill();
    }

    private Path file(String name) {
        return node.folder().resolve(name);
    }

    /** Replaces all files at once, as Kubernetes does. */
    private void point(String link, String target) throws IOException {
        Files.move(Files.createSymbolicLink(file("next"), file(target)), file(link), StandardCopyOption.ATOMIC_MOVE);
    }

    private void start(String folder, String... flags) {
        node.start(Stream.concat(Stream.of(flags), Stream.of("--tls-cert", file(folder + "/node.pem"),
                "--tls-key", file(folder + "/node.key"), "--tls-ca", file(folder + "/ca.pem"))).toArray());
    }

    private NexaClient open(String user, String folder) {
        return NexaClient.create(("nexadbs://%s?tlsCAFile=%s/ca.pem&tlsCertFile=%2$s/cert.pem&tlsKeyFile=%2$s/key.pem"
                + "&serverSelectionTimeoutMS=30000").formatted(user + node.address(), file(folder)));
    }

    private void reconnect(NexaClient client) {
        node.kill();
        node.start();
        client.database().ping();
    }

    private void write(String user) {
        try (NexaClient client = open(user, "old")) {
            client.database().collection("c").insert(Document.of("user", user));
        }
    }

    @Test
    public void aNewConnectionUsesTheLastUsableFiles() throws Exception {
        AtomicInteger warningCount = new AtomicInteger();
        logger.setFilter(record -> {
            warningCount.addAndGet(record.getMessage().startsWith("keeping the previous TLS files") ? 1 : 0);
            return true;
        });
        point("ours", "old");
        point("theirs", "old");
        start("theirs");
        try (NexaClient client = open("", "ours")) {
            client.database().ping();
            String[] faults = file("bad").toFile().list();
            for (int i = 0; i < faults.length; i++) {
                point("ours", "bad/" + faults[i]);
                reconnect(client);
                assertEquals(faults[i], i + 1, warningCount.get());
            }
            reconnect(client);
            point("ours", "new");
            point("theirs", "new");
            reconnect(client);
            assertEquals(faults.length, warningCount.get());
        }
        Support.fails(ConfigurationException.class, "wrong-key/key.pem", () -> open("", "bad/wrong-key"));
    }

    /** Reads from a mock node with the certificate of a folder, until that is accepted or refused. */
    private boolean isAccepted(String folder) throws Exception {
        Process mock = new ProcessBuilder("/usr/bin/python3", "-S", Support.CONFORMANCE + "/hostile.py", "good",
                file(folder).toString()).start();
        String port = mock.inputReader().readLine().substring("port ".length());
        try (NexaClient client = NexaClient.create(
                "nexadb://127.0.0.1:" + port + "?serverSelectionTimeoutMS=100&tlsCAFile=" + file(folder + "/ca.pem"))) {
            AtomicBoolean isRead = new AtomicBoolean();
            Support.eventually("the end of the handshake", () -> {
                try {
                    isRead.set(client.database().collection("c").get("k").isPresent());
                    return true;
                } catch (ServerSelectionException e) {
                    return e.getMessage().contains("SSLHandshakeException");
                }
            });
            return isRead.get();
        } finally {
            mock.destroyForcibly();
        }
    }

    @Test
    public void weakCertificatesAreRefused() throws Exception {
        assertTrue(isAccepted("new"));
        for (String fault : List.of("short-key", "short-ca-key", "sha1")) {
            assertFalse(fault, isAccepted("weak/" + fault));
        }
    }

    @Test
    public void aCertificateIsTheLogin() {
        TestNode.launch("run", "user", "add", "app", "--role", "admin", "--no-password", "--data-dir", file("data"));
        start("old", "--tls-login");
        write("");
        write("app@");
        assertThrows(AuthenticationException.class, () -> write("app:wrong@"));
    }
}
