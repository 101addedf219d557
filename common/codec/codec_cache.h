/* Keeps the most recently used codec contexts of the process. Creating one can cost as much as
 * decompressing a batch: zstd executes CPUID, which traps in a virtual machine, and large buffers fault in.
 * Thread: any. No call waits for another thread. */
#ifndef PENSTOCK_COMMON_CODEC_CODEC_CACHE_H
#define PENSTOCK_COMMON_CODEC_CODEC_CACHE_H

#define CODEC_CACHE_CONTEXTS 8u

/* Returns a context that was put with this key, which the caller then owns, or NULL. */
void *codec_cache_take(unsigned key);
/* Takes over the context. Any thread may call `destroy` on it, now or later. */
void codec_cache_put(unsigned key, void *context, void (*destroy)(void *context));

#endif
