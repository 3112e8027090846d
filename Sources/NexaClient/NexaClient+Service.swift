#if SERVICE_LIFECYCLE
    import ServiceLifecycle

    extension NexaClient: Service {
        /// Connects before the first operation, waits until the service group shuts down or the task
        /// is cancelled, and closes the client. An application without a service group need not call it.
        public func run() async throws {
            topology.start()
            try? await gracefulShutdown()
            close()
        }
    }
#endif
