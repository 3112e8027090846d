extension Swift.Collection<UInt8> {
    /// Whether a name in a filter or update is that of an operator. As in MongoDB, the fields of a
    /// DBRef (`$ref`, `$id`, `$db`) are not.
    @inline(__always)
    package var isOperatorName: Bool { first == UInt8(ascii: "$") && !isDBRefField }

    private var isDBRefField: Bool { elementsEqual("$ref".utf8) || elementsEqual("$id".utf8) || elementsEqual("$db".utf8) }
}
