// The JSON parser on arbitrary text: what it accepts is valid MessagePack whose JSON text means the same again.

import NexaWire

@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzJSON(_ data: UnsafePointer<UInt8>, _ count: Int) -> CInt {
    let input = UnsafeRawBufferPointer(start: data, count: count)
    readAsFile(input)
    guard let once = try? JSONParser.parse(input) else { return 0 }
    let text = OutputBytes()
    once.withUnsafeBytes { bytes in
        precondition(payloadIsValid(bytes))
        // The default style is for display, and promises no round trip.
        precondition((try? JSONText.write(bytes)) != nil)
        precondition((try? JSONText.write(bytes, into: text, style: .compact)) != nil)
    }
    withExtendedLifetime(text) { precondition((try? JSONParser.parse(text.bytes)) == once) }
    return 0
}

/// With all that an import forgives, a file comes back from its export.
private func readAsFile(_ input: UnsafeRawBufferPointer) {
    let (once, text, again) = (OutputBytes(), OutputBytes(), OutputBytes())
    guard (try? JSONParser.parse(input, into: once, extensions: .slips)) != nil else { return }
    precondition((try? JSONText.write(once.bytes, into: text, style: .file)) != nil)
    precondition((try? JSONParser.parse(text.bytes, into: again)) != nil)
    precondition(again.bytes.elementsEqual(once.bytes))
}
