package io.nexadb;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.Assert.assertTrue;

import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** A {@code nexadb serve} process on the loopback address, with a temporary folder. */
public final class TestNode {
    static final String BINARY = System.getenv().getOrDefault("NEXADB_BIN", "../../.build/release/nexadb");
    private static TestNode shared;

    final Path folder;
    final List<String> arguments = new ArrayList<>();
    int port;
    private volatile Process process;

    TestNode() throws IOException {
        folder = Files.createTempDirectory("nexadb-java-");
        Runtime.getRuntime().addShutdownHook(new Thread(this::remove));
    }

    /** Returns the node of the tests that need no special one. */
    public static synchronized TestNode shared() {
        try {
            shared = shared == null ? new TestNode().start("--durability", "os") : shared;
            return shared;
        } catch (Exception e) {
            throw new IllegalStateException(e);
        }
    }

    public String uri() {
        return "nexadb://" + address();
    }

    String address() {
        return "127.0.0.1:" + port;
    }

    /** Starts the node. A restart keeps its port and arguments. */
    TestNode start(Object... more) throws Exception {
        Stream.of(more).map(String::valueOf).forEach(arguments::add);
        Path log = folder.resolve("log");
        ProcessBuilder builder = new ProcessBuilder(BINARY, "serve", "--data-dir", folder.resolve("data").toString(),
                "--host", "127.0.0.1", "--port", "" + port, "--admin-port", "0", "--threads", "1", "--workers", "2",
                "--memory", "64MiB");
        builder.command().addAll(arguments);
        builder.environment().keySet().removeIf(name -> name.startsWith("NEXADB_"));
        process = builder.redirectErrorStream(true).redirectOutput(log.toFile()).start();
        Support.eventually("the node listens", () -> {
            String output = new String(Files.readAllBytes(log), UTF_8);
            assertTrue(output, process.isAlive());
            Matcher listening = Pattern.compile("listening on 127\\.0\\.0\\.1:(\\d+),").matcher(output);
            boolean isListening = listening.find();
            port = isListening ? Integer.parseInt(listening.group(1)) : port;
            return isListening;
        });
        return this;
    }

    void signal(String name) throws Exception {
        Support.run("sh", "-c", "kill -" + name + " " + process.pid());
    }

    void kill() {
        if (process != null) {
            process.destroyForcibly().onExit().join();
        }
    }

    private void remove() {
        kill();
        try (Stream<Path> paths = Files.walk(folder)) {
            paths.sorted(Comparator.reverseOrder()).map(Path::toFile).forEach(File::delete);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
