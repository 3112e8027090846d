import NexaTransfer
import NexaWire

extension CollectionCatalog {
    /// Tells the user how to restore the options. `fate`: what happened to them, such as "is not
    /// exported".
    func optionNotes(_ fate: String) -> [String] {
        var notes: [String] = []
        if let dimensions {
            notes.append("the option dimensions: \(dimensions) \(fate); the first vector that is imported sets it again")
        }
        for case (let name, let change?) in [("the validator", validation), ("the option before_images", beforeImages)] {
            notes.append(
                "\(name) \(fate); to set it again after the import, run in nexadb shell:"
                    + Self.statement("ALTER_COLLECTION", change))
        }
        return notes
    }

    /// The messages after `import --drop-collection` has dropped the collection.
    var dropNotes: [String] {
        let statements = indexes.map { Self.statement("CREATE_INDEX", $0) }.joined()
        return optionNotes("was dropped with the collection")
            + (indexes.isEmpty
                ? [] : ["indexes were dropped with the collection; to recreate them, run in nexadb shell:" + statements])
    }

    static func statement(_ request: String, _ payload: MessagePackValue) -> String {
        "\n  \(request) " + JSONText.write(payload, style: .exact(.constructors))
    }
}
