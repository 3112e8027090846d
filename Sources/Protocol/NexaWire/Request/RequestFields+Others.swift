extension RequestFields {
    /// Calls `body` with the name and the value of each field of the request that no `RequestField` stands for: those that one type
    /// of request has alone, and those that nobody knows. `payload` is the one that was parsed.
    package func eachOther<Failure: Error>(
        in payload: UnsafeRawBufferPointer, _ body: (UnsafeRawBufferPointer, UnsafeRawBufferPointer) throws(Failure) -> Void
    ) throws(Failure) {
        try eachNamed(in: payload, positionalCount: 1) { (name, value) throws(Failure) in
            if RequestField.lookup(name) == nil { try body(name, value) }
        }
    }

    /// The value of a field that is not indexed; nil if it is absent or nil. A request with only
    /// indexed fields is not read again. `payload` is the one that was parsed as `type`.
    @inline(__always)
    package func other(_ name: StaticString, in payload: UnsafeRawBufferPointer, of type: MessageType) -> UnsafeRawBufferPointer?
    {
        guard isIrregular else { return nil }
        var found: UnsafeRawBufferPointer?
        eachNamed(in: payload, positionalCount: max(1, messages.compactForm(of: type).count)) { given, value in
            if value[0] != 0xC0, name.hasWord(given) { found = value }
        }
        return found
    }

    /// Calls `body` for each field but the positional ones of the compact form.
    @inline(__always)
    func eachNamed<Failure: Error>(
        in payload: UnsafeRawBufferPointer, positionalCount: Int,
        _ body: (UnsafeRawBufferPointer, UnsafeRawBufferPointer) throws(Failure) -> Void
    ) throws(Failure) {
        var reader = MessagePackReader(payload)
        if reader.nextKind == .array, let count = try? reader.readArrayHeader() {
            // The map of options stands last.
            guard count > positionalCount else { return }
            for _ in 1..<count where (try? reader.skipValue()) == nil { return }
        }
        guard reader.nextKind == .map, let count = try? reader.readMapHeader() else { return }
        let items: UnsafeRawBufferPointer? = raw(.documents) ?? raw(.operations)
        for _ in 0..<count {
            guard let name = try? reader.readStringBytes() else { return }
            // The length of a batch's items is known, and skipping them would cost a pass over the payload.
            if let items, items.baseAddress == payload.baseAddress! + reader.position {
                reader = MessagePackReader(payload, position: reader.position + items.count)
                try body(name, items)
                continue
            }
            guard let value = try? reader.readRawValue() else { return }
            try body(name, value)
        }
    }
}
