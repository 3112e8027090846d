extension Change {
    /// A rename between databases for a subscriber who may see only one of them. A collection that
    /// leaves for a hidden database is dropped; one that arrives from there has its new name twice.
    package func hidingDatabases(unless isVisible: (String) -> Bool) -> Change {
        guard let newName else { return self }
        if !isVisible(newName.database) {
            return Change(kind: .dropCollection, database: database, collection: collection, key: key, document: nil, note: note)
        }
        if isVisible(database) { return self }
        return Change(
            kind: kind, database: newName.database, collection: newName.collection, key: key, document: nil, note: note,
            newName: newName)
    }
}
