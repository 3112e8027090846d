// swift-tools-version: 6.2
// The modules, bottom up, by folder. Each lists the modules directly below it and may import whatever
// those use. docs/internals/architecture.md draws the layers; Tests/scripts/layers.py checks them.
import PackageDescription

// MARK: - Settings

/// Warnings are errors with the compiler that CI has. NEXA_STRICT extends that to newer ones.
#if compiler(>=6.4)
    let isStrict = Context.environment["NEXA_STRICT"] != nil
#else
    let isStrict = true
#endif

/// Free of unsafe flags, so that other packages can depend on the client by version.
let optimised: [SwiftSetting] =
    [
        .enableUpcomingFeature("ExistentialAny"),
        .enableUpcomingFeature("MemberImportVisibility"),
        .enableExperimentalFeature("Lifetimes"),
    ] + (isStrict ? [.treatAllWarnings(as: .error), .treatWarning("DeprecatedDeclaration", as: .warning)] : [])

/// For modules that the ones above call per request, key or document: cross-module optimization
/// (CMO) of their generic and small functions. CMO skips `package` declarations unless testing is
/// enabled, which gives them public linkage. Without this, requests take 5 to 25 % more instructions.
let inlined =
    optimised + [
        .unsafeFlags(
            ["-enable-testing", "-cross-module-optimization", "-Xllvm", "-cmo-function-size-limit=150"],
            .when(configuration: .release))
    ]

/// An async function runs on its caller's executor. Otherwise each call and return asks the runtime
/// whether to switch, which costs more than most functions on a request's path.
let withoutExecutorHops = optimised + [.enableUpcomingFeature("NonisolatedNonsendingByDefault")]

/// For code that never runs per request or per document: it compiles in a third of the time. A
/// separate job for the module's interface would check its declarations and expand its macros twice.
let unoptimised =
    optimised + [.unsafeFlags(["-Onone", "-no-emit-module-separately-wmo"], .when(configuration: .release))]

/// Set by Tests/scripts/checked.sh. The C core stays optimized there: tests make millions of calls to it.
let checkedBuildPath = Context.environment["NEXA_CHECKED"]

let cSettings: [CSetting] =
    [.define("_GNU_SOURCE"), .enableWarning("all"), .enableWarning("extra"), .disableWarning("unused-parameter")]
    + (isStrict ? [.treatAllWarnings(as: .error)] : [])
    + (checkedBuildPath != nil ? [.unsafeFlags(["-O2"])] : [])

let cxxSettings: [CXXSetting] =
    [.enableWarning("all"), .enableWarning("extra")] + (isStrict ? [.treatAllWarnings(as: .error)] : [])

/// `make test` leaves out the Swift client and the packages that only it uses.
let hasClient = Context.environment["NEXA_WITHOUT_CLIENT"] == nil

/// A release build of a program is one file that includes the Swift runtime and exports no symbols.
/// The sanitizers intercept only calls into shared libraries.
let staticRuntime: [LinkerSetting] =
    Context.environment["NEXA_DYNAMIC_RUNTIME"] != nil
    ? []
    : [
        .unsafeFlags(
            [
                "-static-stdlib", "-l_FoundationCShims", "-l_FoundationCollections", "-lswiftSynchronization",
                "-Xlinker", "--no-export-dynamic",
            ],
            .when(configuration: .release))
    ]

/// The commit for `nexadb --version`. The linker stores it, so a new commit recompiles nothing.
let commitNote: [LinkerSetting] =
    Context.environment["NEXA_COMMIT"].map {
        [
            .unsafeFlags(
                ["-Xlinker", "--package-metadata={\"name\":\"nexadb\",\"commit\":\"\($0)\"}"], .when(configuration: .release))
        ]
    } ?? []

func module(
    _ name: String, _ dependencies: [Target.Dependency], _ settings: [SwiftSetting] = optimised, exclude: [String] = []
) -> Target {
    .target(name: name, dependencies: dependencies, exclude: exclude, swiftSettings: settings)
}

