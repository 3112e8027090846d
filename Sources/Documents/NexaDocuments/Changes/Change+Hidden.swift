extension Change {
    /// A rename for a subscriber who may see only one of the names. A collection that gets a hidden
    /// name is dropped; one that had it has its new name twice.
    package func hidingNames(unless isVisible: (CollectionName) -> Bool) -> Change {
        guard let newName else { return self }
        if !isVisible(newName) {
            return Change(kind: .dropCollection, database: database, collection: collection, key: key, document: nil, note: note)
        }
        if isVisible(CollectionName(database: database, collection: collection ?? "")) { return self }
        return Change(
            kind: kind, database: newName.database, collection: newName.collection, key: key, document: nil, note: note,
            newName: newName)
    }
}
