// The manifest's types, such as `TableFile` and `EpochStart`, are part of the engine's interface.
@_exported import NexaManifest