/// Places modules in `Sources/<name>`.
func folder(_ name: String, _ targets: Target...) -> [Target] {
    for target in targets { target.path = "Sources/\(name)/\(target.name)" }
    return targets
}

/// Tests are not optimised; the code that they call is. Test discovery reads only their own index.
func tests(_ name: String, _ dependencies: [Target.Dependency]) -> Target {
    let store = checkedBuildPath.map { ["-index-store-path", "\($0)/index/store"] } ?? []
    let index: SwiftSetting = .unsafeFlags(store + ["-index-ignore-system-modules"])
    return .testTarget(name: name, dependencies: dependencies + ["CSerialTests"], swiftSettings: unoptimised + [index])
}

/// A library that pkg-config finds. SwiftPM names the Debian package if it is missing.
func system(_ name: String, _ folder: String, pkgConfig: String, apt: String) -> Target {
    .systemLibrary(name: name, path: "CSupport/system/\(folder)", pkgConfig: pkgConfig, providers: [.apt([apt])])
}

func nio(_ name: String) -> Target.Dependency { .product(name: name, package: "swift-nio") }
let logging: Target.Dependency = .product(name: "Logging", package: "swift-log")

// MARK: - Modules

let c: [Target] = [
    system("CLZ4", "lz4", pkgConfig: "liblz4", apt: "liblz4-dev"),
    system("CXXHash", "xxhash", pkgConfig: "libxxhash", apt: "libxxhash-dev"),
    system("CArgon2", "argon2", pkgConfig: "libargon2", apt: "libargon2-dev"),
    system("CRE2", "re2", pkgConfig: "re2", apt: "libre2-dev"),
    system("COpenSSL", "openssl", pkgConfig: "openssl", apt: "libssl-dev"),
    system("CZlib", "zlib", pkgConfig: "zlib", apt: "zlib1g-dev"),
    system("CZstd", "zstd", pkgConfig: "libzstd", apt: "libzstd-dev"),
    system("CMinizip", "minizip", pkgConfig: "minizip", apt: "libminizip-dev"),
    system("CExpat", "expat", pkgConfig: "expat", apt: "libexpat1-dev"),
    system("CBSON", "bson", pkgConfig: "libbson-1.0", apt: "libbson-dev"),
    system("CUring", "uring", pkgConfig: "liburing", apt: "liburing-dev"),
    system("CUTF8Proc", "utf8proc", pkgConfig: "libutf8proc", apt: "libutf8proc-dev"),
    // Snowball has no pkg-config file, so the linker finds it by name.
    .systemLibrary(name: "CStemmer", path: "CSupport/system/stemmer", providers: [.apt(["libstemmer-dev"])]),
    // Nor has Intel's decimal library.
    .systemLibrary(name: "CBID", path: "CSupport/system/bid", providers: [.apt(["libintelrdfpmath-dev"])]),
    // All the C that the Swift client has. It needs only the standard library.
    .target(name: "CWire", path: "CSupport/wire", cSettings: cSettings),
    .target(
        name: "CSupport", dependencies: ["CArgon2", "CLZ4", "CWire", "CXXHash"], path: "CSupport",
        exclude: ["decimal", "http", "machine", "postings", "regex", "system", "terminal", "text", "wire", "zones"],
        sources: ["src"], publicHeadersPath: "include", cSettings: cSettings),
    .target(name: "CRegex", dependencies: ["CRE2"], path: "CSupport/regex", cxxSettings: cxxSettings),
    // An archive must precede the libraries that it uses.
    .target(
        name: "CZones", path: "CSupport/zones", cxxSettings: cxxSettings,
        linkerSettings: ["absl_time", "absl_time_zone", "absl_int128", "stdc++"].map { .linkedLibrary($0) }),
    // No Swift file imports its libraries, so it links them itself.
    .target(
        name: "CText", dependencies: ["CStemmer", "CUTF8Proc"], path: "CSupport/text", exclude: ["NOTICE"], cSettings: cSettings,
        linkerSettings: [.linkedLibrary("stemmer"), .linkedLibrary("utf8proc")]),
    .target(
        name: "CDecimal", dependencies: ["CBID"], path: "CSupport/decimal", cSettings: cSettings,
        linkerSettings: [.linkedLibrary("bidgcc000")]),
    .target(name: "CPostings", path: "CSupport/postings", cSettings: cSettings),
    .target(name: "CTerminal", path: "CSupport/terminal", cSettings: cSettings),
    .target(name: "CHTTP", path: "CSupport/http", cSettings: cSettings),
    .target(name: "CMachine", path: "CSupport/machine", cSettings: cSettings),
    // The web console's files, which `#embed` reads.
    .target(name: "NexaConsole", path: "Sources/Server/NexaConsole", exclude: ["Assets"], cSettings: cSettings),
]

