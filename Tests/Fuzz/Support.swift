// Shared by the targets that whole.sh builds. Each has several parsers, and the first byte of an
// input is the letter that selects one.

import Glibc
import NexaWire

struct Input {
    let letter: Unicode.Scalar
    /// Ends where libFuzzer's buffer does, so that AddressSanitizer sees a read beyond it.
    let bytes: UnsafeRawBufferPointer

    init?(_ data: UnsafePointer<UInt8>, _ count: Int) {
        guard count > 0 else { return nil }
        letter = Unicode.Scalar(data[0])
        bytes = UnsafeRawBufferPointer(start: data + 1, count: count - 1)
    }

    var array: [UInt8] { Array(bytes) }
    var text: String { String(decoding: bytes, as: UTF8.self) }

    /// JSON as MessagePack, which keeps seeds readable; anything else as it is.
    var packed: [UInt8] {
        let output = OutputBytes()
        guard (try? JSONParser.parse(bytes, into: output)) != nil else { return array }
        return Array(output.bytes)
    }
}

/// run.sh removes it.
let scratch: String = {
    var pattern = Array(((getenv("TMPDIR").map { String(cString: $0) } ?? "/tmp") + "/fuzz-XXXXXX").utf8CString)
    return pattern.withUnsafeMutableBufferPointer { String(cString: mkdtemp($0.baseAddress!)) }
}()

/// Returns the path.
func writeScratchFile(_ name: String, _ bytes: [UInt8]) -> String {
    let path = scratch + "/" + name
    // Truncating a file would make ext4 flush it.
    unlink(path)
    let descriptor = creat(path, 0o600)
    precondition(write(descriptor, bytes, bytes.count) == bytes.count)
    close(descriptor)
    return path
}

func littleEndian<Number: FixedWidthInteger>(_ numbers: Number...) -> [UInt8] {
    numbers.map(\.littleEndian).withUnsafeBytes { Array($0) }
}

private let limits = """
    0 -1 1 2 255 65536 2147483647 -2147483648 4294967296 9007199254740993 9223372036854775 9223372036854775807 \
    -9223372036854775808 18446744073709551615 0.5 -0.0 1e18 1e308 -1e308 5e-324 1e999 nan inf null true "" [] {} [[1]] \
    "$a" "$s" "$d" "$o" {"$numberDouble":"NaN"} {"$numberDouble":"-Infinity"} {"$numberDecimal":"9E+6144"} \
    {"$numberDecimal":"NaN"} {"$date":{"$numberLong":"9223372036854775807"}}
    """.utf8.split(separator: UInt8(ascii: " ")).map { Array($0) }

/// The dictionary that run.sh gives to libFuzzer, without the quotes.
private let words: [[UInt8]] = {
    guard let path = getenv("FUZZ_WORDS"), let file = fopen(path, "r") else { return [] }
    defer { fclose(file) }
    let bytes = Array(AnyIterator { UInt8(exactly: fgetc(file)) })
    return bytes.split(separator: UInt8(ascii: "\n")).map { Array($0.dropFirst().dropLast()) }
}()
private let operators = words.filter { $0.first == UInt8(ascii: "$") }

@_silgen_name("LLVMFuzzerMutate")
private func mutateBytes(_ data: UnsafeMutablePointer<UInt8>, _ count: Int, _ capacity: Int) -> Int

/// Half of the mutations replace a whole number or word. Changes of single bytes rarely arrive at
/// the digits of a limit, and libFuzzer does not see what Swift compares a string with.
@_cdecl("LLVMFuzzerCustomMutator")
public func mutate(_ data: UnsafeMutablePointer<UInt8>, _ count: Int, _ capacity: Int, _ seed: UInt32) -> Int {
    func isInWord(_ at: Int) -> Bool { isalnum(CInt(data[at])) != 0 || data[at] == 0x24 || data[at] == 0x5F }
    var state = seed
    func random(_ bound: Int) -> Int { Int(rand_r(&state)) % bound }
    guard count > 1, random(2) == 0, var start = (1 + random(count - 1)..<count).first(where: isInWord) else {
        return mutateBytes(data, count, capacity)
    }
    let end = (start..<count).first { !isInWord($0) } ?? count
    while start > 1, isInWord(start - 1) { start -= 1 }
    let choices = isdigit(CInt(data[start])) != 0 ? limits : data[start] == UInt8(ascii: "$") ? operators : words
    let word = choices.isEmpty ? [] : choices[random(choices.count)]
    let newCount = count - (end - start) + word.count
    guard newCount <= capacity else { return count }
    memmove(data + start + word.count, data + end, count - end)
    memcpy(data + start, word, word.count)
    return newCount
}
