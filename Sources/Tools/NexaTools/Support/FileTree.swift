import Glibc

/// A directory with its whole content.
enum FileTree {
    /// Removes the directory. Files that cannot be removed stay. Symbolic links are removed, not followed.
    static func remove(_ path: String) {
        if let stream = opendir(path) {
            while let entry = readdir(stream) {
                let name = FileNames.name(of: entry)
                guard name != ".", name != ".." else { continue }
                let inner = path + "/" + name
                guard unlink(inner) != 0 else { continue }
                var status = stat()
                if lstat(inner, &status) == 0, status.st_mode & S_IFMT == S_IFDIR { remove(inner) }
            }
            closedir(stream)
        }
        rmdir(path)
    }
}