let wire = folder(
    "Protocol",
    module("NexaWire", ["CWire"], exclude: ["Table"]),
    module("NexaCompression", ["CZlib", "CZstd"]),
    module("NexaResolver", [nio("NIOConcurrencyHelpers"), nio("NIOCore"), nio("NIOPosix")]),
    module("NexaTLS", ["COpenSSL", "NexaResolver"]),
    module("NexaOutbound", ["NexaTLS", nio("NIOHTTP1")], unoptimised),
    // Nodes and witnesses both check passwords.
    module("NexaLoginThrottle", [], unoptimised))

let engine = folder(
    "Engine",
    module("NexaSystem", ["CSupport", "CUring"], inlined),
    module("NexaWAL", ["NexaSystem"], inlined),
    module("NexaTable", ["NexaSystem"], inlined),
    module("NexaWorkspace", ["NexaSystem"], inlined),
    module("NexaManifest", ["NexaWAL"]),
    module("NexaStorage", ["NexaManifest", "NexaTable", "NexaWAL", "NexaWorkspace"]))

let toolsClient = folder(
    "Client",
    // Separate from the client, so that `nexadb shell` parses addresses without building it.
    module("NexaClientConfiguration", ["NexaWire", nio("NIOCore")]),
    module("NexaRouting", ["NexaClientConfiguration", nio("NIOConcurrencyHelpers")]),
    module("NexaBlockingClient", ["NexaRouting", "NexaTLS"]))

let publicClient = folder(
    "Client",
    module(
        "NexaClient",
        [
            "NexaResolver", "NexaRouting", logging,
            .product(name: "Metrics", package: "swift-metrics"),
            .product(name: "Tracing", package: "swift-distributed-tracing"),
            .product(name: "ServiceLifecycle", package: "swift-service-lifecycle"),
        ], optimised + [.enableUpcomingFeature("NonisolatedNonsendingByDefault")]),
    module("NexaClientTLS", ["NexaClient", "NexaTLS"]))

let quickstart = Target.executableTarget(
    name: "client-quickstart", dependencies: ["NexaClient"], path: "clients/swift/examples", swiftSettings: unoptimised,
    linkerSettings: staticRuntime)

/// `make bench-clients` and `make test-all` set NEXA_BENCHMARKS.
let benchmarks: [Target] =
    Context.environment["NEXA_BENCHMARKS"] == nil
    ? []
    : [
        .executableTarget(
            name: "client-bench", dependencies: ["NexaClient"], path: "clients/bench/swift", swiftSettings: optimised,
            linkerSettings: staticRuntime)
    ]

let client = toolsClient + (hasClient ? publicClient + [quickstart] + benchmarks : [])

