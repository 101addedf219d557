/* Marks a function whose inlining has been measured to matter. */
#ifndef PENSTOCK_COMMON_ALWAYS_INLINE_H
#define PENSTOCK_COMMON_ALWAYS_INLINE_H

#if defined(__OPTIMIZE__) && !defined(__SANITIZE_ADDRESS__)
#define ALWAYS_INLINE inline __attribute__((always_inline))
#else /* these builds would only get much larger */
#define ALWAYS_INLINE inline
#endif

#endif
