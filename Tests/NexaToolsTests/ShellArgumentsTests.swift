import NexaShell
import NexaWire
import Testing

/// A statement never removes more than it names.
@Suite struct ShellArgumentsTests {
    @Test(arguments: [
        (#"db.users.delete("")"#, "empty"), ("db.users.delete({_id: ''})", "empty"), ("db.users.remove()", "_id"),
        ("db.users.remove({})", "_id"), ("db.users.remove({age: 3})", "_id"), ("db.users.remove({_id: 'a', age: 3})", "_id"),
        ("db.users.update('', {a: 1})", "empty"), ("db.users.put('', {a: 1})", "empty"), ("db.users.get('')", "empty"),
        (#"db[""].drop()"#, "empty"), (#"db[""].delete("a")"#, "empty"), ("db.getCollection('').drop()", "empty"),
        ("db.createCollection('')", "empty"), ("use ''", "empty"),
        // Each of these would drop something else than it says.
        ("db.dropDatabase('old')", "takes no name"), ("db.users.drop('orders')", "takes no name"),
        // The second one would be taken for options.
        ("db.users.delete('a', 'b')", "options"), ("db.users.delete('a', {}, 'b')", "options"),
        ("db.users.insert({a: 1}, {b: 2})", "'b' is not a valid option"), ("db.users.update('a', {n: 1}, true)", "options"),
    ])
    func isRefusedWithItsReason(text: String, reason: String) {
        #expect { try ShellParser.parse(text) } throws: {
            ($0 as? TextProblem)?.message.contains(reason) == true
        }
    }

    @Test func whatScriptsSayStaysRight() throws {
        #expect(try ShellParser.parse("db.users.drop()") == [.drop(collection: "users")])
        #expect(try ShellParser.parse("db.users.drop({writeConcern: {w: 1}})") == [.drop(collection: "users", options: ["w": 1])])
        #expect(try ShellParser.parse("db.dropDatabase({w: 'majority'})") == [.dropDatabase(options: ["w": "majority"])])
        #expect(
            try ShellParser.parse("db.users.insertMany([{a: 1}], {atomic: false})") == [
                .insertMany(collection: "users", documents: [["a": 1]], options: ["atomic": false])
            ])
        #expect(
            try ShellParser.parse("db.users.delete('a', {if_match: 7})") == [
                .delete(collection: "users", key: "a", options: ["if_match": 7])
            ])
    }
}

/// Text that comes from elsewhere: a document, a web page, a file of another system.
@Suite struct ShellPastedTextTests {
    private let insert = ShellCommand.insert(collection: "users", document: ["name": "Ann", "age": 3])

    @Test(arguments: [
        // Windows' line ends, and a byte order mark in front.
        "\u{FEFF}db.users.insert({\r\n  name: 'Ann',\r\n  age: 3\r\n})\r\n",
        // Spaces that only look like one: U+00A0, U+2003, U+200B, U+3000.
        "db.users.insert({name:\u{A0}'Ann',\u{2003}age: 3\u{200B}})\u{3000}",
    ])
    func spacesAndLineEndsAreWhatTheyLookLike(text: String) throws { #expect(try ShellParser.parse(text) == [insert]) }

    @Test(arguments: [
        ("db.users.insert({name: “Ann”})", "“", 23), ("db.users.insert({name: ‘Ann’})", "‘", 23), ("use «shop»", "«", 4),
        ("db.users.get(„ann“)", "„", 13), ("db.users.find({“name”: 1})", "“", 15),
    ])
    func aPrintedQuotationMarkIsNamed(text: String, mark: String, offset: Int) {
        #expect { try ShellParser.parse(text) } throws: {
            guard let problem = $0 as? TextProblem else { return false }
            return problem.message.hasPrefix("\(mark) is a typographic quote") && problem.offset == offset
        }
    }

    @Test func aTextIsNotClosedByAPrintedMark() {
        #expect { try ShellParser.parse("db.users.get(\"ann”)") } throws: {
            ($0 as? TextProblem)?.message == "the string has no closing quote; ” is none"
        }
    }

    @Test func printedMarksWithinATextAreItsOwn() throws {
        #expect(try RelaxedJSON.parse("'“Ann” — it’s'") == "“Ann” — it’s")
        #expect(try RelaxedJSON.parse("{имя: 1, 名前: 2}") == ["имя": 1, "名前": 2])
    }

    /// What is not UTF-8 arrives as U+FFFD: it is not stored in the place of the letter that was typed.
    @Test func lettersThatWereLostOnTheWayAreNotStored() throws {
        #expect { try ShellParser.parse("db.users.insert({name: 'M\u{FFFD}ller'})") } throws: {
            ($0 as? TextProblem)?.message.contains("UTF-8") == true && ($0 as? TextProblem)?.offset == 25
        }
        #expect(try RelaxedJSON.parse(#"'\ufffd'"#) == "\u{FFFD}")
    }
}