let documents = folder(
    "Documents",
    module("NexaText", ["CSupport", "CText"], inlined),
    module("NexaGeometry", []),
    module("NexaDocumentModel", ["CDecimal", "CRegex", "CZones", "NexaGeometry", "NexaSystem", "NexaText", "NexaWire"], inlined),
    module("NexaDocuments", ["NexaDocumentModel", "NexaStorage", logging], inlined),
    module("NexaQuery", ["NexaDocuments"], inlined),
    module("NexaTextIndex", ["CPostings", "NexaQuery"]),
    module("NexaVectorIndex", ["NexaQuery"]),
    module("NexaIndexes", ["NexaTextIndex", "NexaVectorIndex"], unoptimised),
    module("NexaAggregation", ["NexaQuery"]))

let settings = folder(
    "Settings",
    module("NexaReplicationOptions", []),
    module("NexaSettings", ["NexaQuery", "NexaReplicationOptions", "NexaTLS", logging], unoptimised))

let replication = folder(
    "Replication",
    module("NexaReplication", ["NexaReplicationOptions", "NexaStorage", "NexaWire"]),
    module("NexaCluster", ["NexaOutbound", "NexaReplication", "NexaSettings"], inlined),
    module("NexaDirectory", ["NexaCluster"], unoptimised),
    module("NexaWitness", ["NexaLoginThrottle", "NexaReplication", "NexaSettings"], unoptimised))

let backup = folder(
    "Backup",
    module("NexaObjectStore", ["CExpat", "CHTTP", "COpenSSL", "NexaSystem", "NexaWire"], unoptimised),
    module("NexaBackup", ["NexaBlockingClient", "NexaIndexes", "NexaObjectStore", "NexaReplication"]),
    // NexaBackup only orders the build: SwiftPM ignores the critical path, and would otherwise compile
    // this module before the server's chain instead of beside it.
    module(
        "NexaTransfer", ["CBSON", "CExpat", "CMinizip", "CZlib", "CZstd", "NexaBackup", "NexaBlockingClient", "NexaCompression"]))

let server = folder(
    "Server",
    module("NexaTelemetry", ["NexaOutbound", "NexaSettings"], inlined),
    module("NexaAccess", ["NexaCluster", "NexaLoginThrottle"]),
    module("NexaTransactions", ["NexaSettings"]),
    module("NexaResources", ["NexaSystem", logging, nio("NIOCore"), .product(name: "HeapModule", package: "swift-collections")]),
    module(
        "NexaCommands",
        [
            "NexaAccess", "NexaAggregation", "NexaBlockingClient", "NexaDirectory", "NexaIndexes", "NexaResources",
            "NexaTelemetry",
            "NexaTransactions",
        ]),
    module("NexaServer", ["NexaCommands", .product(name: "UnixSignals", package: "swift-service-lifecycle")]),
    module(
        "NexaGateway",
        ["NexaConsole", "NexaServer", "NexaTransfer", .product(name: "HTTPTypes", package: "swift-http-types")],
        withoutExecutorHops, exclude: ["OpenAPI/Parts"]),
    module("NexaBackupService", ["NexaBackup", "NexaServer"], unoptimised))

/// What the subcommands do for each document is in the optimised modules.
let tools = folder(
    "Tools",
    module("NexaShellText", ["NexaWire"]),
    module("NexaShell", ["NexaShellText"], unoptimised),
    module("NexaDoctor", [], unoptimised),
    // NexaTransfer only orders the build, as NexaBackup does for that module.
    module("NexaBench", ["NexaIndexes", "NexaTransfer", .product(name: "Histogram", package: "hdrhistogram-swift")]),
    module(
        "NexaTools",
        [
            "CMachine", "CTerminal", "NexaAccess", "NexaBackup", "NexaBench", "NexaClientConfiguration", "NexaDirectory",
            "NexaDoctor",
            "NexaShell", "NexaTransfer", "NexaWitness", .product(name: "ArgumentParser", package: "swift-argument-parser"),
        ], unoptimised))

let nexadb = Target.executableTarget(
    name: "nexadb", dependencies: ["NexaBackupService", "NexaGateway", "NexaTools"], swiftSettings: unoptimised,
    linkerSettings: staticRuntime + commitNote)

