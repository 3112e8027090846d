// What each stage does to the rows, as far as the rules need it. A form that is not recognized
// leaves the node opaque, which is always safe.

import NexaDocumentModel
import NexaWire

extension Node {
    mutating func analyze() {
        switch name {
        case "$match" where !isRewritten: kind = .match(Conjunct.all(in: written, stage: stage, timeNames: timeNames))
        case "$skip": if let count = written.integer { kind = .slice(skip: count, limit: nil) }
        case "$limit": if let count = written.integer { kind = .slice(skip: 0, limit: count) }
        case "$sort": if let sort = try? SortSpec(written) { kind = .sort(Sort(keys: sort.keys)) }
        case "$set", "$addFields": analyzeSet()
        case "$project": analyzeProject()
        case "$unset": remove((written.textBytes == nil ? written.elements : [written]).compactMap(\.textBytes))
        case "$replaceRoot": analyzeRoot(findValue("newRoot", in: written) ?? .none)
        case "$replaceWith": analyzeRoot(written)
        case "$lookup", "$graphLookup": analyzeJoin()
        case "$unwind": analyzeUnwind()
        case "$setWindowFields": analyzeWindow()
        case "$group": analyzeGroup(Group(written), key: findValue("_id", in: written) ?? .none)
        case "$sortByCount": analyzeGroup(Group(), key: written)
        case "$bucket", "$bucketAuto": analyzeGroup(Group(), key: .none)
        case "$count": (kind, reads) = (.count, .none)
        case "$unionWith": kind = .union([])
        case "$facet": analyzeFacet()
        default: break
        }
    }

    /// It stays opaque, but reads only what its pipelines need.
    private mutating func analyzeFacet() {
        reads = .none
        written.forEachField { facet in
            var plan = LogicalPlan(scan: Scan(filter: .none), nodes: [])
            facet.value.forEachElement { element in
                element.forEachField { plan.nodes.append(Node($0.name.text, $0.value, stage: stage, timeNames: timeNames)) }
            }
            for index in plan.nodes.indices { plan.nodes[index].analyze() }
            // A stage that the rule removes here may remain in the pipeline itself.
            if !ProjectionPushdown.apply(&plan), let fields = plan.scan?.fields {
                for field in fields { reads.insert(field) }
            } else {
                reads = .all
            }
        }
    }

    private mutating func analyzeSet() {
        var assignments: [Assignment] = []
        lineage.others = .kept
        written.forEachField { field in
            lineage.write(field.name, copying: field.value)
            let reads = FieldSet(readBy: field.value)
            assignments.append(Assignment(name: field.name.topLevel, reads: reads, entry: field.entry, value: field.value))
        }
        kind = .map(assignments: assignments)
    }

    private mutating func remove(_ paths: [Bytes]) {
        lineage.others = .kept
        for path in paths { lineage.write(path) }
        kind = .map(assignments: paths.map { Assignment(name: $0.topLevel, reads: .none) })
    }

    private mutating func analyzeProject() {
        var fields: [FieldWalk] = []
        written.forEachField { fields.append($0) }
        // `_id` decides only when it is alone.
        guard var leaf = (fields.first { !$0.isNamed("_id") || $0.value.flag == nil } ?? fields.first)?.value else { return }
        while var walk = FieldWalk(leaf), walk.next(), !walk.name.isOperator { leaf = walk.value }
        guard leaf.flag != nil || UpdateNumber(leaf) == nil else { return }
        if leaf.flag == false { return remove(fields.filter { $0.value.flag != true }.map(\.name)) }
        reads = .none
        for field in fields {
            if field.value.flag == true, !field.name.contains(.dot) {
                lineage.write(PathText(field.name), from: PathText(field.name))
            } else {
                lineage.write(field.name, copying: field.value)
            }
            if field.value.flag != false, field.value.fieldReference == nil || field.name.contains(.dot) {
                reads.insert(field.name)
            }
            reads.formUnion(FieldSet(readBy: field.value))
        }
        if !fields.contains(where: { $0.isNamed("_id") }) {
            lineage.write(.id, from: .id)
            reads.insert(PathText.id)
        }
        kind = .map(assignments: nil)
    }

    private mutating func analyzeRoot(_ root: Bytes) {
        (kind, reads) = (.map(assignments: nil), FieldSet(readBy: root))
        // A path that does not lead through objects to an object fails the stage.
        if let path = root.fieldReference { lineage.others = .under(PathText(path)) }
    }

    private mutating func analyzeJoin() {
        guard let target = findValue("as", in: written)?.textBytes else { return }
        var keys = FieldSet(readBy: findValue("let", in: written) ?? findValue("startWith", in: written) ?? .none)
        if let local = findValue("localField", in: written)?.textBytes { keys.insert(local) }
        lineage.others = .kept
        lineage.write(target)
        kind = .map(assignments: [Assignment(name: target.topLevel, reads: keys)])
    }

    private mutating func analyzeUnwind() {
        guard let path = (findValue("path", in: written) ?? written).fieldReference else { return }
        (kind, reads, lineage.others) = (.unwind, .none, .kept)
        reads.insert(path)
        lineage.write(path)
        if let index = findValue("includeArrayIndex", in: written)?.textBytes { lineage.write(index) }
    }

    /// Only the partition key has a lineage: any other condition would change the windows.
    private mutating func analyzeWindow() {
        (kind, reads) = (.window, FieldSet(readBy: written))
        if let key = findValue("partitionBy", in: written)?.fieldReference, !key.contains(.dot) {
            lineage.write(PathText(key), from: PathText(key))
        }
        findValue("output", in: written)?.forEachField { lineage.write($0.name) }
    }

    private mutating func analyzeGroup(_ group: Group, key: Bytes) {
        (kind, reads) = (.group(group), FieldSet(readBy: written))
        if let path = key.fieldReference, !path.contains(.dot) { lineage.write(.id, from: PathText(path)) }
        key.forEachField { field in
            guard !field.name.isOperator, let path = field.value.fieldReference, !path.contains(.dot) else { return }
            lineage.write(PathText.id + [.dot] + field.name, from: PathText(path))
        }
    }
}
