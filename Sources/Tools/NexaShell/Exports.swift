// The parts of the shell that work on every byte of its input and output. Unlike this module, they
// are optimized.
@_exported import NexaShellText