let nodeTests: [Target] = [
    tests("NexaWireTests", ["NexaTestKit"]),
    tests("NexaStorageTests", ["NexaTestKit"]),
    tests("NexaTextTests", ["NexaTestKit", "NexaText"]),
    tests("NexaOptimizerTests", ["NexaQuery"]),
    tests("NexaDocumentsTests", ["NexaAggregation", "NexaTestKit", "NexaTextIndex", "NexaVectorIndex"]),
    tests("NexaReplicationTests", ["NexaTestKit"]),
    tests("CrashTests", ["NexaTestKit"]),
    tests("SimulationTests", ["NexaDirectory", "NexaDocuments", "NexaTestKit"]),
    tests("NexaServerTests", ["NexaServer", "NexaTestKit", "NexaWitness"]),
    tests("NexaGatewayTests", ["NexaGateway", "NexaTestKit"]),
    tests("NexaToolsTests", ["NexaBackup", "NexaDoctor", "NexaShell", "NexaTestKit", "NexaTools", "NexaTransfer"]),
]
let clientTests: [Target] = hasClient ? [tests("NexaClientTests", ["NexaClientTLS"])] : []

/// SwiftPM builds all test targets into one program. NEXA_TEST_TARGETS, a comma-separated list,
/// leaves out the others and with them the modules that only they need.
let selected: [Substring]? = Context.environment["NEXA_TEST_TARGETS"]?.split(separator: ",")
let testing: [Target] =
    [
        .target(name: "CSerialTests", path: "Tests/CSerialTests", publicHeadersPath: ".", cSettings: cSettings),
        .target(name: "NexaTestKit", dependencies: ["NexaReplication"], path: "Tests/NexaTestKit", swiftSettings: optimised),
    ] + (nodeTests + clientTests).filter { selected?.contains($0.name[...]) ?? true }

/// Makes every indirect dependency a direct one; `targets` are in bottom-up order. SwiftPM recompiles
/// a module only when a direct dependency changes, which would leave stale code in incremental builds.
func closingDependencies(of targets: [Target]) -> [Target] {
    func name(_ dependency: Target.Dependency) -> String {
        switch dependency {
        case .byNameItem(let name, _), .targetItem(let name, _), .productItem(let name, _, _, _): name
        @unknown default: ""
        }
    }
    var below: [String: [Target.Dependency]] = [:]
    for target in targets {
        var seen: Set<String> = []
        let all = target.dependencies.flatMap { [$0] + below[name($0), default: []] }
        target.dependencies = all.filter { seen.insert(name($0)).inserted }
        below[target.name] = target.dependencies
    }
    return targets
}

let package = Package(
    name: "nexadb",
    platforms: [.macOS(.v26)],
    products: [.executable(name: "nexadb", targets: ["nexadb"])]
        + (hasClient ? ["NexaClient", "NexaClientTLS"] : []).map { .library(name: $0, targets: [$0]) },
    dependencies: [
        .package(url: "https://github.com/apple/swift-nio", from: "2.101.2"),
        .package(url: "https://github.com/apple/swift-log", from: "1.16.2"),
        .package(url: "https://github.com/apple/swift-metrics", from: "2.13.0"),
        .package(url: "https://github.com/apple/swift-distributed-tracing", from: "1.7.3"),
        .package(url: "https://github.com/apple/swift-argument-parser", from: "1.8.2"),
        .package(url: "https://github.com/swift-server/swift-service-lifecycle", from: "2.13.0"),
        .package(url: "https://github.com/apple/swift-http-types", from: "1.8.0"),
        // SwiftNIO's own containers.
        .package(url: "https://github.com/apple/swift-collections.git", from: "1.1.0"),
        .package(url: "https://github.com/HdrHistogram/hdrhistogram-swift", from: "0.2.0"),
    ],
    targets: closingDependencies(
        of: [c, wire, engine, client, documents, settings, replication, backup, server, tools, [nexadb], testing].flatMap { $0 }),
    cLanguageStandard: .gnu17
)
