package io.nexadb;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.Assert.assertEquals;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** A node of Tests/e2e/rig/launcher.py, which kills it when this JVM exits. */
public record TestNode(String address, Path folder) {
    private static Process launcher;
    private static TestNode shared;

    /** Sends a request to the launcher, and returns its results. */
    static synchronized List<String> launch(String command, Object... arguments) {
        try {
            if (launcher == null) {
                launcher = new ProcessBuilder("../../Tests/e2e/launcher.sh")
                        .redirectError(ProcessBuilder.Redirect.INHERIT).start();
            }
            String request = Stream.of(arguments).map(word -> "\t" + word).collect(Collectors.joining());
            launcher.outputWriter(UTF_8).append(command + request + "\n").flush();
            List<String> words = List.of(launcher.inputReader(UTF_8).readLine().split("\t"));
            assertEquals(words.toString(), "ok", words.get(0));
            return words.subList(1, words.size());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Returns a node that is not started yet. */
    static TestNode create() {
        List<String> created = launch("node");
        return new TestNode(created.get(0), Path.of(created.get(1)));
    }

    /** Returns the node of the tests that need no special one. */
    public static synchronized TestNode shared() {
        shared = shared == null ? create().start("--durability", "os") : shared;
        return shared;
    }

    public String uri() {
        return "nexadb://" + address;
    }

    int port() {
        return Integer.parseInt(address.split(":")[1]);
    }

    TestNode start(Object... flags) {
        launch("start", Stream.concat(Stream.of(address), Stream.of(flags)).toArray());
        return this;
    }

    void kill() {
        launch("kill", address);
    }
}
