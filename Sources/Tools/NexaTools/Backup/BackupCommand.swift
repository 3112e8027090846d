import ArgumentParser
import Glibc
import NexaBackup
import NexaSystem

/// `nexadb backup`: copies a running node to a repository and restores data directories from such copies.
struct BackupCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "backup", abstract: "Create, verify and restore backups of a running node.",
        discussion: """
            A backup is a consistent snapshot of a node, taken online. Backups are incremental: all backups of a node \
            share one repository, a directory or s3://BUCKET/PATH, which stores each file once. With the WAL, \
            any moment after a backup can be restored. See docs/operating/backup.md.
            """,
        subcommands: [
            BackupCreate.self, BackupList.self, BackupLog.self, BackupVerify.self, BackupRestoreCommand.self, BackupDrill.self,
            BackupDelete.self,
        ])
}

extension BackupName: ExpressibleByArgument {
    package init?(argument: String) { self.init(argument) }
}

extension ToolExit {
    /// Runs the body of a backup command. An error is printed on stderr and becomes the exit code.
    static func backingUp<Result>(_ body: () throws -> Result) throws -> Result {
        umask(0o077)
        do {
            return try answering(body)
        } catch BackupError.storage(.closed) {
            // Only a stop signal cancels the store.
            Console.complain(BackupError.interrupted.description)
            throw failed
        } catch let error as BackupError {
            Console.complain(error.description)
            throw code(for: error)
        }
    }

    static func code(for error: BackupError) -> ExitCode {
        switch error {
        case .missing: notFound
        case .conflict: conflict
        case .refused: usage
        case .damaged, .interrupted, .storage: failed
        case .node(let error): code(for: error)
        }
    }
}
