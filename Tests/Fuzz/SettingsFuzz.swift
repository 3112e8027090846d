// What an operator writes: the configuration file, the value of each setting, connection strings,
// repository addresses, AWS profiles and credentials. Also the system's cgroup files.

import NexaAccess
import NexaBackup
import NexaResources
import NexaTelemetry

@testable import NexaClientConfiguration
@testable import NexaDocumentModel
@testable import NexaObjectStore
@testable import NexaSettings

@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzSettings(_ data: UnsafePointer<UInt8>, _ count: Int) -> CInt {
    guard let input = Input(data, count) else { return -1 }
    switch input.letter {
    case "f":
        let configuration = try? ConfigurationSources.merge(flags: [], environment: [:], file: ("file", input.text))
        _ = configuration.map(ConfigurationSources.print)
    case "v":
        var configuration = ServerConfiguration()
        let text = input.text
        for setting in Setting.all where (try? setting.apply(text, to: &configuration, source: "")) != nil {
            precondition((try? setting.apply(setting.text(in: configuration), to: &configuration, source: "")) != nil)
        }
    case "c": _ = try? ConnectionString(input.text)
    case "s": _ = try? S3URL(input.text)
    case "p": _ = (try? ProfileFile(input.array, path: ""), try? OTLPHeaders.parse(input.text, path: ""))
    case "k": _ = (APIKey(parsing: input.text), PasswordHash(parsing: input.text))
    case "m": _ = (try? Moment.parse(input.text, now: 1 << 50)).map(Moment.text)
    case "g":
        _ = (CgroupMemory.limitPaths(membership: input.text), CgroupMemory.lowest([input.text]))
        // The cost is cubic in the depth of a path when every file has this text.
        let text = String(input.text.prefix(200))
        precondition(UsableCores.limit(reading: { _ in text }) ?? 1 > 0)
    default: return -1
    }
    return 0
}
