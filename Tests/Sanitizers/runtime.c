/* Shows ThreadSanitizer the synchronization in Swift's uninstrumented libraries, through the
 * linker's --wrap. */
#include <stdbool.h>
#include <stdint.h>

#define LOCK "$s15Synchronization12_MutexHandleV9_lockSlowyys6UInt32VF"
#define UNLOCK "$s15Synchronization12_MutexHandleV11_unlockSlowyyF"
#define SWIFT __attribute__((swiftcall))
#define SELF __attribute__((swift_context))

void __tsan_acquire(void *address);
void __tsan_release(void *address);

/* The contended paths of Mutex. Its uncontended paths are inlined atomics on the same address. */
SWIFT void real_lock(uint32_t thread, SELF void *mutex) __asm__("__real_" LOCK);
SWIFT void real_unlock(SELF void *mutex) __asm__("__real_" UNLOCK);
SWIFT void lock(uint32_t thread, SELF void *mutex) __asm__("__wrap_" LOCK);
SWIFT void unlock(SELF void *mutex) __asm__("__wrap_" UNLOCK);

SWIFT void lock(uint32_t thread, SELF void *mutex) {
    real_lock(thread, mutex);
    __tsan_acquire(mutex);
}

SWIFT void unlock(SELF void *mutex) {
    __tsan_release(mutex);
    real_unlock(mutex);
}

/* Copy-on-write: a reader's release happens before the write that finds the storage unique. */
extern const char array_storage[] __asm__("$ss23_ContiguousArrayStorageCMn");
extern const char dictionary_storage[] __asm__("$ss18_DictionaryStorageCMn");
extern const char set_storage[] __asm__("$ss11_SetStorageCMn");
extern const char buffer_storage[] __asm__("$s7NIOCore10ByteBufferV8_StorageCMn") __attribute__((weak));
void __real_swift_release(void *object);
void __real_swift_release_n(void *object, uint32_t count);
bool __real_swift_isUniquelyReferenced_nonNull_native(void *object);

/* The metadata of a class has kind 0 in its first word and the type descriptor in its sixth. */
static bool is_collection(void *object) {
    if ((intptr_t)object <= 0) return false;
    void **metadata = *(void ***)object;
    if (metadata[0]) return false;
    const void *type = metadata[5];
    return type == array_storage || type == dictionary_storage || type == set_storage || type == buffer_storage;
}

void __wrap_swift_release(void *object) {
    if (is_collection(object) && !__real_swift_isUniquelyReferenced_nonNull_native(object)) __tsan_release(object);
    __real_swift_release(object);
}

void __wrap_swift_release_n(void *object, uint32_t count) {
    if (is_collection(object)) __tsan_release(object);
    __real_swift_release_n(object, count);
}

bool __wrap_swift_isUniquelyReferenced_nonNull_native(void *object) {
    bool is_unique = __real_swift_isUniquelyReferenced_nonNull_native(object);
    if (is_unique) __tsan_acquire(object);
    return is_unique;
}

/* The library has a prespecialized copy for arrays of references, which releases the original. */
#define COPY \
    "$ss22_ContiguousArrayBufferV20_consumeAndCreateNew14bufferIsUnique15minimumCapacity" \
    "13growForAppendAByxGSb_SiSbtFyXl_Ts5"
void *swift_retain(void *object);
SWIFT void *real_copy(uint8_t is_unique, intptr_t capacity, uint8_t grows, void *storage) __asm__("__real_" COPY);
SWIFT void *copy(uint8_t is_unique, intptr_t capacity, uint8_t grows, void *storage) __asm__("__wrap_" COPY);

SWIFT void *copy(uint8_t is_unique, intptr_t capacity, uint8_t grows, void *storage) {
    void *result = real_copy(is_unique, capacity, grows, swift_retain(storage));
    __wrap_swift_release(storage);
    return result;
}

/* Resuming a continuation releases its task, but the runtime acquires the task only if it had
 * suspended. Otherwise it calls the context's `resume` on this thread, which is intercepted here. */
#define ASYNC __attribute__((swiftasynccall))
#define CONTEXT __attribute__((swift_async_context))
struct context;
typedef ASYNC void resumption(CONTEXT struct context *);
struct context {
    void *parent;
    resumption *resume;
};
static _Thread_local resumption *intercepted;
SWIFT void *swift_task_getCurrent(void);
ASYNC void __real_swift_continuation_await(struct context *context);

static ASYNC void acquire_and_resume(CONTEXT struct context *context) {
    __tsan_acquire(swift_task_getCurrent());
    return intercepted(context);
}

ASYNC void __wrap_swift_continuation_await(struct context *context) {
    intercepted = context->resume;
    context->resume = acquire_and_resume;
    return __real_swift_continuation_await(context);
}
